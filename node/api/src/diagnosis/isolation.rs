//! Detects an isolated node: a node that has no connected peer, although it has had peers or has peers
//! configured.
//!
//! Isolation is only reported. It never stops the node, because the other nodes may be gone permanently.
//!
//! Outside test networks, a miner settles no further block, and `--wait final` waits, until the node has reconnected
//! and caught up with one peer, or until its peers have had about 10 s to prove that they have more work.
//!
//! The first node of a new network is not isolated until another node has joined. The status reports
//! `isolated` and a concern with that code. `synod doctor` fails with it on a mined network, and warns under
//! a committee.

use crate::codes;
use crate::types::Concern;

/// The machine-readable code of the health warning that [`of_isolation`] returns for a node without peers.
pub const ISOLATED: &str = codes::ISOLATED;

/// The facts about a node's peers that determine whether the node is isolated.
#[derive(Debug, Clone, Copy, Default)]
pub struct PeerFacts {
    /// The number of connected peers.
    pub connected: u32,
    /// The number of entries in `p2p.peers`.
    pub configured: u32,
    /// True if a peer has ever been connected, including before a restart.
    pub has_had_peers: bool,
    /// True if the setting `p2p.solo` declares that the node is meant to run without peers.
    pub is_solo: bool,
    /// Whether the network uses proof of work.
    pub is_mined: bool,
}

/// Returns a health warning if the node has no connected peer, although it has had peers or has peers
/// configured. A node with `p2p.solo` gets no warning.
pub fn of_isolation(facts: &PeerFacts) -> Option<Concern> {
    let expects_peers = facts.has_had_peers || facts.configured > 0;
    if facts.connected > 0 || facts.is_solo || !expects_peers {
        return None;
    }
    let consequence = if facts.is_mined {
        "its blocks and their payments may be undone when it reconnects"
    } else {
        "it cannot exchange blocks or transactions with other nodes"
    };
    let hint = "check that its peers are running and reachable, or enable p2p.solo if they have left for good; see \
                \"An isolated node\" in docs/monitoring.md";
    Some(Concern::new(
        ISOLATED,
        false,
        format!("this node is isolated: it has no peer, so {consequence}"),
        hint,
    ))
}

/// Returns true if a proof-of-work node may be on a branch that no other node has: the node is isolated, or it has
/// peers but has not caught up with any of them.
pub fn may_be_on_own_branch(facts: &PeerFacts, has_caught_up: bool) -> bool {
    facts.is_mined && (of_isolation(facts).is_some() || facts.connected > 0 && !has_caught_up)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_that_expects_peers_and_has_none_is_isolated() {
        let founder = PeerFacts::default();
        assert_eq!(of_isolation(&founder), None);
        for facts in [PeerFacts { configured: 1, ..founder }, PeerFacts { has_had_peers: true, ..founder }] {
            assert!(of_isolation(&facts).is_some_and(|concern| !concern.stops));
            assert_eq!(of_isolation(&PeerFacts { connected: 1, ..facts }), None);
            assert_eq!(of_isolation(&PeerFacts { is_solo: true, ..facts }), None);
        }
    }
}
