//! The reasons for which a block does not include a transaction.

use alloy_primitives::{U256, U512};
use synod_types::{Gas, Height};

/// The reason why a transaction is excluded from a block. An excluded transaction pays no fee and uses no
/// nonce.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LeftOut {
    /// The transaction's gas limit exceeds the block's remaining gas.
    #[error("its gas limit is {wanted}, and the block has only {left} gas left")]
    BlockGas {
        /// The transaction's gas limit.
        wanted: Gas,
        /// The gas that the block has left.
        left: Gas,
    },
    /// The transaction is larger than the block's remaining space.
    #[error("it has {wanted} bytes, and the block has only {left} bytes left")]
    BlockBytes {
        /// The encoded size of the transaction, in bytes.
        wanted: usize,
        /// The block's remaining space, in bytes.
        left: usize,
    },
    /// The block already has the maximum number of transactions.
    #[error("the block already has {0} transactions, the highest allowed number")]
    BlockCount(u32),
    /// The transaction has expired: the block's height is greater than its `valid_until` height.
    #[error(
        "it was valid until height {valid_until}, and this is height {height}: sign it again with a later \
         height"
    )]
    Expired {
        /// The last height at which the transaction was valid.
        valid_until: Height,
        /// This block's height.
        height: Height,
    },
    /// The transaction's init code exceeds the size limit (EIP-3860).
    #[error(
        "its init code of {length} bytes is above the limit of {limit}, twice the chain rule code_bytes: split the contract"
    )]
    InitCodeTooLong {
        /// The size of the init code, in bytes.
        length: usize,
        /// The maximum size of init code, in bytes.
        limit: usize,
    },
    /// The transaction's gas limit does not cover its intrinsic gas or its calldata floor.
    #[error("it needs at least {needed} gas, but its gas limit is {limit}: raise the limit")]
    GasTooLow {
        /// The minimum gas that the transaction needs.
        needed: Gas,
        /// The transaction's gas limit.
        limit: Gas,
    },
    /// The transaction's gas limit exceeds the network's per-transaction cap (EIP-7825).
    #[error("its gas limit is {limit}, and one transaction may have at most {cap}: lower the limit")]
    GasAboveCap {
        /// The transaction's gas limit.
        limit: Gas,
        /// The network's per-transaction gas cap.
        cap: Gas,
    },
    /// The transaction has EIP-7702 authorizations, which the block's fork does not support.
    #[error("it sets an account's code (EIP-7702), which this block's fork does not allow")]
    NoDelegation,
    /// The transaction's maximum fee is below the block's base fee.
    #[error("it pays at most {max_fee} wei for a unit of gas, and the base fee is {base_fee}: raise its fee")]
    FeeTooLow {
        /// The transaction's maximum fee, in wei per gas.
        max_fee: u128,
        /// The block's base fee, in wei per gas.
        base_fee: u128,
    },
    /// The transaction's nonce has already been used.
    #[error("its nonce {found} was used already; the next one is {expected}")]
    NonceTooLow {
        /// The sender's next nonce.
        expected: u64,
        /// The transaction's nonce.
        found: u64,
    },
    /// The transaction's nonce is higher than the sender's next nonce.
    #[error("its nonce {found} is ahead of the next one, {expected}: send the missing ones first")]
    NonceTooHigh {
        /// The sender's next nonce.
        expected: u64,
        /// The transaction's nonce.
        found: u64,
    },
    /// The sender is a contract (EIP-3607).
    #[error("its sender is a contract, and contracts cannot sign transactions")]
    SenderIsContract,
    /// The sender's balance is too low.
    #[error("it may cost {needed} wei including its value, and its sender has {balance}")]
    Unaffordable {
        /// The transaction's maximum cost in wei, including its value.
        needed: U512,
        /// The sender's balance.
        balance: U256,
    },
    /// The transaction is an Ethereum transaction, but the block's rules accept only native transactions.
    #[error("it is an Ethereum transaction, and this network takes native ones only")]
    NativeOnly,
    /// The sender is not on the network's allowlist.
    #[error("its sender is not among the accounts that may send")]
    MayNotSend,
    /// The transaction creates a contract, but its sender lacks permission to deploy.
    #[error("its sender is not among the accounts that may deploy")]
    MayNotDeploy,
}

impl LeftOut {
    /// Returns the stable, machine-readable code of this reason.
    pub fn code(&self) -> &'static str {
        match self {
            Self::BlockGas { .. } => "block_gas_full",
            Self::BlockBytes { .. } => "block_bytes_full",
            Self::BlockCount(_) => "block_count_full",
            Self::Expired { .. } => "expired",
            Self::InitCodeTooLong { .. } => "init_code_too_long",
            Self::GasTooLow { .. } => "gas_too_low",
            Self::GasAboveCap { .. } => "gas_too_high",
            Self::NoDelegation => "no_delegation",
            Self::FeeTooLow { .. } => "fee_too_low",
            Self::NonceTooLow { .. } => "nonce_too_low",
            Self::NonceTooHigh { .. } => "nonce_too_high",
            Self::SenderIsContract => "sender_is_contract",
            Self::Unaffordable { .. } => "insufficient_funds",
            Self::NativeOnly => "native_only",
            Self::MayNotSend | Self::MayNotDeploy => "not_permitted",
        }
    }

    /// Returns true if the reason is temporary, so that a later block may include the transaction unchanged.
    pub fn may_pass_later(&self) -> bool {
        match self {
            Self::BlockGas { .. } | Self::BlockBytes { .. } | Self::BlockCount(_) => true,
            Self::FeeTooLow { .. } | Self::NonceTooHigh { .. } | Self::Unaffordable { .. } => true,
            Self::Expired { .. } | Self::InitCodeTooLong { .. } | Self::GasTooLow { .. } => false,
            Self::NonceTooLow { .. } | Self::SenderIsContract => false,
            Self::GasAboveCap { .. } | Self::NoDelegation | Self::NativeOnly => false,
            Self::MayNotSend | Self::MayNotDeploy => false,
        }
    }
}
