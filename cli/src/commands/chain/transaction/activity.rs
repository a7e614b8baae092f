//! Summarises what contracts did in a transaction: the call, its events, inner payments and `console.log`.

use std::fmt;

use serde::Serialize;
use synod_api::types::{TraceEffects, TraceView, TransactionStatusView};
use synod_types::address::format_address;
use synod_types::amount::format_syn;

use super::token_events::{MAX_SHOWN, is_token_event, write_omitted};
use crate::decoder::{DecodedCall, Decoder, EventLine};
use crate::failure::Outcome;
use crate::output::{row, shown};

/// The maximum number of characters printed for a call or an event. `--json` has all data.
const MAX_LINE_CHARS: usize = 600;

/// The part of `synod chain tx` that describes the work of contracts.
#[derive(Debug, Default, Serialize)]
pub(super) struct ContractActivity {
    #[serde(skip_serializing_if = "Option::is_none")]
    call: Option<DecodedCall>,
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

impl ContractActivity {
    /// `trace` is `None` for a transaction that is pending or ran no code.
    pub(super) fn of(
        view: &TransactionStatusView,
        trace: Option<Outcome<TraceView>>,
        decoder: &Decoder<'_>,
    ) -> Self {
        let mut activity = Self::default();
        if let Some(transaction) = &view.transaction
            && let Some(to) = transaction.to
            && !transaction.data.is_empty()
        {
            activity.call = Some(decoder.call(to, &transaction.data, None));
        }
        for (index, log) in view.receipt.iter().flat_map(|receipt| &receipt.logs).enumerate() {
            activity.events.push(decoder.event(log));
            if !is_token_event(log) {
                activity.other_events.push(index);
            }
        }
        match trace {
            None => activity.effects = Some(TraceEffects::default()),
            Some(Err(failure)) => activity.trace_problem = Some(failure.to_string()),
            Some(Ok(trace)) => {
                if trace.omitted > 0 || trace.lacks_data {
                    activity.trace_problem = Some("the trace reached its size limit".to_owned());
                }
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
            for logged in console_logs.iter().take(MAX_SHOWN) {
                let undone = if logged.undone { " (undone)" } else { "" };
                row!(formatter, "  console  (unverified) {}{undone}", shown(&logged.message))?;
            }
            write_omitted(formatter, console_logs.len(), "more message")?;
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
