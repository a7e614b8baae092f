//! The flags for fees.

use clap::Args;
use synod_api::types::FeesView;
pub(crate) use synod_wallet::payments::fees::*;

use crate::failure::Outcome;

/// The fee flags that every paying command has.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct FeeOptions {
    /// The most to pay per unit of gas, tip included: 3gwei
    #[arg(long, value_name = "FEE", value_parser = parse_fee, help_heading = "Fees")]
    pub(crate) max_fee: Option<u128>,
    /// The tip for the block's maker, per unit of gas: 1gwei
    #[arg(long, value_name = "FEE", value_parser = parse_fee, help_heading = "Fees")]
    pub(crate) tip: Option<u128>,
    /// The most gas to use; by default as much as the transaction needs
    #[arg(long, value_name = "GAS", help_heading = "Fees")]
    pub(crate) gas_limit: Option<u64>,
    /// Give up if no block up to this height includes the transaction
    #[arg(long, value_name = "HEIGHT", help_heading = "Fees")]
    pub(crate) valid_until: Option<u64>,
}

impl FeeOptions {
    /// As [`FeeChoice::decide`].
    pub(crate) fn decide(&self, seen: Option<&FeesView>, needed: u64) -> Outcome<Fees> {
        let Self { max_fee, tip, gas_limit, valid_until } = *self;
        FeeChoice { max_fee, tip, gas_limit, valid_until }.decide(seen, needed)
    }
}
