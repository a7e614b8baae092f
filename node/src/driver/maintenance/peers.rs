//! Asks peers for what a repair needs, with the messages of any release. The hashes are known, so no peer can send anything
//! wrong. A peer may lack it, so none is blamed.

use std::collections::BTreeMap;
use std::time::Duration;

use alloy_primitives::Bytes;
use crossbeam_channel::{bounded, select};
use synod_consensus_core::pow::Message;
use synod_ledger::log::blocks::Tip;
use synod_ledger::log::sealed::Summary;
use synod_types::{Block, BlockHash, Genesis, Header, Height, codec};
use tokio::runtime::Handle;

use crate::driver::committee::catch_up::questions::{ANSWER_LIMIT, Answer, Question, ask};
use crate::driver::peers::PeerTable;
use crate::driver::stop::Stop;
use crate::driver::storage::headers;
use crate::network::{Class, Network, PeerName};

/// How long a peer may take to answer a direct message.
const PATIENCE: Duration = Duration::from_secs(5);
const HEADERS_AT_ONCE: u64 = 2_000;

/// The connected peers, for one thread that may block.
#[derive(Clone)]
pub(in crate::driver) struct Peers {
    network: Network,
    table: PeerTable,
    runtime: Handle,
    pub(in crate::driver) stop: Stop,
}

impl Peers {
    pub(in crate::driver) fn new(network: &Network, table: &PeerTable, stop: &Stop) -> Self {
        Self {
            network: network.clone(),
            table: table.clone(),
            runtime: Handle::current(),
            stop: stop.clone(),
        }
    }

    /// Their names, until the node stops.
    pub(in crate::driver) fn each(&self) -> impl Iterator<Item = PeerName> {
        self.network.peers().into_iter().map(|peer| peer.name).take_while(|_| !self.stop.is_stopping())
    }

    /// Asks a node under a committee.
    pub(in crate::driver) fn request(&self, peer: PeerName, question: Question) -> Option<Bytes> {
        match ask(&self.network, &self.runtime, peer, question)? {
            Answer::Here(answer) => Some(answer),
            Answer::Pruned(_) | Answer::None => None,
        }
    }

    /// Sends a direct message, and waits for one that `read` takes as the answer.
    pub(in crate::driver) fn exchange<T: Send + 'static>(
        &self,
        peer: PeerName,
        question: Vec<u8>,
        read: impl Fn(&[u8]) -> Option<T> + Send + Sync + 'static,
    ) -> Option<T> {
        let (reply, answer) = bounded(1);
        let _awaited = self.table.await_reply(move |from, data| {
            from == peer && read(data).is_some_and(|found| reply.try_send(found).is_ok())
        });
        self.network.send(peer, Class::Vote, question.into());
        select! {
            recv(answer) -> answer => answer.ok(),
            recv(self.stop.signal()) -> _ => None,
            default(PATIENCE) => None,
        }
    }

    /// Under proof of work: at least one header above a block.
    fn headers_after(&self, peer: PeerName, parent: BlockHash) -> Option<Vec<Header>> {
        let question = Message::AskHeaders { locator: vec![parent] }.to_bytes();
        self.exchange(peer, question, move |data| match Message::from_bytes(data) {
            Ok(Message::Headers { headers }) if headers.first()?.parent() == parent => {
                Some(headers.iter().map(|one| *one.header()).collect())
            }
            _ => None,
        })
    }

    /// Under proof of work: all headers from the one above the genesis block up to `base`.
    pub(in crate::driver) fn headers(&self, genesis: BlockHash, base: Tip) -> Option<Vec<Header>> {
        self.chain(genesis, base, |peer, parent, _| self.headers_after(peer, parent))
    }

    /// The headers from the one above `below` up to `top`, whose height counts from there. `ask` gets the last known hash, and
    /// how many are known.
    fn chain(
        &self,
        below: BlockHash,
        top: Tip,
        ask: impl Fn(PeerName, BlockHash, u64) -> Option<Vec<Header>>,
    ) -> Option<Vec<Header>> {
        self.each().find_map(|peer| {
            let mut found: Vec<Header> = Vec::new();
            while (found.len() as u64) < top.height.0 {
                let last = found.last().map_or(below, Header::hash);
                let more = ask(peer, last, found.len() as u64)?;
                more.first().filter(|first| first.parent == last)?;
                headers::extend(&mut found, top, more.into_iter());
            }
            headers::reach(&found, top).then_some(found)
        })
    }
}

/// Fetches blocks in the order of their heights.
pub(super) struct Refetch<'a> {
    peers: &'a Peers,
    is_mined: bool,
    /// Those that have not failed yet.
    left: Vec<PeerName>,
    /// The last answer.
    received: BTreeMap<Height, Bytes>,
}

impl<'a> Refetch<'a> {
    pub(in crate::driver) fn new(peers: &'a Peers, genesis: &Genesis) -> Self {
        let is_mined = !genesis.ordering.has_committee();
        Self { peers, is_mined, left: peers.each().collect(), received: BTreeMap::new() }
    }

    /// The headers in a segment whose table is lost, too. Its summary names the last one.
    pub(super) fn headers_in(&self, summary: &Summary) -> Option<BTreeMap<Height, Header>> {
        let top = Tip { height: Height(summary.next - summary.low), hash: BlockHash(summary.top) };
        let found = self.peers.chain(BlockHash(summary.below), top, |peer, parent, known| {
            if self.is_mined {
                return self.peers.headers_after(peer, parent);
            }
            let count = (top.height.0 - known).min(HEADERS_AT_ONCE);
            let end = Height(summary.low + known + count - 1);
            let bytes = self.peers.request(peer, Question::Headers { end, count: count as u32 })?;
            Some(bytes.as_chunks().0.iter().map(Header::from_bytes).collect())
        })?;
        Some((summary.low..).map(Height).zip(found).collect())
    }

    /// The block with this header; `None` if no peer sends it.
    pub(in crate::driver) fn block(&mut self, height: Height, header: &Header) -> Option<Block> {
        let mut has_asked = false;
        loop {
            let block = self.received.remove(&height).and_then(|bytes| Block::from_bytes(&bytes).ok());
            if let Some(block) = block.filter(|block| block.header == *header && block.check_body().is_ok()) {
                return Some(block);
            }
            if std::mem::replace(&mut has_asked, true) {
                self.left.pop();
            }
            let peer = *self.left.last().filter(|_| !self.peers.stop.is_stopping())?;
            let blocks = self.ask(peer, height, header.hash()).unwrap_or_default();
            self.received = (height.0..).map(Height).zip(blocks).collect();
        }
    }

    /// The block, and perhaps some above it.
    fn ask(&self, peer: PeerName, first: Height, hash: BlockHash) -> Option<Vec<Bytes>> {
        if !self.is_mined {
            return codec::decode::<_, ANSWER_LIMIT>(&self.peers.request(peer, Question::Blocks { first })?)
                .ok();
        }
        let question = Message::AskBody { block_hash: hash }.to_bytes();
        self.peers.exchange(peer, question, move |data| match Message::from_bytes(data) {
            Ok(Message::Body(body)) if body.hash() == hash => Some(vec![body.bytes().clone()]),
            Ok(Message::NoBody { block_hash }) if block_hash == hash => Some(Vec::new()),
            _ => None,
        })
    }
}
