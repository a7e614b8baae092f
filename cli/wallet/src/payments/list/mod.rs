//! Pays a list of payments, each exactly once, however often the command is killed and run again.
//!
//! The chain takes one transaction for each nonce. So the rule is: **a payment is bound to a nonce on disk before its
//! transaction leaves the process, and gets another nonce only when a settled block has used the first one without
//! making the payment.** Signing it again for the same nonce is always safe, so no signed transaction is kept.
//!
//! - [`journal`]: the file of these bindings and their outcomes.
//! - [`outcomes`]: asks the node which transaction took a nonce.
//! - [`runs`]: the run of a command, and the earlier payments that count for its rows.
//! - [`sending`]: signs, submits and waits.

pub mod journal;
pub mod outcomes;
pub mod runs;
pub mod sending;

use self::journal::{Attempt, Journal, Origin, Standing, Transfer};

/// One payment of a list.
#[derive(Debug, Clone)]
pub struct Entry {
    /// Its row in the file.
    pub row: usize,
    /// The payment.
    pub transfer: Transfer,
    /// Its note.
    pub note: String,
    /// Its gas limit.
    pub gas: u64,
    /// The nonce to which it is bound.
    pub nonce: Option<u64>,
    /// Whether an earlier command has dealt with it, so that this one signs nothing for it.
    pub is_skipped: bool,
}

/// The payments of a file, and the journal of the account that makes them.
#[derive(Debug)]
pub struct List {
    /// The payments, in the order of their rows.
    pub entries: Vec<Entry>,
    /// The journal.
    pub journal: Journal,
    /// The origin of the payments that this command signs, but for their rows.
    pub origin: Origin,
}

impl List {
    /// Where an entry stands.
    pub fn standing(&self, entry: &Entry) -> Standing {
        entry.nonce.map_or(Standing::Due, |nonce| self.journal.standing(nonce, &entry.transfer))
    }

    /// The payments, in the order of their rows.
    pub fn transfers(&self) -> Vec<Transfer> {
        self.entries.iter().map(|entry| entry.transfer).collect()
    }

    /// The newest transaction that was signed for an entry.
    pub fn attempt(&self, entry: &Entry) -> Option<&Attempt> {
        self.journal.slot(entry.nonce?)?.attempt(&entry.transfer)
    }

    /// The run whose payment stands for an entry, unless it is this command's.
    pub fn other_run(&self, entry: &Entry) -> Option<&str> {
        self.attempt(entry).map(|attempt| attempt.origin.run.as_str()).filter(|run| *run != self.origin.run)
    }

    /// The entries whose standing fits.
    pub fn that_are(&self, fits: impl Fn(Standing) -> bool) -> Vec<&Entry> {
        self.entries.iter().filter(|entry| fits(self.standing(entry))).collect()
    }
}
