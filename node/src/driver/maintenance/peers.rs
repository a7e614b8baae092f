//! Fetches the data needed for a repair from peers, using messages that every release supports. The expected
//! hashes are known, so a peer cannot supply false data. Peers may legitimately lack the data, so they are
//! not penalised.

use std::collections::BTreeMap;
use std::time::Duration;

use alloy_primitives::Bytes;
use crossbeam_channel::{bounded, select};
use synod_consensus_core::pow::Message;
use synod_ledger::log::blocks::Tip;
use synod_ledger::log::sealed::Summary;
use synod_types::{Block, BlockHash, Genesis, Header, Height, codec};
use tokio::runtime::Handle;

use crate::driver::committee::catch_up::queries::{ANSWER_LIMIT, Answer, Query};
use crate::driver::committee::catch_up::slow_peers::SlowPeers;
use crate::driver::peers::PeerTable;
use crate::driver::stop::Stop;
use crate::driver::storage::headers;
use crate::network::{Class, Network, PeerName};

/// The timeout for a peer's response to a direct message.
const TIMEOUT: Duration = Duration::from_secs(5);
const HEADERS_AT_ONCE: u64 = 2_000;

/// A blocking client for requests to the connected peers, for use by a single thread.
#[derive(Clone)]
pub(in crate::driver) struct Peers {
    network: Network,
    table: PeerTable,
    slow: SlowPeers,
    runtime: Handle,
    pub(in crate::driver) stop: Stop,
}

impl Peers {
    pub(in crate::driver) fn new(network: &Network, table: &PeerTable, stop: &Stop) -> Self {
        Self {
            network: network.clone(),
            table: table.clone(),
            slow: SlowPeers::default(),
            runtime: Handle::current(),
            stop: stop.clone(),
        }
    }

    /// Iterates over the connected peers' IDs, slow peers last, ending early if the node is stopping.
    pub(in crate::driver) fn each(&self) -> impl Iterator<Item = PeerName> {
        let mut peers: Vec<_> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        peers.sort_by_cached_key(|peer| self.slow.contains(*peer));
        peers.into_iter().take_while(|_| !self.stop.is_stopping())
    }

    /// Requests chain data from a peer, on a network with a committee.
    pub(in crate::driver) fn request(&self, peer: PeerName, query: Query) -> Option<Bytes> {
        match self.runtime.block_on(self.slow.request(&self.network, peer, query))? {
            Answer::Here(answer) => Some(answer),
            Answer::Pruned(_) | Answer::None => None,
        }
    }

    /// Sends a direct message, and waits for a message from that peer that `read` accepts as the response.
    pub(in crate::driver) fn exchange<T: Send + 'static>(
        &self,
        peer: PeerName,
        query: Vec<u8>,
        read: impl Fn(&[u8]) -> Option<T> + Send + Sync + 'static,
    ) -> Option<T> {
        let (reply, answer) = bounded(1);
        let _awaited = self.table.await_reply(move |from, data| {
            from == peer && read(data).is_some_and(|found| reply.try_send(found).is_ok())
        });
        self.network.send(peer, Class::Vote, query.into());
        select! {
            recv(answer) -> answer => answer.ok(),
            recv(self.stop.signal()) -> _ => None,
            default(TIMEOUT) => None,
        }
    }

    /// Requests one or more headers that follow block `parent`, under proof of work.
    fn headers_after(&self, peer: PeerName, parent: BlockHash) -> Option<Vec<Header>> {
        let query = Message::AskHeaders { locator: vec![parent] }.to_bytes();
        self.exchange(peer, query, move |data| match Message::from_bytes(data) {
            Ok(Message::Headers { headers }) if headers.first()?.parent() == parent => {
                Some(headers.iter().map(|one| *one.header()).collect())
            }
            _ => None,
        })
    }

    /// Fetches all headers from height 1 up to `base`, under proof of work.
    pub(in crate::driver) fn headers(&self, genesis: BlockHash, base: Tip) -> Option<Vec<Header>> {
        self.chain(genesis, base, |peer, parent, _| self.headers_after(peer, parent))
    }

    /// Fetches a chain of headers from peers, starting after block `below` and ending at `top`. `top.height`
    /// is the number of headers wanted. `ask` sends one request, given the peer, the last fetched hash and
    /// the number of headers fetched so far.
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

/// Downloads replacements for damaged blocks from peers, in ascending order of height.
pub(super) struct Refetch<'a> {
    peers: &'a Peers,
    is_mined: bool,
    /// The peers that have not failed a request yet.
    left: Vec<PeerName>,
    /// The blocks from a peer's last response that the repair has not needed yet, by height.
    received: BTreeMap<Height, Bytes>,
}

impl<'a> Refetch<'a> {
    pub(in crate::driver) fn new(peers: &'a Peers, genesis: &Genesis) -> Self {
        let is_mined = !genesis.ordering.has_committee();
        Self { peers, is_mined, left: peers.each().collect(), received: BTreeMap::new() }
    }

    /// Fetches the headers of the blocks in a damaged log segment. This is needed when the segment's index
    /// table, which holds a copy of them, is lost too. The headers must lead to the last block hash recorded
    /// in `summary`.
    pub(super) fn headers_in(&self, summary: &Summary) -> Option<BTreeMap<Height, Header>> {
        let top = Tip { height: Height(summary.next - summary.low), hash: BlockHash(summary.top) };
        let found = self.peers.chain(BlockHash(summary.below), top, |peer, parent, known| {
            if self.is_mined {
                return self.peers.headers_after(peer, parent);
            }
            let count = (top.height.0 - known).min(HEADERS_AT_ONCE);
            let end = Height(summary.low + known + count - 1);
            let bytes = self.peers.request(peer, Query::Headers { end, count: count as u32 })?;
            Some(bytes.as_chunks().0.iter().map(Header::from_bytes).collect())
        })?;
        Some((summary.low..).map(Height).zip(found).collect())
    }

    /// Fetches the block with this header, or returns `None` if no peer supplies it.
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

    /// Requests the block at height `first` from a peer. The response may also contain later blocks.
    fn ask(&self, peer: PeerName, first: Height, hash: BlockHash) -> Option<Vec<Bytes>> {
        if !self.is_mined {
            return codec::decode::<_, ANSWER_LIMIT>(&self.peers.request(peer, Query::Blocks { first })?)
                .ok();
        }
        let query = Message::AskBody { block_hash: hash }.to_bytes();
        self.peers.exchange(peer, query, move |data| match Message::from_bytes(data) {
            Ok(Message::Body(body)) if body.hash() == hash => Some(vec![body.bytes().clone()]),
            Ok(Message::NoBody { block_hash }) if block_hash == hash => Some(Vec::new()),
            _ => None,
        })
    }
}
