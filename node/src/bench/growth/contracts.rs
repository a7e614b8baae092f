//! Measures the cost of contract storage: ERC-20 transfers among many holders, and the writing of new slots.
//!
//! Each measurement builds a chain of its own in a subdirectory, so that the state has exactly the stated size. As
//! in [`transfers`], a measurement begins and ends just after a checkpoint, and spans at least three.

use std::collections::BTreeMap;

use rustix::time::ClockId;
use serde::{Deserialize, Serialize};
use synod_ledger::bench::Token;
use synod_types::{Address, NativeTransaction};

use super::chain::{GrowingChain, address, genesis};
use super::transfers::{self, Asset, TransferCost, now_us};
use super::{SLOTS, SLOTS_PER_CALL};
use crate::config::Config;
use crate::driver::error::NodeError;

/// The number of token units that each holder receives. No holder's balance reaches zero, which would delete its slot.
const FIRST_TOKENS: u128 = 1_000_000;
/// The lowest number of checkpoints in the measurement of new slots.
const CHECKPOINTS: u64 = 3;

/// The cost of one new storage slot, as the mean of a period.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SlotCost {
    /// The number of slots in the state when the period began.
    pub from_slots: u64,
    /// The number of slots in the state when the period ended.
    pub to_slots: u64,
    /// The number of checkpoints in the period.
    pub checkpoints: u64,
    /// The bytes written to all files, including sled's own copying. Only Linux reports this figure.
    pub written_bytes: Option<u64>,
    /// The buckets (leaf pages of the stored state) written.
    pub buckets_written: f64,
    /// The CPU time of all threads, in µs.
    pub total_us: f64,
}

/// Measures transfers of `token` between random accounts, all `holders` of which have a balance. The token's supply
/// must be at least a million units for each holder.
///
/// # Errors
/// Fails on an I/O error.
pub fn measure_token_transfers(
    config: &Config,
    holders: u64,
    token: &Token,
    reached: &dyn Fn(&str, u64, u64),
) -> Result<TransferCost, NodeError> {
    let mut chain = open_chain(config, "tokens")?;
    let creation =
        NativeTransaction { to: None, data: token.creation.clone(), ..chain.call_transaction(Address::ZERO) };
    chain.append_block(vec![creation])?;
    let asset = Asset::Token { contract: first_contract(), transfer: token.transfer };
    chain.create_accounts(holders, reached)?;
    for first in (1..holders).step_by(asset.transfers_per_block()) {
        let recipients = (first..holders).take(asset.transfers_per_block());
        let payments = recipients.map(|holder| (0, holder, FIRST_TOKENS));
        chain.append_block(asset.convert(chain.transfers(payments, &mut BTreeMap::new())))?;
        reached("distributing tokens", first - 1, holders);
    }
    // Like native transfers, token transfers are measured on a ledger that has filled its cache after a start.
    drop(chain);
    transfers::measure(&mut open_chain(config, "tokens")?, holders, asset)
}

/// Fills `slots` storage slots, and then measures the writing of at least half as many more.
///
/// # Errors
/// Fails on an I/O error.
pub fn measure_new_slots(config: &Config, slots: u64) -> Result<SlotCost, NodeError> {
    let mut chain = open_chain(config, "slots")?;
    chain.deploy(&SLOTS)?;
    let mut growing = GrowingStorage { chain, slots: 0 };
    let first = growing.fill_until(slots, 1)?;
    let last = growing.fill_until(first.slots + slots / 2, first.checkpoints + CHECKPOINTS)?;
    let new_slots = last.slots - first.slots;
    let written_bytes = last.written_bytes.zip(first.written_bytes).map(|(last, first)| last - first);
    Ok(SlotCost {
        from_slots: first.slots,
        to_slots: last.slots,
        checkpoints: last.checkpoints - first.checkpoints,
        written_bytes: written_bytes.map(|bytes| bytes / new_slots),
        buckets_written: (last.buckets_written - first.buckets_written) as f64 / new_slots as f64,
        total_us: (last.total_us - first.total_us) / new_slots as f64,
    })
}

/// A chain whose only contract fills new slots in every block.
struct GrowingStorage {
    chain: GrowingChain,
    slots: u64,
}

/// The totals of the process at one moment.
struct Reading {
    slots: u64,
    checkpoints: u64,
    buckets_written: u64,
    written_bytes: Option<u64>,
    total_us: f64,
}

impl GrowingStorage {
    /// Fills slots until the first checkpoint at which both totals are reached.
    fn fill_until(&mut self, slots: u64, checkpoints: u64) -> Result<Reading, NodeError> {
        let reader = self.chain.ledger.reader();
        let mut status = reader.cache_status();
        loop {
            self.slots += SLOTS_PER_CALL;
            self.chain.fill_slots_below(first_contract(), self.slots)?;
            let previous = std::mem::replace(&mut status, reader.cache_status());
            let has_enough = self.slots >= slots && status.checkpoints >= checkpoints;
            if has_enough && status.checkpoints > previous.checkpoints {
                return Ok(Reading {
                    slots: self.slots,
                    checkpoints: status.checkpoints,
                    buckets_written: status.buckets_written,
                    written_bytes: written_bytes(),
                    total_us: now_us(ClockId::ProcessCPUTime),
                });
            }
        }
    }
}

/// Opens or creates the chain in the subdirectory `name` of the data directory.
fn open_chain(config: &Config, name: &str) -> Result<GrowingChain, NodeError> {
    let mut config = config.clone();
    config.folder.push(name);
    std::fs::create_dir_all(&config.folder).map_err(NodeError::System)?;
    GrowingChain::open(&config, &genesis(), |options| options)
}

/// Returns the address of the contract that a chain's first transaction creates.
fn first_contract() -> Address {
    synod_vm::create_address(&address(0), 0)
}

/// Returns the bytes that this process has passed to write calls, or `None` if the system does not report them.
fn written_bytes() -> Option<u64> {
    let counters = std::fs::read_to_string("/proc/self/io").ok()?;
    counters.lines().find_map(|line| line.strip_prefix("wchar:"))?.trim().parse().ok()
}
