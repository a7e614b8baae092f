//! Summarises what contracts did in a transaction: the call, its events, the contracts that it created,
//! inner payments and `console.log`. Long values are shortened, and `--json` has them whole.

use std::fmt;

use serde::Serialize;
use serde_json::Value;
use synod_api::types::{TraceEffects, TraceView, TracedCall, TransactionStatusView, text};
use synod_client::failure::Outcome;
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::{Address, Bytes};

use super::token_events::{MAX_SHOWN, is_token_event, write_omitted};
use crate::console;
use crate::decoder::{Callee, DecodedCall, Decoder, Emitter, EventLine};
use crate::output::{escape_line, row};

/// The part of `synod chain tx` that describes the work of contracts.
#[derive(Debug, Default, Serialize)]
pub(super) struct ContractActivity {
    #[serde(skip_serializing_if = "Option::is_none")]
    call: Option<DecodedCall>,
    #[serde(skip_serializing_if = "Option::is_none")]
    returned: Option<Returned>,
    events: Vec<EventLine>,
    /// The contracts that other contracts have created, without those that were undone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    inner_creations: Vec<InnerCreation>,
    /// The inner payments and messages, which are absent if the node could not trace the transaction.
    #[serde(flatten)]
    effects: Option<TraceEffects>,
    /// Why `effects` is absent or incomplete.
    #[serde(skip_serializing_if = "Option::is_none")]
    trace_problem: Option<String>,
    /// The indexes of the events that the summary of tokens does not cover.
    #[serde(skip)]
    other_events: Vec<usize>,
    #[serde(skip)]
    recipient_has_no_code: bool,
    #[serde(skip)]
    has_failed: bool,
}

/// The data that a successful call returned.
#[derive(Debug, Serialize)]
struct Returned {
    output: Bytes,
    values: Option<Value>,
    /// Always false, because the data comes from the trace.
    verified: bool,
    #[serde(skip)]
    text: String,
}

/// A contract that another contract has created.
#[derive(Debug, Serialize)]
struct InnerCreation {
    #[serde(with = "text::checksummed")]
    address: Address,
    #[serde(with = "text::checksummed")]
    creator: Address,
    /// Always false, because the creation comes from the trace.
    verified: bool,
    /// The address with the match of its code, if the creation is printed.
    #[serde(skip)]
    title: Option<String>,
}

impl InnerCreation {
    fn all_in(trace: &TraceView, decoder: &Decoder<'_>) -> Vec<Self> {
        let creations = trace
            .calls
            .iter()
            .filter(|call| call.depth > 0 && call.kind.starts_with("create") && !call.undone);
        let describe = |(index, call): (usize, &TracedCall)| Self {
            address: call.address,
            creator: call.caller,
            verified: false,
            title: (index < MAX_SHOWN).then(|| decoder.labelled_address(&call.address.into())),
        };
        creations.enumerate().map(describe).collect()
    }
}

impl ContractActivity {
    /// `trace` is `None` for a transaction that is pending or ran no code.
    pub(super) fn of(
        view: &TransactionStatusView,
        trace: Option<Outcome<TraceView>>,
        decoder: &Decoder<'_>,
    ) -> Self {
        let has_failed = view.receipt.as_ref().is_some_and(|receipt| !receipt.succeeded);
        let mut activity = Self { has_failed, ..Self::default() };
        let traced = trace.as_ref().and_then(|trace| trace.as_ref().ok());
        if let Some(transaction) = &view.transaction
            && let Some(to) = transaction.to
            && !transaction.data.is_empty()
        {
            let top_call = traced.and_then(|trace| trace.calls.first());
            let output =
                top_call.filter(|call| call.succeeded && !call.output.is_empty()).map(|call| &call.output);
            let contract = Callee::of_recipient(to, traced);
            let mut call =
                decoder.decode_call(&contract, &transaction.data, output.map(|output| &output[..]));
            activity.returned = output.map(|output| Returned {
                output: output.clone(),
                values: call.values.take(),
                verified: false,
                text: call.brief_returned.clone(),
            });
            activity.call = Some(call);
        }
        let logs = view.receipt.as_ref().map_or(&[][..], |receipt| &receipt.logs);
        for (index, (log, emitter)) in logs.iter().zip(Emitter::of_receipt(logs, traced)).enumerate() {
            activity.events.push(decoder.decode_event(log, &emitter));
            if !is_token_event(log) {
                activity.other_events.push(index);
            }
        }
        activity.trace_problem = trace.as_ref().and_then(console::trace_problem);
        match trace {
            None => activity.effects = Some(TraceEffects::default()),
            Some(Err(_)) => {}
            Some(Ok(trace)) => {
                activity.recipient_has_no_code = trace.calls.first().is_some_and(|call| call.no_code);
                activity.inner_creations = InnerCreation::all_in(&trace, decoder);
                activity.effects = Some(trace.effects);
            }
        }
        activity
    }
}

impl fmt::Display for ContractActivity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.call {
            Some(call) if call.function.is_some() => {
                row!(formatter, "  call     {}", call.brief)?;
                if self.recipient_has_no_code {
                    row!(formatter, "           the address has no code, so no function ran")?;
                }
            }
            Some(call) => row!(formatter, "  data     {}", call.text)?,
            None => {}
        }
        if let Some(returned) = self.returned.as_ref().filter(|returned| !returned.text.is_empty()) {
            row!(formatter, "  returned (unverified) {}", returned.text)?;
        }
        for &index in self.other_events.iter().take(MAX_SHOWN) {
            row!(formatter, "  event    {}", self.events[index].brief)?;
        }
        write_omitted(formatter, self.other_events.len(), "more event")?;
        for title in self.inner_creations.iter().flat_map(|creation| &creation.title) {
            row!(formatter, "  created  {title} by a contract (unverified)")?;
        }
        write_omitted(formatter, self.inner_creations.len(), "more contract")?;
        if let Some(TraceEffects { inner_payments, console_logs }) = &self.effects {
            for payment in inner_payments.iter().take(MAX_SHOWN) {
                row!(formatter, "  payment  {} SYN by a contract (unverified)", format_syn(payment.value))?;
                row!(
                    formatter,
                    "           from {} to {}",
                    format_address(&payment.from),
                    format_address(&payment.to)
                )?;
            }
            write_omitted(formatter, inner_payments.len(), "more payment")?;
            for row in console::rows(console_logs, self.has_failed) {
                writeln!(formatter, "{row}")?;
            }
        }
        match &self.trace_problem {
            Some(problem) => row!(
                formatter,
                "  trace    inner payments and console.log may be missing: {}",
                escape_line(problem)
            ),
            None => Ok(()),
        }
    }
}
