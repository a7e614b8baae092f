//! One honest node of the simulation: a replica, its ledger, journal, clock and miner.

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

/// A wall clock that is wrong.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Clock {
    /// Milliseconds ahead of true time.
    pub(super) offset_ms: i64,
    /// Microseconds gained in a second.
    pub(super) drift_ppm: i64,
}

impl Clock {
    /// The time that the clock shows at virtual time `now`. True time at virtual time 0 is `epoch_ms`.
    pub(super) fn wall(&self, epoch_ms: u64, now: Time) -> UnixMillis {
        let elapsed = (now.0 / 1000) as i64;
        let shown = epoch_ms as i64 + elapsed + elapsed * self.drift_ppm / 1_000_000 + self.offset_ms;
        UnixMillis(shown.max(0) as u64)
    }
}

/// A block that is being mined.
pub(super) struct Search {
    /// The template.
    pub(super) block: Block,
    /// The next nonce.
    pub(super) nonce: u32,
}

/// A block that the log has written but not yet synced.
pub(super) type Written = (Position, BlockHash);

/// One node.
pub(super) struct Node<L> {
    /// `None` while it is down.
    pub(super) replica: Option<Replica<ProofOfWork>>,
    /// Its ledger and block log.
    pub(super) ledger: L,
    /// Its journal.
    pub(super) journal: ModelJournal<Record>,
    /// Its clock.
    pub(super) clock: Clock,
    /// Counts restarts. Events from before a restart are ignored.
    pub(super) run: u32,
    /// The wake-up that is scheduled.
    pub(super) wake: Option<Time>,
    /// When its current pause ends.
    pub(super) paused_until: Time,
    /// Hash power, in hashes in a thousand seconds.
    pub(super) power: u64,
    /// The block that its miner works on.
    pub(super) search: Option<Search>,
    /// Counts mined templates. Mining events of earlier ones are ignored.
    pub(super) search_number: u64,
    /// The template made last.
    pub(super) template: Option<Block>,
    /// The blocks that are appended but not yet durable.
    pub(super) written: VecDeque<Written>,
    /// How many of these blocks the running sync covers.
    pub(super) syncing: Option<usize>,
    /// Microseconds that a sync takes.
    pub(super) sync_us: u64,
    /// The heaviest block that it announced.
    pub(super) told: Option<BlockHash>,
    /// The highest height that it reported as settled and did not reverse.
    pub(super) settled: u64,
    /// Whether it has rewound below that height, and must still report it.
    pub(super) owes_event: bool,
    /// The newest block that it reported as condemned.
    pub(super) condemned: Option<BlockHash>,
    /// Whether its disk is full.
    pub(super) is_full: bool,
    /// Whether there is a copy of its disk, to be restored later.
    pub(super) has_image: bool,
    /// The height of its tip when its disk was wiped.
    pub(super) wiped_at: Option<u64>,
    /// Its peers.
    pub(super) peers: Vec<Peer>,
}

impl<L: Ledger> Node<L> {
    /// A node that is down.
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
            told: None,
            settled: 0,
            owes_event: false,
            condemned: None,
            is_full: false,
            has_image: false,
            wiped_at: None,
            peers,
        }
    }

    /// Starts it from its log and journal.
    pub(super) fn start(&mut self, config: Config, seed: u64, now: Time, wall: UnixMillis) {
        let proof = Durable::proven_by(&self.journal);
        let history = self.ledger.history();
        self.settled = (history.chain.len() as u64).saturating_sub(config.rules.settled_depth);
        let records = self.journal.records();
        self.replica = Some(Replica::recover(config, records, history, &proof, seed, now, wall));
        self.wake = None;
    }

    /// Cuts its power.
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

    /// Restores the copy of its disk, or an empty disk if there is none, while the node is off. The node has
    /// then forgotten what it announced since, and need not keep it.
    pub(super) fn restore_image(&mut self) {
        self.journal.restore_image();
        self.ledger.restore_image();
        self.told = None;
        self.condemned = None;
    }

    /// Whether all its blocks are executed and durable.
    pub(super) fn is_quiet(&self) -> bool {
        self.written.is_empty()
            && self.replica.as_ref().is_some_and(|replica| !replica.protocol().is_executing())
    }
}

/// An input for a node.
pub(super) type NodeInput = Input<ProofOfWork>;
