//! Benchmarks the ledger on this machine, for `synod bench` and for developers.
//!
//! The functions return their measurements for the caller to print. They are in a separate module because
//! they read the clock. A node verifies each signature once, when the transaction enters the mempool, and
//! [`verify`] measures that cost. [`apply`] therefore treats its transactions as already verified.

mod contracts;

use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

pub use contracts::{ContractFigures, ContractLoad, Token, contracts};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};
use serde::Serialize;
use synod_log::blocks::{BlockLog, BlockLogError, OpenedBlocks};
use synod_log::disk::{Disk, DiskError, DiskFile, RealDisk};
use synod_log::{LogOptions, Salt};
use synod_types::address::address_of;
use synod_types::amount::SYN;
use synod_types::hash::sha256;
use synod_types::signature::{Claim, KnownKeys, library_accepts};
use synod_types::transaction::{SignedNative, verify_transactions};
use synod_types::{
    Address, B256, Gas, Genesis, NativeTransaction, PublicKey, SecretKey, Signature, Transaction, U256,
    UnixMillis, VerifiedTransaction,
};

use crate::execution::{Proposal, Rules};
use crate::testing::{genesis, key, unsigned};
use crate::trie::{Change, Leaf, Trie};
use crate::verify::AlreadyVerified;
use crate::{Ledger, LoggedHistory, Options};

/// The results of the batch signature verification benchmark.
#[derive(Debug, Clone, Serialize)]
pub struct VerifyFigures {
    /// The total number of verified transactions.
    pub transactions: u32,
    /// The number of transactions per batch.
    pub batch: u32,
    /// The number of distinct senders.
    pub senders: u32,
    /// Verifications per second on one thread, when the senders' public keys are not cached.
    pub per_second: f64,
    /// Verifications per second on one thread, when the senders' public keys are cached.
    pub known_per_second: f64,
    /// Verifications per second of the signature library alone, without encoding transactions or deriving ids
    /// and addresses.
    pub library_per_second: f64,
}

/// Benchmarks the verification of `batches` batches of `batch` transfers from `senders` senders, including
/// format checks and id computation.
pub fn verify(batch: u32, batches: u32, senders: u32) -> VerifyFigures {
    let rules = Rules::from(&genesis());
    let offered = signed_transfers(&rules, batch, senders);
    let mut randomness = ChaCha20Rng::from_seed([9; 32]);
    let natives = offered.iter().filter_map(|transaction| match transaction {
        Transaction::Native(signed) => Some((signed, signed.transaction.signed_bytes(rules.chain().genesis))),
        _ => None,
    });
    let natives: Vec<_> = natives.collect();
    let claims: Vec<_> = natives
        .iter()
        .map(|(signed, message)| Claim {
            key: signed.transaction.sender,
            message,
            signature: signed.signature,
        })
        .collect();
    let offered: Vec<_> = offered.iter().collect();
    let chain = rules.chain();
    let none = KnownKeys::default();
    let known = KnownKeys::new(8 * batch.min(senders) as usize);
    verify_transactions(&offered, &chain, &known, &mut randomness);
    let mut spent = [Duration::ZERO; 3];
    for _ in 0..batches {
        for (keys, spent) in [&none, &known].into_iter().zip(&mut spent) {
            let begun = Instant::now();
            let verdicts = verify_transactions(&offered, &chain, keys, &mut randomness);
            *spent += begun.elapsed();
            assert!(verdicts.iter().all(Result::is_ok), "they were just signed");
        }
        let begun = Instant::now();
        assert!(library_accepts(&claims, &mut randomness), "they were just signed");
        spent[2] += begun.elapsed();
    }
    let transactions = batch * batches;
    let [per_second, known_per_second, library_per_second] =
        spent.map(|time| f64::from(transactions) / time.as_secs_f64());
    VerifyFigures { transactions, batch, senders, per_second, known_per_second, library_per_second }
}

/// Measures only [`VerifyFigures::per_second`], for batches in which every transfer has its own sender.
pub fn verifications_per_second(batch: u32, batches: u32) -> f64 {
    let rules = Rules::from(&genesis());
    let offered = signed_transfers(&rules, batch, batch);
    let offered: Vec<_> = offered.iter().collect();
    let mut randomness = ChaCha20Rng::from_seed([9; 32]);
    let no_keys = KnownKeys::default();
    let begun = Instant::now();
    for _ in 0..batches {
        let verdicts = verify_transactions(&offered, &rules.chain(), &no_keys, &mut randomness);
        assert!(verdicts.iter().all(Result::is_ok), "they were just signed");
    }
    f64::from(batch * batches) / begun.elapsed().as_secs_f64()
}

/// Signs `count` transfers, which `senders` senders send in turn.
fn signed_transfers(rules: &Rules, count: u32, senders: u32) -> Vec<Transaction> {
    let keys: Vec<_> = (0..senders.max(1)).map(|number| key(number.into())).collect();
    let turns = keys.iter().cycle().zip(0..u64::from(count));
    let sign = |(from, nonce): (&SecretKey, u64)| {
        let transaction = unsigned(rules, from.public(), nonce, address_of(&from.public()), 1);
        Transaction::Native(transaction.sign(rules.genesis, from))
    };
    turns.map(sign).collect()
}

/// The results of the benchmark that recomputes the state root after batches of updates.
#[derive(Debug, Clone, Serialize)]
pub struct RootFigures {
    /// The number of keys in the state tree.
    pub keys: u64,
    /// The number of updates per batch.
    pub updates: u64,
    /// The median time to apply one batch of updates to the state tree, in milliseconds.
    pub median_ms: f64,
    /// The shortest time to apply one batch of updates to the state tree, in milliseconds.
    pub fastest_ms: f64,
    /// The time to build the tree, in milliseconds.
    pub build_ms: f64,
    /// The memory use of the state tree, in bytes.
    pub memory_bytes: usize,
}

/// Measures `rounds` batches of random updates in a tree of `keys` keys.
pub fn root(keys: u64, updates: u64, rounds: u32) -> RootFigures {
    let key = |number: u64| sha256(&[&number.to_be_bytes()]);
    let leaves = (0..keys).map(|number| Leaf { key: key(number), value: key(!number) }).collect();
    let begun = Instant::now();
    let mut trie = Trie::from_leaves(leaves);
    let build_ms = milliseconds(begun.elapsed());
    let mut random = ChaCha20Rng::from_seed([3; 32]);
    let mut times: Vec<Duration> = (0..rounds.max(1))
        .map(|_| {
            let chosen: std::collections::BTreeSet<u64> =
                std::iter::repeat_with(|| random.next_u64() % keys).take(updates as usize).collect();
            let batch: Vec<Change> = chosen
                .into_iter()
                .map(|number| Change { key: key(number), value: Some(key(random.next_u64())) })
                .collect();
            let begun = Instant::now();
            trie.apply(&batch);
            begun.elapsed()
        })
        .collect();
    times.sort_unstable();
    RootFigures {
        keys,
        updates,
        median_ms: median_ms(&times),
        fastest_ms: milliseconds(times[0]),
        build_ms,
        memory_bytes: trie.memory_bytes(),
    }
}

/// The workload of the block execution benchmark.
#[derive(Debug, Clone, Copy)]
pub struct ApplyLoad {
    /// The number of accounts that are created before the measurement starts.
    pub accounts: u64,
    /// The number of measured blocks.
    pub blocks: u32,
    /// The number of transfers per block, between random accounts.
    pub transfers: u32,
    /// Whether commits are synced to the disk.
    pub sync: bool,
    /// True if state checkpoints are written to the on-disk index.
    pub index: bool,
}

/// The results of the benchmark that executes and commits blocks.
#[derive(Debug, Clone, Serialize)]
pub struct ApplyFigures {
    /// The number of accounts at the end.
    pub accounts: u64,
    /// The number of transfers in a block.
    pub transfers: u32,
    /// True if commits were synced to disk.
    pub synced: bool,
    /// The number of blocks executed and committed per second.
    pub blocks_per_second: f64,
    /// The median time to execute and append a block, in milliseconds.
    pub append_ms: f64,
    /// The median time to commit a block to the block log, in milliseconds.
    pub commit_ms: f64,
    /// The time to execute and commit the slowest block, in milliseconds.
    pub slowest_ms: f64,
    /// The time to open the ledger again from the log and the index, in milliseconds.
    pub restart_ms: f64,
    /// The height from which blocks were replayed when the ledger was reopened.
    pub restart_from: u64,
    /// The peak memory use of the process before the ledger was reopened, in bytes, or 0 if the operating
    /// system does not report it.
    pub peak_memory_bytes: u64,
}

/// An error that prevented a benchmark from running.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// The benchmark's working directory cannot be used.
    #[error("cannot use the benchmark's directory: {0}")]
    Folder(#[from] io::Error),
    /// A disk operation failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The block log failed.
    #[error(transparent)]
    Log(#[from] BlockLogError),
    /// The ledger failed.
    #[error("the ledger: {0}")]
    Ledger(String),
}

/// Benchmarks blocks of transfers, using the empty directory `folder`. The benchmark funds the accounts,
/// executes the measured blocks, and finally closes and reopens the ledger.
pub fn apply(folder: &Path, load: ApplyLoad) -> Result<ApplyFigures, BenchError> {
    std::fs::create_dir_all(folder.join("blocks"))?;
    let mut crowd = BenchAccounts::new(load.accounts);
    let mut ledger = crowd.open(folder, load)?;
    crowd.fund_accounts(&mut ledger)?;
    let mut random = ChaCha20Rng::from_seed([4; 32]);
    let mut appends = Vec::new();
    let mut commits = Vec::new();
    let mut wholes = Vec::new();
    for _ in 0..load.blocks.max(1) {
        let block = crowd.random_block(&mut ledger, load.transfers, &mut random);
        while ledger.prepare().map_err(ledger_error)? {}
        let begun = Instant::now();
        ledger.append(&block, &AllVerified(crowd.rules.genesis)).map_err(ledger_error)?;
        let appended = begun.elapsed();
        ledger.commit().map_err(ledger_error)?;
        wholes.push(begun.elapsed());
        appends.push(appended);
        commits.push(begun.elapsed() - appended);
    }
    let total: Duration = wholes.iter().sum();
    ledger.close();
    let peak_memory_bytes = peak_memory_bytes();
    let begun = Instant::now();
    let (ledger, report) = crowd.open_with_report(folder, load)?;
    let restart_ms = milliseconds(begun.elapsed());
    drop(ledger);
    Ok(ApplyFigures {
        accounts: load.accounts,
        transfers: load.transfers,
        synced: load.sync,
        blocks_per_second: wholes.len() as f64 / total.as_secs_f64(),
        append_ms: median_ms(&appends),
        commit_ms: median_ms(&commits),
        slowest_ms: milliseconds(wholes.iter().copied().max().unwrap_or_default()),
        restart_ms,
        restart_from: report.replayed_from.0,
        peak_memory_bytes,
    })
}

/// The benchmark's accounts, which pay each other. Their transactions are not signed, because the benchmark
/// treats them as verified.
struct BenchAccounts {
    genesis: Genesis,
    rules: Rules,
    addresses: Vec<Address>,
    nonces: Vec<u64>,
}

/// The number of accounts that each setup block funds.
const FILL: u64 = 1_000;

impl BenchAccounts {
    fn new(accounts: u64) -> Self {
        let addresses = (0..accounts).map(|number| address_of(&dummy_public_key(number))).collect();
        let mut genesis = genesis();
        genesis.alloc = [(address_of(&dummy_public_key(u64::MAX)), U256::from(1_000_000_000 * SYN))].into();
        genesis.fees.target_gas_per_second = 1_000_000_000_000;
        genesis.limits.block_gas = Gas(1_000_000_000);
        let rules = Rules::from(&genesis);
        Self { genesis, rules, addresses, nonces: vec![0; accounts as usize] }
    }

    fn open(&self, folder: &Path, load: ApplyLoad) -> Result<Ledger<LoggedHistory<MaybeSynced>>, BenchError> {
        Ok(self.open_with_report(folder, load)?.0)
    }

    fn open_with_report(
        &self,
        folder: &Path,
        load: ApplyLoad,
    ) -> Result<(Ledger<LoggedHistory<MaybeSynced>>, crate::OpenReport), BenchError> {
        let disk = MaybeSynced { disk: RealDisk::open(&folder.join("blocks"))?, sync: load.sync };
        let OpenedBlocks::Whole(log, _) = BlockLog::open(disk, LogOptions::blocks(Salt([0x5a; 16])))? else {
            return Err(BenchError::Ledger("the bench's own log is damaged".to_owned()));
        };
        let history = LoggedHistory::new(log, &self.genesis);
        let index = load.index.then(|| folder.join("index"));
        let options = Options { index, ..Options::new([2; 32]) };
        Ledger::open(self.genesis.clone(), history, options).map_err(ledger_error)
    }

    /// Funds all benchmark accounts from one rich genesis account.
    fn fund_accounts<D: Disk>(&mut self, ledger: &mut Ledger<LoggedHistory<D>>) -> Result<(), BenchError> {
        for first in (0..self.addresses.len() as u64).step_by(FILL as usize) {
            let last = (first + FILL).min(self.addresses.len() as u64);
            let pay = |to: u64| self.payment(u64::MAX, to, self.addresses[to as usize], SYN);
            let transactions = (first..last).map(pay).collect();
            let block = self.build(ledger, transactions);
            ledger.append(&block, &AllVerified(self.rules.genesis)).map_err(ledger_error)?;
            ledger.commit().map_err(ledger_error)?;
        }
        Ok(())
    }

    fn random_block<D: Disk>(
        &mut self,
        ledger: &mut Ledger<LoggedHistory<D>>,
        transfers: u32,
        random: &mut ChaCha20Rng,
    ) -> synod_types::Block {
        let accounts = self.addresses.len() as u64;
        let mut transactions = Vec::new();
        for _ in 0..transfers {
            let from = random.next_u64() % accounts;
            let to = random.next_u64() % accounts;
            let nonce = self.nonces[from as usize];
            self.nonces[from as usize] += 1;
            transactions.push(self.payment(from, nonce, self.addresses[to as usize], 1));
        }
        self.build(ledger, transactions)
    }

    fn build<D: Disk>(
        &self,
        ledger: &mut Ledger<LoggedHistory<D>>,
        transactions: Vec<VerifiedTransaction>,
    ) -> synod_types::Block {
        let time = UnixMillis(ledger.head().time().0 + 1_000);
        let miner = address_of(&dummy_public_key(u64::MAX - 1));
        let count = transactions.len();
        let built = ledger.build(Proposal { time, proposer: miner, fee_recipient: miner, transactions }, 0);
        assert_eq!(built.block.transactions.len(), count, "{:?}", built.left_out.first());
        built.block
    }

    fn payment(&self, from: u64, nonce: u64, to: Address, wei: u128) -> VerifiedTransaction {
        self.with_dummy_signature(unsigned(&self.rules, dummy_public_key(from), nonce, to, wei))
    }

    /// Gives a transaction a dummy signature and marks it as verified, as if it came from the mempool.
    fn with_dummy_signature(&self, transaction: NativeTransaction) -> VerifiedTransaction {
        let signed = SignedNative { transaction, signature: Signature([0; 64]) };
        Transaction::Native(signed).accepted_before(self.rules.genesis)
    }
}

/// A stand-in for the mempool that reports every transaction as already verified.
struct AllVerified(B256);

impl AlreadyVerified for AllVerified {
    fn verified(&self, transaction: &Transaction) -> Option<VerifiedTransaction> {
        Some(transaction.clone().accepted_before(self.0))
    }
}

/// A real disk whose syncs can be turned off, to measure their cost.
#[derive(Debug)]
struct MaybeSynced {
    disk: RealDisk,
    sync: bool,
}

#[derive(Debug)]
struct MaybeSyncedFile {
    file: <RealDisk as Disk>::File,
    sync: bool,
}

impl Disk for MaybeSynced {
    type File = MaybeSyncedFile;

    fn list(&self) -> Result<Vec<String>, DiskError> {
        self.disk.list()
    }

    fn open(&self, name: &str) -> Result<Self::File, DiskError> {
        Ok(MaybeSyncedFile { file: self.disk.open(name)?, sync: self.sync })
    }

    fn create(&self, name: &str) -> Result<Self::File, DiskError> {
        Ok(MaybeSyncedFile { file: self.disk.create(name)?, sync: self.sync })
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.disk.rename(from, to)
    }

    fn remove(&self, name: &str) -> Result<(), DiskError> {
        self.disk.remove(name)
    }

    fn sync_folder(&self) -> Result<(), DiskError> {
        if self.sync { self.disk.sync_folder() } else { Ok(()) }
    }
}

impl DiskFile for MaybeSyncedFile {
    fn length(&self) -> Result<u64, DiskError> {
        self.file.length()
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), DiskError> {
        self.file.read_at(offset, buffer)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> Result<(), DiskError> {
        self.file.write_at(offset, bytes)
    }

    fn sync_data(&self) -> Result<(), DiskError> {
        if self.sync { self.file.sync_data() } else { Ok(()) }
    }
}

fn dummy_public_key(number: u64) -> PublicKey {
    PublicKey(sha256(&[b"crowd", &number.to_be_bytes()]).0)
}

fn ledger_error(error: impl std::fmt::Display) -> BenchError {
    BenchError::Ledger(error.to_string())
}

fn median_ms(times: &[Duration]) -> f64 {
    milliseconds(synod_types::median(times).unwrap_or_default())
}

fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1_000.0
}

/// Returns the peak memory use of the process in bytes (`VmHWM` on Linux), or 0 if it is unknown.
fn peak_memory_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = line.and_then(|line| line.trim().strip_suffix(" kB")?.trim().parse::<u64>().ok());
    kilobytes.unwrap_or(0) * 1024
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks that the benchmarks complete with small workloads. Their speed is not tested.
    #[test]
    fn the_ledger_benchmarks_run_without_errors() {
        assert_eq!(verify(20, 2, 3).transactions, 40);
        assert!(root(1_000, 50, 3).memory_bytes > 0);
        for sync in [true, false] {
            let folder = tempfile::tempdir().unwrap();
            let load = ApplyLoad { accounts: 300, blocks: 5, transfers: 20, sync, index: true };
            let figures = apply(folder.path(), load).unwrap();
            assert!(figures.blocks_per_second > 0.0 && figures.synced == sync);
        }
    }
}
