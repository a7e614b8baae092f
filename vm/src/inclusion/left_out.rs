//! The reasons for which a block does not include a transaction.

use alloy_primitives::{U256, U512};
use synod_types::{Gas, Height};

/// Why a transaction is left out of a block. The transaction pays no fee and uses no nonce.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LeftOut {
    /// The block has too little gas left for its gas limit.
    #[error("its gas limit is {wanted}, and the block has only {left} gas left")]
    BlockGas {
        /// The transaction's limit.
        wanted: Gas,
        /// The gas that the block has left.
        left: Gas,
    },
    /// The block has too few bytes left.
    #[error("it has {wanted} bytes, and the block has only {left} bytes left")]
    BlockBytes {
        /// The length of its canonical encoding.
        wanted: usize,
        /// The bytes that the block has left.
        left: usize,
    },
    /// The block has the highest allowed number of transactions.
    #[error("the block already has {0} transactions, the highest allowed number")]
    BlockCount(u32),
    /// Its last valid height has passed.
    #[error(
        "it was valid until height {valid_until}, and this is height {height}: sign it again with a later \
         height"
    )]
    Expired {
        /// The last height at which it was valid.
        valid_until: Height,
        /// This block's height.
        height: Height,
    },
    /// It creates a contract with too much code (EIP-3860).
    #[error("its init code of {length} bytes is above the limit of {limit}: split the contract")]
    InitCodeTooLong {
        /// Its length.
        length: usize,
        /// The limit.
        limit: usize,
    },
    /// Its gas limit is below its lowest possible cost.
    #[error("it needs at least {needed} gas, but its gas limit is {limit}: raise the limit")]
    GasTooLow {
        /// The lowest possible cost.
        needed: Gas,
        /// Its gas limit.
        limit: Gas,
    },
    /// Its gas limit is above the network's cap (EIP-7825).
    #[error("its gas limit is {limit}, and one transaction may have at most {cap}: lower the limit")]
    GasAboveCap {
        /// Its gas limit.
        limit: Gas,
        /// The cap.
        cap: Gas,
    },
    /// It has authorizations (EIP-7702), and the block's fork does not know them.
    #[error("it sets an account's code (EIP-7702), which this block's fork does not allow")]
    NoDelegation,
    /// Its highest fee is below the base fee.
    #[error("it pays at most {max_fee} wei for a unit of gas, and the base fee is {base_fee}: raise its fee")]
    FeeTooLow {
        /// The highest fee that it pays.
        max_fee: u128,
        /// The block's base fee.
        base_fee: u128,
    },
    /// Its nonce was used before.
    #[error("its nonce {found} was used already; the next one is {expected}")]
    NonceTooLow {
        /// The sender's next nonce.
        expected: u64,
        /// The transaction's nonce.
        found: u64,
    },
    /// An earlier transaction of its sender is missing.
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
        /// Its highest possible cost, including its value.
        needed: U512,
        /// The sender's balance.
        balance: U256,
    },
    /// It is signed as Ethereum's tools sign, and the block's rules take native transactions only.
    #[error("it is an Ethereum transaction, and this network takes native ones only")]
    NativeOnly,
    /// Only listed accounts may send.
    #[error("its sender is not among the accounts that may send")]
    MayNotSend,
    /// It creates a contract, and only listed accounts may do that.
    #[error("its sender is not among the accounts that may deploy")]
    MayNotDeploy,
}

impl LeftOut {
    /// A stable name for programs.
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

    /// Whether a later block may include the transaction unchanged.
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
