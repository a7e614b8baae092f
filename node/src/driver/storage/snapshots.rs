//! The thread that makes snapshots of the state at settled blocks, and then has the past below them pruned.
//!
//! It reads a frozen state while the ledger continues. A node that executes faster than snapshots are made skips some.
//! Under proof of work they are only for this node: they give its accounts again if these are lost.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_ledger::snapshot::{MakeError, Manifest, SnapshotError, Snapshots, make_frozen};
use synod_types::Height;

use super::disk::NodeDisk;
use crate::config::{Config, Keep};
use crate::driver::chain::Chain;
use crate::driver::clock::Clock;
use crate::driver::committee::past::CommitteePast;
use crate::driver::stop::Stop;

/// How many headers go with a snapshot: contracts above it may ask for their hashes.
pub(super) const HEADERS: u64 = 256;
/// How often the settled height is checked.
const PAUSE: Duration = Duration::from_millis(200);
/// A snapshot is also due after this many bytes of blocks, if that is four times the size of the last one. So making the
/// accounts again takes a bounded time, however full the blocks are.
const BLOCK_BYTES: u64 = 1 << 30;

/// The thread's state.
pub(in crate::driver) struct Making {
    pub(super) every: u64,
    pub(super) keep: Keep,
    pub(super) keep_state: Keep,
    pub(super) snapshots: Arc<Snapshots<NodeDisk>>,
    /// The snapshots that were read back and checked since the start.
    pub(super) verified: BTreeSet<Height>,
    pub(super) chain: Arc<Chain<NodeDisk>>,
    pub(super) committee: Option<CommitteePast>,
    pub(super) clock: Clock,
    pub(super) stop: Stop,
}

impl Making {
    pub(super) fn new(
        config: &Config,
        (snapshots, chain): (Arc<Snapshots<NodeDisk>>, Arc<Chain<NodeDisk>>),
        committee: Option<CommitteePast>,
        (clock, stop): (Clock, Stop),
    ) -> Self {
        let (keep, keep_state) =
            (config.storage.keep.unwrap_or_default(), config.storage.keep_state.unwrap_or_default());
        let (every, verified) = (config.sync.snapshot_every, BTreeSet::new());
        Self { every, keep, keep_state, snapshots, verified, chain, committee, clock, stop }
    }

    pub(super) fn run(mut self) {
        let mut done = self.snapshots.newest().map_or(Height(0), |newest| newest.height());
        while self.stop.signal().recv_timeout(PAUSE).is_err_and(|error| error.is_timeout()) {
            if let Some(due) = self.due(done) {
                done = due;
                if let Err(error) = self.one(due) {
                    return self.stop.fail(format!("snapshots/: {error}"));
                }
            }
            if let Err(error) = self.prune() {
                return self.stop.fail(format!("old blocks cannot be removed: {error}"));
            }
        }
    }

    /// The height of the next snapshot, if it is settled.
    fn due(&self, done: Height) -> Option<Height> {
        let settled = self.chain.settled_height();
        let regular = Height(settled.0.checked_div(self.every)? * self.every);
        let since = self.chain.blocks().shelf()?.summaries(|all| {
            let newer = all.iter().rev().take_while(|segment| segment.low > done.0);
            newer.map(|segment| u64::from(segment.bytes)).sum::<u64>()
        });
        let is_far =
            since >= BLOCK_BYTES && since >= 4 * self.snapshots.newest().map_or(0, |newest| newest.bytes());
        [regular].into_iter().chain(is_far.then_some(settled)).find(|due| *due > done)
    }

    /// Makes one snapshot, if everything that it needs is here.
    fn one(&self, height: Height) -> Result<(), MakeError> {
        let begun = Instant::now();
        match self.make(height) {
            None => tracing::debug!(%height, "this block gets no snapshot"),
            Some(Ok(manifest)) => {
                let (chunks, bytes) = (manifest.chunks().len(), manifest.bytes());
                tracing::info!(%height, chunks, bytes, took = ?begun.elapsed(), "snapshot made");
            }
            Some(Err(MakeError::Stopped)) => return Ok(()),
            Some(Err(MakeError::Snapshot(SnapshotError::Disk(error)))) if error.is_no_space() => {
                tracing::error!(%height, %error, "the disk is full: no snapshot was made");
                self.snapshots.remove(height)?;
            }
            // A reorganisation came in between.
            Some(Err(MakeError::Root(_) | MakeError::Headers)) if self.committee.is_none() => {
                self.snapshots.remove(height)?;
            }
            Some(Err(error)) => return Err(error),
        }
        Ok(self.snapshots.keep_newest(self.chain.blocks().base_height())?)
    }

    fn make(&self, height: Height) -> Option<Result<Manifest, MakeError>> {
        let reader = self.chain.reader();
        let block = reader.state_at(height).ok()?;
        let proof = self
            .committee
            .as_ref()
            .map_or(Some(Vec::new()), |committee| committee.proof(&block.commitment))?;
        let heights = height.0.saturating_sub(HEADERS - 1).max(1)..=height.0;
        let headers = heights.map(|height| self.chain.header_at(Height(height))).collect::<Option<_>>()?;
        let (commitment, state) = (block.commitment.clone(), block.view.freeze());
        drop(block);
        let goes_on = || !self.stop.is_stopping();
        Some(make_frozen(&self.snapshots, reader.genesis(), (&commitment, &state), headers, &proof, &goes_on))
    }
}
