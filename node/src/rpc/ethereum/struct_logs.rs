//! Serialises a transaction's executed instructions in the format of geth's struct logger, as defined by
//! execution-apis.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, U256, hex};
use serde::Serialize;
use serde_json::value::RawValue;
use synod_api::types::{ApiError, ErrorCode};
use synod_vm::tracer::StepRecord;
use synod_vm::{Execution, Status};

/// The maximum size of a trace's JSON, which must fit in a 16 MiB response.
const BYTES: usize = 15 * 1024 * 1024;
/// The maximum amount of EVM memory and return data in a trace. Each byte takes two hex digits in the JSON.
pub(super) const DATA_BYTES: usize = BYTES / 2;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct StructLog<'a> {
    pc: usize,
    op: &'static str,
    gas: u64,
    gas_cost: u64,
    depth: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    refund: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    stack: Option<&'a [U256]>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    memory: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    return_data: Option<String>,
    /// All of the contract's storage slots accessed so far. Present only at instructions that read or write
    /// storage.
    #[serde(skip_serializing_if = "Option::is_none")]
    storage: Option<&'a BTreeMap<B256, B256>>,
}

/// Selects the optional fields of each trace step. EVM memory is included whenever the tracer recorded it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Parts {
    pub(super) stack: bool,
    pub(super) storage: bool,
    pub(super) return_data: bool,
}

/// Returns the error for a trace that does not fit in a response.
pub(super) fn trace_too_large_error() -> ApiError {
    ApiError::new(ErrorCode::LimitExceeded, "the trace has more steps than fit in one response")
        .hint("set limit, disableStack or disableStorage, or use the callTracer")
}

/// Serialises the recorded steps as JSON.
///
/// # Errors
/// Fails if the JSON would exceed `BYTES`.
pub(super) fn serialize_steps(
    execution: &Execution,
    steps: &[StepRecord],
    parts: Parts,
) -> Result<Box<RawValue>, ApiError> {
    let mut storage: BTreeMap<Address, BTreeMap<B256, B256>> = BTreeMap::new();
    let mut text = format!(
        "{{\"gas\":{},\"failed\":{},\"returnValue\":\"{}\",\"structLogs\":[",
        execution.gas_used,
        execution.status != Status::Success,
        hex::encode_prefixed(&execution.output)
    );
    for (index, step) in steps.iter().enumerate() {
        // Check before encoding, because the memory of a single step can exceed the response limit.
        if text.len() + 2 * (step.memory.len() + step.return_data.len()) > BYTES {
            return Err(trace_too_large_error());
        }
        let slots = match step.slot {
            Some(slot) if parts.storage => {
                let slots = storage.entry(slot.account).or_default();
                slots.insert(slot.key.into(), slot.value.into());
                Some(&*slots)
            }
            _ => None,
        };
        let log = StructLog {
            pc: step.pc,
            op: step.name,
            gas: step.gas,
            gas_cost: step.cost,
            depth: step.depth + 1,
            error: step.halt.map(|halt| halt.to_string()),
            refund: step.refund,
            stack: parts.stack.then_some(&step.stack[..]),
            memory: step.memory.chunks(32).map(hex::encode_prefixed).collect(),
            return_data: parts.return_data.then(|| hex::encode_prefixed(&step.return_data)),
            storage: slots,
        };
        if index > 0 {
            text.push(',');
        }
        text.push_str(&serde_json::to_string(&log).expect("a plain struct"));
        if text.len() > BYTES {
            return Err(trace_too_large_error());
        }
    }
    text.push_str("]}");
    Ok(RawValue::from_string(text).expect("the steps are JSON"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::Bytes;
    use serde_json::Value;
    use synod_vm::tracer::{StepOptions, StepTracer};
    use synod_vm::{Block, Transaction, Vm, World};

    const USUAL: Parts = Parts { stack: true, storage: true, return_data: false };

    fn hex_word(word: U256) -> String {
        format!("0x{word:064x}")
    }

    #[test]
    fn steps_show_the_refund_and_returned_data_and_may_lack_the_stack() {
        // Writes slot 1 and clears it, and has the identity contract return one byte.
        let code = hex::decode("60076001555f6001555f5f60015f60045afa00").unwrap();
        let call = Transaction { data: code.into(), gas_limit: 200_000, ..Transaction::default() };
        let options = StepOptions { stack: false, memory: false, steps: 100, bytes: 1 << 20 };
        let mut steps = StepTracer::new(options).with_return_data(true);
        let ran = Vm::new().call_traced(&World::default(), &Block::default(), &call, 200_000, &mut steps);
        let parts = Parts { stack: false, storage: false, return_data: true };
        let trace: Value =
            serde_json::from_str(serialize_steps(&ran.unwrap(), steps.records(), parts).unwrap().get())
                .unwrap();
        let logs = trace["structLogs"].as_array().unwrap();
        let first = &logs[0];
        let last = logs.last().unwrap();
        assert_eq!((&first["refund"], &last["refund"]), (&0.into(), &19_900.into()));
        assert_eq!((&first["returnData"], &last["returnData"]), (&"0x".into(), &"0x00".into()));
        assert!(logs.iter().all(|step| step.get("stack").is_none() && step.get("storage").is_none()));
    }

    #[test]
    fn recording_ends_at_the_limit_of_data() {
        // Three steps write a word of memory, and four more follow.
        let code = hex::decode("5f5f525b5b5b00").unwrap();
        let call = Transaction { data: code.into(), gas_limit: 200_000, ..Transaction::default() };
        let options = StepOptions { stack: true, memory: true, steps: 100, bytes: 1 << 20 };
        let mut steps = StepTracer::new(options).with_data_limit(64);
        Vm::new().call_traced(&World::default(), &Block::default(), &call, 200_000, &mut steps).unwrap();
        assert_eq!((steps.records().len(), steps.omitted()), (5, 2));
    }

    #[test]
    fn steps_have_the_json_fields_that_ethereum_tools_expect() {
        let mut world = World::default();
        // Writes 7 into slot 1, keeps 7 in memory, and runs into an undefined instruction.
        let code = Bytes::from_static(&[0x60, 7, 0x60, 1, 0x55, 0x60, 7, 0x5f, 0x52, 0x5b, 0x0c]);
        let to = Address::with_last_byte(0xc0);
        world.insert(to, U256::ZERO, 1, code, []);
        let call = Transaction { to: Some(to), gas_limit: 100_000, ..Transaction::default() };
        let mut steps =
            StepTracer::new(StepOptions { stack: true, memory: true, steps: 100, bytes: 1 << 20 });
        let ran = Vm::new().call_traced(&world, &Block::default(), &call, 100_000, &mut steps).unwrap();
        let written = serialize_steps(&ran, steps.records(), USUAL).unwrap();
        let trace: Value = serde_json::from_str(written.get()).unwrap();
        assert_eq!((&trace["failed"], &trace["gas"]), (&true.into(), &100_000.into()));
        let logs = trace["structLogs"].as_array().unwrap();
        assert_eq!((&logs[2]["op"], &logs[2]["gasCost"]), (&"SSTORE".into(), &22_100.into()));
        assert_eq!(logs[2]["stack"], serde_json::json!(["0x7", "0x1"]));
        assert_eq!(logs[2]["storage"][hex_word(U256::ONE)], hex_word(U256::from(7)));
        assert_eq!((logs[0].get("storage"), logs[0].get("memory")), (None, None));
        assert_eq!((&logs[6]["memory"][0], &logs[6]["depth"]), (&hex_word(U256::from(7)).into(), &1.into()));
        assert!(logs.last().unwrap()["error"].as_str().unwrap().starts_with("invalid opcode: opcode 0x0c"));
        let mut large = steps.records().to_vec();
        large[0].memory = vec![0; BYTES / 2];
        assert_eq!(serialize_steps(&ran, &large, USUAL).unwrap_err().code, ErrorCode::LimitExceeded);
    }
}
