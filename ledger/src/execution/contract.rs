//! Transactions that run code: creations, calls of contracts and precompiled contracts, and those with authorizations.
//!
//! The virtual machine reads the current state of the block through a [`BlockHost`], and returns its changes
//! as a value. These are then added to the block's diff. Money that leaves circulation (the base fee, and
//! what a self-destruct destroys) is counted as burnt. So the totals balance, whatever a contract does.
//!
//! **What a contract can read about its block** (EVM-15) is in the header, or follows from it. `COINBASE` is
//! the fee recipient. `PREVRANDAO` is the SHA-256 of a tag and the parent's hash, and so predictable.
//! `BLOCKHASH` gives the last 256 blocks of this chain. The blob base fee is 1.
//!
//! **Deleting a contract never leaves storage behind.** An account with storage has code or a nonce, and a
//! genesis is checked for that. A contract can be deleted only in the transaction that created it (EIP-6780), so its storage
//! never reached the state.

use synod_types::hash::sha256;
use synod_types::transaction::Body;
use synod_types::{
    Address, B256, BlockHash, Bytes, Gas, Height, Log, Receipt, TransactionId, U256, UnixMillis,
};
use synod_vm::fork::Fork;
use synod_vm::{Execution, Host, Status, Transaction};

use super::Rules;
use super::permission::Permissions;
use crate::state::{Account, DiffBuilder, StateRead};

/// The most bytes of returned data or revert reason that a receipt keeps.
pub const RECEIPT_OUTPUT_LIMIT: usize = 1024;
/// For how many blocks contracts can read the hash.
pub const BLOCK_HASHES: u64 = 256;
const PREV_RANDAO_TAG: &[u8] = b"synod/prevrandao/v1";

/// The hashes of the blocks below the executed one.
pub trait Ancestors {
    /// The hash of the block at `height` of this chain, one of the last [`BLOCK_HASHES`].
    fn block_hash(&self, height: Height) -> Option<BlockHash>;
}

/// No hashes are known, so contracts read zeros.
impl Ancestors for () {
    fn block_hash(&self, _: Height) -> Option<BlockHash> {
        None
    }
}

/// Whether a transaction needs the VM. All others are plain transfers. An account that delegates has code.
pub(super) fn runs_code<S: StateRead + ?Sized>(
    fork: &Fork,
    body: &Body<'_>,
    changes: &mut DiffBuilder<'_, S>,
) -> bool {
    !body.authorizations.is_empty()
        || body.to.is_none_or(|to| changes.account(&to).has_code() || fork.precompile(&to).is_some())
}

/// The data that a contract can read about the block at `height` on `parent`.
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
    }
}

/// The value of `PREVRANDAO` in the block after `parent`. It is predictable.
pub fn prev_randao(parent: &BlockHash) -> B256 {
    sha256(&[PREV_RANDAO_TAG, parent.0.as_slice()])
}

/// Converts a transaction for the VM.
pub(crate) fn for_machine(body: &Body<'_>, sender: Address) -> Transaction {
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

/// The current state within a block, as the VM reads it.
pub struct BlockHost<'a, 'p, S: ?Sized> {
    changes: &'a DiffBuilder<'p, S>,
    ancestors: &'a dyn Ancestors,
    permissions: Permissions,
}

impl<'a, 'p, S: StateRead + ?Sized> BlockHost<'a, 'p, S> {
    /// The state after `changes`, with the earlier blocks in `ancestors`.
    pub fn new(changes: &'a DiffBuilder<'p, S>, ancestors: &'a dyn Ancestors) -> Self {
        Self { changes, ancestors, permissions: Permissions::default() }
    }

    /// The same under these permissions. The lists are those before `changes`.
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

    /// An account with storage always has code or a nonce, which the VM checks first.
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

/// Adds a transaction's changes to those of its block.
pub(super) fn take_over<S: StateRead + ?Sized>(execution: &Execution, changes: &mut DiffBuilder<'_, S>) {
    for (hash, code) in &execution.diff.code {
        changes.add_code(*hash, code.clone());
    }
    for (address, change) in &execution.diff.accounts {
        *changes.account(address) = change.after.map_or_else(Account::default, account);
        for (slot, (_, after)) in &change.storage {
            changes.set_slot(address, B256::from(*slot), *after);
        }
    }
    changes.moved.clone_from(&execution.transfers);
    let system = changes.system();
    system.burnt = system.burnt.checked_add(execution.burnt.total()).expect(super::charge::MONEY_FITS);
}

fn account(account: synod_vm::Account) -> Account {
    Account {
        nonce: account.nonce,
        balance: account.balance,
        code_hash: account.has_code().then(|| Box::new(account.code_hash)),
    }
}

/// The receipt of a run in the VM. The output of a creation would be the contract's code, which is in the
/// state already, so it is left empty.
pub(super) fn receipt(id: TransactionId, execution: Execution, effective_fee: u128) -> Receipt {
    let succeeded = execution.status == Status::Success;
    let output = if execution.created.is_some() { Bytes::new() } else { execution.output };
    let log = |log: alloy_primitives::Log| {
        let (topics, data) = log.data.split();
        Log { address: log.address, topics, data }
    };
    Receipt {
        transaction: id,
        succeeded,
        gas_used: Gas(execution.gas_used),
        effective_fee,
        created: execution.created,
        output: Bytes::copy_from_slice(&output[..output.len().min(RECEIPT_OUTPUT_LIMIT)]),
        logs: execution.logs.into_iter().map(log).collect(),
    }
}
