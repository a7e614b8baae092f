//! The records of the payment journal.
//!
//! The chain executes one transaction for each nonce, so the journal keeps one [`Slot`] for each nonce. A [`Payment`] stays in its
//! slot for ever. Its [`Status`] is never stored: [`Slot::status`] derives it from the transaction that used the nonce.

use serde::{Deserialize, Serialize};
use synod_api::types::text;
use synod_types::committee::{COMMITTEE_ADDRESS, SignedChange};
use synod_types::hash::sha256;
use synod_types::{Address, B256, BlockHash, Bytes, Height, TransactionId, U256, UnixMillis};

use super::fees::Fees;
use super::mutants::{Mutant, is_broken};
use crate::tokens::Token;
use crate::tokens::asset::{self, Transfer};
use crate::tokens::effect::Effect;

/// Everything that the wallet knows about one nonce of an account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Slot {
    pub nonce: u64,
    /// The payments that compete for the nonce. At most one of them executes.
    pub payments: Vec<Payment>,
    /// The transactions of these payments, oldest first.
    pub attempts: Vec<Attempt>,
    /// The transaction that used the nonce, which need not be one of the attempts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub inclusion: Option<Inclusion>,
}

/// Identifies a payment by its slot and its position there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PaymentKey {
    pub nonce: u64,
    pub index: usize,
}

/// A request of the user that is bound to a nonce.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Payment {
    pub call: Call,
    /// The other calls that were signed for the same purpose before, such as another amount for "send all".
    #[serde(default, skip_serializing_if = "is_default")]
    pub earlier_calls: Vec<Call>,
    /// The run or the reference that the payment belongs to.
    #[serde(default, skip_serializing_if = "is_default")]
    pub origin: Option<Origin>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub note: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub purpose: Option<Purpose>,
    pub created_at: UnixMillis,
    #[serde(default, skip_serializing_if = "is_default")]
    pub reporting: Reporting,
    #[serde(default, skip_serializing_if = "is_default")]
    pub ending: Option<Ending>,
    /// An equal transaction that, by the user's decision, is a separate payment.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disowned: Option<TransactionId>,
    /// True once the user has asked to pay this row's list once more.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_repeated: bool,
    /// True if the payment was not made, and a later payment stands for the same row.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_superseded: bool,
    /// True for a row that was pending under an earlier release, which did not record rejections.
    #[serde(default, skip_serializing_if = "is_default")]
    pub may_be_rejected: bool,
    /// True if the user has bumped or submitted the payment after its rejection. An equal request still takes it over.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_revived: bool,
}

/// What a transaction does. Two payments are equal if their calls are.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Call {
    /// The recipient; `None` creates a contract.
    pub to: Option<Address>,
    #[serde(with = "text")]
    pub value: U256,
    #[serde(default, skip_serializing_if = "is_default")]
    pub data: Bytes,
}

/// The run that a payment belongs to. A reference is a run with one row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Origin {
    /// The name of the run.
    pub run: String,
    /// A digest of the file's name and rows.
    pub list: String,
    /// The payment's row in the file.
    pub row: Option<usize>,
    /// When the command began.
    pub time: Option<UnixMillis>,
}

/// Identifies a request that cannot build the same call again once it has taken effect.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Purpose {
    /// The command's arguments, in a fixed form.
    pub request: String,
    /// A description of the transaction.
    pub action: String,
}

/// Whether the user has seen a payment's result, and which request resumes the payment until then.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reporting {
    /// Only the payment's run or reference resumes it.
    #[default]
    ByName,
    /// An equal request without a reference resumes the payment.
    Awaited,
    /// The first releases did not record reports. Their payments count as reported once they are in a block.
    AwaitedWhilePending,
    /// A command has reported the payment.
    Reported,
}

/// How a payment ended without a known transaction for its nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// All its transactions expired while the nonce was unused.
    Expired,
    /// The user, or the user's own nodes under proof of work, ruled the payment out.
    Withdrawn,
    /// The nonce is used in a pruned block, and the payment counts as made.
    AssumedPaid,
}

/// A transaction that was signed for a payment.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Attempt {
    /// The payment's position in the slot.
    pub payment: usize,
    pub id: TransactionId,
    pub fees: Fees,
    /// The signed bytes, if any later command should submit them again. A row has none, because it may be deleted from its list.
    #[serde(default, skip_serializing_if = "is_default")]
    pub raw: Option<Bytes>,
    /// True if the nodes rejected the transaction. It can still execute, because a node may have kept the bytes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_rejected: bool,
}

/// A transaction in a block.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Inclusion {
    pub id: TransactionId,
    /// The digest of the transaction's call.
    pub call: B256,
    pub height: Height,
    #[serde(default, skip_serializing_if = "is_default")]
    pub block_hash: Option<BlockHash>,
    #[serde(with = "text")]
    pub fee: U256,
    #[serde(default, skip_serializing_if = "is_default")]
    pub gas_used: Option<u64>,
    pub succeeded: bool,
    /// True if the block is final, or settled under proof of work.
    pub settled: bool,
    /// What a token transfer moved.
    #[serde(default, skip_serializing_if = "is_default")]
    pub effect: Option<Effect>,
    /// True if a certificate has proven the transaction and its receipt.
    pub checked: bool,
}

/// The status of a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// No transaction can make the payment: none was signed, or there is proof that none can execute.
    Unpaid,
    /// A block may still execute the payment.
    Pending,
    /// The payment's own transaction succeeded.
    Paid(Inclusion),
    /// The payment's own transaction failed in its block.
    Failed(Inclusion),
    /// The transaction succeeded, and the token moved nothing. It is not tried again.
    Unmoved(Inclusion),
    /// The transaction succeeded, and nothing shows whether the tokens arrived. It is not tried again.
    Unclear(Inclusion),
    /// An unknown transaction with an equal call used the nonce. It is either a fee bump or a separate payment.
    Ambiguous(Inclusion),
    /// The nonce is used, and no node shows by which transaction.
    Unknown,
    /// As [`Ending::AssumedPaid`].
    AssumedPaid,
}

impl Slot {
    /// The status of the payment at `index`.
    pub fn status(&self, index: usize) -> Status {
        let payment = &self.payments[index];
        let Some(inclusion) = self.inclusion else {
            return match payment.ending {
                None => Status::Pending,
                Some(Ending::Expired | Ending::Withdrawn) => Status::Unpaid,
                Some(Ending::AssumedPaid) => Status::AssumedPaid,
            };
        };
        let owner = self.attempt_with_id(inclusion.id).map(|attempt| attempt.payment);
        if owner == Some(index) {
            return inclusion.status();
        }
        if matches!(payment.ending, Some(Ending::Expired | Ending::Withdrawn)) {
            return Status::Unpaid;
        }
        let may_be_fee_bump = owner.is_none()
            && inclusion.succeeded
            && payment.disowned != Some(inclusion.id)
            && payment
                .earlier_calls
                .iter()
                .chain([&payment.call])
                .any(|call| call.digest() == inclusion.call);
        if may_be_fee_bump && is_broken(Mutant::EqualTransactionIsOwn) {
            return inclusion.status();
        }
        if may_be_fee_bump && !is_broken(Mutant::EqualTransactionFreesNonce) {
            return Status::Ambiguous(inclusion);
        }
        // A reorganisation can still bring the payment back until the other transaction is settled.
        if inclusion.settled || is_broken(Mutant::UnsettledBlockFreesNonce) {
            Status::Unpaid
        } else {
            Status::Pending
        }
    }

    /// Whether the payment at `index` still needs the attention of the engine or of the user.
    pub fn is_unresolved(&self, index: usize) -> bool {
        let payment = &self.payments[index];
        match self.status(index) {
            Status::Unpaid => false,
            // The user takes this payment for unmade, and may have retried it. A late report of its failure would mislead.
            Status::Failed(own) if own.settled && self.is_rejected(index) => false,
            Status::AssumedPaid => payment.reporting == Reporting::Awaited,
            Status::Pending | Status::Unknown => true,
            Status::Ambiguous(_) => !payment.is_forgotten(),
            _ => payment.reporting == Reporting::Awaited || self.is_rejected(index),
        }
    }

    /// Whether every command must load the slot: a payment is unresolved, or the block can still be replaced.
    pub fn is_open(&self) -> bool {
        let is_unsettled = self.inclusion.is_some_and(|inclusion| !inclusion.settled);
        is_unsettled || (0..self.payments.len()).any(|index| self.is_unresolved(index))
    }

    /// Whether a rejection is the last result that the user has seen for the payment at `index`.
    pub fn is_rejected(&self, index: usize) -> bool {
        let payment = &self.payments[index];
        let was_rejected = payment.is_revived || self.attempts_of(index).all(|attempt| attempt.is_rejected);
        was_rejected && payment.reporting != Reporting::Reported
    }

    /// The transaction that the wallet wants to execute: the newest one that was not rejected.
    pub fn offer(&self) -> Option<&Attempt> {
        self.attempts
            .iter()
            .rfind(|attempt| !attempt.is_rejected && self.payments[attempt.payment].ending.is_none())
    }

    /// The transactions of the payment at `index`, oldest first.
    pub fn attempts_of(&self, index: usize) -> impl DoubleEndedIterator<Item = &Attempt> {
        self.attempts.iter().filter(move |attempt| attempt.payment == index)
    }

    /// The newest transaction of the payment at `index`, preferring one that was not rejected.
    pub fn latest_attempt(&self, index: usize) -> &Attempt {
        self.attempts_of(index)
            .max_by_key(|attempt| !attempt.is_rejected)
            .expect("a payment has a transaction")
    }

    /// The attempt with this transaction id.
    pub fn attempt_with_id(&self, id: TransactionId) -> Option<&Attempt> {
        self.attempts.iter().rfind(|attempt| attempt.id == id)
    }

    /// The keys of the slot's payments.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = PaymentKey> + use<> {
        let nonce = self.nonce;
        (0..self.payments.len()).map(move |index| PaymentKey { nonce, index })
    }

    /// Whether every attempt has a payment, and every payment an attempt. The other methods rely on this.
    pub(super) fn is_consistent(&self) -> bool {
        self.attempts.iter().all(|attempt| attempt.payment < self.payments.len())
            && (0..self.payments.len()).all(|index| self.attempts_of(index).next().is_some())
    }

    /// Adds a payment. The caller must add its first attempt.
    pub(super) fn add_payment(&mut self, payment: Payment) -> PaymentKey {
        self.payments.reserve_exact(1);
        self.payments.push(payment);
        PaymentKey { nonce: self.nonce, index: self.payments.len() - 1 }
    }

    /// Makes `attempt` the newest transaction of the slot.
    pub(super) fn add_attempt(&mut self, attempt: Attempt) {
        self.attempts.retain(|known| known.id != attempt.id || known.payment != attempt.payment);
        self.attempts.reserve_exact(1);
        self.attempts.push(attempt);
    }
}

impl Payment {
    /// Whether no request can ask for this payment any more: it was reported, and has neither a run nor a reference.
    pub fn is_forgotten(&self) -> bool {
        self.origin.is_none() && self.reporting != Reporting::Awaited
    }

    /// Whether both payments have the same call or the same purpose.
    pub fn is_equal_to(&self, other: &Self) -> bool {
        match (&self.purpose, &other.purpose) {
            (Some(own), Some(theirs)) if own.request == theirs.request => true,
            _ => self.call == other.call && self.earlier_calls.is_empty(),
        }
    }

    /// Whether the payment belongs to the run with this name. Letter case does not count.
    pub fn is_in_run(&self, name: &str) -> bool {
        self.origin.as_ref().is_some_and(|origin| is_same_name(&origin.run, name))
    }
}

impl Origin {
    /// Whether the payment is a single one with a reference, which no list takes for one of its rows.
    pub fn is_single(&self) -> bool {
        self.list.is_empty() && self.row.is_some()
    }
}

impl Call {
    /// A call that only uses up a nonce.
    pub fn empty(to: Address) -> Self {
        Self { to: Some(to), ..Self::default() }
    }

    /// Whether the call has neither a value nor data.
    pub fn is_empty(&self) -> bool {
        self.value.is_zero() && self.data.is_empty()
    }

    /// A hash of the recipient, the value and the data.
    pub fn digest(&self) -> B256 {
        let has_recipient = [u8::from(self.to.is_some())];
        sha256(&[
            &has_recipient,
            self.to.unwrap_or_default().as_slice(),
            &self.value.to_be_bytes::<32>(),
            &self.data,
        ])
    }

    /// The coins or tokens that the call transfers; `None` for any other call of a contract.
    pub fn transfer(&self) -> Option<Transfer> {
        let to = self.to?;
        if self.data.is_empty() {
            return Some(Transfer { token: None, to, amount: self.value });
        }
        let (holder, amount) = Token::transfer_in(&self.data).filter(|_| self.value.is_zero())?;
        Some(Transfer { token: Some(to), to: holder, amount })
    }

    /// As [`Self::transfer`], but any other call counts as a transfer of its value to the contract.
    pub fn amount_sent(&self) -> Transfer {
        self.transfer().unwrap_or(Transfer {
            token: None,
            to: self.to.unwrap_or_default(),
            amount: self.value,
        })
    }

    /// The change of the committee that the call carries.
    pub fn committee_change(&self) -> Option<SignedChange> {
        if self.to != Some(COMMITTEE_ADDRESS) {
            return None;
        }
        SignedChange::from_bytes(&self.data).ok()
    }
}

impl From<Transfer> for Call {
    fn from(transfer: Transfer) -> Self {
        let (to, value, data) = asset::call(transfer.token, transfer.to, transfer.amount);
        Self { to: Some(to), value, data }
    }
}

impl Inclusion {
    /// What the recipient of a token transfer received.
    pub fn arrived(self) -> Option<U256> {
        if let Some(Effect::Arrived(amount)) = self.effect { Some(amount) } else { None }
    }

    /// The status of the payment that owns this transaction.
    fn status(self) -> Status {
        match self.effect {
            _ if !self.succeeded => Status::Failed(self),
            None | Some(Effect::Arrived(_)) => Status::Paid(self),
            Some(Effect::Nothing) => Status::Unmoved(self),
            Some(Effect::Unclear) => Status::Unclear(self),
        }
    }
}

impl Status {
    /// The payment's own transaction, if a block holds it.
    pub fn inclusion(self) -> Option<Inclusion> {
        match self {
            Self::Paid(own) | Self::Failed(own) | Self::Unmoved(own) | Self::Unclear(own) => Some(own),
            Self::Unpaid | Self::Pending | Self::Ambiguous(_) | Self::Unknown | Self::AssumedPaid => None,
        }
    }

    /// Whether the payment counts as made.
    pub fn is_paid(self) -> bool {
        matches!(self, Self::Paid(_) | Self::AssumedPaid)
    }

    /// Whether the request behind the payment may get another nonce.
    pub fn allows_retry(self) -> bool {
        match self {
            Self::Unpaid => true,
            Self::Failed(inclusion) => inclusion.settled || is_broken(Mutant::UnsettledFailureFreesNonce),
            _ => false,
        }
    }

    /// The status as the results of a list name it.
    pub fn word(self) -> &'static str {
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

/// Whether two names mean the same run. Letter case does not count.
pub fn is_same_name(one: &str, other: &str) -> bool {
    one == other || one.to_lowercase() == other.to_lowercase()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
