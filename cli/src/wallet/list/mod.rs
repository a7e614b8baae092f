//! Pays a list of payments, each exactly once, however often the command is killed and run again.
//!
//! The chain takes one transaction for each nonce. So the rule is: **a payment is bound to a nonce on disk before its
//! transaction leaves the process, and gets another nonce only when a settled block has used the first one without
//! making the payment.** Signing it again for the same nonce is always safe, so no signed transaction is kept.
//!
//! - [`journal`]: the file of these bindings and their outcomes.
//! - [`outcomes`]: asks the node which transaction took a nonce.
//! - [`run`]: signs, submits and waits.

pub(crate) mod journal;
mod outcomes;
pub(crate) mod run;

use std::collections::{HashMap, VecDeque};

use synod_api::types::AccountView;

use self::journal::{Journal, Standing, Transfer};
use crate::client::Node;
use crate::failure::Outcome;

/// One payment of a list.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    /// Its row in the file.
    pub(crate) row: usize,
    /// The payment.
    pub(crate) transfer: Transfer,
    /// Its note.
    pub(crate) note: String,
    /// Its gas limit.
    pub(crate) gas: u64,
    /// The nonce to which it is bound.
    pub(crate) nonce: Option<u64>,
    /// Whether an earlier command has dealt with it, so that this one signs nothing for it.
    pub(crate) is_skipped: bool,
}

/// The payments of a file, and the journal of the account that makes them.
#[derive(Debug)]
pub(crate) struct List {
    /// The payments, in the order of their rows.
    pub(crate) entries: Vec<Entry>,
    /// The journal.
    pub(crate) journal: Journal,
}

impl List {
    /// Brings the journal up to date with `account`, and gives each entry the earlier payment that it stands for. With
    /// `again`, earlier payments do not count; returns how many entries are repeated because of that.
    ///
    /// # Errors
    /// When the node does not answer, or the disk fails.
    pub(crate) fn recognise(&mut self, node: &Node, account: &AccountView, again: bool) -> Outcome<usize> {
        let mut bound = self.journal.bound();
        let listed = self.entries.iter().filter_map(|entry| bound.remove(&entry.transfer));
        outcomes::update(node, &mut self.journal, account, &Vec::from_iter(listed.flatten()))?;
        self.claim(self.journal.bound());
        if !again {
            return Ok(0);
        }
        let earlier = self.entries.iter().filter(|entry| entry.nonce.is_some()).count();
        let mut bound = self.journal.bound();
        bound.retain(|transfer, _| self.journal.is_repeating(transfer));
        self.claim(bound);
        Ok(earlier - self.entries.iter().filter(|entry| entry.nonce.is_some()).count())
    }

    /// Where an entry stands.
    pub(crate) fn standing(&self, entry: &Entry) -> Standing {
        entry.nonce.map_or(Standing::Due, |nonce| self.journal.standing(nonce, &entry.transfer))
    }

    /// The payments, in the order of their rows.
    pub(crate) fn transfers(&self) -> Vec<Transfer> {
        self.entries.iter().map(|entry| entry.transfer).collect()
    }

    /// Of equal entries, the first gets the first nonce, the second the second, and so on.
    fn claim(&mut self, mut bound: HashMap<Transfer, VecDeque<u64>>) {
        for entry in &mut self.entries {
            entry.nonce = bound.get_mut(&entry.transfer).and_then(VecDeque::pop_front);
            let standing = entry.nonce.map(|nonce| self.journal.standing(nonce, &entry.transfer));
            entry.is_skipped = matches!(standing, Some(Standing::Paid(_) | Standing::Unknown));
        }
    }
}
