//! Defines the command-line flags for transaction fees, gas limit and expiry.

use clap::Args;
use synod_api::types::FeesView;
use synod_client::failure::Outcome;
pub(crate) use synod_wallet::payments::fees::*;

/// The fee flags shared by all paying commands.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct FeeOptions {
    /// Maximum fee per unit of gas, including the tip, such as 3gwei
    #[arg(long, value_name = "FEE", value_parser = parse_fee, help_heading = "Fees")]
    pub(crate) max_fee: Option<u128>,
    /// Tip (priority fee) per unit of gas for the block producer, such as 1gwei
    #[arg(long, value_name = "FEE", value_parser = parse_fee, help_heading = "Fees")]
    pub(crate) tip: Option<u128>,
    /// Gas limit of the transaction [default: estimated]
    #[arg(long, value_name = "GAS", help_heading = "Fees")]
    pub(crate) gas_limit: Option<u64>,
    /// Last block height at which the transaction may be included
    #[arg(long, value_name = "HEIGHT", help_heading = "Fees")]
    pub(crate) valid_until: Option<u64>,
}

impl FeeOptions {
    /// Chooses the fees from the flags and the node's suggestion. See [`FeeChoice::decide`].
    pub(crate) fn decide(&self, seen: Option<&FeesView>, needed: u64) -> Outcome<Fees> {
        self.choice().decide(seen, needed)
    }

    /// Chooses the fees of a named payment. See [`FeeChoice::decide_for_name`].
    pub(crate) fn decide_for_name(&self, seen: &FeesView, needed: u64) -> Outcome<Fees> {
        self.choice().decide_for_name(seen, needed)
    }

    /// Returns the gas limit of a named payment whose call has the limit `needed`.
    pub(crate) fn gas_limit_for_name(&self, needed: u64) -> u64 {
        self.choice().gas_limit_for_name(needed)
    }

    fn choice(&self) -> FeeChoice {
        let Self { max_fee, tip, gas_limit, valid_until } = *self;
        FeeChoice { max_fee, tip, gas_limit, valid_until }
    }
}
