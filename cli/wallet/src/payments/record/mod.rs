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

use serde::{Deserialize, Serialize};
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::{Address, TransactionId, UnixMillis};

pub use self::call::Call;
pub use self::slot::{Attempt, Slot};
pub use self::status::{Inclusion, Status};
use super::name::{Content, Group, Name, is_same_name};
use crate::text::date;

/// The run of the rows that were paid before release 0.4.0.
pub(super) const BEFORE_RUNS: &str = "before-runs";
/// The number of digits of a list's digest in the name that earlier releases gave to a list without `--run`.
const DIGEST_LENGTH: usize = 6;

/// Identifies a payment in the journal by its nonce and its index among the payments with that nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PaymentKey {
    pub nonce: u64,
    pub index: usize,
}

/// Identifies a payment whether or not it has a nonce.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PaymentRef {
    Signed(PaymentKey),
    /// The serial number of a payment without a nonce, such as a row that its list has not reached.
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
    /// The run or the reference under which the payment was made, if any.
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
    /// The account's next nonce on the chain when the payment's name was first recorded. An equal payment that succeeds
    /// with this nonce or a later one may be the same debt.
    #[serde(default, skip_serializing_if = "is_default")]
    pub recorded_at_nonce: Option<u64>,
    /// For the retry of a plain payment, that payment's first record.
    #[serde(default, skip_serializing_if = "is_default")]
    pub first_record: Option<PaymentKey>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub reporting: Reporting,
    #[serde(default, skip_serializing_if = "is_default")]
    pub ending: Option<Ending>,
    /// The id of an identical transaction that was signed elsewhere and used this payment's nonce. Set when
    /// the user declares that it was a separate payment, so this one is still owed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disowned: Option<TransactionId>,
    /// True if another record stands for the payment, or for its name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_superseded: bool,
    /// True if the nodes rejected the payment, and the user then resubmitted it or raised its fee. It still
    /// counts as rejected until the user has seen another result.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_revived: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub obligation: Obligation,
    /// True if a rollback has removed the payment from the chain, and it has not been signed again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_lost: bool,
    /// True if the payment's name is unknown, because this wallet has not signed its first transaction, or because an
    /// earlier release has paid it from a list without `--run`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_salvaged: bool,
    /// True if the wallet has found the payment by itself, when it looked for a name on the chain or in a mempool.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_fetched: bool,
    /// True for a row that the latest accepted file of its run lacks.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_left_out: bool,
    /// The equal payments that, according to the user, this payment has not made.
    #[serde(default, skip_serializing_if = "is_default")]
    pub dismissed_for: Vec<Scope>,
}

/// The payments for which one decision about an equal transaction holds.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    PlainPayments,
    References,
    /// The rows of the run with this lower-case name.
    Run(String),
}

/// Whether the user still wants a payment that has not succeeded. This is independent of the payment's nonce.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Obligation {
    /// The record ends with its nonce. This holds for empty transactions, committee changes, transactions that
    /// were signed elsewhere, and payments that an earlier release has closed. Without a nonce, such a record only
    /// awaits the user's decision about an ambiguous request.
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
    /// `None` for a reference, and for a row that an earlier release has retried under another record.
    #[serde(default, skip_serializing_if = "is_default")]
    pub place: Option<Place>,
}

/// A row's position in its group, and the content of that group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Place {
    pub position: u32,
    pub content: Content,
    /// True if an earlier release has recorded the group, so that the content covers only amounts and notes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub covers_only_notes: bool,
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
    /// unpaid, or the ledger has no record of its name.
    Withdrawn,
    /// The payment is assumed to have been made: its nonce is used, but the block that would prove it has
    /// been pruned.
    AssumedPaid,
}

impl PaymentRef {
    /// Returns `None` for a payment without a nonce.
    pub fn key(self) -> Option<PaymentKey> {
        if let Self::Signed(key) = self { Some(key) } else { None }
    }
}

impl Scope {
    pub(super) fn of(payment: &Payment) -> Self {
        match &payment.origin {
            None => Self::PlainPayments,
            Some(origin) if origin.is_reference() => Self::References,
            Some(origin) => Self::Run(origin.run.to_lowercase()),
        }
    }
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

    /// Returns true if the user has given up the payment, and no later record has reopened or replaced it.
    pub fn is_cancelled(&self) -> bool {
        self.obligation == Obligation::GivenUp && !self.is_superseded
    }

    /// Returns `None` for a plain payment, and for a transaction from elsewhere.
    pub(super) fn name(&self) -> Option<Name> {
        let origin = self.origin.as_ref()?;
        Some(Name { run: origin.run.to_lowercase(), row: self.group().map(|group| (group, self.position())) })
    }

    /// Returns `None` unless the payment is a row.
    pub fn group(&self) -> Option<Group> {
        self.is_row().then(|| self.call.amount_sent().into())
    }

    /// Returns a row's position in its group, and otherwise 0.
    pub(super) fn position(&self) -> u32 {
        self.place().position
    }

    pub(super) fn content(&self) -> Content {
        match &self.purpose {
            _ if self.is_row() => self.place().content,
            Some(purpose) => Content::of(b"request", purpose.request.as_bytes()),
            None => Content::of(b"call", self.call.digest().as_slice()),
        }
    }

    pub(super) fn place(&self) -> Place {
        self.origin.as_ref().and_then(|origin| origin.place).unwrap_or_default()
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
        // If the payment executes anyway, it must not disappear from the listing.
        if self.is_row() || self.obligation == Obligation::Owed {
            self.mark_unreported();
        }
        self.obligation = Obligation::GivenUp;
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
    pub fn of_reference(reference: &str) -> Self {
        Self { run: reference.to_owned(), row: Some(1), time: Some(date::now()), ..Self::default() }
    }

    /// Returns true for a single payment with a reference, as opposed to a row.
    pub fn is_reference(&self) -> bool {
        self.list.is_empty() && self.row.is_some()
    }

    /// Returns true if an earlier release has named the run, because its list had no `--run`. Such a list skipped the rows
    /// that any other had paid.
    pub(super) fn is_in_unnamed_run(&self) -> bool {
        let digest = self.list.get(..DIGEST_LENGTH);
        // A second run of the same file had a number after the digest.
        self.run.rsplit('-').take(2).any(|word| Some(word) == digest) || self.run == BEFORE_RUNS
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
