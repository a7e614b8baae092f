//! The Byzantine behaviours that a member of a local test network can be told to show, and the safety checks
//! for them.
//!
//! `synod testnet attack` restarts one of its nodes with `--attack KIND`. A node rejects that argument unless
//! its genesis is for a test network and every address in its configuration is a loopback address. A
//! Byzantine member can therefore reach only the other nodes of the same test network.

use std::fmt;
use std::net::SocketAddr;

use synod_network::PeerAddress;
use synod_types::Genesis;

use crate::config::Config;

/// A Byzantine behaviour of a committee member on a test network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Attack {
    /// The member sends conflicting proposals for one consensus sequence number, and conflicting votes.
    Equivocate,
    /// The member stays connected, but sends no proposals or votes.
    Silent,
    /// The member sends nothing to half of the other members.
    Selective,
    /// The member sends proposals but withholds their transactions.
    Withhold,
    /// The member sends invalid signatures and certificates.
    Forge,
    /// The member resends its old messages.
    Replay,
    /// The member delays its proposals until just before the timeout.
    Slow,
    /// The member omits one sender's transactions from its proposals.
    Censor,
    /// The member constantly requests a leader change.
    ViewChanges,
    /// The member serves false blocks and snapshots to syncing nodes.
    LyingSync,
    /// Two nodes run with the member's key, and each talks to a part of the committee.
    Twins,
    /// The member fills its proposals with an already executed transaction, and omits all others.
    Stuffing,
}

impl Attack {
    /// All attacks, in the order in which the CLI demonstrates them.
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

    /// Returns the attack's name on the command line.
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

    /// Parses an attack from its command-line name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|attack| attack.name() == name)
    }

    /// Returns a description of the attack, phrased to follow the member's name in a sentence.
    pub fn does(self) -> &'static str {
        match self {
            Self::Equivocate => "sends two different proposals for one slot, and two different votes",
            Self::Silent => "sends no proposals and no votes, but stays connected",
            Self::Selective => "sends nothing to half of the others",
            Self::Withhold => "proposes payments without sending them",
            Self::Forge => "sends signatures and certificates that are not valid",
            Self::Replay => "sends each of its old messages again",
            Self::Slow => "delays its proposals until just before the others would replace it",
            Self::Censor => "leaves out the first sender whose payment it sees",
            Self::Stuffing => {
                "fills its blocks with a payment that was executed long ago, and leaves out all others"
            }
            Self::ViewChanges => "demands another leader all the time",
            Self::LyingSync => "sends wrong blocks and snapshots to nodes that catch up",
            Self::Twins => "runs twice under one key, and each copy talks to a part of the others",
        }
    }

    /// Checks that a node with this configuration and genesis may run an attack.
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

/// The reason why a node may not run an attack.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AttackRefused {
    /// The genesis does not set `testnet`.
    #[error("attacks are allowed on a test network only, and this genesis is not for a test network")]
    NoTestNetwork,
    /// The network uses proof of work, so it has no committee members.
    #[error("proof of work orders this network, so it has no members that could run an attack")]
    NoCommittee,
    /// A listener accepts connections from other machines.
    #[error(
        "attacks are allowed on this machine only, but {key} is {address}, which other machines can reach"
    )]
    Reachable {
        /// The name of the listener's setting.
        key: &'static str,
        /// The configured listen address.
        address: SocketAddr,
    },
    /// A configured peer is not on this machine.
    #[error("a member may attack nodes on this machine only, but it is configured to connect to {0}")]
    Elsewhere(String),
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use synod_network::PeerName;
    use synod_types::SecretKey;
    use synod_types::genesis::Ordering;

    use super::*;

    fn genesis() -> Genesis {
        Genesis { ordering: Ordering::Pbft, testnet: true, ..synod_ledger::testing::genesis() }
    }

    #[test]
    fn every_attack_is_parsed_from_its_name() {
        for attack in Attack::ALL {
            assert_eq!(Attack::from_name(attack.name()), Some(attack));
        }
        assert_eq!(Attack::from_name("honest"), None);
    }

    #[test]
    fn attacks_are_allowed_only_on_a_testnet_with_a_committee() {
        assert_eq!(Attack::check(&Config::default(), &genesis()), Ok(()));
        let real = Genesis { testnet: false, ..genesis() };
        assert_eq!(Attack::check(&Config::default(), &real), Err(AttackRefused::NoTestNetwork));
        let mined = Genesis { ordering: Ordering::Pow, ..genesis() };
        assert_eq!(Attack::check(&Config::default(), &mined), Err(AttackRefused::NoCommittee));
    }

    #[test]
    fn attacks_are_allowed_only_with_loopback_listeners_and_peers() {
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
