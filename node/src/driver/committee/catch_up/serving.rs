//! Serves headers, blocks and snapshots to peers.

use std::sync::Arc;
use std::thread::JoinHandle;

use alloy_primitives::Bytes;
use crossbeam_channel::{Receiver, select};
use synod_ledger::snapshot::{Manifest, Snapshots};
use synod_network::{PeerName, Reply};
use synod_types::block::HEADER_LENGTH;
use synod_types::{Block, Height, codec};

use super::queries::{HEADERS, SnapshotOffer, SyncRequest, SyncResponse};
use crate::driver::chain::SharedChain;
use crate::driver::stop::StopHandle;
use crate::driver::storage::disk::NodeDisk;
use crate::test_network::byzantine::ByzantineMember;

/// The maximum number of blocks in one response.
const BLOCKS: u32 = 512;
/// The maximum total size of the blocks in one response, in bytes. A response with a single block may exceed
/// it.
const BLOCKS_BYTES: usize = 4 * 1024 * 1024;
/// The capacity of the queue of peers' requests. The network layer limits each peer's share.
pub(crate) const QUERIES: usize = 64;

/// The state of the thread that serves headers, blocks and snapshots to peers.
pub(in crate::driver) struct BlockServer {
    /// Receives peers' requests, each with a handle for the response.
    pub(in crate::driver) queries: Receiver<(PeerName, SyncRequest, Reply)>,
    pub(in crate::driver) chain: Arc<SharedChain>,
    pub(in crate::driver) snapshots: Arc<Snapshots<NodeDisk>>,
    /// True if the node prunes old blocks.
    pub(in crate::driver) prunes: bool,
    /// `None` for an honest node.
    pub(in crate::driver) byzantine: Option<ByzantineMember>,
    /// The node's shutdown handle.
    pub(in crate::driver) stop: StopHandle,
}

impl BlockServer {
    /// Starts the `serving` thread.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(in crate::driver) fn spawn(self) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("serving".to_owned()).spawn(move || {
            loop {
                select! {
                    recv(self.queries) -> asked => match asked {
                        Ok((_, query, reply)) => reply.send(self.answer(query).to_bytes()),
                        Err(_) => return,
                    },
                    recv(self.stop.signal()) -> _ => return,
                }
            }
        })
    }

    fn answer(&self, query: SyncRequest) -> SyncResponse {
        let kept = Height(self.chain.reader().base().0.saturating_add(1));
        let lowest = match query {
            SyncRequest::Headers { end, count } => {
                Height(end.0.saturating_sub(u64::from(count.min(HEADERS)).saturating_sub(1)))
            }
            SyncRequest::Blocks { first } => first,
            SyncRequest::Snapshot
            | SyncRequest::BaseSnapshot
            | SyncRequest::Chunk { .. }
            | SyncRequest::Stand => kept,
        };
        if lowest < kept && lowest > Height(0) {
            return SyncResponse::Pruned(kept);
        }
        let Some(data) = self.look_up(query) else { return SyncResponse::None };
        match self.byzantine {
            None => SyncResponse::Here(data),
            Some(member) => SyncResponse::Here(member.falsify_sync_data(data)),
        }
    }

    fn look_up(&self, query: SyncRequest) -> Option<Bytes> {
        let head = self.chain.reader().head().height();
        match query {
            SyncRequest::Snapshot => self.offer(&self.snapshots.newest()?),
            // The blocks after that snapshot could be gone before the peer has fetched them, again and again.
            SyncRequest::BaseSnapshot if self.prunes => None,
            SyncRequest::BaseSnapshot => self.offer(&self.snapshots.manifest(self.chain.reader().base())?),
            SyncRequest::Chunk { height, index } => self.snapshots.chunk(height, index).ok().map(Bytes::from),
            SyncRequest::Headers { end, count } => {
                let count = u64::from(count.min(HEADERS));
                if end > head || end.0 < count {
                    return None;
                }
                let heights = end.0 - count + 1..=end.0;
                let mut bytes = Vec::with_capacity(HEADER_LENGTH * count as usize);
                for height in heights {
                    bytes.extend(self.chain.header_at(Height(height))?.to_bytes());
                }
                Some(bytes.into())
            }
            SyncRequest::Blocks { first } => {
                let mut blocks: Vec<Bytes> = Vec::new();
                let mut room = BLOCKS_BYTES;
                for height in (first.0..=head.0).take(BLOCKS as usize) {
                    let bytes = Bytes::from(self.block(Height(height))?.to_bytes());
                    if bytes.len() > room && !blocks.is_empty() {
                        break;
                    }
                    room = room.saturating_sub(bytes.len());
                    blocks.push(bytes);
                }
                (!blocks.is_empty()).then(|| codec::encode(&blocks).into())
            }
            // The `wire` thread handles this request itself.
            SyncRequest::Stand => None,
        }
    }

    fn offer(&self, manifest: &Manifest) -> Option<Bytes> {
        let proof = self.snapshots.proof(manifest.height()).ok()?.into();
        let offer = SnapshotOffer { manifest: manifest.to_bytes().into(), proof };
        Some(codec::encode(&offer).into())
    }

    fn block(&self, height: Height) -> Option<Block> {
        self.chain.reader().block_at(height).ok().flatten()
    }
}
