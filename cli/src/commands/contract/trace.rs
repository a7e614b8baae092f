//! `synod contract trace` shows a transaction's call tree, with gas use, events and revert reasons.

use std::fmt::{self, Write};

use alloy_json_abi::JsonAbi;
use clap::Args;
use serde::Serialize;
use synod_api::types::{CONSOLE_ADDRESS, TraceStep, TraceView, TracedCall};
use synod_client::failure::Outcome;
use synod_types::TransactionId;
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_wallet::contracts::reason::Reason;

use super::{ContractSession, load_abi};
use crate::context::Context;
use crate::decoder::{Callee, CodeMatch, DecodedCall, Decoder, Emitter, EventLine};
use crate::output::{count, escape_line};
use crate::wallet::values::parse_id;

/// Show a transaction's call tree
///
/// Re-executes the transaction on its original state. Calls, events and errors are decoded with the ABIs of
/// the saved contracts and the catalogue (see `synod contract import`). Calls that a successful transaction undid are
/// marked, and console.log messages are shown. No proof covers a trace.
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
        let contracts = ContractSession::open_read_only(context)?;
        let more: Vec<JsonAbi> =
            self.abi.iter().map(|artifact| load_abi(artifact)).collect::<Outcome<_>>()?;
        let trace = contracts.session.node.trace(self.id)?;
        let decoder = contracts.decoder(context, Some(trace.height)).with_abis(&more);
        let decoded = (0..trace.calls.len()).map(|index| decode(&trace.calls, index, &decoder)).collect();
        context.output.result(&Traced { trace, decoded, code_matches: decoder.take_code_matches() });
        Ok(())
    }
}

fn decode(calls: &[TracedCall], index: usize, decoder: &Decoder<'_>) -> Decoded {
    let call = &calls[index];
    let contract = Callee::from(call);
    let failure = (!call.succeeded)
        .then(|| decoder.decode_failure_reason(&call.output, call.reason.as_deref(), Some(&contract)));
    let decoded_call = if call.kind.starts_with("create") {
        DecodedCall::of_creation(&call.input)
    } else {
        decoder.decode_call(&contract, &call.input, call.succeeded.then_some(&call.output))
    };
    let events =
        call.logs.iter().map(|log| decoder.decode_event(log, &Emitter::of_call(calls, index))).collect();
    let title = if call.code_address == CONSOLE_ADDRESS {
        "console".to_owned()
    } else {
        decoder.name_or_labelled_address(&contract)
    };
    Decoded { call: decoded_call, events, failure, title }
}

impl Traced {
    /// Returns the line break and the indentation for the line of the call at `index`.
    fn newline_and_indent(&self, index: usize) -> String {
        format!("\n{}", "  ".repeat(index.min(self.trace.calls[index].depth as usize) + 1))
    }

    fn write_start(&self, formatter: &mut fmt::Formatter<'_>, index: usize) -> fmt::Result {
        let call = &self.trace.calls[index];
        let decoded = &self.decoded[index];
        let indent = self.newline_and_indent(index);
        let messages = &self.trace.effects.console_logs;
        if let Ok(position) = messages.binary_search_by_key(&index, |logged| logged.call)
            && !call.transfers_value()
        {
            let message = escape_line(&messages[position].message);
            return write!(
                formatter,
                "{indent}console.log (unverified): {message}{}",
                self.undone_mark(call)
            );
        }
        write!(
            formatter,
            "{indent}{}{}",
            format_call(call, &decoded.call, &decoded.title),
            self.undone_mark(call)
        )?;
        if call.no_code {
            write!(formatter, "{indent}  ! the address has no code, so no function ran")?;
        }
        Ok(())
    }

    fn write_end(&self, formatter: &mut fmt::Formatter<'_>, index: usize) -> fmt::Result {
        let call = &self.trace.calls[index];
        let indent = self.newline_and_indent(index);
        if let Some(beneficiary) = &call.self_destructed_to {
            let balance = call
                .self_destructed_value
                .map_or("its balance".to_owned(), |wei| format!("{} SYN", format_syn(wei)));
            let beneficiary = format_address(beneficiary);
            write!(
                formatter,
                "{indent}  self-destruct, sending {balance} to {beneficiary}{}",
                self.undone_mark(call)
            )?;
        }
        match &self.decoded[index].failure {
            // A proxy reverts without data when its implementation halts. An earlier line has that reason.
            Some(_) if call.reason.is_none() && call.output.is_empty() => {
                write!(formatter, "{indent}  ✗ reverted")
            }
            Some(failure) => write!(formatter, "{indent}  ✗ {failure}"),
            None => Ok(()),
        }
    }

    /// A failed transaction is undone as a whole, so marking each of its lines would only hide the error.
    fn undone_mark(&self, call: &TracedCall) -> &'static str {
        if call.undone && self.trace.succeeded { " (undone)" } else { "" }
    }
}

impl fmt::Display for Traced {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let trace = &self.trace;
        let mark = if trace.succeeded { "✓" } else { "✗ failed," };
        write!(formatter, "{mark} {} gas in block {}", trace.gas_used, trace.height)?;
        if trace.gas_refunded > 0 {
            write!(formatter, ", {} refunded", trace.gas_refunded)?;
        }
        for step in trace.steps() {
            match step {
                TraceStep::Enter { call } => self.write_start(formatter, call)?,
                TraceStep::Log { call, log } => {
                    let event = &self.decoded[call].events[log];
                    write!(
                        formatter,
                        "{}  event {event}{}",
                        self.newline_and_indent(call),
                        self.undone_mark(&trace.calls[call])
                    )?;
                }
                TraceStep::Leave { call } => self.write_end(formatter, call)?,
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
fn format_call(call: &TracedCall, decoded: &DecodedCall, title: &str) -> String {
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
