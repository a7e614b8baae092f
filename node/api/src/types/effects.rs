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

/// The inner payments and the `console.log` messages of a transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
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

impl TraceView {
    /// Computes `effects`, and `undone` for each call. Clients call this too, because older nodes send neither.
    pub fn derive_effects(&mut self) {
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
        let messages = messages.filter_map(|(index, call)| {
            Some(ConsoleMessage {
                call: index,
                message: console::message(&call.input)?,
                undone: call.undone,
                verified: false,
            })
        });
        self.effects = TraceEffects {
            inner_payments: payments
                .filter(|payment| !payment.value.is_zero() && payment.from != payment.to)
                .collect(),
            console_logs: messages.collect(),
        };
    }
}

impl TracedCall {
    /// Returns true if the call moves its `value` to another account. A delegate call only repeats its caller's.
    pub fn transfers_value(&self) -> bool {
        !self.value.is_zero() && matches!(self.kind.as_str(), "call" | "create" | "create2")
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
