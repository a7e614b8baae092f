//! Sets a new network's EVM rules: the fork, the predeployed contracts, and the accepted Ethereum
//! transactions.

use clap::Args;
use synod_types::genesis::{CREATE2_DEPLOYER, Contract};
use synod_types::{ForkName, Genesis};

use crate::choice::fork_parser;

/// The `synod init` flags that configure the EVM.
#[derive(Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "Contracts on a new network")]
#[group(id = "machine", multiple = true)]
pub(super) struct MachineOptions {
    /// EVM fork; cancun implies --no-payment-names [default: osaka]
    #[arg(long, value_parser = fork_parser())]
    fork: Option<ForkName>,
    /// Accept transactions without a chain id, as needed to deploy Multicall3
    ///
    /// Anyone can then replay such transactions from other chains on this network.
    #[arg(long, conflicts_with = "ethereum_transactions")]
    unprotected_transactions: bool,
}

impl MachineOptions {
    /// Applies the EVM flags to a new genesis. On forks after Cancun, also adds the CREATE2 deployer, unless
    /// its address already has a contract.
    pub(super) fn apply(&self, genesis: &mut Genesis) {
        genesis.fork = self.fork.unwrap_or(ForkName::NEWEST);
        genesis.unprotected_transactions = self.unprotected_transactions;
        if genesis.fork == ForkName::Cancun {
            genesis.payment_names = false;
        } else {
            genesis.contracts.entry(CREATE2_DEPLOYER).or_insert_with(Contract::create2_deployer);
        }
    }

    /// Returns a warning about replay attacks if `--unprotected-transactions` is set.
    pub(super) fn replay_attack_warning(&self) -> Option<String> {
        let risk = "--unprotected-transactions: a transaction without a chain id is valid on every chain that \
             accepts such transactions, so anyone can replay it from another chain on this one, or the \
             reverse";
        self.unprotected_transactions.then(|| risk.to_owned())
    }
}
