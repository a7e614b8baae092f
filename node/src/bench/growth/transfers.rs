//! Measures the steady cost of a transfer in full blocks, with the state prefetched as on a busy committee member:
//! each payload is announced to the ledger just before the preceding payload is executed.
//!
//! Much of the cost lies in the checkpoints. The measurement therefore begins and ends just after a checkpoint, and
//! follows a warm-up in which the caches fill and the garbage collection of old pages begins.

use std::collections::BTreeMap;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use synod_types::{Address, Bytes, Gas, NativeTransaction, U256, VerifiedTransaction};

use super::FULL;
use super::chain::GrowingChain;
use crate::driver::error::NodeError;

const WARM_UP: Period = Period { checkpoints: 1, transfers: 150_000 };
const MEASUREMENT: Period = Period { checkpoints: 3, transfers: 150_000 };

/// The gas limit of a token transfer, which is about twice its use.
const TOKEN_TRANSFER_GAS: Gas = Gas(100_000);

/// What the transfers move.
#[derive(Clone, Copy)]
pub(super) enum Asset {
    Native,
    /// An ERC-20 token. `transfer` encodes the call data for a recipient and an amount.
    Token {
        contract: Address,
        transfer: fn(Address, u64) -> Bytes,
    },
}

impl Asset {
    /// Returns the number of transfers in a full block.
    pub(super) fn transfers_per_block(self) -> usize {
        match self {
            Self::Native => FULL,
            Self::Token { .. } => FULL / 2,
        }
    }

    /// Turns native transfers into transfers of the same amounts of this asset.
    pub(super) fn convert(self, native: Vec<NativeTransaction>) -> Vec<NativeTransaction> {
        let Self::Token { contract, transfer } = self else { return native };
        let call = |payment: NativeTransaction| NativeTransaction {
            to: Some(contract),
            value: U256::ZERO,
            data: transfer(payment.to.expect("a transfer has a recipient"), payment.value.to()),
            gas_limit: TOKEN_TRANSFER_GAS,
            ..payment
        };
        native.into_iter().map(call).collect()
    }
}

/// The shortest length of a phase, which must reach both counts.
#[derive(Clone, Copy)]
struct Period {
    checkpoints: u64,
    transfers: u64,
}

/// The cost of one transfer, as the mean of a period.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TransferCost {
    /// The number of transfers in the period.
    pub transfers: u64,
    /// The CPU time of all threads in µs, including the time to generate the transfer.
    pub total_us: f64,
    /// The CPU time of the thread that executes and commits the blocks, in µs.
    pub execution_us: f64,
    /// The elapsed time of executing and committing in µs, including all waits for other threads.
    pub elapsed_us: f64,
    /// The buckets (leaf pages of the stored state) written.
    pub buckets_written: f64,
    /// The pages read from disk.
    pub pages_missed: f64,
}

/// Measures random transfers among the first `accounts` accounts.
pub(super) fn measure(
    chain: &mut GrowingChain,
    accounts: u64,
    asset: Asset,
) -> Result<TransferCost, NodeError> {
    while chain.ledger.reader().cache_status().is_preloading {
        std::thread::sleep(Duration::from_millis(10));
    }
    let mut load = RandomTransfers::begin(chain, accounts, asset);
    load.run(WARM_UP)?;
    load.run(MEASUREMENT)
}

/// Appends random transfers among the first `accounts` accounts, until a restart has as much to replay as it ever
/// can: the recent blocks, and those of two unwritten checkpoints.
pub(super) fn grow_to_longest_replay(chain: &mut GrowingChain, accounts: u64) -> Result<(), NodeError> {
    chain.ledger.suspend_checkpoints();
    while !chain.ledger.has_reached_max_replay_cost() {
        chain.pay_among(accounts, FULL)?;
    }
    Ok(())
}

/// An endless sequence of full blocks.
struct RandomTransfers<'a> {
    chain: &'a mut GrowingChain,
    accounts: u64,
    asset: Asset,
    nonces: BTreeMap<u64, u64>,
    /// The payload that was announced, and is executed next.
    next: Vec<VerifiedTransaction>,
}

impl<'a> RandomTransfers<'a> {
    fn begin(chain: &'a mut GrowingChain, accounts: u64, asset: Asset) -> Self {
        let mut load = Self { chain, accounts, asset, nonces: BTreeMap::new(), next: Vec::new() };
        load.announce();
        load
    }

    /// Announces a new payload, and returns the previous one.
    fn announce(&mut self) -> Vec<VerifiedTransaction> {
        let payments = self.chain.random_payments(self.accounts, self.asset.transfers_per_block());
        let transfers = self.chain.transfers(payments.into_iter(), &mut self.nonces);
        let payload = self.chain.signed(self.asset.convert(transfers));
        self.chain.ledger.reader().prefetcher().hint(&payload);
        std::mem::replace(&mut self.next, payload)
    }

    /// Executes blocks until the first checkpoint that completes `period`.
    fn run(&mut self, period: Period) -> Result<TransferCost, NodeError> {
        let reader = self.chain.ledger.reader();
        let first = reader.cache_status();
        let total_start_us = now_us(ClockId::ProcessCPUTime);
        let mut execution_us = 0.0;
        let mut elapsed_us = 0.0;
        let mut transfers = 0;
        let mut last = first;
        loop {
            let payload = self.announce();
            let proposal = self.chain.proposal(payload);
            let execution_start_us = now_us(ClockId::ThreadCPUTime);
            let elapsed_start_us = now_us(ClockId::Monotonic);
            self.chain.execute(proposal)?;
            execution_us += now_us(ClockId::ThreadCPUTime) - execution_start_us;
            elapsed_us += now_us(ClockId::Monotonic) - elapsed_start_us;
            self.chain.certify(false)?;
            transfers += self.asset.transfers_per_block() as u64;

            let previous = std::mem::replace(&mut last, reader.cache_status());
            let has_enough =
                last.checkpoints - first.checkpoints >= period.checkpoints && transfers >= period.transfers;
            if has_enough && last.checkpoints > previous.checkpoints {
                break;
            }
        }
        let count = transfers as f64;
        Ok(TransferCost {
            transfers,
            total_us: (now_us(ClockId::ProcessCPUTime) - total_start_us) / count,
            execution_us: execution_us / count,
            elapsed_us: elapsed_us / count,
            buckets_written: (last.buckets_written - first.buckets_written) as f64 / count,
            pages_missed: (last.pages_missed - first.pages_missed) as f64 / count,
        })
    }
}

pub(super) fn now_us(clock: ClockId) -> f64 {
    let time = clock_gettime(clock);
    time.tv_sec as f64 * 1e6 + time.tv_nsec as f64 / 1e3
}
