//! Defines the dynamic gas costs, which depend on operands or state and are added to an instruction's base
//! gas.
//!
//! Names follow appendix G of the Yellow Paper and the EIPs. Costs never wrap around: a cost that exceeds 64
//! bits is more than any transaction can pay.

use crate::halt::Halt;
use alloy_primitives::U256;
use synod_types::transaction::Body;

/// The extra gas for the first (cold) access to an account in a transaction, which brings the total to 2,600
/// (EIP-2929).
pub const COLD_ACCOUNT: u64 = 2_500;
/// The full gas cost of the first (cold) access to an account. Most instructions pay part of this cost in
/// their base gas. `SELFDESTRUCT` and the lookup of an EIP-7702 delegation target do not, so they are charged
/// this amount.
pub const COLD_ACCOUNT_WHOLE: u64 = 2_600;
/// The gas cost of the first (cold) access to a storage slot in a transaction (EIP-2929).
pub const COLD_SLOT: u64 = 2_100;
/// The gas cost of accessing an account or storage slot that is already warm (EIP-2929).
pub const WARM: u64 = 100;

/// The gas cost of an `SSTORE` that changes a slot from zero to non-zero.
pub const SSTORE_SET: u64 = 20_000;
/// The gas cost of an `SSTORE` that changes a non-zero slot, excluding the cold access cost (EIP-2929).
pub const SSTORE_RESET: u64 = 2_900;
/// The gas refund for clearing a storage slot (EIP-3529).
pub const SSTORE_CLEARS_REFUND: i64 = 4_800;
/// The remaining gas at or below which `SSTORE` fails, so that a call stipend cannot be used to write storage
/// (EIP-2200).
pub const SSTORE_SENTRY: u64 = 2_300;

/// The extra gas cost of a call that transfers value.
pub const CALL_VALUE: u64 = 9_000;
/// The free gas that the callee receives in a call that transfers value.
pub const CALL_STIPEND: u64 = 2_300;
/// The extra gas cost of a call or self-destruct that creates a new account.
pub const NEW_ACCOUNT: u64 = 25_000;

/// The gas cost per byte of deployed code.
pub const CODE_DEPOSIT: u64 = 200;
/// The gas cost per 32-byte word of init code (EIP-3860).
pub const INIT_CODE_WORD: u64 = 2;
/// The gas cost per 32-byte word hashed with Keccak-256.
pub const KECCAK_WORD: u64 = 6;
/// The gas cost per 32-byte word copied into memory.
pub const COPY_WORD: u64 = 3;
/// The gas cost per byte of log data.
pub const LOG_BYTE: u64 = 8;
/// The gas cost per byte of the exponent in `EXP` (EIP-160).
pub const EXP_BYTE: u64 = 50;

/// The base gas cost of every transaction.
pub const TRANSACTION: u64 = 21_000;
/// The extra gas cost of a transaction that creates a contract.
pub const TRANSACTION_CREATE: u64 = 32_000;
/// The gas cost per zero byte of transaction data.
pub const DATA_ZERO_BYTE: u64 = 4;
/// The gas cost per non-zero byte of transaction data (EIP-2028).
pub const DATA_BYTE: u64 = 16;
/// The gas cost per address in an access list (EIP-2930).
pub const ACCESS_LIST_ADDRESS: u64 = 2_400;
/// The gas cost per storage slot in an access list (EIP-2930).
pub const ACCESS_LIST_SLOT: u64 = 1_900;
/// The gas cost per EIP-7702 authorization.
pub const AUTHORIZATION: u64 = 25_000;
/// The gas refund for an EIP-7702 authorization whose signer account already exists.
pub const AUTHORIZATION_REFUND: i64 = 12_500;
/// The blob gas that one blob uses (EIP-4844).
pub const BLOB: u64 = 131_072;

/// Returns the gas that remains after paying `cost`, or an out-of-gas halt.
#[inline(always)]
pub(crate) fn charge(gas: u64, cost: u64) -> Result<u64, Halt> {
    gas.checked_sub(cost).ok_or(Halt::OutOfGas)
}

/// Returns the number of 32-byte words needed to hold `bytes` bytes.
#[inline(always)]
pub(crate) const fn words(bytes: usize) -> u64 {
    (bytes as u64).div_ceil(32)
}

/// Returns the gas cost of `bytes` bytes at `per_word` gas per 32-byte word. The memory limit keeps real
/// lengths far from overflow.
#[inline(always)]
pub const fn per_word(bytes: usize, per_word: u64) -> u64 {
    words(bytes).saturating_mul(per_word)
}

/// Returns the total gas cost of EVM memory with w = `words` 32-byte words: 3w + ⌊w²/512⌋ (EVM-1).
#[inline(always)]
pub(crate) fn memory_cost(words: u64) -> u64 {
    if synod_types::mutant!("evm-memory-without-its-square") {
        return words.saturating_mul(3);
    }
    words.saturating_mul(3).saturating_add(words.saturating_mul(words) / 512)
}

/// Returns the maximum gas that a call or creation may forward, which is all but one 64th (EIP-150, EVM-2).
#[inline(always)]
pub(crate) fn forwardable(gas: u64) -> u64 {
    if synod_types::mutant!("evm-64th-kept-off") {
        return gas;
    }
    gas - gas / 64
}

/// Returns the dynamic gas cost of `EXP` for this exponent.
#[inline(always)]
pub(crate) fn exp_cost(exponent: &U256) -> u64 {
    EXP_BYTE * exponent.byte_len() as u64
}

/// Returns the gas cost and refund of an `SSTORE`, following EIP-2200 with the prices of EIP-2929 and
/// EIP-3529.
///
/// `original` is the slot's value at the start of the transaction, `current` is its value before this write,
/// and `new` is the value being written.
#[inline]
pub(crate) fn sstore(original: &U256, current: &U256, new: &U256) -> (u64, i64) {
    if new == current {
        return (WARM, 0);
    }
    if original == current {
        return match (original.is_zero(), new.is_zero()) {
            (true, _) => (SSTORE_SET, 0),
            (false, true) => (SSTORE_RESET, SSTORE_CLEARS_REFUND),
            (false, false) => (SSTORE_RESET, 0),
        };
    }
    (WARM, dirty_sstore_refund(original, current, new))
}

/// Returns the refund adjustment for writing a slot that this transaction has already changed.
fn dirty_sstore_refund(original: &U256, current: &U256, new: &U256) -> i64 {
    let mut refund = 0;
    if !original.is_zero() {
        if current.is_zero() {
            refund -= SSTORE_CLEARS_REFUND;
        } else if new.is_zero() {
            refund += SSTORE_CLEARS_REFUND;
        }
    }
    if original == new {
        let paid = if original.is_zero() { SSTORE_SET } else { SSTORE_RESET };
        refund += (paid - WARM) as i64;
    }
    refund
}

/// Returns the effective gas price (EIP-1559): the base fee plus the tip, capped at the maximum fee.
pub fn effective_price(base_fee: U256, max_tip: U256, max_fee: U256) -> U256 {
    base_fee.saturating_add(max_tip).min(max_fee)
}

/// Returns the [`effective_price`] that a transaction pays at the given base fee.
pub fn price_of(transaction: &Body<'_>, base_fee: u128) -> u128 {
    effective_price(U256::from(base_fee), U256::from(transaction.max_tip), U256::from(transaction.max_fee))
        .to()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks that the quadratic memory cost is rounded down, and saturates for huge sizes (EVM-1).
    #[test]
    fn evm_1_memory_costs_three_gas_per_word_plus_a_quadratic_term() {
        assert_eq!([0, 1, 22, 23, 32, 1024].map(memory_cost), [0, 3, 66, 70, 98, 5_120]);
        assert_eq!(memory_cost(u64::MAX), u64::MAX);
    }

    /// EVM-2: the callee gets all gas except a 64th, rounded down.
    #[test]
    fn evm_2_a_64th_stays_with_the_caller() {
        assert_eq!([0, 1, 63, 64, 6_400].map(forwardable), [0, 1, 63, 63, 6_300]);
    }

    /// Checks `SSTORE` against the table in EIP-3529's appendix (EVM-6). Each row maps (original, current,
    /// new) to (gas for a warm slot, refund).
    #[test]
    fn evm_6_sstore_costs_and_refunds_follow_the_table() {
        let table = [
            ((0, 0, 0), (100, 0)),
            ((0, 0, 1), (20_000, 0)),
            ((0, 1, 0), (100, 19_900)),
            ((0, 1, 2), (100, 0)),
            ((0, 1, 1), (100, 0)),
            ((1, 0, 0), (100, 0)),
            ((1, 0, 1), (100, -2_000)),
            ((1, 0, 2), (100, -4_800)),
            ((1, 2, 0), (100, 4_800)),
            ((1, 2, 3), (100, 0)),
            ((1, 2, 1), (100, 2_800)),
            ((1, 2, 2), (100, 0)),
            ((1, 1, 0), (2_900, 4_800)),
            ((1, 1, 2), (2_900, 0)),
            ((1, 1, 1), (100, 0)),
        ];
        for ((original, current, new), expected) in table {
            let [o, c, n] = [original, current, new].map(U256::from);
            assert_eq!(sstore(&o, &c, &n), expected, "{original} {current} {new}");
        }
    }
}
