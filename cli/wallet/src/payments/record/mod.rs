//! The records of the payment journal.
//!
//! The chain executes one transaction for each nonce, so the journal keeps one [`Slot`] for each nonce. A [`Payment`] stays in its
//! slot for ever. Its [`Status`] is never stored: [`Slot::status`] derives it from the transaction that used the nonce.
//! If a payment is still owed after its nonce is lost, a new record in another slot *supersedes* it.
//!
//! One atomic write moves a debt to its new record. A record also names its run, so one write stores both a
//! row's nonce and the run that paid it. Whether the results were shown is stored once for the run, which
//! saves a write for each row.

mod call;
mod slot;
mod status;

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::{Address, TransactionId, UnixMillis};

pub use self::call::Call;
pub use self::slot::{Attempt, Slot};
pub use self::status::{Inclusion, Status};

/// Identifies a payment in the journal by its nonce and its index among the payments with that nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PaymentKey {
    pub nonce: u64,
    pub index: usize,
}

/// Identifies a payment whether or not it has a nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PaymentRef {
    Signed(PaymentKey),
    /// The serial number of an owed payment without a nonce, such as a row that its list has not reached.
    Unsigned(u64),
}

/// The journal's record of a payment that the user requested. A payment always keeps the same nonce, but can
/// have several transactions, such as fee bumps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Payment {
    pub call: Call,
    /// Earlier versions of this payment that were signed with a different recipient, value or data. For
    /// example, repeating a "send all" command changes the amount if the balance has changed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub earlier_calls: Vec<Call>,
    /// The payment list or idempotency key under which the payment was made, if any.
    #[serde(default, skip_serializing_if = "is_default")]
    pub origin: Option<Origin>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub note: String,
    /// What the payment's list calls the recipient. Statements show this name, but it never identifies a row.
    #[serde(default, skip_serializing_if = "is_default")]
    pub recipient_name: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub purpose: Option<Purpose>,
    pub created_at: UnixMillis,
    /// For a row, the time of its first record, if an earlier command made that record.
    #[serde(default, skip_serializing_if = "is_default")]
    pub first_created_at: Option<UnixMillis>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub reporting: Reporting,
    #[serde(default, skip_serializing_if = "is_default")]
    pub ending: Option<Ending>,
    /// The id of an identical transaction that was signed elsewhere and used this payment's nonce. Set when
    /// the user declares that it was a separate payment, so this one is still owed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disowned: Option<TransactionId>,
    /// True if the user has asked to pay this list row again (`--again`). This payment then no longer causes
    /// the row to be skipped as already paid.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_repeated: bool,
    /// True if this payment did not succeed, and was retried as a later payment.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_superseded: bool,
    /// True for a pending list payment that was imported from an older Synod release. Those releases did not
    /// record rejections, so the nodes may have rejected the payment.
    #[serde(default, skip_serializing_if = "is_default")]
    pub may_be_rejected: bool,
    /// True if the nodes rejected the payment, and the user then resubmitted it or raised its fee. It still
    /// counts as rejected until the user has seen another result.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_revived: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub obligation: Obligation,
    /// True if this payment joined the nonce of an earlier, equal payment, because both may be the same debt.
    /// If the earlier payment executes, the user must decide.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shares_nonce: bool,
    /// The transaction of an earlier payment with the same nonce, which the user has declared to be this
    /// payment, too.
    #[serde(default, skip_serializing_if = "is_default")]
    pub assigned: Option<TransactionId>,
    /// True if a rollback has removed the payment from the chain, and it has not been signed again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_lost: bool,
    /// True if the payment's name is unknown, because this wallet has not signed its first transaction.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_salvaged: bool,
    /// True if the wallet has found the payment by itself, when it looked for a name on the chain or in a mempool.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_fetched: bool,
    /// True if the payment has no name, and has superseded an equal one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_plain_retry: bool,
    /// Set if the payment got a new nonce while a reorganisation could still revive one of its transactions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub early_retry: Option<EarlyRetry>,
    /// The nonces of the salvaged transactions that, according to the user, have not made this payment.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ruled_out: Option<RangeInclusive<u64>>,
}

/// Links the records of a payment that was retried before its block was settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EarlyRetry {
    /// The nonce of the payment's first record, and its index among the payments with that nonce.
    pub first_nonce: u64,
    pub first_index: usize,
    /// True for the record that was created last.
    pub is_latest: bool,
}

/// Whether the user still wants a payment that has not succeeded. This is independent of the payment's nonce.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Obligation {
    /// The record ends with its nonce. This holds for empty transactions, committee changes, transactions that
    /// were signed elsewhere, and payments that an earlier release has closed.
    #[default]
    Untracked,
    /// The payment is listed until it is paid.
    Owed,
    /// The user has cancelled or replaced the payment. Its transactions may still be able to execute.
    GivenUp,
}

/// Identifies the run (named execution of a payment list) and the row that a payment comes from. A single
/// payment with an idempotency key is stored as a one-row run that is named after the key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Origin {
    /// The name of this execution of the payment list, or the idempotency key of a single payment.
    pub run: String,
    /// A digest of the payment list's file name and rows. Empty for a single payment.
    pub list: String,
    /// The payment's row number in the payment list's file.
    pub row: Option<usize>,
    /// The start time of the wallet command that created the payment.
    pub time: Option<UnixMillis>,
}

/// Identifies a payment by the command that requested it, so that a repeated command is recognised even if it
/// would build a different transaction. For example, "send all" computes a different amount once the first
/// transaction has executed.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Purpose {
    /// The arguments of the command that requested the payment, in a canonical form for comparison.
    pub request: String,
    /// A human-readable description of what the transaction does.
    pub action: String,
}

/// Tracks whether the user has been shown a payment's result. This determines whether a repeated command
/// resumes the payment or makes a new one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reporting {
    /// The payment is resumed only through its payment list or its idempotency key, and not by a plain
    /// request for an identical payment.
    #[default]
    ByName,
    /// The user has not seen the payment's result yet. A request for an identical payment, without an
    /// idempotency key, resumes this one.
    Awaited,
    /// The payment was imported from an older release that did not record whether the user saw the result. A
    /// repeated command resumes the payment only until it is in a block.
    AwaitedWhilePending,
    /// A wallet command has shown the payment's result to the user.
    Reported,
    /// The user has not seen the result of this payment with a reference, or the last reported result is out of date,
    /// for example because a reorganisation has dropped it. An equal plain request stops until the user has seen
    /// the outcome.
    OutcomeDue,
}

/// The reason why the wallet closed a payment without seeing which transaction, if any, used its nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// All transactions signed for the payment expired while its nonce was still unused.
    Expired,
    /// The wallet no longer expects these transactions to execute. For example, the user declared it
    /// unpaid, or the user's trusted proof-of-work nodes rejected it.
    Withdrawn,
    /// The payment is assumed to have been made: its nonce is used, but the block that would prove it has
    /// been pruned.
    AssumedPaid,
}

impl Payment {
    /// Returns true if no later command will ask for this payment's result. That is the case once the user
    /// has seen the result, unless the payment comes from a list or has an idempotency key.
    pub fn is_reported_one_off_payment(&self) -> bool {
        self.origin.is_none() && !matches!(self.reporting, Reporting::Awaited | Reporting::OutcomeDue)
    }

    /// Returns true if the user wants the payment, and no later record has superseded this one.
    pub fn is_wanted(&self) -> bool {
        self.obligation == Obligation::Owed && !self.is_superseded
    }

    /// Returns the time at which the user first asked for the payment.
    pub(super) fn requested_at(&self) -> UnixMillis {
        self.first_created_at.unwrap_or(self.created_at)
    }

    /// Returns true for a row that the user has given up, and that no later record has continued.
    pub(super) fn is_cancelled_row(&self) -> bool {
        self.is_row() && self.obligation == Obligation::GivenUp && !self.is_superseded
    }

    /// Returns true for an empty transaction that only uses up a nonce, such as a cancellation.
    pub fn is_filler(&self) -> bool {
        self.call.is_empty() && self.is_reported_one_off_payment() && !self.is_wanted()
    }

    /// Returns true for a fetched payment that belongs to none of this wallet's names. The wallet only compares requests
    /// with such a payment. It neither owes nor lists it, because another machine may still be working on it.
    pub(super) fn is_foreign(&self) -> bool {
        self.is_fetched && self.origin.is_none()
    }

    /// Returns the payment's reference, unless the payment is a row or has no name.
    pub(super) fn reference(&self) -> Option<&str> {
        let origin = self.origin.as_ref().filter(|origin| origin.is_reference())?;
        Some(&origin.run)
    }

    /// Returns true for a superseded record whose transaction could still succeed when the payment was retried.
    pub fn may_be_revived(&self) -> bool {
        self.is_superseded && self.early_retry.is_some()
    }

    /// Returns true if the user has declared that the salvaged transaction with `nonce` is another payment.
    pub(super) fn rules_out(&self, nonce: u64) -> bool {
        self.ruled_out.as_ref().is_some_and(|nonces| nonces.contains(&nonce))
    }

    /// Returns true if the user has asked to send the whole balance of SYN.
    pub fn sends_all_coins(&self) -> bool {
        let (Some(purpose), Some(to)) = (&self.purpose, self.call.to) else { return false };
        // Every salvaged transfer has this request as a guess, but has no action.
        !purpose.action.is_empty() && purpose.request == Purpose::request_for_all(None, to)
    }

    /// Returns true for a row of a list, as opposed to a plain payment or one with a reference.
    pub fn is_row(&self) -> bool {
        self.origin.as_ref().is_some_and(|origin| !origin.is_reference())
    }

    /// Starts to track the payment as owed. A committee change is exempt, because any account can submit it.
    pub(super) fn mark_owed(&mut self) {
        let is_filler = self.call.is_empty() && self.origin.is_none() && self.reporting != Reporting::Awaited;
        if self.obligation == Obligation::GivenUp || !is_filler && self.call.to != Some(COMMITTEE_ADDRESS) {
            self.obligation = Obligation::Owed;
        }
    }

    pub(super) fn give_up(&mut self) {
        self.obligation = Obligation::GivenUp;
        // If the row executes anyway, it must not disappear from the listing.
        if self.is_row() {
            self.mark_unreported();
        }
    }

    /// Notes that the user has yet to see the payment's outcome.
    pub(super) fn mark_unreported(&mut self) {
        if self.reporting != Reporting::Awaited {
            self.reporting = Reporting::OutcomeDue;
        }
    }

    /// Returns true if two payments count as duplicates: they have the same recipient, value and data, or
    /// were requested with the same command arguments.
    pub fn is_duplicate_of(&self, other: &Self) -> bool {
        match (&self.purpose, &other.purpose) {
            (Some(own), Some(theirs)) if own.request == theirs.request => true,
            _ => self.call == other.call && self.earlier_calls.is_empty(),
        }
    }

    /// Returns true if the payment belongs to the run (named execution of a payment list) called `name`,
    /// ignoring case.
    pub fn is_in_run(&self, name: &str) -> bool {
        self.origin.as_ref().is_some_and(|origin| is_same_name(&origin.run, name))
    }
}

impl Purpose {
    /// Returns the canonical request to send the whole balance of SYN or of a token.
    pub fn request_for_all(token: Option<Address>, to: Address) -> String {
        match token {
            Some(token) => format!("all of {token} to {to}"),
            None => format!("all to {to}"),
        }
    }
}

impl Origin {
    /// Returns true for a single payment with an idempotency key, as opposed to a row of a payment list.
    pub fn is_single(&self) -> bool {
        self.list.is_empty() && self.row.is_some()
    }

    /// Returns true for a reference of the CLI or of the library. The library stores its reference as the
    /// list's digest, too.
    pub fn is_reference(&self) -> bool {
        self.is_single() || self.row == Some(1) && is_same_name(&self.list, &self.run)
    }
}

/// Compares two names of payment batches (runs), ignoring case.
pub fn is_same_name(one: &str, other: &str) -> bool {
    one == other || one.to_lowercase() == other.to_lowercase()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
