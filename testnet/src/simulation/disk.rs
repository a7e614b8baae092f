//! One node's block log on a simulated disk, which can lose power during a write, fill up, suffer bit rot, or
//! be replaced.
//!
//! This module checks the strongest form of durability (A5). Everything that a commit made durable must be
//! read back byte for byte after every boot, unless the disk is replaced by an older copy. A flipped bit must
//! be either detected or harmless, and corrupt data must never be served.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_consensus_core::random::Random;
use synod_ledger::LoggedHistory;
use synod_ledger::block_log::HistoryError;
use synod_log::blocks::{BlockLog, BlockLogError, OpenedBlocks};
use synod_log::disk::{Choices, Disk, Faults, Image, PowerCut, SimDisk};
use synod_log::{LogError, LogOptions, Salt};
use synod_node::driver::{DiskRecords, SharedBlocks};
use synod_sim::{Complaint, DiskState, SyncError};
use synod_types::{Block, BlockHash, Genesis};

use super::reference_ledger::violation;

/// The size of a log segment file, in bytes. It is small so that a simulation fills several segments, but
/// large enough for one commit of sixteen full blocks.
const SEGMENT_BYTES: u32 = 128 * 1024;
/// The number of zero bytes written per step when the next log segment is preallocated.
const STEP_BYTES: u32 = 16 * 1024;
/// The number of consecutive writes that are cut short when the simulator imitates a full disk.
const SHORT_WRITES: u64 = 400;
/// The block log's directory on the simulated disk.
const FOLDER: &str = "blocks";

/// The block log on a simulated disk.
pub(super) type Blocks = SharedBlocks<SimDisk>;

/// The vote journal on a simulated disk.
pub(super) type Votes<R> = DiskRecords<SimDisk, R>;

/// A simulated node's disks, and a record of what must be durable on them.
pub(super) struct Storage {
    disk: SimDisk,
    /// The simulated disk that holds the ledger's state database (index). A power cut affects both this disk
    /// and the block log's disk, but only the block log's disk is ever replaced or restored from a backup.
    /// This tests recovery from a database that is behind the log, ahead of it, or on another branch of the
    /// chain.
    pub(super) index: SimDisk,
    choices: Choices,
    boots: u64,
    image: Option<(Image, Committed)>,
    committed: Committed,
    /// The blocks written since the last commit.
    staged: Vec<Block>,
    has_staged: bool,
}

/// The blocks that the block log has reported as durable, and that must therefore survive a crash. Each is
/// stored with the sequence number of the commit that wrote it.
#[derive(Debug, Clone, Default)]
struct Committed {
    blocks: BTreeMap<BlockHash, (u64, Block)>,
    commits: u64,
}

/// An error from opening a log, with its message.
pub(super) struct Refused(pub(super) String);

impl Storage {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            disk: SimDisk::new(seed),
            index: SimDisk::new(seed),
            choices: Choices::new(seed),
            boots: 0,
            image: None,
            committed: Committed::default(),
            staged: Vec::new(),
            has_staged: false,
        }
    }

    /// Returns a new random salt, which the block log and the vote journal need each time they are opened. It
    /// is derived from the node's boot count and the simulation's seed.
    fn salt(&mut self) -> Salt {
        let mut salt = [0; 16];
        salt[..8].copy_from_slice(&self.boots.to_be_bytes());
        salt[8..].copy_from_slice(&self.choices.bits().to_be_bytes());
        Salt(salt)
    }

    /// Opens the block log, as a node does at startup.
    pub(super) fn open_block_log(&mut self, genesis: &Genesis) -> Result<Blocks, Refused> {
        self.boots += 1;
        let salt = self.salt();
        let options =
            LogOptions { segment_bytes: SEGMENT_BYTES, step_bytes: STEP_BYTES, ..LogOptions::blocks(salt) };
        match BlockLog::open(self.disk.folder(FOLDER), options) {
            Ok(OpenedBlocks::Whole(log, _)) => Ok(Blocks::new(LoggedHistory::new(log, genesis))),
            Ok(OpenedBlocks::Damaged(damaged)) => Err(Refused(format!("damaged: {:?}", damaged.lost()))),
            Err(error) => Err(Refused(error.to_string())),
        }
    }

    /// Opens the vote journal, as a node does at startup.
    pub(super) fn open_vote_journal<R>(&mut self, name: &str) -> Result<(Votes<R>, Vec<R>), Refused>
    where
        R: Serialize + DeserializeOwned,
    {
        let salt = self.salt();
        let options =
            LogOptions { segment_bytes: SEGMENT_BYTES, step_bytes: STEP_BYTES, ..LogOptions::votes(salt) };
        let opened = DiskRecords::open(self.disk.folder(name), options, |records| records);
        opened.map_err(|error| Refused(error.to_string()))
    }

    /// Schedules a power failure within the next few disk operations.
    pub(super) fn schedule_power_failure(&mut self, random: &mut Random) {
        let last = self.disk.operations() + random.below(4);
        self.disk.set_faults(Faults { power_off_after: Some(last), ..Faults::default() });
    }

    /// Returns a copy of this storage that contains only the currently durable data.
    pub(super) fn durable_copy(&self, seed: u64) -> Self {
        let copy = Self { committed: self.committed.clone(), boots: self.boots, ..Self::new(seed) };
        copy.disk.restore(&self.disk.image());
        copy
    }

    /// Records that a block was written but not yet committed.
    pub(super) fn record_written_block(&mut self, block: Block) {
        self.staged.push(block);
        self.has_staged = true;
    }

    /// Records that a rewind of the chain was written but not yet committed.
    pub(super) fn record_written_rewind(&mut self) {
        self.has_staged = true;
    }

    /// Records the result of committing the block log to disk. After an I/O error other than a full disk, the
    /// log must refuse all further commits. This is checked by retrying with `again`, and a successful retry
    /// is reported as a violation.
    pub(super) fn record_commit_result(
        &mut self,
        result: Result<(), HistoryError>,
        again: impl FnOnce() -> Result<(), HistoryError>,
    ) -> Result<Result<(), SyncError>, Complaint> {
        match result {
            Ok(()) => {
                if std::mem::take(&mut self.has_staged) {
                    self.committed.commits += 1;
                }
                let commit = self.committed.commits;
                let staged = self.staged.drain(..).map(|block| (block.hash(), (commit, block)));
                self.committed.blocks.extend(staged);
                Ok(Ok(()))
            }
            Err(HistoryError::Log(BlockLogError::Log(LogError::Disk(error)))) if error.is_no_space() => {
                Ok(Err(SyncError::Full))
            }
            Err(error) if again().is_ok() => {
                Err(violation("A5", format!("the log went on after a failed write or sync: {error}")))
            }
            Err(_) => Ok(Err(SyncError::Failed)),
        }
    }

    pub(super) fn set_state(&mut self, state: DiskState) {
        let mut faults = Faults::default();
        match state {
            DiskState::Good => {}
            DiskState::Full if self.choices.once_in(2) => faults.capacity_bytes = Some(0),
            DiskState::Full => {
                let writes = self.disk.writes();
                faults.short_writes = (writes + 1..=writes + SHORT_WRITES).collect();
            }
            DiskState::Failing if self.choices.once_in(2) => {
                faults.failing_writes = BTreeSet::from([self.disk.writes() + 1]);
            }
            DiskState::Failing => faults.failing_syncs = BTreeSet::from([self.disk.syncs() + 1]),
        }
        self.disk.set_faults(faults);
    }

    /// Randomly schedules a power failure during the next commit, if there are uncommitted writes. Returns
    /// true if a failure was scheduled.
    pub(super) fn maybe_fail_next_commit(&mut self, random: &mut Random) -> bool {
        let fails = self.has_staged && random.chance(600_000);
        if fails {
            self.schedule_power_failure(random);
        }
        fails
    }

    /// Simulates either a power cut or a killed process. A killed process loses no writes.
    pub(super) fn simulate_crash(&mut self, random: &mut Random) {
        match random.below(6) {
            0 => self.disk.kill(),
            1 => self.disk.power_cut(PowerCut::LoseUnsynced, &mut self.choices),
            2 => self.disk.power_cut(PowerCut::KeepUnsynced, &mut self.choices),
            _ => self.disk.power_cut(PowerCut::Tear, &mut self.choices),
        }
        self.disk.set_faults(Faults::default());
        self.index.power_cut(PowerCut::Tear, &mut Choices::new(self.boots));
    }

    /// Checks after a simulated restart that every block that was committed to disk is still present.
    /// Uncommitted blocks are allowed to survive too.
    pub(super) fn check_committed_blocks_survive(&mut self, blocks: &Blocks) -> Result<(), Complaint> {
        self.check_commits(blocks, u64::MAX)?;
        let commit = self.committed.commits + 1;
        self.has_staged = false;
        for block in std::mem::take(&mut self.staged) {
            if read(blocks, block.hash())?.is_some() {
                self.committed.commits = commit;
                self.committed.blocks.entry(block.hash()).or_insert((commit, block));
            }
        }
        Ok(())
    }

    /// Checks that the blocks of all commits before `end` are read back unchanged.
    fn check_commits(&self, blocks: &Blocks, end: u64) -> Result<(), Complaint> {
        for (hash, (_, block)) in self.committed.blocks.iter().filter(|(_, (commit, _))| *commit < end) {
            match read(blocks, *hash)? {
                Some(found) if found == *block => {}
                Some(_) => return Err(violation("A14", format!("block {hash} is read back as another"))),
                None => return Err(violation("A5", format!("block {hash} was durable, and is gone"))),
            }
        }
        Ok(())
    }

    pub(super) fn save_image(&mut self) {
        self.image = Some((self.disk.image(), self.committed.clone()));
    }

    pub(super) fn drop_image(&mut self) {
        self.image = None;
    }

    /// Replaces the disk with its saved image, or with an empty disk if there is no image.
    pub(super) fn restore_image(&mut self) {
        self.staged.clear();
        self.has_staged = false;
        match &self.image {
            Some((image, committed)) => {
                self.disk.restore(image);
                self.committed.clone_from(committed);
            }
            None => {
                self.disk = SimDisk::new(self.choices.bits());
                self.committed = Committed::default();
            }
        }
    }

    /// Flips one bit of the block log while the node is down, to simulate disk corruption. Returns false if
    /// there was no data to corrupt.
    pub(super) fn flip_random_bit(&mut self, random: &mut Random) -> bool {
        let folder = self.disk.folder(FOLDER);
        let names = folder.list().unwrap_or_default();
        for _ in 0..256 {
            let Some(name) = random.pick(&names) else { return false };
            let bytes = folder.bytes(name).unwrap_or_default();
            let at = random.below(bytes.len() as u64);
            if bytes.get(at as usize).is_some_and(|byte| *byte != 0) {
                return folder.flip(name, at, 1 << random.below(8));
            }
        }
        false
    }

    /// Checks the contents of a block log that opened successfully although one of its bits was flipped. Only
    /// the last commit may be missing, because the log cannot tell damage there from a torn write, and
    /// discards it. Returns true if that commit was lost.
    pub(super) fn check_after_bit_flip(&mut self, blocks: &Blocks) -> Result<bool, Complaint> {
        self.check_commits(blocks, self.committed.commits)?;
        let last = self.committed.commits;
        let newest = self.committed.blocks.iter().filter(|(_, (commit, _))| *commit == last);
        let mut gone = Vec::new();
        for (hash, (_, block)) in newest {
            match read(blocks, *hash)? {
                Some(found) if found == *block => {}
                Some(_) => return Err(violation("A14", format!("block {hash} is read back as another"))),
                None => gone.push(*hash),
            }
        }
        gone.iter().for_each(|hash| drop(self.committed.blocks.remove(hash)));
        Ok(!gone.is_empty())
    }
}

fn read(blocks: &Blocks, hash: BlockHash) -> Result<Option<Block>, Complaint> {
    blocks.any_block(hash).map_err(|error| violation("A5", format!("block {hash} cannot be read: {error}")))
}
