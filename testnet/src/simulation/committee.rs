//! Simulates a committee member with the real ledger, block log, mempool and vote journal. The block log and
//! the journal share one simulated disk, so that a power cut affects both. Payloads are built, validated and
//! decoded by the production code.
//!
//! Only certificate storage is a model. A power cut loses the certificates that arrived after the last sync
//! of the block log.

use std::cmp;
use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};

use alloy_primitives::{B256, Bytes};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_consensus_core::Time;
use synod_consensus_core::committee::{
    Certificate, Committee, Footprint, History, InvalidPayload, MemberIndex, Payload, Validity,
};
use synod_consensus_core::journal::{Durable, Frame};
use synod_consensus_core::random::Random;
use synod_ledger::BlockHistory as _;
use synod_ledger::execution::{LeftOut, Rules};
use synod_ledger::state::StateRead as _;
use synod_ledger::testing::account;
use synod_ledger::verify::verify;
use synod_node::driver::{
    RecordJournal as _, check_payload, footprint_of, payload_of, payload_room, proposal_of,
};
use synod_pool::{BlockCapacity, Offers, Origin, Selection};
use synod_sim::Complaint;
use synod_sim::committee::application::{Chain, Node, Waiting, Wanted};
use synod_sim::committee::ordering::Simulated;
use synod_sim::pow::EPOCH_MS;
use synod_types::committee::FaultModel;
use synod_types::genesis::{Limits, Member, Ordering as Ordered};
use synod_types::{
    Address, Block, BlockHash, Genesis, Height, Payload as Decoded, PublicKey, Slot, Transaction, UnixMillis,
    VerifiedTransaction, codec,
};

use super::amendments::Operator;
use super::clients::Clients;
use super::disk::{Storage, Votes};
use super::ledger::{LedgerError, NodeLedger};
use super::reference_ledger::violation;
use super::{Common, genesis};

/// A client's transfer, compared by its id.
#[derive(Clone)]
pub(super) struct Transfer(VerifiedTransaction);

impl PartialEq for Transfer {
    fn eq(&self, other: &Self) -> bool {
        self.0.id() == other.0.id()
    }
}

impl Eq for Transfer {}

impl PartialOrd for Transfer {
    fn partial_cmp(&self, other: &Self) -> Option<cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Transfer {
    fn cmp(&self, other: &Self) -> cmp::Ordering {
        self.0.id().cmp(&other.0.id())
    }
}

impl fmt::Debug for Transfer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "transfer {} of {}, nonce {}", self.0.id(), self.0.sender(), self.0.body().nonce)
    }
}

/// The simulator's `Chain` implementation whose members run the real ledger.
pub(super) struct RealChain<P>(Rc<Common>, Operator, PhantomData<P>);

/// The checks that a simulated validator applies to a proposed batch of transactions before it votes. They
/// use the production code.
#[derive(Debug)]
struct Checks {
    limits: Limits,
    rules: Rules,
    /// The randomness for batch signature verification. It does not affect the results.
    randomness: Mutex<ChaCha20Rng>,
}

impl Validity for Checks {
    fn check(&self, payload: &Payload) -> Result<(), InvalidPayload> {
        let mut randomness = self.randomness.lock().unwrap_or_else(PoisonError::into_inner);
        check_payload(payload, &self.limits, |transactions: Vec<Transaction>| {
            verify(&transactions, &self.rules, &(), &mut *randomness)
        })
        .map(drop)
    }

    fn footprint(&self, payload: &Payload) -> Footprint {
        footprint_of(payload)
    }
}

impl<P: Simulated> Chain for RealChain<P>
where
    P::Record: StorableRecord,
{
    type Node = MemberNode<P::Record>;
    type Ordering = P;
    type Transaction = Transfer;
    const TRANSACTION_BYTES: usize = 230;

    fn begin(members: &[PublicKey]) -> Self {
        let member = |(index, key): (usize, &PublicKey)| Member { name: format!("m{index}"), key: *key };
        let members = members.iter().enumerate().map(member).collect();
        // The ledger only needs a protocol with the same quorum sizes.
        let ordering = if P::MODEL == FaultModel::Byzantine { Ordered::Pbft } else { Ordered::Paxos };
        let mut genesis = Genesis { ordering, members, ..genesis() };
        let operator = Operator::new(&mut genesis);
        Self(Common::new(genesis), operator, PhantomData)
    }

    fn genesis(&self) -> B256 {
        self.0.genesis.hash()
    }

    fn validity(&self) -> Arc<dyn Validity> {
        let limits = self.0.genesis.limits.clone();
        let rules = self.0.rules.clone();
        Arc::new(Checks { limits, rules, randomness: Mutex::new(ChaCha20Rng::from_seed([7; 32])) })
    }

    fn open(&self, seed: u64) -> Self::Node {
        MemberNode::from_storage(Storage::new(seed), Rc::clone(&self.0), seed)
    }

    fn generate_transaction(
        &mut self,
        running: &[&Self::Node],
        now: Time,
        random: &mut Random,
    ) -> Option<Transfer> {
        let view = random.pick(running)?.below.view();
        let nonce_of = |address: Address| view.account(&address).nonce;
        let mut clients = self.0.clients.borrow_mut();
        if let Some(change) = self.1.maybe_propose_change(&self.0.rules, &view, random) {
            clients.record_operator_transaction(change.id());
            return Some(Transfer(change));
        }
        let client = Clients::pick_next_client(nonce_of, &clients, random);
        let nonce = nonce_of(account(client));
        Some(Transfer(clients.transfer(&self.0.rules, client, nonce, now, random)))
    }

    fn double(payload: &Payload) -> Payload {
        let known: Decoded =
            codec::decode::<_, { codec::BLOCK_LIMIT }>(payload.bytes()).expect("a payload of our own making");
        let time = UnixMillis(known.time.0 + 1);
        let kept = known.transactions.len() / 2;
        let transactions = known.transactions[..kept].to_vec();
        let other = Decoded { time, transactions, ..known };
        Payload::new(codec::encode(&other).into()).expect("shorter than the first")
    }
}

/// The trait bounds that a record needs in order to be stored in a vote journal.
pub(super) trait StorableRecord:
    Clone + fmt::Debug + PartialEq + Serialize + DeserializeOwned + Send + 'static
{
}

impl<R> StorableRecord for R where
    R: Clone + fmt::Debug + PartialEq + Serialize + DeserializeOwned + Send + 'static
{
}

/// The parts of a simulated member that lie below the consensus protocol: its ledger, mempool and vote
/// journal.
pub(super) struct MemberNode<R> {
    below: NodeLedger,
    seed: u64,
    /// The number of times that this validator has lost its on-disk journal of votes. The number is part of
    /// the journal's directory name, so increasing it gives the validator an empty journal.
    journal: u32,
    votes: Option<Votes<R>>,
    records: Vec<R>,
    /// The batch of vote records that has been written but not yet synced.
    pending: Option<Frame<R>>,
    offers: Offers,
    /// The hashes of the member's blocks, starting at height 1.
    hashes: Vec<BlockHash>,
    /// The heights of the blocks that end an epoch.
    ends: BTreeSet<u64>,
    /// The number of the member's blocks that have been synced to disk.
    synced: usize,
    certificate: Option<Certificate>,
    synced_certificate: Option<Certificate>,
}

impl<R: StorableRecord> MemberNode<R> {
    fn from_storage(storage: Storage, common: Rc<Common>, seed: u64) -> Self {
        Self::boot(storage, common, seed, 0, None)
    }

    /// Boots a member from its disk and the last durable certificate.
    fn boot(
        storage: Storage,
        common: Rc<Common>,
        seed: u64,
        journal: u32,
        synced_certificate: Option<Certificate>,
    ) -> Self {
        let mut node = Self {
            below: NodeLedger::from_storage(storage, common, seed),
            seed,
            journal,
            votes: None,
            records: Vec::new(),
            pending: None,
            offers: Offers::default(),
            hashes: Vec::new(),
            ends: BTreeSet::new(),
            synced: 0,
            certificate: None,
            synced_certificate,
        };
        node.reload_from_disk();
        node
    }

    /// Reloads the vote journal and the blocks from disk, as a node does at startup.
    fn reload_from_disk(&mut self) {
        let name = format!("votes-{}", self.journal);
        match self.below.storage.open_vote_journal(&name) {
            Ok((votes, records)) => (self.votes, self.records) = (Some(votes), records),
            Err(refused) => {
                self.below.report_violation(violation(
                    "A5",
                    format!("the votes cannot be read again: {}", refused.0),
                ));
                self.forget_votes();
            }
        }
        let blocks = &self.below.running().blocks;
        let block = |height| blocks.block_at(Height(height)).expect("the log was read at the start");
        let all: Vec<Block> =
            (1..=blocks.height().0).map(|height| block(height).expect("it is not above the tip")).collect();
        (self.hashes, self.ends) = Default::default();
        all.iter().for_each(|block| self.push(block));
        self.synced = self.hashes.len();
        self.certificate.clone_from(&self.synced_certificate);
        self.offers = Offers::default();
        self.pending = None;
    }

    fn push(&mut self, block: &Block) {
        self.hashes.push(block.hash());
        if block.commitment.next_committee != B256::ZERO {
            self.ends.insert(block.height().0);
        }
    }

    fn votes(&self) -> &Votes<R> {
        self.votes.as_ref().expect("the node is not used during a restart")
    }
}

impl<R: StorableRecord> Node for MemberNode<R> {
    type Transaction = Transfer;
    type Record = R;
    type Error = LedgerError;

    fn records(&self) -> Vec<R> {
        self.records.clone()
    }

    fn proof(&self) -> Durable {
        Durable::proven_by(self.votes())
    }

    fn write(&mut self, frame: Frame<R>) {
        self.pending = Some(frame);
    }

    fn sync_votes(&mut self) -> Durable {
        let votes = self.votes.as_mut().expect("the node is not used during a restart");
        if let Some(frame) = self.pending.take()
            && let Err(reason) = votes.write(&frame)
        {
            self.below.report_violation(violation(
                "A8",
                format!("writing votes failed on a healthy disk: {reason}"),
            ));
        }
        self.proof()
    }

    fn lose_unsynced_votes(&mut self) {
        self.pending = None;
    }

    fn history(&self, committee: &Committee) -> History {
        let head = self.below.running().ledger.head();
        let base = committee.record().base;
        let is_of = |known: &&Certificate| known.statement.position.epoch == committee.epoch();
        let certificate = self.certificate.as_ref().filter(is_of).cloned();
        let certified = certificate.as_ref().map_or(base, |certificate| certificate.statement.height);
        History {
            executed: Slot(head.height().0 - base.0),
            block_hash: head.hash,
            certificate,
            uncertified: self.hashes[(certified.0 as usize).min(self.hashes.len())..].to_vec(),
            has_ended: false,
        }
    }

    fn length(&self) -> u64 {
        self.hashes.len() as u64
    }

    fn hash_at(&self, height: u64) -> Option<BlockHash> {
        self.hashes.get(usize::try_from(height.checked_sub(1)?).ok()?).copied()
    }

    fn epoch_end(&self, height: u64) -> Option<Vec<u32>> {
        self.ends.contains(&height).then(|| vec![0; self.below.common.genesis.members.len()])
    }

    fn append(&mut self, body: &Bytes) -> Result<BlockHash, LedgerError> {
        let parent = self.below.running().ledger.head().time();
        let known = std::mem::replace(&mut self.below.known, synod_ledger::VerifiedCache::new(0));
        let proposal = proposal_of(body, parent, |transactions: Vec<Transaction>| {
            self.below.ledger().verify(&transactions, &known)
        });
        self.below.known = known;
        let extended = self.below.ledger().extend(proposal?)?;
        if let Ok(payload) = Payload::new(body.clone()) {
            let next_nonce = |sender: &Address| extended.executed.view.account(sender).nonce;
            self.below.pool.left_out(&self.offers, payload.digest(), &extended.left_out, next_nonce);
        }
        if extended.left_out.iter().any(|(_, reason)| *reason == LeftOut::MayNotSend) {
            self.below.happened.push("unlisted sender left out");
        }
        if extended.executed.commitment.next_committee != B256::ZERO {
            self.below.happened.push("rules amended");
        }
        if !extended.left_out.is_empty() {
            self.below.happened.push("transfer left out of a block");
        }
        let executed = extended.executed;
        let written = self.below.running().blocks.block_at(executed.height())?;
        let block = written.ok_or(LedgerError::NotInLog)?;
        self.below.record_new_tip(&block, &executed);
        executed.transactions.iter().for_each(|transaction| self.offers.included(transaction.id));
        if let Ok(payload) = Payload::new(body.clone()) {
            self.offers.end(payload.digest());
        }
        self.push(&block);
        Ok(executed.hash)
    }

    fn sync_blocks(&mut self) {
        if let Err(error) = self.below.commit() {
            self.below.report_violation(violation(
                "A8",
                format!("writing blocks failed on a healthy disk: {error:?}"),
            ));
        }
        self.synced = self.hashes.len();
        self.synced_certificate.clone_from(&self.certificate);
    }

    fn store_certificate(&mut self, certificate: Certificate) {
        let height = |known: &Certificate| known.statement.height;
        if self.certificate.as_ref().is_none_or(|known| height(known) < height(&certificate)) {
            self.certificate = Some(certificate);
        }
    }

    fn blocks_from(&self, first: u64) -> Vec<Bytes> {
        let blocks = &self.below.running().blocks;
        let block = |height| blocks.block_at(Height(height)).ok().flatten();
        (first.max(1)..=self.synced as u64).map_while(block).map(|block| block.to_bytes().into()).collect()
    }

    fn install(&mut self, blocks: &[Bytes], goal: BlockHash) -> bool {
        let decoded: Result<Vec<Block>, _> = blocks.iter().map(|bytes| Block::from_bytes(bytes)).collect();
        let Ok(decoded) = decoded else { return false };
        let mut above = self.below.running().ledger.head().hash;
        for block in &decoded {
            if block.header.parent != above || block.check_body().is_err() {
                return false;
            }
            above = block.hash();
        }
        if above != goal {
            return false;
        }
        for block in &decoded {
            match self.below.append_block(block) {
                Ok(included) => included.into_iter().for_each(|id| self.offers.included(id)),
                Err(reason) => {
                    self.below.report_violation(violation(
                        "A2",
                        format!("a certified block was rejected: {reason}"),
                    ));
                    return true;
                }
            }
            self.push(block);
        }
        true
    }

    fn power_cut(&mut self, random: &mut Random) {
        if let (Some(frame), Some(votes)) = (self.pending.take(), self.votes.as_mut())
            && random.chance(400_000)
        {
            self.below.happened.push("power lost within a write of votes");
            self.below.storage.schedule_power_failure(random);
            // The process dies here, so the result does not matter.
            let _ = votes.write(&frame);
            self.below.stop();
        } else {
            self.below.lose_power(random);
        }
        self.votes = None;
        self.below.storage.simulate_crash(random);
        self.below.restart_after_power_cut();
        self.reload_from_disk();
    }

    fn after_power_cut(&self, random: &mut Random) -> Self {
        let storage = self.below.storage.durable_copy(random.next_u64());
        let certificate = self.synced_certificate.clone();
        Self::boot(storage, Rc::clone(&self.below.common), self.seed, self.journal, certificate)
    }

    fn forget_votes(&mut self) {
        self.votes = None;
        self.journal += 1;
        self.reload_from_disk();
    }

    fn wipe(&mut self) {
        self.votes = None;
        self.synced_certificate = None;
        self.below.lose_disk();
        self.reload_from_disk();
    }

    fn hear(&mut self, transfer: &Transfer, now: Time) {
        self.below.submit(transfer.0.clone(), Origin::Network, since_epoch(now));
    }

    fn is_over(&self, transfer: &Transfer) -> bool {
        let view = self.below.view();
        let sender = transfer.0.sender();
        view.account(&sender).nonce > transfer.0.body().nonce
            || !self.below.running().ledger.next_rules().permissions.may_send(&view, &sender)
    }

    fn waiting(&mut self) -> Waiting {
        let ledger = &self.below.running().ledger;
        let time = ledger.head().time();
        let base_fee = ledger.base_fee_at(time);
        self.below.pool.ask(base_fee, time);
        let Some(since) = self.below.pool.oldest_executable() else {
            return Waiting { oldest_since: None, bytes: 0 };
        };
        let free = self.below.pool.bytes().saturating_sub(self.offers.bytes());
        let oldest_since = Some(Time(since.0.saturating_sub(EPOCH_MS) * 1_000));
        Waiting { oldest_since, bytes: free as u64 }
    }

    fn urge_with(&mut self) -> Option<Transfer> {
        self.below.pool.urge_with().map(Transfer)
    }

    fn urged(&mut self, member: MemberIndex, transfer: &Transfer, now: Time) {
        self.below.urged(member.0, &transfer.0, since_epoch(now));
    }

    fn turn_since(&mut self, now: Time) -> Option<Time> {
        self.below.pool_time = Some(since_epoch(now));
        self.below.pool.turn_since().map(|since| Time(since.0.saturating_sub(EPOCH_MS) * 1_000))
    }

    fn empty_payload(&self, wanted: Wanted) -> Option<Payload> {
        let recipient = Address::repeat_byte(self.seed as u8 + 1);
        payload_of(wanted.wall, recipient, recipient, &[])
    }

    fn assemble(&mut self, wanted: Wanted) -> Option<Payload> {
        let ledger = &self.below.running().ledger;
        let whole = BlockCapacity::within(&ledger.next_rules().limits);
        let room = payload_room(whole, wanted.max_bytes, wanted.max_transactions);
        let base_fee = ledger.base_fee_at(wanted.wall.max(ledger.head().time()));
        let mut selected = self.below.pool.select_beyond(&self.offers, room, base_fee);
        if wanted.censors {
            selected.retain(|transaction| transaction.sender() != account(0));
        }
        if selected.is_empty() {
            return None;
        }
        let recipient = Address::repeat_byte(self.seed as u8 + 1);
        let selection = Selection::new(selected, ledger.rules().chain_id);
        let payload = payload_of(wanted.wall, recipient, recipient, selection.transactions())?;
        self.offers.propose(payload.digest(), &selection);
        Some(payload)
    }

    fn abandoned(&mut self, digest: B256) {
        self.offers.end(digest);
    }

    fn give_up_offers(&mut self) {
        self.offers = Offers::default();
    }

    fn complaint(&mut self) -> Option<Complaint> {
        self.below.take_violation()
    }

    fn happened(&mut self) -> Vec<&'static str> {
        std::mem::take(&mut self.below.happened)
    }
}

fn since_epoch(now: Time) -> UnixMillis {
    UnixMillis(EPOCH_MS + now.0 / 1_000)
}
