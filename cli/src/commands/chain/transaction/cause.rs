//! Explains why a transaction failed, from its receipt and its trace.

use std::fmt;

use serde::Serialize;
use synod_api::types::{TraceView, TransactionStatusView, text};
use synod_client::failure::Outcome;
use synod_types::Address;
use synod_types::address::format_address;
use synod_wallet::contracts::reason::Reason;

use crate::decoder::{Callee, Decoder};
use crate::output::row;

/// The maximum number of characters of revert data to print: `0x` followed by 1 KiB in hex. A receipt holds
/// at most 1 KiB of revert data.
const MAX_DATA_CHARS: usize = 2 + 2 * 1024;

/// Why a transaction failed.
#[derive(Debug, Serialize)]
pub(super) struct Explanation {
    /// The reason why the transaction failed, decoded from the revert data in its receipt. If the receipt has
    /// no revert data, the reason comes from the innermost failed call in the execution trace.
    failure: Reason,
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<InnerCall>,
}

/// The nested contract call in which a transaction's failure originated.
#[derive(Debug, Serialize)]
struct InnerCall {
    #[serde(with = "text::checksummed")]
    address: Address,
    #[serde(with = "text::checksummed")]
    code_address: Address,
    #[serde(skip)]
    code_title: String,
    failure: Reason,
}

impl Explanation {
    /// Determines why the transaction failed. Returns `None` if it succeeded or is not in a block yet.
    pub(super) fn of(
        view: &TransactionStatusView,
        trace: &Outcome<TraceView>,
        decoder: &Decoder<'_>,
    ) -> Option<Self> {
        let output = &view.receipt.as_ref().filter(|receipt| !receipt.succeeded)?.output;
        let recipient = view.transaction.as_ref().and_then(|transaction| transaction.to);
        let contract = recipient.map(|address| Callee::of_recipient(address, trace.as_ref().ok()));
        let outer_reason =
            |halt: Option<&str>| decoder.decode_failure_reason(output, halt, contract.as_ref());
        let trace = match trace {
            Ok(trace) => trace,
            Err(error) if output.is_empty() => {
                return Some(Self { failure: Reason::untraced(&error.to_string()), cause: None });
            }
            Err(_) => return Some(Self { failure: outer_reason(None), cause: None }),
        };
        // A faulty node's `cause` may be out of range, so the CLI applies the rule itself.
        let Some(index @ 1..) = trace.find_cause() else {
            return Some(Self { failure: outer_reason(trace.reason.as_deref()), cause: None });
        };
        let call = &trace.calls[index];
        let inner_reason =
            decoder.decode_failure_reason(&call.output, call.halt_reason(), Some(&call.into()));
        // The receipt can be proven and the trace cannot, so the trace never replaces the receipt's revert data.
        let failure = if output.is_empty() || *output == call.output {
            inner_reason.clone()
        } else {
            outer_reason(None)
        };
        // A call that used none of its gas never started, for example because its caller lacked the funds.
        let never_started = call.gas > 0 && call.gas_used == 0;
        let origin = match call.parent {
            Some(parent) if never_started => trace.calls.get(parent as usize).unwrap_or(call),
            _ => call,
        };
        let cause = InnerCall {
            address: origin.address,
            code_address: origin.code_address,
            code_title: decoder.labelled_address(&origin.into()),
            failure: inner_reason,
        };
        Some(Self { failure, cause: Some(cause) })
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        row!(formatter, "  reason   {}", self.failure)?;
        if let Some(cause) = &self.cause {
            if cause.failure != self.failure {
                row!(formatter, "           after an inner call failed: {}", cause.failure)?;
                write_data(formatter, "", &cause.failure)?;
            }
            let code = &cause.code_title;
            if cause.code_address == cause.address {
                row!(formatter, "           in {code}")?;
            } else {
                row!(formatter, "           in {code} (for {})", format_address(&cause.address))?;
            }
        }
        write_data(formatter, "error", &self.failure)
    }
}

/// Prints the revert data of an unknown error, if the error's message shows only the beginning.
fn write_data(formatter: &mut fmt::Formatter<'_>, label: &str, reason: &Reason) -> fmt::Result {
    let Some(data) = reason.truncated_data() else { return Ok(()) };
    let ellipsis = if data.len() > MAX_DATA_CHARS { "…" } else { "" };
    row!(formatter, "  {label:<8} {data:.MAX_DATA_CHARS$}{ellipsis}")
}
