//! Requests the permits of [`crate::test_network`] for a node with this configuration.

use synod_types::Genesis;

use super::Config;
use crate::test_network::byzantine::ByzantineMember;
use crate::test_network::permit::{AttackPermit, AttackRefused, LoopbackPermit, Permit};

impl Config {
    /// Returns the permit for fault injection and the test controls, if the node may have them.
    pub(crate) fn loopback_permit(&self, genesis: &Genesis) -> Option<LoopbackPermit> {
        let servers = [self.rpc.listen, self.web.listen, self.getwork.listen];
        LoopbackPermit::new(genesis, self.p2p.listen.iter().copied().chain(servers))
    }

    /// Returns the permit to run an attack.
    ///
    /// # Errors
    /// Fails unless the node belongs to a test network with a committee, and stays on this machine.
    pub fn attack_permit(&self, genesis: &Genesis) -> Result<AttackPermit, AttackRefused> {
        AttackPermit::new(genesis, self.listeners(), &self.p2p.peers)
    }

    /// Returns the configured Byzantine behaviour, or `None` for an honest node.
    ///
    /// # Errors
    /// Fails if an attack is configured but not permitted.
    pub(crate) fn byzantine_member(
        &self,
        genesis: &Genesis,
    ) -> Result<Option<ByzantineMember>, AttackRefused> {
        let Some(attack) = self.p2p.attack else { return Ok(None) };
        Ok(Some(ByzantineMember::new(self.attack_permit(genesis)?, attack)))
    }

    /// Returns true if the RPC may sign for the well-known test accounts.
    pub(crate) fn unlocks_test_accounts(&self, genesis: &Genesis) -> bool {
        Permit::new(genesis).is_some()
            && (self.rpc.listen.ip().is_loopback() || self.rpc.unlock_test_accounts)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::net::SocketAddr;

    use synod_network::PeerName;
    use synod_types::SecretKey;
    use synod_types::genesis::Ordering;

    use super::*;
    use crate::test_network::attack::Attack;

    fn genesis() -> Genesis {
        Genesis { ordering: Ordering::Pbft, testnet: true, ..synod_ledger::testing::genesis() }
    }

    #[test]
    fn a_real_genesis_permits_no_feature_of_a_test_network() {
        for testnet in [true, false] {
            let genesis = Genesis { testnet, ..genesis() };
            let mut config = Config::default();
            config.rpc.unlock_test_accounts = true;
            assert_eq!(Permit::new(&genesis).is_some(), testnet, "the clock offset");
            assert_eq!(config.loopback_permit(&genesis).is_some(), testnet, "faults and test controls");
            assert_eq!(config.unlocks_test_accounts(&genesis), testnet, "unlocked accounts");

            let expected = if testnet { Ok(true) } else { Err(AttackRefused::NoTestNetwork) };
            for attack in Attack::ALL {
                config.p2p.attack = Some(attack);
                let is_byzantine = config.byzantine_member(&genesis).map(|member| member.is_some());
                assert_eq!(is_byzantine, expected, "{attack}");
            }
        }
    }

    #[test]
    fn faults_can_be_injected_only_on_loopback() {
        let open: SocketAddr = ([0, 0, 0, 0], 30_300).into();
        let mut changed = [(); 4].map(|()| Config::default());
        changed[0].rpc.listen = open;
        changed[1].web.listen = open;
        changed[2].getwork.listen = open;
        changed[3].p2p.listen.push(open);
        assert!(changed.iter().all(|config| config.loopback_permit(&genesis()).is_none()));
    }

    #[test]
    fn attacks_are_allowed_only_with_a_committee() {
        assert!(Config::default().attack_permit(&genesis()).is_ok());
        let mined = Genesis { ordering: Ordering::Pow, ..genesis() };
        assert_eq!(Config::default().attack_permit(&mined), Err(AttackRefused::NoCommittee));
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
            assert_eq!(config.attack_permit(&genesis()), Err(refused));
        }
        let peer = |place: &str| {
            let name = PeerName::from_bytes(SecretKey::from_seed(&[1; 32]).public().0);
            let mut config = Config::default();
            config.p2p.peers.push(format!("{place}/tcp/30300/p2p/{name}"));
            config.attack_permit(&genesis())
        };
        assert!(peer("/ip4/127.0.0.1").is_ok());
        for place in ["/ip4/192.0.2.1", "/dns4/example.org"] {
            assert_matches!(peer(place), Err(AttackRefused::Elsewhere(_)), "{place}");
        }
    }
}
