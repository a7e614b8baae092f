//! Defines the interface between the proof-of-work simulator and a node's storage: a ledger and its block
//! log, which can lose power.
//!
//! The model in this module is enough to check the consensus protocol. It uses real blocks, its state root is
//! a hash chain, and its log is a list whose unsynced tail may be lost. The `testnet` crate implements the
//! same trait with the real ledger and the real log on simulated disks.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::rc::Rc;

use alloy_primitives::{Address, B256, Bloom, Bytes};
use synod_types::block::{FORMAT_VERSION, HEADER_VERSION, transactions_root};
use synod_types::codec::DecodeError;
use synod_types::hash::sha256;
use synod_types::{Block, BlockHash, Commitment, Gas, Header, Height, UnixMillis};

use synod_consensus_core::pow::History;
use synod_consensus_core::pow::chain_position;
use synod_consensus_core::random::Random;
use synod_consensus_core::time::Time;

/// The parameters from which a simulated miner's ledger assembles a new block.
#[derive(Debug, Clone, Copy)]
pub struct Template {
    /// The hash of the parent block, which must be the executed tip.
    pub parent: BlockHash,
    /// The new block's height.
    pub height: Height,
    /// The compact target for the new block's header.
    pub bits: u32,
    /// The block's time.
    pub time: UnixMillis,
    /// The address that gets the reward.
    pub recipient: Address,
}

/// The health of a simulated node's disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DiskState {
    /// Writes and syncs succeed.
    #[default]
    Good,
    /// The disk is full, so writes store only part of their data (S-D4).
    Full,
    /// The next sync fails. Any part of the written bytes may have reached the disk (S-D3).
    Failing,
}

/// The reason why a sync failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SyncError {
    /// The disk is full. The data stays in memory, and can be written once there is space.
    Full,
    /// A write or a sync failed: the process must end (GEN-4).
    Failed,
}

/// An invariant violation found by a ledger's own checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Complaint {
    /// The ID of the violated invariant, such as `A2`.
    pub oracle: &'static str,
    /// A description of the violation.
    pub message: String,
}

/// A simulated proof-of-work node's ledger and block storage, with hooks for injecting disk faults.
pub trait Ledger {
    /// The reason why a block cannot be executed or reverted.
    type Error: Error;

    /// True if the ledger simulates clients. If so, [`Ledger::client`] is called periodically.
    const HAS_CLIENTS: bool = false;
    /// True if the ledger's disk can simulate bit rot. If so, [`Ledger::rot`] is called occasionally.
    const ROTS: bool = false;

    /// Returns the headers of the stored chain and of reverted blocks, from which the consensus protocol
    /// rebuilds its block tree at startup.
    fn history(&self) -> History;
    /// Assembles a block on the executed tip; `None` if the template has another parent.
    fn assemble(&mut self, template: &Template) -> Option<Block>;
    /// Executes a block on the tip and writes it. The block is durable only after `sync`.
    ///
    /// # Errors
    /// Returns the reason why the block is invalid.
    fn execute(&mut self, block_hash: BlockHash, body: &Bytes) -> Result<(), Self::Error>;
    /// Reverts all executed blocks above the block `to`, and records the rewind in the log.
    ///
    /// # Errors
    /// Fails if `to` is not on the executed chain.
    fn rewind(&mut self, to: BlockHash) -> Result<(), Self::Error>;
    /// Makes all writes durable.
    ///
    /// # Errors
    /// Returns a [`SyncError`] if the disk is full or failing. The sync may be retried after
    /// [`SyncError::Full`].
    fn sync(&mut self) -> Result<(), SyncError>;
    /// Reads a block that was once appended, even if it was undone since.
    fn load(&self, block_hash: BlockHash) -> Option<Bytes>;
    /// Cuts the power and restores it. Unsynced data is lost, completely or in part.
    fn power_cut(&mut self, random: &mut Random);
    /// Returns the hash of the last executed block.
    fn tip(&self) -> BlockHash;
    /// Makes the simulated disk healthy, full or failing. A power cut resets it to healthy.
    fn set_disk(&mut self, disk: DiskState);
    /// Saves a backup image of the durable data, replacing any earlier image.
    fn keep_image(&mut self);
    /// Restores the backup image (S-C5), or empties the disk if there is no image (S-C4). Called after a
    /// power failure.
    fn restore_image(&mut self);
    /// Deletes the backup image.
    fn drop_image(&mut self);

    /// Simulates bit rot after a power cut: flips one bit on the disk, and reopens the ledger (S-D5). The
    /// ledger must detect any damage, and continue with the intact data or with an empty chain. Returns
    /// whether data was lost.
    fn rot(&mut self, _random: &mut Random) -> bool {
        false
    }

    /// Simulates a client that reads its account from this ledger and submits its next transaction.
    fn client(&mut self, _now: Time, _wall: UnixMillis, _random: &mut Random) {}
    /// Returns the submission time of the oldest transaction that this ledger has not executed.
    fn waits_since(&self) -> Option<Time> {
        None
    }
    /// Returns a violation that the ledger's own invariant checks have found since the last call.
    fn complaint(&mut self) -> Option<Complaint> {
        None
    }
    /// Returns the names of noteworthy situations that have occurred in this ledger since the last call. The
    /// simulator counts them to check its own test coverage (A15).
    fn happened(&mut self) -> Vec<&'static str> {
        Vec::new()
    }
}

/// A cache of decoded and validated blocks, shared by all simulated nodes so that each block is processed
/// only once.
#[derive(Default)]
pub struct Archive {
    blocks: BTreeMap<BlockHash, Archived>,
}

struct Archived {
    block: Block,
    bytes: Bytes,
    /// True if the block is a valid child of its parent.
    is_valid: bool,
}

/// A handle to the cache of decoded blocks that all model ledgers of a run share.
pub type SharedArchive = Rc<RefCell<Archive>>;

#[derive(Debug, Clone, Copy)]
enum Entry {
    Append(BlockHash),
    Rewind(BlockHash),
}

/// A simplified in-memory ledger and block log for proof-of-work simulations.
pub struct ModelLedger {
    archive: SharedArchive,
    genesis: Header,
    /// The transactions root of an empty block. Every block of this simplified ledger has it, because none
    /// contains transactions.
    no_transactions: B256,
    log: Vec<Entry>,
    synced: usize,
    /// The first log entry that a failed sync lost, even if a later sync reported success.
    lost: Option<usize>,
    disk: DiskState,
    image: Vec<Entry>,
    /// Executed blocks above the genesis block.
    chain: Vec<BlockHash>,
}

/// The fixed state root that the simplified ledger assigns to the genesis block.
const FIRST_ROOT: B256 = B256::repeat_byte(7);

impl ModelLedger {
    /// Creates a ledger with an empty block log.
    pub fn new(genesis: Header, archive: SharedArchive) -> Self {
        let no_transactions = transactions_root(&[]);
        Self {
            archive,
            genesis,
            no_transactions,
            log: Vec::new(),
            synced: 0,
            lost: None,
            disk: DiskState::Good,
            image: Vec::new(),
            chain: Vec::new(),
        }
    }

    fn root(archive: &Archive, hash: BlockHash) -> B256 {
        archive.blocks.get(&hash).map_or(FIRST_ROOT, |archived| archived.block.commitment.state_root)
    }

    fn next_root(parent: B256, height: Height, recipient: Address) -> B256 {
        sha256(&[b"model", parent.as_slice(), &height.0.to_be_bytes(), recipient.as_slice()])
    }

    fn replay(&mut self) {
        self.chain.clear();
        for entry in &self.log {
            match entry {
                Entry::Append(hash) => self.chain.push(*hash),
                Entry::Rewind(to) => {
                    let kept = self.chain.iter().position(|hash| hash == to).map_or(0, |at| at + 1);
                    self.chain.truncate(kept);
                }
            }
        }
    }
}

/// The reason why a [`ModelLedger`] cannot execute or revert a block.
#[derive(Debug, thiserror::Error)]
pub enum ModelError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("the block's state root is not that of its execution")]
    WrongStateRoot,
    #[error("block {0} is not on the chain")]
    NotOnChain(BlockHash),
}

impl Ledger for ModelLedger {
    type Error = ModelError;

    fn history(&self) -> History {
        let archive = self.archive.borrow();
        let header = |hash: &BlockHash| archive.blocks[hash].block.header;
        let undone = self.log.iter().filter_map(|entry| match entry {
            Entry::Append(hash) if !self.chain.contains(hash) => Some(header(hash)),
            _ => None,
        });
        History { chain: self.chain.iter().map(header).collect(), undone: undone.collect() }
    }

    fn assemble(&mut self, template: &Template) -> Option<Block> {
        if self.tip() != template.parent {
            return None;
        }
        let root = Self::root(&self.archive.borrow(), template.parent);
        let commitment = Commitment {
            format: FORMAT_VERSION,
            position: chain_position(template.height.0),
            height: template.height,
            millis: (template.time.0 % 1000) as u16,
            transactions_root: self.no_transactions,
            state_root: Self::next_root(root, template.height, template.recipient),
            receipts_root: B256::ZERO,
            logs_bloom: Bloom::ZERO,
            gas_used: Gas(0),
            gas_limit: Gas(0),
            base_fee: 0,
            proposer: template.recipient,
            fee_recipient: template.recipient,
            next_committee: B256::ZERO,
            extra_nonce: 0,
        };
        let header = Header {
            version: HEADER_VERSION,
            parent: template.parent,
            commitment: commitment.digest(),
            time: template.time.seconds() as u32,
            bits: template.bits,
            nonce: 0,
        };
        Some(Block { header, commitment, transactions: Vec::new() })
    }

    fn execute(&mut self, block_hash: BlockHash, body: &Bytes) -> Result<(), Self::Error> {
        let mut archive = self.archive.borrow_mut();
        if !archive.blocks.contains_key(&block_hash) {
            let block = Block::from_bytes(body)?;
            let above = Self::root(&archive, block.header.parent);
            let commitment = &block.commitment;
            let expected = Self::next_root(above, commitment.height, commitment.fee_recipient);
            let is_valid = commitment.state_root == expected && block.check_body().is_ok();
            archive.blocks.insert(block_hash, Archived { block, bytes: body.clone(), is_valid });
        }
        let archived = &archive.blocks[&block_hash];
        let height = self.chain.len() as u64 + 1;
        assert_eq!(archived.block.header.parent, self.tip(), "a block is appended to its parent");
        if !archived.is_valid || archived.block.commitment.height.0 != height {
            return Err(ModelError::WrongStateRoot);
        }
        drop(archive);
        self.log.push(Entry::Append(block_hash));
        self.chain.push(block_hash);
        Ok(())
    }

    fn rewind(&mut self, to: BlockHash) -> Result<(), Self::Error> {
        let is_genesis = to == self.genesis.hash();
        let Some(kept) =
            self.chain.iter().rposition(|hash| *hash == to).map(|at| at + 1).or(is_genesis.then_some(0))
        else {
            return Err(ModelError::NotOnChain(to));
        };
        self.log.push(Entry::Rewind(to));
        self.chain.truncate(kept);
        Ok(())
    }

    fn sync(&mut self) -> Result<(), SyncError> {
        match self.disk {
            DiskState::Full => return Err(SyncError::Full),
            DiskState::Failing => {
                self.disk = DiskState::Good;
                self.lost.get_or_insert(self.synced);
                return Err(SyncError::Failed);
            }
            DiskState::Good => self.synced = self.log.len(),
        }
        Ok(())
    }

    fn load(&self, block_hash: BlockHash) -> Option<Bytes> {
        let is_logged =
            self.log.iter().any(|entry| matches!(entry, Entry::Append(hash) if *hash == block_hash));
        is_logged.then(|| self.archive.borrow().blocks[&block_hash].bytes.clone())
    }

    /// Simulates a power failure. Only a prefix of the unsynced log entries survives. This matches the real
    /// block log, where each entry is chained to the previous one, so that recovery stops at the first gap.
    fn power_cut(&mut self, random: &mut Random) {
        let safe = self.lost.take().map_or(self.synced, |lost| self.synced.min(lost));
        let unsafe_entries = (self.log.len() - safe) as u64;
        let kept = if random.chance(800_000) { 0 } else { random.below(unsafe_entries + 1) };
        self.log.truncate(safe + kept as usize);
        self.synced = self.log.len();
        self.disk = DiskState::Good;
        self.replay();
    }

    fn set_disk(&mut self, disk: DiskState) {
        self.disk = disk;
    }

    fn keep_image(&mut self) {
        self.image = self.log[..self.synced].to_vec();
    }

    fn restore_image(&mut self) {
        self.log.clone_from(&self.image);
        self.synced = self.log.len();
        self.replay();
    }

    fn drop_image(&mut self) {
        self.image.clear();
    }

    fn tip(&self) -> BlockHash {
        self.chain.last().copied().unwrap_or_else(|| self.genesis.hash())
    }
}
