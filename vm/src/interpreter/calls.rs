//! Implements `CALL`, `CALLCODE`, `DELEGATECALL` and `STATICCALL`.
//!
//! Each instruction charges gas and builds a call request. [`crate::machine`] then runs the call and pushes
//! its result. Gas is charged in this order: memory for input and output, a cold account (EIP-2929), its
//! delegation target (EIP-7702), a value transfer, a new account, and finally the forwarded gas. At most all
//! but one 64th of the remaining gas is forwarded (EIP-150, EVM-2).

use super::data::expand_for_range;
use super::environment::address;
use crate::frame::{Frame, Input, Scope, Source};
use crate::gas;
use crate::halt::Halt;
use crate::journal::AccountId;
use crate::tracer::CallKind;
use alloy_primitives::{Address, U256};

/// The parameters of a call whose gas has been charged, and that is ready to run.
pub(crate) struct CallRequest {
    pub(crate) kind: CallKind,
    /// The call's target address, before any EIP-7702 delegation is resolved.
    pub(crate) code_address: Address,
    /// The account whose code runs: the call's target, or the account that the target delegates to.
    pub(crate) code_account: AccountId,
    /// The account from which the call's value is transferred.
    pub(crate) payer: AccountId,
    /// The account whose storage the called code uses, and whose address `ADDRESS` returns.
    pub(crate) account: AccountId,
    /// The address that `CALLER` returns in the called code.
    pub(crate) caller: Address,
    /// The amount that `CALLVALUE` returns in the called code, in wei.
    pub(crate) value: U256,
    /// True if the call moves `value` between accounts. False for `DELEGATECALL`, where `value` only sets
    /// what `CALLVALUE` returns.
    pub(crate) transfers: bool,
    pub(crate) is_static: bool,
    /// Gas for the callee, including the stipend.
    pub(crate) gas: u64,
    pub(crate) input: Input,
    /// The offset and length of the region in the caller's memory that receives the output.
    pub(crate) output: (usize, usize),
}

/// The stack operands of a call instruction, in a form common to all four call opcodes.
struct Operands<'a> {
    gas: &'a U256,
    address: Address,
    value: U256,
    /// The call's memory ranges: input offset, input length, output offset and output length.
    ranges: [&'a U256; 4],
}

/// The result of preparing a call: the caller's remaining gas and the call request.
type Prepared = Result<(u64, CallRequest), Halt>;

/// Prepares a `CALL`. The operands are gas, address, value, input offset, input length, output offset and
/// output length.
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
    let (mut gas, request) = charge_call_gas(scope, frame, gas, &operands)?;
    if !operands.value.is_zero() && scope.journal.account(request.account).is_empty() {
        gas = gas::charge(gas, gas::NEW_ACCOUNT)?;
    }
    forward_gas(gas, &operands, request)
}

/// Prepares a `CALLCODE`, which runs another account's code on the caller's storage. The caller sends the
/// value to itself.
#[inline(never)]
pub(super) fn callcode<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 7],
) -> Prepared {
    let operands = Operands::with_value(&operands);
    let (gas, request) = charge_call_gas(scope, frame, gas, &operands)?;
    let request = CallRequest { kind: CallKind::CallCode, account: frame.account, ..request };
    forward_gas(gas, &operands, request)
}

/// Prepares a `DELEGATECALL` (EIP-7), which runs another account's code with the current frame's storage,
/// caller and value.
#[inline(never)]
pub(super) fn delegatecall<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 6],
) -> Prepared {
    let operands = Operands::without_value(&operands);
    let (gas, request) = charge_call_gas(scope, frame, gas, &operands)?;
    let request = CallRequest {
        kind: CallKind::DelegateCall,
        account: frame.account,
        caller: frame.caller,
        value: frame.value,
        transfers: false,
        is_static: frame.is_static && !synod_types::mutant!("evm-static-lost-in-delegatecall"),
        ..request
    };
    forward_gas(gas, &operands, request)
}

/// Prepares a `STATICCALL` (EIP-214), in which the callee and its nested calls must not change the state
/// (EVM-7).
#[inline(never)]
pub(super) fn staticcall<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: [U256; 6],
) -> Prepared {
    let operands = Operands::without_value(&operands);
    let (gas, request) = charge_call_gas(scope, frame, gas, &operands)?;
    let request = CallRequest { kind: CallKind::StaticCall, is_static: true, ..request };
    forward_gas(gas, &operands, request)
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

/// Charges the dynamic gas that all call opcodes share: memory expansion, cold account access and value
/// transfer. Returns a request for a plain `CALL`, without gas for the callee. The caller adapts the request
/// to its opcode, and adds the gas with `forward_gas`.
fn charge_call_gas<T>(
    scope: &mut Scope<'_, '_, T>,
    frame: &Frame,
    gas: u64,
    operands: &Operands<'_>,
) -> Prepared {
    let [input_offset, input_len, output_offset, output_len] = operands.ranges;
    let (gas, input_offset, input_len) = expand_for_range(scope.memory, gas, input_offset, input_len)?;
    let (gas, output_offset, output_len) = expand_for_range(scope.memory, gas, output_offset, output_len)?;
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

/// Moves the forwarded gas from the caller into `request`, adding the free stipend if the call transfers
/// value.
fn forward_gas(gas: u64, operands: &Operands<'_>, mut request: CallRequest) -> Prepared {
    let asked = operands.gas.saturating_to::<u64>();
    let forwarded = asked.min(gas::forwardable(gas));
    let stipend = if operands.value.is_zero() { 0 } else { gas::CALL_STIPEND };
    request.gas = forwarded.saturating_add(stipend);
    Ok((gas - forwarded, request))
}
