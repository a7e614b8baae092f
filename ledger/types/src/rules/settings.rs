//! Declares the single-valued chain rules, and the ranges within which an amendment may set them. A rule's text, flag,
//! help and row in the manual all derive from its declaration.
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
use super::declaration::{Flag, Rule, Unit, Value, chain_rules};
use crate::fork::ForkName;
use crate::genesis::{DEFAULT_CODE_BYTES, Fees, Genesis, Limits, MAX_CODE_BYTES};
use crate::number::Gas;

/// The range within which a committee may set the block and transaction gas limits. At the minimum, a block
/// still fits the largest committee change transaction, so the setting can be undone. The maximum keeps a
/// block's execution within minutes.
const GAS: RangeInclusive<u64> = 1_000_000..=1_000_000_000;

// Add new rules at the end. Amended rules are written to the chain's state in this order, so reordering them would
// change the state root.
chain_rules! {
    Closed(bool) {
        key: "closed",
        meaning: "only members and listed nodes may connect",
        unit: Unit::Switch,
        flag: Flag::Custom("closed"),
        get: |rules| rules.closed,
        set: |rules, is_on| rules.closed = is_on,
    }
    Senders(Who) {
        key: "senders",
        meaning: "who may send transactions",
        unit: Unit::Accounts,
        flag: Flag::Custom("allow-account"),
        get: |rules| rules.senders,
        set: |rules, who| rules.senders = who,
    }
    Deployers(Who) {
        key: "deployers",
        meaning: "whose transactions may create contracts",
        unit: Unit::Accounts,
        flag: Flag::Custom("allow-deployer"),
        get: |rules| rules.deployers,
        set: |rules, who| rules.deployers = who,
    }
    Free(bool) {
        key: "free",
        meaning: "whether transactions are free of charge",
        unit: Unit::Switch,
        flag: Flag::Custom("free"),
        get: |rules| rules.free,
        set: |rules, is_on| rules.free = is_on,
    }
    BaseFeeFloor(u64) {
        key: "base_fee_floor",
        meaning: "the minimum base fee per gas",
        unit: Unit::Fee,
        // Even at the maximum of 10,000 gwei, the transaction that lowers the fee again costs less than 10 SYN.
        range: 1..=10_000_000_000_000,
        flag: Flag::Value,
        get: |rules| rules.fees.base_fee_floor,
        set: |rules, wei| rules.fees.base_fee_floor = wei,
    }
    TargetGasPerSecond(u64) {
        key: "target_gas_per_second",
        meaning: "the load above which the base fee rises",
        unit: Unit::Gas,
        range: 1_000_000..=1_000_000_000_000,
        flag: Flag::Value,
        get: |rules| rules.fees.target_gas_per_second,
        set: |rules, gas| rules.fees.target_gas_per_second = gas,
    }
    FeePeriodMs(u64) {
        key: "fee_period_ms",
        meaning: "the interval between base fee adjustments",
        unit: Unit::Millis,
        range: 1..=3_600_000,
        flag: Flag::Value,
        get: |rules| rules.fees.period_ms,
        set: |rules, period| rules.fees.period_ms = period,
    }
    BlockGas(u64) {
        key: "block_gas",
        meaning: "the block gas limit",
        unit: Unit::Gas,
        range: GAS,
        flag: Flag::Value,
        get: |rules| rules.limits.block_gas.0,
        set: |rules, gas| rules.limits.block_gas = Gas(gas),
    }
    BlockBytes(u32) {
        key: "block_bytes",
        meaning: "the maximum size of a block",
        unit: Unit::Bytes,
        // The minimum fits the largest transaction.
        range: 256 * 1024..=4 * 1024 * 1024,
        flag: Flag::Value,
        get: |rules| rules.limits.block_bytes,
        set: |rules, bytes| rules.limits.block_bytes = bytes,
    }
    BlockTransactions(u32) {
        key: "block_transactions",
        meaning: "the transaction limit of a block",
        unit: Unit::Count,
        range: 1..=10_000,
        flag: Flag::Value,
        get: |rules| rules.limits.block_transactions,
        set: |rules, count| rules.limits.block_transactions = count,
    }
    TransactionGas(Option<u64>) {
        key: "transaction_gas",
        meaning: "the maximum gas limit of a transaction",
        unit: Unit::OptionalGas,
        range: GAS,
        flag: Flag::Value,
        get: |rules| rules.limits.transaction_gas.map(|gas| gas.0),
        set: |rules, cap| rules.limits.transaction_gas = cap.map(Gas),
    }
    Fork(ForkName) {
        key: "fork",
        meaning: "the EVM fork (can only be upgraded)",
        unit: Unit::Fork,
        flag: Flag::Custom("fork"),
        get: |rules| rules.fork,
        set: |rules, fork| rules.fork = fork,
    }
    EthereumTransactions(bool) {
        key: "ethereum_transactions",
        meaning: "whether Ethereum transactions are accepted",
        unit: Unit::Switch,
        flag: Flag::Off("Reject Ethereum transactions, and accept only native ones"),
        get: |rules| rules.ethereum_transactions,
        set: |rules, is_on| rules.ethereum_transactions = is_on,
    }
    CodeBytes(u32) {
        key: "code_bytes",
        meaning: "the contract size limit (can only rise)",
        unit: Unit::Bytes,
        range: DEFAULT_CODE_BYTES as u64..=MAX_CODE_BYTES as u64,
        flag: Flag::Value,
        get: |rules| rules.limits.code_limit_bytes(),
        set: |rules, bytes| rules.limits.set_code_limit_bytes(bytes),
    }
    PaymentNames(bool) {
        key: "payment_names",
        meaning: "a payment name succeeds once (stays on)",
        unit: Unit::Switch,
        flag: Flag::Off("Do not enforce payment names, so that releases before 0.10.0 can join"),
        get: |rules| rules.payment_names,
        set: |rules, is_on| rules.payment_names = is_on,
    }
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
    /// True if each payment name of an account succeeds at most once. Nodes before 0.10.0 do not report this rule.
    #[serde(default)]
    pub payment_names: bool,
}

/// The reason why a rule amendment is not allowed. The messages are safe to reword, because they are not
/// stored in receipts and so do not affect block hashes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RuleError {
    /// A rule's value is outside its allowed range.
    #[error(
        "{key} must be from {least} to {most}: with other values the network may be unable to make blocks"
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
    /// The change would lower the code size limit. The field is the current limit, in bytes.
    #[error("code_bytes is {0} and can only be raised, because existing contracts may already be that large")]
    CodeLimitLowered(u32),
    /// The change would turn the rule `payment_names` off.
    #[error("payment_names cannot be turned off, because wallets rely on it not to pay twice")]
    PaymentNamesTurnedOff,
}

impl Setting {
    /// Returns the description of the rule.
    pub fn rule(self) -> &'static Rule {
        RULES.iter().find(|rule| rule.key == self.key()).expect("one declaration generates both")
    }

    /// Returns the rule's value if it is a number.
    pub fn number(self) -> Option<u64> {
        self.value().parse().ok()
    }

    /// Checks that the rule's value is within its allowed range, independently of other rules.
    ///
    /// # Errors
    /// Fails with [`RuleError::OutOfBounds`] if it is not.
    pub fn check(self) -> Result<(), RuleError> {
        self.number().map_or(Ok(()), |number| self.rule().check_number(number))
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", self.key(), self.value())
    }
}

impl Settings {
    /// Returns the rules that a new network has unless its creator chooses others.
    pub fn of_new_network() -> Self {
        Self {
            limits: Limits::default(),
            free: false,
            fees: Fees::default(),
            fork: ForkName::NEWEST,
            ethereum_transactions: true,
            closed: false,
            senders: Who::All,
            deployers: Who::All,
            payment_names: true,
        }
    }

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
            payment_names: genesis.payment_names,
        }
    }

    /// Makes these rules the initial rules of `genesis`. The base fee begins at its minimum.
    pub fn write_to(self, genesis: &mut Genesis) {
        let Self {
            limits,
            free,
            fees,
            fork,
            ethereum_transactions,
            closed,
            senders,
            deployers,
            payment_names,
        } = self;
        genesis.limits = limits;
        genesis.fees = Fees { initial_base_fee: fees.base_fee_floor, ..fees };
        genesis.fork = fork;
        genesis.ethereum_transactions = ethereum_transactions;
        genesis.payment_names = payment_names;
        genesis.consortium.free = free;
        genesis.consortium.closed = closed;
        genesis.consortium.senders = senders;
        genesis.consortium.deployers = deployers;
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
        // A wallet that has seen the rule gives a payment a new nonce without waiting for a settled block. In a block
        // without the rule, that payment could succeed a second time.
        if self.payment_names && !next.payment_names {
            return Err(RuleError::PaymentNamesTurnedOff);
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
