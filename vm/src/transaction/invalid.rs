//! Defines the reasons why the VM rejects a transaction without executing it. A rejected transaction is
//! excluded from the block and pays nothing.

use alloy_primitives::U256;

/// The reason why a transaction is invalid and was not executed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTransaction {
    /// The nonce was already used.
    #[error("nonce too low: the account's next nonce is {expected}, but the transaction has {found}")]
    NonceTooLow {
        /// The account's next nonce.
        expected: u64,
        /// The transaction's nonce.
        found: u64,
    },
    /// The nonce is higher than the sender's next nonce.
    #[error(
        "nonce too high: the account's next nonce is {expected}, but the transaction has {found}; send the \
         missing transactions first"
    )]
    NonceTooHigh {
        /// The account's next nonce.
        expected: u64,
        /// The transaction's nonce.
        found: u64,
    },
    /// The sender's nonce has reached its maximum (EIP-2681).
    #[error("the account has used up its nonces: use another account")]
    NonceUsedUp,
    /// The sender is a contract (EIP-3607).
    #[error("the sender is a contract: contracts cannot send transactions")]
    SenderIsContract,
    /// The transaction's gas limit exceeds the block's gas limit.
    #[error("gas limit {gas_limit} is above the block's {block_gas_limit}: lower it")]
    GasLimitAboveBlock {
        /// The transaction's gas limit.
        gas_limit: u64,
        /// The block's gas limit.
        block_gas_limit: u64,
    },
    /// The gas limit is above the cap for one transaction (EIP-7825).
    #[error("gas limit {gas_limit} is above {cap}, the most for one transaction: lower it")]
    GasLimitAboveCap {
        /// The transaction's gas limit.
        gas_limit: u64,
        /// The per-transaction gas cap.
        cap: u64,
    },
    /// The transaction has type 4 (EIP-7702), which the block's fork does not support.
    #[error("this fork has no transactions that set an account's code (EIP-7702, type 4)")]
    NoDelegation,
    /// A type 4 transaction tries to create a contract.
    #[error("a transaction with authorizations cannot create a contract")]
    AuthorizationsCreate,
    /// A type 4 transaction has no authorizations.
    #[error("a transaction of type 4 needs at least one authorization")]
    NoAuthorizations,
    /// The gas limit does not cover the intrinsic gas or the calldata floor.
    #[error("gas limit {gas_limit} is below {needed}, the cost of the transaction before it runs: raise it")]
    IntrinsicGasTooLow {
        /// The transaction's gas limit.
        gas_limit: u64,
        /// The minimum gas that the transaction needs.
        needed: u64,
    },
    /// The fee does not cover the base fee (EIP-1559).
    #[error("max fee {max_fee} wei is below the block's base fee of {base_fee} wei: raise it")]
    FeeBelowBaseFee {
        /// The transaction's maximum fee, in wei per gas.
        max_fee: U256,
        /// The block's base fee.
        base_fee: U256,
    },
    /// The maximum tip exceeds the maximum total fee (EIP-1559).
    #[error("the tip is above the max fee: lower the tip or raise the max fee")]
    TipAboveFee,
    /// The sender cannot pay gas limit × fee + value.
    #[error("insufficient funds: the account has {balance} wei, but the transaction may cost {needed} wei")]
    InsufficientFunds {
        /// The sender's balance.
        balance: U256,
        /// The transaction's maximum cost in wei, or `U256::MAX` if the sum overflows.
        needed: U256,
    },
    /// The init code is longer than EIP-3860 allows.
    #[error(
        "init code of {length} bytes is above the limit of {limit}, twice the chain rule code_bytes: split the contract"
    )]
    InitCodeTooLong {
        /// The size of the init code, in bytes.
        length: usize,
        /// The maximum size of init code, in bytes.
        limit: usize,
    },
    /// A blob transaction (type 3) tries to create a contract.
    #[error("a blob transaction cannot create a contract")]
    BlobsCreate,
    /// A blob transaction has no blobs.
    #[error("a blob transaction needs at least one blob")]
    NoBlobs,
    /// There are more blobs than a transaction may have.
    #[error("the transaction has {count} blobs, but may have at most {limit}")]
    TooManyBlobs {
        /// The transaction's number of blobs.
        count: usize,
        /// The maximum number of blobs per transaction.
        limit: usize,
    },
    /// A blob's versioned hash has an unknown version.
    #[error("a blob's versioned hash must begin with 0x01")]
    BlobHashVersion,
    /// The max blob fee is below the block's blob base fee.
    #[error("max blob fee {max_fee} wei is below the block's blob base fee of {base_fee} wei: raise it")]
    BlobFeeTooLow {
        /// The transaction's maximum blob fee, in wei per blob gas.
        max_fee: U256,
        /// The block's blob base fee.
        base_fee: U256,
    },
}
