//! Discovers the validator keys that each peer could vote with, before a committee change. A peer proves that
//! it holds a key by signing its own peer ID.

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_api::types::CandidateView;
use synod_network::{KeyProof, Network, PeerName, Reply, RequestError};
use synod_types::{B256, Height, PublicKey, SecretKey, codec};
use tokio::runtime::Handle;

use crate::blocking::ThreadLimit;
use crate::driver::committee::queries::{MembershipRequest, TIMEOUT, ask};
use crate::driver::committee::seat::copies::waiting_members;
use crate::driver::committee::seat::{OwnSeat, SeatOffer};

/// The domain separation tag for proofs of key possession.
const TAG: &[u8] = b"synod/candidate/v1";

/// A node that could join the committee, with proof of the validator keys that it holds.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct CandidateNode {
    keys: KeyProof,
    /// The height of the candidate node's chain tip.
    height: Height,
}

impl CandidateNode {
    /// Describes this node as a committee candidate. `name` is its peer ID.
    fn own(keys: &[SecretKey], genesis: B256, name: PeerName, height: Height) -> Self {
        Self { keys: KeyProof::with_tag(TAG, genesis, name, keys), height }
    }
}

/// A node's validator keys (the current key first), and whether the node could vote with each key.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::driver) struct CandidateSeats {
    node: CandidateNode,
    offers: Vec<SeatOffer>,
}

impl CandidateSeats {
    /// Describes this node's validator keys. `name` is its peer ID.
    pub(in crate::driver) fn own(seat: &OwnSeat, genesis: B256, name: PeerName, height: Height) -> Self {
        let (keys, offers): (Vec<_>, _) = seat.offers().into_iter().unzip();
        Self { node: CandidateNode::own(&keys, genesis, name, height), offers }
    }

    /// Returns the height of the node's chain tip.
    pub(in crate::driver::committee) fn height(&self) -> Height {
        self.node.height
    }

    /// Returns the validator keys that the node has proved it holds. A key without a vote journal is returned
    /// as `Err`.
    pub(in crate::driver::committee) fn proven(
        &self,
        genesis: B256,
        name: PeerName,
    ) -> Vec<Result<CandidateView, PublicKey>> {
        let keys = self.node.keys.proven(TAG, genesis, name);
        let view = |(&key, offer): (&PublicKey, &SeatOffer)| {
            let incarnation = match offer {
                SeatOffer::None => return Err(key),
                SeatOffer::Unknown => None,
                SeatOffer::Incarnation(incarnation) => Some(*incarnation),
            };
            let replaces = keys.first().copied().filter(|present| *present != key);
            Ok(CandidateView { key, height: self.node.height, incarnation, replaces })
        };
        keys.iter().zip(&self.offers).map(view).collect()
    }
}

/// Responds to peers' requests for this node's validator keys. The responses depend on files, so they are built
/// outside the `wire` thread, which must keep serving peers while the disk hangs.
pub(crate) struct SeatResponder {
    seat: OwnSeat,
    genesis: B256,
    name: PeerName,
    disk_reader: ThreadLimit,
    runtime: Handle,
}

impl SeatResponder {
    /// Creates a responder on the current runtime. `name` is this node's peer ID.
    pub(crate) fn new(seat: OwnSeat, genesis: B256, name: PeerName) -> Self {
        Self { seat, genesis, name, disk_reader: ThreadLimit::new(1), runtime: Handle::current() }
    }

    /// Responds to [`MembershipRequest::Seats`].
    pub(in crate::driver::committee) fn send_seats(&self, tip: Height, reply: Reply) {
        let Self { genesis, name, .. } = *self;
        self.respond(reply, move |seat| codec::encode(&CandidateSeats::own(seat, genesis, name, tip)).into());
    }

    /// Tells a peer whether this member waits with a copied vote journal.
    pub(in crate::driver::committee) fn send_is_waiting(&self, reply: Reply) {
        reply.send(waiting_members::response(self.seat.is_waiting_member()));
    }

    fn respond(&self, reply: Reply, build: impl FnOnce(&OwnSeat) -> Bytes + Send + 'static) {
        let seat = self.seat.clone();
        let disk_reader = self.disk_reader.clone();
        // The timeout and the peers' request slots bound the number of these tasks.
        self.runtime.spawn(async move {
            match tokio::time::timeout(TIMEOUT, disk_reader.run(move || build(&seat))).await {
                Ok(response) => reply.send(response),
                Err(_) => reply.refuse(),
            }
        });
    }
}

/// Requests a peer's validator keys.
pub(in crate::driver::committee) async fn ask_seats(
    network: &Network,
    peer: PeerName,
) -> Result<CandidateSeats, RequestError> {
    ask(network, peer, MembershipRequest::Seats).await
}
