//! The attacks that a member of a local test network can run, and the conditions under which it may.
//!
//! `synod testnet attack` restarts one of its own nodes with `--attack KIND`. A node refuses that argument unless its
//! genesis is a test network's and every address in its settings belongs to this machine. So a lying member reaches
//! nobody but the other nodes of the same test network.

use std::fmt;
use std::net::SocketAddr;

use synod_types::Genesis;

use crate::config::Config;
use crate::network::PeerAddress;

/// A kind of attack.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Attack {
    /// Two proposals for one slot, and two votes.
    Equivocate,
    /// No votes and no proposals.
    Silent,
    /// Silence towards half of the members.
    Selective,
    /// Proposals without their payloads.
    Withhold,
    /// Wrong signatures and certificates.
    Forge,
    /// Old messages.
    Replay,
    /// Late proposals.
    Slow,
    /// One sender's payments are left out.
    Censor,
    /// Demands for another leader.
    ViewChanges,
    /// Wrong blocks and snapshots.
    LyingSync,
    /// Two nodes with one key.
    Twins,
    /// Blocks that execute nothing.
    Stuffing,
}

impl Attack {
    /// All kinds, in the order in which the demonstration shows them.
    pub const ALL: [Self; 12] = [
        Self::Equivocate,
        Self::Silent,
        Self::Selective,
        Self::Withhold,
        Self::Forge,
        Self::Replay,
        Self::Slow,
        Self::Censor,
        Self::Stuffing,
        Self::ViewChanges,
        Self::LyingSync,
        Self::Twins,
    ];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Equivocate => "equivocate",
            Self::Silent => "silent",
            Self::Selective => "selective",
            Self::Withhold => "withhold",
            Self::Forge => "forge",
            Self::Replay => "replay",
            Self::Slow => "slow",
            Self::Censor => "censor",
            Self::Stuffing => "stuffing",
            Self::ViewChanges => "view-changes",
            Self::LyingSync => "lying-sync",
            Self::Twins => "twins",
        }
    }

    /// The kind with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|attack| attack.name() == name)
    }

    /// The member's behaviour, as the end of a sentence that begins with its name.
    pub fn does(self) -> &'static str {
        match self {
            Self::Equivocate => "sends two different proposals for one slot, and two different votes",
            Self::Silent => "sends no proposals and no votes, but stays connected",
            Self::Selective => "sends nothing to half of the others",
            Self::Withhold => "proposes payments without sending them",
            Self::Forge => "sends signatures and certificates that are not valid",
            Self::Replay => "sends each of its old messages again",
            Self::Slow => "sends its proposals so late that the others just do not replace it",
            Self::Censor => "leaves out the first sender whose payment it sees",
            Self::Stuffing => {
                "fills its blocks with a payment that was executed long ago, and leaves out all others"
            }
            Self::ViewChanges => "demands another leader all the time",
            Self::LyingSync => "sends wrong blocks and snapshots to nodes that catch up",
            Self::Twins => "runs twice under one key, and each copy talks to a part of the others",
        }
    }

    /// Checks that a node with these settings may attack.
    pub fn check(config: &Config, genesis: &Genesis) -> Result<(), AttackRefused> {
        if !genesis.testnet {
            return Err(AttackRefused::NoTestNetwork);
        }
        if !genesis.ordering.has_committee() {
            return Err(AttackRefused::NoCommittee);
        }
        if let Some((key, address)) = config.listeners().find(|(_, address)| !address.ip().is_loopback()) {
            return Err(AttackRefused::Reachable { key, address });
        }
        let is_near = |peer: &&String| {
            let peer: Option<PeerAddress> = peer.parse().ok();
            peer.and_then(|peer| peer.endpoint.socket()).is_some_and(|socket| socket.ip().is_loopback())
        };
        match config.p2p.peers.iter().find(|peer| !is_near(peer)) {
            Some(peer) => Err(AttackRefused::Elsewhere(peer.clone())),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Attack {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// Why a node may not attack.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AttackRefused {
    /// The genesis does not say `testnet`.
    #[error("a member may lie on a test network only, and this genesis is not one of a test network")]
    NoTestNetwork,
    /// Proof of work has no members.
    #[error("proof of work orders this network, so it has no members that could lie")]
    NoCommittee,
    /// A listener accepts connections from other machines.
    #[error("a member may lie on this machine only, but {key} is {address}, which other machines can reach")]
    Reachable {
        /// The setting.
        key: &'static str,
        /// Its value.
        address: SocketAddr,
    },
    /// A configured peer is not on this machine.
    #[error("a member may lie to nodes on this machine only, but it is configured to connect to {0}")]
    Elsewhere(String),
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_types::SecretKey;
    use synod_types::genesis::Ordering;

    use super::*;
    use crate::network::PeerName;

    fn genesis() -> Genesis {
        Genesis { ordering: Ordering::Pbft, testnet: true, ..synod_ledger::testing::genesis() }
    }

    #[test]
    fn every_kind_has_a_name_of_its_own() {
        for attack in Attack::ALL {
            assert_eq!(Attack::from_name(attack.name()), Some(attack));
        }
        assert_eq!(Attack::from_name("honest"), None);
    }

    #[test]
    fn a_member_lies_on_a_test_network_only() {
        assert_eq!(Attack::check(&Config::default(), &genesis()), Ok(()));
        let real = Genesis { testnet: false, ..genesis() };
        assert_eq!(Attack::check(&Config::default(), &real), Err(AttackRefused::NoTestNetwork));
        let mined = Genesis { ordering: Ordering::Pow, ..genesis() };
        assert_eq!(Attack::check(&Config::default(), &mined), Err(AttackRefused::NoCommittee));
    }

    #[test]
    fn a_member_lies_on_this_machine_only() {
        let open: SocketAddr = "0.0.0.0:7".parse().unwrap();
        type Change = fn(&mut Config, SocketAddr);
        let changes: [(&str, Change); 4] = [
            ("p2p.listen", |config, open| config.p2p.listen.push(open)),
            ("rpc.listen", |config, open| config.rpc.listen = open),
            ("web.listen", |config, open| config.web.listen = open),
            ("getwork.listen", |config, open| {
                config.getwork.enabled = true;
                config.getwork.listen = open;
            }),
        ];
        for (key, change) in changes {
            let mut config = Config::default();
            change(&mut config, open);
            let refused = AttackRefused::Reachable { key, address: open };
            assert_eq!(Attack::check(&config, &genesis()), Err(refused));
        }
        let peer = |place: &str| {
            let name = PeerName::from_bytes(SecretKey::from_seed(&[1; 32]).public().0);
            let mut config = Config::default();
            config.p2p.peers.push(format!("{place}/tcp/30300/p2p/{name}"));
            Attack::check(&config, &genesis())
        };
        assert_eq!(peer("/ip4/127.0.0.1"), Ok(()));
        for place in ["/ip4/192.0.2.1", "/dns4/example.org"] {
            assert!(matches!(peer(place), Err(AttackRefused::Elsewhere(_))), "{place}");
        }
    }
}
