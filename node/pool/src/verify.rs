//! Verifies each transaction's signature once, before the transaction enters the mempool.
//!
//! A bounded thread pool verifies batches under a single rule, ZIP-215 (CRY-1), and caches the valid
//! transactions. A block's transactions are therefore not verified again if they arrived by gossip earlier,
//! even if that first check is still running. The cache is keyed by signature, and a hit counts only if all
//! fields are equal.

use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, TrySendError, bounded};
use foldhash::{HashMap, HashSet};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use synod_types::signature::KnownKeys;
use synod_types::transaction::{Chain, TransactionError, verify_transactions};
use synod_types::{B256, Transaction, VerifiedTransaction};

/// The signature verification results of a batch, one per transaction, in order.
pub type Verdicts = Vec<Result<VerifiedTransaction, TransactionError>>;

/// The maximum number of queued verification jobs. Further jobs are rejected, so gossip is dropped.
const QUEUED_JOBS: usize = 64;
/// With this many queued jobs, callers verify their batches themselves. Otherwise a flood of gossip would
/// delay clients' transactions and blocks by the whole queue.
const CONGESTED_JOBS: usize = QUEUED_JOBS / 2;
/// The number of transactions that one thread verifies at a time. Larger batches verify faster, while smaller
/// batches spread over more threads.
const CHUNK: usize = 512;
/// The maximum number of transactions in one verification job. Jobs grow to this size only after every thread
/// has a job.
const LARGEST_CHUNK: usize = 2_048;
/// The maximum number of transactions in the cache of verified signatures. The cache's younger and older
/// halves share this limit.
const REMEMBERED: usize = 65_536;
/// The maximum total size of the verified transactions in the cache, in bytes.
const REMEMBERED_BYTES: usize = 32 * 1024 * 1024;
/// The maximum number of cached public keys of senders. They use at most 7 MB.
const KNOWN_KEYS: usize = 32_768;
/// If other threads are already verifying at most this many of a batch's transactions, this thread verifies
/// them again instead of waiting for the results. For so few signatures, waiting would be no cheaper.
const FEW: usize = 10;
/// How long a thread waits for another thread that is verifying the same transaction, before verifying the
/// transaction itself.
const TIMEOUT: Duration = Duration::from_millis(500);

/// All threads are busy and the queue is full, so the batch was not checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the node is overloaded with signature checks: try again in a few seconds")]
pub struct Busy;

/// A thread pool that verifies transaction signatures. Dropping the verifier blocks until all queued jobs
/// have finished.
#[derive(Debug)]
pub struct Verifier {
    jobs: Option<Sender<Job>>,
    threads: Vec<JoinHandle<()>>,
    shared: Arc<Shared>,
    /// Seeds the random coefficients used in batch verification.
    seeds: Mutex<ChaCha20Rng>,
}

#[derive(Debug)]
struct Shared {
    chain: Chain,
    keys: KnownKeys,
    remembered: Mutex<Remembered>,
    /// Signalled whenever a thread finishes verifying a batch.
    ended: Condvar,
}

struct Job {
    transactions: Vec<Transaction>,
    reply: Box<dyn FnOnce(Verdicts) + Send>,
}

impl Verifier {
    /// Starts `threads` threads (at least one) that verify transactions for `chain`.
    ///
    /// # Errors
    /// Fails if the operating system cannot provide a thread or randomness.
    pub fn start(threads: usize, chain: Chain) -> std::io::Result<Self> {
        let remembered = Mutex::new(Remembered::new(REMEMBERED, REMEMBERED_BYTES));
        let shared =
            Arc::new(Shared { chain, keys: KnownKeys::new(KNOWN_KEYS), remembered, ended: Condvar::new() });
        let (jobs, queue) = bounded::<Job>(QUEUED_JOBS);
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(std::io::Error::other)?;
        let mut seeds = ChaCha20Rng::from_seed(seed);
        // A thread that merges waiting jobs must leave work for the other threads.
        let merge_limit = CHUNK.max(LARGEST_CHUNK / threads.max(1));
        let threads = (0..threads.max(1)).map(|index| {
            let shared = Arc::clone(&shared);
            let queue = queue.clone();
            let randomness = ChaCha20Rng::from_rng(&mut seeds);
            std::thread::Builder::new()
                .name(format!("verify-{index}"))
                .spawn(move || run_worker(&shared, &queue, merge_limit, randomness))
        });
        let threads = threads.collect::<std::io::Result<_>>()?;
        Ok(Self { jobs: Some(jobs), threads, shared, seeds: Mutex::new(seeds) })
    }

    /// Queues a batch without blocking, and calls `reply` with the results on a verifier thread. Intended for
    /// gossip, which may be dropped.
    ///
    /// # Errors
    /// Returns [`Busy`] if the queue is full. `reply` is then never called.
    pub fn offer(
        &self,
        transactions: Vec<Transaction>,
        reply: impl FnOnce(Verdicts) + Send + 'static,
    ) -> Result<(), Busy> {
        let job = Job { transactions, reply: Box::new(reply) };
        self.jobs().try_send(job).map_err(|error| match error {
            TrySendError::Full(_) | TrySendError::Disconnected(_) => Busy,
        })
    }

    /// Verifies a block's transactions and waits for the results. Cached transactions are not verified again.
    /// The calling thread verifies the first chunk itself, so most blocks need no thread hand-off.
    pub fn verify(&self, transactions: Vec<Transaction>) -> Verdicts {
        let mut verdicts = vec![Err(TransactionError::BadSignature); transactions.len()];
        let unknown =
            self.shared.lock_cache().fill_cached_verdicts(transactions.iter().enumerate(), &mut verdicts);
        if unknown.is_empty() {
            return verdicts;
        }
        let chunks =
            self.threads.len().clamp(unknown.len().div_ceil(LARGEST_CHUNK), unknown.len().div_ceil(CHUNK));
        let (first, rest) = unknown.split_at(unknown.len().div_ceil(chunks));
        let pending: Vec<_> = rest.chunks(first.len()).map(|chunk| self.queue_for_workers(chunk)).collect();
        self.shared.verify_using_cache(first.iter().copied(), &mut verdicts, &mut self.new_rng());
        let later = pending.into_iter().flat_map(|receiver| receiver.recv().expect("each job replies"));
        for ((at, _), verdict) in rest.iter().zip(later) {
            verdicts[*at] = verdict;
        }
        verdicts
    }

    /// Queues a batch for one of the pool's threads, and returns the channel that receives its results.
    /// If the queue is congested, the calling thread verifies the batch instead.
    pub fn queue(&self, transactions: Vec<Transaction>) -> Receiver<Verdicts> {
        let (sender, receiver) = bounded(1);
        let reply = Box::new(move |verdicts| {
            // The caller may have gone.
            let _ = sender.send(verdicts);
        });
        if self.jobs().len() >= CONGESTED_JOBS {
            let mut verdicts = vec![Err(TransactionError::BadSignature); transactions.len()];
            self.shared.verify_using_cache(
                transactions.iter().enumerate(),
                &mut verdicts,
                &mut self.new_rng(),
            );
            reply(verdicts);
            return receiver;
        }
        assert!(self.jobs().send(Job { transactions, reply }).is_ok(), "the threads outlive the verifier");
        receiver
    }

    fn new_rng(&self) -> ChaCha20Rng {
        ChaCha20Rng::from_rng(&mut *self.seeds.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn queue_for_workers(&self, placed: &[Placed<'_>]) -> Receiver<Verdicts> {
        self.queue(placed.iter().map(|(_, transaction)| Transaction::clone(transaction)).collect())
    }

    /// Returns the number of threads in the pool.
    pub fn threads(&self) -> usize {
        self.threads.len()
    }

    /// Returns true if all verifier threads are still running. A thread that has panicked never completes its
    /// jobs.
    pub fn is_whole(&self) -> bool {
        self.threads.iter().all(|thread| !thread.is_finished())
    }

    fn jobs(&self) -> &Sender<Job> {
        self.jobs.as_ref().expect("present until the verifier is dropped")
    }
}

impl Drop for Verifier {
    fn drop(&mut self) {
        self.jobs = None;
        for thread in self.threads.drain(..) {
            // A thread that panicked has printed the reason.
            let _ = thread.join();
        }
    }
}

fn run_worker(shared: &Shared, queue: &Receiver<Job>, merge_limit: usize, mut randomness: ChaCha20Rng) {
    while let Ok(job) = queue.recv() {
        // Waiting jobs are checked together, because large batches are faster.
        let mut jobs = vec![job];
        let mut count = jobs[0].transactions.len();
        while count < merge_limit
            && let Ok(more) = queue.try_recv()
        {
            count += more.transactions.len();
            jobs.push(more);
        }
        let mut verdicts = vec![Err(TransactionError::BadSignature); count];
        let all = jobs.iter().flat_map(|job| &job.transactions).enumerate();
        shared.verify_using_cache(all, &mut verdicts, &mut randomness);
        let mut verdicts = verdicts.into_iter();
        for Job { transactions, reply } in jobs {
            reply(verdicts.by_ref().take(transactions.len()).collect());
        }
    }
}

impl Shared {
    /// Verifies transactions, using the cache where possible, and stores each result at the transaction's
    /// index in `verdicts`.
    fn verify_using_cache<'a>(
        &self,
        placed: impl Iterator<Item = Placed<'a>>,
        verdicts: &mut Verdicts,
        randomness: &mut ChaCha20Rng,
    ) {
        let mut remembered = self.lock_cache();
        let unknown = remembered.fill_cached_verdicts(placed, verdicts);
        let (own, others): (Vec<_>, Vec<_>) = unknown
            .into_iter()
            .partition(|(_, transaction)| remembered.running.insert(cache_key(transaction)));
        drop(remembered);
        self.verify_and_cache(&own, verdicts, randomness);
        if others.is_empty() {
            return;
        }
        // This thread's own checks have ended, so two threads never wait for each other.
        let is_running = |all: &mut Remembered| {
            others.iter().any(|(_, transaction)| all.running.contains(&cache_key(transaction)))
        };
        let time_limit = if others.len() <= FEW { Duration::ZERO } else { TIMEOUT };
        let waited = self.ended.wait_timeout_while(self.lock_cache(), time_limit, is_running);
        let left = waited.unwrap_or_else(PoisonError::into_inner).0.fill_cached_verdicts(others, verdicts);
        self.verify_and_cache(&left, verdicts, randomness);
    }

    /// Verifies transactions without consulting the cache, stores each result at its index in `verdicts`, and
    /// caches the valid transactions.
    fn verify_and_cache(&self, placed: &[Placed<'_>], verdicts: &mut Verdicts, randomness: &mut ChaCha20Rng) {
        if placed.is_empty() {
            return;
        }
        let transactions: Vec<&Transaction> = placed.iter().map(|(_, transaction)| *transaction).collect();
        let fresh = verify_transactions(&transactions, &self.chain, &self.keys, randomness);
        let mut remembered = self.lock_cache();
        for (&(at, transaction), verdict) in placed.iter().zip(fresh) {
            let key = cache_key(transaction);
            remembered.running.remove(&key);
            if let Ok(valid) = &verdict {
                remembered.insert(key, valid.clone(), valid.transaction().encoded_length());
            }
            verdicts[at] = verdict;
        }
        self.ended.notify_all();
    }

    fn lock_cache(&self) -> MutexGuard<'_, Remembered> {
        self.remembered.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A transaction paired with its index in a batch.
type Placed<'a> = (usize, &'a Transaction);

/// Returns the cache key of a transaction: eight bytes of its signature. A collision only costs an extra
/// verification.
fn cache_key(transaction: &Transaction) -> u64 {
    let half = match transaction {
        Transaction::Native(signed) => B256::from_slice(&signed.signature.0[32..]),
        Transaction::Ethereum(signed) => signed.signature().s,
        other => other.id(B256::ZERO).0,
    };
    u64::from_le_bytes(half.as_chunks().0[1])
}

/// A two-generation cache of verified transactions. When the younger generation reaches half of the limit, it
/// replaces the older generation.
#[derive(Debug)]
struct Remembered {
    younger: HashMap<u64, VerifiedTransaction>,
    older: HashMap<u64, VerifiedTransaction>,
    /// The cache keys of the transactions that are currently being verified.
    running: HashSet<u64>,
    younger_bytes: usize,
    limit: usize,
    limit_bytes: usize,
}

impl Remembered {
    fn new(limit: usize, limit_bytes: usize) -> Self {
        let (younger, older, running) = Default::default();
        Self { younger, older, running, younger_bytes: 0, limit, limit_bytes }
    }

    fn find(&self, key: u64, transaction: &Transaction) -> Option<VerifiedTransaction> {
        let found = self.younger.get(&key).or_else(|| self.older.get(&key));
        found.filter(|found| found.transaction() == transaction).cloned()
    }

    /// Fills in `verdicts` for the cached transactions, and returns the transactions that are not cached.
    fn fill_cached_verdicts<'a>(
        &self,
        placed: impl IntoIterator<Item = Placed<'a>>,
        verdicts: &mut Verdicts,
    ) -> Vec<Placed<'a>> {
        let mut unknown = Vec::new();
        for (at, transaction) in placed {
            match self.find(cache_key(transaction), transaction) {
                Some(valid) => verdicts[at] = Ok(valid),
                None => unknown.push((at, transaction)),
            }
        }
        unknown
    }

    fn insert(&mut self, key: u64, transaction: VerifiedTransaction, bytes: usize) {
        if self.younger.len() >= self.limit / 2 || self.younger_bytes + bytes > self.limit_bytes / 2 {
            std::mem::swap(&mut self.older, &mut self.younger);
            self.younger.clear();
            self.younger_bytes = 0;
        }
        self.younger.insert(key, transaction);
        self.younger_bytes += bytes;
    }
}

#[cfg(test)]
mod tests {
    use synod_test_features::wait::DEADLINE;

    use super::*;
    use crate::fixture::{CHAIN, Terms, signed};

    fn batch(count: u64) -> Vec<Transaction> {
        (0..count).map(|nonce| signed(&Terms { nonce, ..Terms::default() })).collect()
    }

    fn with_corrupt_signature(transaction: &Transaction) -> Transaction {
        let Transaction::Native(mut native) = transaction.clone() else { panic!("native") };
        native.signature.0[3] ^= 1;
        Transaction::Native(native)
    }

    #[test]
    fn cry_1_batches_over_threads_give_the_verdicts_of_single_checks_in_order() {
        let verifier = Verifier::start(2, CHAIN).unwrap();
        let mut transactions = batch(600);
        for index in [0, 7, 299, 300, 599] {
            transactions[index] = with_corrupt_signature(&transactions[index]);
        }
        let single: Verdicts =
            transactions.iter().map(|transaction| transaction.clone().verify(&CHAIN)).collect();
        assert_eq!(verifier.verify(transactions.clone()), single);
        assert_eq!(verifier.verify(transactions), single, "remembered transactions get the same verdicts");
        assert_eq!(single.iter().filter(|verdict| verdict.is_err()).count(), 5);
    }

    #[test]
    fn cry_3_a_remembered_id_with_another_signature_is_checked_again() {
        let verifier = Verifier::start(1, CHAIN).unwrap();
        let good = batch(1);
        assert!(verifier.verify(good.clone())[0].is_ok());
        assert_eq!(
            verifier.verify(vec![with_corrupt_signature(&good[0])]),
            [Err(TransactionError::BadSignature)]
        );
    }

    #[test]
    fn a_remembered_signature_does_not_cover_another_transaction() {
        let verifier = Verifier::start(1, CHAIN).unwrap();
        let good = batch(1).remove(0);
        let Transaction::Native(mut forged) = good.clone() else { panic!("native") };
        forged.transaction.nonce += 1;
        let forged = Transaction::Native(forged);
        // First while the good one is checked, then while it is remembered.
        for _ in 0..2 {
            let verdicts = verifier.verify(vec![forged.clone(), good.clone(), forged.clone(), good.clone()]);
            assert_eq!(verdicts.iter().map(Result::is_ok).collect::<Vec<_>>(), [false, true, false, true]);
        }
    }

    #[test]
    fn a_duplicate_transaction_reuses_the_verification_in_progress() {
        let verdicts = Verifier::start(1, CHAIN).unwrap().verify([batch(1), batch(1)].concat());
        let [first, second] = [0, 1].map(|at| verdicts[at].as_ref().unwrap().transaction());
        assert!(std::ptr::eq(first, second));
    }

    #[test]
    fn only_a_large_batch_waits_for_another_thread_that_verifies_the_same_transactions() {
        let waits = |count: usize| {
            let verifier = Verifier::start(1, CHAIN).unwrap();
            let transactions = batch(count as u64);
            // Simulate another thread whose verification never finishes.
            verifier.shared.lock_cache().running.extend(transactions.iter().map(cache_key));
            let begun = std::time::Instant::now();
            assert!(verifier.verify(transactions).iter().all(Result::is_ok));
            begun.elapsed() >= TIMEOUT
        };
        assert!(waits(FEW + 1));
        // A busy machine delays some attempts. A wait would delay all.
        assert!((0..20).any(|_| !waits(FEW)));
    }

    #[test]
    fn a_full_queue_rejects_new_jobs_and_completes_the_accepted_ones() {
        let verifier = Verifier::start(1, CHAIN).unwrap();
        let (hold, held) = bounded::<()>(0);
        let (entered, inside) = bounded(1);
        verifier
            .offer(Vec::new(), move |_| {
                entered.send(()).unwrap();
                let _ = held.recv();
            })
            .unwrap();
        inside.recv_timeout(DEADLINE).unwrap();
        let (done, answers) = bounded(QUEUED_JOBS);
        for _ in 0..QUEUED_JOBS {
            let done = done.clone();
            verifier.offer(batch(1), move |verdicts| done.send(verdicts.len()).unwrap()).unwrap();
        }
        assert_eq!(verifier.offer(Vec::new(), |_| {}), Err(Busy));
        drop(hold);
        drop(verifier);
        assert_eq!(answers.iter().take(QUEUED_JOBS).sum::<usize>(), QUEUED_JOBS);
    }

    #[test]
    fn a_batch_does_not_wait_behind_a_flood_of_gossip() {
        let verifier = Verifier::start(1, CHAIN).unwrap();
        let (_hold, held) = bounded::<()>(0);
        let (entered, inside) = bounded(1);
        let occupy_thread = move |_: Verdicts| {
            entered.send(()).unwrap();
            let _ = held.recv();
        };
        verifier.offer(Vec::new(), occupy_thread).unwrap();
        inside.recv_timeout(DEADLINE).unwrap();
        for _ in 0..CONGESTED_JOBS {
            verifier.offer(Vec::new(), |_| {}).unwrap();
        }

        let mut transactions = batch(2);
        transactions[1] = with_corrupt_signature(&transactions[1]);
        let verdicts = verifier.queue(transactions).try_recv().unwrap();
        assert_eq!(verdicts.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, false]);
    }

    #[test]
    fn the_signature_cache_is_bounded_by_count_and_bytes() {
        let verified = batch(1).remove(0).verify(&CHAIN).unwrap();
        let mut remembered = Remembered::new(10, 1000);
        for number in 0..100 {
            remembered.insert(number, verified.clone(), 50);
            assert!(remembered.younger.len() + remembered.older.len() <= 10);
            assert!(remembered.find(number, verified.transaction()).is_some());
        }
        for number in 100..200 {
            remembered.insert(number, verified.clone(), 250);
            assert!(remembered.younger.len() <= 2);
        }
        assert!(remembered.find(0, verified.transaction()).is_none());
    }
}
