//! Decides whether a block can include a signed transaction and charge its sender.
//!
//! The ledger calls [`validate`] for the block that it builds. The mempool calls it for the most favourable block that
//! could come next. So the mempool admits nothing that every block would leave out, and that would be ordered for free.
//! These checks are part of block validity.

mod left_out;

use alloy_primitives::{U256, U512};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::transaction::Body;
use synod_types::{Gas, Height, VerifiedTransaction};

use crate::fork::Fork;
pub use left_out::LeftOut;

/// The gas of a committee change, in addition to that of its transaction. It pays for 64 signatures and the record.
pub const CHANGE_GAS: u64 = 500_000;

/// The rules and the remaining capacity of the block that would include a transaction.
#[derive(Debug, Clone, Copy)]
pub struct BlockTerms {
    /// The block's height.
    pub height: Height,
    /// The fork at that height.
    pub fork: &'static Fork,
    /// The base fee, in wei for each unit of gas.
    pub base_fee: u128,
    /// Whether the network has no fees.
    pub free: bool,
    /// Whether a committee orders the chain.
    pub has_committee: bool,
    /// Whether Ethereum transactions are enabled.
    pub takes_ethereum: bool,
    /// The highest gas limit of one transaction (EIP-7825).
    pub transaction_gas: Option<Gas>,
    /// The gas that the block has left.
    pub gas_left: Gas,
    /// The bytes that the block has left.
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
    /// Whether the account has code that [forbids it to sign](forbids_signing).
    pub is_contract: bool,
}

/// Checks that the block can charge the transaction in full. Returns the gas that it uses if no code runs.
///
/// # Errors
/// The first failed check: the block's capacity, the transaction's own fields, the sender's nonce, code and balance.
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

/// The most that a transaction can cost its sender, in wei: the gas limit at the highest fee, plus the value.
pub fn highest_cost(body: &Body<'_>, is_free: bool) -> U512 {
    let price = if is_free { 0 } else { body.max_fee };
    let fee = U256::from(body.gas_limit.0) * U256::from(price);
    U512::from(fee) + U512::from(body.value)
}

/// Whether a transaction is a committee change, on a chain that has a committee. A transaction with authorizations is
/// not, because only the VM applies those.
pub fn is_change(body: &Body<'_>) -> bool {
    body.to == Some(COMMITTEE_ADDRESS) && body.authorizations.is_empty()
}

/// Whether the sender's `code` forbids it to sign (EIP-3607). An Ethereum account may delegate (EIP-7702). A native
/// account can get such code only from a genesis, and then counts as a contract.
pub fn forbids_signing(code: &[u8], fork: &Fork, transaction: &VerifiedTransaction) -> bool {
    fork.delegate(code).is_none() || transaction.transaction().public_key().is_some()
}

fn check_fields(body: &Body<'_>, block: &BlockTerms) -> Result<Gas, LeftOut> {
    if let Some(valid_until) = body.valid_until.filter(|&last| last < block.height) {
        return Err(LeftOut::Expired { valid_until, height: block.height });
    }
    let limit = block.fork.init_code_limit_bytes;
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
