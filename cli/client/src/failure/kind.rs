//! The kinds of failure that a program can match on, and the hint for each kind.

use synod_api::codes;
use synod_api::types::ErrorCode;

use super::Exit;

/// The category of a failure. [`Failure::code`](super::Failure::code) distinguishes more specific cases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// An argument is not valid.
    InvalidInput,
    /// The reference (idempotency key) is already used by a different payment.
    ReferenceTaken,
    /// The node rejected the request with this error code. A rejected payment may still execute, so retry it
    /// with the same reference (idempotency key) to avoid paying twice.
    Rejected(ErrorCode),
    /// The transaction fails in a simulation, so nothing was sent.
    WouldFail,
    /// The transaction is in a block, but failed or moved no tokens. Its fee was paid.
    TransactionFailed,
    /// The payment is still pending.
    Pending,
    /// An equal transaction, signed elsewhere or under another name, has used the payment's nonce.
    /// The user must decide whether that transaction made this payment.
    Ambiguous,
    /// The payment may have been made, but no node reports its outcome.
    OutcomeUnknown,
    /// The transaction succeeded, but there is no evidence of whether the tokens arrived.
    OutcomeUnclear,
    /// No node can prove the result at the moment.
    NotProven,
    /// No node responds.
    Unreachable,
    /// The node requires an access token, or rejects the given token.
    Unauthorized,
    /// The node, or the directory that holds the wallet's files, belongs to a different network than the
    /// caller specified.
    WrongNetwork,
    /// A node's response contradicts a proof.
    FalseResponse,
    /// A file cannot be read or written, or is damaged.
    Storage,
    /// Any other failure.
    Other,
    /// The payment was cancelled while the call was waiting. Do not retry the call, because it would pay.
    Cancelled,
    /// The wallet's records do not fit the chain, because of a rollback, a new network or a damaged journal.
    /// Nothing was sent, and an operator must decide how to continue.
    NeedsRecovery,
}

impl ErrorKind {
    pub(super) fn of(exit: Exit, code: &str) -> Self {
        let rejection = ErrorCode::ALL.iter().find(|known| known.as_str() == code);
        match (code, exit) {
            (codes::REFERENCE_TAKEN, _) => Self::ReferenceTaken,
            (codes::WOULD_FAIL, _) => Self::WouldFail,
            (codes::TRANSACTION_FAILED, _) => Self::TransactionFailed,
            (codes::STILL_PENDING | codes::PAYMENT_IN_PROGRESS, _) => Self::Pending,
            (codes::OUTCOME_AMBIGUOUS, _) => Self::Ambiguous,
            (codes::OUTCOME_UNKNOWN, _) => Self::OutcomeUnknown,
            (codes::OUTCOME_UNCLEAR, _) => Self::OutcomeUnclear,
            (codes::NOT_CHECKED | codes::CHAIN_BEHIND, _) => Self::NotProven,
            (codes::CANCELLED, _) => Self::Cancelled,
            (codes::ROLLED_BACK | codes::EARLIER_NETWORK | codes::JOURNAL_INCOMPLETE, _) => {
                Self::NeedsRecovery
            }
            (codes::UNAUTHORIZED, _) => Self::Unauthorized,
            (codes::WRONG_NETWORK, _) => Self::WrongNetwork,
            (codes::ANSWER_REFUTED, _) | (_, Exit::Verification) => Self::FalseResponse,
            (codes::FILE | codes::JOURNAL_DAMAGED | codes::RECORD_DAMAGED | codes::PIN_DAMAGED, _) => {
                Self::Storage
            }
            (_, Exit::Usage) => Self::InvalidInput,
            (_, Exit::Unreachable) => Self::Unreachable,
            _ => rejection.map_or(Self::Other, |code| Self::Rejected(*code)),
        }
    }

    pub(super) fn library_hint(self) -> Option<&'static str> {
        Some(match self {
            Self::Rejected(code) => return hint_for(code),
            Self::ReferenceTaken => "use a new reference for a new payment",
            Self::Pending => "call again with the same reference to wait for this payment",
            Self::Ambiguous => {
                "find out whether the other transaction made this payment, and record that with Wallet::resolve"
            }
            Self::OutcomeUnknown => "call again with the same reference and a node that has all blocks",
            Self::OutcomeUnclear => "check the recipient's balance before you pay with a new reference",
            Self::NotProven | Self::FalseResponse => "try again, or use another node",
            Self::Unreachable => "check the node's address and certificate, and that the node runs",
            Self::Unauthorized => "get a token from the node's operator, and pass it to Endpoint::with_token",
            Self::WrongNetwork => "check the genesis hash, and use one home directory for each network",
            Self::Storage => "repair the disk, or restore the file from a backup",
            Self::Cancelled => {
                "do not call again with this reference, unless the payment is wanted after all"
            }
            Self::NeedsRecovery => {
                "stop paying from this account, and follow the manual's page on recovering a wallet"
            }
            Self::InvalidInput | Self::WouldFail | Self::TransactionFailed | Self::Other => return None,
        })
    }
}

/// Returns the hint for a request that was rejected with `code`.
pub(crate) fn hint_for(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::NonceTooLow => "repeat the request, which finds out what has used the nonce",
        ErrorCode::NonceTooHigh => "wait until the account's earlier transactions are in a block",
        ErrorCode::InsufficientFunds => "pay into the account or lower the fee, and repeat the request",
        ErrorCode::FeeTooLow => "repeat the request with a higher fee",
        ErrorCode::ReplacementUnderpriced => {
            "another transaction is pending with this nonce; wait for it, or offer a higher fee"
        }
        ErrorCode::PoolFull => "repeat the request later, or with a higher fee",
        ErrorCode::NotPermitted => {
            "the network's rules forbid this transaction, and only the committee can change them"
        }
        ErrorCode::BadSignature | ErrorCode::WrongChain => {
            "check that the transaction is signed for the node's network"
        }
        ErrorCode::WeakKey => "use another account",
        ErrorCode::Expired => "repeat the request with a later expiry, or without one",
        ErrorCode::GasTooLow => "raise the gas limit",
        ErrorCode::TooLarge => {
            "lower the gas limit, or split the work into smaller transactions or contracts"
        }
        ErrorCode::Pruned => "use a node that has all blocks",
        ErrorCode::Busy | ErrorCode::Internal | ErrorCode::LimitExceeded | ErrorCode::NotReady => {
            "try again shortly, or use another node"
        }
        _ => return None,
    })
}
