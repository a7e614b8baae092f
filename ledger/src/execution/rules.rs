//! Defines the chain rules that apply to a block: the genesis rules plus the committee's later amendments.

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

/// The consensus-critical parameters of a chain. The genesis values apply until the committee amends them
/// (see [`Rules::in_force`]).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rules {
    /// The chain id that transactions must specify.
    pub chain_id: u64,
    /// The genesis hash that signatures cover.
    pub genesis: B256,
    /// The timestamp of the genesis block. The base fee is adjusted at fixed intervals counted from this
    /// time.
    pub genesis_time: UnixMillis,
    /// True if transactions in Ethereum's formats are valid on this chain.
    pub ethereum_transactions: bool,
    /// True if Ethereum transactions without a chain id (before EIP-155) are valid.
    pub unprotected_transactions: bool,
    /// The schedule of VM hard forks, by height.
    pub forks: Forks,
    /// The ordering (consensus protocol) named in the genesis. It determines whether the chain has mining
    /// rewards or a committee.
    pub ordering: Ordering,
    /// The initial committee and its consensus protocol, or `None` under proof of work.
    pub committee: Option<EpochRecord>,
    /// The parameters of the base fee.
    pub fees: Fees,
    /// The gas, size and transaction count limits of a block.
    pub limits: Limits,
    /// The proof-of-work parameters, including the block rewards.
    pub pow: ProofOfWork,
    /// True if the network charges no transaction fees.
    pub free: bool,
    /// True if only committee members and allowlisted nodes may connect. This rule does not affect block
    /// validity.
    pub closed: bool,
    /// The restrictions on sending transactions and deploying contracts.
    pub permissions: Permissions,
    /// True if each [payment name](synod_types::claim) of an account succeeds at most once.
    pub payment_names: bool,
    /// True if a quorum of the committee may mint new coins.
    pub mintable: bool,
    /// True on a test network.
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
            payment_names: genesis.payment_names,
            mintable: consortium.mintable,
            testnet: genesis.testnet,
        }
    }
}

impl Rules {
    /// Returns the rules for the next block on `state`, with all amendments applied. `self` may be the rules
    /// of the genesis or of any earlier block.
    pub fn in_force<S: StateRead + ?Sized>(&self, state: &S) -> Cow<'_, Self> {
        let amended = committee::settings_in_force(self, state);
        if amended.is_empty() {
            return Cow::Borrowed(self);
        }
        let mut settings = self.settings();
        amended.into_iter().for_each(|setting| settings.set(setting));
        let Settings {
            limits,
            free,
            fees,
            fork,
            ethereum_transactions,
            closed,
            senders,
            deployers,
            payment_names,
        } = settings;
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
            payment_names,
            ..self.clone()
        })
    }

    /// Returns the subset of the rules that a committee can amend.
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
            payment_names: self.payment_names,
        }
    }

    /// Returns the chain parameters to use for signature verification.
    ///
    /// A cached verification result must stay valid if the committee later enables more transaction types. On
    /// a chain with a committee, these parameters therefore accept every type that could be enabled.
    /// [`Chain::takes`] separately checks whether a type is allowed now.
    pub fn chain_for_signatures(&self) -> Chain {
        if self.committee.is_some() { self.chain().at_its_widest() } else { self.chain() }
    }

    /// Returns the chain's identity and its currently accepted transaction types.
    pub fn chain(&self) -> Chain {
        Chain {
            id: self.chain_id,
            genesis: self.genesis,
            takes_ethereum: self.ethereum_transactions,
            takes_unprotected: self.unprotected_transactions,
            takes_authorizations: self.forks.take_authorizations(),
        }
    }

    /// Returns the VM fork rules for the block at `height`.
    pub fn fork_at(&self, height: Height) -> &'static Fork {
        Fork::named(self.forks.at(height))
    }
}
