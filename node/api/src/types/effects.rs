//! Derives from a trace what a transaction did besides its receipt. The node and the CLI both use these rules.
//!
//! No block commits to a trace, so no proof covers the results. Each of them says so in its JSON.
//!
//! The entries of `inner_payments` and `console_logs` therefore have `"verified": false`. Only the inner
//! payments that took effect are listed.

use serde::{Deserialize, Serialize};
use synod_types::{Address, U256};

use super::console::{self, CONSOLE_ADDRESS};
use super::contract::{TraceView, TracedCall};
use super::text;

/// The maximum number of `implementations` of a call.
pub const MAX_IMPLEMENTATIONS: usize = 3;

/// The inner payments and the `console.log` messages of a transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceEffects {
    /// The payments that contracts made, without those that were undone. Self-destructs come last.
    pub inner_payments: Vec<InnerPayment>,
    /// The messages in the order in which they were logged, including those of calls that were undone.
    pub console_logs: Vec<ConsoleMessage>,
}

/// A payment of SYN by a contract.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InnerPayment {
    /// The paying contract.
    #[serde(with = "text::checksummed")]
    pub from: Address,
    /// The recipient.
    #[serde(with = "text::checksummed")]
    pub to: Address,
    /// The amount in wei.
    #[serde(with = "text")]
    pub value: U256,
    /// Always false, because no proof covers an inner payment.
    #[serde(skip_deserializing)]
    pub verified: bool,
}

/// A message that a contract logged with the `console.log` of Hardhat or Foundry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleMessage {
    /// The index of the logging call in the trace.
    pub call: usize,
    /// The formatted message. The contract chose this text, so escape it before displaying it.
    pub message: String,
    /// True if the logging call was undone.
    pub undone: bool,
    /// Always false, because no proof covers a message.
    #[serde(skip_deserializing)]
    pub verified: bool,
}

/// The `console.log` messages of a simulated call.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ConsoleOutput {
    /// The messages in the order in which they were logged, including those of calls that were undone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub console_logs: Vec<ConsoleMessage>,
    /// True if later messages were omitted because of a size limit.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub console_truncated: bool,
}

impl ConsoleMessage {
    /// Decodes the input of a call to [`CONSOLE_ADDRESS`]. Returns `None` if it is not a valid call of `log`.
    pub fn decode(call: usize, input: &[u8], undone: bool) -> Option<Self> {
        Some(Self { call, message: console::decode_log_message(input)?, undone, verified: false })
    }
}

impl TraceView {
    /// Computes `effects`, and each call's `undone` and `implementations`. Clients call this too, because a faulty
    /// node's values may contradict the calls.
    pub fn derive_effects(&mut self) {
        self.derive_implementations();
        for index in 0..self.calls.len() {
            let call = &self.calls[index];
            let parent = call.parent.and_then(|parent| self.calls[..index].get(parent as usize));
            self.calls[index].undone = !call.succeeded || parent.is_some_and(|parent| parent.undone);
        }
        let effective_calls = || self.calls.iter().filter(|call| !call.undone);
        let payments = effective_calls()
            .filter_map(sent_value)
            .chain(effective_calls().filter_map(self_destructed_balance));
        let messages = self.calls.iter().enumerate().filter(|(_, call)| call.code_address == CONSOLE_ADDRESS);
        let messages =
            messages.filter_map(|(index, call)| ConsoleMessage::decode(index, &call.input, call.undone));
        self.effects = TraceEffects {
            inner_payments: payments
                .filter(|payment| !payment.value.is_zero() && payment.from != payment.to)
                .collect(),
            console_logs: messages.collect(),
        };
    }

    fn derive_implementations(&mut self) {
        // Each call follows its parent, so a backward pass completes a call's list before its parent needs it.
        let mut forwarded_to = vec![Vec::new(); self.calls.len()];
        for index in (0..self.calls.len()).rev() {
            let (earlier, rest) = self.calls.split_at_mut(index);
            let call = &mut rest[0];
            let targets = call.delegate.into_iter().chain(std::mem::take(&mut forwarded_to[index]));
            call.implementations = targets.take(MAX_IMPLEMENTATIONS).collect();
            if let Some(parent) = call.parent.map(|parent| parent as usize)
                && earlier.get(parent).is_some_and(|caller| caller.is_forwarded_to(call))
            {
                forwarded_to[parent] = [&[call.code_address], &call.implementations[..]].concat();
            }
        }
    }
}

impl TracedCall {
    /// Returns true if the call moves its `value` to another account. A delegate call only repeats its caller's.
    pub fn transfers_value(&self) -> bool {
        !self.value.is_zero() && matches!(self.kind.as_str(), "call" | "create" | "create2")
    }

    /// Returns true if `subcall` runs other code on this call's input, and supplies its result. Some clones append
    /// constant arguments.
    fn is_forwarded_to(&self, subcall: &Self) -> bool {
        let has_selector = self.input.len() >= 4;
        let has_same_input =
            subcall.input == self.input || has_selector && subcall.input.starts_with(&self.input);
        let has_same_result = subcall.succeeded == self.succeeded && subcall.output == self.output;
        subcall.kind == "delegate_call"
            && subcall.code_address != self.code_address
            && has_same_input
            && has_same_result
    }
}

fn sent_value(call: &TracedCall) -> Option<InnerPayment> {
    if call.parent.is_none() || !call.transfers_value() {
        return None;
    }
    Some(InnerPayment { from: call.caller, to: call.address, value: call.value, verified: false })
}

fn self_destructed_balance(call: &TracedCall) -> Option<InnerPayment> {
    Some(InnerPayment {
        from: call.address,
        to: call.self_destructed_to?,
        value: call.self_destructed_value?,
        verified: false,
    })
}
