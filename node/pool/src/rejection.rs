//! Defines the reasons why the mempool rejects a transaction. Each message says what would be accepted.

use synod_types::transaction::TransactionError;
use synod_types::{Address, Gas, Height, TransactionId, U256};
use synod_vm::inclusion::LeftOut;

/// The reason why the mempool rejected a transaction.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The account has already used this nonce.
    #[error("nonce {nonce} is used: the account's next is {expected}")]
    NonceTooLow {
        /// The transaction's nonce.
        nonce: u64,
        /// The account's next nonce.
        expected: u64,
    },
    /// The nonce is too far ahead of the account's nonce.
    #[error(
        "nonce {nonce} is too far ahead: the account's next is {expected}, and the mempool accepts \
         nonces up to {highest}"
    )]
    NonceTooHigh {
        /// The transaction's nonce.
        nonce: u64,
        /// The account's next nonce.
        expected: u64,
        /// The highest nonce that the mempool accepts.
        highest: u64,
    },
    /// The account's balance does not cover the transaction.
    #[error(
        "the account has {balance} wei, but this transaction may cost {cost}, and its earlier \
         pending transactions may cost {waiting}"
    )]
    InsufficientFunds {
        /// The transaction's maximum cost: the gas limit times the fee, plus the value.
        cost: U256,
        /// The maximum total cost of the sender's pending transactions with lower nonces.
        waiting: U256,
        /// The account's spendable balance.
        balance: U256,
    },
    /// The fee is below the minimum base fee.
    #[error("the fee of {max_fee} wei per gas is below {floor} wei, the lowest that any block accepts")]
    FeeTooLow {
        /// The transaction's maximum fee per gas.
        max_fee: u128,
        /// The minimum base fee per gas.
        floor: u128,
    },
    /// A pending transaction has the same nonce, and the new transaction does not pay enough to replace it.
    #[error(
        "{existing} is pending with this nonce: to replace it, pay a fee of at least {fee_needed} \
         and a tip of at least {tip_needed} wei per gas"
    )]
    ReplacementUnderpriced {
        /// The pending transaction with the same nonce.
        existing: TransactionId,
        /// The minimum fee per gas for a replacement.
        fee_needed: u128,
        /// The minimum tip per gas for a replacement.
        tip_needed: u128,
    },
    /// The mempool is full, and the fee is too low to evict another transaction.
    #[error(
        "the mempool is full of transactions that pay at least {cheapest} wei per gas: pay more, or \
         wait"
    )]
    PoolFull {
        /// The fee of the transaction that would be evicted next.
        cheapest: u128,
    },
    /// The transaction's `valid_until` height has passed.
    #[error(
        "the transaction has expired: it was valid until height {valid_until}, and the next block is \
         {next}"
    )]
    Expired {
        /// The last block height at which the transaction is valid.
        valid_until: Height,
        /// The next block's height.
        next: Height,
    },
    /// The gas limit is below the transaction's intrinsic gas.
    #[error("the gas limit is {limit}, but this transaction costs at least {needed} before any code runs")]
    GasTooLow {
        /// The transaction's gas limit.
        limit: Gas,
        /// The minimum gas that the transaction needs.
        needed: Gas,
    },
    /// The transaction's gas limit exceeds the block gas limit.
    #[error("the gas limit of {limit} exceeds the block gas limit of {block}")]
    GasTooHigh {
        /// The transaction's gas limit.
        limit: Gas,
        /// A block's gas limit.
        block: Gas,
    },
    /// The gas limit is above the network's cap for one transaction (EIP-7825).
    #[error("the gas limit of {limit} is above {cap}, the maximum for one transaction on this network")]
    GasAboveCap {
        /// The transaction's gas limit.
        limit: Gas,
        /// The maximum gas limit for one transaction.
        cap: Gas,
    },
    /// The transaction is too long.
    #[error("the transaction is too long ({bytes} bytes): at most {limit} are allowed")]
    TooLarge {
        /// The actual length in bytes.
        bytes: usize,
        /// The maximum length in bytes.
        limit: usize,
    },
    /// The init code of a new contract is too long.
    #[error("init code of {bytes} bytes is above the limit of {limit}, twice the chain rule code_bytes")]
    InitCodeTooLong {
        /// The length of the init code, in bytes.
        bytes: usize,
        /// The maximum length, in bytes.
        limit: usize,
    },
    /// The sender is not on the allowlist of accounts that may send transactions.
    #[error("{0} is not among the accounts that may send on this network")]
    MayNotSend(Address),
    /// The sender is not on the allowlist of accounts that may deploy contracts.
    #[error("{0} is not among the accounts that may deploy contracts on this network")]
    MayNotDeploy(Address),
    /// The network does not currently accept this transaction type.
    #[error(transparent)]
    Kind(TransactionError),
    /// On a network without fees, the mempool is full and this sender already uses the largest share of it.
    #[error("the mempool is full, and this sender already uses the largest share of it")]
    ShareUsed,
    /// On a network without fees, the transaction has already been replaced and cannot be resubmitted.
    #[error("this transaction was replaced by {by}, which is pending with the same nonce")]
    WasReplaced {
        /// The pending replacement.
        by: TransactionId,
    },
    /// On a network without fees, the sender has exceeded the rate limit for replacing transactions.
    #[error("on a network without fees, a sender may replace only one pending transaction per second")]
    ReplacedTooOften {
        /// The pending transaction with the same nonce.
        existing: TransactionId,
    },
    /// The sender is a contract (EIP-3607).
    #[error("the sender {0} is a contract, and contracts cannot sign transactions")]
    SenderIsContract(Address),
    /// The network's current rules exclude the transaction from every block.
    #[error("no block can include this transaction: {0}")]
    AgainstRules(LeftOut),
    /// The transaction may not replace the pending one with the same nonce. The leader is about to propose
    /// the pending transaction, whereas the replacement might expire before it is executed.
    #[error(
        "{existing} has this nonce and is about to be proposed; a replacement that expires soon cannot displace it"
    )]
    BeingProposed {
        /// The pending transaction.
        existing: TransactionId,
    },
}
