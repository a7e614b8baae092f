//! Measures the cost of a transfer in full blocks, with the state prefetched as on a busy committee member:
//! each payload is announced to the ledger just before the preceding payload is executed.

use std::collections::BTreeMap;

use rustix::time::{ClockId, clock_gettime};
use synod_types::VerifiedTransaction;

use super::FULL;
use super::chain::GrowingChain;
use crate::driver::error::NodeError;

const BLOCKS: usize = 40;

/// The time that one transfer takes, in µs.
pub(super) struct TransferCost {
    /// The CPU time of all threads, including the time to generate the transfer.
    pub(super) total_us: f64,
    /// The CPU time of the thread that executes and commits the blocks.
    pub(super) execution_us: f64,
    /// The elapsed time of executing and committing, including all waits for other threads.
    pub(super) elapsed_us: f64,
}

/// Measures random transfers among the first `accounts` accounts.
pub(super) fn measure(chain: &mut GrowingChain, accounts: u64) -> Result<TransferCost, NodeError> {
    let prefetcher = chain.ledger.reader().prefetcher();
    let mut nonces = BTreeMap::new();
    let mut announce = |chain: &mut GrowingChain| -> Vec<VerifiedTransaction> {
        let payments = chain.random_payments(accounts, FULL);
        let payload = chain.signed(chain.transfers(payments.into_iter(), &mut nonces));
        prefetcher.hint(&payload);
        payload
    };
    let total_start_us = now_us(ClockId::ProcessCPUTime);
    let mut execution_us = 0.0;
    let mut elapsed_us = 0.0;
    let mut next = announce(chain);
    for number in 1..=BLOCKS {
        let proposal = chain.proposal(std::mem::take(&mut next));
        if number < BLOCKS {
            next = announce(chain);
        }
        let execution_start_us = now_us(ClockId::ThreadCPUTime);
        let elapsed_start_us = now_us(ClockId::Monotonic);
        chain.execute(proposal)?;
        execution_us += now_us(ClockId::ThreadCPUTime) - execution_start_us;
        elapsed_us += now_us(ClockId::Monotonic) - elapsed_start_us;
        chain.certify(false)?;
    }
    let transfers = (BLOCKS * FULL) as f64;
    Ok(TransferCost {
        total_us: (now_us(ClockId::ProcessCPUTime) - total_start_us) / transfers,
        execution_us: execution_us / transfers,
        elapsed_us: elapsed_us / transfers,
    })
}

fn now_us(clock: ClockId) -> f64 {
    let time = clock_gettime(clock);
    time.tv_sec as f64 * 1e6 + time.tv_nsec as f64 / 1e3
}
