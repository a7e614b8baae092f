//! Repairs a journal from the chain, after a rollback of the network or damage to the file.
//!
//! After a rollback, a lost payment keeps its nonce while that is unused, so it executes once even if someone
//! resubmits the old transaction. A new payment may take that nonce, and the lost payment then stays owed.
//! Under proof of work, a payment whose nonce a reorganisation has freed becomes pending again without a
//! repair, unless an early retry has superseded it.
//!
//! A salvage keeps the damaged file as `ADDRESS.damaged-1`, and searches the newest 100,000 entries of the
//! account's history. If no node shows some transactions, every name without a recorded transaction stops
//! with `journal_incomplete`.

use std::path::{Path, PathBuf};

use synod_api::types::TransactionView;
use synod_client::failure::{Failure, Outcome};
use synod_client::node::Node;
use synod_client::observer::Observer;
use synod_types::committee::COMMITTEE_ADDRESS;
use synod_types::{Address, Gas, Height, UnixMillis};

use super::Payer;
use crate::home::locks;
use crate::payments::engine::{Query, Settings, Wanted};
use crate::payments::error::PaymentError;
use crate::payments::fees::Fees;
use crate::payments::journal::Journal;
use crate::payments::observe::observe;
use crate::payments::record::{
    Attempt, Call, Inclusion, Obligation, Payment, PaymentKey, PaymentRef, Purpose, Reporting, Slot, Status,
};
use crate::payments::store::Store;
use crate::payments::unresolved::{UnresolvedPayment, describe};
use crate::session::{Session, demand_no_lag};
use crate::text::date;

/// The maximum number of nonces that a salvage looks up. A search of an account's history covers no more.
const MOST_SALVAGED: usize = 100_000;
/// The number of transactions that are fetched in one batch.
const LOOKUP_BATCH_SIZE: usize = 5_000;

/// The result of salvaging a journal.
#[derive(Debug, Default)]
pub struct Salvaged {
    /// Where the damaged file is kept, if there was one.
    pub original: Option<PathBuf>,
    /// The number of transactions that were added from the nodes.
    pub fetched: usize,
    /// The number of used nonces for which neither the journal nor a node has the transaction.
    pub missing: u64,
    /// The number of payments that already wait for the user's decision.
    pub undecided: usize,
    /// True if unknown names stop, because the user has not accepted the risk of the missing transactions.
    pub is_incomplete: bool,
}

/// What it means for an intact journal that no node shows some of the account's transactions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum GapPolicy {
    StopNewNames,
    /// The user will repeat no old command.
    AreExpected,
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
        Self::salvage_with(session, wallet, sender, output, GapPolicy::StopNewNames)
    }

    /// Salvages the journal, and then ignores the transactions so far. Missing transactions stop unknown names only
    /// if the journal was damaged, or was already incomplete.
    pub fn finish_salvage(
        session: &'a Session,
        wallet: &Path,
        sender: Address,
        output: &'a dyn Observer,
    ) -> Result<(Self, Salvaged), PaymentError> {
        let (mut payer, salvaged) =
            Self::salvage_with(session, wallet, sender, output, GapPolicy::AreExpected)?;
        payer.ignore_salvaged_payments()?;
        Ok((payer, salvaged))
    }

    fn salvage_with(
        session: &'a Session,
        wallet: &Path,
        sender: Address,
        output: &'a dyn Observer,
        gaps: GapPolicy,
    ) -> Result<(Self, Salvaged), PaymentError> {
        let lock = locks::lock(wallet, &session.network, sender, &session.node, output)?;
        let original = Store::rebuild(wallet, &session.network, sender, &lock)?;
        drop(lock);
        let mut payer = Self::open(session, wallet, sender, output)?;
        payer.store.whole_journal()?;
        payer.synchronise()?;
        payer.store.update(enable_checks_against_nameless_payments)?;
        let salvaged = payer.fetch_unaccounted(gaps)?;
        let journal = payer.journal();
        let undecided = journal.unresolved().filter(|key| journal.twin_that_executed(*key).is_some()).count();
        Ok((payer, Salvaged { original, undecided, ..salvaged }))
    }

    /// Lets unknown names pay, although the journal may have lost their payments.
    pub fn accept_missing_payments(&mut self, missing: u64) -> Outcome<()> {
        self.store.update(|journal| {
            journal.account.is_incomplete = false;
            journal.account.accepted_missing = missing;
        })
    }

    /// Stops comparing new requests with the salvaged payments, and stops warning of the nonces that are used so far.
    pub fn ignore_salvaged_payments(&mut self) -> Outcome<()> {
        let used_below = self.session.node.checked_account(self.sender, false)?.value.nonce;
        self.store.update(|journal| {
            // Salvaged transactions that are still pending count, too.
            let pending = journal.slots_from(used_below).zip(used_below..);
            let pending_count = pending
                .take_while(|(slot, nonce)| slot.nonce == *nonce && slot.has_nameless_payment())
                .count();
            journal.account.compares_salvaged = false;
            journal.account.explained_below = used_below + pending_count as u64;
        })
    }

    fn fetch_unaccounted(&mut self, gaps: GapPolicy) -> Outcome<Salvaged> {
        let node = &self.session.node;
        // A lagging node would hide the newest payments, which are the most likely to be repeated.
        demand_no_lag(node, &self.session.status)?;
        let next_nonce =
            node.checked_account(self.sender, false)?.value.nonce.max(node.proven_nonce(self.sender));
        let used = self.genesis_nonce().unwrap_or_default()..next_nonce;
        let mut salvaged = Salvaged::default();
        let mut problem = None;
        for peer in self.peers.clone() {
            let unaccounted =
                used.clone().rev().filter(|nonce| !self.journal().slot(*nonce).is_some_and(is_accounted_for));
            // The nonces after the used ones cover what is executed while this command runs.
            let nonces = unaccounted.take(MOST_SALVAGED).chain(next_nonce..next_nonce.saturating_add(1_024));
            let query = Query {
                nonces: nonces.map(|nonce| (nonce, Wanted::default())).collect(),
                needs_mempool: true,
                ..Query::default()
            };
            match peer.verified_client().map_err(Failure::from).and_then(|node| self.fetch_from(node, &query))
            {
                Ok(count) => salvaged.fetched += count,
                Err(failure) => problem = Some(failure),
            }
        }
        // The node that failed may hold a pending payment that no other node knows.
        if let Some(failure) = problem {
            return Err(failure);
        }
        let accounted =
            self.journal().slots().filter(|slot| used.contains(&slot.nonce) && is_accounted_for(slot));
        salvaged.missing = used.end.saturating_sub(used.start) - accounted.count() as u64;
        let account = &self.journal().account;
        salvaged.missing = salvaged.missing.saturating_add(account.missing_linked);
        // A rebuilt journal is already marked as incomplete.
        let may_have_lost_names = account.is_incomplete || gaps == GapPolicy::StopNewNames;
        salvaged.is_incomplete = may_have_lost_names && salvaged.missing > account.accepted_missing;
        self.store.update(|journal| journal.account.is_incomplete = salvaged.is_incomplete)?;
        Ok(salvaged)
    }

    /// Adds the executed and pending transactions that one node shows. Returns the number of new ones.
    fn fetch_from(&mut self, node: &Node, query: &Query) -> Outcome<usize> {
        let seen = observe(node, self.sender, query)?.observation;
        let executed = seen.inclusions.values().map(|inclusion| inclusion.id);
        let ids: Vec<_> = executed.chain(seen.mempool.iter().flatten().map(|held| held.id)).collect();
        let mut count = 0;
        for group in ids.chunks(LOOKUP_BATCH_SIZE) {
            let views = node.checked_transactions(group)?;
            self.store.update(|journal| {
                for view in views.iter().map(|view| &view.value) {
                    let Some(transaction) = &view.transaction else { continue };
                    let time = view.block_time.unwrap_or_else(date::now);
                    if journal.find_at(transaction.nonce, transaction.id).is_none() {
                        let inclusion = seen.inclusions.get(&transaction.nonce).copied();
                        journal
                            .edit(transaction.nonce, |slot| add_salvaged(slot, transaction, inclusion, time));
                        journal.account.compares_salvaged = true;
                        count += 1;
                    }
                }
            })?;
        }
        Ok(count)
    }
}

/// Returns true if a payment in the slot stands, or may stand, for the transaction that has used its nonce.
fn is_accounted_for(slot: &Slot) -> bool {
    slot.inclusion.is_some_and(|inclusion| slot.attempt_with_id(inclusion.id).is_some())
        || slot.keys().any(|key| !matches!(slot.status(key.index), Status::Unpaid | Status::Pending))
}

fn add_salvaged(
    slot: &mut Slot,
    transaction: &TransactionView,
    inclusion: Option<Inclusion>,
    created_at: UnixMillis,
) {
    let call = Call::from(transaction);
    let purpose = guess_purpose(&call);
    let key = slot.add_payment(Payment {
        call,
        purpose,
        created_at,
        reporting: Reporting::Reported,
        is_salvaged: true,
        ..Payment::default()
    });
    let fees = Fees {
        max_fee: transaction.max_fee,
        max_tip: transaction.max_tip,
        gas_limit: Gas(transaction.gas_limit),
        valid_until: transaction.valid_until.map(Height),
    };
    let is_settled = inclusion.is_some_and(|inclusion| inclusion.settled);
    let raw = (!is_settled).then(|| transaction.raw.clone());
    slot.add_attempt(Attempt { payment: key.index, id: transaction.id, fees, raw, is_rejected: false });
    slot.inclusion = inclusion.or(slot.inclusion);
}

/// Makes new requests stop at the recorded transactions whose names are unknown: those of an earlier salvage, and those
/// that this wallet has only bumped, cancelled or submitted.
fn enable_checks_against_nameless_payments(journal: &mut Journal) {
    let is_nameless = |key: &PaymentKey| {
        let payment = journal.payment(*key);
        let is_from_elsewhere = payment.obligation == Obligation::Untracked
            && payment.origin.is_none()
            && !payment.call.is_empty()
            && payment.call.to != Some(COMMITTEE_ADDRESS);
        (payment.is_salvaged || is_from_elsewhere) && !journal.status(*key).allows_retry()
    };
    let nameless: Vec<_> = journal.slots().flat_map(Slot::keys).filter(is_nameless).collect();
    journal.account.compares_salvaged |= !nameless.is_empty();
    for key in nameless {
        journal.edit_payment(key, |payment| {
            payment.is_salvaged = true;
            // With the guess, a request to send the whole balance would resume an awaited payment.
            if payment.purpose.is_none() && payment.is_reported_one_off_payment() {
                payment.purpose = guess_purpose(&payment.call);
            }
        });
    }
}

/// Any transfer may have come from a request to send the whole balance, whose amount a repeat would not match.
fn guess_purpose(call: &Call) -> Option<Purpose> {
    let transfer = call.transfer()?;
    Some(Purpose { request: Purpose::request_for_all(transfer.token, transfer.to), action: String::new() })
}
