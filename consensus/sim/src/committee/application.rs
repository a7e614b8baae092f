//! Defines the interface between the committee simulator and the simulated nodes. It covers the rules of the
//! chain, and each member's block log, vote journal, ledger and mempool, including power failures.
//!
//! The simple model in [`super::model`] is enough to check the consensus protocol. The `testnet` crate
//! implements the same traits with the real ledger and the real logs on simulated disks.

use std::fmt::Debug;
use std::sync::Arc;

use alloy_primitives::{B256, Bytes};
use synod_types::{BlockHash, Epoch, PublicKey, UnixMillis};

use super::ordering::Simulated;
use crate::ledger::Complaint;
use synod_consensus_core::committee::{Certificate, Committee, History, MemberIndex, Payload, Validity};
use synod_consensus_core::journal::{Durable, Frame};
use synod_consensus_core::protocol::Protocol;
use synod_consensus_core::random::Random;
use synod_consensus_core::time::Time;

/// The blockchain of one simulation run, with everything that its nodes share: the rules, the clients, and an
/// independent reference ledger that checks the nodes' ledgers.
pub trait Chain: Sized {
    /// The type of each member's simulated node.
    type Node: Node<Transaction = Self::Transaction, Record = <Self::Ordering as Protocol>::Record>;
    /// The consensus protocol that orders the chain's transactions.
    type Ordering: Simulated;
    /// A client's signed transaction.
    type Transaction: Clone + Ord + Debug;
    /// The approximate size of a transaction, in bytes. The simulator scales its size limits by this value,
    /// so that simulations actually hit them.
    const TRANSACTION_BYTES: usize;

    /// Creates a new chain whose committee consists of `members`.
    fn begin(members: &[PublicKey]) -> Self;
    /// Returns the genesis hash, which identifies the chain in every signed message.
    fn genesis(&self) -> B256;
    /// Returns the validity check that a payload must pass before a member votes for it.
    fn validity(&self) -> Arc<dyn Validity>;
    /// Creates a node with an empty disk. The seed determines all of the node's random behaviour.
    fn open(&self, seed: u64) -> Self::Node;
    /// Generates a client's next transaction, if there is one. The client may read its account from one of
    /// the running nodes.
    fn generate_transaction(
        &mut self,
        running: &[&Self::Node],
        now: Time,
        random: &mut Random,
    ) -> Option<Self::Transaction>;
    /// Builds the transaction that readmits a member after it has lost its disk. The transaction ends the
    /// epoch, and the member votes again in the next one. `incarnation` counts how often the member has
    /// rejoined. Returns `None` if the chain's committee never changes.
    fn rejoin(
        &mut self,
        _member: MemberIndex,
        _epoch: Epoch,
        _incarnation: u32,
    ) -> Option<Self::Transaction> {
        None
    }
    /// Returns a different valid payload, for a Byzantine primary that equivocates.
    fn double(payload: &Payload) -> Payload;
}

/// The parameters with which a simulated node builds a transaction batch to propose.
#[derive(Debug, Clone, Copy)]
pub struct Wanted {
    /// The payload's timestamp, which is the node's wall clock unless that clock is ahead (GEN-23).
    pub wall: UnixMillis,
    /// Distinguishes payloads that are otherwise equal, such as two made at the same time.
    pub salt: u64,
    /// The maximum size in bytes.
    pub max_bytes: usize,
    /// The maximum number of transactions.
    pub max_transactions: usize,
    /// True if the proposer simulates censorship, by leaving one client's transactions out of the batch
    /// (S-B10).
    pub censors: bool,
}

/// A summary of the pending transactions in a node's mempool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Waiting {
    /// The arrival time of the oldest transaction that a block could include now.
    pub oldest_since: Option<Time>,
    /// The size in bytes of the pending transactions that this node has not yet put into a proposal.
    pub bytes: u64,
}

/// One member's simulated node, apart from the consensus protocol: its vote journal, block log, ledger and
/// mempool.
pub trait Node: Sized {
    /// A client's signed transaction.
    type Transaction;
    /// A record in the journal.
    type Record;
    /// The reason why no block can be built from a payload.
    type Error: std::error::Error;

    /// Returns the durable records of the vote journal.
    fn records(&self) -> Vec<Self::Record>;
    /// Returns a token that states how much of the vote journal has been synced to disk.
    fn proof(&self) -> Durable;
    /// Appends a batch of records to the vote journal. The records are durable only after
    /// [`Node::sync_votes`].
    fn write(&mut self, frame: Frame<Self::Record>);
    /// Syncs the vote journal, and returns the proof that the written frames are durable.
    fn sync_votes(&mut self) -> Durable;
    /// Drops the unsynced vote journal records, as the operating system may do after a failed sync. A correct
    /// node stops after such a failure, so this matters only under the deliberate bug `gen-4-retry-fsync`,
    /// which keeps it running.
    fn lose_unsynced_votes(&mut self);

    /// Returns the summary of the block log that the protocol reads when it starts in this committee's epoch.
    fn history(&self, committee: &Committee) -> History;
    /// Returns the height of the tip.
    fn length(&self) -> u64;
    /// Returns the hash of the block at `height`.
    fn hash_at(&self, height: u64) -> Option<BlockHash>;
    /// If the block at `height` ends its epoch, returns each member's incarnation (rejoin count) in the next
    /// epoch.
    fn epoch_end(&self, _height: u64) -> Option<Vec<u32>> {
        None
    }
    /// Builds and writes the payload's block, which is durable only after [`Node::sync_blocks`].
    ///
    /// # Errors
    /// Returns the reason why no block can be built from the payload.
    fn append(&mut self, body: &Bytes) -> Result<BlockHash, Self::Error>;
    /// Makes all blocks durable.
    fn sync_blocks(&mut self);
    /// Stores a finality certificate, unless a newer one is known. The write is not synced, so a power cut
    /// may lose it.
    fn store_certificate(&mut self, certificate: Certificate);
    /// Returns the durable blocks from `height` onwards, for nodes that are catching up.
    fn blocks_from(&self, height: u64) -> Vec<Bytes>;
    /// Writes blocks from another node if they extend the tip up to the block `goal`. Returns whether the
    /// blocks were written.
    fn install(&mut self, blocks: &[Bytes], goal: BlockHash) -> bool;

    /// Cuts the power and restores it. Unsynced data is lost, completely or in part.
    fn power_cut(&mut self, random: &mut Random);
    /// Returns a copy of the node as it would be after a power failure at this moment.
    fn after_power_cut(&self, random: &mut Random) -> Self;
    /// Empties the vote journal durably, either to simulate its loss (S-B11) or because a new epoch begins.
    /// No write may be in progress.
    fn forget_votes(&mut self);
    /// Empties the disk (S-C4). Called after a power cut.
    fn wipe(&mut self);

    /// Adds a client's transaction to the mempool.
    fn hear(&mut self, transaction: &Self::Transaction, now: Time);
    /// Whether the transaction was executed, or can never be executed.
    fn is_over(&self, transaction: &Self::Transaction) -> bool;
    /// Returns a summary of the pending transactions.
    fn waiting(&mut self) -> Waiting;
    /// Returns since when the next sender in the mempool's queue has been waiting to be served. Called after
    /// each change of the mempool.
    fn turn_since(&mut self, _now: Time) -> Option<Time> {
        self.waiting().oldest_since
    }
    /// Returns the next transaction in the mempool's queue, which is forwarded to the leader when it is
    /// overdue.
    fn urge_with(&mut self) -> Option<Self::Transaction> {
        None
    }
    /// Handles an overdue transaction that a member has forwarded to this leader.
    fn urged(&mut self, _member: MemberIndex, transaction: &Self::Transaction, now: Time) {
        self.hear(transaction, now);
    }
    /// Builds a payload without transactions.
    fn empty_payload(&self, _wanted: Wanted) -> Option<Payload> {
        None
    }
    /// Builds a payload from the mempool.
    fn assemble(&mut self, wanted: Wanted) -> Option<Payload>;
    /// Releases the transactions of an abandoned payload, so that another payload can include them.
    fn abandoned(&mut self, digest: B256);

    /// Returns the transactions of all this node's undecided proposals to the mempool, because the epoch has
    /// ended.
    fn give_up_offers(&mut self);

    /// Returns a violation that the node's own invariant checks have found since the last call (A2, A4, A5,
    /// A12, A14).
    fn complaint(&mut self) -> Option<Complaint>;
    /// Returns the names of noteworthy situations that have occurred on this node since the last call. The
    /// simulator counts them to check its own test coverage (A15).
    fn happened(&mut self) -> Vec<&'static str>;
}
