//! Runs the `snapshots` thread, which creates state snapshots at settled blocks, checks them, and prunes the
//! data below them.
//!
//! The thread reads a frozen state while the ledger keeps running. If blocks are executed faster than
//! snapshots can be written, some snapshots are skipped. Under proof of work, snapshots are used only
//! locally, to rebuild the accounts if they are lost.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_ledger::Floor;
use synod_ledger::snapshot::{MakeError, Manifest, SnapshotError, Snapshots, make_from_frozen_state};
use synod_log::disk::Disk;
use synod_types::{Genesis, Height};

use super::proofs::FinalityProofs;
use crate::config::Config;
use crate::driver::chain::SharedChain;
use crate::driver::clock::Clock;
use crate::driver::committee::proofs::snapshot::SnapshotProof;
use crate::driver::shared::NodeHandles;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::jobs::{BackgroundJob, JobError, ROUND_PAUSE};
use crate::driver::storage::{floor, space};

/// The number of headers stored with a snapshot, because contracts in later blocks may read their hashes.
pub(super) const HEADERS: u64 = 256;
/// How often the thread checks whether a new snapshot is due.
const PAUSE: Duration = Duration::from_millis(200);
/// In addition to the regular schedule, a snapshot is taken once the blocks since the last one total this
/// many bytes and at least four times that snapshot's size. This limits how much must be replayed to rebuild
/// the account state, however full the blocks are.
const BLOCK_BYTES: u64 = 1 << 30;

/// The state of the thread that creates and verifies snapshots and prunes old blocks.
pub(in crate::driver) struct SnapshotMaker {
    pub(super) config: Config,
    pub(in crate::driver) floor: Floor,
    /// Before pruning up to a height, the node tries to take a snapshot there. This is the last height tried,
    /// which is remembered so that a failed attempt is not repeated.
    pub(super) tried_base: Option<Height>,
    pub(in crate::driver) snapshots: Arc<Snapshots<NodeDisk>>,
    /// The heights of the snapshots that have been read back from disk and verified. The set is cleared
    /// daily, so that all snapshots are checked again.
    pub(super) verified: BTreeSet<Height>,
    /// The heights of the damaged snapshots that the last attempt failed to recreate.
    unrepaired: BTreeSet<Height>,
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(super) committee: Option<FinalityProofs>,
    pub(super) clock: Clock,
    pub(in crate::driver) stop: StopHandle,
}

impl SnapshotMaker {
    pub(in crate::driver) fn new(
        config: &Config,
        shared: &NodeHandles,
        snapshots: Arc<Snapshots<NodeDisk>>,
        committee: Option<FinalityProofs>,
    ) -> Self {
        Self {
            config: config.clone(),
            floor: floor::read(&config.folder).unwrap_or_default(),
            tried_base: None,
            snapshots,
            verified: BTreeSet::new(),
            unrepaired: BTreeSet::new(),
            chain: Arc::clone(&shared.chain),
            committee,
            clock: shared.clock,
            stop: shared.stop.clone(),
        }
    }

    pub(in crate::driver) fn run(mut self) {
        let chain = Arc::clone(&self.chain);
        let mut round = Instant::now();
        while self.stop.sleep(synod_network::ticks::until_next(PAUSE)) {
            if round.elapsed() > ROUND_PAUSE {
                round = Instant::now();
                self.verified = BTreeSet::new();
            }
            chain.jobs.run(BackgroundJob::SNAPSHOTS, || {
                self.remove_reverted().and(self.create_due_snapshot()).and(self.scrub())
            });
            // A damaged snapshot may need free space, so pruning does not wait for its repair.
            let is_tried = |height| self.verified.contains(&height) || self.unrepaired.contains(&height);
            let is_checked = self.snapshots.manifests().iter().all(|manifest| is_tried(manifest.height()));
            if is_checked {
                chain.jobs.run(BackgroundJob::PRUNING, || self.prune());
            }
        }
    }

    /// Removes the snapshots of blocks that a reorganisation has reverted. Such a snapshot is useless, and would
    /// delay the next one until the new branch has passed it.
    fn remove_reverted(&mut self) -> Result<(), JobError> {
        if self.committee.is_some() {
            return Ok(());
        }
        for manifest in self.snapshots.manifests() {
            let height = manifest.height();
            let is_reverted = match self.chain.hash_at(height) {
                Some(hash) => hash != manifest.hash(),
                // The log still holds a reverted block, whereas a lost block may come back from a peer.
                None => {
                    height > self.chain.reader().head().height()
                        && self.chain.block(manifest.hash()).is_ok_and(|block| block.is_some())
                }
            };
            if is_reverted {
                tracing::info!(%height, "removing the snapshot of a block that a reorganisation has reverted");
                self.snapshots.remove(height)?;
                self.verified.remove(&height);
            }
        }
        Ok(())
    }

    fn create_due_snapshot(&self) -> Result<(), JobError> {
        let done = self.snapshots.newest().map_or(Height(0), |newest| newest.height());
        let Some(due) = self.due_height(done) else { return Ok(()) };
        let settled = self.chain.maintenance_heights().settled;
        if self.committee.as_ref().is_some_and(|committee| committee.is_too_early_for(due)) {
            return Ok(());
        }
        // Fall back to the last settled block, because the due block may end an epoch, or its state may
        // already be pruned.
        self.create_snapshot(due)
            .or_else(|error| if settled > due { self.create_snapshot(settled) } else { Err(error) })?;
        self.remove_unneeded_snapshots()
    }

    /// Verifies the snapshots that have not been checked yet. A damaged snapshot is recreated from historical
    /// state, or else removed.
    fn scrub(&mut self) -> Result<(), JobError> {
        self.verified.retain(|height| self.snapshots.manifest(*height).is_some());
        let mut outcome = Ok(());
        self.unrepaired.clear();
        for manifest in self.snapshots.manifests() {
            let height = manifest.height();
            if self.verified.contains(&height) || self.stop.is_stopping() {
                continue;
            }
            let Some(problem) = find_damage(
                &self.snapshots,
                &manifest,
                self.chain.reader().genesis(),
                self.config.storage.prunes(),
                self.chain.reader().state_base(),
            ) else {
                self.verified.insert(height);
                continue;
            };
            tracing::warn!(%problem, "a snapshot is damaged");
            let Err(error) = self.create_snapshot(height) else { continue };
            // Keep the snapshot if its state may be intact, or if the log begins at it, since it then holds
            // the headers below the log.
            let is_base = self.chain.blocks().base_height() == Some(height);
            if matches!(self.snapshots.verify(height), Ok(()) | Err(SnapshotError::Disk(_)))
                || (is_base && height >= self.chain.reader().state_base())
            {
                self.unrepaired.insert(height);
                outcome = Err(error);
            } else {
                self.snapshots.remove(height)?;
            }
        }
        outcome
    }

    /// Returns the height of the settled block at which the next snapshot is due, if any.
    fn due_height(&self, done: Height) -> Option<Height> {
        let every = self.config.sync.snapshot_every;
        let settled = self.chain.maintenance_heights().settled;
        let regular = Height(settled.0.checked_div(every)? * every);
        let since = self.chain.blocks().sealed()?.summaries(|all| {
            let newer = all.iter().rev().take_while(|segment| segment.low > done.0);
            newer.map(|segment| u64::from(segment.bytes)).sum::<u64>()
        });
        let is_far =
            since >= BLOCK_BYTES && since >= 4 * self.snapshots.newest().map_or(0, |newest| newest.bytes());
        [regular].into_iter().chain(is_far.then_some(settled)).find(|due| *due > done)
    }

    /// Creates a snapshot of the state at `height`, which must not have been pruned.
    pub(in crate::driver) fn create_snapshot(&self, height: Height) -> Result<(), JobError> {
        let reader = self.chain.reader();
        let begun = Instant::now();
        space::ensure_free(&self.config.folder, 2 * reader.state_bytes())?;
        let block = reader.state_at(height)?;
        let proof =
            self.committee.as_ref().map_or(Some(Vec::new()), |committee| committee.proof(&block.commitment));
        let proof = proof.ok_or("a certificate for its proof is missing")?;
        let heights = height.0.saturating_sub(HEADERS - 1).max(1)..=height.0;
        let headers: Option<_> = heights.map(|height| self.chain.header_at(Height(height))).collect();
        let headers = headers.ok_or(MakeError::Headers)?;
        // Reading a damaged table panics.
        let state =
            catch_unwind(AssertUnwindSafe(|| block.view.freeze())).map_err(|_| "its state cannot be read")?;
        let commitment = block.commitment.clone();
        let keep_running = || !self.stop.is_stopping();
        drop(block);
        match make_from_frozen_state(
            &self.snapshots,
            reader.genesis(),
            (&commitment, &state),
            headers,
            &proof,
            &keep_running,
        ) {
            Ok(manifest) => {
                let chunks = manifest.chunks().len();
                let bytes = manifest.bytes();
                tracing::info!(%height, chunks, bytes, took = ?begun.elapsed(), "snapshot made");
            }
            Err(MakeError::Stopped) => {}
            // A wrong state root is fatal under a committee. Under proof of work, a concurrent reorganisation
            // can cause it.
            Err(error @ MakeError::Root(_)) if self.committee.is_some() => {
                self.stop.fail(format!("snapshots/: {error}"));
            }
            Err(error) => {
                self.snapshots.remove(height)?;
                return Err(error.into());
            }
        }
        Ok(())
    }
}

/// Checks a snapshot and its finality proof, and describes any damage.
///
/// The chunks' hashes are always checked. If `with_root` is true, the state root is recomputed too, which
/// takes much longer. `state_base` is the oldest height whose state the node keeps. The proof of an older
/// snapshot is not checked, because that snapshot could not be recreated and is used only to rebuild the
/// local index.
pub(crate) fn find_damage<D: Disk>(
    snapshots: &Snapshots<D>,
    manifest: &Manifest,
    genesis: &Genesis,
    with_root: bool,
    state_base: Height,
) -> Option<String> {
    let height = manifest.height();
    let is_proven = || {
        let proof = snapshots.proof(height).ok().and_then(|bytes| SnapshotProof::from_bytes(&bytes));
        proof.is_some_and(|proof| proof.proves(genesis, height, manifest.hash()))
    };
    let hashes =
        || (0..manifest.chunks().len() as u32).try_for_each(|index| snapshots.chunk(height, index).map(drop));
    match if with_root { snapshots.verify(height) } else { hashes() } {
        Err(SnapshotError::None(_)) => Some(format!("a chunk of the snapshot at height {height} is missing")),
        Err(error) => Some(error.to_string()),
        Ok(()) if !genesis.ordering.has_committee() || height < state_base || is_proven() => None,
        Ok(()) => Some(format!("the proof of the snapshot at height {height} is damaged")),
    }
}
