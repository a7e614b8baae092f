//! Checks whether a transaction can be executed, in a fixed order, with the cheap checks first.

use super::{Block, InvalidTransaction, Transaction, blob, intrinsic_gas};
use crate::host::Account;
use alloy_primitives::U256;

/// The strictness of transaction validation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rules {
    /// Applies all checks, as required for a transaction in a block.
    Consensus,
    /// Applies the relaxed checks of `eth_call`, which allow any nonce, sender and gas limit. Gas is free if
    /// the maximum fee is zero.
    Simulation,
}

/// Validates a transaction against its block and its sender's account. Returns the effective gas price in
/// wei.
pub(super) fn validate(
    transaction: &Transaction,
    block: &Block,
    sender: &Account,
    is_contract: bool,
    rules: Rules,
) -> Result<U256, InvalidTransaction> {
    check_stateless(transaction, block)?;
    if rules == Rules::Consensus {
        check_sender(transaction, sender, is_contract)?;
        check_gas_limit(transaction.gas_limit, block)?;
    }
    let price = validate_effective_gas_price(transaction, block, rules)?;
    blob::check(transaction, block)?;
    check_funds(transaction, sender)?;
    Ok(price)
}

/// Performs the checks that depend only on the transaction and the fork: init code size, authorizations and
/// intrinsic gas.
fn check_stateless(transaction: &Transaction, block: &Block) -> Result<(), InvalidTransaction> {
    let fork = block.rules();
    let length = transaction.data.len();
    let limit = fork.init_code_limit(block.code_bytes);
    let limit_is_off = synod_types::mutant!("evm-init-code-limit-off");
    if transaction.to.is_none() && length > limit && !limit_is_off {
        return Err(InvalidTransaction::InitCodeTooLong { length, limit });
    }
    match &transaction.authorizations {
        Some(_) if !fork.has_delegation => return Err(InvalidTransaction::NoDelegation),
        Some(_) if transaction.to.is_none() => return Err(InvalidTransaction::AuthorizationsCreate),
        Some(list) if list.is_empty() => return Err(InvalidTransaction::NoAuthorizations),
        _ => {}
    }
    let gas_limit = transaction.gas_limit;
    let needed = intrinsic_gas(transaction).max(fork.data_floor(&transaction.data));
    if gas_limit < needed {
        return Err(InvalidTransaction::IntrinsicGasTooLow { gas_limit, needed });
    }
    Ok(())
}

fn check_sender(
    transaction: &Transaction,
    sender: &Account,
    is_contract: bool,
) -> Result<(), InvalidTransaction> {
    let expected = sender.nonce;
    let found = transaction.nonce;
    match found.cmp(&expected) {
        std::cmp::Ordering::Less => return Err(InvalidTransaction::NonceTooLow { expected, found }),
        std::cmp::Ordering::Greater => return Err(InvalidTransaction::NonceTooHigh { expected, found }),
        std::cmp::Ordering::Equal if found == u64::MAX => return Err(InvalidTransaction::NonceUsedUp),
        std::cmp::Ordering::Equal => {}
    }
    if is_contract && !synod_types::mutant!("evm-contracts-send") {
        return Err(InvalidTransaction::SenderIsContract);
    }
    Ok(())
}

fn check_gas_limit(gas_limit: u64, block: &Block) -> Result<(), InvalidTransaction> {
    if gas_limit > block.gas_limit {
        return Err(InvalidTransaction::GasLimitAboveBlock { gas_limit, block_gas_limit: block.gas_limit });
    }
    match block.transaction_gas_cap {
        Some(cap) if gas_limit > cap => Err(InvalidTransaction::GasLimitAboveCap { gas_limit, cap }),
        _ => Ok(()),
    }
}

/// Validates the transaction's fees, and returns its effective gas price (EIP-1559).
fn validate_effective_gas_price(
    transaction: &Transaction,
    block: &Block,
    rules: Rules,
) -> Result<U256, InvalidTransaction> {
    let max_fee = transaction.max_fee_per_gas;
    let tip = transaction.max_tip_per_gas;
    if tip > max_fee {
        return Err(InvalidTransaction::TipAboveFee);
    }
    if rules == Rules::Simulation && max_fee.is_zero() {
        return Ok(U256::ZERO);
    }
    let base_fee = block.base_fee;
    if max_fee < base_fee {
        return Err(InvalidTransaction::FeeBelowBaseFee { max_fee, base_fee });
    }
    Ok(crate::gas::effective_price(base_fee, tip, max_fee))
}

/// Checks that the sender can afford gas limit × max fee + blob gas × max blob fee + value. A sum that
/// overflows 256 bits also counts as unaffordable (EVM-16).
fn check_funds(transaction: &Transaction, sender: &Account) -> Result<(), InvalidTransaction> {
    let balance = sender.balance;
    match upfront_cost(transaction) {
        Some(needed) if needed <= balance => Ok(()),
        needed => Err(InvalidTransaction::InsufficientFunds { balance, needed: needed.unwrap_or(U256::MAX) }),
    }
}

fn upfront_cost(transaction: &Transaction) -> Option<U256> {
    let gas = U256::from(transaction.gas_limit).checked_mul(transaction.max_fee_per_gas)?;
    let blobs = match &transaction.blobs {
        Some(blobs) => blobs.gas().checked_mul(blobs.max_fee_per_gas)?,
        None => U256::ZERO,
    };
    gas.checked_add(blobs)?.checked_add(transaction.value)
}
