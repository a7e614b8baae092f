//! `synod contract trace` shows a transaction's call tree, with gas use, events and revert reasons.

use std::fmt::{self, Write};

use alloy_dyn_abi::{FunctionExt, JsonAbiExt};
use alloy_json_abi::{Function, JsonAbi};
use clap::Args;
use serde::Serialize;
use serde_json::Value;
use synod_api::types::{TraceView, TracedCall};
use synod_types::amount::format_syn;
use synod_types::{Address, TransactionId};

use super::line::EventLine;
use super::{ContractSession, interface_of};
use crate::client::Settle;
use crate::commands::wallet::payment::parse_id;
use crate::context::Context;
use crate::contract::expansion::is_small;
use crate::contract::reason::Reason;
use crate::contract::show::{self, Titles};
use crate::failure::Outcome;
use crate::output::count;

/// The maximum number of undecoded bytes shown for a call's input or output. `--json` prints all bytes.
const SHOWN_BYTES: usize = 36;

/// Show a transaction's call tree
///
/// Re-executes the transaction on its original state. Calls, events and errors are decoded with the ABIs of
/// the contracts saved in this wallet.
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
    #[serde(skip)]
    titles: Vec<String>,
}

/// The ABI-decoded form of one entry in the trace's `calls`.
#[derive(Debug, Serialize)]
struct Decoded {
    /// The signature of the called function, or `null` if no known ABI declares it.
    function: Option<String>,
    arguments: Option<Value>,
    values: Option<Value>,
    events: Vec<EventLine>,
    /// The reason why the call failed, if it did.
    failure: Option<Reason>,
    #[serde(skip)]
    text: String,
    #[serde(skip)]
    returned: String,
}

impl Trace {
    pub(super) fn run(&self, context: &Context) -> Outcome<()> {
        let contracts = ContractSession::open(context)?;
        let more: Vec<JsonAbi> =
            self.abi.iter().map(|artifact| interface_of(artifact)).collect::<Outcome<_>>()?;
        let trace = contracts.session.node.trace(self.id).settle()?;
        let decoded = trace.calls.iter().map(|call| decode(call, &more, &contracts)).collect();
        let titles = trace.calls.iter().map(|call| title(call.code_address, &contracts)).collect();
        context.output.result(&Traced { trace, decoded, titles });
        Ok(())
    }
}

fn title(address: Address, contracts: &ContractSession) -> String {
    contracts.directory().title(address).unwrap_or_else(|| synod_types::address::format_address(&address))
}

fn decode(call: &TracedCall, more: &[JsonAbi], contracts: &ContractSession) -> Decoded {
    let directory = contracts.directory();
    let interfaces = || more.iter().chain(contracts.book.interfaces(Some(call.code_address)));
    let events = call.logs.iter().map(|log| {
        let interfaces = more.iter().chain(contracts.book.interfaces(Some(log.address)));
        EventLine::new(log.address, &log.topics, &log.data, interfaces, &directory)
    });
    let failure = (!call.succeeded).then(|| match &call.reason {
        Some(why) if call.output.is_empty() => Reason::halted(why),
        _ => Reason::read(&call.output, interfaces(), &directory),
    });
    let creates = call.kind.starts_with("create");
    let function = if creates { None } else { interfaces().find_map(|abi| function_of(abi, &call.input)) };
    let mut decoded = Decoded {
        function: function.map(Function::signature),
        arguments: None,
        values: None,
        events: events.collect(),
        failure,
        text: if creates { format!("{} bytes of init code", call.input.len()) } else { cut(&call.input) },
        returned: if creates { String::new() } else { cut(&call.output) },
    };
    let Some(function) = function else { return decoded };
    let input = call.input.get(4..).unwrap_or_default();
    if is_small(&function.inputs, input)
        && let Ok(arguments) = function.abi_decode_input(input)
    {
        let names = function.inputs.iter().map(|input| input.name.as_str());
        let told = show::named_texts(names, &arguments, &directory).join(", ");
        decoded.text = format!("{}({told})", function.name);
        decoded.arguments = Some(show::object(&function.inputs, &arguments));
    }
    if call.succeeded
        && is_small(&function.outputs, &call.output)
        && let Ok(values) = function.abi_decode_output(&call.output)
    {
        let names = function.outputs.iter().map(|output| output.name.as_str());
        decoded.returned = show::named_texts(names, &values, &directory).join(", ");
        decoded.values = Some(show::object(&function.outputs, &values));
    }
    decoded
}

fn function_of<'a>(abi: &'a JsonAbi, input: &[u8]) -> Option<&'a Function> {
    let selector = *input.first_chunk::<4>()?;
    abi.functions().find(|function| function.selector() == selector)
}

fn cut(bytes: &[u8]) -> String {
    let shown = alloy_primitives::hex::encode_prefixed(&bytes[..bytes.len().min(SHOWN_BYTES)]);
    match bytes.len() {
        0 => String::new(),
        length if length > SHOWN_BYTES => format!("{shown}… ({length} bytes)"),
        _ => shown,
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
        for ((call, decoded), title) in trace.calls.iter().zip(&self.decoded).zip(&self.titles) {
            let indent = "  ".repeat(call.depth as usize + 1);
            write!(formatter, "\n{indent}{}", line(call, decoded, title))?;
            for event in &decoded.events {
                let undone = if call.succeeded { "" } else { " (reverted)" };
                write!(formatter, "\n{indent}  event {event}{undone}")?;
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
        Ok(())
    }
}

/// Formats one call of the trace, with its gas first: `[51234] token.transfer(to: bob, value: 5) → true`.
fn line(call: &TracedCall, decoded: &Decoded, title: &str) -> String {
    let mut line = format!("[{}] ", call.gas_used);
    let kind = match call.kind.as_str() {
        "call" => String::new(),
        other => format!("{} ", other.replace('_', " ")),
    };
    // Writing to a string cannot fail.
    let _ = match decoded.function {
        Some(_) => write!(line, "{kind}{title}.{}", decoded.text),
        None => write!(line, "{kind}{title} {}", decoded.text),
    };
    if !call.value.is_zero() {
        let _ = write!(line, " with {} SYN", format_syn(call.value));
    }
    if call.succeeded && !decoded.returned.is_empty() {
        let _ = write!(line, " → {}", decoded.returned);
    }
    line.trim_end().to_owned()
}
