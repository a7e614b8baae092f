//! The interface between a committee's simulation and its members' nodes. It covers the rules of the chain,
//! and each member's block log, journal of votes, ledger and pool. A node can lose power.
//!
//! The model ([`super::model`]) is enough to check the ordering. The crate `testnet` implements the same
//! traits with the real ledger and the real logs on simulated disks.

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

/// The chain of one run, with everything that its nodes share: the rules, the clients, and the second
/// bookkeeping that checks the ledgers.
pub trait Chain: Sized {
    /// One member's node.
    type Node: Node<Transaction = Self::Transaction, Record = <Self::Ordering as Protocol>::Record>;
    /// The protocol that orders its transactions.
    type Ordering: Simulated;
    /// A client's signed transaction.
    type Transaction: Clone + Ord + Debug;
    /// A transaction's approximate size. The limits on bytes are computed from it, so that runs reach them.
    const TRANSACTION_BYTES: usize;

    /// A new chain of these members.
    fn begin(members: &[PublicKey]) -> Self;
    /// The chain's id in every signed message.
    fn genesis(&self) -> B256;
    /// The checks that a payload must pass before a member votes for it.
    fn validity(&self) -> Arc<dyn Validity>;
    /// A node with an empty disk. The seed determines everything random in it.
    fn open(&self, seed: u64) -> Self::Node;
    /// A client's next transaction, if it has one. The client may read its account from one of the running
    /// nodes.
    fn wish(&mut self, running: &[&Self::Node], now: Time, random: &mut Random) -> Option<Self::Transaction>;
    /// The transaction that readmits a member after it lost its disk. It ends the epoch, and the member
    /// returns in the next one under this incarnation. `None` if the chain's committee never changes.
    fn rejoin(
        &mut self,
        _member: MemberIndex,
        _epoch: Epoch,
        _incarnation: u32,
    ) -> Option<Self::Transaction> {
        None
    }
    /// A different valid payload, for a lying primary that sends two proposals.
    fn double(payload: &Payload) -> Payload;
}

/// The inputs and limits of a new payload.
#[derive(Debug, Clone, Copy)]
pub struct Wanted {
    /// The node's wall clock.
    pub wall: UnixMillis,
    /// Distinguishes payloads that are otherwise equal, such as two made at the same time.
    pub salt: u64,
    /// The maximum size in bytes.
    pub max_bytes: usize,
    /// The maximum number of transactions.
    pub max_transactions: usize,
    /// Whether to leave out one client's transactions (S-B10).
    pub censors: bool,
}

/// The pending transactions in a node's pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Waiting {
    /// The arrival time of the oldest transaction that a block could include now.
    pub oldest_since: Option<Time>,
    /// The size of the pending transactions that are in no payload of this node, in bytes.
    pub bytes: u64,
}

/// One member's node, without its ordering protocol.
pub trait Node: Sized {
    /// A client's signed transaction.
    type Transaction;
    /// A record in the journal.
    type Record;

    /// The records that the journal kept.
    fn records(&self) -> Vec<Self::Record>;
    /// The journal's proof of its last durable frame.
    fn proof(&self) -> Durable;
    /// Writes a frame; it is durable only after [`Node::sync_votes`].
    fn write(&mut self, frame: Frame<Self::Record>);
    /// Makes the frame durable.
    fn sync_votes(&mut self) -> Durable;
    /// Drops the unsynced frames, as the operating system may do after a failed sync. The process must end
    /// then, but the deliberate bug `gen-4-retry-fsync` lets it continue.
    fn lose_unsynced_votes(&mut self);

    /// The block log's state, as a start in this committee's epoch reads it.
    fn history(&self, committee: &Committee) -> History;
    /// The tip's height.
    fn length(&self) -> u64;
    /// The block at a height.
    fn hash_at(&self, height: u64) -> Option<BlockHash>;
    /// The members' incarnations in the next epoch, if the block at this height ends its epoch.
    fn epoch_end(&self, _height: u64) -> Option<Vec<u32>> {
        None
    }
    /// Builds the payload's block and writes it; it is durable only after [`Node::sync_blocks`].
    ///
    /// # Errors
    /// The reason why the payload makes no block.
    fn append(&mut self, body: &Bytes) -> Result<BlockHash, String>;
    /// Makes all blocks durable.
    fn sync_blocks(&mut self);
    /// Keeps a certificate, unless a newer one is known. It need not survive a power cut.
    fn store_certificate(&mut self, certificate: Certificate);
    /// The durable blocks from this height on, for nodes that catch up.
    fn blocks_from(&self, height: u64) -> Vec<Bytes>;
    /// Writes another node's blocks if they lead from the tip to this hash. Returns whether they do.
    fn install(&mut self, blocks: &[Bytes], goal: BlockHash) -> bool;

    /// Cuts the power and restores it. Unsynced data is lost, completely or in part.
    fn power_cut(&mut self, random: &mut Random);
    /// The node's state after a power cut at this moment.
    fn after_power_cut(&self, random: &mut Random) -> Self;
    /// Empties the journal of votes, durably: either it was lost (S-B11), or a new epoch begins. No write may
    /// be in progress.
    fn forget_votes(&mut self);
    /// Empties the disk (S-C4). Called after a power cut.
    fn wipe(&mut self);

    /// Adds a client's transaction to the pool.
    fn hear(&mut self, transaction: &Self::Transaction, now: Time);
    /// Whether the transaction was executed, or can never be executed.
    fn is_over(&self, transaction: &Self::Transaction) -> bool;
    /// Sums up the pending transactions.
    fn waiting(&mut self) -> Waiting;
    /// Since when the first sender in line waits for its turn. It is asked after each change of the pool.
    fn turn_since(&mut self, _now: Time) -> Option<Time> {
        self.waiting().oldest_since
    }
    /// The transaction whose turn it is, to urge the leader with.
    fn urge_with(&mut self) -> Option<Self::Transaction> {
        None
    }
    /// Takes the transaction that a member urges this leader with.
    fn urged(&mut self, _member: MemberIndex, transaction: &Self::Transaction, now: Time) {
        self.hear(transaction, now);
    }
    /// Builds a payload without transactions.
    fn empty_payload(&self, _wanted: Wanted) -> Option<Payload> {
        None
    }
    /// Builds a payload from the pool.
    fn assemble(&mut self, wanted: Wanted) -> Option<Payload>;
    /// Releases the transactions of an abandoned payload, so that another payload can include them.
    fn abandoned(&mut self, digest: B256);

    /// Releases the transactions of all this node's payloads, because the epoch has ended.
    fn give_up_offers(&mut self);

    /// A violation that the node's own oracles found since the last call (A2, A4, A5, A12, A14).
    fn complaint(&mut self) -> Option<Complaint>;
    /// The named events since the last call (A15).
    fn happened(&mut self) -> Vec<&'static str>;
}
