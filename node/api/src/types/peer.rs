//! Connected peers, and the links to them.

use serde::{Deserialize, Serialize};
use synod_types::Height;

/// A connected peer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerView {
    /// Its libp2p id.
    pub peer_id: String,
    /// Its address.
    pub address: String,
    /// Whether this node dialled.
    pub outbound: bool,
    /// The best height that it announced.
    pub height: Option<Height>,
    /// Milliseconds since it connected.
    pub connected_ms: u64,
    /// Its software.
    pub agent: Option<String>,
}

/// How the link to a peer behaved during the last 30 seconds, for `synod doctor`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkView {
    /// Its libp2p id.
    pub peer_id: String,
    /// Whether it is connected.
    pub connected: bool,
    /// How many answers to short questions were measured, at most 32.
    pub answers: u32,
    /// The median time until such an answer, in milliseconds.
    pub answer_ms: u32,
    /// How many of them came at least 180 ms later than that, here and there, as after a loss.
    pub late: u32,
    /// How many connections ended because data arrived damaged.
    pub damaged: u32,
    /// How fast data reaches the peer, if that is less than 1 Mbit/s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<u64>,
    /// Whether the last connection ended because nothing more came from the peer.
    pub fell_silent: bool,
    /// How often the peer connected again while it was still connected, as two machines with one key do.
    pub replaced: u32,
    /// Whether the peer has another genesis.
    pub other_genesis: bool,
    /// Whether the peer refuses this node, which is not listed in its closed network.
    pub refuses: bool,
}
