//! `synod contract trace` shows a transaction's call tree, with gas use, events and revert reasons.

use std::fmt::{self, Write};

use alloy_json_abi::JsonAbi;
use clap::Args;
use serde::Serialize;
use synod_api::types::{CONSOLE_ADDRESS, TraceView, TracedCall};
use synod_types::TransactionId;
use synod_types::address::format_address;
use synod_types::amount::format_syn;

use super::{ContractSession, interface_of};
use crate::client::Settle;
use crate::commands::wallet::payment::parse_id;
use crate::context::Context;
use crate::contract::reason::Reason;
use crate::decoder::{CodeMatch, DecodedCall, Decoder, EventLine};
use crate::failure::Outcome;
use crate::output::{count, shown};

/// Show a transaction's call tree
///
/// Re-executes the transaction on its original state. Calls, events and errors are decoded with the ABIs of
/// the saved contracts and the catalogue (see `synod contract import`). Calls that were undone are marked, and
/// console.log messages are shown. No proof covers a trace.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod contract trace 0xd5405721e9dba7f3b51da6ea30155cdf8bcdb611e3b72702da7bba4d4ce114a8"
)]
pub(crate) struct Trace {
    /// Id (hash) of the transaction
    #[arg(value_parser = parse_id)]
    id: TransactionId,
    /// Compiler artifact with an additional ABI for decoding; can be repeated
    #[arg(long, value_name = "ARTIFACT")]
    abi: Vec<String>,
}

/// The output of `synod contract trace`: the node's trace, with each call decoded.
#[derive(Debug, Serialize)]
struct Traced {
    #[serde(flatten)]
    trace: TraceView,
    decoded: Vec<Decoded>,
    code_matches: Vec<CodeMatch>,
}

/// The ABI-decoded form of one entry in the trace's `calls`.
#[derive(Debug, Serialize)]
struct Decoded {
    #[serde(flatten)]
    call: DecodedCall,
    events: Vec<EventLine>,
    /// The reason why the call failed, if it did.
    failure: Option<Reason>,
    #[serde(skip)]
    title: String,
}

impl Trace {
    pub(super) fn run(&self, context: &Context) -> Outcome<()> {
        let contracts = ContractSession::open(context)?;
        let more: Vec<JsonAbi> =
            self.abi.iter().map(|artifact| interface_of(artifact)).collect::<Outcome<_>>()?;
        let trace = contracts.session.node.trace(self.id).settle()?;
        let decoder = contracts.decoder(context, Some(trace.height)).with_abis(&more);
        let decoded = trace.calls.iter().map(|call| decode(call, &decoder)).collect();
        context.output.result(&Traced { trace, decoded, code_matches: decoder.code_matches() });
        Ok(())
    }
}

fn decode(call: &TracedCall, decoder: &Decoder<'_>) -> Decoded {
    let contract = call.code_address;
    let failure =
        (!call.succeeded).then(|| decoder.reason(&call.output, call.reason.as_deref(), Some(contract)));
    let decoded_call = if call.kind.starts_with("create") {
        DecodedCall::of_creation(&call.input)
    } else {
        decoder.call(contract, &call.input, call.succeeded.then_some(&call.output))
    };
    let events = call.logs.iter().map(|log| decoder.event(log)).collect();
    let title = if contract == CONSOLE_ADDRESS { "console".to_owned() } else { decoder.title(contract) };
    Decoded { call: decoded_call, events, failure, title }
}

impl fmt::Display for Traced {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let trace = &self.trace;
        let mark = if trace.succeeded { "✓" } else { "✗ failed," };
        write!(formatter, "{mark} {} gas in block {}", trace.gas_used, trace.height)?;
        if trace.gas_refunded > 0 {
            write!(formatter, ", {} refunded", trace.gas_refunded)?;
        }
        let mut messages = trace.effects.console_logs.iter().peekable();
        for (index, (call, decoded)) in trace.calls.iter().zip(&self.decoded).enumerate() {
            let indent = "  ".repeat(index.min(call.depth as usize) + 1);
            let undone = if call.undone { " (undone)" } else { "" };
            if let Some(logged) = messages.next_if(|logged| logged.call == index)
                && !call.transfers_value()
            {
                write!(formatter, "\n{indent}console.log (unverified): {}{undone}", shown(&logged.message))?;
                continue;
            }
            write!(formatter, "\n{indent}{}{undone}", line(call, &decoded.call, &decoded.title))?;
            if call.no_code {
                write!(formatter, "\n{indent}  ! the address has no code, so no function ran")?;
            }
            for event in &decoded.events {
                write!(formatter, "\n{indent}  event {event}{undone}")?;
            }
            if let Some(beneficiary) = &call.self_destructed_to {
                let balance = call
                    .self_destructed_value
                    .map_or("its balance".to_owned(), |wei| format!("{} SYN", format_syn(wei)));
                write!(
                    formatter,
                    "\n{indent}  self-destruct, sending {balance} to {}{undone}",
                    format_address(beneficiary)
                )?;
            }
            if let Some(failure) = &decoded.failure {
                // A proxy reverts without data when its implementation halts. The reason follows on a later line.
                if call.reason.is_none() && call.output.is_empty() {
                    write!(formatter, "\n{indent}  ✗ reverted")?;
                } else {
                    write!(formatter, "\n{indent}  ✗ {failure}")?;
                }
            }
        }
        if trace.omitted > 0 {
            write!(formatter, "\n  … and {}", count(trace.omitted, "more call"))?;
        }
        if trace.lacks_data {
            write!(formatter, "\n  … some data is missing, because the trace reached its size limit")?;
        }
        Ok(())
    }
}

/// Formats one call of the trace, with its gas first: `[51234] token.transfer(to: bob, value: 5) → true`.
fn line(call: &TracedCall, decoded: &DecodedCall, title: &str) -> String {
    let mut line = format!("[{}] ", call.gas_used);
    let kind = match call.kind.as_str() {
        "call" => String::new(),
        other => format!("{} ", other.replace('_', " ")),
    };
    // Writing to a string cannot fail.
    let _ = match decoded.function {
        Some(_) => write!(line, "{kind}{title}.{}", decoded.text),
        None if decoded.text.is_empty() => write!(line, "{kind}{title}"),
        None => write!(line, "{kind}{title} {}", decoded.text),
    };
    if call.transfers_value() {
        let _ = write!(line, " with {} SYN", format_syn(call.value));
    }
    if !decoded.returned.is_empty() {
        let _ = write!(line, " → {}", decoded.returned);
    }
    line
}
