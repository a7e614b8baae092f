//! Checks signatures, once for each transaction, before it enters the pool.
//!
//! A bounded pool of threads checks batches by one rule, ZIP-215 (CRY-1), and remembers the valid
//! transactions. So a block's transactions are not checked again if they came by gossip before, or while that
//! check still runs. They are found by their signature, and count only if all their fields are equal.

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

/// One verdict for each transaction, in order.
pub type Verdicts = Vec<Result<VerifiedTransaction, TransactionError>>;

/// How many jobs may wait for a thread. Further ones are refused, and gossip is then dropped.
const QUEUED_JOBS: usize = 64;
/// How many transactions one thread takes at a time. Large batches are checked faster, small ones are spread
/// over more threads.
const CHUNK: usize = 512;
/// Chunks grow to this size once each thread has one.
const LARGEST_CHUNK: usize = 2_048;
/// How many checked transactions are remembered, in two generations.
const REMEMBERED: usize = 65_536;
/// How many bytes of them are remembered.
const REMEMBERED_BYTES: usize = 32 * 1024 * 1024;
/// How many senders' keys are kept ready: 7 MB at most.
const KNOWN_KEYS: usize = 32_768;
/// Up to this many transactions, a second check is as cheap as waiting for another thread's. A short payload
/// holds no more, so its check never waits.
const FEW: usize = 10;
/// How long a thread waits for another one's check of the same transaction. Then it checks it, too.
const PATIENCE: Duration = Duration::from_millis(500);

/// All threads are busy and the queue is full, so the batch was not checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the node is checking as many signatures as it can: try again in a few seconds")]
pub struct Busy;

/// The threads that check signatures. Dropping it waits until they have finished all queued jobs.
#[derive(Debug)]
pub struct Verifier {
    jobs: Option<Sender<Job>>,
    threads: Vec<JoinHandle<()>>,
    shared: Arc<Shared>,
    /// Seeds the randomness that weights a batch.
    seeds: Mutex<ChaCha20Rng>,
}

#[derive(Debug)]
struct Shared {
    chain: Chain,
    keys: KnownKeys,
    remembered: Mutex<Remembered>,
    /// A check has ended.
    ended: Condvar,
}

struct Job {
    transactions: Vec<Transaction>,
    reply: Box<dyn FnOnce(Verdicts) + Send>,
}

impl Verifier {
    /// Starts `threads` threads, at least one, for transactions of `chain`.
    ///
    /// # Errors
    /// When the system gives no thread or no randomness.
    pub fn start(threads: usize, chain: Chain) -> std::io::Result<Self> {
        let remembered = Mutex::new(Remembered::new(REMEMBERED, REMEMBERED_BYTES));
        let shared =
            Arc::new(Shared { chain, keys: KnownKeys::new(KNOWN_KEYS), remembered, ended: Condvar::new() });
        let (jobs, queue) = bounded::<Job>(QUEUED_JOBS);
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(std::io::Error::other)?;
        let mut seeds = ChaCha20Rng::from_seed(seed);
        let threads = (0..threads.max(1)).map(|index| {
            let shared = Arc::clone(&shared);
            let queue = queue.clone();
            let randomness = ChaCha20Rng::from_rng(&mut seeds);
            std::thread::Builder::new()
                .name(format!("verify-{index}"))
                .spawn(move || work(&shared, &queue, randomness))
        });
        let threads = threads.collect::<std::io::Result<_>>()?;
        Ok(Self { jobs: Some(jobs), threads, shared, seeds: Mutex::new(seeds) })
    }

    /// Checks a batch, and calls `reply` with the verdicts on one of the threads. For gossip, which may be
    /// dropped.
    ///
    /// # Errors
    /// [`Busy`]. `reply` is then never called.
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

    /// Checks a block's transactions, and waits for the verdicts. Those that were checked before are only looked up.
    /// The calling thread checks the first chunk of the others itself, so most blocks need no thread hand-off.
    pub fn verify(&self, transactions: Vec<Transaction>) -> Verdicts {
        let mut verdicts = vec![Err(TransactionError::BadSignature); transactions.len()];
        let unknown = self.shared.remembered().answer(transactions.iter().enumerate(), &mut verdicts);
        if unknown.is_empty() {
            return verdicts;
        }
        let chunks =
            self.threads.len().clamp(unknown.len().div_ceil(LARGEST_CHUNK), unknown.len().div_ceil(CHUNK));
        let (first, rest) = unknown.split_at(unknown.len().div_ceil(chunks));
        let pending: Vec<_> = rest.chunks(first.len()).map(|chunk| self.hand_over(chunk)).collect();
        let mut randomness =
            ChaCha20Rng::from_rng(&mut *self.seeds.lock().unwrap_or_else(PoisonError::into_inner));
        self.shared.check(first.iter().copied(), &mut verdicts, &mut randomness);
        let later = pending.into_iter().flat_map(|one| one.recv().expect("each job replies"));
        for ((at, _), verdict) in rest.iter().zip(later) {
            verdicts[*at] = verdict;
        }
        verdicts
    }

    /// Queues a job, and returns where its verdicts arrive.
    fn hand_over(&self, placed: &[Placed<'_>]) -> Receiver<Verdicts> {
        let (sender, receiver) = bounded(1);
        let reply = Box::new(move |verdicts| {
            // The caller may have gone.
            let _ = sender.send(verdicts);
        });
        let transactions = placed.iter().map(|(_, one)| Transaction::clone(one)).collect();
        assert!(self.jobs().send(Job { transactions, reply }).is_ok(), "the threads outlive the verifier");
        receiver
    }

    /// Whether all threads run. A thread that panicked would leave its jobs unanswered for ever.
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

fn work(shared: &Shared, queue: &Receiver<Job>, mut randomness: ChaCha20Rng) {
    while let Ok(job) = queue.recv() {
        // Waiting jobs are checked together, because large batches are faster.
        let mut jobs = vec![job];
        let mut count = jobs[0].transactions.len();
        while count < CHUNK
            && let Ok(more) = queue.try_recv()
        {
            count += more.transactions.len();
            jobs.push(more);
        }
        let mut verdicts = vec![Err(TransactionError::BadSignature); count];
        let all = jobs.iter().flat_map(|job| &job.transactions).enumerate();
        shared.check(all, &mut verdicts, &mut randomness);
        let mut verdicts = verdicts.into_iter();
        for Job { transactions, reply } in jobs {
            reply(verdicts.by_ref().take(transactions.len()).collect());
        }
    }
}

impl Shared {
    /// Writes the verdict of each transaction at its place.
    fn check<'a>(
        &self,
        placed: impl Iterator<Item = Placed<'a>>,
        verdicts: &mut Verdicts,
        randomness: &mut ChaCha20Rng,
    ) {
        let mut remembered = self.remembered();
        let unknown = remembered.answer(placed, verdicts);
        let (own, others): (Vec<_>, Vec<_>) =
            unknown.into_iter().partition(|(_, one)| remembered.running.insert(key(one)));
        drop(remembered);
        self.check_anew(&own, verdicts, randomness);
        if others.is_empty() {
            return;
        }
        // This thread's own checks have ended, so two threads never wait for each other.
        let is_running = |all: &mut Remembered| others.iter().any(|(_, one)| all.running.contains(&key(one)));
        let patience = if others.len() <= FEW { Duration::ZERO } else { PATIENCE };
        let waited = self.ended.wait_timeout_while(self.remembered(), patience, is_running);
        let left = waited.unwrap_or_else(PoisonError::into_inner).0.answer(others, verdicts);
        self.check_anew(&left, verdicts, randomness);
    }

    /// Checks transactions, writes each verdict at its place, and remembers the valid ones.
    fn check_anew(&self, placed: &[Placed<'_>], verdicts: &mut Verdicts, randomness: &mut ChaCha20Rng) {
        if placed.is_empty() {
            return;
        }
        let transactions: Vec<&Transaction> = placed.iter().map(|(_, one)| *one).collect();
        let fresh = verify_transactions(&transactions, &self.chain, &self.keys, randomness);
        let mut remembered = self.remembered();
        for (&(at, transaction), verdict) in placed.iter().zip(fresh) {
            let key = key(transaction);
            remembered.running.remove(&key);
            if let Ok(valid) = &verdict {
                remembered.insert(key, valid.clone(), valid.transaction().encoded_length());
            }
            verdicts[at] = verdict;
        }
        self.ended.notify_all();
    }

    fn remembered(&self) -> MutexGuard<'_, Remembered> {
        self.remembered.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A transaction, after its place in a batch.
type Placed<'a> = (usize, &'a Transaction);

/// Eight bytes of the signature. Different transactions may share them, which costs them a further check.
fn key(transaction: &Transaction) -> u64 {
    let half = match transaction {
        Transaction::Native(signed) => B256::from_slice(&signed.signature.0[32..]),
        Transaction::Ethereum(signed) => signed.signature().s,
        other => other.id(B256::ZERO).0,
    };
    u64::from_le_bytes(half.as_chunks().0[1])
}

/// Two generations. When the younger one reaches half of the limit, it replaces the older one.
#[derive(Debug)]
struct Remembered {
    younger: HashMap<u64, VerifiedTransaction>,
    older: HashMap<u64, VerifiedTransaction>,
    /// The keys of the transactions that a thread checks now.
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

    /// Writes the verdicts of remembered transactions at their places, and returns the other transactions.
    fn answer<'a>(
        &self,
        placed: impl IntoIterator<Item = Placed<'a>>,
        verdicts: &mut Verdicts,
    ) -> Vec<Placed<'a>> {
        let mut unknown = Vec::new();
        for (at, transaction) in placed {
            match self.find(key(transaction), transaction) {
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
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::fixture::{CHAIN, Terms, signed};

    fn batch(count: u64) -> Vec<Transaction> {
        (0..count).map(|nonce| signed(&Terms { nonce, ..Terms::default() })).collect()
    }

    fn spoiled(transaction: &Transaction) -> Transaction {
        let Transaction::Native(mut native) = transaction.clone() else { panic!("native") };
        native.signature.0[3] ^= 1;
        Transaction::Native(native)
    }

    #[test]
    fn cry_1_batches_over_threads_give_the_verdicts_of_single_checks_in_order() {
        let verifier = Verifier::start(2, CHAIN).unwrap();
        let mut transactions = batch(600);
        for index in [0, 7, 299, 300, 599] {
            transactions[index] = spoiled(&transactions[index]);
        }
        let single: Verdicts = transactions.iter().map(|one| one.clone().verify(&CHAIN)).collect();
        assert_eq!(verifier.verify(transactions.clone()), single);
        assert_eq!(verifier.verify(transactions), single, "remembered transactions get the same verdicts");
        assert_eq!(single.iter().filter(|one| one.is_err()).count(), 5);
    }

    #[test]
    fn cry_3_a_remembered_id_with_another_signature_is_checked_again() {
        let verifier = Verifier::start(1, CHAIN).unwrap();
        let good = batch(1);
        assert!(verifier.verify(good.clone())[0].is_ok());
        assert_eq!(verifier.verify(vec![spoiled(&good[0])]), [Err(TransactionError::BadSignature)]);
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
    fn a_transaction_is_not_checked_while_its_first_check_runs() {
        let verdicts = Verifier::start(1, CHAIN).unwrap().verify([batch(1), batch(1)].concat());
        let [first, second] = [0, 1].map(|at| verdicts[at].as_ref().unwrap().transaction());
        assert!(std::ptr::eq(first, second));
    }

    #[test]
    fn many_transactions_wait_for_the_check_of_another_thread_and_a_few_do_not() {
        let waits = |count: usize| {
            let verifier = Verifier::start(1, CHAIN).unwrap();
            let transactions = batch(count as u64);
            // That other check never ends.
            verifier.shared.remembered().running.extend(transactions.iter().map(key));
            let begun = std::time::Instant::now();
            assert!(verifier.verify(transactions).iter().all(Result::is_ok));
            begun.elapsed() >= PATIENCE
        };
        assert!(waits(FEW + 1));
        // A busy machine delays some attempts. A wait would delay all.
        assert!((0..20).any(|_| !waits(FEW)));
    }

    #[test]
    fn a_full_queue_refuses_and_what_was_taken_is_answered() {
        let verifier = Verifier::start(1, CHAIN).unwrap();
        let (hold, held) = bounded::<()>(0);
        let (entered, inside) = bounded(1);
        verifier
            .offer(Vec::new(), move |_| {
                entered.send(()).unwrap();
                let _ = held.recv();
            })
            .unwrap();
        inside.recv().unwrap();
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
    fn what_is_remembered_is_bounded_by_count_and_bytes() {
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
