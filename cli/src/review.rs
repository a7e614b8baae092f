//! Checks a network's proposed rules and allowlists for mistakes before they take effect. `synod init` and
//! each step of a committee change run these checks.

use std::collections::BTreeMap;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::amount::format_syn;
use synod_types::rules::{NodeId, Settings};
use synod_types::{Address, Genesis, U256};

use crate::output::{escape_line, shell_quote};

/// The gas needed by the largest transaction that changes the committee or the chain rules.
const CHANGE_GAS: u64 = 1_000_000;

/// The rules, balances and allowlist that a network would have after a proposed genesis or committee change,
/// collected to warn the operator about mistakes.
pub(crate) struct Review {
    pub(crate) settings: Settings,
    /// An upper bound on the balance of any account that can sign transactions, in wei.
    pub(crate) most_money: U256,
    /// The nodes on the network's allowlist, by name.
    pub(crate) nodes: BTreeMap<String, NodeId>,
    /// The name of each validator whose key the proposed change removes from the committee, with its peer id
    /// if known.
    pub(crate) leaving: Vec<(String, Option<String>)>,
}

/// Returns the minimum fee, in wei, of the largest transaction that changes the committee or the chain rules.
pub(crate) fn fee_for_largest_change(settings: &Settings) -> U256 {
    U256::from(CHANGE_GAS) * U256::from(settings.least_base_fee())
}

/// Returns the balance that an account needs to send the largest transaction that changes the committee. This
/// is twice the minimum fee, because the wallet offers twice the base fee.
fn balance_for_largest_change(settings: &Settings) -> U256 {
    fee_for_largest_change(settings) * U256::from(2)
}

/// Returns the genesis accounts that have a balance and are not contracts.
fn funded_signers(genesis: &Genesis) -> impl Iterator<Item = (&Address, &U256)> {
    genesis.alloc.iter().filter(|(address, _)| {
        genesis.contracts.get(*address).is_none_or(|contract| contract.code.is_empty())
    })
}

/// The type of transaction that an account's key signs. The type cannot be derived from the address alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AccountKind {
    Native,
    Ethereum,
}

/// Checks that someone can pay for a committee change on a network with Ethereum transactions disabled. Only
/// native (ed25519) accounts can send there. `kinds` holds the known account types; a warning is returned if
/// the result depends on accounts of unknown type.
///
/// # Errors
/// Fails if every account with a sufficient balance is known to be an Ethereum account.
pub(crate) fn check_native_payer(
    genesis: &Genesis,
    kinds: &BTreeMap<Address, AccountKind>,
) -> Outcome<Option<String>> {
    const REMEDY: &str = "fund an account of `synod wallet new NAME` with --alloc NAME=AMOUNT";
    let needed = balance_for_largest_change(&Settings::of(genesis));
    if genesis.ethereum_transactions || needed.is_zero() {
        return Ok(None);
    }
    let payers: Vec<Option<AccountKind>> = funded_signers(genesis)
        .filter(|(_, balance)| **balance >= needed)
        .map(|(address, _)| kinds.get(address).copied())
        .collect();
    // `Review::warnings` reports a network without any payer.
    if payers.is_empty() || payers.contains(&Some(AccountKind::Native)) {
        return Ok(None);
    }
    if payers.contains(&None) {
        return Ok(Some(format!(
            "Ethereum transactions are disabled, and this wallet has no funded native account. If all funded accounts are \
             Ethereum accounts, nobody can ever pay for a change of the members or the rules; in that case make the network \
             again, and {REMEDY}"
        )));
    }
    let message = "only Ethereum accounts are funded, and Ethereum transactions are disabled, so nobody could ever pay \
                   for a change of the members or the rules";
    Err(Failure::usage(codes::NO_PAYER, message).hint(REMEDY))
}

impl Review {
    pub(crate) fn of_genesis(genesis: &Genesis) -> Self {
        let balances = funded_signers(genesis).map(|(_, balance)| *balance);
        Self {
            settings: Settings::of(genesis),
            most_money: balances.max().unwrap_or_default(),
            nodes: genesis.consortium.nodes.clone(),
            leaving: Vec::new(),
        }
    }

    /// Returns warnings about the proposed configuration: that no account could afford a later committee
    /// change, or that a removed validator keeps access to the network. `for_money` is the advice to append
    /// to the first warning.
    pub(crate) fn warnings(&self, for_money: &str) -> Vec<String> {
        let needed = balance_for_largest_change(&self.settings);
        let poor = (self.most_money < needed).then(|| {
            format!(
                "no account has the {} SYN that the fee of a change may need, so perhaps nobody can ever mint, or change \
                 the members or the rules; {for_money}",
                format_syn(needed)
            )
        });
        poor.into_iter().chain(self.removed_member_access_warnings()).collect()
    }

    /// Returns a warning for each removed validator whose node stays on the peer allowlist of a permissioned
    /// network. Such a node can still connect and read the chain.
    fn removed_member_access_warnings(&self) -> impl Iterator<Item = String> {
        let allowlist = if self.settings.closed { Some(&self.nodes) } else { None };
        allowlist.into_iter().flatten().filter_map(|(listed, id)| {
            let (member, _) = self.leaving.iter().find(|(name, peer)| name == listed || *peer == Some(id.to_string()))?;
            Some(format!(
                "the node of {} is still listed, so it reads this closed network without a member's key; to end that, \
                 afterwards: synod validator deny node {}",
                escape_line(member),
                shell_quote(listed)
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use synod_types::genesis::Contract;

    use super::*;

    #[test]
    fn a_network_with_fees_needs_an_account_that_can_pay_for_a_change() {
        let mut genesis = synod_ledger::testing::genesis();
        let owner = Address::repeat_byte(1);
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
    fn an_account_whose_transactions_are_disabled_pays_for_no_change() {
        let mut genesis = synod_ledger::testing::genesis();
        let owner = Address::repeat_byte(1);
        genesis.alloc = [(owner, U256::from(synod_types::amount::SYN))].into();
        genesis.ethereum_transactions = false;
        let ethereum = [(owner, AccountKind::Ethereum)].into();
        assert!(check_native_payer(&genesis, &ethereum).is_err());
        assert_matches!(check_native_payer(&genesis, &BTreeMap::new()), Ok(Some(_)));
        assert_matches!(check_native_payer(&genesis, &[(owner, AccountKind::Native)].into()), Ok(None));
        genesis.ethereum_transactions = true;
        assert_matches!(check_native_payer(&genesis, &ethereum), Ok(None));
    }

    #[test]
    fn a_removed_member_still_on_a_closed_networks_allowlist_is_reported_by_name_or_peer_id() {
        let mut review = Review::of_genesis(&synod_ledger::testing::genesis());
        review.nodes = [("lyon", 1), ("office", 2), ("auditor", 3)]
            .map(|(name, id)| (name.to_owned(), NodeId([id; 32])))
            .into();
        review.leaving =
            vec![("lyon".to_owned(), None), ("oslo".to_owned(), Some(NodeId([2; 32]).to_string()))];
        assert_eq!(review.removed_member_access_warnings().count(), 0, "everybody reads an open network");
        review.settings.closed = true;
        let lines: Vec<String> = review.removed_member_access_warnings().collect();
        assert_matches!(&lines[..], [first, second] if first.ends_with("deny node lyon") && second.ends_with("deny node office"));
    }
}
