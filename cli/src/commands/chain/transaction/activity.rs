//! Summarises what contracts did in a transaction: the call, its events, inner payments and `console.log`.

use std::fmt;

use serde::Serialize;
use serde_json::Value;
use synod_api::types::{TraceEffects, TraceView, TransactionStatusView};
use synod_types::Bytes;
use synod_types::address::format_address;
use synod_types::amount::format_syn;

use super::token_events::{MAX_SHOWN, is_token_event, write_omitted};
use crate::console;
use crate::decoder::{Callee, DecodedCall, Decoder, Emitter, EventLine};
use crate::failure::Outcome;
use crate::output::{row, shown};

/// The maximum number of characters printed for a call or an event. `--json` has all data.
const MAX_LINE_CHARS: usize = 600;

/// The part of `synod chain tx` that describes the work of contracts.
#[derive(Debug, Default, Serialize)]
pub(super) struct ContractActivity {
    #[serde(skip_serializing_if = "Option::is_none")]
    call: Option<DecodedCall>,
    #[serde(skip_serializing_if = "Option::is_none")]
    returned: Option<Returned>,
    events: Vec<EventLine>,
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

impl ContractActivity {
    /// `trace` is `None` for a transaction that is pending or ran no code.
    pub(super) fn of(
        view: &TransactionStatusView,
        trace: Option<Outcome<TraceView>>,
        decoder: &Decoder<'_>,
    ) -> Self {
        let mut activity = Self::default();
        let traced = trace.as_ref().and_then(|trace| trace.as_ref().ok());
        if let Some(transaction) = &view.transaction
            && let Some(to) = transaction.to
            && !transaction.data.is_empty()
        {
            let top_call = traced.and_then(|trace| trace.calls.first());
            let output =
                top_call.filter(|call| call.succeeded && !call.output.is_empty()).map(|call| &call.output);
            let contract = Callee::of_recipient(to, traced);
            let mut call = decoder.call(&contract, &transaction.data, output.map(|output| &output[..]));
            activity.returned = output.map(|output| Returned {
                output: output.clone(),
                values: call.values.take(),
                verified: false,
                text: call.returned.clone(),
            });
            activity.call = Some(call);
        }
        let logs = view.receipt.as_ref().map_or(&[][..], |receipt| &receipt.logs);
        for (index, (log, emitter)) in logs.iter().zip(Emitter::of_receipt(logs, traced)).enumerate() {
            activity.events.push(decoder.event(log, &emitter));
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
                row!(formatter, "  call     {}", abbreviate(&call.text))?;
                if self.recipient_has_no_code {
                    row!(formatter, "           the address has no code, so no function ran")?;
                }
            }
            Some(call) => row!(formatter, "  data     {}", call.text)?,
            None => {}
        }
        if let Some(returned) = self.returned.as_ref().filter(|returned| !returned.text.is_empty()) {
            row!(formatter, "  returned (unverified) {}", abbreviate(&returned.text))?;
        }
        for &index in self.other_events.iter().take(MAX_SHOWN) {
            row!(formatter, "  event    {}", abbreviate(&self.events[index].to_string()))?;
        }
        write_omitted(formatter, self.other_events.len(), "more event")?;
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
            for row in console::rows(console_logs) {
                writeln!(formatter, "{row}")?;
            }
        }
        match &self.trace_problem {
            Some(problem) => row!(
                formatter,
                "  trace    inner payments and console.log may be missing: {}",
                shown(problem)
            ),
            None => Ok(()),
        }
    }
}

/// Cuts the middle out of a long line. Its end must stay, because that says if the ABI is the node's.
fn abbreviate(line: &str) -> String {
    let letters: Vec<char> = line.chars().collect();
    if letters.len() <= MAX_LINE_CHARS {
        return line.to_owned();
    }
    let half = MAX_LINE_CHARS / 2;
    letters[..half].iter().chain(&['…']).chain(&letters[letters.len() - half..]).collect()
}
