//! The keys that a peer could vote with, before a change of the committee. The peer signs its own name with each.

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_types::{B256, Height, PublicKey, SecretKey, codec};

use super::outlook::Outlook;
use crate::driver::committee::epoch::Known;
use crate::driver::committee::questions::{PATIENCE, Question, ask};
use crate::driver::committee::seat::{Offer, OwnSeat};
use crate::network::{KeyProof, Network, PeerName, RequestError};
use crate::rpc::types::CandidateView;

/// The domain tag of a key's proof.
const TAG: &[u8] = b"synod/candidate/v1";

/// A node that could vote.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Candidate {
    keys: KeyProof,
    /// The height of its tip.
    height: Height,
}

impl Candidate {
    /// This node, which its peers know as `name`.
    fn own(keys: &[SecretKey], genesis: B256, name: PeerName, height: Height) -> Self {
        Self { keys: KeyProof::with_tag(TAG, genesis, name, keys), height }
    }
}

/// All keys of a node, the present one first, and whether it would vote with each.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in crate::driver) struct Seats {
    node: Candidate,
    offers: Vec<Offer>,
}

impl Seats {
    /// This node, which its peers know as `name`.
    pub(in crate::driver) fn own(seat: &OwnSeat, genesis: B256, name: PeerName, height: Height) -> Self {
        let (keys, offers): (Vec<_>, _) = seat.offers().into_iter().unzip();
        Self { node: Candidate::own(&keys, genesis, name, height), offers }
    }

    /// The keys that the node has proved to have. Those without a journal are errors.
    pub(super) fn proven(&self, genesis: B256, name: PeerName) -> Vec<Result<CandidateView, PublicKey>> {
        let keys = self.node.keys.proven(TAG, genesis, name);
        let view = |(&key, offer): (&PublicKey, &Offer)| {
            let incarnation = match offer {
                Offer::None => return Err(key),
                Offer::Unknown => None,
                Offer::Incarnation(incarnation) => Some(*incarnation),
            };
            let replaces = keys.first().copied().filter(|present| *present != key);
            Ok(CandidateView { key, height: self.node.height, incarnation, replaces })
        };
        keys.iter().zip(&self.offers).map(view).collect()
    }
}

/// The answer to a peer. `None` when the question is malformed.
pub(in crate::driver) fn answer(
    question: &[u8],
    seat: &OwnSeat,
    genesis: B256,
    name: PeerName,
    epochs: &impl Known,
    outlook: &Outlook,
) -> Option<Bytes> {
    let answer = match codec::decode::<Question, 16>(question).ok()? {
        Question::Keys => {
            let usable = seat.offers().into_iter().filter(|(_, offer)| *offer != Offer::None);
            let keys: Vec<SecretKey> = usable.map(|(key, _)| key).collect();
            codec::encode(&Candidate::own(&keys, genesis, name, epochs.tip()))
        }
        Question::Seats => codec::encode(&Seats::own(seat, genesis, name, epochs.tip())),
        Question::Signed => codec::encode(&epochs.newest_of_each_signer()),
        Question::Outlook => codec::encode(&outlook.seen()),
    };
    Some(answer.into())
}

/// Asks a peer for its keys.
pub(super) async fn ask_seats(network: &Network, peer: PeerName) -> Result<Seats, RequestError> {
    let asking = async {
        match ask(network, peer, Question::Seats).await {
            Err(RequestError::Unsupported) => Ok(Seats {
                node: ask(network, peer, Question::Keys).await?,
                offers: vec![Offer::Unknown; KeyProof::KEYS],
            }),
            answer => answer,
        }
    };
    tokio::time::timeout(PATIENCE, asking).await.unwrap_or(Err(RequestError::TimedOut))
}
