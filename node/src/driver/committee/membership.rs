//! Questions about who may vote. They have a protocol name of their own, which older releases do not offer.
//!
//! - Before a change of the committee: which keys could a peer vote with? It signs its own name with each. The
//!   question for their incarnations is newer, and has another protocol name.
//! - Before a change of the rules: which rules does a member know, and who follows it (`outlook`)?
//! - At a member's start: which certificates do the members' newest signatures stand in (`seat`)?

use std::time::Duration;

use alloy_primitives::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_consensus_core::committee::Certificate;
use synod_types::{B256, Height, PublicKey, SecretKey, codec};

use super::epoch::Known;
use super::outlook::{Outlook, Seen};
use super::seat::{Offer, OwnSeat};
use crate::network::{KeyProof, Network, PeerName, RequestError, Subject};
use crate::rpc::types::CandidateView;

/// The domain tag of a key's proof.
const TAG: &[u8] = b"synod/candidate/v1";
/// The longest answer: a certificate of the largest committee for each of its members.
const ANSWER_LIMIT: usize = 512 * 1024;
/// The most members of a committee.
const MEMBERS: usize = 64;
/// How long a peer may take.
const PATIENCE: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Question {
    /// The answer is a [`Candidate`].
    Keys,
    /// The answer is a list of certificates.
    Signed,
    /// The answer is a [`Seen`].
    Outlook,
    /// The answer is a [`Seats`].
    Seats,
}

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
pub(super) struct Seats {
    node: Candidate,
    offers: Vec<Offer>,
}

impl Seats {
    /// This node, which its peers know as `name`.
    pub(super) fn own(seat: &OwnSeat, genesis: B256, name: PeerName, height: Height) -> Self {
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
pub(super) fn answer(
    question: &[u8],
    seat: &OwnSeat,
    (genesis, name): (B256, PeerName),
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

/// Asks a member what a change of the rules would meet there.
pub(super) async fn ask_outlook(network: &Network, peer: PeerName) -> Result<Seen, RequestError> {
    ask(network, peer, Question::Outlook).await.map(Seen::bounded)
}

/// Asks a peer for the newest certificate that each member has signed. They are not checked.
pub(super) async fn ask_signed(network: &Network, peer: PeerName) -> Result<Vec<Certificate>, RequestError> {
    let mut certificates: Vec<Certificate> = ask(network, peer, Question::Signed).await?;
    certificates.truncate(MEMBERS);
    Ok(certificates)
}

async fn ask<T: Serialize + DeserializeOwned>(
    network: &Network,
    peer: PeerName,
    question: Question,
) -> Result<T, RequestError> {
    let subject = if matches!(question, Question::Seats) { Subject::Seats } else { Subject::Membership };
    let asking = network.request_about(peer, subject, codec::encode(&question).into());
    let answer = tokio::time::timeout(PATIENCE, asking).await.unwrap_or(Err(RequestError::TimedOut))?;
    codec::decode::<T, ANSWER_LIMIT>(&answer).map_err(|error| RequestError::Broken(error.to_string()))
}
