//! A member's report before a change of the rules: the rules that its release knows, the nodes that follow the chain
//! through it, and whether its RPC asks for tokens.

use serde::{Deserialize, Serialize};
use synod_types::Genesis;
use synod_types::rules::{Amendment, NodeId, Settings};

use crate::driver::committee::epoch::Now;
use crate::driver::committee::questions::{Question, ask};
use crate::network::{Network, PeerInfo, PeerName, RequestError};
use crate::rpc::types::FollowerView;

/// The most rules, and the most followers, in an answer.
const LISTED: usize = 256;

/// A member's answer.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Seen {
    /// The names of the amendments that it can apply.
    pub(in crate::driver) rules: Vec<String>,
    pub(in crate::driver) followers: Vec<FollowerView>,
    pub(super) has_tokens: bool,
}

impl Seen {
    /// Cuts a peer's answer to its bounds.
    pub(in crate::driver) fn bounded(mut self) -> Self {
        self.rules.truncate(LISTED);
        self.followers.truncate(LISTED);
        self
    }
}

/// Makes this node's answer.
#[derive(Clone)]
pub(in crate::driver) struct Outlook {
    now: Now,
    network: Network,
    rules: Vec<String>,
    has_tokens: bool,
}

impl Outlook {
    pub(in crate::driver) fn new(genesis: &Genesis, now: Now, network: Network, has_tokens: bool) -> Self {
        Self { now, network, rules: Amendment::known_names(&Settings::of(genesis)), has_tokens }
    }

    pub(super) fn seen(&self) -> Seen {
        let current = self.now.current();
        let links = self.network.links();
        let is_member = |peer: &PeerInfo| {
            let record = current.committee().record();
            current.members.member(peer.name).is_some()
                || peer.keys.iter().any(|key| record.find(key).is_some())
        };
        let followers =
            self.network.peers().into_iter().filter(|peer| !is_member(peer)).map(|peer| FollowerView {
                peer_id: NodeId(*peer.name.as_bytes()),
                ip: peer.address.ip().to_string(),
                is_old: links.iter().any(|link| link.name == peer.name && link.is_old),
            });
        Seen { rules: self.rules.clone(), followers: followers.collect(), has_tokens: self.has_tokens }
            .bounded()
    }
}

/// Asks a member for its report.
pub(super) async fn ask_outlook(network: &Network, peer: PeerName) -> Result<Seen, RequestError> {
    ask(network, peer, Question::Outlook).await.map(Seen::bounded)
}
