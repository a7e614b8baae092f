//! Decides whether a block can include a signed transaction and charge its sender. These checks are part of
//! block validity.
//!
//! The ledger calls [`validate`] for the block that it builds, and the mempool calls it for the most
//! favourable possible next block. The mempool thus never admits a transaction that every block would
//! exclude, which would use consensus capacity without paying a fee.

mod left_out;

use alloy_primitives::{Address, U256, U512};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::transaction::Body;
use synod_types::{Gas, Height, VerifiedTransaction};

use crate::fork::Fork;
pub use left_out::LeftOut;

/// The gas that a committee change costs on top of the intrinsic gas. It covers verifying 64 signatures and
/// storing the epoch record.
pub const CHANGE_GAS: u64 = 500_000;

/// The rules and the remaining capacity of the block that would include a transaction.
#[derive(Debug, Clone, Copy)]
pub struct BlockTerms {
    /// The block's height.
    pub height: Height,
    /// The EVM fork that applies to the block.
    pub fork: &'static Fork,
    /// The block's base fee, in wei per gas.
    pub base_fee: u128,
    /// Whether the network has no fees.
    pub free: bool,
    /// True if the chain is run by a committee, and false under proof of work.
    pub has_committee: bool,
    /// Whether Ethereum transactions are enabled.
    pub takes_ethereum: bool,
    /// The maximum gas limit of one transaction, if the network has such a cap (EIP-7825).
    pub transaction_gas: Option<Gas>,
    /// The chain rule `code_bytes`: the maximum size of deployed code. `None` means the fork's limit.
    pub code_bytes: Option<u32>,
    /// The gas that the block has left.
    pub gas_left: Gas,
    /// The block's remaining space, in bytes.
    pub bytes_left: usize,
    /// Computes the gas that a transaction costs before any code runs.
    pub intrinsic_gas: fn(&Body<'_>) -> Gas,
}

/// The sender's account just before the transaction runs.
#[derive(Debug, Clone, Copy)]
pub struct Sender {
    /// The account's next nonce.
    pub nonce: u64,
    /// The account's balance, in wei.
    pub balance: U256,
    /// True if the account has code that [prevents it from sending transactions](forbids_signing) (EIP-3607).
    pub is_contract: bool,
}

/// Checks that the block can include the transaction and charge it in full. Returns the gas that the
/// transaction uses if it runs no code.
///
/// # Errors
/// Fails at the first violated check. The order is the block's capacity, the transaction's fields, and the
/// sender's nonce, code and balance.
pub fn validate(
    transaction: &VerifiedTransaction,
    block: &BlockTerms,
    sender: &Sender,
) -> Result<Gas, LeftOut> {
    let body = transaction.body();
    let bytes = transaction.transaction().encoded_length();
    if body.gas_limit > block.gas_left {
        return Err(LeftOut::BlockGas { wanted: body.gas_limit, left: block.gas_left });
    }
    if bytes > block.bytes_left {
        return Err(LeftOut::BlockBytes { wanted: bytes, left: block.bytes_left });
    }
    let gas = check_fields(&body, block)?;
    if !block.takes_ethereum && transaction.transaction().public_key().is_none() {
        return Err(LeftOut::NativeOnly);
    }
    check_sender(&body, block, sender)?;
    Ok(gas)
}

/// Returns the maximum that a transaction can cost its sender, in wei: the gas limit times the maximum fee,
/// plus the value.
pub fn highest_cost(body: &Body<'_>, is_free: bool) -> U512 {
    let price = if is_free { 0 } else { body.max_fee };
    let fee = U256::from(body.gas_limit.0) * U256::from(price);
    U512::from(fee) + U512::from(body.value)
}

/// Returns true if the transaction is addressed to the reserved account that changes the committee (validator
/// set).
///
/// The ledger handles such transactions outside the VM. A transaction with EIP-7702 authorizations needs the
/// VM, so it is never treated as a committee change.
pub fn is_change(body: &Body<'_>) -> bool {
    is_change_target(body.to, !body.authorizations.is_empty())
}

pub(crate) fn is_change_target(to: Option<Address>, has_authorizations: bool) -> bool {
    to == Some(COMMITTEE_ADDRESS) && !has_authorizations
}

/// Returns true if the sender's `code` makes it a contract, which may not send transactions (EIP-3607).
///
/// An Ethereum account whose code is an EIP-7702 delegation may still send. This exception does not cover
/// native (ed25519) accounts, which can have such code only if the genesis assigns it.
pub fn forbids_signing(code: &[u8], fork: &Fork, transaction: &VerifiedTransaction) -> bool {
    fork.delegate(code).is_none() || transaction.transaction().public_key().is_some()
}

fn check_fields(body: &Body<'_>, block: &BlockTerms) -> Result<Gas, LeftOut> {
    if let Some(valid_until) = body.valid_until.filter(|&last| last < block.height) {
        return Err(LeftOut::Expired { valid_until, height: block.height });
    }
    let limit = block.fork.init_code_limit(block.code_bytes);
    if body.to.is_none() && body.data.len() > limit {
        return Err(LeftOut::InitCodeTooLong { length: body.data.len(), limit });
    }
    if let Some(cap) = block.transaction_gas.filter(|&cap| body.gas_limit > cap) {
        return Err(LeftOut::GasAboveCap { limit: body.gas_limit, cap });
    }
    if !body.authorizations.is_empty() && !block.fork.has_delegation {
        return Err(LeftOut::NoDelegation);
    }
    let change_gas = if block.has_committee && is_change(body) { CHANGE_GAS } else { 0 };
    let base_gas = (block.intrinsic_gas)(body).0.saturating_add(change_gas);
    let needed = Gas(base_gas.max(block.fork.data_floor(body.data)));
    if body.gas_limit < needed {
        return Err(LeftOut::GasTooLow { needed, limit: body.gas_limit });
    }
    if body.max_fee < block.base_fee {
        return Err(LeftOut::FeeTooLow { max_fee: body.max_fee, base_fee: block.base_fee });
    }
    Ok(needed)
}

fn check_sender(body: &Body<'_>, block: &BlockTerms, sender: &Sender) -> Result<(), LeftOut> {
    if body.nonce < sender.nonce {
        return Err(LeftOut::NonceTooLow { expected: sender.nonce, found: body.nonce });
    }
    if body.nonce > sender.nonce || body.nonce == u64::MAX {
        return Err(LeftOut::NonceTooHigh { expected: sender.nonce, found: body.nonce });
    }
    if sender.is_contract {
        return Err(LeftOut::SenderIsContract);
    }
    let needed = highest_cost(body, block.free);
    if needed > U512::from(sender.balance) {
        return Err(LeftOut::Unaffordable { needed, balance: sender.balance });
    }
    Ok(())
}
