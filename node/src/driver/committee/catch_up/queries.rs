//! Defines the requests that a node sends to its peers to catch up, and their responses.

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_network::{Demerit, Network, PeerName, Subject};
use synod_types::{Height, codec};
use tokio::runtime::Handle;

use crate::driver::stop::StopHandle;

/// The maximum number of headers in one response.
pub(super) const HEADERS: u32 = 20_000;
/// The maximum size of a response, in bytes.
pub(in crate::driver) const ANSWER_LIMIT: usize = 8 * 1024 * 1024;

/// A request to a peer for chain data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SyncRequest {
    /// Requests consecutive block headers, ending at height `end`.
    Headers {
        /// The height of the last requested header.
        end: Height,
        /// The number of requested headers.
        count: u32,
    },
    /// Requests as many consecutive blocks as fit into one response, starting at `first`.
    Blocks {
        /// The height of the first requested block.
        first: Height,
    },
    /// Requests the manifest of the peer's newest snapshot. The response is an `SnapshotOffer`.
    Snapshot,
    /// Requests one chunk of a snapshot.
    Chunk {
        /// The snapshot's height.
        height: Height,
        /// The index of the chunk within the snapshot.
        index: u32,
    },
    /// Requests the peer's current epoch and height, for linearisable reads (see `reads`).
    Stand,
    /// Requests the manifest of the snapshot at which the history of a peer that does not prune begins. The response is
    /// a `SnapshotOffer`.
    BaseSnapshot,
}

impl SyncRequest {
    pub(in crate::driver) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        codec::decode::<Self, 64>(bytes).ok()
    }
}

/// A peer's response to a request for chain data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SyncResponse {
    /// The requested data.
    Here(Bytes),
    /// The requested blocks are pruned. The peer stores blocks from this height on (GEN-13).
    Pruned(Height),
    /// The peer does not have the requested data: the block is above its tip, or the snapshot does not exist
    /// or has been replaced.
    None,
}

impl SyncResponse {
    pub(super) fn to_bytes(&self) -> Bytes {
        codec::encode(self).into()
    }

    pub(in crate::driver::committee) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        codec::decode::<Self, ANSWER_LIMIT>(bytes).ok()
    }
}

/// Sends a request to one peer after another, and passes over slow peers. The iterator blocks until the next peer
/// responds, and yields `None` for a peer whose request failed or whose response is malformed. It ends early if
/// the node is stopping. Dropping it cancels the requests in flight.
pub(in crate::driver) fn responses<'a>(
    network: &'a Network,
    runtime: &'a Handle,
    stop: &'a StopHandle,
    peers: Vec<PeerName>,
    query: SyncRequest,
) -> impl Iterator<Item = (PeerName, Option<SyncResponse>)> + use<'a> {
    // This request has a protocol name of its own, which is part of the wire format.
    let subject = if query == SyncRequest::BaseSnapshot { Subject::Base } else { Subject::Sync };
    let query = Bytes::from(codec::encode(&query));
    let mut download = network.download(peers, subject, move |_| query.clone());
    std::iter::from_fn(move || {
        let (peer, response) = runtime.block_on(async {
            tokio::select! {
                biased;
                _ = stop.stopped() => None,
                next = download.next() => next,
            }
        })?;
        let bytes = match response {
            Ok(bytes) => bytes,
            Err(error) => {
                tracing::debug!(%peer, %error, "a peer did not respond");
                return Some((peer, None));
            }
        };
        let answer = SyncResponse::from_bytes(&bytes);
        if answer.is_none() {
            network.demote(peer, Demerit::Useless);
        }
        Some((peer, answer))
    })
}

/// A snapshot that a peer offers for download: its manifest and its finality proof.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) struct SnapshotOffer {
    pub(in crate::driver) manifest: Bytes,
    /// The encoded proof that the snapshot's block is final.
    pub(in crate::driver) proof: Bytes,
}
