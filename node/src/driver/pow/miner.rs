//! Runs the node's built-in miner, which searches for a template's proof of work and turns solutions into
//! blocks.
//!
//! No call in this module blocks. A mining thread sends its solution straight to the consensus thread's
//! queue. If that queue is full, the node is overloaded, and the solution is dropped.

use std::sync::atomic::{AtomicU64, Ordering as Atomic};
use std::sync::{Arc, Mutex, PoisonError};

use alloy_primitives::U256;
use crossbeam_channel::Sender;
use synod_consensus_core::Input;
use synod_consensus_core::pow::{Body, Outcome, ProofOfWork, Target};
use synod_miner::{
    Job, JobId, Kernel, Miner, MinerError, Report, Settings, Share, Snapshot, Solution, StarvationMeter,
};
use synod_types::hash::sha256;
use synod_types::{Block, Header, codec};

use crate::config::MiningPriority;

/// An unsolved block whose header can be computed for any extra nonce.
#[derive(Debug)]
pub(super) struct UnsolvedBlock {
    block: Block,
    /// The encoded block commitment without its last field, the extra nonce.
    prefix: Vec<u8>,
}

impl UnsolvedBlock {
    /// Creates a mining template from an unsolved block.
    pub(in crate::driver) fn new(block: Block) -> Self {
        let mut prefix = codec::encode(&block.commitment);
        prefix.truncate(prefix.len() - 8);
        Self { block, prefix }
    }

    /// Returns the unsolved block.
    pub(in crate::driver) fn block(&self) -> &Block {
        &self.block
    }

    /// Returns the block header for `extra_nonce`, with the template's time and nonce.
    pub(in crate::driver) fn header(&self, extra_nonce: u64) -> Header {
        let commitment = sha256(&[&self.prefix, &extra_nonce.to_be_bytes()]);
        Header { commitment, ..self.block.header }
    }

    /// Returns the block with a proof-of-work solution filled in.
    pub(super) fn solved(&self, extra_nonce: u64, time: u32, nonce: u32) -> Block {
        let mut block = self.block.clone();
        block.commitment.extra_nonce = extra_nonce;
        block.header = Header { time, nonce, ..self.header(extra_nonce) };
        block
    }
}

/// The current mining job, shared with the threads that report solutions.
type CurrentJob = Arc<Mutex<Option<(JobId, Arc<UnsolvedBlock>)>>>;

/// The built-in miner's statistics, for the status and metrics.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct MinerStatistics {
    /// Each mining thread's recent hash rate, in hashes per second.
    pub(super) hash_rates: Vec<u64>,
    /// The number of blocks found since the node started.
    pub(super) found: u64,
    /// True if the miner is currently working on a template.
    pub(super) searching: bool,
}

/// The latest measurement of the mining threads' hash rates.
struct MeasuredRates {
    /// The hash counters at the end of the measurement.
    counters: Snapshot,
    per_thread: Vec<u64>,
}

/// The node's built-in miner and its current job.
pub(in crate::driver) struct OwnMiner {
    miner: Miner,
    current: CurrentJob,
    found: Arc<AtomicU64>,
    next_job: AtomicU64,
    /// This node's first extra nonce. It differs between nodes, so that those with the same reward address do
    /// not repeat each other's work.
    first_extra_nonce: u64,
    rates: Mutex<MeasuredRates>,
    starvation: Mutex<StarvationMeter>,
}

impl OwnMiner {
    /// Starts `threads` mining threads. They wait until they get a template.
    pub(in crate::driver) fn start(
        threads: usize,
        priority: MiningPriority,
        salt: u32,
        ordering: Sender<Input<ProofOfWork>>,
    ) -> Result<Self, MinerError> {
        let polite = priority.is_idle();
        let settings =
            Settings { kernel: Kernel::best(), threads: threads.max(1), polite, share: Share::FULL };
        let current: CurrentJob = Arc::default();
        let found = Arc::new(AtomicU64::new(0));
        let shared_job = current.clone();
        let shared_found = found.clone();
        let miner = Miner::start(settings, move |report| match report {
            Report::Solved(solution) => {
                shared_found.fetch_add(1, Atomic::Relaxed);
                submit_solution(&shared_job, &solution, &ordering);
            }
            Report::Exhausted(_) => {
                tracing::warn!(
                    "the miner tried every nonce of its template: it continues with a new template within \
                     seconds"
                );
            }
        })?;
        let rates =
            Mutex::new(MeasuredRates { counters: miner.snapshot(), per_thread: vec![0; settings.threads] });
        let first_extra_nonce = u64::from(salt) << 32;
        Ok(Self {
            miner,
            current,
            found,
            next_job: AtomicU64::new(1),
            first_extra_nonce,
            rates,
            starvation: Mutex::default(),
        })
    }

    /// Starts mining on `template`, replacing the previous job.
    pub(super) fn start_mining(&self, template: Block) {
        let Ok(target) = Target::from_compact(template.header.bits) else { return };
        let id = JobId(self.next_job.fetch_add(1, Atomic::Relaxed));
        let template = Arc::new(UnsolvedBlock::new(template));
        let headers = template.clone();
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) = Some((id, template));
        self.miner.search(Job {
            id,
            template: Arc::new(move |extra_nonce: u64| headers.header(extra_nonce).to_bytes()),
            target: target.to_number(),
            nonces: 0..synod_miner::NONCES,
            extra_nonces: self.first_extra_nonce..self.first_extra_nonce + (1 << 32),
            time_roll_s: 0,
            search_on: false,
        });
    }

    /// Stops mining until the next template arrives.
    pub(super) fn cancel(&self) {
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) = None;
        self.miner.clear();
    }

    /// Returns the miner's statistics. Hash rates are averaged over the time since the last call, but over at
    /// least one second.
    pub(super) fn statistics(&self) -> MinerStatistics {
        let mut rates = self.rates.lock().unwrap_or_else(PoisonError::into_inner);
        if rates.counters.at.elapsed().as_millis() >= 1000 {
            let counters = self.miner.snapshot();
            let per_thread =
                counters.since(&rates.counters).into_iter().map(|rate| rate.per_second() as u64).collect();
            *rates = MeasuredRates { counters, per_thread };
        }
        let hash_rates = rates.per_thread.clone();
        drop(rates);
        let searching = self.current.lock().unwrap_or_else(PoisonError::into_inner).is_some();
        MinerStatistics { hash_rates, found: self.found.load(Atomic::Relaxed), searching }
    }

    /// Returns the percentage of its possible hash rate that the miner reaches, if other programs starve it. The
    /// measurement needs a call every second, which the log of warnings makes through the status.
    pub(super) fn hash_rate_percent_if_starved(&self) -> Option<u64> {
        self.starvation.lock().unwrap_or_else(PoisonError::into_inner).sample(self.miner.activity())
    }

    /// Returns true if all mining threads are still running.
    pub(super) fn are_threads_running(&self) -> bool {
        self.miner.live_threads() == self.miner.settings().threads
    }

    /// Returns the miner's settings, including its thread count and hashing kernel.
    pub(super) fn settings(&self) -> Settings {
        self.miner.settings()
    }
}

/// Returns the expected number of hashes needed to find a block with this compact target.
pub(super) fn difficulty(bits: u32) -> U256 {
    Target::from_compact(bits).map_or(U256::ZERO, |target| target.work().0)
}

fn submit_solution(current: &CurrentJob, solution: &Solution, ordering: &Sender<Input<ProofOfWork>>) {
    let template = match &*current.lock().unwrap_or_else(PoisonError::into_inner) {
        Some((id, template)) if *id == solution.job => template.clone(),
        // The job was cancelled or replaced, and its nonces do not solve any other template.
        _ => return,
    };
    let block = template.solved(solution.extra_nonce, solution.time_s(), solution.nonce());
    let solved = Input::Done(Outcome::Solved(Body::from_block(&block)));
    if ordering.try_send(solved).is_err() {
        tracing::warn!(block = %block.hash(), "a mined block was lost: the consensus thread is overloaded or stopping");
    }
}

#[cfg(test)]
mod tests {
    use synod_test_features::wait::DEADLINE;

    use super::*;
    use crate::testing::unmined_block;

    #[test]
    fn a_template_gives_the_header_that_its_block_will_have() {
        let template = UnsolvedBlock::new(unmined_block());
        for extra_nonce in [0, 1, u64::MAX] {
            let solved = template.solved(extra_nonce, 1_700_000_001, 9);
            assert_eq!(solved.check_body(), Ok(()));
            assert_eq!(solved.header.commitment, template.header(extra_nonce).commitment);
        }
    }

    #[test]
    fn a_solution_reaches_ordering_as_a_block_that_meets_its_target() {
        let (ordering, inbox) = crossbeam_channel::bounded(4);
        let miner = OwnMiner::start(1, MiningPriority::Normal, 5, ordering).expect("a thread");
        miner.start_mining(unmined_block());
        let Ok(Input::Done(Outcome::Solved(body))) = inbox.recv_timeout(DEADLINE) else {
            panic!("a solution is due")
        };
        let target = Target::from_compact(0x207f_ffff).expect("the easiest target");
        assert!(target.is_met_by(body.hash()) && body.mismatch().is_none());
        assert_eq!(miner.statistics().found, 1);
    }
}
