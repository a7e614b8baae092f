//! Implements `synod bench growth`, which writes a long chain into a data directory and measures the ledger's
//! performance on it.

mod chain;
mod contracts;
mod transfers;

use std::path::{Path, PathBuf};
use std::time::Instant;

use alloy_primitives::hex;
use serde::{Deserialize, Serialize};
use synod_ledger::Options;
use synod_ledger::state::{StateRead, leaves};
use synod_ledger::testing::account;
use synod_log::disk::{Choices, Disk, DiskFile, RealDisk};
use synod_types::amount::SYN;
use synod_types::{Address, Genesis, Height, NativeTransaction, U256};

pub use self::chain::genesis;
use self::chain::{GrowingChain, address};
pub use self::contracts::{SlotCost, measure_new_slots, measure_token_transfers};
use self::transfers::Asset;
pub use self::transfers::TransferCost;
use crate::archive::{Selection, export_chain, import_chain};
use crate::config::Config;
use crate::driver::error::NodeError;
use crate::driver::storage::archive_file::ArchiveError;
use crate::driver::storage::block_log::BLOCKS;
use crate::driver::storage::stores::INDEX;

/// The number of transfers in a full block.
const FULL: usize = 2_000;
/// The number of accounts that send and receive the payments in single-payment blocks.
const REGULARS: u64 = 1_000;
const READS: usize = 500;
/// The bytecode of a test contract. Called without input, it reads consecutive storage slots until it runs
/// out of gas. Called with a number, it fills the 4,096 slots below that number.
const SLOTS: [u8; 35] = hex!(
    "36600f57"         // CALLDATASIZE, PUSH1 15, JUMPI
    "5f5b805450"       // PUSH0, JUMPDEST, DUP1, SLOAD, POP
    "600101600556"     // PUSH1 1, ADD, PUSH1 5, JUMP
    "5b5f35"           // JUMPDEST, PUSH0, CALLDATALOAD
    "5b5f1901338155"   // JUMPDEST, PUSH0, NOT, ADD, CALLER, DUP2, SSTORE
    "80610fff16601257" // DUP1, PUSH2 4095, AND, PUSH1 18, JUMPI
    "5000"             // POP, STOP
);
/// The number of slots that one call of [`SLOTS`] fills.
const SLOTS_PER_CALL: u64 = 4_096;
/// The number of contract storage slots that the benchmark fills. Reading them all costs more than the block
/// gas limit.
const FILLED_SLOTS: u64 = 12 * SLOTS_PER_CALL;

/// The disk space used per transfer, including historical state.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Written {
    /// The disk space per transfer when blocks are full and every transfer creates an account, in bytes. The
    /// space for the new account's state is not included.
    pub in_full_block: u64,
    /// The bytes per transfer in a single-transfer block, including the certificate.
    pub alone: u64,
}

/// The ledger's performance under load, excluding signature verification.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Loaded {
    /// The CPU time per transfer among a working set of 1,000 accounts, in µs.
    pub warm_transfer_us: f64,
    /// The CPU time per transfer between random accounts from the whole state, in µs.
    pub any_transfer_us: f64,
    /// The execution thread's share of `warm_transfer_us`.
    #[serde(default)]
    pub warm_execution_us: f64,
    /// The execution thread's share of `any_transfer_us`.
    #[serde(default)]
    pub any_execution_us: f64,
    /// The elapsed time on the execution thread per transfer among 1,000 accounts, in µs. It includes the waits
    /// for prefetching, for hashing on other threads, and for checkpoints.
    #[serde(default)]
    pub warm_elapsed_us: f64,
    /// The elapsed time on the execution thread per transfer between random accounts, in µs.
    #[serde(default)]
    pub any_elapsed_us: f64,
    /// The number of measured transfers between random accounts, which span at least three checkpoints.
    #[serde(default)]
    pub any_transfers: u64,
    /// The buckets (leaf pages of the stored state) written per transfer between random accounts.
    #[serde(default)]
    pub any_buckets_written: f64,
    /// The pages read from disk per transfer between random accounts.
    #[serde(default)]
    pub any_pages_missed: f64,
    /// The time to execute a block that spends all its gas on reading empty storage slots, in ms.
    pub reading_block_ms: f64,
    /// The time to execute a block that spends all its gas on reading non-empty storage slots, in ms. The
    /// benchmark fills at most one slot per account, so in a small benchmark some of the reads hit empty
    /// slots.
    #[serde(default)]
    pub reading_filled_block_ms: f64,
    /// The median time to read a balance at a historical height, in µs.
    pub old_balance_us: f64,
    /// The median time to read a historical balance after dropping the index files from the page cache, in
    /// µs.
    pub old_balance_uncached_us: f64,
}

/// The rate at which a new node imports transfers, including the verification of signatures and certificates.
#[derive(Debug, Clone, Default, Serialize)]
pub struct CatchUp {
    /// The transfers imported per second from full blocks.
    pub in_full_blocks: f64,
    /// The transfers imported per second from single-transfer blocks.
    pub alone: f64,
}

/// Creates `accounts` accounts using full blocks, and then appends single-payment blocks up to height
/// `blocks`.
///
/// # Errors
/// Fails on an I/O error.
pub fn write(
    config: &Config,
    blocks: u64,
    accounts: u64,
    reached: &dyn Fn(&str, u64, u64),
) -> Result<Written, NodeError> {
    let open =
        || GrowingChain::open(config, &genesis(), |options| Options { checkpoint_every: 8_192, ..options });
    let mut chain = open()?;
    chain.deploy(&SLOTS)?;
    chain.deploy(&SLOTS)?;
    for end in (SLOTS_PER_CALL..=FILLED_SLOTS.min(accounts)).step_by(SLOTS_PER_CALL as usize) {
        chain.fill_slots_below(synod_vm::create_address(&address(0), 1), end)?;
    }
    let (slots, _) = chain.close_and_measure(config)?;
    let mut chain = open()?;
    chain.create_accounts(accounts, reached)?;
    let (full, height) = chain.close_and_measure(config)?;
    let mut chain = open()?;
    for at in height..blocks {
        chain.pay_among(REGULARS.min(accounts), 1)?;
        reached("making blocks", at, blocks);
    }
    let (all, _) = chain.close_and_measure(config)?;
    Ok(Written {
        in_full_block: full.saturating_sub(slots) / accounts,
        alone: all.saturating_sub(full).checked_div(blocks.saturating_sub(height)).unwrap_or(0),
    })
}

/// Measures the ledger's performance, and leaves the data directory as `kill -9` would at the worst moment.
/// The process must exit afterwards.
///
/// # Errors
/// Fails on an I/O error.
pub fn load(config: &Config, accounts: u64) -> Result<Loaded, NodeError> {
    let open = || GrowingChain::open(config, &genesis(), |options| options);
    let reading_filled_block_ms = open()?.measure_contract_block_ms(config, 1);
    let mut chain = open()?;
    let old_balance_uncached_us =
        chain.measure_historical_balance_us(accounts, &|| drop_page_cache(&config.folder.join(INDEX)));
    chain.choices = Choices::new(1);
    chain.measure_historical_balance_us(accounts, &|| {});
    chain.choices = Choices::new(1);
    let old_balance_us = chain.measure_historical_balance_us(accounts, &|| {});
    let reading_block_ms = chain.measure_contract_block_ms(config, 0);
    let warm = transfers::measure(&mut chain, REGULARS.min(accounts), Asset::Native)?;
    let any = transfers::measure(&mut chain, accounts, Asset::Native)?;
    transfers::grow_to_longest_replay(&mut chain, accounts)?;
    chain.certify(true)?;
    chain.create_full_vote_journal(&config.folder)?;
    std::mem::forget(chain);
    Ok(Loaded {
        warm_transfer_us: warm.total_us,
        any_transfer_us: any.total_us,
        warm_execution_us: warm.execution_us,
        any_execution_us: any.execution_us,
        warm_elapsed_us: warm.elapsed_us,
        any_elapsed_us: any.elapsed_us,
        any_transfers: any.transfers,
        any_buckets_written: any.buckets_written,
        any_pages_missed: any.pages_missed,
        reading_block_ms,
        reading_filled_block_ms,
        old_balance_us,
        old_balance_uncached_us,
    })
}

/// Measures how fast a node imports chain archives, using two signed chains that are generated under
/// `folder`. One chain has `lone` blocks with a single transfer each. The other has twenty times as many
/// transfers, packed into full blocks.
///
/// # Errors
/// Fails on an I/O error.
pub fn measure_catch_up(folder: &Path, lone: usize) -> Result<CatchUp, ArchiveError> {
    Ok(CatchUp {
        in_full_blocks: import_rate(&folder.join("full"), (20 * lone).div_ceil(FULL), FULL)?,
        alone: import_rate(&folder.join("lone"), lone, 1)?,
    })
}

fn import_rate(folder: &Path, blocks: usize, transfers: usize) -> Result<f64, ArchiveError> {
    let (target, archive) = prepare_import(folder, blocks, transfers)?;
    let begun = Instant::now();
    let imported = import_chain(&target, &[archive], &|_, _, _| {})?;
    Ok((imported.newer * transfers as u64) as f64 / begun.elapsed().as_secs_f64())
}

/// Creates an empty data directory and an archive of its network in `folder`, and returns their paths. The archive
/// has `blocks` blocks with `transfers` transfers each.
pub(crate) fn prepare_import(
    folder: &Path,
    blocks: usize,
    transfers: usize,
) -> Result<(PathBuf, PathBuf), ArchiveError> {
    let alloc = (0..REGULARS).map(|number| (account(number), U256::from(1_000 * SYN))).collect();
    let genesis = Genesis { alloc, ..genesis() };
    let [source, target, archive] = ["source", "target", "archive"].map(|name| folder.join(name));
    for (node, sync) in [(&source, false), (&target, true)] {
        std::fs::create_dir_all(node)
            .and_then(|()| std::fs::write(node.join("genesis.json"), genesis.to_json()))
            .and_then(|()| std::fs::write(node.join("node.toml"), format!("storage.sync = {sync}\n")))
            .map_err(NodeError::System)?;
    }
    let config = Config::read(&source.join("node.toml")).map_err(NodeError::from)?;
    let mut chain = GrowingChain::open(&config, &genesis, |options| options)?;
    chain.enable_signing(REGULARS);
    (0..blocks).try_for_each(|_| chain.pay_among(REGULARS, transfers))?;
    chain.close_and_measure(&config)?;
    export_chain(&source, &archive, &Selection::default(), &|_, _, _| {})?;
    Ok((target, archive))
}

impl GrowingChain {
    /// Creates and funds the accounts from 1 up to `accounts`, using full blocks.
    fn create_accounts(&mut self, accounts: u64, reached: &dyn Fn(&str, u64, u64)) -> Result<(), NodeError> {
        // Creating the accounts in state tree order writes each bucket once. Any other order gives the same
        // state, but takes longer.
        let mut order: Vec<u64> = (1..accounts).collect();
        order.sort_by_cached_key(|account| {
            u64::from_be_bytes(leaves::account_key(&address(*account))[..8].try_into().expect("eight"))
        });
        for (done, some) in order.chunks(FULL).enumerate() {
            self.append_payments(some.iter().map(|account| (0, *account, 1_000 * SYN)))?;
            reached("making accounts", (done * FULL) as u64, accounts);
        }
        Ok(())
    }

    /// Appends a block in which `contract`, whose code is [`SLOTS`], fills the slots just below `end`.
    fn fill_slots_below(&mut self, contract: Address, end: u64) -> Result<(), NodeError> {
        let data = U256::from(end).to_be_bytes::<32>().into();
        self.append_block(vec![NativeTransaction { data, ..self.call_transaction(contract) }])?;
        let filled = self.ledger.head().diff.as_ref().map(|diff| diff.records.len() as u64);
        assert_eq!(filled, Some(SLOTS_PER_CALL));
        Ok(())
    }

    /// Appends a block of random transfers among the first `accounts` accounts.
    fn pay_among(&mut self, accounts: u64, transfers: usize) -> Result<(), NodeError> {
        let payments = self.random_payments(accounts, transfers);
        self.append_payments(payments.into_iter())
    }

    /// Closes the ledger. Returns the disk usage of its blocks, certificates and index tables, and the chain
    /// height.
    fn close_and_measure(mut self, config: &Config) -> Result<(u64, u64), NodeError> {
        self.certify(true)?;
        let reader = self.ledger.reader();
        let height = self.ledger.head().height();
        self.ledger.close();
        reader.compact().map_err(synod_ledger::OpenError::Index)?;
        Ok((
            [BLOCKS, "certificates", "index/past"]
                .iter()
                .map(|name| disk_bytes(&config.folder.join(name)))
                .sum(),
            height.0,
        ))
    }

    /// Measures the time to build a block that calls test contract number `contract` (0 or 1), in ms.
    fn measure_contract_block_ms(&mut self, config: &Config, contract: u64) -> f64 {
        drop_page_cache(&config.folder.join(INDEX));
        let call = self.call_transaction(synod_vm::create_address(&address(0), contract));
        let proposal = self.proposal(self.signed(vec![call]));
        let begun = Instant::now();
        let built = self.ledger.build(proposal, 0);
        assert_eq!(built.block.commitment.gas_used, self.ledger.rules().limits.block_gas);
        begun.elapsed().as_secs_f64() * 1e3
    }

    /// Measures the median time to read a random account's balance at a random height, in µs.
    fn measure_historical_balance_us(&mut self, accounts: u64, before_each: &dyn Fn()) -> f64 {
        let reader = self.ledger.reader();
        let mut read = || {
            let height = self.choices.below(reader.head().height().0 + 1);
            let account = address(self.choices.below(accounts));
            before_each();
            let begun = Instant::now();
            std::hint::black_box(
                reader.view_at(Height(height)).expect("all states are kept").account(&account),
            );
            begun.elapsed()
        };
        let mut times: Vec<_> = (0..READS).map(|_| read()).collect();
        times.sort();
        times[READS / 2].as_secs_f64() * 1e6
    }
}

/// Returns the disk space used by a directory's files, recursively.
pub fn disk_bytes(folder: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| {
        let file = entry.metadata().ok()?;
        Some(if file.is_dir() { disk_bytes(&entry.path()) } else { file.blocks() * 512 })
    };
    entries.filter_map(size).sum()
}

fn drop_page_cache(index: &Path) {
    for disk in ["accounts", "past"].iter().filter_map(|name| RealDisk::open_to_read(&index.join(name)).ok())
    {
        for file in disk.list().unwrap_or_default().iter().filter_map(|name| disk.open(name).ok()) {
            // Sync first, because the kernel drops only clean pages.
            let _unsynced = file.sync_data();
            file.release_memory();
        }
    }
}
