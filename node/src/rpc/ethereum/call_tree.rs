//! Serialises a call tree in the format of geth's `callTracer`.
//!
//! Calls can be nested 1,025 levels deep, so the JSON is written call by call, without recursion.

use alloy_primitives::{Address, B256, Bytes, U64, U256};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use synod_api::types::{ApiError, ErrorCode, revert_reason};
use synod_vm::tracer::{CallKind, CallRecord, CallTracer};
use synod_vm::{Execution, Status};

use super::calls::geth_error_text;
use crate::rpc::context::RAISE_RESPONSE_LIMIT;

/// The typical size of a call's JSON without its data, from which the limit on calls follows.
const CALL_BYTES: usize = 256;

/// The `tracerConfig` options of the `callTracer`.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct CallTreeOptions {
    only_top_call: bool,
    pub(super) with_log: bool,
}

/// One call frame of the trace, without its subcalls.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct CallObject {
    r#type: &'static str,
    from: Address,
    /// The called address, or `None` for a failed contract creation.
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<Address>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<U256>,
    gas: U64,
    gas_used: U64,
    input: Bytes,
    #[serde(skip_serializing_if = "is_empty")]
    output: Bytes,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    revert_reason: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    logs: Vec<CallLog>,
}

/// An event log in geth's format, with its address in lower case.
#[derive(Debug, Serialize)]
struct LogObject {
    address: Address,
    topics: Vec<B256>,
    data: Bytes,
}

#[derive(Debug, Serialize)]
struct CallLog {
    #[serde(flatten)]
    log: LogObject,
    /// The log's index within the block (`logIndex`).
    index: U64,
    /// The number of subcalls that the emitting call had made before this log.
    position: U64,
}

/// Creates a tracer that records the calls that these options ask for, as far as a response can hold them.
pub(super) fn tracer(options: CallTreeOptions, response_bytes: usize) -> CallTracer {
    let calls = if options.only_top_call { 1 } else { response_bytes / CALL_BYTES };
    let tracer = CallTracer::new(calls, response_bytes / 4);
    if options.with_log { tracer } else { tracer.without_logs() }
}

/// Serialises the call tree. `first_log` is the number of logs emitted by earlier transactions in the block.
///
/// # Errors
/// Fails if the trace exceeded the tracer's limit on calls or data.
pub(super) fn serialize_call_tree(
    execution: &Execution,
    calls: &CallTracer,
    options: CallTreeOptions,
    first_log: usize,
) -> Result<Box<RawValue>, ApiError> {
    let lacks_calls = calls.omitted() > 0 && !options.only_top_call;
    if lacks_calls || calls.lacks_data() {
        let sentence = format!(
            "the trace has more calls, or more data, than fit in one response; {RAISE_RESPONSE_LIMIT}"
        );
        return Err(ApiError::new(ErrorCode::LimitExceeded, sentence).hint("set onlyTopCall in tracerConfig"));
    }
    let mut tree = Tree::default();
    for record in calls.records() {
        tree.close_to(record.depth);
        let failed =
            record.status != Some(Status::Success) || tree.open.last().is_some_and(|call| call.failed);
        let mut object = CallObject::from(record);
        if record.depth == 0 {
            // The top-level call also reports the transaction's intrinsic gas.
            object.gas = U64::from(execution.gas_limit);
            object.gas_used = U64::from(execution.gas_used);
        }
        if options.with_log && !failed {
            let logs = record.logs.iter().zip(&record.log_order).map(|(emitted, order)| CallLog {
                log: log(emitted),
                index: U64::from(first_log + order.logs_before),
                position: U64::from(order.calls_before),
            });
            object.logs = logs.collect();
        }
        let destroyed = if options.only_top_call { None } else { record.self_destruct };
        let heir = destroyed.map(|(to, value)| CallObject::of_self_destruct(record.address, to, value));
        tree.open_call(&object, Open { has_calls: false, failed, heir });
    }
    tree.close_to(0);
    Ok(RawValue::from_string(tree.text).expect("the tree is JSON"))
}

/// The JSON written so far, and the stack of calls whose objects are still open.
#[derive(Default)]
struct Tree {
    text: String,
    open: Vec<Open>,
}

struct Open {
    /// True once the call's `calls` array has been opened in the JSON.
    has_calls: bool,
    /// True if this call or one of its ancestors failed, so that its logs were reverted.
    failed: bool,
    /// The balance transfer of a `SELFDESTRUCT` in this call, which is written as its last subcall.
    heir: Option<CallObject>,
}

impl Tree {
    /// Writes a call's fields, and leaves its JSON object open for subcalls.
    fn open_call(&mut self, object: &CallObject, call: Open) {
        if let Some(caller) = self.open.last_mut() {
            self.text.push_str(if caller.has_calls { "," } else { ",\"calls\":[" });
            caller.has_calls = true;
        }
        let members = serde_json::to_string(object).expect("a plain struct");
        self.text.push_str(members.strip_suffix('}').expect("an object"));
        self.open.push(call);
    }

    /// Closes the JSON objects of all open calls at `depth` or deeper.
    fn close_to(&mut self, depth: usize) {
        while self.open.len() > depth {
            if let Some(heir) = self.open.last_mut().and_then(|call| call.heir.take()) {
                self.open_call(&heir, Open { has_calls: false, failed: false, heir: None });
            }
            let has_calls = self.open.pop().is_some_and(|call| call.has_calls);
            self.text.push_str(if has_calls { "]}" } else { "}" });
        }
    }
}

impl From<&CallRecord> for CallObject {
    fn from(call: &CallRecord) -> Self {
        // These two run another account's code on the caller's own storage, so geth names the caller as `from`.
        let is_own = matches!(call.kind, CallKind::DelegateCall | CallKind::CallCode);
        let error = call.status.and_then(geth_error_text);
        let revert_reason =
            (call.status == Some(Status::Revert)).then(|| revert_reason(&call.output)).flatten();
        Self {
            r#type: name(call.kind),
            from: if is_own { call.address } else { call.caller },
            to: (error.is_none() || !call.kind.is_creation()).then_some(call.code_address),
            value: (call.kind != CallKind::StaticCall).then_some(call.value),
            gas: U64::from(call.gas),
            gas_used: U64::from(call.gas_used),
            input: call.input.clone(),
            output: if call.deployed.is_empty() { &call.output } else { &call.deployed }.clone(),
            error,
            revert_reason,
            logs: Vec::new(),
        }
    }
}

impl CallObject {
    fn of_self_destruct(from: Address, to: Address, value: U256) -> Self {
        Self {
            r#type: "SELFDESTRUCT",
            from,
            to: Some(to),
            value: Some(value),
            gas: U64::ZERO,
            gas_used: U64::ZERO,
            input: Bytes::new(),
            output: Bytes::new(),
            error: None,
            revert_reason: None,
            logs: Vec::new(),
        }
    }
}

fn name(kind: CallKind) -> &'static str {
    match kind {
        CallKind::Call => "CALL",
        CallKind::CallCode => "CALLCODE",
        CallKind::DelegateCall => "DELEGATECALL",
        CallKind::StaticCall => "STATICCALL",
        CallKind::Create => "CREATE",
        CallKind::Create2 => "CREATE2",
    }
}

fn log(log: &alloy_primitives::Log) -> LogObject {
    LogObject { address: log.address, topics: log.data.topics().to_vec(), data: log.data.data.clone() }
}

fn is_empty(bytes: &Bytes) -> bool {
    bytes.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;
    use synod_vm::{Block, Transaction, Vm, World};

    const GAS: u64 = 100_000_000;

    /// Traces a call to `code`, deployed at 0xc0, which may call `callee` at 0xb0.
    fn tree(code: &[u8], callee: &[u8], options: CallTreeOptions) -> Result<Box<RawValue>, ApiError> {
        let mut world = World::default();
        for (last, code) in [(0xc0, code), (0xb0, callee)] {
            let code = Bytes::copy_from_slice(code);
            world.insert(Address::with_last_byte(last), U256::from(9), 1, code, []);
        }
        let to = Some(Address::with_last_byte(0xc0));
        let call = Transaction { to, gas_limit: GAS, ..Transaction::default() };
        let mut calls = tracer(options, 16 << 20);
        let ran = Vm::new().call_traced(&world, &Block::default(), &call, GAS, &mut calls);
        serialize_call_tree(&ran.unwrap(), &calls, options, 5)
    }

    fn read(tree: &RawValue) -> Value {
        serde_json::from_str(tree.get()).unwrap()
    }

    #[test]
    fn calls_are_nested_and_a_failed_one_has_no_events() {
        // Two delegated calls of 0xb0, then an event, then it destroys itself.
        let twice = [0x5f, 0x5f, 0x5f, 0x5f, 0x60, 0xb0, 0x5a, 0xf4, 0x50].repeat(2);
        let code = [&twice[..], &[0x5f, 0x5f, 0xa0, 0x60, 0xee, 0xff]].concat();
        // An event, then a revert with one byte.
        let callee = [0x5f, 0x5f, 0xa0, 0x60, 1, 0x5f, 0xfd];
        let options = CallTreeOptions { with_log: true, only_top_call: false };
        let all = read(&tree(&code, &callee, options).unwrap());
        let calls = all["calls"].as_array().unwrap();
        let kinds: Vec<_> = calls.iter().map(|call| call["type"].as_str().unwrap()).collect();
        assert_eq!(kinds, ["DELEGATECALL", "DELEGATECALL", "SELFDESTRUCT"]);
        assert_eq!((&calls[0]["error"], &calls[0]["output"]), (&"execution reverted".into(), &"0x00".into()));
        assert_eq!((calls[0]["from"].as_str(), calls[0].get("logs")), (all["to"].as_str(), None));
        assert_eq!((all["logs"].as_array().unwrap().len(), &calls[2]["value"]), (1, &"0x9".into()));
        assert_eq!(all["logs"][0]["address"], "0x00000000000000000000000000000000000000c0");
        assert_eq!(all["gas"], format!("{GAS:#x}"));
        assert_eq!((&all["logs"][0]["position"], &all["logs"][0]["index"]), (&"0x2".into(), &"0x5".into()));
        let top =
            read(&tree(&code, &callee, CallTreeOptions { only_top_call: true, with_log: false }).unwrap());
        assert_eq!((top.get("calls"), &top["gasUsed"]), (None, &all["gasUsed"]));
    }

    #[test]
    fn a_successful_creation_outputs_its_code_and_a_failed_one_has_no_address() {
        let creation = |end: u8| {
            // Its init code returns one zero, or reverts with it.
            let code = [0x63, 0x60, 1, 0x5f, end, 0x5f, 0x52, 0x60, 4, 0x60, 28, 0x5f, 0xf0];
            read(&tree(&code, &[], CallTreeOptions::default()).unwrap())["calls"][0].take()
        };
        let made = creation(0xf3);
        let failed = creation(0xfd);
        assert!(made["output"] == "0x00" && made["to"].is_string(), "{made}");
        assert!(failed["error"].is_string() && failed.get("to").is_none(), "{failed}");
    }

    #[test]
    fn the_deepest_tree_is_written_and_too_many_calls_are_refused() {
        // It calls itself with all of its gas.
        let again = [0x5f, 0x5f, 0x5f, 0x5f, 0x5f, 0x60, 0xc0, 0x5a, 0xf1];
        let deep = tree(&again, &[], CallTreeOptions::default()).unwrap();
        assert!(deep.get().matches("\"calls\":[").count() > 300, "{}", deep.get().len());
        // It calls an account without code, again and again.
        let wide = [0x5b, 0x5f, 0x5f, 0x5f, 0x5f, 0x5f, 0x60, 0xee, 0x5a, 0xf1, 0x50, 0x5f, 0x56];
        assert_eq!(tree(&wide, &[], CallTreeOptions::default()).unwrap_err().code, ErrorCode::LimitExceeded);
    }

    /// A trace with too much call data must fail with an error, because silently omitting a call's output
    /// would give a wrong trace.
    #[test]
    fn a_trace_with_too_much_call_data_is_rejected() {
        // Five calls, each of which returns a megabyte.
        let calls = [0x5f, 0x5f, 0x5f, 0x5f, 0x5f, 0x60, 0xb0, 0x5a, 0xf1, 0x50].repeat(5);
        let megabyte = [0x62, 0x10, 0, 0, 0x5f, 0xf3];
        let refused = tree(&calls, &megabyte, CallTreeOptions::default()).unwrap_err();
        assert_eq!(refused.code, ErrorCode::LimitExceeded);
        let top = CallTreeOptions { only_top_call: true, with_log: true };
        assert_eq!(read(&tree(&calls, &megabyte, top).unwrap())["type"], "CALL");
        let four = tree(&calls[10..20], &megabyte, CallTreeOptions::default()).unwrap();
        assert_eq!(read(&four)["calls"][0]["output"].as_str().unwrap().len(), 2 + (2 << 20));
    }
}
