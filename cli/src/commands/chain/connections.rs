//! Formats the output of `synod chain peers` on a proof-of-work network, which lists the node's own
//! connections.

use std::fmt;

use serde::Serialize;
use synod_api::diagnosis::duration;
use synod_api::types::{Concern, PeerView, StatusView};

use crate::node_flags::with_node_flags;
use crate::output::{count, escape_line};

#[derive(Debug, Serialize)]
pub(super) struct Connections {
    peers: Vec<PeerView>,
    isolated: bool,
    #[serde(skip)]
    isolation: Option<Concern>,
}

impl Connections {
    pub(super) fn new(status: &StatusView, peers: Vec<PeerView>) -> Self {
        let isolation = if peers.is_empty() { status.isolation() } else { None };
        Self { peers, isolated: isolation.is_some(), isolation }
    }
}

impl fmt::Display for Connections {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", count(self.peers.len() as u64, "peer"))?;
        for peer in &self.peers {
            let direction = if peer.outbound { "outbound" } else { "inbound" };
            let height = peer.height.map_or_else(|| "unknown".to_owned(), |height| height.to_string());
            let version = escape_line(peer.agent.as_deref().unwrap_or("unknown version"));
            let age = duration(peer.connected_ms / 1_000);
            write!(formatter, "\n  {}  {}", escape_line(&peer.peer_id), escape_line(&peer.address))?;
            write!(formatter, "\n    {direction}, connected for {age}, height {height}, {version}")?;
            write!(formatter, "\n    {}", describe_clock_offset(peer.clock_ahead_seconds))?;
        }
        if let Some(Concern { sentence, hint, .. }) = &self.isolation {
            write!(formatter, "\n! {sentence}\n  {}", with_node_flags(hint))?;
        }
        Ok(())
    }
}

/// Describes another node's clock, which is `ahead_seconds` ahead of the queried node's.
pub(super) fn describe_clock_offset(ahead_seconds: Option<i64>) -> String {
    match ahead_seconds {
        None => "clock not reported".to_owned(),
        Some(0) => "clock offset 0 s".to_owned(),
        Some(seconds @ 1..) => format!("clock {} ahead of this node's", duration(seconds.unsigned_abs())),
        Some(seconds) => format!("clock {} behind this node's", duration(seconds.unsigned_abs())),
    }
}
