//! Checks signatures, once for each transaction, before it enters the pool.
//!
//! A bounded pool of threads checks batches by one rule, ZIP-215 (CRY-1), and remembers the valid
//! transactions. So a block's transactions are not checked again if they came by gossip before, or while that
//! check still runs. They are found by their signature, and count only if all their fields are equal.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, TrySendError, bounded};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use synod_types::transaction::{Chain, TransactionError, verify_transactions};
use synod_types::{B256, Transaction, VerifiedTransaction};

/// One verdict for each transaction, in order.
pub type Verdicts = Vec<Result<VerifiedTransaction, TransactionError>>;

/// How many jobs may wait for a thread. Further ones are refused, and gossip is then dropped.
const QUEUED_JOBS: usize = 64;
/// How many transactions one thread takes at a time. Large batches are checked faster, small ones are spread
/// over more threads.
const CHUNK: usize = 512;
/// How many checked transactions are remembered, in two generations.
const REMEMBERED: usize = 65_536;
/// How many bytes of them are remembered.
const REMEMBERED_BYTES: usize = 32 * 1024 * 1024;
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
        let shared = Arc::new(Shared { chain, remembered, ended: Condvar::new() });
        let (jobs, queue) = bounded::<Job>(QUEUED_JOBS);
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).map_err(std::io::Error::other)?;
        let mut seeds = ChaCha20Rng::from_seed(seed);
        let threads = (0..threads.max(1)).map(|index| {
            let (shared, queue) = (Arc::clone(&shared), queue.clone());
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
        let unknown = self.shared.remembered().answer(transactions.into_iter().enumerate(), &mut verdicts);
        if unknown.is_empty() {
            return verdicts;
        }
        let (places, unknown): (Vec<_>, Vec<_>) = unknown.into_iter().unzip();
        let size = unknown.len().div_ceil(unknown.len().div_ceil(CHUNK));
        let mut rest = unknown.into_iter();
        let (first, mut pending) = (rest.by_ref().take(size).collect(), Vec::new());
        while rest.len() > 0 {
            let (sender, receiver) = bounded(1);
            let reply = Box::new(move |verdicts| {
                // The caller may have gone.
                let _ = sender.send(verdicts);
            });
            let sent = self.jobs().send(Job { transactions: rest.by_ref().take(size).collect(), reply });
            assert!(sent.is_ok(), "the threads outlive the verifier");
            pending.push(receiver);
        }
        let mut randomness =
            ChaCha20Rng::from_rng(&mut *self.seeds.lock().unwrap_or_else(PoisonError::into_inner));
        let first = self.shared.check(first, &mut randomness);
        let later =
            pending.into_iter().flat_map(|one: Receiver<Verdicts>| one.recv().expect("each job replies"));
        for (at, verdict) in places.into_iter().zip(first.into_iter().chain(later)) {
            verdicts[at] = verdict;
        }
        verdicts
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
        let (lots, replies): (Vec<_>, Vec<_>) =
            jobs.into_iter().map(|job| (job.transactions, job.reply)).unzip();
        let lengths: Vec<usize> = lots.iter().map(Vec::len).collect();
        let mut verdicts = shared.check(lots.into_iter().flatten().collect(), &mut randomness).into_iter();
        for (reply, length) in replies.into_iter().zip(lengths) {
            reply(verdicts.by_ref().take(length).collect());
        }
    }
}

impl Shared {
    fn check(&self, transactions: Vec<Transaction>, randomness: &mut ChaCha20Rng) -> Verdicts {
        let mut verdicts = vec![Err(TransactionError::BadSignature); transactions.len()];
        let mut remembered = self.remembered();
        let unknown = remembered.answer(transactions.into_iter().enumerate(), &mut verdicts);
        let (own, others): (Vec<_>, Vec<_>) =
            unknown.into_iter().partition(|(_, one)| remembered.running.insert(key(one)));
        drop(remembered);
        self.check_anew(own, &mut verdicts, randomness);
        if others.is_empty() {
            return verdicts;
        }
        // This thread's own checks have ended, so two threads never wait for each other.
        let is_running = |all: &mut Remembered| others.iter().any(|(_, one)| all.running.contains(&key(one)));
        let waited = self.ended.wait_timeout_while(self.remembered(), PATIENCE, is_running);
        let left = waited.unwrap_or_else(PoisonError::into_inner).0.answer(others, &mut verdicts);
        self.check_anew(left, &mut verdicts, randomness);
        verdicts
    }

    /// Checks transactions, writes each verdict at its place, and remembers the valid ones.
    fn check_anew(&self, placed: Vec<Placed>, verdicts: &mut Verdicts, randomness: &mut ChaCha20Rng) {
        if placed.is_empty() {
            return;
        }
        let (places, transactions): (Vec<_>, Vec<_>) =
            placed.into_iter().map(|(at, one)| ((at, key(&one)), one)).unzip();
        let fresh = verify_transactions(transactions, &self.chain, randomness);
        let mut remembered = self.remembered();
        for ((at, key), verdict) in places.into_iter().zip(fresh) {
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
type Placed = (usize, Transaction);

/// The second half of the signature. Different transactions may share it, which costs them a further check.
fn key(transaction: &Transaction) -> B256 {
    match transaction {
        Transaction::Native(signed) => B256::from_slice(&signed.signature.0[32..]),
        Transaction::Ethereum(signed) => signed.signature().s,
        other => other.id(B256::ZERO).0,
    }
}

/// Two generations. When the younger one reaches half of the limit, it replaces the older one.
#[derive(Debug)]
struct Remembered {
    younger: HashMap<B256, VerifiedTransaction>,
    older: HashMap<B256, VerifiedTransaction>,
    /// The keys of the transactions that a thread checks now.
    running: HashSet<B256>,
    younger_bytes: usize,
    limit: usize,
    limit_bytes: usize,
}

impl Remembered {
    fn new(limit: usize, limit_bytes: usize) -> Self {
        let (younger, older, running) = Default::default();
        Self { younger, older, running, younger_bytes: 0, limit, limit_bytes }
    }

    fn find(&self, key: &B256, transaction: &Transaction) -> Option<VerifiedTransaction> {
        let found = self.younger.get(key).or_else(|| self.older.get(key));
        found.filter(|found| found.transaction() == transaction).cloned()
    }

    /// Writes the verdicts of remembered transactions at their places, and returns the other transactions.
    fn answer(&self, placed: impl IntoIterator<Item = Placed>, verdicts: &mut Verdicts) -> Vec<Placed> {
        let mut unknown = Vec::new();
        for (at, transaction) in placed {
            match self.find(&key(&transaction), &transaction) {
                Some(valid) => verdicts[at] = Ok(valid),
                None => unknown.push((at, transaction)),
            }
        }
        unknown
    }

    fn insert(&mut self, key: B256, transaction: VerifiedTransaction, bytes: usize) {
        if self.younger.len() >= self.limit / 2 || self.younger_bytes + bytes > self.limit_bytes / 2 {
            self.older = std::mem::take(&mut self.younger);
            self.younger_bytes = 0;
        }
        self.younger.insert(key, transaction);
        self.younger_bytes += bytes;
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::super::tests::fixture::{CHAIN, Terms, signed};
    use super::*;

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
        let (verifier, good) = (Verifier::start(1, CHAIN).unwrap(), batch(1).remove(0));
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
        let key = |number: u64| B256::left_padding_from(&number.to_be_bytes());
        let mut remembered = Remembered::new(10, 1000);
        for number in 0..100 {
            remembered.insert(key(number), verified.clone(), 50);
            assert!(remembered.younger.len() + remembered.older.len() <= 10);
            assert!(remembered.find(&key(number), verified.transaction()).is_some());
        }
        for number in 100..200 {
            remembered.insert(key(number), verified.clone(), 250);
            assert!(remembered.younger.len() <= 2);
        }
        assert!(remembered.find(&key(0), verified.transaction()).is_none());
    }
}
