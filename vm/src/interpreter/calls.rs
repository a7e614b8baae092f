//! The call family: `CALL`, `CALLCODE`, `DELEGATECALL`, `STATICCALL`.
//!
//! An instruction charges for the call and describes it. Then [`crate::machine`] runs it and pushes the
//! result. The charges are, in order: memory for input and output, a cold account (EIP-2929), the account to which
//! it delegates (EIP-7702), value, a new account, and the forwarded gas, which is at most all but a 64th of the rest
//! (EIP-150, EVM-2).

use super::data::range;
use super::environment::address;
use crate::frame::{Frame, Input, Scope, Source};
use crate::gas;
use crate::halt::Halt;
use crate::journal::AccountId;
use crate::tracer::CallKind;
use alloy_primitives::{Address, U256};

/// A call that is paid for and ready to run.
pub(crate) struct CallRequest {
    pub(crate) kind: CallKind,
    /// The account that the call names for its code.
    pub(crate) code_address: Address,
    /// The account whose code runs: the named one, or the one to which it delegates.
    pub(crate) code_account: AccountId,
    /// The account that pays the value.
    pub(crate) payer: AccountId,
    /// The account whose storage the code uses. It is also the code's own address.
    pub(crate) account: AccountId,
    /// The caller as seen by the code.
    pub(crate) caller: Address,
    /// The value as seen by the code, in wei.
    pub(crate) value: U256,
    /// Whether the value is really transferred.
    pub(crate) transfers: bool,
    pub(crate) is_static: bool,
    /// Gas for the callee, including the stipend.
    pub(crate) gas: u64,
    pub(crate) input: Input,
    /// The place for the output in the caller's memory: (offset, length).
    pub(crate) output: (usize, usize),
}

/// The operands that all four instructions share.
struct Operands<'a> {
    gas: &'a U256,
    address: Address,
    value: U256,
    /// Input offset and length, output offset and length.
    ranges: [&'a U256; 4],
}

/// The caller's gas left, and the call.
type Prepared = Result<(u64, CallRequest), Halt>;

/// `CALL`: (gas, address, value, input offset, input length, output offset, output length).
#[inline(never)]
pub(super) fn call<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 7],
) -> Prepared {
    let operands = Operands::with_value(&operands);
    if frame.is_static && !operands.value.is_zero() {
        return Err(Halt::WriteInStaticFrame);
    }
    let (mut gas, request) = price(scope, frame, gas, &operands)?;
    if !operands.value.is_zero() && scope.journal.account(request.account).is_empty() {
        gas = gas::charge(gas, gas::NEW_ACCOUNT)?;
    }
    forward(gas, &operands, request)
}

/// `CALLCODE`: runs another account's code on the caller's own storage. The value is sent to the caller
/// itself.
#[inline(never)]
pub(super) fn callcode<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 7],
) -> Prepared {
    let operands = Operands::with_value(&operands);
    let (gas, request) = price(scope, frame, gas, &operands)?;
    let request = CallRequest { kind: CallKind::CallCode, account: frame.account, ..request };
    forward(gas, &operands, request)
}

/// `DELEGATECALL` (EIP-7): runs another account's code in place of the caller's own, with the same caller and
/// value.
#[inline(never)]
pub(super) fn delegatecall<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 6],
) -> Prepared {
    let operands = Operands::without_value(&operands);
    let (gas, request) = price(scope, frame, gas, &operands)?;
    let request = CallRequest {
        kind: CallKind::DelegateCall,
        account: frame.account,
        caller: frame.caller,
        value: frame.value,
        transfers: false,
        is_static: frame.is_static && !synod_types::mutant!("evm-static-lost-in-delegatecall"),
        ..request
    };
    forward(gas, &operands, request)
}

/// `STATICCALL` (EIP-214): the callee and its inner calls must not change the state (EVM-7).
#[inline(never)]
pub(super) fn staticcall<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 6],
) -> Prepared {
    let operands = Operands::without_value(&operands);
    let (gas, request) = price(scope, frame, gas, &operands)?;
    let request = CallRequest { kind: CallKind::StaticCall, is_static: true, ..request };
    forward(gas, &operands, request)
}

impl<'a> Operands<'a> {
    fn with_value(operands: &'a [U256; 7]) -> Self {
        let [gas, to, value, ranges @ ..] = operands;
        Self { gas, address: address(to), value: *value, ranges: ranges.each_ref() }
    }

    fn without_value(operands: &'a [U256; 6]) -> Self {
        let [gas, to, ranges @ ..] = operands;
        Self { gas, address: address(to), value: U256::ZERO, ranges: ranges.each_ref() }
    }
}

/// Charges for memory, a cold account and value (the warm price is already charged), and describes the call
/// as a `CALL`. The other three instructions change a few fields. The call's gas is set later.
fn price<T>(scope: &mut Scope<'_, '_, T>, frame: &Frame, gas: u64, operands: &Operands<'_>) -> Prepared {
    let [input_offset, input_len, output_offset, output_len] = operands.ranges;
    let (gas, input_offset, input_len) = range(scope.memory, gas, input_offset, input_len)?;
    let (gas, output_offset, output_len) = range(scope.memory, gas, output_offset, output_len)?;
    let (account, was_cold) = scope.journal.access(&operands.address);
    let gas = if was_cold { gas::charge(gas, gas::COLD_ACCOUNT)? } else { gas };
    let (gas, code_account) = match scope.journal.access_delegate(account) {
        None => (gas, account),
        Some((delegate, true)) => (gas::charge(gas, gas::COLD_ACCOUNT_WHOLE)?, delegate),
        Some((delegate, false)) => (gas::charge(gas, gas::WARM)?, delegate),
    };
    let gas = if operands.value.is_zero() { gas } else { gas::charge(gas, gas::CALL_VALUE)? };
    let start = scope.memory.base() + input_offset;
    let request = CallRequest {
        kind: CallKind::Call,
        code_address: operands.address,
        code_account,
        payer: frame.account,
        account,
        caller: frame.address,
        value: operands.value,
        transfers: true,
        is_static: frame.is_static,
        gas: 0,
        input: Input { source: Source::CallerMemory, start, len: input_len },
        output: (output_offset, output_len),
    };
    Ok((gas, request))
}

/// Takes the forwarded gas from the caller. A call with value gets the stipend for free.
fn forward(gas: u64, operands: &Operands<'_>, mut request: CallRequest) -> Prepared {
    let asked = operands.gas.saturating_to::<u64>();
    let forwarded = asked.min(gas::forwardable(gas));
    let stipend = if operands.value.is_zero() { 0 } else { gas::CALL_STIPEND };
    request.gas = forwarded.saturating_add(stipend);
    Ok((gas - forwarded, request))
}
