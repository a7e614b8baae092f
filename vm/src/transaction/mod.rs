//! Defines the VM's entry point [`Vm`], with its inputs ([`Transaction`], [`Block`]) and its result
//! ([`Execution`]).

mod blob;
mod execute;
mod intrinsic;
mod invalid;
mod names;
mod simulate;
mod validate;

pub use blob::blob_base_fee;
pub use intrinsic::intrinsic_gas;
pub use invalid::InvalidTransaction;
pub use simulate::Estimate;

use crate::code::CodeCache;
use crate::diff::StateDiff;
use crate::fork::{Fork, ForkName};
use crate::interpreter::SegmentCache;
use crate::journal::{CodePolicy, Tables};
use crate::machine::{Buffers, Status};
use alloy_primitives::{Address, B256, Bytes, Log, U256};
use synod_types::ethereum::Authorization;

/// A transaction as input to the VM. The caller is responsible for verifying its signature.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transaction {
    /// The account that sends and pays for the transaction.
    pub sender: Address,
    /// The account to call; `None` creates a contract.
    pub to: Option<Address>,
    /// The sender's nonce.
    pub nonce: u64,
    /// The amount to transfer, in wei.
    pub value: U256,
    /// Call data or init code.
    pub data: Bytes,
    /// The maximum gas that the transaction may use.
    pub gas_limit: u64,
    /// The maximum total fee in wei per gas, including the base fee. For a legacy transaction, this is the
    /// gas price.
    pub max_fee_per_gas: U256,
    /// The maximum tip to the coinbase, in wei per gas. For a legacy transaction, this is the gas price.
    pub max_tip_per_gas: U256,
    /// Addresses and slots that are warm from the start (EIP-2930).
    pub access_list: Vec<(Address, Vec<U256>)>,
    /// The blobs of a type 3 transaction.
    pub blobs: Option<Blobs>,
    /// The authorizations of a type 4 transaction (EIP-7702).
    pub authorizations: Option<Vec<Authorization>>,
}

/// The blobs of a type 3 transaction (EIP-4844).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Blobs {
    /// The versioned hashes of the blobs.
    pub hashes: Vec<B256>,
    /// The maximum blob fee, in wei per blob gas.
    pub max_fee_per_gas: U256,
}

/// The block environment of a transaction: the rules in force, and the header data that contracts can read
/// (EVM-15).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Block {
    /// The block's height.
    pub number: u64,
    /// The block's timestamp, in seconds since the Unix epoch.
    pub time_seconds: u64,
    /// The account that receives the tips.
    pub coinbase: Address,
    /// The block's gas limit.
    pub gas_limit: u64,
    /// The base fee, which is burnt, in wei per gas.
    pub base_fee: U256,
    /// The value that the `PREVRANDAO` opcode returns.
    pub prev_randao: B256,
    /// The chain's id.
    pub chain_id: u64,
    /// The blob base fee, which is burnt, in wei per blob gas.
    pub blob_base_fee: U256,
    /// The EVM fork that applies to the block.
    pub fork: ForkName,
    /// The maximum gas limit of one transaction (EIP-7825), or `None` if only the block's limit applies.
    pub transaction_gas_cap: Option<u64>,
    /// True if gas is free, regardless of the fee that a transaction offers. The base fee must then be 0.
    pub free: bool,
    /// The chain rule `code_bytes`: the maximum size of deployed code. `None` means the fork's limit.
    pub code_bytes: Option<u32>,
    /// The chain rule `payment_names`: true if each [name](synod_types::claim) of an account succeeds at most once.
    pub payment_names: bool,
    /// True if the chain is run by a committee, and false under proof of work.
    pub has_committee: bool,
}

impl Block {
    /// Returns the rules of the block's fork.
    pub fn rules(&self) -> &'static Fork {
        Fork::named(self.fork)
    }
}

/// The result of a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Execution {
    /// The transaction's outcome. A failed transaction is still included in the block, and pays its fee.
    pub status: Status,
    /// The gas limit with which the transaction ran.
    pub gas_limit: u64,
    /// The gas that the sender pays for, after refunds, and at least the calldata floor (EIP-7623).
    pub gas_used: u64,
    /// The gas that was spent but refunded, for example for clearing storage.
    pub gas_refunded: u64,
    /// The call's output, the deployed code, or the revert data.
    pub output: Bytes,
    /// The address of the new contract, if this was a successful creation transaction.
    pub created: Option<Address>,
    /// The logs that the transaction emitted, in order.
    pub logs: Vec<Log>,
    /// The value transfers in execution order, starting with the transaction's own value. Fees are not
    /// included.
    pub transfers: Vec<Transfer>,
    /// All changes to the state.
    pub diff: StateDiff,
    /// The amounts that the transaction burnt. Their total is the decrease in the sum of all balances.
    pub burnt: Burnt,
    /// The coinbase's tip, in wei.
    pub tip: U256,
}

/// A value transfer made by a call, a creation or a self-destruct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transfer {
    /// The account that sent the value.
    pub from: Address,
    /// The recipient, which always differs from `from`, or `None` if a self-destruct burnt the value.
    pub to: Option<Address>,
    /// The amount in wei, which is never 0.
    pub value: U256,
}

/// The amounts that a transaction burnt in wei, by cause.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Burnt {
    /// The base fee paid for the transaction's gas.
    pub base_fee: U256,
    /// The fee paid for the transaction's blobs.
    pub blob_fee: U256,
    /// The balances destroyed by self-destructs (EVM-10), plus any overflow of a balance beyond 256 bits.
    pub self_destruct: U256,
}

impl Burnt {
    /// Returns the total amount burnt, in wei.
    pub fn total(&self) -> U256 {
        self.base_fee + self.blob_fee + self.self_destruct
    }
}

/// The virtual machine. It executes one transaction at a time, on any host.
///
/// Between transactions it keeps only code caches and reusable buffers. Neither affects results, so the same
/// inputs always give the same result.
#[derive(Default)]
pub struct Vm {
    code_cache: CodeCache,
    tables: Tables,
    buffers: Buffers,
}

impl Vm {
    /// The maximum memory that a VM holds after [`Self::recycle`], in bytes. Half of it is for analysed code.
    pub const RECYCLED_BYTES: usize = 8 << 20;

    /// Creates a VM with empty caches.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a VM whose memory for code is bounded, for calls and traces. It drops code that does not fit
    /// into its cache, and loads the code again on demand, up to `reloads` times until it is recycled.
    ///
    /// Results equal those of [`Self::new`] unless [`Self::was_stopped`] returns true, so never use this VM
    /// to build or verify a block.
    pub fn for_simulation(reloads: u64) -> Self {
        let mut vm = Self::new();
        vm.tables.code_policy = CodePolicy::Reload { reloads_left: reloads };
        vm
    }

    /// Prepares this VM for an unrelated request. Afterwards it gives the same results as a new VM from
    /// [`Self::for_simulation`], even if it was stopped, but it keeps its buffers and recently used code.
    ///
    /// Code is cached by hash, so all hosts of one VM must return the same code for the same hash.
    pub fn recycle(&mut self, reloads: u64) {
        self.code_cache.shrink_for_reuse();
        self.tables.recycle(reloads);
        self.buffers.reset();
        // Calls with a time limit never run translated code, so it is not worth its memory.
        self.buffers.segments = SegmentCache::default();
    }

    /// Returns true if a VM from [`Self::for_simulation`] needed more reloads than it was given. Its results
    /// from then on are meaningless.
    pub fn was_stopped(&self) -> bool {
        self.tables.code_policy == CodePolicy::Stopped
    }

    /// Returns true if code has read the block's timestamp since this VM was created or recycled. Otherwise,
    /// all of its results would be the same at any other time.
    #[doc(hidden)]
    pub fn has_read_time(&self) -> bool {
        self.tables.has_read_time
    }

    /// Creates a VM that translates deployed bytecode into register operations on its first execution.
    /// Normally only frequently executed code is translated, so tests use this constructor to exercise the
    /// translator.
    pub fn eager() -> Self {
        let mut vm = Self::new();
        vm.buffers.segments = SegmentCache::eager();
        vm
    }
}

/// Asserts at compile time that `Vm` is `Send`.
const _: fn() = || {
    fn can_be_sent<T: Send>() {}
    can_be_sent::<Vm>();
};

impl std::fmt::Debug for Vm {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Vm").finish_non_exhaustive()
    }
}
