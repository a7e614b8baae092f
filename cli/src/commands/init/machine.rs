//! Sets a new network's EVM rules: the fork, the predeployed contracts, and the accepted Ethereum
//! transactions.
//!
//! A network on the Cancun fork uses none of the other rules, so that nodes of earlier releases can join it.

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::genesis::{CREATE2_DEPLOYER, Contract};
use synod_types::{ForkName, Genesis};

use crate::choice::fork_parser;

/// The `synod init` flags that configure the EVM.
#[derive(Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "Contracts on a new network")]
#[group(id = "machine", multiple = true)]
pub(super) struct MachineOptions {
    /// EVM fork; releases before 0.3.0 can join only a cancun network, which implies --no-payment-names
    /// [default: osaka]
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
    ///
    /// # Errors
    /// Fails if the Cancun fork is combined with a newer rule.
    pub(super) fn apply(&self, genesis: &mut Genesis) -> Outcome<()> {
        genesis.fork = self.fork.unwrap_or(ForkName::NEWEST);
        if genesis.fork == ForkName::Cancun {
            genesis.payment_names = false;
            return self.reject_post_cancun_options(genesis);
        }
        genesis.contracts.entry(CREATE2_DEPLOYER).or_insert_with(Contract::create2_deployer);
        genesis.unprotected_transactions = self.unprotected_transactions;
        Ok(())
    }

    /// Returns a warning about replay attacks if `--unprotected-transactions` is set.
    pub(super) fn replay_attack_warning(&self) -> Option<String> {
        let risk = "--unprotected-transactions: a transaction without a chain id is valid on every chain that \
             accepts such transactions, so anyone can replay it from another chain on this one, or the \
             reverse";
        self.unprotected_transactions.then(|| risk.to_owned())
    }

    fn reject_post_cancun_options(&self, genesis: &Genesis) -> Outcome<()> {
        let rules = [
            ("--transaction-gas", genesis.limits.transaction_gas.is_some()),
            ("--code-bytes", genesis.limits.code_bytes.is_some()),
            ("--unprotected-transactions", self.unprotected_transactions),
            ("code, storage or a nonce in --alloc-file", !genesis.contracts.is_empty()),
        ];
        let Some((rule, _)) = rules.into_iter().find(|(_, given)| *given) else { return Ok(()) };
        let message = format!(
            "--fork cancun creates a network that releases before 0.3.0 can join, and those releases \
             do not support {rule}"
        );
        Err(Failure::usage(codes::NEEDS_OSAKA, message)
            .hint("omit either --fork cancun or the conflicting option"))
    }
}
