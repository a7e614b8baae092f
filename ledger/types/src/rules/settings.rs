//! Defines the single-valued chain rules, and the ranges within which an amendment may set them.
//!
//! These ranges decide whether a committee change is valid, so they are part of consensus. They are narrower
//! than the ranges for a genesis, and guarantee that the largest committee change still fits into a block.
//!
//! Ethereum's Osaka fork caps each transaction at 2^24 gas. Here the cap is a rule that is off by default,
//! because it would reject large transactions that are valid under Cancun.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::Who;
use crate::fork::ForkName;
use crate::genesis::{DEFAULT_CODE_BYTES, Fees, Genesis, Limits, MAX_CODE_BYTES};
use crate::number::Gas;

/// The range within which a committee may set the block and transaction gas limits. At the minimum, a block
/// still fits the largest committee change transaction, so the setting can be undone. The maximum keeps a
/// block's execution within minutes.
const GAS: RangeInclusive<u64> = 1_000_000..=1_000_000_000;
/// The allowed range of the block size limit, in bytes. The minimum fits the largest transaction.
const BYTES: RangeInclusive<u64> = 256 * 1024..=4 * 1024 * 1024;
const TRANSACTIONS: RangeInclusive<u64> = 1..=10_000;
/// The range within which a committee may set the minimum base fee, in wei per gas. Even at the maximum of
/// 10,000 gwei, the transaction that lowers the fee again costs less than 10 SYN.
const FLOOR: RangeInclusive<u64> = 1..=10_000_000_000_000;
const TARGET: RangeInclusive<u64> = 1_000_000..=1_000_000_000_000;
const PERIOD_MS: RangeInclusive<u64> = 1..=3_600_000;

/// One amendable chain rule, together with a value for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Setting {
    /// The block gas limit ([`Limits::block_gas`]).
    BlockGas(u64),
    /// The maximum size of a block's transactions, in bytes ([`Limits::block_bytes`]).
    BlockBytes(u32),
    /// The maximum number of transactions per block ([`Limits::block_transactions`]).
    BlockTransactions(u32),
    /// The optional gas cap for one transaction ([`Limits::transaction_gas`]).
    TransactionGas(Option<u64>),
    /// Whether transactions are free of charge ([`Settings::free`]).
    Free(bool),
    /// The minimum base fee, in wei per gas ([`Fees::base_fee_floor`]).
    BaseFeeFloor(u64),
    /// The gas usage per second at which the base fee stays constant ([`Fees::target_gas_per_second`]).
    TargetGasPerSecond(u64),
    /// The interval between base fee adjustments, in milliseconds ([`Fees::period_ms`]).
    FeePeriodMs(u64),
    /// The active EVM fork ([`Settings::fork`]).
    Fork(ForkName),
    /// Whether Ethereum transactions are valid ([`Settings::ethereum_transactions`]).
    EthereumTransactions(bool),
    /// Whether only members and allowlisted nodes may connect ([`Settings::closed`]).
    Closed(bool),
    /// The accounts that may send transactions ([`Settings::senders`]).
    Senders(Who),
    /// The accounts that may deploy contracts ([`Settings::deployers`]).
    Deployers(Who),
    /// The maximum size of a contract's code, in bytes ([`Limits::code_bytes`]).
    CodeBytes(u32),
}

/// The chain rules that a committee can amend, other than the allowlists of nodes and accounts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The gas, size and transaction count limits of a block.
    pub limits: Limits,
    /// True if the network charges no transaction fees, in which case `fees` has no effect.
    pub free: bool,
    /// The parameters of the base fee.
    pub fees: Fees,
    /// The active EVM fork.
    pub fork: ForkName,
    /// True if transactions in Ethereum's formats are valid.
    pub ethereum_transactions: bool,
    /// True if only committee members and allowlisted nodes may connect.
    pub closed: bool,
    /// The accounts that may send transactions.
    pub senders: Who,
    /// The accounts whose transactions may create contracts.
    pub deployers: Who,
}

/// The reason why a rule amendment is not allowed. The messages are safe to reword, because they are not
/// stored in receipts and so do not affect block hashes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RuleError {
    /// A rule's value is outside its allowed range.
    #[error(
        "{key} must be from {least} to {most}: with other values a committee may be unable to decide, or to change back"
    )]
    OutOfBounds {
        /// The name of the rule.
        key: &'static str,
        /// The minimum allowed value.
        least: u64,
        /// The maximum allowed value.
        most: u64,
    },
    /// The per-transaction gas cap would exceed the block gas limit.
    #[error("transaction_gas ({cap}) would be above block_gas ({block}): set both in one change")]
    CapAboveBlock {
        /// The per-transaction gas cap.
        cap: Gas,
        /// The block gas limit.
        block: Gas,
    },
    /// The amendment would downgrade the EVM from the given fork.
    #[error("the fork cannot go back from {0}: contracts and accounts may rely on it")]
    ForkGoesBack(ForkName),
    /// The network would have neither fees nor a sender allowlist, which is allowed only on test networks.
    #[error("a network without fees needs senders=listed, because anybody could fill its chain for nothing")]
    FreeForAll,
    /// The genesis does not allow minting.
    #[error("this network's genesis does not allow minting, and that cannot change")]
    NotMintable,
    /// The total minted amount would reach 2^128 wei, which risks arithmetic overflow.
    #[error("all minted money together must stay below 2^128 wei")]
    TooMuchMoney,
    /// The node allowlist is full.
    #[error("at most 256 nodes can be listed")]
    TooManyNodes,
    /// The peer id is already on the allowlist under the given name. A node may have only one name, because
    /// nodes are removed by name, and a second entry would keep a removed node allowed.
    #[error("this peer id is listed as {0} already")]
    NodeIsListed(String),
    /// The code size limit is outside its allowed range.
    #[error("code_bytes must be from 24576 (24KiB) to 65536 (64KiB)")]
    CodeLimitOutOfBounds,
    /// The change would lower the code size limit. The field is the current limit, in bytes.
    #[error("code_bytes is {0} and can only be raised, because existing contracts may already be that large")]
    CodeLimitLowered(u32),
}

impl Setting {
    /// Returns the rule's name, such as `block_gas`.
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
            Self::CodeBytes(_) => "code_bytes",
        }
    }

    /// Returns the rule's value as text.
    pub fn value(self) -> String {
        match self {
            Self::BlockGas(number)
            | Self::TransactionGas(Some(number))
            | Self::BaseFeeFloor(number)
            | Self::TargetGasPerSecond(number)
            | Self::FeePeriodMs(number) => number.to_string(),
            Self::BlockBytes(number) | Self::BlockTransactions(number) | Self::CodeBytes(number) => {
                number.to_string()
            }
            Self::TransactionGas(None) => "none".to_owned(),
            Self::Free(is) | Self::EthereumTransactions(is) | Self::Closed(is) => is.to_string(),
            Self::Fork(fork) => fork.to_string(),
            Self::Senders(who) | Self::Deployers(who) => who.to_string(),
        }
    }

    /// Parses a rule from the strings that [`Self::key`] and [`Self::value`] produce.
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
            "code_bytes" => Self::CodeBytes(value.parse().ok()?),
            _ => return None,
        })
    }

    /// Checks that the rule's value is within its allowed range, independently of other rules.
    ///
    /// # Errors
    /// Fails with [`RuleError::OutOfBounds`] or [`RuleError::CodeLimitOutOfBounds`] if it is not.
    pub fn check(self) -> Result<(), RuleError> {
        let (value, bounds) = match self {
            Self::BlockGas(gas) | Self::TransactionGas(Some(gas)) => (gas, GAS),
            Self::BlockBytes(bytes) => (bytes.into(), BYTES),
            Self::BlockTransactions(count) => (count.into(), TRANSACTIONS),
            Self::BaseFeeFloor(wei) => (wei, FLOOR),
            Self::TargetGasPerSecond(gas) => (gas, TARGET),
            Self::FeePeriodMs(period) => (period, PERIOD_MS),
            Self::CodeBytes(bytes) if !(DEFAULT_CODE_BYTES..=MAX_CODE_BYTES).contains(&bytes) => {
                return Err(RuleError::CodeLimitOutOfBounds);
            }
            _ => return Ok(()),
        };
        let error = RuleError::OutOfBounds { key: self.key(), least: *bounds.start(), most: *bounds.end() };
        if bounds.contains(&value) { Ok(()) } else { Err(error) }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", self.key(), self.value())
    }
}

impl Settings {
    /// Returns the initial rule values defined by `genesis`.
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

    /// Returns every amendable chain rule with its value.
    ///
    /// Add new rules at the end of this list. Amended rules are written to the chain's state in this order,
    /// so reordering them would change the state root.
    pub fn all(&self) -> Vec<Setting> {
        vec![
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
            Setting::CodeBytes(self.limits.code_limit_bytes()),
        ]
    }

    /// Sets one rule without validating the value.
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
            Setting::CodeBytes(bytes) => self.limits.set_code_limit_bytes(bytes),
        }
    }

    /// Applies `changes` to a copy of the rules, and validates the result.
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
        if next.limits.code_limit_bytes() < self.limits.code_limit_bytes() {
            return Err(RuleError::CodeLimitLowered(self.limits.code_limit_bytes()));
        }
        if next.free && next.senders == Who::All && !testnet {
            return Err(RuleError::FreeForAll);
        }
        Ok(next)
    }

    /// Returns the minimum base fee in wei per gas, which is 0 on a network without fees.
    pub fn least_base_fee(&self) -> u128 {
        if self.free { 0 } else { self.fees.base_fee_floor.into() }
    }
}
