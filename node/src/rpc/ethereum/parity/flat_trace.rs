//! Turns a call tree into Parity's flat list of traces.
//!
//! The traces are in depth-first order. Each has a `traceAddress`, which is the path of child indexes that leads to it
//! from the transaction's own call. A self-destruct counts as the last child of the call that executed it.

use alloy_primitives::{Address, Bytes, U64, U256};
use serde::Serialize;
use synod_vm::fork::{Fork, ForkName};
use synod_vm::tracer::{CallKind, CallRecord, CallTracer};
use synod_vm::{Halt, Status};

use crate::rpc::types::{ErrorCode, Refusal};

/// One entry of a Parity-style trace list: a call, a contract creation or a self-destruct.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FlatTrace<'a> {
    #[serde(flatten)]
    action: Action<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'static str>,
    /// The call's output and gas usage. It is `None` after an exceptional halt, such as running out of gas,
    /// and for a self-destruct. A reverted call has both this result and an `error`.
    result: Option<Output<'a>>,
    subtraces: usize,
    trace_address: &'a [usize],
}

#[derive(Serialize)]
#[serde(tag = "type", content = "action", rename_all = "camelCase", rename_all_fields = "camelCase")]
enum Action<'a> {
    Call {
        from: Address,
        call_type: &'static str,
        gas: U64,
        input: &'a Bytes,
        to: Address,
        value: U256,
    },
    Create {
        from: Address,
        gas: U64,
        init: &'a Bytes,
        value: U256,
        creation_method: &'static str,
    },
    #[serde(rename = "suicide")]
    SelfDestruct {
        address: Address,
        balance: U256,
        refund_address: Address,
    },
}

#[derive(Serialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
enum Output<'a> {
    Call { gas_used: U64, output: &'a Bytes },
    Create { address: Address, code: &'a Bytes, gas_used: U64 },
}

/// Selects which calls to precompiled contracts appear in a trace. The choice depends on the `trace_*`
/// method, to match the output of the Ethereum test node anvil.
#[derive(Clone, Copy)]
pub(super) enum Precompiles {
    /// Every call to a precompiled contract appears in the trace.
    All,
    /// A call to a precompiled contract appears in the trace only if it transfers value. The given EVM fork
    /// determines which addresses are precompiles.
    OnlyWithValue(ForkName),
}

/// Passes each trace entry of a transaction to `visit`, and stops at the first error. Collecting the entries
/// would take too much memory, because each `traceAddress` (the path in the call tree) can have a thousand
/// elements.
///
/// # Errors
/// Fails if the tracer omitted calls or data, or if `visit` fails.
pub(super) fn for_each(
    calls: &CallTracer,
    precompiles: Precompiles,
    mut visit: impl FnMut(FlatTrace<'_>) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    if calls.omitted() > 0 || calls.lacks_data() {
        let message = "a transaction has more calls or call data than a trace may hold";
        return Err(Refusal::new(ErrorCode::LimitExceeded, message)
            .hint("the callTracer of debug_traceBlockByNumber with onlyTopCall shows the outermost calls"));
    }
    let records = calls.records();
    let Some(root) = records.first() else { return Ok(()) };
    let mut children = vec![Vec::new(); records.len()];
    for (index, record) in records.iter().enumerate() {
        if let Some(parent) = record.parent
            && !precompiles.hides(record)
        {
            children[parent].push(index);
        }
    }
    visit(FlatTrace::of_call(root, children[0].len(), &[]))?;
    // For each call in `open`, `path` has the position of the child that is being visited.
    let mut open = vec![0];
    let mut path = vec![0];
    while let (Some(&parent), Some(&position)) = (open.last(), path.last()) {
        if let Some(&child) = children[parent].get(position) {
            visit(FlatTrace::of_call(&records[child], children[child].len(), &path))?;
            open.push(child);
            path.push(0);
            continue;
        }
        if let Some(trace) = FlatTrace::of_self_destruct(&records[parent], &path) {
            visit(trace)?;
        }
        open.pop();
        path.pop();
        if let Some(position) = path.last_mut() {
            *position += 1;
        }
    }
    Ok(())
}

impl Precompiles {
    fn hides(self, call: &CallRecord) -> bool {
        match self {
            Self::All => false,
            Self::OnlyWithValue(fork) => {
                call.value.is_zero() && Fork::named(fork).precompile(&call.code_address).is_some()
            }
        }
    }
}

impl<'a> FlatTrace<'a> {
    /// Returns the account that initiated the traced action: the caller, the contract's creator, or the
    /// contract that self-destructed.
    pub(super) fn sender(&self) -> Address {
        match self.action {
            Action::Call { from, .. } | Action::Create { from, .. } => from,
            Action::SelfDestruct { address, .. } => address,
        }
    }

    /// Returns the target of the traced action: the called account, the new contract, or the beneficiary of a
    /// self-destruct.
    pub(super) fn recipient(&self) -> Option<Address> {
        match (&self.action, &self.result) {
            (Action::Call { to, .. }, _) => Some(*to),
            (Action::SelfDestruct { refund_address, .. }, _) => Some(*refund_address),
            (Action::Create { .. }, Some(Output::Create { address, .. })) => Some(*address),
            (Action::Create { .. }, _) => None,
        }
    }

    fn of_call(call: &'a CallRecord, inner_calls: usize, trace_address: &'a [usize]) -> Self {
        let error = match call.status {
            Some(Status::Success) | None => None,
            Some(Status::Revert) => Some("Reverted"),
            Some(Status::Halt(halt)) => Some(halt_name(halt)),
        };
        let subtraces = inner_calls + usize::from(call.self_destruct.is_some());
        Self { action: action(call), error, result: output(call), subtraces, trace_address }
    }

    fn of_self_destruct(call: &CallRecord, trace_address: &'a [usize]) -> Option<Self> {
        let (refund_address, balance) = call.self_destruct?;
        let action = Action::SelfDestruct { address: call.address, balance, refund_address };
        Some(Self { action, error: None, result: None, subtraces: 0, trace_address })
    }
}

fn action(record: &CallRecord) -> Action<'_> {
    let gas = U64::from(record.gas);
    let value = record.value;
    let input = &record.input;
    let call = |call_type, from| Action::Call { from, call_type, gas, input, to: record.code_address, value };
    let create =
        |creation_method| Action::Create { from: record.caller, gas, init: input, value, creation_method };
    match record.kind {
        CallKind::Call => call("call", record.caller),
        CallKind::StaticCall => call("staticcall", record.caller),
        // These two run on the storage of the contract that makes the call, so `address` is that contract.
        CallKind::CallCode => call("callcode", record.address),
        CallKind::DelegateCall => call("delegatecall", record.address),
        CallKind::Create => create("create"),
        CallKind::Create2 => create("create2"),
    }
}

fn output(record: &CallRecord) -> Option<Output<'_>> {
    if matches!(record.status, Some(Status::Halt(_))) {
        return None;
    }
    let gas_used = U64::from(record.gas_used);
    if !record.kind.is_creation() {
        return Some(Output::Call { gas_used, output: &record.output });
    }
    let code = if record.status == Some(Status::Revert) { &record.output } else { &record.deployed };
    Some(Output::Create { address: record.address, code, gas_used })
}

/// Returns the error text that anvil reports for a halt.
fn halt_name(halt: Halt) -> &'static str {
    match halt {
        Halt::OutOfGas => "Out of gas",
        Halt::StackUnderflow => "StackUnderflow",
        Halt::StackOverflow => "Out of stack",
        Halt::UndefinedOpcode(_) | Halt::Invalid => "Bad instruction",
        Halt::BadJump => "Bad jump destination",
        Halt::WriteInStaticFrame => "StateChangeDuringStaticCall",
        Halt::ReturnDataOutOfBounds => "OutOfOffset",
        Halt::InitCodeTooLong => "CreateInitCodeSizeLimit",
        Halt::CodeTooLong => "CreateContractSizeLimit",
        Halt::CodeBeginsWithEf => "CreateContractStartingWithEF",
        Halt::AddressInUse => "CreateCollision",
        Halt::TooDeep => "CallTooDeep",
        Halt::InsufficientBalance => "Insufficient balance for transfer",
        Halt::NonceUsedUp => "NonceOverflow",
        Halt::PrecompileFailed => "Built-in failed",
        // Only Synod has these two.
        Halt::Stopped => "Stopped",
        Halt::MayNotDeploy => "Creation not permitted",
    }
}
