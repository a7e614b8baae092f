//! Transactions: the input ([`Transaction`], [`Block`]), the result ([`Execution`]), and [`Vm`], which
//! executes them.

mod blob;
mod execute;
mod intrinsic;
mod refusal;
mod simulate;
mod validate;

pub use blob::blob_base_fee;
pub use intrinsic::intrinsic_gas;
pub use refusal::Refusal;
pub use simulate::Estimate;

use crate::code::CodeCache;
use crate::diff::StateDiff;
use crate::fork::{Fork, ForkName};
use crate::journal::Tables;
use crate::machine::{Buffers, Status};
use alloy_primitives::{Address, B256, Bytes, Log, U256};
use synod_types::ethereum::Authorization;

/// A transaction whose signature has been checked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transaction {
    /// The signer, who also pays.
    pub sender: Address,
    /// The account to call; `None` creates a contract.
    pub to: Option<Address>,
    /// The sender's nonce.
    pub nonce: u64,
    /// The amount to transfer, in wei.
    pub value: U256,
    /// Call data or init code.
    pub data: Bytes,
    /// The most gas that it may use.
    pub gas_limit: u64,
    /// The highest price for a unit of gas, in wei, including the base fee (a legacy transaction's gas
    /// price).
    pub max_fee_per_gas: U256,
    /// The highest tip to the coinbase for a unit of gas, in wei (a legacy transaction's gas price).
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
    /// Their versioned hashes.
    pub hashes: Vec<B256>,
    /// The highest price for a unit of blob gas, in wei.
    pub max_fee_per_gas: U256,
}

/// The block's rules, and its data that contracts can read (EVM-15). All of that data is in the header.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Block {
    /// The block's height.
    pub number: u64,
    /// Seconds since 1970.
    pub time_seconds: u64,
    /// The account that receives the tips.
    pub coinbase: Address,
    /// The most gas that all transactions of the block may use.
    pub gas_limit: u64,
    /// The price for a unit of gas that is burnt, in wei.
    pub base_fee: U256,
    /// The block's random number.
    pub prev_randao: B256,
    /// The chain's id.
    pub chain_id: u64,
    /// The price for a unit of blob gas, in wei. It is burnt.
    pub blob_base_fee: U256,
    /// The fork whose rules hold.
    pub fork: ForkName,
    /// The highest gas limit of one transaction (EIP-7825), if it is below the block's.
    pub transaction_gas_cap: Option<u64>,
    /// Whether gas costs nothing, whatever a transaction offers. The base fee must then be 0.
    pub free: bool,
}

impl Block {
    /// The rules of its fork.
    pub fn rules(&self) -> &'static Fork {
        Fork::named(self.fork)
    }
}

/// The result of a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Execution {
    /// How the transaction ended. A failed one is still in the block, and pays.
    pub status: Status,
    /// The gas limit that it ran with.
    pub gas_limit: u64,
    /// The gas that the sender pays for: after the refund, and at least the floor for its data (EIP-7623).
    pub gas_used: u64,
    /// The refunded gas.
    pub gas_refunded: u64,
    /// The call's output, the deployed code, or the revert data.
    pub output: Bytes,
    /// The contract that the transaction itself created.
    pub created: Option<Address>,
    /// The logs, in order.
    pub logs: Vec<Log>,
    /// The wei that changed hands, in order, from the transaction's own value on. Fees are not among them.
    pub transfers: Vec<Transfer>,
    /// All changes to the state.
    pub diff: StateDiff,
    /// The burnt wei. The sum of all balances before equals the sum after, plus this.
    pub burnt: Burnt,
    /// The coinbase's tip, in wei.
    pub tip: U256,
}

/// Wei that a call, a creation or a self-destruct moved out of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transfer {
    /// The payer.
    pub from: Address,
    /// The receiver, which is another account; `None` if a self-destruct burnt the wei.
    pub to: Option<Address>,
    /// The amount; never 0.
    pub value: U256,
}

/// Wei that a transaction burnt.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Burnt {
    /// The base fee of its gas.
    pub base_fee: U256,
    /// The fee of its blobs.
    pub blob_fee: U256,
    /// The balances of contracts that destroyed themselves while they had wei (EVM-10), and any excess of a
    /// balance over 256 bits.
    pub self_destruct: U256,
}

impl Burnt {
    /// All of it.
    pub fn total(&self) -> U256 {
        self.base_fee + self.blob_fee + self.self_destruct
    }
}

/// The virtual machine. It executes one transaction at a time, on any host.
///
/// Between transactions it keeps only analysed and translated code and spare memory, so equal inputs always give equal
/// results.
#[derive(Default)]
pub struct Vm {
    code_cache: CodeCache,
    tables: Tables,
    buffers: Buffers,
}

impl Vm {
    /// A VM with empty caches.
    pub fn new() -> Self {
        Self::default()
    }

    /// A VM for tests of the translation: it translates deployed code at once, not only when it is hot.
    pub fn eager() -> Self {
        let mut vm = Self::new();
        vm.buffers.segments.is_eager = true;
        vm
    }
}

/// A VM can move to another thread.
const _: fn() = || {
    fn can_be_sent<T: Send>() {}
    can_be_sent::<Vm>();
};

impl std::fmt::Debug for Vm {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Vm").finish_non_exhaustive()
    }
}
