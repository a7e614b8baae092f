//! Fetches the blocks up to a certificate from peers (PBFT-15, P2P-9).
//!
//! A certificate identifies one block hash at one height. The node requests headers backwards from that
//! block. Each header contains its parent's hash, so a false header is detected immediately, and the lowest
//! header must build on this node's tip. The blocks are then fetched forwards in batches, and each is checked
//! against its hash before the ledger executes it. One honest peer is enough. A peer that sends invalid data
//! is penalised, and is not queried again during this fetch.
//!
//! Near the tip, the node saves the round trip for headers: it requests the blocks at once, and follows their
//! own hashes down from the certificate ([`super::unverified`]).
//!
//! If no peer has the missing blocks, the node downloads a snapshot ([`super::snapshot_sync`]), moves its own
//! blocks to `history/`, and restarts. A snapshot is the last resort because it leaves a gap in the history. If
//! every member used one after an outage or with a new disk, eventually none would have all blocks. The node
//! therefore first retries for a while if a member is silent or not connected, because that member may have the
//! blocks. With `sync.full_history`, a node never uses a snapshot.
//!
//! A node that prunes would delete the old blocks anyway. It does not retry, and it prefers a snapshot if it is
//! empty and far behind.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded, select};
use synod_consensus_core::committee::Certificate;
use synod_ledger::snapshot::{SnapshotError, Snapshots};
use synod_ledger::{AppendError, Floor};
use synod_network::{Demerit, Network, PeerName};
use synod_types::block::HEADER_LENGTH;
use synod_types::codec::{self, BLOCK_LIMIT};
use synod_types::{Block, BlockHash, Header, Height};
use tokio::runtime::Handle;

use super::queries::{ANSWER_LIMIT, HEADERS, SyncRequest, SyncResponse, responses};
use super::snapshot_sync::{SnapshotPeers, fetch_oldest_snapshot, fetch_snapshot};
use super::unverified::{FalseBlock, UnverifiedBlocks, matches_hash};
use crate::config::SyncConfig;
use crate::driver::chain::SharedChain;
use crate::driver::committee::epoch::SharedEpoch;
use crate::driver::committee::execution::CommitteeTask;
use crate::driver::committee::proofs::certificates::CertificateStore;
use crate::driver::committee::proofs::evidence::EvidenceFolder;
use crate::driver::committee::seat::inquiry::BackupInquiry;
use crate::driver::execution::{ExecutionError, LedgerCommand};
use crate::driver::peers::PeerTable;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::floor;
use crate::driver::storage::moved_log::plan_move;

/// The delay before retrying a request with all peers.
const PAUSE: Duration = Duration::from_millis(300);
/// How long a node that does not prune retries silent and unconnected members before it uses a snapshot.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between two of those attempts.
const HISTORY_PAUSE: Duration = Duration::from_secs(1);
/// How long a node on another branch stays connected, so that its peers can request its certificates and notice the fork.
const FORK_NOTICE: Duration = Duration::from_secs(2);
/// A node that lacks at most this many blocks requests them without their headers.
const NEAR_BLOCKS: u64 = 64;
/// Peers relay a certificate before they hold its block. Near the tip, such peers are queried again after each of
/// these pauses, in milliseconds.
const EARLY_RETRIES_MS: [u64; 8] = [1, 2, 4, 8, 16, 32, 64, 128];

/// The state of the thread that fetches certified blocks from peers.
pub(in crate::driver) struct BlockFetcher {
    /// Receives the certificates of the blocks that the node must catch up to.
    pub(in crate::driver) goals: Receiver<Certificate>,
    /// The current epoch, which tells members from other peers.
    pub(in crate::driver) shared_epoch: SharedEpoch,
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(in crate::driver) network: Network,
    /// The chain heights that peers have announced.
    pub(in crate::driver) heights: PeerTable,
    /// Sends commands to the ledger's thread.
    pub(in crate::driver) commands: Sender<LedgerCommand<CommitteeTask>>,
    /// The store for downloaded state snapshots.
    pub(in crate::driver) snapshots: Arc<Snapshots<NodeDisk>>,
    /// The settings that decide when to sync from a snapshot.
    pub(in crate::driver) sync: SyncConfig,
    /// True if the node prunes old blocks.
    pub(in crate::driver) prunes: bool,
    /// True if the node had neither blocks nor snapshots at startup.
    pub(in crate::driver) began_empty: bool,
    pub(in crate::driver) certificates: CertificateStore<NodeDisk>,
    /// The node's data directory.
    pub(in crate::driver) folder: PathBuf,
    /// The `evidence/` directory, in which the node records any conflict between its own chain and the blocks
    /// that the committee has certified.
    pub(in crate::driver) evidence_folder: EvidenceFolder,
    /// The check that asks peers for this validator's latest signatures, to detect a data directory restored
    /// from an outdated backup. `None` on a test node that deliberately misbehaves.
    pub(in crate::driver) inquiry: Option<BackupInquiry>,
    /// The tokio runtime that runs the network requests.
    pub(in crate::driver) runtime: Handle,
    /// The node's shutdown handle.
    pub(in crate::driver) stop: StopHandle,
}

/// The reason why a block fetch ended before reaching its target.
#[derive(Debug)]
enum BlockFetchError {
    /// No peer supplied the missing blocks.
    NobodyLeft,
    /// No peer supplied the missing blocks, and at least one peer has pruned them. The value is the lowest
    /// height that such a peer still stores.
    Pruned(Height),
    /// This node's chain differs from the certified chain, or its ledger rejected a certified block.
    Diverged(String),
    /// The disk failed, or the blocks need a newer release.
    Failed(String),
    /// The node is stopping.
    Stopping,
}

/// The current block fetch's findings about its peers.
#[derive(Default)]
struct FetchPeers {
    goal: Height,
    /// The peers that have failed a request, which are not queried again.
    failed: BTreeSet<PeerName>,
    /// Those of the failed peers that have announced the goal, but did not have the requested blocks yet.
    early: BTreeSet<PeerName>,
    /// The lowest height still stored by any peer that has pruned the requested blocks.
    pruned: Option<Height>,
    /// Those of the failed peers that have pruned the requested blocks.
    pruning: BTreeSet<PeerName>,
}

impl BlockFetcher {
    /// Starts the `fetch` thread.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(in crate::driver) fn spawn(self) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("fetch".to_owned()).spawn(move || {
            let mut last_from = None;
            let mut unverified = UnverifiedBlocks::default();
            loop {
                select! {
                    recv(self.goals) -> goal => match goal {
                        Ok(goal) => self.catch_up_to(&goal, &mut last_from, &mut unverified),
                        Err(_) => return,
                    },
                    recv(self.stop.signal()) -> _ => return,
                }
            }
        })
    }

    /// Catches up to the certified block `goal`, by fetching blocks or a snapshot. `last_from` is the
    /// starting height of the previous attempt, and keeps retries from being logged again.
    fn catch_up_to(
        &self,
        goal: &Certificate,
        last_from: &mut Option<Height>,
        unverified: &mut UnverifiedBlocks,
    ) {
        let height = goal.statement.height;
        let from = self.chain.reader().head().height();
        if self.should_sync_from_snapshot(from, height)
            && self.restart_from_snapshot(from, self.sync.snapshot_beyond)
        {
            return;
        }
        let is_retry = last_from.replace(from) == Some(from);
        // A non-voting node fetches every block.
        let is_routine = is_near(from, height) && self.shared_epoch.current().config.me().is_none();
        if !is_retry && !is_routine {
            tracing::info!(%from, to = %height, "fetching certified blocks");
        }
        match self.fetch_from_any_member(goal, unverified) {
            Err(BlockFetchError::Pruned(kept)) if self.sync.full_history => tracing::error!(
                %height, %kept, "sync.full_history asks for the whole chain, but no connected peer has it: connect \
                     to a peer with the whole chain, or set sync.full_history to false"
            ),
            Err(BlockFetchError::Pruned(kept)) => {
                tracing::warn!(%height, %kept, "no connected peer has the blocks that this node lacks");
                // The attempts may have fetched some of the blocks.
                if self.restart_from_snapshot(self.chain.reader().head().height(), 1) {
                    return;
                }
            }
            Ok(()) if is_routine => {}
            Ok(()) => tracing::info!(%height, "fetched all certified blocks"),
            Err(BlockFetchError::NobodyLeft) if is_retry => {}
            Err(BlockFetchError::NobodyLeft) => tracing::warn!(%height, "no peer sent all blocks up to the \
                                                               certificate"),
            Err(BlockFetchError::Diverged(reason)) => {
                let _ = self.stop.signal().recv_timeout(FORK_NOTICE);
                return self.stop.fail_on_fork(reason);
            }
            Err(BlockFetchError::Failed(reason)) => return self.stop.fail(reason),
            Err(BlockFetchError::Stopping) => return,
        }
        // The send fails only if the node is shutting down.
        let _ = self.commands.send(LedgerCommand::Task(CommitteeTask::FetchEnded));
    }

    /// Returns true if this node prunes, has no chain data yet, and is far enough behind to sync from a snapshot.
    /// The distance relies on the heights that peers announce. A false height is harmless, because it can only
    /// cause an unnecessary snapshot request.
    fn should_sync_from_snapshot(&self, from: Height, goal: Height) -> bool {
        let highest_reported =
            self.network.peers().into_iter().filter_map(|peer| self.heights.height(peer.name)).max();
        let ahead = highest_reported.unwrap_or(goal).max(goal).0.saturating_sub(from.0);
        // The node may have re-decided the first slots since startup. Nobody certifies those any more, so it
        // still counts as empty.
        let has_certified =
            || self.certificates.covering(Height(1)).is_some_and(|first| first.statement.height <= from);
        let is_empty = self.began_empty && !has_certified();
        self.prunes && is_empty && ahead >= self.sync.snapshot_beyond
    }

    /// Downloads a snapshot at least `spared` blocks above `from`, and restarts the node from it. Returns
    /// true if the node is now restarting or stopping.
    fn restart_from_snapshot(&self, from: Height, spared: u64) -> bool {
        let lowest = Height(from.0.saturating_add(spared.max(1)));
        let fetch = if self.prunes { fetch_snapshot } else { fetch_oldest_snapshot };
        match fetch(self, &self.snapshots, self.chain.reader().genesis(), lowest) {
            Ok(Some(manifest)) => {
                tracing::info!(height = %manifest.height(), "fetched a snapshot: the node restarts from it");
                if let Some(inquiry) = &self.inquiry {
                    self.runtime.block_on(inquiry.query_all_peers());
                }
                let base = self.chain.blocks().base_height().unwrap_or_default();
                let planned = if from > base { plan_move(&self.folder, base, from) } else { Ok(()) };
                let floor = Floor::default().at_least(manifest.height());
                match planned.and_then(|()| floor::raise(&self.folder, floor)) {
                    Err(error) => self.stop.fail(error.to_string()),
                    Ok(()) => self.stop.restart(),
                }
                true
            }
            Ok(None) => self.stop.is_stopping(),
            Err(SnapshotError::Disk(error)) if error.is_no_space() => {
                tracing::error!(%error, "the disk is full: no snapshot was fetched");
                false
            }
            Err(error) => {
                self.stop.fail(format!("snapshots/: {error}"));
                true
            }
        }
    }

    /// Fetches the blocks up to `goal`. If peers have pruned them, retries while another member may still have them,
    /// until no block has arrived for [`HISTORY_TIMEOUT`].
    fn fetch_from_any_member(
        &self,
        goal: &Certificate,
        unverified: &mut UnverifiedBlocks,
    ) -> Result<(), BlockFetchError> {
        let mut stuck: Option<(Height, Instant)> = None;
        loop {
            let mut sources = FetchPeers { goal: goal.statement.height, ..FetchPeers::default() };
            let fetched = self.fetch_with_retries(goal, &mut sources, unverified);
            let would_use_snapshot =
                matches!(fetched, Err(BlockFetchError::Pruned(_))) && !self.sync.full_history;
            if !would_use_snapshot || self.prunes || self.have_all_pruned(&sources.pruning) {
                return fetched;
            }
            let tip = self.chain.reader().head().height();
            match stuck {
                Some((height, since)) if height == tip && since.elapsed() >= HISTORY_TIMEOUT => {
                    return fetched;
                }
                Some((height, _)) if height == tip => {}
                _ => {
                    tracing::info!(
                        height = %tip,
                        "no peer has sent the next blocks, and some have pruned them: the node retries the silent and \
                         unconnected members for {} s before it uses a snapshot",
                        HISTORY_TIMEOUT.as_secs()
                    );
                    stuck = Some((tip, Instant::now()));
                }
            }
            if !self.pause(HISTORY_PAUSE) {
                return Err(BlockFetchError::Stopping);
            }
        }
    }

    /// Returns true if `pruning` contains every other member, and every connected or configured peer.
    ///
    /// The members of a later epoch do not introduce themselves to this node. They are unknown, so the result is false
    /// if the committee has changed since this node's tip.
    fn have_all_pruned(&self, pruning: &BTreeSet<PeerName>) -> bool {
        let current = self.shared_epoch.current();
        let mut others = current.committee().indexes().filter(|member| Some(*member) != current.config.me());
        others.all(|member| current.members.peer(member).is_some_and(|peer| pruning.contains(&peer)))
            && self.network.links().iter().all(|link| pruning.contains(&link.name))
    }

    /// Sleeps for `duration`. Returns `false` if the node is stopping.
    fn pause(&self, duration: Duration) -> bool {
        let waited = self.stop.signal().recv_timeout(duration);
        !waited.is_err_and(|error| error.is_disconnected())
    }

    /// Fetches the blocks up to `goal`. Near the tip, waits briefly for peers that are about to have them.
    fn fetch_with_retries(
        &self,
        goal: &Certificate,
        sources: &mut FetchPeers,
        unverified: &mut UnverifiedBlocks,
    ) -> Result<(), BlockFetchError> {
        let mut pauses_ms = EARLY_RETRIES_MS.into_iter();
        loop {
            let Err(ended) = self.fetch(goal, sources, unverified) else { return Ok(()) };
            // This keeps the buffer within two responses.
            unverified.clear();
            let may_retry = matches!(ended, BlockFetchError::NobodyLeft | BlockFetchError::Pruned(_))
                && !sources.early.is_empty()
                && is_near(self.chain.reader().head().height(), sources.goal);
            match pauses_ms.next() {
                Some(pause_ms) if may_retry => std::thread::sleep(Duration::from_millis(pause_ms)),
                _ => return Err(ended),
            }
            for peer in std::mem::take(&mut sources.early) {
                sources.failed.remove(&peer);
            }
        }
    }

    fn fetch(
        &self,
        goal: &Certificate,
        sources: &mut FetchPeers,
        unverified: &mut UnverifiedBlocks,
    ) -> Result<(), BlockFetchError> {
        let goal = goal.statement;
        let head = self.chain.reader().head();
        if goal.height <= head.height() {
            return Ok(());
        }
        unverified.advance_to(head.height());
        let first = unverified.next_height();
        if first <= goal.height && is_near(head.height(), goal.height) {
            let (peer, blocks) =
                self.request_from_peers(SyncRequest::Blocks { first }, sources, decode_blocks)?;
            unverified.extend(peer, blocks);
        }
        let mut linked = None;
        if unverified.next_height() > goal.height {
            linked = self.penalise_if_false(
                unverified.verify_chain_down_from(goal.height, goal.block_hash),
                sources,
                unverified,
            );
        }
        let (hashes, base) = match linked {
            Some(linked) => linked,
            None => self.fetch_hashes(goal.height, goal.block_hash, head.height(), sources)?,
        };
        // The headers are linked to the certificate, so a mismatch means that this node's own tip is on a
        // fork.
        if base != head.hash {
            let ours = format!("block {}", head.hash);
            let theirs = format!("block {base}");
            if let Err(error) =
                self.evidence_folder.store_divergence(head.commitment.position, head.height(), ours, theirs)
            {
                tracing::error!(%error, "the evidence could not be written to evidence/");
            }
            return Err(BlockFetchError::Diverged(format!(
                "at height {} this node has block {}, but the committee certified {base}: this member stops; \
                 compare the two with `synod chain diff`, and see \"After a fork\" in docs/recovery.md",
                head.height(),
                head.hash
            )));
        }
        let mut blocks = self
            .penalise_if_false(unverified.take_certified(&hashes), sources, unverified)
            .unwrap_or_default();
        let mut fetch_after = |done: usize| {
            let first = Height(head.height().0 + 1 + done as u64);
            let expected = &hashes[done..];
            if expected.is_empty() {
                return Ok(Vec::new());
            }
            let (_, blocks) = self.request_from_peers(SyncRequest::Blocks { first }, sources, |answer| {
                read_blocks(answer, expected)
            })?;
            Ok(blocks)
        };
        if blocks.is_empty() {
            blocks = fetch_after(0)?;
        }
        let mut done = 0;
        while !blocks.is_empty() {
            done += blocks.len();
            // Download the next batch while the ledger executes this batch.
            blocks = execute_blocks_while(blocks, &self.commands, &self.stop, || fetch_after(done))?;
        }
        Ok(())
    }

    /// Returns the result of a check of unverified blocks. If a block was false, penalises its sender, discards
    /// all unverified blocks, and returns `None`.
    fn penalise_if_false<T>(
        &self,
        checked: Result<T, FalseBlock>,
        sources: &mut FetchPeers,
        unverified: &mut UnverifiedBlocks,
    ) -> Option<T> {
        if let Err(FalseBlock(peer)) = checked {
            self.network.demote(peer, Demerit::Useless);
            sources.failed.insert(peer);
            unverified.clear();
        }
        checked.ok()
    }

    /// Fetches headers backwards from block `end`. Returns the hashes of the blocks above `floor` in
    /// ascending order, and the hash at `floor`.
    fn fetch_hashes(
        &self,
        end: Height,
        hash: BlockHash,
        floor: Height,
        sources: &mut FetchPeers,
    ) -> Result<(Vec<BlockHash>, BlockHash), BlockFetchError> {
        let mut descending = Vec::new();
        let mut expected = hash;
        let mut at = end;
        while at > floor {
            let count = (at.0 - floor.0).min(u64::from(HEADERS)) as u32;
            let (_, headers) =
                self.request_from_peers(SyncRequest::Headers { end: at, count }, sources, |answer| {
                    read_headers(answer, count, expected)
                })?;
            for header in headers {
                descending.push(expected);
                expected = header.parent;
            }
            at = Height(at.0 - u64::from(count));
        }
        descending.reverse();
        Ok((descending, expected))
    }

    /// Sends a request to one peer after another, until a peer returns a valid response. Fast peers that have
    /// reached the goal come first. Returns the peer and its response.
    fn request_from_peers<T>(
        &self,
        query: SyncRequest,
        sources: &mut FetchPeers,
        read: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<(PeerName, T), BlockFetchError> {
        let mut peers = self.peers();
        peers.retain(|peer| !sources.failed.contains(peer));
        self.network.sort_by_speed(&mut peers);
        if is_near(self.chain.reader().head().height(), sources.goal) {
            // Non-voting peers are probably still fetching the same blocks.
            let current = self.shared_epoch.current();
            peers.sort_by_cached_key(|peer| current.members.member(*peer).is_none());
        }
        let has_announced = |peer| self.heights.height(peer) >= Some(sources.goal);
        peers.sort_by_cached_key(|peer| !has_announced(*peer));
        for (peer, answer) in responses(&self.network, &self.runtime, &self.stop, peers, query) {
            match answer {
                Some(SyncResponse::Here(answer)) => match read(&answer) {
                    Some(read) => return Ok((peer, read)),
                    None => self.network.demote(peer, Demerit::Useless),
                },
                Some(SyncResponse::Pruned(kept)) => {
                    sources.pruned = Some(sources.pruned.map_or(kept, |lowest| lowest.min(kept)));
                    sources.pruning.insert(peer);
                }
                Some(SyncResponse::None) if has_announced(peer) => {
                    sources.early.insert(peer);
                }
                Some(SyncResponse::None) | None => {}
            }
            sources.failed.insert(peer);
        }
        if self.stop.is_stopping() {
            return Err(BlockFetchError::Stopping);
        }
        Err(sources.pruned.map_or(BlockFetchError::NobodyLeft, BlockFetchError::Pruned))
    }
}

impl SnapshotPeers for BlockFetcher {
    fn peers(&self) -> Vec<PeerName> {
        let mut peers: Vec<PeerName> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        peers.sort_by_key(|peer| std::cmp::Reverse(self.heights.height(*peer)));
        peers
    }

    fn responses(
        &self,
        mut peers: Vec<PeerName>,
        query: SyncRequest,
    ) -> impl Iterator<Item = (PeerName, Option<SyncResponse>)> {
        // Offers are requested in the given order, because the peers' snapshots may differ in age.
        if !matches!(query, SyncRequest::Snapshot | SyncRequest::BaseSnapshot) {
            self.network.sort_by_speed(&mut peers);
        }
        responses(&self.network, &self.runtime, &self.stop, peers, query)
    }

    fn penalise(&self, peer: PeerName) {
        self.network.demote(peer, Demerit::Invalid);
    }

    fn pause_before_retry(&self) -> bool {
        self.pause(PAUSE)
    }
}

fn is_near(tip: Height, goal: Height) -> bool {
    goal.0.saturating_sub(tip.0) <= NEAR_BLOCKS
}

/// Sends the blocks to the ledger's thread for execution, runs `meanwhile` concurrently, and waits for both.
fn execute_blocks_while<T>(
    blocks: Vec<Block>,
    commands: &Sender<LedgerCommand<CommitteeTask>>,
    stop: &StopHandle,
    meanwhile: impl FnOnce() -> Result<T, BlockFetchError>,
) -> Result<T, BlockFetchError> {
    let (reply, verdict) = bounded(1);
    commands
        .send(LedgerCommand::Task(CommitteeTask::Install { blocks, reply }))
        .map_err(|_| BlockFetchError::Stopping)?;
    let next = meanwhile();
    // Also watch for shutdown: if the ledger's thread stops first, the task stays queued and `reply` is never
    // dropped.
    let verdict = select! {
        recv(verdict) -> verdict => verdict.map_err(|_| BlockFetchError::Stopping)?,
        recv(stop.signal()) -> _ => return Err(BlockFetchError::Stopping),
    };
    verdict.map_err(|error| {
        let reason = format!("this node's ledger rejected a certified block: {error}");
        match error {
            ExecutionError::Append(AppendError::Refused(_)) => BlockFetchError::Diverged(reason),
            _ => BlockFetchError::Failed(reason),
        }
    })?;
    next
}

/// Decodes the headers in a response, highest first. Returns `None` unless exactly `count` headers form a
/// hash chain that ends at `expected`.
pub(in crate::driver) fn read_headers(answer: &[u8], count: u32, expected: BlockHash) -> Option<Vec<Header>> {
    let (chunks, rest) = answer.as_chunks::<HEADER_LENGTH>();
    if !rest.is_empty() || chunks.len() != count as usize {
        return None;
    }
    let mut expected = expected;
    let mut headers = Vec::with_capacity(chunks.len());
    for chunk in chunks.iter().rev() {
        let header = Header::from_bytes(chunk);
        // Only the hash links a header to the certificate. Without this check, a peer could supply a chain
        // that the committee never decided.
        if header.hash() != expected {
            return None;
        }
        expected = header.parent;
        headers.push(header);
    }
    Some(headers)
}

/// Decodes the blocks in a response. Returns `None` if there are no blocks, or if a block does not match its
/// expected hash.
pub(in crate::driver::committee) fn read_blocks(answer: &[u8], expected: &[BlockHash]) -> Option<Vec<Block>> {
    let mut blocks = decode_blocks(answer)?;
    blocks.truncate(expected.len());
    blocks.iter().zip(expected).all(|(block, hash)| matches_hash(block, *hash)).then_some(blocks)
}

/// Decodes the blocks in a response without verifying them. Returns `None` if there are no blocks.
fn decode_blocks(answer: &[u8]) -> Option<Vec<Block>> {
    let encoded: Vec<Bytes> = codec::decode::<_, ANSWER_LIMIT>(answer).ok()?;
    if encoded.is_empty() || encoded.iter().any(|bytes| bytes.len() > BLOCK_LIMIT) {
        return None;
    }
    encoded.iter().map(|bytes| Block::from_bytes(bytes).ok()).collect()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use synod_test_features::wait::DEADLINE;

    use super::*;
    use crate::driver::committee::fixture::chain;

    fn headers_of(blocks: &[Block]) -> Vec<u8> {
        blocks.iter().flat_map(|block| block.header.to_bytes()).collect()
    }

    #[test]
    fn shutdown_interrupts_the_wait_for_the_ledger_to_install_blocks() {
        let (commands, queue) = bounded(1);
        let (result_sender, ended) = bounded(1);
        let stop = StopHandle::new();
        let seen = stop.clone();
        std::thread::spawn(move || {
            result_sender.send(execute_blocks_while(chain(1), &commands, &seen, || Ok(())))
        });
        let mut arrival = crossbeam_channel::Select::new();
        arrival.recv(&queue);
        arrival.ready();
        stop.request();
        drop(queue);
        assert_matches!(ended.recv_timeout(DEADLINE), Ok(Err(BlockFetchError::Stopping)));
    }

    #[test]
    fn headers_are_accepted_only_if_they_link_to_the_certified_hash() {
        let blocks = chain(5);
        let top = blocks[4].hash();
        let bytes = headers_of(&blocks);
        let read = read_headers(&bytes, 5, top).expect("the chain itself");
        assert_eq!((read[0], read[4]), (blocks[4].header, blocks[0].header));
        assert_eq!(read_headers(&bytes, 4, top), None, "more than asked for");
        assert_eq!(read_headers(&bytes[1..], 5, top), None);
        assert_eq!(read_headers(&bytes, 5, blocks[3].hash()), None);
        assert_eq!(read_headers(&[], 0, top), Some(Vec::new()));
        for at in (0..bytes.len()).step_by(7) {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(read_headers(&changed, 5, top), None, "byte {at}");
        }
    }

    #[test]
    fn blocks_are_accepted_only_if_intact_and_in_the_expected_order() {
        let blocks = chain(4);
        let hashes: Vec<BlockHash> = blocks.iter().map(Block::hash).collect();
        let answer = |blocks: &[Block]| {
            codec::encode(&blocks.iter().map(|block| Bytes::from(block.to_bytes())).collect::<Vec<_>>())
        };
        assert_eq!(read_blocks(&answer(&blocks), &hashes), Some(blocks.clone()));
        assert_eq!(read_blocks(&answer(&blocks[..2]), &hashes), Some(blocks[..2].to_vec()));
        assert_eq!(
            read_blocks(&answer(&blocks), &hashes[..3]),
            Some(blocks[..3].to_vec()),
            "no more than expected"
        );
        assert_eq!(read_blocks(&answer(&[]), &hashes), None);
        assert_eq!(read_blocks(&answer(&blocks[1..]), &hashes), None);
        assert_eq!(read_blocks(b"nonsense", &hashes), None);
        let mut swapped = blocks.clone();
        swapped[1].commitment.gas_used = synod_types::Gas(1);
        assert_eq!(read_blocks(&answer(&swapped), &hashes), None, "the header's hash alone is not the block");
    }

    #[test]
    fn a_sync_request_with_trailing_or_garbage_bytes_is_rejected() {
        let query = SyncRequest::Headers { end: Height(7), count: 3 };
        let bytes = codec::encode(&query);
        assert_eq!(SyncRequest::from_bytes(&bytes), Some(query));
        assert_eq!(SyncRequest::from_bytes(&[&bytes[..], &[0]].concat()), None);
        assert_eq!(SyncRequest::from_bytes(&[0xff; 4096]), None);
    }
}
