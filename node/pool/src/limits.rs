//! The pool's limits, and the chain's rules that it needs.

use synod_types::codec::TRANSACTION_LIMIT;
use synod_types::fork::Forks;
use synod_types::genesis::Limits;
use synod_types::rules::Settings;
use synod_types::transaction::Body;
use synod_types::{Gas, Genesis};

/// The limits of the pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PoolLimits {
    /// Bytes of all transactions' canonical encodings.
    pub bytes: usize,
    /// Bytes of one transaction's canonical encoding.
    pub transaction_bytes: usize,
    /// How far a sender's nonces may be ahead of its account. A queue holds no more than this many
    /// transactions. On a network it is at least [`COMMON_WINDOW`](crate::COMMON_WINDOW).
    pub nonces_per_sender: u64,
}

impl Default for PoolLimits {
    fn default() -> Self {
        Self { bytes: 64 * 1024 * 1024, transaction_bytes: TRANSACTION_LIMIT, nonces_per_sender: 1_024 }
    }
}

/// The chain's rules that decide whether any block could take a transaction.
#[derive(Debug, Clone, Copy)]
pub struct ChainRules {
    /// A block's gas limit. A transaction with a higher one fits into no block.
    pub block_gas: Gas,
    /// The highest gas limit of one transaction, if the genesis has such a cap (EIP-7825).
    pub transaction_gas: Option<Gas>,
    /// The forks of the virtual machine, by height.
    pub forks: Forks,
    /// The most bytes of transactions in a block.
    pub block_bytes: usize,
    /// The lowest possible base fee, in wei for each unit of gas.
    pub fee_floor: u128,
    /// Whether the network has no fees.
    pub free: bool,
    /// Whether a committee orders the chain, so that a transaction to its address costs the gas of a change.
    pub has_committee: bool,
    /// Whether Ethereum transactions are enabled.
    pub takes_ethereum: bool,
    /// The gas that a transaction costs before any code runs.
    pub intrinsic_gas: fn(&Body<'_>) -> Gas,
}

impl ChainRules {
    /// The rules of a genesis. The ledger computes the intrinsic gas.
    pub fn of(genesis: &Genesis, intrinsic_gas: fn(&Body<'_>) -> Gas) -> Self {
        Self {
            has_committee: genesis.ordering.has_committee(),
            ..Self::under(&Settings::of(genesis), intrinsic_gas)
        }
    }

    /// The rules under the settings that a committee has chosen.
    pub fn under(settings: &Settings, intrinsic_gas: fn(&Body<'_>) -> Gas) -> Self {
        Self {
            block_gas: settings.limits.block_gas,
            transaction_gas: settings.limits.transaction_gas,
            forks: Forks::beginning_with(settings.fork),
            block_bytes: settings.limits.block_bytes as usize,
            fee_floor: settings.least_base_fee(),
            free: settings.free,
            has_committee: true,
            takes_ethereum: settings.ethereum_transactions,
            intrinsic_gas,
        }
    }
}

/// The room in a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlockRoom {
    /// The sum of gas limits.
    pub gas: Gas,
    /// The sum of bytes.
    pub bytes: usize,
    /// The number of transactions.
    pub transactions: usize,
}

impl BlockRoom {
    /// A whole block of this genesis.
    pub fn of(genesis: &Genesis) -> Self {
        Self::within(&genesis.limits)
    }

    /// A whole block under these limits.
    pub fn within(limits: &Limits) -> Self {
        Self {
            gas: limits.block_gas,
            bytes: limits.block_bytes as usize,
            transactions: limits.block_transactions as usize,
        }
    }
}
