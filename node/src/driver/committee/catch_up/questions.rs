//! The questions of a node that catches up, and their answers.

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_types::{Height, codec};
use tokio::runtime::Handle;

use crate::network::{Demerit, Network, PeerName};

/// The most headers in one answer.
pub(super) const HEADERS: u32 = 20_000;
/// The largest answer.
pub(in crate::driver) const ANSWER_LIMIT: usize = 8 * 1024 * 1024;

/// A question to a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) enum Question {
    /// Headers of the chain, in order, up to `end`.
    Headers {
        /// The last one's height.
        end: Height,
        /// How many.
        count: u32,
    },
    /// Blocks of the chain from `first` upwards, as many as fit.
    Blocks {
        /// The first one's height.
        first: Height,
    },
    /// The newest snapshot. The answer is an `Offer`.
    Snapshot,
    /// A chunk of a snapshot.
    Chunk {
        /// The snapshot's height.
        height: Height,
        /// Its index.
        index: u32,
    },
    /// The peer's epoch and height (`reads`).
    Stand,
}

impl Question {
    pub(in crate::driver) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        codec::decode::<Self, 64>(bytes).ok()
    }
}

/// An answer to a question.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) enum Answer {
    /// The requested data.
    Here(Bytes),
    /// These blocks are pruned. The peer has those from this height on (GEN-13).
    Pruned(Height),
    /// The peer does not have it: it is above the tip, there is no snapshot, or a newer one has replaced it.
    None,
}

impl Answer {
    pub(super) fn to_bytes(&self) -> Bytes {
        codec::encode(self).into()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        codec::decode::<Self, ANSWER_LIMIT>(bytes).ok()
    }
}

/// A peer's answer, or `None` if there was none.
pub(in crate::driver) fn ask(
    network: &Network,
    runtime: &Handle,
    peer: PeerName,
    question: Question,
) -> Option<Answer> {
    match runtime.block_on(network.request(peer, Bytes::from(codec::encode(&question)))) {
        Ok(answer) => {
            let answer = Answer::from_bytes(&answer);
            if answer.is_none() {
                network.demote(peer, Demerit::Useless);
            }
            answer
        }
        Err(error) => {
            tracing::debug!(%peer, %error, "a peer did not answer");
            None
        }
    }
}

/// A peer's offer of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::driver) struct Offer {
    pub(in crate::driver) manifest: Bytes,
    /// Proves that the snapshot's block is final.
    pub(in crate::driver) proof: Bytes,
}
