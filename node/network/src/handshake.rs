//! The handshake after the hello. In a closed network, only members and listed nodes get anything.
//!
//! After the hellos, each side shows a proof of its validator keys (`key_proof`). If either
//! side is closed, both then say whether they admit the other. All this happens before the node hears of the peer.
//!
//! A node's own list may be out of date. So it keeps a peer that it does not know, if that peer admits it and claims a
//! later epoch. Such a *sync-only peer* gets no gossip, no answer and no message, except the questions that catching up needs. It
//! can send certificates and blocks, which prove themselves. A peer that lies about its epoch thus learns how high this
//! node's chain is, and nothing else.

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

/// The longest frame of the exchange.
const LIMIT: usize = 256;

#[derive(Serialize, Deserialize)]
struct Credentials {
    is_closed: bool,
    proof: KeyProof,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Verdict {
    /// The peer is admitted, by the list of this epoch.
    Admitted(Epoch),
    /// It is not on the list. One of the next two follows.
    Unknown,
    /// It stays as a sync-only peer.
    SyncOnly,
    /// It must go.
    Refused,
}

/// Exchanges key proofs and verdicts with a peer. An older release knows neither, and gets in only if it is listed.
pub(super) async fn exchange(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    policy: &watch::Receiver<AdmissionPolicy>,
    genesis: B256,
    peer: PeerName,
    is_old: bool,
    patience: Duration,
) -> Result<Outcome, End> {
    let policy = policy.borrow().clone();
    if is_old {
        return policy.admits(peer, &[]).then(Outcome::default).ok_or(End::NotAdmitted);
    }
    send(stream, &Credentials { is_closed: policy.guests.is_some(), proof: policy.pass.clone() }, patience)
        .await?;
    let theirs: Credentials = receive(stream, patience).await?;
    let mut outcome =
        Outcome { keys: theirs.proof.proven(HANDSHAKE_TAG, genesis, peer), sync_only_epoch: None };
    if policy.guests.is_none() && !theirs.is_closed {
        return Ok(outcome);
    }
    let is_admitted = policy.admits(peer, &outcome.keys);
    send(stream, &if is_admitted { Verdict::Admitted(policy.epoch) } else { Verdict::Unknown }, patience)
        .await?;
    match (is_admitted, receive(stream, patience).await?) {
        (true, Verdict::Admitted(_)) => {}
        (true, _) if receive::<Verdict>(stream, patience).await? == Verdict::SyncOnly => {}
        (false, Verdict::Admitted(epoch)) if epoch > policy.epoch => {
            send(stream, &Verdict::SyncOnly, patience).await?;
            outcome.sync_only_epoch = Some(epoch);
        }
        (false, Verdict::Admitted(_)) => {
            send(stream, &Verdict::Refused, patience).await?;
            // The peer closes when it has read that. Closing first could discard it.
            let _ = frame::read_length(stream, LIMIT, patience).await;
            return Err(End::NotAdmitted);
        }
        _ => return Err(End::Refused),
    }
    Ok(outcome)
}

async fn send(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &impl Serialize,
    patience: Duration,
) -> Result<(), End> {
    let mut buffer = Vec::new();
    frame::append(&mut buffer, &codec::encode(message));
    Ok(frame::write(stream, &buffer, patience).await?)
}

async fn receive<T: Serialize + DeserializeOwned>(
    stream: &mut (impl AsyncRead + Unpin),
    patience: Duration,
) -> Result<T, End> {
    let length = frame::read_length(stream, LIMIT, patience).await?;
    let bytes = frame::read_body(stream, length, patience).await?;
    codec::decode::<T, { 4 * LIMIT }>(&bytes).map_err(|_| HelloError::Malformed.into())
}
