//! Repairs a journal from the chain, after a rollback of the network or damage to the file.
//!
//! After a rollback, a lost payment keeps its nonce while that is unused, so it executes once even if someone
//! resubmits the old transaction. A new payment may take that nonce, and the lost payment then stays owed.
//! Under proof of work, a payment whose nonce a reorganisation has freed becomes pending again without a
//! repair, unless a retry has superseded it.
//!
//! A salvage keeps the damaged file as `ADDRESS.damaged-1`, and records all the account's transactions that the nodes
//! show. Unlike the transactions that a named payment fetches, those of a salvage also stop equal plain requests.

use std::path::{Path, PathBuf};

use synod_client::failure::{Failure, Outcome};
use synod_client::node::Node;
use synod_client::observer::Observer;
use synod_types::Address;
use synod_types::committee::COMMITTEE_ADDRESS;

use super::Payer;
use crate::home::locks;
use crate::payments::engine::{Observation, Query, Settings, Wanted};
use crate::payments::error::PaymentError;
use crate::payments::fetched::guess_purpose;
use crate::payments::journal::Journal;
use crate::payments::observe::observe;
use crate::payments::record::{Obligation, PaymentKey, PaymentRef, Slot};
use crate::payments::store::Store;
use crate::payments::unresolved::{UnresolvedPayment, describe};
use crate::session::{Session, demand_no_lag};
use crate::text::date;

/// The maximum number of nonces that one query of a salvage looks up. A search of an account's history covers no more.
const SALVAGE_BATCH: usize = 100_000;

/// The result of salvaging a journal.
#[derive(Debug, Default)]
pub struct Salvaged {
    /// Where the damaged file is kept, if there was one.
    pub original: Option<PathBuf>,
    /// The number of transactions that were added from the nodes.
    pub fetched: usize,
    /// The number of used nonces for which neither the journal nor a node has the transaction.
    pub missing: u64,
    /// True if unknown names stop, because the user has not accepted the risk of the missing transactions.
    pub is_incomplete: bool,
    /// The nonce above the newest missing transaction.
    missing_below: u64,
    /// The account's next nonce on the chain.
    used_below: u64,
}

impl<'a> Payer<'a> {
    /// Discards the receipts that the chain lacks after a rollback, and returns the lost payments.
    pub fn discard_missing_receipts(&mut self) -> Result<Vec<UnresolvedPayment>, PaymentError> {
        // A lagging node would make final payments look lost.
        demand_no_lag(&self.session.node, &self.session.status)?;
        self.begin(Settings { confirms_rollback: true, ..Settings::default() }, Vec::new());
        self.run(None)?;
        let journal = self.journal();
        let is_lost =
            |payment: &PaymentRef| journal.record(*payment).is_lost && !journal.status_of(*payment).is_paid();
        Ok(journal.needing_attention().filter(is_lost).map(|payment| describe(journal, payment)).collect())
    }

    /// Opens a journal even if it is damaged, and adds the transactions that it does not account for.
    pub fn salvage(
        session: &'a Session,
        wallet: &Path,
        sender: Address,
        output: &'a dyn Observer,
    ) -> Result<(Self, Salvaged), PaymentError> {
        let lock = locks::lock(wallet, &session.network, sender, &session.node, output)?;
        let original = Store::rebuild(wallet, &session.network, sender, &lock)?;
        drop(lock);
        let mut payer = Self::open(session, wallet, sender, output)?;
        payer.store.whole_journal()?;
        payer.synchronise()?;
        payer.prepare_for_names()?;
        payer.store.update(enable_checks_against_nameless_payments)?;
        let salvaged = payer.fetch_unrecorded()?;
        Ok((payer, Salvaged { original, ..salvaged }))
    }

    /// Lets unknown names pay, although the journal may have lost their payments.
    pub fn accept_missing_payments(&mut self, salvaged: &Salvaged) -> Outcome<()> {
        self.store.update(|journal| {
            let account = &mut journal.account;
            account.recorded_below = account.recorded_below.max(salvaged.missing_below);
            account.lacks_transactions |= salvaged.missing > 0;
            account.is_incomplete = false;
            account.accepted_missing = 0;
        })
    }

    /// Stops comparing new requests with the transactions so far. A claim still identifies its name's payment.
    pub fn dismiss_salvaged_payments(&mut self, salvaged: &Salvaged) -> Outcome<()> {
        let used_below = salvaged.used_below;
        self.store.update(|journal| {
            // Salvaged transactions that are still pending count, too.
            let pending = journal.slots_from(used_below).zip(used_below..);
            let pending_count = pending
                .take_while(|(slot, nonce)| slot.nonce == *nonce && slot.has_nameless_payment())
                .count();
            let dismissed_below = used_below + pending_count as u64;
            journal.account.compares_salvaged = false;
            journal.account.dismissed_below = dismissed_below;
        })
    }

    fn fetch_unrecorded(&mut self) -> Outcome<Salvaged> {
        let node = &self.session.node;
        // A lagging node would hide the newest payments, which are the most likely to be repeated.
        demand_no_lag(node, &self.session.status)?;
        let next_nonce =
            node.checked_account(self.sender, false)?.value.nonce.max(node.proven_nonce(self.sender));
        let mut salvaged = Salvaged { used_below: next_nonce, ..Salvaged::default() };
        let mut problem = None;
        for peer in self.peers.clone() {
            let node = peer.verified_client().map_err(Failure::from);
            match node.and_then(|node| self.fetch_from(node, next_nonce)) {
                Ok(count) => salvaged.fetched += count,
                Err(failure) => problem = Some(failure),
            }
        }
        // The node that failed may hold a pending payment that no other node knows.
        if let Some(failure) = problem {
            return Err(failure);
        }
        let journal = self.journal();
        let recorded = journal.slots().filter(|slot| slot.nonce < next_nonce && slot.is_recorded());
        salvaged.missing = next_nonce - recorded.count() as u64;
        let newest_missing = (0..next_nonce).rfind(|nonce| !journal.is_recorded(*nonce));
        salvaged.missing_below = newest_missing.map_or(0, |nonce| nonce + 1);
        let account = &journal.account;
        let is_accepted = salvaged.missing_below <= account.recorded_below
            || (account.recorded_below..next_nonce)
                .find(|nonce| !journal.is_recorded(*nonce))
                .is_some_and(|oldest| account.is_under_rule(oldest))
            || salvaged.missing <= account.accepted_missing;
        salvaged.is_incomplete = !is_accepted;
        if salvaged.is_incomplete {
            self.store.update(|journal| {
                journal.skip_recorded_nonces();
                journal.account.is_incomplete = true;
            })?;
        } else {
            self.accept_missing_payments(&salvaged)?;
        }
        Ok(salvaged)
    }

    /// Adds the executed and pending transactions that one node shows. Returns the number of new ones.
    fn fetch_from(&mut self, node: &Node, next_nonce: u64) -> Outcome<usize> {
        let mut count = 0;
        let mut end = next_nonce;
        loop {
            let unrecorded = (0..end).rev().filter(|nonce| !self.journal().is_recorded(*nonce));
            let batch: Vec<_> = unrecorded.take(SALVAGE_BATCH).collect();
            // The nonces after the used ones cover what is executed while this command runs.
            let nonces = batch.iter().copied().chain(next_nonce..next_nonce.saturating_add(1_024));
            let wanted = |nonce: u64| {
                let attempts = self.journal().slot(nonce).into_iter().flat_map(|slot| &slot.attempts);
                (nonce, Wanted { ids: attempts.map(|attempt| attempt.id).collect(), ..Wanted::default() })
            };
            let query =
                Query { nonces: nonces.map(wanted).collect(), needs_mempool: true, ..Query::default() };
            let seen = observe(node, self.sender, &query)?.observation;
            count += self.store.update(|journal| record_observation(journal, &seen))?;
            match batch.last() {
                Some(lowest) if batch.len() == SALVAGE_BATCH && seen.inclusions.contains_key(lowest) => {
                    end = *lowest;
                }
                _ => return Ok(count),
            }
        }
    }
}

/// Records the transactions in `seen` that the journal lacks, and returns their number.
fn record_observation(journal: &mut Journal, seen: &Observation) -> usize {
    let mut count = 0;
    for transaction in &seen.foreign {
        let inclusion =
            seen.inclusions.get(&transaction.nonce).filter(|inclusion| inclusion.id == transaction.id);
        let time = inclusion.and_then(|inclusion| inclusion.block_time).unwrap_or_else(date::now);
        let is_settled = inclusion.is_some_and(|inclusion| inclusion.settled);
        if journal.record_salvaged(transaction, time, is_settled).is_some() {
            journal.account.compares_salvaged = true;
            count += 1;
        }
        if let Some(inclusion) = inclusion {
            journal.edit(transaction.nonce, |slot| slot.inclusion = Some(*inclusion));
        }
    }
    count
}

/// Makes plain requests stop at the recorded transactions whose names are unknown: those that a named payment has
/// fetched, and those that this wallet has only bumped, cancelled or submitted.
fn enable_checks_against_nameless_payments(journal: &mut Journal) {
    let is_nameless = |key: &PaymentKey| {
        let payment = journal.payment(*key);
        let is_from_elsewhere = payment.obligation == Obligation::Untracked
            && payment.origin.is_none()
            && !payment.call.is_empty()
            && payment.call.to != Some(COMMITTEE_ADDRESS);
        (payment.is_salvaged && payment.origin.is_none() || is_from_elsewhere)
            && !journal.status(*key).is_finally_unpaid()
    };
    let undismissed = journal.slots_from(journal.account.dismissed_below);
    let nameless: Vec<_> = undismissed.flat_map(Slot::keys).filter(is_nameless).collect();
    for key in nameless {
        journal.account.compares_salvaged = true;
        journal.edit_payment(key, |payment| {
            payment.is_salvaged = true;
            // An earlier payment in the same slot is ambiguous only while this one counts as fetched.
            payment.is_fetched &= key.index > 0;
            // With the guess, a request to send the whole balance would resume an awaited payment.
            if payment.purpose.is_none() && payment.is_reported_one_off_payment() {
                payment.purpose = guess_purpose(&payment.call);
            }
        });
    }
}
