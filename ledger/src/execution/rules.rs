//! The rules of a block: those of the genesis, as the committee has amended them since.

use std::borrow::Cow;

use synod_types::committee::EpochRecord;
use synod_types::fork::Forks;
use synod_types::genesis::{Fees, Limits, Ordering, ProofOfWork};
use synod_types::rules::Settings;
use synod_types::transaction::Chain;
use synod_types::{B256, Genesis, Height, UnixMillis};
use synod_vm::fork::Fork;

use super::committee;
use super::permission::Permissions;
use crate::state::StateRead;

/// The rules of a chain. Those of a genesis hold until a committee amends them: see [`Rules::in_force`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rules {
    /// The chain id that transactions name.
    pub chain_id: u64,
    /// The genesis hash that signatures cover.
    pub genesis: B256,
    /// The time from which fee periods are counted.
    pub genesis_time: UnixMillis,
    /// Whether transactions of Ethereum's tools are valid.
    pub ethereum_transactions: bool,
    /// Whether those may lack a chain id.
    pub unprotected_transactions: bool,
    /// The forks of the virtual machine, by height.
    pub forks: Forks,
    /// The ordering of the chain; it decides which rules for rewards and committees hold.
    pub ordering: Ordering,
    /// The first epoch's record; `None` under proof of work.
    pub committee: Option<EpochRecord>,
    /// The rules for fees.
    pub fees: Fees,
    /// The limits of a block.
    pub limits: Limits,
    /// The rules for rewards.
    pub pow: ProofOfWork,
    /// Whether the base fee is 0.
    pub free: bool,
    /// Whether only members and listed nodes may connect. No block depends on it.
    pub closed: bool,
    /// Who may send, and who may deploy.
    pub permissions: Permissions,
    /// Whether a quorum may make money.
    pub mintable: bool,
    /// Whether it is a test network.
    pub testnet: bool,
}

impl From<&Genesis> for Rules {
    fn from(genesis: &Genesis) -> Self {
        let consortium = &genesis.consortium;
        Self {
            chain_id: genesis.chain_id,
            genesis: genesis.hash(),
            genesis_time: genesis.time,
            ethereum_transactions: genesis.ethereum_transactions,
            unprotected_transactions: genesis.unprotected_transactions,
            forks: genesis.forks(),
            ordering: genesis.ordering,
            committee: EpochRecord::first(genesis),
            fees: genesis.fees.clone(),
            limits: genesis.limits.clone(),
            pow: genesis.pow.clone(),
            free: consortium.free,
            closed: consortium.closed,
            permissions: Permissions { senders: consortium.senders, deployers: consortium.deployers },
            mintable: consortium.mintable,
            testnet: genesis.testnet,
        }
    }
}

impl Rules {
    /// The rules of the next block on `state`. `self` are those of the genesis, or of any block up to that one.
    pub fn in_force<S: StateRead + ?Sized>(&self, state: &S) -> Cow<'_, Self> {
        let amended = committee::settings_in_force(self, state);
        if amended.is_empty() {
            return Cow::Borrowed(self);
        }
        let mut settings = self.settings();
        amended.into_iter().for_each(|setting| settings.set(setting));
        let Settings { limits, free, fees, fork, ethereum_transactions, closed, senders, deployers } =
            settings;
        let forks = Forks::beginning_with(fork);
        let permissions = Permissions { senders, deployers };
        Cow::Owned(Self {
            limits,
            free,
            fees,
            forks,
            ethereum_transactions,
            closed,
            permissions,
            ..self.clone()
        })
    }

    /// The rules that a committee can set.
    pub fn settings(&self) -> Settings {
        Settings {
            limits: self.limits.clone(),
            free: self.free,
            fees: self.fees.clone(),
            fork: self.forks.at(Height(u64::MAX)),
            ethereum_transactions: self.ethereum_transactions,
            closed: self.closed,
            senders: self.permissions.senders,
            deployers: self.permissions.deployers,
        }
    }

    /// The chain that signatures are checked for. Their verdicts outlive epochs, so under a committee they do not depend
    /// on the kinds of transaction that it takes at present. [`Chain::takes`] checks that.
    pub fn chain_for_signatures(&self) -> Chain {
        if self.committee.is_some() { self.chain().at_its_widest() } else { self.chain() }
    }

    /// The chain that transactions must be signed for.
    pub fn chain(&self) -> Chain {
        Chain {
            id: self.chain_id,
            genesis: self.genesis,
            takes_ethereum: self.ethereum_transactions,
            takes_unprotected: self.unprotected_transactions,
            takes_authorizations: self.forks.take_authorizations(),
        }
    }

    /// The virtual machine's rules in the block at `height`.
    pub fn fork_at(&self, height: Height) -> &'static Fork {
        Fork::named(self.forks.at(height))
    }
}
