//! Defines an honest node of the proof-of-work simulation: a replica with its ledger, journal, clock and
//! miner.

use std::collections::VecDeque;

use synod_types::{Block, BlockHash, Position, UnixMillis};

use crate::journal::ModelJournal;
use crate::ledger::Ledger;
use synod_consensus_core::pow::{Config, ProofOfWork, Record};
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::random::Random;
use synod_consensus_core::replica::Replica;
use synod_consensus_core::time::Time;
use synod_consensus_core::{Durable, Input};

/// A simulated wall clock with an offset and a drift.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Clock {
    /// The clock's offset from true time, in milliseconds.
    pub(super) offset_ms: i64,
    /// The clock's drift, in microseconds gained per second.
    pub(super) drift_ppm: i64,
}

impl Clock {
    /// Returns the time that the clock shows at virtual time `now`. `epoch_ms` is the true time at virtual
    /// time 0.
    pub(super) fn wall(&self, epoch_ms: u64, now: Time) -> UnixMillis {
        let elapsed = (now.0 / 1000) as i64;
        let shown = epoch_ms as i64 + elapsed + elapsed * self.drift_ppm / 1_000_000 + self.offset_ms;
        UnixMillis(shown.max(0) as u64)
    }
}

/// A block that is being mined.
pub(super) struct Search {
    /// The block template that is being mined.
    pub(super) block: Block,
    /// The next nonce to try.
    pub(super) nonce: u32,
}

/// A block that the log has written but not yet synced.
pub(super) type Written = (Position, BlockHash);

/// A simulated honest proof-of-work node.
pub(super) struct Node<L> {
    /// The running replica, or `None` while the node is down.
    pub(super) replica: Option<Replica<ProofOfWork>>,
    /// The node's ledger and block log.
    pub(super) ledger: L,
    /// The node's journal, which records invalid blocks.
    pub(super) journal: ModelJournal<Record>,
    /// The node's wall clock.
    pub(super) clock: Clock,
    /// A counter that increases whenever the simulated node crashes. Scheduled events carry it, so that
    /// events from before a restart are ignored.
    pub(super) run: u32,
    /// The time of the node's next scheduled wake-up.
    pub(super) wake: Option<Time>,
    /// The time at which the node's current pause ends.
    pub(super) paused_until: Time,
    /// The hash rate, in hashes per thousand seconds.
    pub(super) power: u64,
    /// The block that the node's miner is working on.
    pub(super) search: Option<Search>,
    /// The sequence number of the current nonce search. Mining events of earlier searches are ignored.
    pub(super) search_number: u64,
    /// The most recently assembled block template.
    pub(super) template: Option<Block>,
    /// The blocks that are appended but not yet durable.
    pub(super) written: VecDeque<Written>,
    /// The number of blocks in `written` that the running sync covers, or `None` if no sync is running.
    pub(super) syncing: Option<usize>,
    /// Microseconds that a sync takes.
    pub(super) sync_us: u64,
    /// The heaviest block that the node has announced.
    pub(super) heaviest_announced: Option<BlockHash>,
    /// The highest height that the node has reported as settled (deep enough to be considered safe) and has
    /// not reverted since.
    pub(super) settled: u64,
    /// True if the node has reverted blocks that it had reported as settled (deep enough to be safe), and has
    /// not yet emitted the required warning event.
    pub(super) owes_event: bool,
    /// The last block that the node reported as invalid.
    pub(super) invalid_block: Option<BlockHash>,
    /// The most side headers that the node has needed at once, for branches with at least its tip's work.
    pub(super) peak_heavy_headers: usize,
    /// True if the node's disk is full.
    pub(super) is_full: bool,
    /// True if a backup image of the node's disk exists, to be restored later.
    pub(super) has_image: bool,
    /// The height of the node's tip when its disk was wiped.
    pub(super) wiped_at: Option<u64>,
    /// The peers to which the node connects.
    pub(super) peers: Vec<Peer>,
}

impl<L: Ledger> Node<L> {
    /// Creates a node that has not been started yet.
    pub(super) fn new(ledger: L, power: u64, sync_us: u64, peers: Vec<Peer>) -> Self {
        Self {
            replica: None,
            ledger,
            journal: ModelJournal::default(),
            clock: Clock::default(),
            run: 0,
            wake: None,
            paused_until: Time(0),
            power,
            search: None,
            search_number: 0,
            template: None,
            written: VecDeque::new(),
            syncing: None,
            sync_us,
            heaviest_announced: None,
            settled: 0,
            owes_event: false,
            invalid_block: None,
            peak_heavy_headers: 0,
            is_full: false,
            has_image: false,
            wiped_at: None,
            peers,
        }
    }

    /// Starts the node's replica from its block log and journal.
    pub(super) fn start(&mut self, config: Config, seed: u64, now: Time, wall: UnixMillis) {
        let proof = Durable::proven_by(&self.journal);
        let history = self.ledger.history();
        self.settled = (history.chain.len() as u64).saturating_sub(config.rules.settled_depth);
        let records = self.journal.records();
        self.replica = Some(Replica::recover(config, records, history, &proof, seed, now, wall));
        self.wake = None;
    }

    /// Simulates a power failure of the node.
    pub(super) fn power_cut(&mut self, random: &mut Random) {
        self.replica = None;
        self.run += 1;
        self.search = None;
        self.search_number += 1;
        self.written.clear();
        self.syncing = None;
        self.owes_event = false;
        self.paused_until = Time(0);
        self.is_full = false;
        self.journal.power_cut(random);
        self.ledger.power_cut(random);
    }

    /// Restores a stopped node's disk from the backup image, or wipes the disk if there is no image. The node
    /// is then no longer expected to have the blocks that it announced.
    pub(super) fn restore_image(&mut self) {
        self.journal.restore_image();
        self.ledger.restore_image();
        self.heaviest_announced = None;
        self.invalid_block = None;
    }

    /// True if the node is running and all its appended blocks are executed and durable.
    pub(super) fn is_running_and_durable(&self) -> bool {
        self.written.is_empty()
            && self.replica.as_ref().is_some_and(|replica| !replica.protocol().is_executing())
    }
}

/// An event for a simulated node's proof-of-work state machine.
pub(super) type NodeInput = Input<ProofOfWork>;
