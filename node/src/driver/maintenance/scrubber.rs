//! Runs the threads that check and repair stored history. The `scrubber` thread seals full log segments,
//! checks sealed segments, and repairs damage with data from peers. The `tables` thread checks the index
//! tables, and rebuilds those that are damaged.
//!
//! After each start, scrubbing begins at a random position, so that a node that restarts often still checks
//! everything eventually.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use synod_ledger::snapshot::Snapshots;
use synod_log::LogError;
use synod_log::sealed::SealedSegments;
use synod_types::{Epoch, Height};

use super::peers::RepairClient;
use super::proofs::FinalityProofs;
use super::segment::{RepairOutcome, repair};
use super::snapshots::SnapshotMaker;
use crate::allocator;
use crate::config::Config;
use crate::driver::chain::SharedChain;
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::shared::NodeHandles;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::jobs::{BackgroundJob, JobError, ROUND_PAUSE};
use crate::driver::storage::space;

const PAUSE: Duration = Duration::from_millis(500);
/// The rate at which old log segments are read back and checked for damage, in bytes per millisecond.
/// Checking a terabyte takes four days.
const BYTES_PER_MS: u32 = 3_000;
/// The pause that throttles the integrity check of an index table. It is inserted after every few thousand
/// entries.
const TABLE_PAUSE: Duration = Duration::from_millis(100);
/// How often the node checks that it still has the finality certificate of each epoch's last block. The check
/// also runs at startup and in each new epoch.
const ENDS_PAUSE: Duration = Duration::from_mins(10);

/// Starts the maintenance threads: `snapshots` (which also prunes), `scrubber` and `tables`.
pub(in crate::driver) fn spawn(
    config: &Config,
    shared: &NodeHandles,
    snapshots: Arc<Snapshots<NodeDisk>>,
    committee: Option<FinalityProofs>,
) -> Result<[JoinHandle<()>; 3], NodeError> {
    let chain = Arc::clone(&shared.chain);
    let stop = shared.stop.clone();
    let first = u32::from_be_bytes(random_bytes()?);
    let maker = SnapshotMaker::new(config, shared, snapshots, committee.clone());
    let scrubber = Scrubber {
        config: config.clone(),
        chain: Arc::clone(&chain),
        sealed: chain.blocks().sealed().expect("a node's block log seals its segments"),
        committee,
        peers: RepairClient::new(&shared.network, &shared.peers, &stop),
        next: first,
        checked: 0,
        check_at: Instant::now(),
        damaged: BTreeSet::new(),
        ends_checked: None,
        stop: stop.clone(),
    };
    let thread = |name: &str| std::thread::Builder::new().name(name.to_owned());
    Ok([
        thread("snapshots").spawn(move || maker.run()).map_err(NodeError::System)?,
        thread("scrubber").spawn(move || scrubber.run()).map_err(NodeError::System)?,
        thread("tables")
            .spawn(move || scrub_tables(&chain, first as usize, &stop))
            .map_err(NodeError::System)?,
    ])
}

fn scrub_tables(chain: &SharedChain, first: usize, stop: &StopHandle) {
    let reader = chain.reader();
    let mut scrub_at = Instant::now();
    let rebuild = || {
        while let Some(damage) = reader.damaged_table() {
            if stop.is_stopping() {
                break;
            }
            tracing::warn!("{damage}");
            reader.rebuild_table(&|| !stop.is_stopping())?;
        }
        Ok(())
    };
    let keep_running = |pause| {
        chain.jobs.run(BackgroundJob::TABLES, rebuild);
        stop.sleep(pause)
    };
    while keep_running(PAUSE) {
        if scrub_at <= Instant::now() {
            reader.scrub_tables(first, &|| keep_running(TABLE_PAUSE));
            scrub_at = Instant::now() + ROUND_PAUSE;
        }
    }
}

struct Scrubber {
    config: Config,
    chain: Arc<SharedChain>,
    sealed: Arc<SealedSegments<NodeDisk>>,
    committee: Option<FinalityProofs>,
    peers: RepairClient,
    /// The counter that selects the next log segment to scrub. `checked` counts the segments done in the
    /// current pass.
    next: u32,
    checked: u32,
    check_at: Instant,
    damaged: BTreeSet<u32>,
    /// The result of the last successful check that each past epoch's final certificate is stored: the epoch
    /// up to which it went, and its time.
    ends_checked: Option<(Epoch, Instant)>,
    stop: StopHandle,
}

impl Scrubber {
    fn run(mut self) {
        let chain = Arc::clone(&self.chain);
        let mut is_starting = true;
        while self.stop.sleep(synod_network::ticks::until_next(PAUSE)) {
            // Filling the caches leaves many freed buffers behind, most of all after a restart inside the process.
            if is_starting && !chain.reader().cache_status().is_preloading {
                is_starting = false;
                allocator::release_free_memory();
            }
            let compaction = chain
                .reader()
                .space_needed_for_compaction()
                .map_or(Ok(()), |bytes| Err(space::shortage_error(bytes)));
            chain.jobs.note(BackgroundJob::COMPACTION, compaction, Instant::now());
            chain.jobs.run(BackgroundJob::SEALING, || self.scrub().and(self.seal()));
            self.damaged.extend(self.sealed.take_suspect());
            chain.jobs.run(BackgroundJob::SEGMENTS, || self.repair());
            chain.jobs.run(BackgroundJob::EPOCHS, || self.restore_epoch_ends());
        }
    }

    fn seal(&self) -> Result<(), JobError> {
        let outcome = loop {
            match self.sealed.seal_next() {
                Ok(true) if !self.stop.is_stopping() => {}
                Err(error @ LogError::Damaged { .. }) => {
                    tracing::error!(%error, "the end of the block log is damaged: the node restarts to truncate it");
                    self.stop.restart();
                    return Ok(());
                }
                outcome => break outcome,
            }
        };
        self.chain.blocks().shrink(Height(0))?;
        outcome?;
        while !self.stop.is_stopping()
            && self.committee.as_ref().map_or(Ok(false), FinalityProofs::seal_next)?
        {}
        Ok(())
    }

    /// Checks the next segment of the block log and a part of the certificate log, if a check is due.
    fn scrub(&mut self) -> Result<(), JobError> {
        let now = Instant::now();
        let floor = self.sealed.floor().segment;
        if now < self.check_at {
            return Ok(());
        }
        let count = (self.sealed.boundary().segment - floor).max(1);
        self.next = self.next.wrapping_add(1);
        self.checked = (self.checked + 1) % count;
        let summary = self.sealed.summary(floor + self.next % count);
        let pause = Duration::from_millis(summary.map_or(0, |summary| summary.bytes / BYTES_PER_MS).into());
        self.check_at = now + if self.checked == 0 { ROUND_PAUSE } else { pause };
        let damaged = summary.filter(|summary| !matches!(self.sealed.check(summary), Ok(None)));
        self.damaged.extend(damaged.map(|summary| summary.begin.segment));
        Ok(self.committee.iter().try_for_each(|committee| committee.check(self.next, count))?)
    }

    fn repair(&mut self) -> Result<(), JobError> {
        let mut result = Ok(());
        for segment in self.damaged.clone().into_iter().take_while(|_| !self.stop.is_stopping()) {
            match repair(
                &self.config,
                self.chain.reader().genesis(),
                self.chain.blocks(),
                segment,
                &self.peers,
            ) {
                Ok(RepairOutcome::InPlace) => drop(self.damaged.remove(&segment)),
                Ok(RepairOutcome::InCopy) => self.stop.restart(),
                Err(error) => result = Err(error),
            }
        }
        result
    }

    fn restore_epoch_ends(&mut self) -> Result<(), JobError> {
        let Some(committee) = &self.committee else { return Ok(()) };
        let epoch = committee.settled_epoch();
        if self.ends_checked.is_none_or(|(checked, at)| checked != epoch || at.elapsed() > ENDS_PAUSE) {
            committee.restore_ends(epoch, &self.peers)?;
            self.ends_checked = Some((epoch, Instant::now()));
        }
        Ok(())
    }
}
