//! Defines the mempool's limits and the chain rules that admission depends on.

use synod_types::codec::TRANSACTION_LIMIT;
use synod_types::fork::Forks;
use synod_types::genesis::Limits;
use synod_types::rules::Settings;
use synod_types::transaction::Body;
use synod_types::{Gas, Genesis};

/// The size limits of the mempool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PoolLimits {
    /// The maximum total encoded size of all pending transactions, in bytes.
    pub bytes: usize,
    /// The maximum encoded size of one transaction, in bytes.
    pub transaction_bytes: usize,
    /// The maximum number of pending transactions per sender. It also limits how far a transaction's nonce
    /// may be ahead of the account's nonce. A networked node must allow at least
    /// [`COMMON_WINDOW`](crate::COMMON_WINDOW), because its peers rely on that minimum.
    pub nonces_per_sender: u64,
}

impl Default for PoolLimits {
    fn default() -> Self {
        Self { bytes: 64 * 1024 * 1024, transaction_bytes: TRANSACTION_LIMIT, nonces_per_sender: 1_024 }
    }
}

/// The chain rules that determine whether a transaction could be included in any block.
#[derive(Debug, Clone, Copy)]
pub struct ChainRules {
    /// The block gas limit. A transaction with a higher gas limit can never be included.
    pub block_gas: Gas,
    /// The highest gas limit of one transaction, if the genesis has such a cap (EIP-7825).
    pub transaction_gas: Option<Gas>,
    /// The chain rule `code_bytes`: the maximum size of deployed code. `None` means the fork's limit.
    pub code_bytes: Option<u32>,
    /// The activation heights of the virtual machine's forks.
    pub forks: Forks,
    /// The maximum total size of a block's transactions, in bytes.
    pub block_bytes: usize,
    /// The lowest possible base fee, in wei per gas.
    pub fee_floor: u128,
    /// Whether the network has no fees.
    pub free: bool,
    /// True if the chain is run by a validator committee rather than by proof of work. Such a chain has a
    /// reserved address for transactions that change the committee, and these transactions cost extra gas.
    pub has_committee: bool,
    /// Whether Ethereum transactions are enabled.
    pub takes_ethereum: bool,
    /// Computes the gas that a transaction costs before any code runs.
    pub intrinsic_gas: fn(&Body<'_>) -> Gas,
}

impl ChainRules {
    /// Returns the rules defined by `genesis`. The ledger supplies the `intrinsic_gas` function.
    pub fn of(genesis: &Genesis, intrinsic_gas: fn(&Body<'_>) -> Gas) -> Self {
        Self {
            has_committee: genesis.ordering.has_committee(),
            ..Self::under(&Settings::of(genesis), intrinsic_gas)
        }
    }

    /// Returns the rules defined by the chain settings that a committee has adopted.
    pub fn under(settings: &Settings, intrinsic_gas: fn(&Body<'_>) -> Gas) -> Self {
        Self {
            block_gas: settings.limits.block_gas,
            transaction_gas: settings.limits.transaction_gas,
            code_bytes: settings.limits.code_bytes,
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

/// The capacity available for transactions in a block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlockCapacity {
    /// The maximum sum of the transactions' gas limits.
    pub gas: Gas,
    /// The maximum total size of the transactions, in bytes.
    pub bytes: usize,
    /// The maximum number of transactions.
    pub transactions: usize,
}

impl BlockCapacity {
    /// Returns the capacity of an empty block under the genesis limits.
    pub fn of(genesis: &Genesis) -> Self {
        Self::within(&genesis.limits)
    }

    /// Returns the capacity of an empty block under `limits`.
    pub fn within(limits: &Limits) -> Self {
        Self {
            gas: limits.block_gas,
            bytes: limits.block_bytes as usize,
            transactions: limits.block_transactions as usize,
        }
    }
}
