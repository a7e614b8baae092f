//! Implements the instructions that read other accounts, the time, block hashes and blob hashes.

use super::data;
use crate::frame::Scope;
use crate::gas;
use crate::halt::Halt;
use crate::journal::AccountId;
use crate::memory::checked_usize;
use alloy_primitives::{Address, B256, U256};

/// Loads and warms the account whose address is in `item`, and charges the extra gas if it was cold. The warm
/// cost is part of the base gas.
fn charge_account_access<T>(
    scope: &mut Scope<'_, '_, T>,
    gas: u64,
    item: &U256,
) -> Result<(u64, AccountId), Halt> {
    let (account, was_cold) = scope.journal.access(&address(item));
    let gas = if was_cold { gas::charge(gas, gas::COLD_ACCOUNT)? } else { gas };
    Ok((gas, account))
}

/// Returns the address in the low 20 bytes of a stack item.
#[inline(always)]
pub(super) fn address(item: &U256) -> Address {
    Address::from_word(B256::from(*item))
}

/// Implements `BALANCE`: replaces the address in `item` with the account's balance.
#[inline(never)]
pub(super) fn balance<T>(scope: &mut Scope<'_, '_, T>, gas: u64, item: &mut U256) -> Result<u64, Halt> {
    let (gas, account) = charge_account_access(scope, gas, item)?;
    *item = scope.journal.account(account).balance;
    Ok(gas)
}

/// Implements `EXTCODESIZE`: replaces the address in `item` with the length of the account's code.
#[inline(never)]
pub(super) fn extcodesize<T>(scope: &mut Scope<'_, '_, T>, gas: u64, item: &mut U256) -> Result<u64, Halt> {
    let (gas, account) = charge_account_access(scope, gas, item)?;
    *item = U256::from(scope.journal.code_size(account));
    Ok(gas)
}

/// Implements `EXTCODEHASH`: replaces the address in `item` with the account's code hash, or with zero if the
/// account is empty (EIP-1052).
#[inline(never)]
pub(super) fn extcodehash<T>(scope: &mut Scope<'_, '_, T>, gas: u64, item: &mut U256) -> Result<u64, Halt> {
    let (gas, account) = charge_account_access(scope, gas, item)?;
    let account = scope.journal.account(account);
    *item = if account.is_empty() { U256::ZERO } else { account.code_hash.into() };
    Ok(gas)
}

/// Implements `EXTCODECOPY`: copies another account's code into memory. The operands are memory offset, code
/// offset and length.
#[inline(never)]
pub(super) fn extcodecopy<T>(
    scope: &mut Scope<'_, '_, T>,
    gas: u64,
    item: &U256,
    operands: [&U256; 3],
) -> Result<u64, Halt> {
    let (gas, account) = charge_account_access(scope, gas, item)?;
    let code = scope.journal.code(account)?;
    data::copy(scope.memory, gas, operands, code.bytes())
}

/// Implements `TIMESTAMP`, the only way in which a transaction can depend on the block's time.
#[inline(never)]
pub(super) fn timestamp<T>(scope: &mut Scope<'_, '_, T>) -> U256 {
    scope.journal.note_time_read();
    U256::from(scope.environment.block.time_seconds)
}

/// Implements `BLOCKHASH`: returns the hash of one of the last 256 blocks, or zero for any other block
/// (EVM-15).
#[inline(never)]
pub(super) fn blockhash<T>(scope: &Scope<'_, '_, T>, number: &U256) -> U256 {
    let present = scope.environment.block.number;
    let reach = if synod_types::mutant!("evm-blockhash-257") { 257 } else { 256 };
    match checked_usize(number).map(|number| number as u64) {
        Some(number) if number < present && present - number <= reach => {
            scope.journal.block_hash(number).into()
        }
        _ => U256::ZERO,
    }
}

/// Implements `BLOBHASH`: returns the versioned hash of the transaction's blob at index `at`, or zero if
/// there is none (EIP-4844).
pub(super) fn blobhash<T>(scope: &Scope<'_, '_, T>, at: &U256) -> U256 {
    let hash = checked_usize(at).and_then(|at| scope.environment.blob_hashes.get(at));
    hash.map_or(U256::ZERO, |hash| (*hash).into())
}
