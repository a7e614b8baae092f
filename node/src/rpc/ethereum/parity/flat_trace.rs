//! One entry of Parity's flat list of traces.

use alloy_primitives::{Address, Bytes, U64, U256};
use serde::Serialize;
use synod_vm::tracer::{CallEnd, CallKind, CallStart};
use synod_vm::{Halt, Status};

/// One entry of a Parity-style trace list: a call, a contract creation or a self-destruct.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FlatTrace {
    #[serde(flatten)]
    action: Action,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'static str>,
    /// The call's output and gas usage. It is `None` after an exceptional halt, such as running out of gas,
    /// and for a self-destruct. A reverted call has both this result and an `error`.
    result: Option<Output>,
    subtraces: u32,
    trace_address: Vec<u32>,
}

#[derive(Serialize)]
#[serde(tag = "type", content = "action", rename_all = "camelCase", rename_all_fields = "camelCase")]
enum Action {
    Call {
        from: Address,
        call_type: &'static str,
        gas: U64,
        input: Bytes,
        to: Address,
        value: U256,
    },
    Create {
        from: Address,
        gas: U64,
        init: Bytes,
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
enum Output {
    Call { gas_used: U64, output: Bytes },
    Create { address: Address, code: Bytes, gas_used: U64 },
}

/// Returns the account that makes a call or creates a contract.
pub(super) fn sender(call: &CallStart<'_>) -> Address {
    match call.kind {
        // These two run on the storage of the contract that makes the call, so `address` is that contract.
        CallKind::CallCode | CallKind::DelegateCall => call.address,
        _ => call.caller,
    }
}

impl FlatTrace {
    /// Begins the trace of a call or creation, which [`Self::finish`] completes.
    pub(super) fn of_call(start: &CallStart<'_>, trace_address: Vec<u32>) -> Self {
        let from = sender(start);
        let gas = U64::from(start.gas);
        let value = start.value;
        let data = || Bytes::copy_from_slice(start.input);
        let call =
            |call_type| Action::Call { from, call_type, gas, input: data(), to: start.code_address, value };
        let create = |creation_method| Action::Create { from, gas, init: data(), value, creation_method };
        let action = match start.kind {
            CallKind::Call => call("call"),
            CallKind::StaticCall => call("staticcall"),
            CallKind::CallCode => call("callcode"),
            CallKind::DelegateCall => call("delegatecall"),
            CallKind::Create => create("create"),
            CallKind::Create2 => create("create2"),
        };
        Self { action, error: None, result: None, subtraces: 0, trace_address }
    }

    pub(super) fn of_self_destruct(
        address: Address,
        refund_address: Address,
        balance: U256,
        trace_address: Vec<u32>,
    ) -> Self {
        let action = Action::SelfDestruct { address, balance, refund_address };
        Self { action, error: None, result: None, subtraces: 0, trace_address }
    }

    /// Adds the outcome of the call to `address`. After a successful creation, `end.output` must be the new code.
    pub(super) fn finish(&mut self, address: Address, end: &CallEnd<'_>, subtraces: u32) {
        self.subtraces = subtraces;
        if let Status::Halt(halt) = end.status {
            self.error = Some(halt_error_text(halt));
            return;
        }
        if end.status == Status::Revert {
            self.error = Some("Reverted");
        }
        let output = Bytes::copy_from_slice(end.output);
        let used = |gas: U64| gas.saturating_sub(U64::from(end.gas_left));
        self.result = match self.action {
            Action::Call { gas, .. } => Some(Output::Call { gas_used: used(gas), output }),
            Action::Create { gas, .. } => Some(Output::Create { address, code: output, gas_used: used(gas) }),
            Action::SelfDestruct { .. } => None,
        };
    }
}

/// Returns the error text that anvil reports for a halt.
fn halt_error_text(halt: Halt) -> &'static str {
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
        // Only Synod has these three.
        Halt::Stopped => "Stopped",
        Halt::MayNotDeploy => "Creation not permitted",
        Halt::NameUsed => "Payment name used",
    }
}
