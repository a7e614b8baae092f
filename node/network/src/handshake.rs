//! The admission handshake, which follows the hello. A closed network serves only committee members and
//! allowlisted nodes.
//!
//! After the hellos, each side sends a proof of its validator keys (`key_proof`). If either side has an
//! allowlist, both then state whether they admit the other. The rest of the node learns about the peer only
//! after this exchange.
//!
//! A node's allowlist may be out of date. The node therefore keeps an unknown peer if that peer admits the
//! node and claims a later epoch. Such a *sync-only peer* is sent no gossip, responses or messages, only the
//! requests needed for catching up. It can supply certificates and blocks, which are verifiable. A peer that
//! claims a false epoch thus learns only the height of this node's chain.
//!
//! A sync-only peer is dropped after 20 s without a response. A rejected node retries every 1 to 5 s.
//!
//! Admission is not part of libp2p's handshake, because members are identified by validator keys, which the
//! transport cannot see. An untrusted peer can therefore complete the transport handshake before it is
//! rejected.

use std::time::Duration;

use alloy_primitives::B256;
use libp2p::futures::{AsyncRead, AsyncWrite};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_types::{Epoch, codec};
use tokio::sync::watch;

use super::frame::{self, HelloError};
use super::key_proof::{HANDSHAKE_TAG, KeyProof};
use super::name::PeerName;
use super::policy::{AdmissionPolicy, Outcome};
use super::session_end::End;

/// The maximum size of a handshake frame, in bytes.
const LIMIT: usize = 256;

#[derive(Serialize, Deserialize)]
pub(super) struct Credentials {
    pub(super) is_closed: bool,
    pub(super) proof: KeyProof,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Verdict {
    /// The sender admits the peer, according to the allowlist of the given epoch.
    Admitted(Epoch),
    /// The receiver of this message is not on the sender's allowlist. The sender may follow up with its final
    /// decision, `SyncOnly` or `Refused`.
    Unknown,
    /// The sender keeps the connection, but only to sync from the peer.
    SyncOnly,
    /// The sender rejects the peer and closes the connection.
    Refused,
}

/// Performs the admission handshake: each side proves which validator keys it holds, and says whether it
/// admits the other.
pub(super) async fn exchange(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    policy: &watch::Receiver<AdmissionPolicy>,
    genesis: B256,
    peer: PeerName,
    time_limit: Duration,
) -> Result<Outcome, End> {
    let policy = policy.borrow().clone();
    send(stream, &Credentials { is_closed: policy.guests.is_some(), proof: policy.pass.clone() }, time_limit)
        .await?;
    let theirs: Credentials = receive(stream, time_limit).await?;
    let mut outcome =
        Outcome { keys: theirs.proof.proven(HANDSHAKE_TAG, genesis, peer), sync_only_epoch: None };
    if policy.guests.is_none() && !theirs.is_closed {
        return Ok(outcome);
    }
    let is_admitted = policy.admits(peer, &outcome.keys);
    send(stream, &if is_admitted { Verdict::Admitted(policy.epoch) } else { Verdict::Unknown }, time_limit)
        .await?;
    match (is_admitted, receive(stream, time_limit).await?) {
        (true, Verdict::Admitted(_)) => {}
        (true, _) if receive::<Verdict>(stream, time_limit).await? == Verdict::SyncOnly => {}
        (false, Verdict::Admitted(epoch)) if epoch > policy.epoch => {
            send(stream, &Verdict::SyncOnly, time_limit).await?;
            outcome.sync_only_epoch = Some(epoch);
        }
        (false, Verdict::Admitted(_)) => {
            send(stream, &Verdict::Refused, time_limit).await?;
            // Wait for the peer to close after it has read the verdict. Closing first could discard the
            // verdict.
            let _ = frame::read_length(stream, LIMIT, time_limit).await;
            return Err(End::NotAdmitted);
        }
        _ => return Err(End::Refused),
    }
    Ok(outcome)
}

async fn send(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &impl Serialize,
    time_limit: Duration,
) -> Result<(), End> {
    let mut buffer = Vec::new();
    frame::append(&mut buffer, &codec::encode(message));
    Ok(frame::write(stream, &buffer, time_limit).await?)
}

async fn receive<T: Serialize + DeserializeOwned>(
    stream: &mut (impl AsyncRead + Unpin),
    time_limit: Duration,
) -> Result<T, End> {
    let length = frame::read_length(stream, LIMIT, time_limit).await?;
    let bytes = frame::read_body(stream, length, time_limit).await?;
    codec::decode::<T, { 4 * LIMIT }>(&bytes).map_err(|_| HelloError::Malformed.into())
}
