//! The parts of the state.

use serde::{Deserialize, Serialize};
use synod_types::codec::fixed;
pub use synod_types::proof::account::Account;
use synod_types::{Address, U256};

/// A block's reward that is not yet credited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reward {
    /// The account that gets it at maturity.
    #[serde(with = "fixed")]
    pub recipient: Address,
    /// The amount, in wei.
    #[serde(with = "fixed")]
    pub amount: U256,
}

/// The ledger's own record: the fee meter and the totals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct System {
    /// The last fee period with a block, counted from the genesis time.
    pub period: u64,
    /// Gas used in that period so far.
    pub period_gas: u64,
    /// The base fee in that period, in wei for each unit of gas.
    pub base_fee: u128,
    /// Rewards not yet credited, in wei.
    #[serde(with = "fixed")]
    pub immature: U256,
    /// Money that was burnt, in wei.
    #[serde(with = "fixed")]
    pub burnt: U256,
    /// All rewards and all minted money since genesis, in wei.
    #[serde(with = "fixed")]
    pub issued: U256,
}
