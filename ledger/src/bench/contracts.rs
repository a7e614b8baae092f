//! Benchmarks blocks of token transfers between many holders, and breaks the time down by component.
//!
//! The VM's share is measured by repeating the same calls against a small in-memory map of the values that
//! they read. The rest of the execution time is attributed to state access and bookkeeping.

use std::cell::RefCell;
use std::path::Path;
use std::time::{Duration, Instant};

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};
use serde::Serialize;
use synod_log::disk::Disk;
use synod_types::{
    Address, B256, Bytes, Gas, NativeTransaction, Receipt, U256, UnixMillis, VerifiedTransaction,
};
use synod_vm::{Account, Host, Vm, World};

use super::{
    AllVerified, ApplyLoad, BenchAccounts, BenchError, dummy_public_key, ledger_error, median_ms,
    milliseconds,
};
use crate::execution::contract::{BlockHost, environment, to_vm_transaction};
use crate::state::DiffBuilder;
use crate::state::leaves;
use crate::testing::unsigned;
use crate::{Ledger, LoggedHistory};

/// The gas limit of one token transfer, about twice its actual use.
const TRANSFER_GAS: u64 = 100_000;
/// The gas limit for creating the token.
const CREATION_GAS: u64 = 10_000_000;
/// The initial token balance of each holder.
const FIRST_TOKENS: u64 = 1_000_000;

/// A compiled token contract.
#[derive(Debug, Clone)]
pub struct Token {
    /// The contract's creation code, including constructor arguments. The creator receives the whole supply.
    pub creation: Bytes,
    /// The function that encodes the call data of a transfer, given the recipient and amount.
    pub transfer: fn(Address, u64) -> Bytes,
}

/// The workload of the token transfer benchmark.
#[derive(Debug, Clone)]
pub struct ContractLoad {
    /// The token whose transfers are measured.
    pub token: Token,
    /// The number of accounts that hold tokens.
    pub holders: u64,
    /// The number of measured blocks.
    pub blocks: u32,
    /// The number of transfers per block, between random holders.
    pub transfers: u32,
    /// Whether commits are synced to the disk.
    pub sync: bool,
}

/// The results of the token transfer benchmark: the median time per block, broken down by component.
#[derive(Debug, Clone, Serialize)]
pub struct ContractFigures {
    /// The number of accounts that hold tokens.
    pub holders: u64,
    /// The number of transfers in a block.
    pub transfers: u32,
    /// True if commits were synced to disk.
    pub synced: bool,
    /// The gas that a block uses.
    pub gas: u64,
    /// The total time per block in milliseconds, including execution, the state root and the commit to the
    /// log.
    pub block_ms: f64,
    /// Transfers per second.
    pub transfers_per_second: f64,
    /// The time per block spent in the VM, in milliseconds.
    pub vm_ms: f64,
    /// The time per block spent on state access, fees, receipts and block validation, in milliseconds.
    pub state_ms: f64,
    /// The time per block spent updating the state tree, in milliseconds.
    pub root_ms: f64,
    /// The time per block spent committing the block log, in milliseconds.
    pub commit_ms: f64,
}

/// Benchmarks blocks of token transfers, using the empty directory `folder`.
pub fn contracts(folder: &Path, load: &ContractLoad) -> Result<ContractFigures, BenchError> {
    std::fs::create_dir_all(folder.join("blocks"))?;
    let mut crowd = BenchAccounts::new(load.holders);
    let apply = ApplyLoad { accounts: load.holders, blocks: 0, transfers: 0, sync: load.sync, index: false };
    let mut ledger = crowd.open(folder, apply)?;
    crowd.fund_accounts(&mut ledger)?;
    let token = deploy_and_distribute_token(&crowd, &mut ledger, load)?;
    let mut random = ChaCha20Rng::from_seed([6; 32]);
    let [mut wholes, mut machines, mut states, mut roots, mut commits] = [const { Vec::new() }; 5];
    let mut gas = 0;
    for _ in 0..load.blocks.max(1) {
        let transactions = crowd.token_transfers(token, load, &mut random);
        let machine = time_vm_execution(&ledger, &transactions);
        let block = crowd.build(&mut ledger, transactions);
        gas = block.commitment.gas_used.0;
        while ledger.prepare().map_err(ledger_error)? {}
        let begun = Instant::now();
        let executed = ledger.append(&block, &AllVerified(crowd.rules.genesis)).map_err(ledger_error)?;
        let appended = begun.elapsed();
        ledger.commit().map_err(ledger_error)?;
        let whole = begun.elapsed();
        check_transfer_receipts(&executed.receipts, block.transactions.len())?;
        let root = time_tree_update(&mut ledger, executed.diff.as_deref());
        wholes.push(whole);
        machines.push(machine);
        roots.push(root);
        states.push(appended.saturating_sub(machine + root));
        commits.push(whole - appended);
    }
    let block = synod_types::median(&wholes).unwrap_or_default();
    Ok(ContractFigures {
        holders: load.holders,
        transfers: load.transfers,
        synced: load.sync,
        gas,
        block_ms: milliseconds(block),
        transfers_per_second: f64::from(load.transfers) / block.as_secs_f64(),
        vm_ms: median_ms(&machines),
        state_ms: median_ms(&states),
        root_ms: median_ms(&roots),
        commit_ms: median_ms(&commits),
    })
}

/// Deploys the token contract, gives every holder an initial balance, and returns the contract's address.
fn deploy_and_distribute_token<D: Disk>(
    crowd: &BenchAccounts,
    ledger: &mut Ledger<LoggedHistory<D>>,
    load: &ContractLoad,
) -> Result<Address, BenchError> {
    let mut nonce = load.holders;
    let mut next = |to: Option<Address>, data: Bytes, gas: u64| {
        let call = crowd.call(u64::MAX, nonce, to, data, gas);
        nonce += 1;
        call
    };
    let token = synod_vm::create_address(
        &synod_types::address::address_of(&dummy_public_key(u64::MAX)),
        load.holders,
    );
    let mut put = |transactions| -> Result<Vec<Receipt>, BenchError> {
        let block = crowd.build(ledger, transactions);
        let executed = ledger.append(&block, &AllVerified(crowd.rules.genesis)).map_err(ledger_error)?;
        ledger.commit().map_err(ledger_error)?;
        Ok(executed.receipts.clone())
    };
    let created = put(vec![next(None, load.token.creation.clone(), CREATION_GAS)])?;
    if created.first().and_then(|receipt| receipt.created) != Some(token) {
        return Err(BenchError::Ledger("the token was not created".to_owned()));
    }
    for some in crowd.addresses.chunks(super::FILL as usize) {
        let give = |to: &Address| next(Some(token), (load.token.transfer)(*to, FIRST_TOKENS), TRANSFER_GAS);
        check_transfer_receipts(&put(some.iter().map(give).collect())?, some.len())?;
    }
    Ok(token)
}

/// Checks that each transfer succeeded and emitted one event.
fn check_transfer_receipts(receipts: &[Receipt], transfers: usize) -> Result<(), BenchError> {
    let good = receipts.iter().filter(|receipt| receipt.succeeded && receipt.logs.len() == 1).count();
    if good == transfers {
        return Ok(());
    }
    Err(BenchError::Ledger(format!("{good} of {transfers} token transfers succeeded")))
}

/// Measures the time that a block's calls take in the VM alone, with all state preloaded into memory.
fn time_vm_execution<D: Disk>(
    ledger: &Ledger<LoggedHistory<D>>,
    transactions: &[VerifiedTransaction],
) -> Duration {
    let head = ledger.head();
    let time = UnixMillis(head.time().0 + 1_000);
    let height = head.height().next().expect("a bench's chain is short");
    let base_fee = ledger.base_fee_at(time);
    let block = environment(ledger.rules(), height, &head.hash, time, base_fee, Address::ZERO);
    let calls: Vec<synod_vm::Transaction> = transactions
        .iter()
        .map(|transaction| to_vm_transaction(&transaction.body(), transaction.sender()))
        .collect();
    let changes = DiffBuilder::new(&head.view);
    let recording = Recording { inner: BlockHost::new(&changes, &()), read: RefCell::default() };
    let mut vm = Vm::new();
    for call in &calls {
        vm.execute(&recording, &block, call).expect("the bench's senders can pay");
    }
    let world = recording.read.into_inner();
    let begun = Instant::now();
    for call in &calls {
        drop(std::hint::black_box(vm.execute(&world, &block, call)));
    }
    begun.elapsed()
}

/// Measures the time to apply a block's changes to the state tree. The changes are reverted first, so the
/// tree ends up unchanged.
fn time_tree_update<D: Disk>(
    ledger: &mut Ledger<LoggedHistory<D>>,
    diff: Option<&crate::state::Diff>,
) -> Duration {
    let Some(diff) = diff else { return Duration::ZERO };
    ledger.change_tree(&leaves::changes_back(diff));
    let begun = Instant::now();
    ledger.change_tree(&leaves::changes(diff));
    std::hint::black_box(ledger.tree.lock().trie.root());
    begun.elapsed()
}

/// A VM host wrapper that records all state that is read through it.
struct Recording<H> {
    inner: H,
    read: RefCell<World>,
}

impl<H: Host> Host for Recording<H> {
    fn account(&self, address: &Address) -> Option<Account> {
        let account = self.inner.account(address);
        self.read.borrow_mut().accounts.extend(account.map(|account| (*address, account)));
        account
    }

    fn code(&self, hash: &B256) -> Bytes {
        let code = self.inner.code(hash);
        self.read.borrow_mut().code.insert(*hash, code.clone());
        code
    }

    fn storage(&self, address: &Address, slot: &U256) -> U256 {
        let value = self.inner.storage(address, slot);
        self.read.borrow_mut().storage.entry(*address).or_default().insert(*slot, value);
        value
    }

    fn has_storage(&self, address: &Address) -> bool {
        self.inner.has_storage(address)
    }

    fn block_hash(&self, number: u64) -> B256 {
        self.inner.block_hash(number)
    }
}

impl BenchAccounts {
    /// Generates one block of token transfers between random holders, with at most one transfer per sender.
    fn token_transfers(
        &mut self,
        token: Address,
        load: &ContractLoad,
        random: &mut ChaCha20Rng,
    ) -> Vec<VerifiedTransaction> {
        let holders = self.addresses.len() as u64;
        let first = random.next_u64() % holders;
        let transfer = |count: u64| {
            let from = (first + count) % holders;
            let to = random.next_u64() % holders;
            let nonce = self.nonces[from as usize];
            self.nonces[from as usize] += 1;
            let data = (load.token.transfer)(self.addresses[to as usize], 1);
            (from, nonce, data)
        };
        let chosen: Vec<_> = (0..u64::from(load.transfers).min(holders)).map(transfer).collect();
        let call = |(from, nonce, data)| self.call(from, nonce, Some(token), data, TRANSFER_GAS);
        chosen.into_iter().map(call).collect()
    }

    fn call(&self, from: u64, nonce: u64, to: Option<Address>, data: Bytes, gas: u64) -> VerifiedTransaction {
        let plain = unsigned(&self.rules, dummy_public_key(from), nonce, Address::ZERO, 0);
        let transaction = NativeTransaction { to, data, gas_limit: Gas(gas), ..plain };
        self.with_dummy_signature(transaction)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_vm::bench::{token_data, transfer_data};

    #[test]
    fn the_contract_benchmark_runs_without_errors() {
        let folder = tempfile::tempdir().unwrap();
        let token = Token { creation: token_data(1_000_000), transfer: transfer_data };
        let load = ContractLoad { token, holders: 50, blocks: 3, transfers: 20, sync: false };
        let figures = contracts(folder.path(), &load).unwrap();
        assert!(figures.gas > 20 * 30_000, "each transfer ran its code: {figures:?}");
        let none = Token { creation: Bytes::from_static(&[0xfe]), ..load.token.clone() };
        let none = contracts(&folder.path().join("other"), &ContractLoad { token: none, ..load });
        assert!(none.is_err(), "code that is not a token is an error");
        // How these times compare depends on the machine.
        assert!(figures.vm_ms > 0.0 && figures.root_ms > 0.0 && figures.block_ms > 0.0);
    }
}
