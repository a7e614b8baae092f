//! The thread that looks after old segments: it shelves full ones, reads the shelved ones again slowly, and has a damaged
//! one fetched from peers.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use synod_ledger::log::LogError;
use synod_ledger::log::blocks::mend_segment;
use synod_ledger::log::shelf::{Shelf, Summary};
use synod_ledger::snapshot::Snapshots;
use synod_types::Height;

use super::disk::NodeDisk;
use super::snapshots::Making;
use crate::config::Config;
use crate::driver::committee::past::CommitteePast;
use crate::driver::committee::refetch::Refetch;
use crate::driver::start::{NodeError, Shared, random};
use crate::driver::stop::Stop;
use crate::driver::storage::history::SharedBlocks;
use crate::network::Network;

const PAUSE: Duration = Duration::from_millis(500);
/// The pause between the checks of two segments: 3 MB a second, or a terabyte in four days.
const CHECK_PAUSE: Duration = Duration::from_secs(5);
/// The pause after all were checked.
const ROUND_PAUSE: Duration = Duration::from_secs(24 * 3_600);
/// The longest pause before peers are asked for a damaged segment again.
const LONGEST_RETRY: Duration = Duration::from_secs(600);

/// Starts this thread, and the one that makes snapshots and prunes.
pub(in crate::driver) fn spawn(
    config: &Config,
    shared: &Shared,
    snapshots: Arc<Snapshots<NodeDisk>>,
    committee: Option<CommitteePast>,
) -> Result<[JoinHandle<()>; 2], NodeError> {
    let Shared { chain, network, stop, clock, .. } = shared;
    let making =
        Making::new(config, (snapshots, Arc::clone(chain)), committee.clone(), (*clock, stop.clone()));
    let keeper = Keeper {
        blocks: chain.blocks().clone(),
        shelf: chain.blocks().shelf().expect("a node's block log has a shelf"),
        committee,
        network: network.clone(),
        runtime: tokio::runtime::Handle::current(),
        // A node that restarts often still checks everything in the end.
        next: u32::from_be_bytes(random()?),
        checked: 0,
        check_at: Instant::now() + CHECK_PAUSE,
        damaged: Vec::new(),
        stop: stop.clone(),
    };
    let thread = |name: &str| std::thread::Builder::new().name(name.to_owned());
    let making = thread("snapshots").spawn(move || making.run()).map_err(NodeError::System)?;
    Ok([making, thread("shelves").spawn(move || keeper.run()).map_err(NodeError::System)?])
}

struct Keeper {
    blocks: SharedBlocks<NodeDisk>,
    shelf: Arc<Shelf<NodeDisk>>,
    committee: Option<CommitteePast>,
    network: Network,
    runtime: tokio::runtime::Handle,
    /// Counts through the segments. `checked` of them were checked in this round.
    next: u32,
    checked: u32,
    check_at: Instant,
    /// Segments that no peer could supply, with the time of the next try and the last pause.
    damaged: Vec<(u32, Instant, Duration)>,
    stop: Stop,
}

impl Keeper {
    fn run(mut self) {
        while self.stop.signal().recv_timeout(PAUSE).is_err_and(|error| error.is_timeout()) {
            match self.shelve().and_then(|()| self.check()) {
                Err(LogError::Disk(error)) if error.is_no_space() => {}
                Err(error) => return self.stop.fail(format!("an old segment cannot be kept: {error}")),
                Ok(()) => {}
            }
        }
    }

    fn shelve(&self) -> Result<(), LogError> {
        let shelved = loop {
            match self.shelf.shelve_next() {
                Ok(true) if !self.stop.is_stopping() => {}
                Err(error @ LogError::Damaged { .. }) => break self.repair_at_start(&error, None),
                shelved => break shelved.map(drop),
            }
        };
        if let Err(error) = self.blocks.shrink(Height(0)) {
            self.stop.fail(format!("blocks/: {error}"));
        }
        shelved?;
        while !self.stop.is_stopping()
            && self.committee.as_ref().map_or(Ok(false), CommitteePast::shelve_next)?
        {}
        Ok(())
    }

    /// Checks a segment in which a read has failed, or one that is due.
    fn check(&mut self) -> Result<(), LogError> {
        let (now, floor, end) = (Instant::now(), self.shelf.floor().segment, self.shelf.seam().segment);
        let is_new = |segment: &u32| self.damaged.iter().all(|(known, ..)| known != segment);
        let again = self.damaged.iter().find(|(_, at, _)| *at <= now).map(|(segment, ..)| *segment);
        let segment = match self.shelf.take_suspect().filter(is_new).or(again) {
            Some(segment) => segment,
            None if now < self.check_at || floor == end => return Ok(()),
            None => {
                (self.next, self.checked) = (self.next.wrapping_add(1), (self.checked + 1) % (end - floor));
                self.check_at = now + if self.checked == 0 { ROUND_PAUSE } else { CHECK_PAUSE };
                self.committee.iter().try_for_each(|committee| committee.check(self.next, end - floor))?;
                floor + self.next % (end - floor)
            }
        };
        let before =
            self.damaged.iter().position(|(known, ..)| *known == segment).map(|at| self.damaged.remove(at).2);
        let Some(summary) = self.shelf.summary(segment) else { return Ok(()) };
        match self.shelf.check(&summary) {
            // It was pruned meanwhile.
            _ if segment < self.shelf.floor().segment => {}
            Ok(None) => {}
            Ok(Some(table)) => {
                tracing::warn!(segment, "the table of an old segment was damaged, and is made again");
                self.shelf.replace_table(&summary, &table)?;
            }
            Err(error) if !self.mend(&summary, &error)? => {
                let pause = before.map_or(CHECK_PAUSE, |pause| (2 * pause).min(LONGEST_RETRY));
                self.damaged.push((segment, now + pause, pause));
            }
            Err(_) => {}
        }
        Ok(())
    }

    /// Returns false if it must be tried again later.
    fn mend(&self, summary: &Summary, error: &LogError) -> Result<bool, LogError> {
        let (segment, blocks) = (summary.begin.segment, summary.low..summary.next);
        if self.network.peers().is_empty() {
            tracing::error!(%error, ?blocks, "an old segment is damaged, and no peer is connected to fetch it from");
            return Ok(false);
        }
        if self.committee.is_none() {
            return self.repair_at_start(error, Some(segment)).map(|()| true);
        }
        let mut peers = Refetch::new(&self.network, &self.runtime, &self.stop);
        match mend_segment(&self.shelf, summary, &mut |height, head| peers.block(height, head)) {
            Ok(true) => tracing::warn!(%error, ?blocks, "an old segment was damaged, and was fetched again"),
            Ok(false) => {
                tracing::error!(%error, ?blocks, "an old segment is damaged, and no connected peer has its blocks");
                return Ok(false);
            }
            Err(error @ LogError::Disk(_)) => return Err(error),
            Err(cause) => {
                tracing::error!(
                    %error, %cause, ?blocks,
                    "an old segment is damaged and cannot be made again: copy the blocks from another node with \
                     `synod chain export` and `import`"
                );
            }
        }
        Ok(true)
    }

    /// Starts the node again, so that it reads the damaged segment, and repairs the log as at any start.
    fn repair_at_start(&self, error: &LogError, shelved: Option<u32>) -> Result<(), LogError> {
        tracing::error!(%error, "a segment of the block log is damaged: the node starts again to repair it");
        shelved.map_or(Ok(()), |segment| self.shelf.unshelve(segment))?;
        self.stop.again();
        Ok(())
    }
}
