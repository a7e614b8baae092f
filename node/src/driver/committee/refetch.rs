//! Fetches blocks again that a damaged segment held. Their headers are known, so no peer can send a wrong one.

use std::collections::BTreeMap;

use alloy_primitives::Bytes;
use synod_ledger::history::header_of;
use synod_ledger::log::blocks::{Fetched, Head, Tip};
use synod_types::{Block, Height, codec};
use tokio::runtime::Handle;

use super::fetch::{ANSWER_LIMIT, Answer, Question, ask};
use crate::driver::stop::Stop;
use crate::network::{Network, PeerName};

pub(in crate::driver) struct Refetch<'a> {
    network: &'a Network,
    runtime: &'a Handle,
    stop: &'a Stop,
    /// Those that have not failed yet.
    peers: Vec<PeerName>,
    /// The last answer.
    received: BTreeMap<Height, Bytes>,
}

impl<'a> Refetch<'a> {
    pub(in crate::driver) fn new(network: &'a Network, runtime: &'a Handle, stop: &'a Stop) -> Self {
        let peers = network.peers().into_iter().map(|peer| peer.name).collect();
        Self { network, runtime, stop, peers, received: BTreeMap::new() }
    }

    /// The block with this header; `None` if no peer sends it. A peer may lack it, so none is blamed.
    pub(in crate::driver) fn block(&mut self, height: Height, head: &Head) -> Option<Fetched> {
        let header = header_of(head).ok()?;
        let is_right = |bytes: &Bytes| {
            Block::from_bytes(bytes).is_ok_and(|block| block.header == header && block.check_body().is_ok())
        };
        let mut is_fresh = false;
        loop {
            if let Some(bytes) = self.received.remove(&height).filter(is_right) {
                return Some(Fetched {
                    block: Tip { height, hash: header.hash() },
                    parent: header.parent,
                    bytes,
                });
            }
            if std::mem::replace(&mut is_fresh, true) {
                self.peers.pop();
            }
            let peer = *self.peers.last().filter(|_| !self.stop.is_stopping())?;
            let blocks: Vec<Bytes> =
                match ask(self.network, self.runtime, peer, Question::Blocks { first: height }) {
                    Some(Answer::Here(answer)) => {
                        codec::decode::<_, ANSWER_LIMIT>(&answer).unwrap_or_default()
                    }
                    _ => Vec::new(),
                };
            self.received = (height.0..).map(Height).zip(blocks).collect();
        }
    }
}
