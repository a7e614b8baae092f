//! Implements the traits of [`super::application`] with a simple model of a node: eight accounts, an
//! in-memory vote journal, and a mempool sorted by sender and nonce.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::Arc;

use alloy_primitives::{B256, Bytes};
use synod_types::{BlockHash, Epoch, PublicKey, UnixMillis};

use super::application::{Chain, Node, Waiting, Wanted};
use super::ledger::{ACCOUNTS, ModelLedger, ModelValidity, TRANSFER, Transfer, payload, transfers};
use super::ordering::Simulated;
use super::reference_ledger::Books;
use crate::journal::ModelJournal;
use crate::ledger::Complaint;
use synod_consensus_core::committee::{Certificate, Committee, History, MemberIndex, Payload, Validity};
use synod_consensus_core::journal::{Durable, Frame};
use synod_consensus_core::random::Random;
use synod_consensus_core::time::Time;

/// The genesis hash that identifies the model chain in signed messages.
pub(super) const GENESIS: B256 = B256::repeat_byte(5);

/// The state that all simplified nodes of one simulation share: the clients' nonces, and the reference ledger
/// that checks their results.
pub(super) struct ModelChain<P> {
    ordering: PhantomData<P>,
    books: Rc<RefCell<Books>>,
    /// Each sender's next nonce.
    nonces: [u32; ACCOUNTS],
}

/// A simplified in-memory node of one committee member.
#[derive(Clone)]
pub(super) struct ModelNode<R> {
    books: Rc<RefCell<Books>>,
    ledger: ModelLedger,
    journal: ModelJournal<R>,
    /// The pending transactions, with their arrival times.
    pool: BTreeMap<Transfer, Time>,
    /// The pending transactions that this node has already put into a proposal, and must not propose again.
    offered: BTreeSet<Transfer>,
    /// The transactions in each payload that this node has proposed, by digest.
    offers: BTreeMap<B256, Vec<Transfer>>,
    /// Each sender's next executable transaction, and the time at which it became executable.
    firsts: BTreeMap<u8, (Time, Transfer)>,
    /// When a block last executed a transaction of the longest-waiting sender. The next sender's wait is
    /// counted from this time.
    served_at: Time,
    /// The last overdue transaction that a member forwarded to this node, which is proposed first.
    urged: Option<Transfer>,
    complaint: Option<Complaint>,
}

impl<P: Simulated> Chain for ModelChain<P> {
    type Node = ModelNode<P::Record>;
    type Ordering = P;
    type Transaction = Transfer;
    const TRANSACTION_BYTES: usize = TRANSFER;

    fn begin(_: &[PublicKey]) -> Self {
        Self { ordering: PhantomData, books: Rc::default(), nonces: [0; ACCOUNTS] }
    }

    fn genesis(&self) -> B256 {
        GENESIS
    }

    fn validity(&self) -> Arc<dyn Validity> {
        Arc::new(ModelValidity)
    }

    fn open(&self, _: u64) -> ModelNode<P::Record> {
        ModelNode {
            books: Rc::clone(&self.books),
            ledger: ModelLedger::default(),
            journal: ModelJournal::default(),
            pool: BTreeMap::new(),
            offered: BTreeSet::new(),
            offers: BTreeMap::new(),
            firsts: BTreeMap::new(),
            served_at: Time(0),
            urged: None,
            complaint: None,
        }
    }

    fn generate_transaction(
        &mut self,
        _: &[&ModelNode<P::Record>],
        _: Time,
        random: &mut Random,
    ) -> Option<Transfer> {
        let from = random.below(ACCOUNTS as u64) as u8;
        let to = random.below(ACCOUNTS as u64) as u8;
        Some(self.pay(from, to, random.between(0, 2) as u16))
    }

    fn rejoin(&mut self, member: MemberIndex, epoch: Epoch, incarnation: u32) -> Option<Transfer> {
        let change =
            Transfer::committee_change(member.0, epoch.0.try_into().ok()?, incarnation.try_into().ok()?);
        self.books.borrow_mut().submit(change);
        Some(change)
    }

    fn double(known: &Payload) -> Payload {
        let transfers = transfers(known.bytes()).unwrap_or_default();
        let kept = transfers.len() / 2;
        payload(UnixMillis(known.time().0 + 1), 99, &transfers[..kept])
    }
}

impl<P> ModelChain<P> {
    /// Creates and submits a transfer with the sender's next nonce.
    pub(super) fn pay(&mut self, from: u8, to: u8, amount: u16) -> Transfer {
        let nonce = self.nonces[usize::from(from)];
        self.nonces[usize::from(from)] += 1;
        let transfer = Transfer { from, nonce, to, amount };
        self.books.borrow_mut().submit(transfer);
        transfer
    }
}

impl<R> ModelNode<R> {
    /// Returns the executable transactions, in round-robin order over senders and in nonce order for each
    /// sender (PBFT-19).
    fn executable(&self) -> Vec<(Transfer, Time)> {
        let mut next = self.ledger.state().nonces;
        let mut found: Vec<(u32, Transfer, Time)> = Vec::new();
        // Ordered by sender, then nonce.
        for (transfer, since) in &self.pool {
            if transfer.is_committee_change() {
                if transfer.nonce == self.ledger.state().epoch {
                    found.push((0, *transfer, *since));
                }
                continue;
            }
            let expected = &mut next[usize::from(transfer.from)];
            if transfer.nonce == *expected {
                *expected += 1;
                let turn = transfer.nonce - self.ledger.state().nonces[usize::from(transfer.from)];
                found.push((turn, *transfer, *since));
            }
        }
        let place =
            |transfer: &Transfer| (Some(*transfer) != self.urged, self.firsts.get(&transfer.from).copied());
        found.sort_by_cached_key(|(turn, transfer, _)| (*turn, place(transfer)));
        found.into_iter().map(|(_, transfer, since)| (transfer, since)).collect()
    }

    /// Drops transactions from the mempool that have been executed or can never be executed.
    fn clean_pool(&mut self) {
        let state = self.ledger.state();
        self.pool.retain(|transfer, _| !state.is_executed_or_obsolete(transfer));
        self.offered.retain(|transfer| !state.is_executed_or_obsolete(transfer));
    }

    fn check_tip(&mut self) {
        let height = self.ledger.length();
        let Some(block) = self.ledger.block(height) else { return };
        let parent = self.ledger.block(height - 1).map_or_default(|block| block.hash);
        if let Err(complaint) = self.books.borrow_mut().compare(parent, block, self.ledger.state()) {
            self.complaint.get_or_insert(complaint);
        }
    }
}

impl<R: Clone> Node for ModelNode<R> {
    type Transaction = Transfer;
    type Record = R;
    type Error = Infallible;

    fn records(&self) -> Vec<R> {
        self.journal.records()
    }

    fn proof(&self) -> Durable {
        Durable::proven_by(&self.journal)
    }

    fn write(&mut self, frame: Frame<R>) {
        self.journal.write(frame);
    }

    fn sync_votes(&mut self) -> Durable {
        self.journal.sync()
    }

    fn lose_unsynced_votes(&mut self) {
        self.journal.lose_unsynced();
    }

    fn history(&self, committee: &Committee) -> History {
        self.ledger.history(committee)
    }

    fn length(&self) -> u64 {
        self.ledger.length()
    }

    fn hash_at(&self, height: u64) -> Option<BlockHash> {
        self.ledger.block(height).map(|block| block.hash)
    }

    fn epoch_end(&self, height: u64) -> Option<Vec<u32>> {
        let ends = self.ledger.block(height)?.ends?;
        Some(ends.into_iter().map(u32::from).collect())
    }

    fn append(&mut self, body: &Bytes) -> Result<BlockHash, Infallible> {
        let hash = self.ledger.append(body);
        self.check_tip();
        // As in the real node, a later payload may include the transactions that the block left out.
        if let Ok(payload) = Payload::new(body.clone()) {
            self.abandoned(payload.digest());
        }
        Ok(hash)
    }

    fn sync_blocks(&mut self) {
        self.ledger.sync();
    }

    fn store_certificate(&mut self, certificate: Certificate) {
        self.ledger.store_certificate(certificate);
    }

    fn blocks_from(&self, height: u64) -> Vec<Bytes> {
        self.ledger.bodies_from(height)
    }

    fn install(&mut self, blocks: &[Bytes], goal: BlockHash) -> bool {
        if !blocks.iter().all(|body| body.is_empty() || transfers(body).is_some()) {
            return false;
        }
        let mut scratch = self.ledger.clone();
        let last = blocks.iter().map(|body| scratch.append(body)).last();
        if last != Some(goal) {
            return false;
        }
        for body in blocks {
            self.ledger.append(body);
            self.check_tip();
        }
        true
    }

    fn power_cut(&mut self, random: &mut Random) {
        self.journal.power_cut(random);
        self.ledger.power_cut(random);
        self.offered.clear();
        self.check_tip();
    }

    fn after_power_cut(&self, random: &mut Random) -> Self {
        let mut left = self.clone();
        left.power_cut(random);
        left
    }

    fn forget_votes(&mut self) {
        self.journal = ModelJournal::default();
    }

    fn wipe(&mut self) {
        self.journal = ModelJournal::default();
        self.ledger = ModelLedger::default();
    }

    fn hear(&mut self, transfer: &Transfer, now: Time) {
        self.pool.entry(*transfer).or_insert(now);
    }

    fn is_over(&self, transfer: &Transfer) -> bool {
        self.ledger.state().is_executed_or_obsolete(transfer)
    }

    fn waiting(&mut self) -> Waiting {
        self.clean_pool();
        let waiting = self.executable();
        let oldest_since = waiting.iter().map(|(_, since)| *since).min();
        let free = waiting.iter().filter(|(transfer, _)| !self.offered.contains(transfer)).count();
        Waiting { oldest_since, bytes: (free * TRANSFER) as u64 }
    }

    fn turn_since(&mut self, now: Time) -> Option<Time> {
        let state = self.ledger.state();
        if self.firsts.values().min().is_some_and(|(_, first)| state.is_executed_or_obsolete(first)) {
            self.served_at = now;
        }
        let is_first = |transfer: &Transfer| {
            transfer.nonce
                == if transfer.is_committee_change() {
                    state.epoch
                } else {
                    state.nonces[usize::from(transfer.from)]
                }
        };
        self.firsts.retain(|_, (_, first)| is_first(first) && !state.is_executed_or_obsolete(first));
        for first in self.pool.keys().filter(|transfer| is_first(transfer)) {
            self.firsts.entry(first.from).or_insert((now, *first));
        }
        self.firsts.values().min().map(|(since, _)| self.served_at.max(*since))
    }

    fn urge_with(&mut self) -> Option<Transfer> {
        self.firsts.values().min().map(|(_, first)| *first)
    }

    fn urged(&mut self, _: MemberIndex, transfer: &Transfer, now: Time) {
        self.hear(transfer, now);
        self.urged = Some(*transfer);
    }

    fn empty_payload(&self, wanted: Wanted) -> Option<Payload> {
        Some(payload(wanted.wall, wanted.salt, &[]))
    }

    fn assemble(&mut self, wanted: Wanted) -> Option<Payload> {
        let free = self.executable().into_iter().map(|(transfer, _)| transfer);
        let free = free.filter(|transfer| !self.offered.contains(transfer));
        let free = free.filter(|transfer| !wanted.censors || transfer.from != 0);
        let chosen: Vec<_> = free.take(wanted.max_transactions.min(wanted.max_bytes / TRANSFER)).collect();
        if chosen.is_empty() {
            return None;
        }
        self.offered.extend(chosen.iter().copied());
        let offer = payload(wanted.wall, wanted.salt, &chosen);
        self.offers.insert(offer.digest(), chosen);
        Some(offer)
    }

    fn abandoned(&mut self, digest: B256) {
        for transfer in self.offers.remove(&digest).unwrap_or_default() {
            self.offered.remove(&transfer);
        }
    }

    fn give_up_offers(&mut self) {
        self.offers.clear();
        self.offered.clear();
    }

    fn complaint(&mut self) -> Option<Complaint> {
        self.complaint.take()
    }

    fn happened(&mut self) -> Vec<&'static str> {
        Vec::new()
    }
}
