//! Defines the values in the state: accounts, immature rewards and the system record.

use serde::{Deserialize, Serialize};
use synod_types::codec::fixed;
pub use synod_types::proof::account::Account;
use synod_types::{Address, U256};

/// A mining reward that has not matured yet, and therefore cannot be spent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reward {
    /// The account that receives the reward when it matures.
    #[serde(with = "fixed")]
    pub recipient: Address,
    /// The amount, in wei.
    #[serde(with = "fixed")]
    pub amount: U256,
}

/// The state's single global record, which tracks the base fee and the coin supply totals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct System {
    /// The index of the current fee period. Time since the genesis is divided into periods of equal length,
    /// and the base fee is adjusted once per period.
    pub period: u64,
    /// The gas used since the base fee was last adjusted.
    pub period_gas: u64,
    /// The current base fee, in wei per gas.
    pub base_fee: u128,
    /// The total of the mining rewards that have not matured yet, in wei.
    #[serde(with = "fixed")]
    pub immature: U256,
    /// The total amount burnt since the genesis, in wei.
    #[serde(with = "fixed")]
    pub burnt: U256,
    /// The total of all mining rewards and minted coins since the genesis, in wei.
    #[serde(with = "fixed")]
    pub issued: U256,
}
