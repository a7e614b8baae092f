//! Sends the same request to all nodes at once, so that a slow or silent node does not hold up the others.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use synod_api::codes;
use synod_client::failure::{Exit, Failure};
use synod_client::node::{CallError, Node};
use synod_types::B256;

/// The time to keep waiting for slower nodes after the first usable response to a request that was sent to
/// all nodes.
const GRACE: Duration = Duration::from_millis(300);

/// One node's response to a request that was sent to all nodes.
pub(super) struct NodeReply<T> {
    /// The index of the responding node in the wallet's list of nodes.
    pub(super) node: usize,
    /// True if this reply belongs to the current request, and false if it is a late reply to an earlier one.
    pub(super) is_current: bool,
    pub(super) result: Result<T, CallError>,
}

/// Sends a request to all of the wallet's nodes in parallel. A node is skipped while its previous request
/// from this `ParallelRequests` is outstanding.
pub(super) struct ParallelRequests<T> {
    peers: Vec<Arc<NodeConnection>>,
    is_busy: Vec<bool>,
    sender: SyncSender<(usize, Result<T, CallError>)>,
    receiver: Receiver<(usize, Result<T, CallError>)>,
}

/// A connection to a node, whose genesis hash is checked against the wallet's network before first use.
pub(super) struct NodeConnection {
    pub(super) node: Node,
    genesis_hash: B256,
    is_verified: AtomicBool,
}

/// Returns a `NodeConnection` for each node that the wallet is configured to use. The currently connected node comes
/// first, and needs no further check of its genesis hash.
pub(super) fn configured_nodes(current: &Node, genesis_hash: B256) -> Vec<Arc<NodeConnection>> {
    let peer = |node: Node| {
        let is_verified = AtomicBool::new(node.url() == current.url());
        Arc::new(NodeConnection { node, genesis_hash, is_verified })
    };
    current.submission_clients().into_iter().map(peer).collect()
}

impl NodeConnection {
    /// Returns the node's client, after checking once that the node has the wallet's genesis hash. An
    /// Ethereum transaction is valid on any network with the same chain id, so it must never be sent to
    /// another network's node.
    pub(super) fn verified_client(&self) -> Result<&Node, CallError> {
        if !self.is_verified.load(Ordering::Relaxed) {
            let status = self.node.status().map_err(|error| match error {
                CallError::Silent(failure) => CallError::Unreachable(failure),
                error => error,
            })?;
            if status.genesis_hash != self.genesis_hash {
                let message = format!("the node at {} belongs to another network", self.node.url());
                return Err(CallError::Denied(Failure::new(
                    Exit::Verification,
                    codes::WRONG_NETWORK,
                    message,
                )));
            }
            self.is_verified.store(true, Ordering::Relaxed);
        }
        Ok(&self.node)
    }
}

impl<T: Send + 'static> ParallelRequests<T> {
    pub(super) fn new(peers: Vec<Arc<NodeConnection>>) -> Self {
        let (sender, receiver) = sync_channel(peers.len());
        Self { is_busy: vec![false; peers.len()], peers, sender, receiver }
    }

    /// Sends a request to each idle node. Returns when all have responded, or shortly after a response that `is_sufficient`.
    pub(super) fn ask(
        &mut self,
        request: impl Fn(&Node) -> Result<T, CallError> + Send + Sync + 'static,
        is_sufficient: impl Fn(&T) -> bool,
    ) -> Vec<NodeReply<T>> {
        if let [only] = &self.peers[..] {
            return vec![NodeReply { node: 0, is_current: true, result: request(&only.node) }];
        }
        let mut replies = Vec::new();
        for (node, result) in self.receiver.try_iter() {
            self.is_busy[node] = false;
            replies.push(NodeReply { node, is_current: false, result });
        }
        let request = Arc::new(request);
        let mut awaited: Vec<usize> = (0..self.peers.len()).filter(|node| !self.is_busy[*node]).collect();
        for node in awaited.iter().copied() {
            self.is_busy[node] = true;
            let peer = self.peers[node].clone();
            let request = request.clone();
            let sender = self.sender.clone();
            std::thread::spawn(move || {
                // The command may have ended meanwhile.
                let _ = sender.send((node, peer.verified_client().and_then(|node| request(node))));
            });
        }
        let mut deadline: Option<Instant> = None;
        while !awaited.is_empty() {
            let received = match deadline {
                Some(deadline) => {
                    self.receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()
                }
                None => self.receiver.recv().ok(),
            };
            let Some((node, result)) = received else { break };
            let is_current = awaited.contains(&node);
            awaited.retain(|other| *other != node);
            self.is_busy[node] = false;
            if is_current && result.as_ref().is_ok_and(&is_sufficient) {
                deadline.get_or_insert(Instant::now() + GRACE);
            }
            replies.push(NodeReply { node, is_current, result });
        }
        replies.sort_by_key(|reply| reply.node);
        replies
    }

    /// Returns true if `replies` contains a reply from every node.
    pub(super) fn is_complete(&self, replies: &[NodeReply<T>]) -> bool {
        (0..self.peers.len()).all(|node| replies.iter().any(|reply| reply.node == node))
    }
}
