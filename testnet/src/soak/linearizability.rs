//! Reads from all nodes during a soak test, and checks that the reads were linearizable (A3).
//!
//! While members are killed, paused and wiped, one reader per node queries the read index, and then one
//! sender's account at that height. A read's height must not be below any height that the load or another
//! read observed as final before the read began. The account must also reflect exactly the sender's transfers
//! up to that height. The chain orders all writes, so each read can be checked with a simple lookup.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use alloy_primitives::Address;
use synod_api::types::BlockReference;

use crate::client::Client;
use crate::error::TestnetError;

/// The time between two reads from one node.
const PAUSE: Duration = Duration::from_millis(20);

/// A completed read of one sender's account during a soak test, recorded for the linearizability check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Read {
    /// The index of the node that served the read.
    pub(super) node: usize,
    /// The time at which the read began.
    pub(super) begun: Instant,
    /// The time at which the response arrived.
    pub(super) ended: Instant,
    /// The block height at which the account was read.
    pub(super) height: u64,
    /// The account's nonce, which is the number of its transfers up to `height`.
    pub(super) nonce: u64,
}

/// The time at which a height was reported as final.
pub(super) type FinalAt = (Instant, u64);

/// Background tasks that read continuously from all nodes, and stop when this value is dropped.
pub(super) struct Readers {
    over: Arc<AtomicBool>,
    reads: Arc<Mutex<Vec<Read>>>,
    thread: Option<JoinHandle<()>>,
}

impl Readers {
    /// Starts a task for each node that repeatedly reads the account `payer`. The tasks share a separate
    /// thread, because the soak test's main thread blocks while it waits for node processes.
    pub(super) fn start(clients: &[Client], payer: Address) -> std::io::Result<Self> {
        let over = Arc::new(AtomicBool::new(false));
        let reads = Arc::<Mutex<Vec<Read>>>::default();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let clients = clients.to_vec();
        let is_over = Arc::clone(&over);
        let found = Arc::clone(&reads);
        let thread = std::thread::Builder::new().name("readers".to_owned()).spawn(move || {
            let readers = clients.into_iter().enumerate().map(|(node, client)| {
                let is_over = Arc::clone(&is_over);
                let found = Arc::clone(&found);
                runtime.spawn(async move {
                    while !is_over.load(Ordering::Relaxed) {
                        // A node that is down or has no quorum does not answer, so there is no read to check.
                        if let Ok(read) = read(node, &client, payer).await {
                            lock(&found).push(read);
                        }
                        tokio::time::sleep(PAUSE).await;
                    }
                })
            });
            for reader in readers.collect::<Vec<_>>() {
                // If a reader panicked, its message has been printed.
                let _ = runtime.block_on(reader);
            }
        })?;
        Ok(Self { over, reads, thread: Some(thread) })
    }

    /// Stops the readers, and returns their completed reads.
    pub(super) fn finish(mut self) -> Vec<Read> {
        self.stop_and_join();
        std::mem::take(&mut lock(&self.reads))
    }

    fn stop_and_join(&mut self) {
        self.over.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, its message has been printed.
            let _ = thread.join();
        }
    }
}

impl Drop for Readers {
    fn drop(&mut self) {
        self.stop_and_join();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn read(node: usize, client: &Client, payer: Address) -> Result<Read, TestnetError> {
    let begun = Instant::now();
    let height = client.read_index().await?.height;
    let account = client.account_at(&payer, BlockReference::Height(height)).await?;
    Ok(Read { node, begun, ended: Instant::now(), height: height.0, nonce: account.nonce })
}

/// Returns a description of each account read that is not linearizable. `final_heights` lists the times at which the
/// load generator saw block heights become final. `included` maps each of the account's nonces to the height
/// of the block that used it.
pub(super) fn find_linearizability_violations(
    reads: &[Read],
    final_heights: &[FinalAt],
    included: &BTreeMap<u64, u64>,
) -> Vec<String> {
    let mut wrong = Vec::new();
    let ends = reads.iter().map(|read| (read.ended, read.height));
    let mut final_heights: Vec<FinalAt> = final_heights.iter().copied().chain(ends).collect();
    final_heights.sort_unstable();
    let mut reads = reads.to_vec();
    reads.sort_unstable_by_key(|read| read.begun);
    let mut known = 0;
    let mut next = 0;
    for read in reads {
        while let Some((_, height)) = final_heights.get(next).filter(|(at, _)| *at < read.begun) {
            known = known.max(*height);
            next += 1;
        }
        let Read { node, height, nonce, .. } = read;
        if height < known {
            wrong.push(format!("node {node} read at height {height} although {known} was already final"));
        }
        let has = |nonce: u64| included.get(&nonce).map(|at| *at <= height);
        if has(nonce) == Some(true) || nonce.checked_sub(1).and_then(has) == Some(false) {
            wrong.push(format!(
                "node {node} read nonce {nonce} at height {height}, but the chain has another one there"
            ));
        }
    }
    wrong
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(start: Instant, ms: u64) -> Instant {
        start + Duration::from_millis(ms)
    }

    #[test]
    fn a3_stale_and_wrong_reads_are_reported_as_violations() {
        let start = Instant::now();
        let read = |begun, ended, height, nonce| Read {
            node: 0,
            begun: at(start, begun),
            ended: at(start, ended),
            height,
            nonce,
        };
        let final_heights = [(at(start, 5), 3), (at(start, 20), 7)];
        let included = BTreeMap::from([(0, 2), (1, 3), (2, 6), (3, 7)]);
        let right = [read(6, 8, 3, 2), read(15, 30, 6, 3), read(21, 40, 7, 4), read(0, 50, 0, 0)];
        assert_eq!(find_linearizability_violations(&right, &final_heights, &included), Vec::<String>::new());
        for (what, wrong) in [
            ("after the load was told", read(21, 22, 6, 3)),
            ("after another read", read(41, 42, 6, 3)),
            ("a transfer is missing", read(21, 22, 7, 3)),
            ("a transfer too many", read(15, 30, 6, 4)),
        ] {
            let reads = [&right[..], &[wrong]].concat();
            assert_eq!(find_linearizability_violations(&reads, &final_heights, &included).len(), 1, "{what}");
        }
        // A read must not be older than any read that ended before it began; overlapping reads may differ.
        let seen = [read(1, 10, 9, 4), read(9, 12, 8, 4), read(11, 12, 8, 4)];
        assert_eq!(find_linearizability_violations(&seen, &[], &included).len(), 1);
    }
}
