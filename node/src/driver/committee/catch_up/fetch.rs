//! Fetches blocks up to a certificate from peers (PBFT-15, P2P-9).
//!
//! A certificate names one block hash at one height. From there the node asks for headers downwards. Each
//! header names the one below, so a wrong one is noticed at once, and the last must build on this node's tip.
//! Then the blocks are fetched upwards in batches, and each is checked against its hash before the ledger
//! executes it. One honest peer is enough. A peer that sends something wrong is not asked again in this
//! fetch, and its score falls.
//!
//! An empty node that is far behind first takes a snapshot ([`super::snapshot_sync`]) and restarts from it. A node with
//! blocks does so only if no peer has those that it lacks, and keeps its own in `history/`.

use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded, select};
use synod_consensus_core::committee::Certificate;
use synod_ledger::snapshot::{SnapshotError, Snapshots};
use synod_ledger::{AppendError, Floor};
use synod_types::block::HEADER_LENGTH;
use synod_types::codec::{self, BLOCK_LIMIT};
use synod_types::{Block, BlockHash, Header, Height};
use tokio::runtime::Handle;

use super::questions::{ANSWER_LIMIT, Answer, HEADERS, Question, ask};
use super::snapshot_sync::{Servers, fetch_snapshot};
use crate::config::SyncConfig;
use crate::driver::chain::Chain;
use crate::driver::committee::execution::Task;
use crate::driver::committee::proofs::certificates::Certificates;
use crate::driver::committee::proofs::evidence::EvidenceFolder;
use crate::driver::committee::seat::inquiry::Inquiry;
use crate::driver::execution::{Command, ExecutionError};
use crate::driver::peers::PeerTable;
use crate::driver::stop::Stop;
use crate::driver::storage::disk::NodeDisk;
use crate::driver::storage::floor;
use crate::driver::storage::moved_log::plan_move;
use crate::network::{Demerit, Network, PeerName};

/// The pause before all peers are asked again.
const PAUSE: Duration = Duration::from_millis(300);

/// Fetches blocks.
pub(in crate::driver) struct Fetching {
    /// The certificates to fetch up to.
    pub(in crate::driver) goals: Receiver<Certificate>,
    pub(in crate::driver) chain: Arc<Chain>,
    pub(in crate::driver) network: Network,
    /// The peers' heights.
    pub(in crate::driver) heights: PeerTable,
    /// Commands for the ledger's thread.
    pub(in crate::driver) commands: Sender<Command<Task>>,
    /// Where a fetched snapshot is stored.
    pub(in crate::driver) snapshots: Arc<Snapshots<NodeDisk>>,
    /// The settings that decide about a snapshot.
    pub(in crate::driver) sync: SyncConfig,
    /// Whether the node had neither blocks nor snapshots at its start.
    pub(in crate::driver) began_empty: bool,
    pub(in crate::driver) certificates: Certificates<NodeDisk>,
    /// The node's folder.
    pub(in crate::driver) folder: PathBuf,
    /// Where a divergence is noted.
    pub(in crate::driver) kept: EvidenceFolder,
    /// Detects a restored copy. A test network's Byzantine member has no inquiry.
    pub(in crate::driver) inquiry: Option<Inquiry>,
    /// Runs the requests.
    pub(in crate::driver) runtime: Handle,
    /// Ends the node.
    pub(in crate::driver) stop: Stop,
}

/// Why a fetch ended before its goal.
enum Ended {
    /// No peer has what is missing.
    NobodyLeft,
    /// No peer has it any more: at least one has pruned it, and keeps blocks from this height on.
    Pruned(Height),
    /// This node's chain is not the certified one, or its ledger refuses a certified block.
    Diverged(String),
    /// The disk failed, or the blocks need a newer release.
    Failed(String),
    /// The node is stopping.
    Stopping,
}

/// The peers that have not failed in this fetch.
struct Askable {
    peers: Vec<PeerName>,
    /// The lowest height from which a peer that pruned the asked blocks still has them.
    pruned: Option<Height>,
}

impl Fetching {
    /// Starts the thread.
    ///
    /// # Errors
    /// The system has no thread left.
    pub(in crate::driver) fn spawn(self) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("fetch".to_owned()).spawn(move || {
            let mut last_from = None;
            loop {
                select! {
                    recv(self.goals) -> goal => match goal {
                        Ok(goal) => self.pursue(&goal, &mut last_from),
                        Err(_) => return,
                    },
                    recv(self.stop.signal()) -> _ => return,
                }
            }
        })
    }

    /// `last_from` is the height at which the last fetch began. Retries from there are not announced again.
    fn pursue(&self, goal: &Certificate, last_from: &mut Option<Height>) {
        let height = goal.statement.height;
        let from = self.chain.reader().head().height();
        if self.is_far_behind(from, height) && self.begins_elsewhere(from, self.sync.snapshot_beyond) {
            return;
        }
        let is_retry = last_from.replace(from) == Some(from);
        if !is_retry {
            tracing::info!(%from, to = %height, "fetching certified blocks");
        }
        match self.fetch(goal) {
            Err(Ended::Pruned(kept)) if self.sync.full_history => tracing::error!(
                %height, %kept, "sync.full_history asks for the whole chain, but no connected peer has it: \
                                 connect to a peer that has, or set it to false"
            ),
            Err(Ended::Pruned(kept)) => {
                tracing::warn!(%height, %kept, "no connected peer has the blocks that this node lacks");
                if self.begins_elsewhere(from, 1) {
                    return;
                }
            }
            Ok(()) => tracing::info!(%height, "fetched all certified blocks"),
            Err(Ended::NobodyLeft) if is_retry => {}
            Err(Ended::NobodyLeft) => tracing::warn!(%height, "no peer sent all blocks up to the \
                                                               certificate"),
            Err(Ended::Diverged(reason)) => return self.stop.forked(reason),
            Err(Ended::Failed(reason)) => return self.stop.fail(reason),
            Err(Ended::Stopping) => return,
        }
        // The ledger's thread has ended only if the node is stopping.
        let _ = self.commands.send(Command::Task(Task::FetchEnded));
    }

    /// Whether this node is empty, and far enough behind for a snapshot. Peers may lie about their heights, but that
    /// only decides whether they are asked.
    fn is_far_behind(&self, from: Height, goal: Height) -> bool {
        let told = self.network.peers().into_iter().filter_map(|peer| self.heights.height(peer.name)).max();
        let ahead = told.unwrap_or(goal).max(goal).0.saturating_sub(from.0);
        // Its ordering may have decided the first slots again meanwhile, but nobody certifies these any more.
        let has_certified =
            || self.certificates.covering(Height(1)).is_some_and(|first| first.statement.height <= from);
        let is_empty = self.began_empty && !has_certified();
        is_empty && !self.sync.full_history && ahead >= self.sync.snapshot_beyond
    }

    /// Takes a snapshot that saves at least `spared` blocks, and restarts the node from it.
    fn begins_elsewhere(&self, from: Height, spared: u64) -> bool {
        let lowest = Height(from.0.saturating_add(spared.max(1)));
        match fetch_snapshot(self, &self.snapshots, self.chain.reader().genesis(), lowest) {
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
                    Ok(()) => self.stop.again(),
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

    fn fetch(&self, goal: &Certificate) -> Result<(), Ended> {
        let goal = goal.statement;
        let head = self.chain.reader().head();
        let mut askable = self.askable(goal.height);
        if goal.height <= head.height() {
            return Ok(());
        }
        let (hashes, base) = self.hashes(goal.height, goal.block_hash, head.height(), &mut askable)?;
        if base != head.hash {
            let ours = format!("block {}", head.hash);
            let theirs = format!("block {base}");
            if let Err(error) = self.kept.divergence(head.commitment.position, head.height(), ours, theirs) {
                tracing::error!(%error, "the evidence could not be written to evidence/");
            }
            return Err(Ended::Diverged(format!(
                "at height {} this node has block {}, but the committee certified {base}: this member stops; \
                 compare the two with `synod chain diff`, and see \"After a fork\" in docs/recovery.md",
                head.height(),
                head.hash
            )));
        }
        let mut fetch_after = |done: usize| {
            let first = Height(head.height().0 + 1 + done as u64);
            let expected = &hashes[done..];
            if expected.is_empty() {
                return Ok(Vec::new());
            }
            self.ask(Question::Blocks { first }, &mut askable, |answer| read_blocks(answer, expected))
        };
        let mut blocks = fetch_after(0)?;
        let mut done = 0;
        while !blocks.is_empty() {
            done += blocks.len();
            blocks = install(blocks, &self.commands, &self.stop, || fetch_after(done))?;
        }
        Ok(())
    }

    /// The hashes of the blocks above `floor` up to `end`, in order, and the hash at `floor`.
    fn hashes(
        &self,
        end: Height,
        hash: BlockHash,
        floor: Height,
        askable: &mut Askable,
    ) -> Result<(Vec<BlockHash>, BlockHash), Ended> {
        let mut descending = Vec::new();
        let mut expected = hash;
        let mut at = end;
        while at > floor {
            let count = (at.0 - floor.0).min(u64::from(HEADERS)) as u32;
            let headers = self.ask(Question::Headers { end: at, count }, askable, |answer| {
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

    /// Asks one peer after another, until one sends a valid answer.
    fn ask<T>(
        &self,
        question: Question,
        askable: &mut Askable,
        read: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<T, Ended> {
        while let Some(peer) = askable.peers.last().copied() {
            if self.stop.is_stopping() {
                return Err(Ended::Stopping);
            }
            match Servers::ask(self, peer, question) {
                Some(Answer::Here(answer)) => match read(&answer) {
                    Some(read) => return Ok(read),
                    None => self.network.demote(peer, Demerit::Useless),
                },
                Some(Answer::Pruned(kept)) => {
                    askable.pruned = Some(askable.pruned.map_or(kept, |lowest| lowest.min(kept)));
                }
                Some(Answer::None) | None => {}
            }
            askable.peers.pop();
        }
        Err(askable.pruned.map_or(Ended::NobodyLeft, Ended::Pruned))
    }

    /// The peers to ask. Those that have reached the goal are last, and are asked first.
    fn askable(&self, goal: Height) -> Askable {
        let mut peers: Vec<PeerName> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        peers.sort_by_key(|peer| self.heights.height(*peer).is_some_and(|height| height >= goal));
        Askable { peers, pruned: None }
    }
}

impl Servers for Fetching {
    fn peers(&self) -> Vec<PeerName> {
        let mut peers: Vec<PeerName> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        peers.sort_by_key(|peer| std::cmp::Reverse(self.heights.height(*peer)));
        peers
    }

    fn ask(&self, peer: PeerName, question: Question) -> Option<Answer> {
        ask(&self.network, &self.runtime, peer, question)
    }

    fn blame(&self, peer: PeerName) {
        self.network.demote(peer, Demerit::Invalid);
    }

    fn pause(&self) -> bool {
        let waited = self.stop.signal().recv_timeout(PAUSE);
        !waited.is_err_and(|error| error.is_disconnected())
    }
}

/// Has the ledger's thread execute the blocks, calls `meanwhile`, and waits for both.
fn install<T>(
    blocks: Vec<Block>,
    commands: &Sender<Command<Task>>,
    stop: &Stop,
    meanwhile: impl FnOnce() -> Result<T, Ended>,
) -> Result<T, Ended> {
    let (reply, verdict) = bounded(1);
    commands.send(Command::Task(Task::Install { blocks, reply })).map_err(|_| Ended::Stopping)?;
    let next = meanwhile();
    // If that thread stops first, the task stays in its queue, and `reply` is never dropped.
    let verdict = select! {
        recv(verdict) -> verdict => verdict.map_err(|_| Ended::Stopping)?,
        recv(stop.signal()) -> _ => return Err(Ended::Stopping),
    };
    verdict.map_err(|error| {
        let reason = format!("this node's ledger refuses a certified block: {error}");
        match error {
            ExecutionError::Append(AppendError::Refused(_)) => Ended::Diverged(reason),
            _ => Ended::Failed(reason),
        }
    })?;
    next
}

/// Reads an answer's headers, the highest first. `None` unless they are `count` and lead down from
/// `expected`.
fn read_headers(answer: &[u8], count: u32, expected: BlockHash) -> Option<Vec<Header>> {
    let (chunks, rest) = answer.as_chunks::<HEADER_LENGTH>();
    if !rest.is_empty() || chunks.len() != count as usize {
        return None;
    }
    let mut expected = expected;
    let mut headers = Vec::with_capacity(chunks.len());
    for chunk in chunks.iter().rev() {
        let header = Header::from_bytes(chunk);
        if header.hash() != expected {
            return None;
        }
        expected = header.parent;
        headers.push(header);
    }
    Some(headers)
}

/// Reads an answer's blocks. `None` unless there is at least one, and each is the expected one.
fn read_blocks(answer: &[u8], expected: &[BlockHash]) -> Option<Vec<Block>> {
    let encoded: Vec<Bytes> = codec::decode::<_, ANSWER_LIMIT>(answer).ok()?;
    if encoded.is_empty() {
        return None;
    }
    let mut blocks = Vec::with_capacity(encoded.len());
    for (bytes, expected) in encoded.iter().zip(expected) {
        if bytes.len() > BLOCK_LIMIT {
            return None;
        }
        let block = Block::from_bytes(bytes).ok()?;
        if block.hash() != *expected || block.check_body().is_err() {
            return None;
        }
        blocks.push(block);
    }
    Some(blocks)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::committee::fixture;

    /// A chain of empty blocks. Only their headers build on each other.
    fn chain(length: usize) -> Vec<Block> {
        let mut block = synod_ledger::execution::genesis_block(&fixture::genesis());
        let mut blocks = Vec::new();
        for height in 1..=length as u64 {
            block.header.parent = block.hash();
            block.commitment.height = Height(height);
            block.header.commitment = block.commitment.digest();
            blocks.push(block.clone());
        }
        blocks
    }

    fn headers_of(blocks: &[Block]) -> Vec<u8> {
        blocks.iter().flat_map(|block| block.header.to_bytes()).collect()
    }

    #[test]
    fn a_stop_ends_the_wait_for_blocks_that_the_ledger_has_not_taken_up() {
        let (commands, queue) = bounded(1);
        let (tell, ended) = bounded(1);
        let stop = Stop::new();
        let seen = stop.clone();
        std::thread::spawn(move || tell.send(install(chain(1), &commands, &seen, || Ok(()))));
        let mut arrival = crossbeam_channel::Select::new();
        arrival.recv(&queue);
        arrival.ready();
        stop.ask();
        drop(queue);
        assert!(matches!(ended.recv_timeout(Duration::from_secs(30)), Ok(Err(Ended::Stopping))));
    }

    #[test]
    fn headers_lead_down_from_the_certified_hash_or_count_for_nothing() {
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
    fn blocks_are_those_expected_whole_and_in_order() {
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
    fn questions_are_bounded() {
        let question = Question::Headers { end: Height(7), count: 3 };
        let bytes = codec::encode(&question);
        assert_eq!(Question::from_bytes(&bytes), Some(question));
        assert_eq!(Question::from_bytes(&[&bytes[..], &[0]].concat()), None);
        assert_eq!(Question::from_bytes(&[0xff; 4096]), None);
    }
}
