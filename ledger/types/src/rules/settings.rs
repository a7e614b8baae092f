//! The rules with one value each, and the values that an amendment may give them.
//!
//! These bounds decide whether a change of the committee is valid, so they are part of the consensus. They are tighter
//! than those of a genesis: under any allowed values, the largest change of the committee fits into a block.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::Who;
use crate::fork::ForkName;
use crate::genesis::{Fees, Genesis, Limits};
use crate::number::Gas;

/// The least pays for the largest change of the committee. The most keeps a block's execution within minutes.
const GAS: RangeInclusive<u64> = 1_000_000..=1_000_000_000;
/// The least holds the largest transaction.
const BYTES: RangeInclusive<u64> = 256 * 1024..=4 * 1024 * 1024;
const TRANSACTIONS: RangeInclusive<u64> = 1..=10_000;
/// At the most, 10,000 gwei, a change of the committee costs less than 10 SYN.
const FLOOR: RangeInclusive<u64> = 1..=10_000_000_000_000;
const TARGET: RangeInclusive<u64> = 1_000_000..=1_000_000_000_000;
const PERIOD_MS: RangeInclusive<u64> = 1..=3_600_000;

/// One rule with a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Setting {
    /// [`Limits::block_gas`].
    BlockGas(u64),
    /// [`Limits::block_bytes`].
    BlockBytes(u32),
    /// [`Limits::block_transactions`].
    BlockTransactions(u32),
    /// [`Limits::transaction_gas`].
    TransactionGas(Option<u64>),
    /// [`Settings::free`].
    Free(bool),
    /// [`Fees::base_fee_floor`].
    BaseFeeFloor(u64),
    /// [`Fees::target_gas_per_second`].
    TargetGasPerSecond(u64),
    /// [`Fees::period_ms`].
    FeePeriodMs(u64),
    /// [`Settings::fork`].
    Fork(ForkName),
    /// [`Settings::ethereum_transactions`].
    EthereumTransactions(bool),
    /// [`Settings::closed`].
    Closed(bool),
    /// [`Settings::senders`].
    Senders(Who),
    /// [`Settings::deployers`].
    Deployers(Who),
}

/// The values of all these rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The limits of a block.
    pub limits: Limits,
    /// Whether the base fee is 0. Then `fees` has no effect.
    pub free: bool,
    /// The parameters of the base fee.
    pub fees: Fees,
    /// The fork of the virtual machine.
    pub fork: ForkName,
    /// Whether transactions of Ethereum's tools are valid.
    pub ethereum_transactions: bool,
    /// Whether only members and listed nodes may connect.
    pub closed: bool,
    /// Who may send transactions.
    pub senders: Who,
    /// Whose transactions may create contracts.
    pub deployers: Who,
}

/// Why the rules cannot change so. No receipt contains these texts.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RuleError {
    /// A value is too low or too high.
    #[error(
        "{key} must be from {least} to {most}: with other values a committee may be unable to decide, or to change back"
    )]
    OutOfBounds {
        /// The rule.
        key: &'static str,
        /// The lowest value.
        least: u64,
        /// The highest value.
        most: u64,
    },
    /// One transaction could have more gas than a block.
    #[error("transaction_gas ({cap}) would be above block_gas ({block}): set both in one change")]
    CapAboveBlock {
        /// The cap for one transaction.
        cap: Gas,
        /// A block's gas.
        block: Gas,
    },
    /// The fork would go back.
    #[error("the fork cannot go back from {0}: contracts and accounts may rely on it")]
    ForkGoesBack(ForkName),
    /// Anybody could send for nothing.
    #[error("a network without fees needs senders=listed, because anybody could fill its chain for nothing")]
    FreeForAll,
    /// The genesis has a fixed supply.
    #[error("this network's genesis does not allow minting, and that cannot change")]
    NotMintable,
    /// Sums of money could overflow.
    #[error("all minted money together must stay below 2^128 wei")]
    TooMuchMoney,
    /// The list of nodes is full.
    #[error("at most 256 nodes can be listed")]
    TooManyNodes,
    /// A node would have two names, and `deny node` would leave it listed.
    #[error("this peer id is listed as {0} already")]
    NodeIsListed(String),
}

impl Setting {
    /// The rule's name.
    pub fn key(self) -> &'static str {
        match self {
            Self::BlockGas(_) => "block_gas",
            Self::BlockBytes(_) => "block_bytes",
            Self::BlockTransactions(_) => "block_transactions",
            Self::TransactionGas(_) => "transaction_gas",
            Self::Free(_) => "free",
            Self::BaseFeeFloor(_) => "base_fee_floor",
            Self::TargetGasPerSecond(_) => "target_gas_per_second",
            Self::FeePeriodMs(_) => "fee_period_ms",
            Self::Fork(_) => "fork",
            Self::EthereumTransactions(_) => "ethereum_transactions",
            Self::Closed(_) => "closed",
            Self::Senders(_) => "senders",
            Self::Deployers(_) => "deployers",
        }
    }

    /// The value as text.
    pub fn value(self) -> String {
        match self {
            Self::BlockGas(number)
            | Self::TransactionGas(Some(number))
            | Self::BaseFeeFloor(number)
            | Self::TargetGasPerSecond(number)
            | Self::FeePeriodMs(number) => number.to_string(),
            Self::BlockBytes(number) | Self::BlockTransactions(number) => number.to_string(),
            Self::TransactionGas(None) => "none".to_owned(),
            Self::Free(is) | Self::EthereumTransactions(is) | Self::Closed(is) => is.to_string(),
            Self::Fork(fork) => fork.to_string(),
            Self::Senders(who) | Self::Deployers(who) => who.to_string(),
        }
    }

    /// Reads what [`Self::key`] and [`Self::value`] wrote.
    pub fn parse(key: &str, value: &str) -> Option<Self> {
        Some(match key {
            "block_gas" => Self::BlockGas(value.parse().ok()?),
            "block_bytes" => Self::BlockBytes(value.parse().ok()?),
            "block_transactions" => Self::BlockTransactions(value.parse().ok()?),
            "transaction_gas" if value == "none" => Self::TransactionGas(None),
            "transaction_gas" => Self::TransactionGas(Some(value.parse().ok()?)),
            "free" => Self::Free(value.parse().ok()?),
            "base_fee_floor" => Self::BaseFeeFloor(value.parse().ok()?),
            "target_gas_per_second" => Self::TargetGasPerSecond(value.parse().ok()?),
            "fee_period_ms" => Self::FeePeriodMs(value.parse().ok()?),
            "fork" => Self::Fork(ForkName::from_name(value)?),
            "ethereum_transactions" => Self::EthereumTransactions(value.parse().ok()?),
            "closed" => Self::Closed(value.parse().ok()?),
            "senders" => Self::Senders(value.parse().ok()?),
            "deployers" => Self::Deployers(value.parse().ok()?),
            _ => return None,
        })
    }

    /// Checks the value by itself.
    ///
    /// # Errors
    /// [`RuleError::OutOfBounds`].
    pub fn check(self) -> Result<(), RuleError> {
        let (value, bounds) = match self {
            Self::BlockGas(gas) | Self::TransactionGas(Some(gas)) => (gas, GAS),
            Self::BlockBytes(bytes) => (bytes.into(), BYTES),
            Self::BlockTransactions(count) => (count.into(), TRANSACTIONS),
            Self::BaseFeeFloor(wei) => (wei, FLOOR),
            Self::TargetGasPerSecond(gas) => (gas, TARGET),
            Self::FeePeriodMs(period) => (period, PERIOD_MS),
            _ => return Ok(()),
        };
        let error = RuleError::OutOfBounds { key: self.key(), least: *bounds.start(), most: *bounds.end() };
        bounds.contains(&value).then_some(()).ok_or(error)
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", self.key(), self.value())
    }
}

impl Settings {
    /// The first values.
    pub fn of(genesis: &Genesis) -> Self {
        let consortium = &genesis.consortium;
        Self {
            limits: genesis.limits.clone(),
            free: consortium.free,
            fees: genesis.fees.clone(),
            fork: genesis.fork,
            ethereum_transactions: genesis.ethereum_transactions,
            closed: consortium.closed,
            senders: consortium.senders,
            deployers: consortium.deployers,
        }
    }

    /// Each rule with its value.
    pub fn each(&self) -> [Setting; 13] {
        [
            Setting::Closed(self.closed),
            Setting::Senders(self.senders),
            Setting::Deployers(self.deployers),
            Setting::Free(self.free),
            Setting::BaseFeeFloor(self.fees.base_fee_floor),
            Setting::TargetGasPerSecond(self.fees.target_gas_per_second),
            Setting::FeePeriodMs(self.fees.period_ms),
            Setting::BlockGas(self.limits.block_gas.0),
            Setting::BlockBytes(self.limits.block_bytes),
            Setting::BlockTransactions(self.limits.block_transactions),
            Setting::TransactionGas(self.limits.transaction_gas.map(|gas| gas.0)),
            Setting::Fork(self.fork),
            Setting::EthereumTransactions(self.ethereum_transactions),
        ]
    }

    /// Sets a value without any check.
    pub fn set(&mut self, setting: Setting) {
        match setting {
            Setting::BlockGas(gas) => self.limits.block_gas = Gas(gas),
            Setting::BlockBytes(bytes) => self.limits.block_bytes = bytes,
            Setting::BlockTransactions(count) => self.limits.block_transactions = count,
            Setting::TransactionGas(cap) => self.limits.transaction_gas = cap.map(Gas),
            Setting::Free(free) => self.free = free,
            Setting::BaseFeeFloor(wei) => self.fees.base_fee_floor = wei,
            Setting::TargetGasPerSecond(gas) => self.fees.target_gas_per_second = gas,
            Setting::FeePeriodMs(period) => self.fees.period_ms = period,
            Setting::Fork(fork) => self.fork = fork,
            Setting::EthereumTransactions(takes) => self.ethereum_transactions = takes,
            Setting::Closed(closed) => self.closed = closed,
            Setting::Senders(who) => self.senders = who,
            Setting::Deployers(who) => self.deployers = who,
        }
    }

    /// The values after these changes.
    pub fn amended(
        &self,
        changes: impl IntoIterator<Item = Setting>,
        testnet: bool,
    ) -> Result<Self, RuleError> {
        let mut next = self.clone();
        for setting in changes {
            setting.check()?;
            next.set(setting);
        }
        let block = next.limits.block_gas;
        if let Some(cap) = next.limits.transaction_gas.filter(|cap| *cap > block) {
            return Err(RuleError::CapAboveBlock { cap, block });
        }
        if next.fork < self.fork {
            return Err(RuleError::ForkGoesBack(self.fork));
        }
        if next.free && next.senders == Who::All && !testnet {
            return Err(RuleError::FreeForAll);
        }
        Ok(next)
    }

    /// The lowest base fee, in wei for each unit of gas.
    pub fn least_base_fee(&self) -> u128 {
        if self.free { 0 } else { self.fees.base_fee_floor.into() }
    }
}
