//! The record of an executed transaction, and the status of a payment that follows from it.

use serde::{Deserialize, Serialize};
use synod_api::types::text;
use synod_types::{B256, BlockHash, Height, TransactionId, U256, UnixMillis};

use super::is_default;
use crate::payments::mutants::{Mutant, is_broken};
use crate::tokens::effect::Effect;

/// The journal's record of an executed transaction: its block, fee and result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Inclusion {
    pub id: TransactionId,
    /// A hash of the transaction's recipient, value and call data.
    pub call: B256,
    pub height: Height,
    #[serde(default, skip_serializing_if = "is_default")]
    pub block_hash: Option<BlockHash>,
    /// The time of the block. Releases up to 0.7.0 do not record it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub block_time: Option<UnixMillis>,
    #[serde(with = "text")]
    pub fee: U256,
    #[serde(default, skip_serializing_if = "is_default")]
    pub gas_used: Option<u64>,
    pub succeeded: bool,
    /// True if the transaction's block is irreversible: certified by the committee or, under proof of work,
    /// buried deeply enough.
    pub settled: bool,
    /// For a token transfer, whether tokens reached the recipient, and how many.
    #[serde(default, skip_serializing_if = "is_default")]
    pub effect: Option<Effect>,
    /// True if the light client has verified the transaction and its receipt against a finality certificate.
    pub checked: bool,
}

/// The status of a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The payment was not made and is not pending. Either no transaction was signed for it, or its
    /// transactions provably cannot execute.
    Unpaid,
    /// The payment is signed, and may still be included in a block.
    Pending,
    /// A transaction that was signed for this payment was executed successfully.
    Paid(Inclusion),
    /// The payment's transaction was included in a block, but its execution failed.
    Failed(Inclusion),
    /// The transaction succeeded, but the token contract transferred no tokens. The wallet does not retry the
    /// payment.
    Unmoved(Inclusion),
    /// The transaction succeeded, but the wallet cannot tell whether the recipient received the tokens. The
    /// wallet does not retry the payment.
    Unclear(Inclusion),
    /// The payment's nonce was used by a transaction that has the same recipient, value and data, but was
    /// signed elsewhere. The wallet cannot tell whether that was a separate payment.
    Ambiguous(Inclusion),
    /// The payment's nonce has been used, but no node returns the transaction that used it, for example
    /// because the block was pruned.
    Unknown,
    /// The payment is assumed to have been made: its nonce is used, but no node has the block that would
    /// prove it.
    AssumedPaid,
}

impl Inclusion {
    /// Returns true if the transaction `id`, in the given block, is the one that this record describes.
    pub(in crate::payments) fn is_at(
        &self,
        id: TransactionId,
        height: Height,
        block_hash: Option<BlockHash>,
    ) -> bool {
        let has_same_hash = self.block_hash.zip(block_hash).is_none_or(|(own, other)| own == other);
        self.id == id && self.height == height && has_same_hash
    }

    /// Returns the amount that the recipient of a token transfer received, if tokens are known to have
    /// arrived.
    pub fn tokens_received(self) -> Option<U256> {
        if let Some(Effect::Arrived(amount)) = self.effect { Some(amount) } else { None }
    }

    /// Converts this transaction's execution result into the status of the payment for which it was signed.
    pub(super) fn status(self) -> Status {
        match self.effect {
            _ if !self.succeeded => Status::Failed(self),
            None | Some(Effect::Arrived(_)) => Status::Paid(self),
            Some(Effect::Nothing) => Status::Unmoved(self),
            Some(Effect::Unclear) => Status::Unclear(self),
        }
    }
}

impl Status {
    /// Returns the block and execution result of the payment's transaction, if it has been included in a
    /// block.
    pub fn inclusion(self) -> Option<Inclusion> {
        match self {
            Self::Paid(own) | Self::Failed(own) | Self::Unmoved(own) | Self::Unclear(own) => Some(own),
            Self::Unpaid | Self::Pending | Self::Ambiguous(_) | Self::Unknown | Self::AssumedPaid => None,
        }
    }

    /// Returns true if the payment succeeded, or is assumed to have succeeded.
    pub fn is_paid(self) -> bool {
        matches!(self, Self::Paid(_) | Self::AssumedPaid)
    }

    /// Returns true if a block holds the payment's transaction, and it did not fail. It may have moved no tokens.
    pub fn has_succeeded(self) -> bool {
        self.inclusion().is_some_and(|inclusion| inclusion.succeeded)
    }

    /// Returns true if the payment has succeeded, even without moving tokens, or is assumed to have.
    pub fn is_made(self) -> bool {
        self.has_succeeded() || self.is_paid()
    }

    /// Returns true if the payment's transactions have not succeeded, and never will.
    pub fn is_finally_unpaid(self) -> bool {
        match self {
            Self::Unpaid => true,
            // A reorganisation can execute the failed transaction again, with success. A retry would then pay
            // twice.
            Self::Failed(inclusion) => inclusion.settled || is_broken(Mutant::UnsettledFailureFreesNonce),
            _ => false,
        }
    }

    /// Returns true if the user can still cancel the payment, because nothing suggests that it was made.
    pub fn may_be_given_up(self) -> bool {
        matches!(self, Self::Pending | Self::Unpaid | Self::Failed(_))
    }

    /// Returns the label for this status in a payment list's results, such as `paid` or `failed`.
    pub fn label(self) -> &'static str {
        match self {
            Self::Unpaid => "unpaid",
            Self::Pending => "pending",
            Self::Paid(_) | Self::AssumedPaid => "paid",
            Self::Failed(_) | Self::Unmoved(_) => "failed",
            Self::Unclear(_) => "unclear",
            Self::Ambiguous(_) => "ambiguous",
            Self::Unknown => "unknown",
        }
    }
}
