//! Executes the transactions that need the VM: contract creations, calls to contracts and precompiles, and
//! transactions with EIP-7702 authorizations or a [payment name](synod_types::claim).
//!
//! The VM reads the block's current state through a [`BlockHost`], and returns its changes as a value, which
//! is then merged into the block's diff. Coins that leave circulation through the base fee or a self-destruct
//! are counted as burnt, so the supply totals balance whatever a contract does.
//!
//! **The block environment** (EVM-15) is derived entirely from the header. `COINBASE` is the fee recipient.
//! `PREVRANDAO` is the SHA-256 of a tag and the parent's hash, and is therefore predictable. `BLOCKHASH`
//! covers the last 256 blocks. The blob base fee is 1.
//!
//! **Deleting a contract never leaves storage behind.** An account with storage always has code or a nonce,
//! which genesis validation also enforces. A contract can be deleted only in the transaction that created it
//! (EIP-6780), so its storage has never reached the state.

use synod_types::claim::NAME_USED_REASON;
use synod_types::hash::sha256;
use synod_types::receipt::revert_data;
use synod_types::transaction::Body;
use synod_types::{
    Address, B256, BlockHash, Bytes, Gas, Height, Log, Receipt, TransactionId, U256, UnixMillis,
};
use synod_vm::fork::Fork;
use synod_vm::{Execution, Halt, Host, Status, Transaction};

use super::Rules;
use super::permission::Permissions;
use crate::state::{Account, DiffBuilder, StateRead};

/// The maximum number of bytes of return or revert data that a receipt stores.
pub const RECEIPT_OUTPUT_LIMIT: usize = 1024;
/// The number of recent blocks whose hashes contracts can read with `BLOCKHASH`.
pub const BLOCK_HASHES: u64 = 256;
const PREV_RANDAO_TAG: &[u8] = b"synod/prevrandao/v1";

/// A source of ancestor hashes for the block being executed.
pub trait Ancestors {
    /// Returns the hash of the ancestor at `height`, which is among the last [`BLOCK_HASHES`] blocks.
    fn block_hash(&self, height: Height) -> Option<BlockHash>;
}

/// An empty source of ancestors, with which `BLOCKHASH` always returns zero.
impl Ancestors for () {
    fn block_hash(&self, _: Height) -> Option<BlockHash> {
        None
    }
}

/// Returns true if a transaction needs the VM, and false for a plain transfer. An EIP-7702 delegation counts
/// as code.
pub(super) fn runs_code<S: StateRead + ?Sized>(
    fork: &Fork,
    body: &Body<'_>,
    changes: &mut DiffBuilder<'_, S>,
) -> bool {
    !body.authorizations.is_empty()
        || body.to.is_none_or(|to| changes.account(&to).has_code() || fork.precompile(&to).is_some())
}

/// Returns the VM's block environment for the block at `height` on top of `parent`.
pub fn environment(
    rules: &Rules,
    height: Height,
    parent: &BlockHash,
    time: UnixMillis,
    base_fee: u128,
    fee_recipient: Address,
) -> synod_vm::Block {
    synod_vm::Block {
        number: height.0,
        time_seconds: time.seconds(),
        coinbase: fee_recipient,
        gas_limit: rules.limits.block_gas.0,
        base_fee: U256::from(base_fee),
        prev_randao: prev_randao(parent),
        chain_id: rules.chain_id,
        blob_base_fee: U256::ONE,
        fork: rules.forks.at(height),
        transaction_gas_cap: rules.limits.transaction_gas.map(|gas| gas.0),
        free: rules.free,
        code_bytes: rules.limits.code_bytes,
        payment_names: rules.payment_names,
        has_committee: rules.committee.is_some(),
    }
}

/// Returns the value of `PREVRANDAO` in the block after `parent`. The value is predictable.
pub fn prev_randao(parent: &BlockHash) -> B256 {
    sha256(&[PREV_RANDAO_TAG, parent.0.as_slice()])
}

/// Converts a transaction body to the VM's transaction type.
pub(crate) fn to_vm_transaction(body: &Body<'_>, sender: Address) -> Transaction {
    let listed = |slots: &[B256]| slots.iter().map(|slot| U256::from_be_bytes(slot.0)).collect();
    Transaction {
        sender,
        to: body.to,
        nonce: body.nonce,
        value: body.value,
        data: body.data.clone(),
        gas_limit: body.gas_limit.0,
        max_fee_per_gas: U256::from(body.max_fee),
        max_tip_per_gas: U256::from(body.max_tip),
        access_list: body.access_list.iter().map(|item| (item.address, listed(&item.slots))).collect(),
        blobs: None,
        authorizations: (!body.authorizations.is_empty()).then(|| body.authorizations.to_vec()),
    }
}

/// The VM's read access to the state in the middle of a block, including the changes of earlier transactions.
pub struct BlockHost<'a, 'p, S: ?Sized> {
    changes: &'a DiffBuilder<'p, S>,
    ancestors: &'a dyn Ancestors,
    permissions: Permissions,
}

impl<'a, 'p, S: StateRead + ?Sized> BlockHost<'a, 'p, S> {
    /// Creates a host that reads the state from `changes` and block hashes from `ancestors`.
    pub fn new(changes: &'a DiffBuilder<'p, S>, ancestors: &'a dyn Ancestors) -> Self {
        Self { changes, ancestors, permissions: Permissions::default() }
    }

    /// Sets the permissions that the host enforces. The allowlists are read from the parent state, without
    /// the block's own changes.
    #[must_use]
    pub fn with(self, permissions: Permissions) -> Self {
        Self { permissions, ..self }
    }
}

impl<S: StateRead + ?Sized> Host for BlockHost<'_, '_, S> {
    fn account(&self, address: &Address) -> Option<synod_vm::Account> {
        let account = self.changes.look(address);
        (!account.is_empty()).then(|| {
            let code_hash = account.code_hash.as_deref().copied();
            let empty = synod_vm::Account::default();
            synod_vm::Account {
                balance: account.balance,
                nonce: account.nonce,
                code_hash: code_hash.unwrap_or(empty.code_hash),
            }
        })
    }

    fn code(&self, hash: &B256) -> Bytes {
        self.changes.code(hash).expect("an account's code is in the state with it")
    }

    fn storage(&self, address: &Address, slot: &U256) -> U256 {
        self.changes.slot(address, &B256::from(*slot))
    }

    /// Always returns false, which is safe. The VM uses this method only to check whether a new contract's
    /// address is taken. An account with storage always has code or a nonce too, and the VM checks those
    /// first.
    fn has_storage(&self, _: &Address) -> bool {
        false
    }

    fn block_hash(&self, number: u64) -> B256 {
        self.ancestors.block_hash(Height(number)).map_or(B256::ZERO, |hash| hash.0)
    }

    fn may_send(&self, account: &Address) -> bool {
        self.permissions.may_send(self.changes.parent(), account)
    }

    fn may_deploy(&self, sender: &Address) -> bool {
        self.permissions.may_deploy(self.changes.parent(), sender)
    }
}

/// Merges a transaction's state changes into the block's changes.
pub(super) fn apply_execution<S: StateRead + ?Sized>(
    execution: &Execution,
    changes: &mut DiffBuilder<'_, S>,
) {
    for (hash, code) in &execution.diff.code {
        changes.add_code(*hash, code.clone());
    }
    for (address, change) in &execution.diff.accounts {
        *changes.account(address) = change.after.map_or_else(Account::default, account);
        for (slot, (before, after)) in &change.storage {
            changes.replace_slot(address, B256::from(*slot), *before, *after);
        }
    }
    changes.moved.clone_from(&execution.transfers);
    let system = changes.system();
    system.burnt = system.burnt.checked_add(execution.burnt.total()).expect(super::block_builder::MONEY_FITS);
}

fn account(account: synod_vm::Account) -> Account {
    Account {
        nonce: account.nonce,
        balance: account.balance,
        code_hash: account.has_code().then(|| Box::new(account.code_hash)),
    }
}

/// Builds the receipt for a VM execution. For a contract creation the output is omitted, because it is the
/// contract's code, which the state already holds.
pub(super) fn receipt(
    rules: &Rules,
    id: TransactionId,
    execution: Execution,
    effective_fee: u128,
) -> Receipt {
    let succeeded = execution.status == Status::Success;
    let output = if execution.created.is_some() { Bytes::new() } else { execution.output };
    let log = |log: alloy_primitives::Log| {
        let (topics, data) = log.data.split();
        Log { address: log.address, topics, data }
    };
    let mut receipt = Receipt {
        transaction: id,
        succeeded,
        gas_used: Gas(execution.gas_used),
        effective_fee,
        created: execution.created,
        output: Bytes::copy_from_slice(&output[..output.len().min(RECEIPT_OUTPUT_LIMIT)]),
        logs: execution.logs.into_iter().map(log).collect(),
    };

    if execution.status == Status::Halt(Halt::NameUsed) {
        receipt.output = revert_data(NAME_USED_REASON);
    } else if rules.payment_names && receipt.is_name_used() {
        // A contract has reverted with the ledger's own reason. If the receipt kept that reason, it would prove that a
        // name was paid although it was not.
        receipt.output = Bytes::new();
    }
    receipt
}
