//! Why the pool refuses a transaction. Each sentence says what it would accept.

use synod_types::transaction::TransactionError;
use synod_types::{Address, Gas, Height, TransactionId, U256};
use synod_vm::inclusion::LeftOut;

/// Why the pool refuses a transaction.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The account has used this nonce.
    #[error("nonce {nonce} is used: the account's next is {expected}")]
    NonceTooLow {
        /// The transaction's nonce.
        nonce: u64,
        /// The account's next nonce.
        expected: u64,
    },
    /// The nonce is too far ahead.
    #[error(
        "nonce {nonce} is too far ahead: the account's next is {expected}, and the pool holds up to {highest}"
    )]
    NonceTooHigh {
        /// The transaction's nonce.
        nonce: u64,
        /// The account's next nonce.
        expected: u64,
        /// The highest nonce that the pool accepts.
        highest: u64,
    },
    /// The account cannot pay for it.
    #[error(
        "the account has {balance} wei, but this transaction may cost {cost}, and those that wait before it \
         {waiting}"
    )]
    InsufficientFunds {
        /// Gas limit times fee, and the value.
        cost: U256,
        /// The most that the sender's waiting transactions with lower nonces can cost.
        waiting: U256,
        /// The amount that the account can spend.
        balance: U256,
    },
    /// The fee is below the lowest base fee.
    #[error("the fee of {max_fee} wei for each gas is below {floor} wei, the lowest that any block accepts")]
    FeeTooLow {
        /// The transaction's fee.
        max_fee: u128,
        /// The lowest fee.
        floor: u128,
    },
    /// Another transaction has this nonce, and this one does not pay enough to replace it.
    #[error(
        "{existing} waits with this nonce: to replace it, pay a fee of at least {fee_needed} and a tip of at \
         least {tip_needed} wei for each gas"
    )]
    ReplacementUnderpriced {
        /// The waiting transaction.
        existing: TransactionId,
        /// The lowest fee that replaces it.
        fee_needed: u128,
        /// The lowest tip that replaces it.
        tip_needed: u128,
    },
    /// The pool is full, and this fee is too low.
    #[error(
        "the pool is full of transactions that pay at least {cheapest} wei for each gas: pay more, or wait"
    )]
    PoolFull {
        /// The fee of the transaction that would leave next.
        cheapest: u128,
    },
    /// `valid_until` has passed.
    #[error("valid until height {valid_until}, and the next block is {next}")]
    Expired {
        /// The last block height at which the transaction is valid.
        valid_until: Height,
        /// The next block's height.
        next: Height,
    },
    /// The gas limit is below the transaction's basic cost.
    #[error("the gas limit is {limit}, but this transaction costs at least {needed} before any code runs")]
    GasTooLow {
        /// The transaction's gas limit.
        limit: Gas,
        /// The lowest possible cost.
        needed: Gas,
    },
    /// The gas limit is above that of a block.
    #[error("the gas limit of {limit} is above that of a block, {block}")]
    GasTooHigh {
        /// The transaction's gas limit.
        limit: Gas,
        /// A block's gas limit.
        block: Gas,
    },
    /// The gas limit is above the network's cap for one transaction (EIP-7825).
    #[error("the gas limit of {limit} is above {cap}, the most for one transaction on this network")]
    GasAboveCap {
        /// The transaction's gas limit.
        limit: Gas,
        /// The cap.
        cap: Gas,
    },
    /// The transaction, or a new contract's code, is too long.
    #[error("{bytes} bytes are too long: at most {limit} are allowed")]
    TooLarge {
        /// The length in bytes.
        bytes: usize,
        /// The longest that is allowed.
        limit: usize,
    },
    /// Only listed accounts may send.
    #[error("{0} is not among the accounts that may send on this network")]
    MayNotSend(Address),
    /// Only listed accounts may create contracts.
    #[error("{0} is not among the accounts that may deploy contracts on this network")]
    MayNotDeploy(Address),
    /// The network does not take this kind of transaction at present.
    #[error(transparent)]
    Kind(TransactionError),
    /// The pool of a network without fees is full.
    #[error("the pool is full, and no other sender has more waiting than this one: wait")]
    ShareUsed,
    /// On a network without fees, another transaction has replaced this one.
    #[error("this transaction was replaced, and {by} waits with its nonce")]
    WasReplaced {
        /// The waiting transaction.
        by: TransactionId,
    },
    /// On a network without fees, the sender replaces transactions too fast.
    #[error("without fees, a sender may replace one waiting transaction a second: wait")]
    ReplacedTooOften {
        /// The waiting transaction.
        existing: TransactionId,
    },
    /// The sender is a contract (EIP-3607).
    #[error("the sender {0} is a contract, and contracts cannot sign transactions")]
    SenderIsContract(Address),
    /// The network's present rules exclude the transaction from every block.
    #[error("no block can include this transaction: {0}")]
    AgainstRules(LeftOut),
    /// The leader is about to propose another transaction with this nonce, and this one might expire first.
    #[error(
        "{existing} has this nonce and is about to be proposed; a replacement that expires soon cannot displace it"
    )]
    BeingProposed {
        /// The pending transaction.
        existing: TransactionId,
    },
}
