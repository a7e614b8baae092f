//! A simulated operator who amends the chain rules while clients pay and members fail.
//!
//! Each valid change ends an epoch of the real ledger. Some changes lack a quorum of signatures, and some
//! refer to an epoch that has ended by the time they are ordered.

use synod_consensus_core::random::Random;
use synod_ledger::execution::Rules;
use synod_ledger::execution::committee::record_in_force;
use synod_ledger::state::{StateRead, View};
use synod_ledger::testing::{account, key, running, signed};
use synod_sim::committee::known_keys;
use synod_types::amount::{GWEI, SYN};
use synod_types::committee::{COMMITTEE_ADDRESS, CommitteeChange, SignedChange};
use synod_types::rules::{Amendment, Role, Setting, Terms, Who};
use synod_types::{Genesis, U256, VerifiedTransaction};

use super::clients::CLIENTS;

/// The number of the simulated operator's test account.
const OPERATOR: u64 = 20;
/// The share of generated transactions that are the operator's rule changes, in parts per million.
const SHARE: u64 = 40_000;

/// The simulated operator, who submits changes to the chain rules during a run.
pub(super) struct Operator {
    /// Whether the operator is active in this run, drawn on first use. Half of the runs stay in one epoch,
    /// however long they are.
    acts: Option<bool>,
}

impl Operator {
    /// Funds the operator in `genesis`, and puts the operator and all clients on the sender allowlist. The
    /// allowlist is enforced only after an amendment enables it.
    pub(super) fn new(genesis: &mut Genesis) -> Self {
        genesis.alloc.insert(account(OPERATOR), U256::from(1_000 * SYN));
        genesis.consortium.mintable = true;
        genesis.consortium.accounts =
            (0..CLIENTS).chain([OPERATOR]).map(|number| (account(number), Role::Send)).collect();
        Self { acts: None }
    }

    /// Occasionally returns a transaction that changes the chain rules in force in the state `view`.
    pub(super) fn maybe_propose_change(
        &mut self,
        rules: &Rules,
        view: &View,
        random: &mut Random,
    ) -> Option<VerifiedTransaction> {
        if !*self.acts.get_or_insert_with(|| random.chance(500_000)) || !random.chance(SHARE) {
            return None;
        }
        let current = record_in_force(rules, view)?;
        let amendments = (0..random.between(1, 3)).flat_map(|_| random_amendments(random)).collect();
        let ordering = Terms { ordering: current.ordering.clone(), amendments }.to_string();
        let mut change = SignedChange::new(CommitteeChange {
            epoch: current.epoch,
            ordering,
            members: current.members.clone(),
        });
        let signers =
            if random.chance(150_000) { current.check().ok()?.quorum - 1 } else { current.members.len() };
        for member in known_keys(signers) {
            change.approve(&current, rules.genesis, &member);
        }
        let key = key(OPERATOR);
        let nonce = view.account(&account(OPERATOR)).nonce;
        Some(signed(
            rules,
            &key,
            running(rules, key.public(), nonce, Some(COMMITTEE_ADDRESS), change.to_bytes()),
        ))
    }
}

/// Draws random rule changes under which the allowlisted clients can still pay. Once removed from the
/// allowlist, the last client is never added again.
fn random_amendments(random: &mut Random) -> Vec<Amendment> {
    let setting = match random.below(6) {
        0 => {
            return vec![
                Amendment::Set(Setting::Senders(Who::Listed)),
                Amendment::DenyAccount(account(CLIENTS - 1)),
            ];
        }
        1 => {
            return vec![Amendment::Mint(
                account(random.below(2 * CLIENTS)),
                U256::from(random.between(1, 1 << 60)),
            )];
        }
        2 => Setting::Free(random.chance(500_000)),
        3 => Setting::BaseFeeFloor(random.between(1, 4 * GWEI as u64)),
        4 => Setting::FeePeriodMs(random.between(500, 8_000)),
        _ => Setting::BlockTransactions(random.between(4, 16) as u32),
    };
    vec![Amendment::Set(setting)]
}
