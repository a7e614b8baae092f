//! A new network's rules for contracts: its fork, its first contracts, and which of Ethereum's transactions it takes.
//!
//! A network of the fork Cancun has none of the other rules, so that nodes of earlier releases can join it.

use std::collections::BTreeMap;

use clap::Args;
use synod_types::genesis::{CREATE2_DEPLOYER, Contract};
use synod_types::{Address, ForkName, Gas, Genesis};

use crate::choice::forks;
use crate::failure::{Failure, Outcome};

/// The flags.
#[derive(Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "A new network's contracts")]
#[group(id = "machine", multiple = true)]
pub(super) struct MachineOptions {
    /// The fork of Ethereum's virtual machine; releases before 0.3.0 can join only under cancun [default: osaka]
    #[arg(long, value_parser = forks())]
    fork: Option<ForkName>,
    /// The highest gas limit of one transaction; Ethereum has 16777216 [default: a block's gas]
    #[arg(long, value_name = "GAS", value_parser = clap::value_parser!(u64).range(1_000_000..=100_000_000))]
    transaction_gas: Option<u64>,
    /// Accept transactions without a chain id, which deploy Multicall3 and others; anybody can then repeat such
    /// transactions of other chains here
    #[arg(long)]
    unprotected_transactions: bool,
}

impl MachineOptions {
    /// Adds the rules to a new genesis, and the CREATE2 deployer unless the genesis has a contract at its address.
    ///
    /// # Errors
    /// When the fork is Cancun and another rule is wanted.
    pub(super) fn apply(&self, genesis: &mut Genesis) -> Outcome<()> {
        genesis.fork = self.fork.unwrap_or(ForkName::NEWEST);
        if genesis.fork == ForkName::Cancun {
            return self.refuse_newer_rules(&genesis.contracts);
        }
        genesis.contracts.entry(CREATE2_DEPLOYER).or_insert_with(Contract::create2_deployer);
        genesis.limits.transaction_gas = self.transaction_gas.map(Gas);
        genesis.unprotected_transactions = self.unprotected_transactions;
        Ok(())
    }

    /// The risk of the chosen rules, if they have one.
    pub(super) fn warning(&self) -> Option<String> {
        let risk = "--unprotected-transactions: a transaction without a chain id is valid on every chain that takes them, so \
                    anybody can repeat here what an account signed elsewhere, and the reverse";
        self.unprotected_transactions.then(|| risk.to_owned())
    }

    fn refuse_newer_rules(&self, contracts: &BTreeMap<Address, Contract>) -> Outcome<()> {
        let rules = [
            ("--transaction-gas", self.transaction_gas.is_some()),
            ("--unprotected-transactions", self.unprotected_transactions),
            ("code, storage or a nonce in --alloc-file", !contracts.is_empty()),
        ];
        let Some((rule, _)) = rules.into_iter().find(|(_, given)| *given) else { return Ok(()) };
        let message = format!(
            "--fork cancun makes a network that releases before 0.3.0 can join, and they do not know {rule}"
        );
        Err(Failure::usage("needs_osaka", message).hint("leave out one of the two"))
    }
}
