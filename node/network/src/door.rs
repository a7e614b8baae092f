//! Closed networks: only members and listed nodes get anything.
//!
//! After the hellos, each side shows a *pass*: its validator keys, each with a signature of the node's name. If either
//! side is closed, both then say whether they admit the other. All this happens before the node hears of the peer.
//!
//! A node's own list may be out of date. So it keeps a peer that it does not know, if that peer admits it and claims a
//! later epoch. Such a *guide* gets no gossip, no answer and no message, except the questions that catching up needs. It
//! can send certificates and blocks, which prove themselves. A peer that lies about its epoch thus learns how high this
//! node's chain is, and nothing else.

use std::collections::BTreeSet;
use std::time::Duration;

use alloy_primitives::B256;
use libp2p::futures::{AsyncRead, AsyncWrite};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_types::signature::{self, Signature};
use synod_types::{Epoch, PublicKey, SecretKey, codec};
use tokio::sync::watch;

use super::frame::{self, HelloError};
use super::name::PeerName;
use super::session::End;

/// The domain tag of a pass.
const TAG: &[u8] = b"synod/pass/v1";
/// A node has a present and a next key.
const KEYS: usize = 2;
/// The longest frame of the exchange.
const LIMIT: usize = 256;
/// A guide is dropped when it has not answered a question for this long.
pub(super) const GUIDE_PATIENCE: Duration = Duration::from_secs(20);

/// Whom a node admits, and what it shows to be admitted. The default is open, and shows nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Door {
    /// The epoch from which the list is.
    pub epoch: Epoch,
    /// Whom it admits; `None` for everybody.
    pub guests: Option<Guests>,
    /// This node's proof of its validator keys.
    pub pass: Pass,
}

/// Whom a closed network admits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Guests {
    /// The listed nodes.
    pub nodes: BTreeSet<PeerName>,
    /// The members' keys.
    pub keys: BTreeSet<PublicKey>,
}

/// Validator keys, each with its signature of a node's name. Only that node can use it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pass(Vec<(PublicKey, Signature)>);

/// The result of the exchange.
#[derive(Clone, Debug, Default)]
pub(super) struct Entry {
    /// The keys that the peer has proved to have.
    pub(super) keys: Vec<PublicKey>,
    /// The epoch that it claims, if it is only a guide.
    pub(super) guides_to: Option<Epoch>,
}

#[derive(Serialize, Deserialize)]
struct Knock {
    is_closed: bool,
    pass: Pass,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Verdict {
    /// The peer is admitted, by the list of this epoch.
    Admitted(Epoch),
    /// It is not on the list. One of the next two follows.
    Unknown,
    /// It stays as a guide.
    Guide,
    /// It must go.
    Refused,
}

impl Pass {
    /// The pass of the node with this name.
    pub fn new(genesis: B256, name: PeerName, keys: &[SecretKey]) -> Self {
        let signed = signed_bytes(genesis, name);
        Self(keys.iter().take(KEYS).map(|key| (key.public(), key.sign(&signed))).collect())
    }

    fn proven(&self, genesis: B256, name: PeerName) -> Vec<PublicKey> {
        let signed = signed_bytes(genesis, name);
        let valid = self.0.iter().take(KEYS).filter(|(key, proof)| signature::verify(key, &signed, proof));
        valid.map(|(key, _)| *key).collect()
    }
}

fn signed_bytes(genesis: B256, name: PeerName) -> Vec<u8> {
    [TAG, genesis.as_slice(), name.as_bytes()].concat()
}

impl Door {
    pub(super) fn admits(&self, peer: PeerName, keys: &[PublicKey]) -> bool {
        let lists = |guests: &Guests| {
            guests.nodes.contains(&peer) || keys.iter().any(|key| guests.keys.contains(key))
        };
        self.guests.as_ref().is_none_or(lists)
    }

    /// Whether the exchange would still end so.
    pub(super) fn upholds(&self, peer: PeerName, entry: &Entry) -> bool {
        let is_admitted = self.admits(peer, &entry.keys);
        entry.guides_to.map_or(is_admitted, |theirs| !is_admitted && theirs > self.epoch)
    }
}

/// Exchanges passes and verdicts with a peer. An older release knows neither, and gets in only if it is listed.
pub(super) async fn enter(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    door: &watch::Receiver<Door>,
    (genesis, peer, is_old): (B256, PeerName, bool),
    patience: Duration,
) -> Result<Entry, End> {
    let door = door.borrow().clone();
    if is_old {
        return door.admits(peer, &[]).then(Entry::default).ok_or(End::NotAdmitted);
    }
    say(stream, &Knock { is_closed: door.guests.is_some(), pass: door.pass.clone() }, patience).await?;
    let theirs: Knock = hear(stream, patience).await?;
    let mut entry = Entry { keys: theirs.pass.proven(genesis, peer), guides_to: None };
    if door.guests.is_none() && !theirs.is_closed {
        return Ok(entry);
    }
    let is_admitted = door.admits(peer, &entry.keys);
    say(stream, &if is_admitted { Verdict::Admitted(door.epoch) } else { Verdict::Unknown }, patience)
        .await?;
    match (is_admitted, hear(stream, patience).await?) {
        (true, Verdict::Admitted(_)) => {}
        (true, _) if hear::<Verdict>(stream, patience).await? == Verdict::Guide => {}
        (false, Verdict::Admitted(epoch)) if epoch > door.epoch => {
            say(stream, &Verdict::Guide, patience).await?;
            entry.guides_to = Some(epoch);
        }
        (false, Verdict::Admitted(_)) => {
            say(stream, &Verdict::Refused, patience).await?;
            // The peer closes when it has read that. Closing first could discard it.
            let _ = frame::read_length(stream, LIMIT, patience).await;
            return Err(End::NotAdmitted);
        }
        _ => return Err(End::Refused),
    }
    Ok(entry)
}

async fn say(
    stream: &mut (impl AsyncWrite + Unpin),
    said: &impl Serialize,
    patience: Duration,
) -> Result<(), End> {
    let mut buffer = Vec::new();
    frame::append(&mut buffer, &codec::encode(said));
    Ok(frame::write(stream, &buffer, patience).await?)
}

async fn hear<T: Serialize + DeserializeOwned>(
    stream: &mut (impl AsyncRead + Unpin),
    patience: Duration,
) -> Result<T, End> {
    let length = frame::read_length(stream, LIMIT, patience).await?;
    let bytes = frame::read_body(stream, length, patience).await?;
    codec::decode::<T, { 4 * LIMIT }>(&bytes).map_err(|_| HelloError::Malformed.into())
}
