//! Builds the report that a member gives before a change of the chain rules: the rules that its release
//! supports, the followers connected to it, and whether its RPC requires access tokens.

use serde::{Deserialize, Serialize};
use synod_api::types::FollowerView;
use synod_network::{Network, PeerInfo, PeerName, RequestError};
use synod_types::rules::{Amendment, NodeId};

use crate::config::RpcConfig;
use crate::driver::committee::epoch::SharedEpoch;
use crate::driver::committee::queries::{MembershipRequest, ask};

/// The maximum length of each list in a validator's report: the chain rules that it supports, and the
/// non-voting nodes connected to it.
const LISTED: usize = 256;

/// The report that a validator gives before the chain rules are changed. It lists the rules that the
/// validator's release supports and the non-voting nodes (followers) connected to it, and says whether its
/// RPC requires access tokens.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::driver::committee) struct CapabilityReport {
    /// The names of the chain rule changes that the member's release supports.
    pub(in crate::driver) rules: Vec<String>,
    pub(in crate::driver) followers: Vec<FollowerView>,
    pub(super) has_tokens: bool,
}

impl CapabilityReport {
    /// Truncates the report's lists to their maximum length.
    pub(in crate::driver) fn bounded(mut self) -> Self {
        self.rules.truncate(LISTED);
        self.followers.truncate(LISTED);
        self
    }
}

/// Builds this node's report of its supported chain rules and connected followers.
#[derive(Clone)]
pub(crate) struct CapabilityReporter {
    shared_epoch: SharedEpoch,
    network: Network,
    rules: Vec<String>,
    rpc_settings: RpcConfig,
}

impl CapabilityReporter {
    pub(crate) fn new(shared_epoch: SharedEpoch, network: Network, rpc_settings: RpcConfig) -> Self {
        Self { shared_epoch, network, rules: Amendment::known_names(), rpc_settings }
    }

    pub(in crate::driver::committee) fn report(&self) -> CapabilityReport {
        let current = self.shared_epoch.current();
        let is_member = |peer: &PeerInfo| {
            let record = current.committee().record();
            current.members.member(peer.name).is_some()
                || peer.keys.iter().any(|key| record.find(key).is_some())
        };
        let followers =
            self.network.peers().into_iter().filter(|peer| !is_member(peer)).map(|peer| FollowerView {
                peer_id: NodeId(*peer.name.as_bytes()),
                ip: peer.address.ip().to_string(),
                is_old: false,
            });
        CapabilityReport {
            rules: self.rules.clone(),
            followers: followers.collect(),
            has_tokens: self.rpc_settings.requires_tokens(),
        }
        .bounded()
    }
}

/// Requests a member's report of its supported chain rules and connected followers.
pub(super) async fn request_capabilities(
    network: &Network,
    peer: PeerName,
) -> Result<CapabilityReport, RequestError> {
    ask(network, peer, MembershipRequest::Outlook).await.map(CapabilityReport::bounded)
}
