//! Reviews the rules and lists of the network that a command would leave: `init`, and each step of a change.

use std::collections::BTreeMap;

use synod_types::amount::format_syn;
use synod_types::rules::{NodeId, Settings};
use synod_types::{Genesis, U256};

use crate::output::{shell_word, shown};

/// The gas of the largest change.
const CHANGE_GAS: u64 = 1_000_000;

/// A committee's network, as it would be.
pub(crate) struct Review {
    pub(crate) settings: Settings,
    /// No account that can sign has more money than this, in wei.
    pub(crate) most_money: U256,
    /// The listed nodes, by name.
    pub(crate) nodes: BTreeMap<String, NodeId>,
    /// The members whose keys leave the committee, with the peer ids that they have announced.
    pub(crate) leaving: Vec<(String, Option<String>)>,
}

/// The least fee of the largest change, in wei.
pub(crate) fn cost_of_change(settings: &Settings) -> U256 {
    U256::from(CHANGE_GAS) * U256::from(settings.least_base_fee())
}

impl Review {
    pub(crate) fn of_genesis(genesis: &Genesis) -> Self {
        let may_sign =
            |address| genesis.contracts.get(address).is_none_or(|contract| contract.code.is_empty());
        let balances =
            genesis.alloc.iter().filter(|(address, _)| may_sign(*address)).map(|(_, balance)| *balance);
        Self {
            settings: Settings::of(genesis),
            most_money: balances.max().unwrap_or_default(),
            nodes: genesis.consortium.nodes.clone(),
            leaving: Vec::new(),
        }
    }

    /// The warnings. `for_money` says how this command can make changes affordable.
    pub(crate) fn warnings(&self, for_money: &str) -> Vec<String> {
        // The wallet offers twice the base fee.
        let needed = cost_of_change(&self.settings) * U256::from(2);
        let poor = (self.most_money < needed).then(|| {
            format!(
                "no account has the {} SYN that the fee of a change may need, so perhaps nobody can ever mint, or change \
                 the members or the rules; {for_money}",
                format_syn(needed)
            )
        });
        poor.into_iter().chain(self.readers()).collect()
    }

    /// Former members that go on reading a closed network.
    fn readers(&self) -> impl Iterator<Item = String> {
        self.nodes.iter().filter(|_| self.settings.closed).filter_map(|(listed, id)| {
            let (member, _) = self.leaving.iter().find(|(name, peer)| name == listed || *peer == Some(id.to_string()))?;
            Some(format!(
                "the node of {} is still listed, so it reads this closed network without a member's key; to end that, \
                 afterwards: synod validator deny node {}",
                shown(member),
                shell_word(listed)
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use synod_types::Address;
    use synod_types::genesis::Contract;

    use super::*;

    #[test]
    fn a_network_with_fees_needs_an_account_that_can_pay_for_a_change() {
        let (mut genesis, owner) = (synod_ledger::testing::genesis(), Address::repeat_byte(1));
        let warns = |genesis: &Genesis| !Review::of_genesis(genesis).warnings("").is_empty();
        genesis.alloc = [(owner, U256::from(1000))].into();
        assert!(warns(&genesis));
        genesis.alloc = [(owner, U256::from(synod_types::amount::SYN))].into();
        assert!(!warns(&genesis));
        genesis.contracts.insert(owner, Contract::create2_deployer());
        assert!(warns(&genesis), "a contract signs nothing");
        genesis.consortium.free = true;
        assert!(!warns(&genesis));
    }

    #[test]
    fn a_leaving_member_is_found_in_the_list_by_its_name_or_its_peer_id() {
        let mut review = Review::of_genesis(&synod_ledger::testing::genesis());
        review.nodes = [("lyon", 1), ("office", 2), ("auditor", 3)]
            .map(|(name, id)| (name.to_owned(), NodeId([id; 32])))
            .into();
        review.leaving =
            vec![("lyon".to_owned(), None), ("oslo".to_owned(), Some(NodeId([2; 32]).to_string()))];
        assert_eq!(review.readers().count(), 0, "everybody reads an open network");
        review.settings.closed = true;
        let lines: Vec<String> = review.readers().collect();
        assert!(
            matches!(&lines[..], [one, two] if one.ends_with("deny node lyon") && two.ends_with("deny node office"))
        );
    }
}
