//! Fetches the data needed for a repair from peers. The expected hashes are known, so a peer cannot supply
//! false data. Peers may legitimately lack the data, so they are not penalised.

use std::collections::BTreeMap;
use std::time::Duration;

use alloy_primitives::Bytes;
use crossbeam_channel::{bounded, select};
use synod_consensus_core::pow::Message;
use synod_log::blocks::Tip;
use synod_log::sealed::Summary;
use synod_network::{Class, Network, PeerInfo, PeerName};
use synod_types::{Block, BlockHash, Genesis, Header, Height, codec};
use tokio::runtime::Handle;

use crate::driver::committee::catch_up::fetch::read_headers;
use crate::driver::committee::catch_up::queries::{ANSWER_LIMIT, SyncRequest, SyncResponse, responses};
use crate::driver::peers::PeerTable;
use crate::driver::stop::StopHandle;
use crate::driver::storage::headers;

/// The time in which a peer's response to a direct message must begin to arrive. The network ends a connection
/// whose message stops arriving.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The number of timeouts for which a response may keep arriving, which suffices for a full block at 32 kbit/s.
const ARRIVAL_TIMEOUTS: usize = 240;
const HEADERS_AT_ONCE: u64 = 2_000;

/// A blocking client for requests to the connected peers, for use by a single thread.
#[derive(Clone)]
pub(in crate::driver) struct RepairClient {
    network: Network,
    table: PeerTable,
    runtime: Handle,
    pub(in crate::driver) stop: StopHandle,
}

impl RepairClient {
    pub(in crate::driver) fn new(network: &Network, table: &PeerTable, stop: &StopHandle) -> Self {
        Self {
            network: network.clone(),
            table: table.clone(),
            runtime: Handle::current(),
            stop: stop.clone(),
        }
    }

    /// Iterates over the connected peers' IDs, slow peers last, ending early if the node is stopping.
    pub(in crate::driver) fn by_speed(&self) -> impl Iterator<Item = PeerName> {
        let mut peers: Vec<_> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        self.network.sort_by_speed(&mut peers);
        peers.into_iter().take_while(|_| !self.stop.is_stopping())
    }

    /// Requests chain data from one peer after another, on a network with a committee. Yields the data that they
    /// send.
    pub(in crate::driver) fn responses(&self, query: SyncRequest) -> impl Iterator<Item = Bytes> {
        let answers = responses(&self.network, &self.runtime, &self.stop, self.by_speed().collect(), query);
        answers.filter_map(|(_, answer)| match answer? {
            SyncResponse::Here(bytes) => Some(bytes),
            SyncResponse::Pruned(_) | SyncResponse::None => None,
        })
    }

    /// Sends a direct message, and waits for a message from that peer that `read` accepts as the response.
    pub(in crate::driver) fn exchange<T: Send + 'static>(
        &self,
        peer: PeerName,
        query: Vec<u8>,
        read: impl Fn(&[u8]) -> Option<T> + Send + Sync + 'static,
    ) -> Option<T> {
        let (reply, answer) = bounded(1);
        let _awaited = self.table.register_interceptor(move |from, data| {
            from == peer && read(data).is_some_and(|found| reply.try_send(found).is_ok())
        });
        self.network.send(peer, Class::Vote, query.into());
        let is_arriving = |info: &PeerInfo| info.name == peer && info.receiving_bytes > 0;
        let mut was_arriving = false;
        for _ in 0..ARRIVAL_TIMEOUTS {
            select! {
                recv(answer) -> answer => return answer.ok(),
                recv(self.stop.signal()) -> _ => return None,
                default(TIMEOUT) => {}
            }
            // A message that has just ended may not have been decoded yet, so it gets one more period.
            let is_still_arriving = self.network.peers().iter().any(is_arriving);
            if !std::mem::replace(&mut was_arriving, is_still_arriving) && !is_still_arriving {
                break;
            }
        }
        None
    }

    /// Requests one or more headers that follow block `parent`, under proof of work.
    fn headers_after(&self, peer: PeerName, parent: BlockHash) -> Option<Vec<Header>> {
        let query = Message::AskHeaders { locator: vec![parent] }.to_bytes();
        self.exchange(peer, query, move |data| match Message::from_bytes(data) {
            Ok(Message::Headers { headers }) if headers.first()?.parent() == parent => {
                Some(headers.iter().map(|hashed| *hashed.header()).collect())
            }
            _ => None,
        })
    }

    /// Fetches the headers after block `below` up to `top`, under proof of work. `top.height` is the number of
    /// headers wanted.
    pub(in crate::driver) fn headers(&self, below: BlockHash, top: Tip) -> Option<Vec<Header>> {
        self.by_speed().find_map(|peer| {
            let mut found: Vec<Header> = Vec::new();
            while (found.len() as u64) < top.height.0 {
                let last = found.last().map_or(below, Header::hash);
                let more = self.headers_after(peer, last)?;
                more.first().filter(|first| first.parent == last)?;
                headers::extend(&mut found, top, more.into_iter());
            }
            headers::end_at(&found, top).then_some(found)
        })
    }

    /// Fetches the headers from height `low` up to `top`, on a network with a committee. They are requested
    /// backwards, so that each response can be verified on its own and may come from any peer.
    fn headers_down_from(&self, top: Tip, low: u64) -> Option<Vec<Header>> {
        let mut descending: Vec<Header> = Vec::new();
        let wanted = (top.height.0 + 1).saturating_sub(low);
        while (descending.len() as u64) < wanted {
            let known = descending.len() as u64;
            let count = (wanted - known).min(HEADERS_AT_ONCE) as u32;
            let expected = descending.last().map_or(top.hash, |header| header.parent);
            let query = SyncRequest::Headers { end: Height(top.height.0 - known), count };
            descending.extend(self.responses(query).find_map(|bytes| read_headers(&bytes, count, expected))?);
        }
        descending.reverse();
        Some(descending)
    }
}

/// Downloads replacements for damaged blocks from peers, in ascending order of height.
pub(super) struct BlockRefetcher<'a> {
    peers: &'a RepairClient,
    is_mined: bool,
    /// Under proof of work, the peers that have not failed a request yet.
    remaining_peers: Vec<PeerName>,
    /// The blocks from a peer's last response that the repair has not needed yet, by height.
    received: BTreeMap<Height, Bytes>,
}

impl<'a> BlockRefetcher<'a> {
    pub(in crate::driver) fn new(peers: &'a RepairClient, genesis: &Genesis) -> Self {
        let is_mined = !genesis.ordering.has_committee();
        Self { peers, is_mined, remaining_peers: peers.by_speed().collect(), received: BTreeMap::new() }
    }

    /// Fetches the headers of the blocks in a damaged log segment. This is needed when the segment's index
    /// table, which holds a copy of them, is lost too. The headers must lead to the last block hash recorded
    /// in `summary`.
    pub(super) fn headers_in(&self, summary: &Summary) -> Option<BTreeMap<Height, Header>> {
        let hash = BlockHash(summary.top);
        let found = if self.is_mined {
            self.peers
                .headers(BlockHash(summary.below), Tip { height: Height(summary.next - summary.low), hash })?
        } else {
            self.peers
                .headers_down_from(Tip { height: Height(summary.next.checked_sub(1)?), hash }, summary.low)?
        };
        Some((summary.low..).map(Height).zip(found).collect())
    }

    /// Fetches the block with this header, or returns `None` if no peer supplies it.
    pub(in crate::driver) fn block(&mut self, height: Height, header: &Header) -> Option<Block> {
        let read = |bytes: &Bytes| {
            Block::from_bytes(bytes)
                .ok()
                .filter(|block| block.header == *header && block.check_body().is_ok())
        };
        if let Some(block) = self.received.remove(&height).as_ref().and_then(read) {
            return Some(block);
        }
        if self.is_mined {
            loop {
                let peer = *self.remaining_peers.last()?;
                if self.peers.stop.is_stopping() {
                    return None;
                }
                if let Some(block) = self.body(peer, header.hash()).as_ref().and_then(read) {
                    return Some(block);
                }
                self.remaining_peers.pop();
            }
        }
        self.peers.responses(SyncRequest::Blocks { first: height }).find_map(|response| {
            let blocks: Vec<Bytes> = codec::decode::<_, ANSWER_LIMIT>(&response).ok()?;
            let block = read(blocks.first()?)?;
            self.received = (height.0..).map(Height).zip(blocks).skip(1).collect();
            Some(block)
        })
    }

    /// Requests one block from a peer, under proof of work.
    fn body(&self, peer: PeerName, hash: BlockHash) -> Option<Bytes> {
        let query = Message::AskBody { block_hash: hash }.to_bytes();
        self.peers.exchange(peer, query, move |data| match Message::from_bytes(data) {
            Ok(Message::Body(body)) if body.hash() == hash => Some(Some(body.bytes().clone())),
            Ok(Message::NoBody { block_hash }) if block_hash == hash => Some(None),
            _ => None,
        })?
    }
}
