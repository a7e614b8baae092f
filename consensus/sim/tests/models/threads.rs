//! Consensus between threads, on atomics with the memory model of a real machine. `loom` runs every
//! interleaving, and lets each read return every value that the memory model allows.
#![allow(clippy::print_stdout)]

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64 as Counter, Ordering};

use loom::model::Builder;
use loom::sync::Arc;
use loom::sync::atomic::AtomicU64;
use loom::thread;
use synod_sim::register::{
    Answer, Atomic, Memory, Operation, Shared, Stopped, compare_and_swap, lock, reused, two, versioned,
};
use synod_types::mutant;

/// loom's atomic word. A thread that finds another value than expected yields. Otherwise loom would try every number of
/// attempts to take a lock.
struct Word(AtomicU64);

impl Atomic for Word {
    fn load(&self, order: Ordering) -> u64 {
        self.0.load(order)
    }

    fn store(&self, value: u64, order: Ordering) {
        self.0.store(value, order);
    }

    fn swap(&self, value: u64, order: Ordering) -> u64 {
        self.0.swap(value, order)
    }

    fn fetch_add(&self, value: u64, order: Ordering) -> u64 {
        self.0.fetch_add(value, order)
    }

    fn compare_exchange(
        &self,
        expected: u64,
        new: u64,
        success: Ordering,
        failure: Ordering,
    ) -> Result<u64, u64> {
        let exchanged = self.0.compare_exchange(expected, new, success, failure);
        if exchanged.is_err() {
            thread::yield_now();
        }
        exchanged
    }
}

/// A process that crashes after `left` operations.
struct CrashingMemory<M> {
    memory: M,
    left: usize,
}

impl<M: Memory> Memory for CrashingMemory<M> {
    fn apply(&mut self, word: usize, operation: Operation) -> Answer {
        self.left = self.left.checked_sub(1).ok_or(Stopped::Crashed)?;
        self.memory.apply(word, operation)
    }
}

/// The code of a thread, which gets the thread's number from 0 on.
type Algorithm = fn(&mut dyn Memory, usize) -> Answer;

/// Runs one thread for each entry of `lives`, in every interleaving. The entry is the number of operations
/// after which the thread crashes. `judge` checks the answers of each run.
fn run(name: &str, algorithm: Algorithm, lives: &'static [usize], judge: fn(&[Answer])) {
    let runs = std::sync::Arc::new(Counter::new(0));
    let counted = runs.clone();
    // The only bound is the number of switches in one run. loom panics when a run reaches it.
    let mut builder = Builder::new();
    let switches = builder.max_branches;
    builder.max_permutations = None;
    builder.max_duration = None;
    builder.preemption_bound = None;
    builder.check(move || {
        counted.fetch_add(1, Ordering::Relaxed);
        let words: Arc<Vec<Word>> = Arc::new((0..4).map(|_| Word(AtomicU64::new(0))).collect());
        let threads = lives.iter().enumerate().map(|(me, left)| {
            let words = words.clone();
            thread::spawn(move || algorithm(&mut CrashingMemory { memory: Shared(&words), left: *left }, me))
        });
        let threads: Vec<_> = threads.collect();
        let answers: Vec<Answer> = threads.into_iter().map(|thread| thread.join().unwrap()).collect();
        judge(&answers);
    });
    println!("{name}: {} interleavings; switches in each below {switches}", runs.load(Ordering::Relaxed));
}

/// All threads that decided have decided the same proposal.
fn assert_agreement(answers: &[Answer]) {
    let decided: BTreeSet<u64> = answers.iter().filter_map(|answer| answer.ok()).collect();
    assert!(decided.len() <= 1, "two decisions: {answers:?}");
    assert!(decided.iter().all(|value| (10..10 + answers.len() as u64).contains(value)), "{answers:?}");
}

/// The threads agree, and the last one, which never crashes, has decided.
fn assert_agreement_and_termination(answers: &[Answer]) {
    assert_agreement(answers);
    assert!(answers.last().unwrap().is_ok(), "no decision: {answers:?}");
}

/// Whether a run goes wrong under a mutant.
fn fails_under_mutant(id: &str, body: impl FnOnce()) -> bool {
    mutant::with(id, || catch_unwind(AssertUnwindSafe(body))).is_err()
}

fn decide_by_compare_and_swap(memory: &mut dyn Memory, me: usize) -> Answer {
    compare_and_swap::decide(memory, me, 10 + me as u64)
}

#[test]
fn shm_3_compare_and_swap_consensus_tolerates_crashes_and_fails_with_relaxed_ordering() {
    // Three operations are enough for each thread in every interleaving: the algorithm is wait-free.
    run("compare-and-swap", decide_by_compare_and_swap, &[3, 3], assert_agreement_and_termination);
    run(
        "compare-and-swap, three threads",
        decide_by_compare_and_swap,
        &[3, 3, 3],
        assert_agreement_and_termination,
    );
    for crash in 0..3 {
        let lives: &'static [usize] = [&[0, 3], &[1, 3], &[2, 3]][crash];
        run(
            "compare-and-swap with a crash",
            decide_by_compare_and_swap,
            lives,
            assert_agreement_and_termination,
        );
    }
    assert!(fails_under_mutant("shm-3-relaxed", || run(
        "relaxed",
        decide_by_compare_and_swap,
        &[3, 3],
        assert_agreement_and_termination
    )));
}

#[test]
fn two_threads_decide_by_test_and_set() {
    let algorithm: Algorithm = |memory, me| two::decide(memory, two::Object::TestAndSet, me, 10 + me as u64);
    run("test-and-set", algorithm, &[3, 3], assert_agreement_and_termination);
    assert!(fails_under_mutant("shm-3-relaxed", || run(
        "relaxed",
        algorithm,
        &[3, 3],
        assert_agreement_and_termination
    )));
}

fn decide_by_lock(memory: &mut dyn Memory, me: usize) -> Answer {
    lock::decide(memory, 10 + me as u64)
}

/// SHM-2. The first thread takes the lock, looks, writes, and never gives the lock back.
#[test]
fn shm_2_lock_based_consensus_is_safe_but_blocks_if_the_holder_crashes() {
    run("lock", decide_by_lock, &[usize::MAX, usize::MAX], assert_agreement_and_termination);
    run("lock, the holder crashes", decide_by_lock, &[2, 8], |answers| {
        assert_agreement(answers);
        assert_eq!(answers[0], Err(Stopped::Crashed));
    });
    let blocked = catch_unwind(|| run("lock", decide_by_lock, &[2, 8], assert_agreement_and_termination));
    assert!(blocked.is_err(), "the other thread waits for ever");
    assert!(fails_under_mutant("shm-2-look-then-lock", || run(
        "lock",
        decide_by_lock,
        &[9, 9],
        assert_agreement
    )));
}

#[test]
fn a_versioned_register_is_safe_if_a_thread_crashes() {
    let algorithm: Algorithm = |memory, me| {
        let decided = versioned::attempt(memory, &[0], 1 + me as u16, 10 + me as u32)?;
        decided.map(u64::from).ok_or(Stopped::Crashed)
    };
    run("versioned", algorithm, &[20, 20], assert_agreement);
    run("versioned with a crash", algorithm, &[3, 20], assert_agreement);
    assert!(fails_under_mutant("versioned-late-write", || run(
        "versioned",
        algorithm,
        &[20, 20],
        assert_agreement
    )));
}

/// ABA: thread 0 is slow to propose in decision 0, and thread 1 opens the same word for decision 1 meanwhile.
#[test]
fn shm_4_a_reused_atomic_word_has_no_aba_problem() {
    let algorithm: Algorithm = |memory, me| {
        if me == 0 {
            reused::decide(memory, 0, 5)?;
            return Ok(10);
        }
        let first = reused::decide(memory, 0, 6)?.unwrap();
        let next = reused::open_next(memory, 0, first)?;
        let second = reused::decide(memory, next, 10)?.unwrap();
        Ok(second.into())
    };
    run("reused word", algorithm, &[9, 9], assert_agreement_and_termination);
    assert!(fails_under_mutant("shm-4-no-number", || run(
        "reused word",
        algorithm,
        &[9, 9],
        assert_agreement_and_termination
    )));
}
