//! Tests which algorithms are wait-free, which can block, and which are only safe, by exploring every
//! interleaving of a few processes.
//!
//! Each search prints its number of states. A process that reaches the step limit fails the test.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use synod_types::mutant;

use super::explore::{Algorithm, Explored, Waiting, World, explore, steps_under_adversarial_scheduler};
use super::memory::{Answer, Memory, Operation, Shared, Stopped};
use super::step::Step;
use super::{assignment, coin, compare_and_swap, lock, many_writers, reused, two, versioned};
use synod_consensus_core::Random;

/// No process takes more steps in a whole search.
const STEPS: usize = 30;
/// The same in a search for a mistake, which is found much earlier.
const FEW_STEPS: usize = 14;

/// As many processes as `proposals`, of which each runs the algorithm with its index and its proposal.
fn all<'a>(
    count: usize,
    run: impl Fn(&mut Step<'_>, usize, u64) -> Answer + Copy + 'a,
) -> Vec<Algorithm<'a>> {
    let one = |me: usize| -> Algorithm<'a> { Box::new(move |memory| run(memory, me, 10 + me as u64)) };
    (0..count).map(one).collect()
}

/// Every interleaving, to its end.
#[track_caller]
fn explore_all(name: &str, algorithms: &[Algorithm<'_>]) -> Explored {
    let found = explore(algorithms, STEPS);
    println!("{name}: {} states; {} steps of a process, bound {STEPS}", found.worlds.len(), found.steps());
    assert!(!found.is_cut, "{name}: a process did not end within {STEPS} steps");
    found
}

/// The same, and no two processes decide differently.
#[track_caller]
fn assert_safe(name: &str, algorithms: &[Algorithm<'_>]) -> Explored {
    let found = explore_all(name, algorithms);
    assert_eq!(found.disagreement, None, "{name}");
    found
}

/// Every process ends after at most `steps` of its own, whatever the others do, and all decide one proposal.
#[track_caller]
fn assert_wait_free(name: &str, algorithms: &[Algorithm<'_>], steps: usize) {
    let found = assert_safe(name, algorithms);
    assert_eq!(found.steps(), steps, "{name}");
    let proposals = 10..10 + algorithms.len() as u64;
    assert!(found.final_decisions().all(|decided| proposals.contains(&decided[0])), "{name}");
}

/// A schedule after which two processes decided differently, if there is one.
fn disagreement(algorithms: &[Algorithm<'_>]) -> Option<Vec<usize>> {
    explore(algorithms, FEW_STEPS).disagreement
}

/// The most steps that a process without a decision needs alone, from any of these states on; `None` if it does not end.
fn max_steps_to_decide_alone(
    found: &Explored,
    algorithms: &[Algorithm<'_>],
    time_limit: usize,
) -> Option<usize> {
    let mut most = 0;
    for world in &found.worlds {
        for who in (0..algorithms.len()).filter(|who| matches!(world.decided(*who), None | Some(0))) {
            most = most.max(world.steps_to_decide_alone(algorithms, who, time_limit)?);
        }
    }
    Some(most)
}

#[test]
fn shm_3_compare_and_swap_gives_wait_free_consensus_for_any_number_of_processes() {
    for count in 1..=4 {
        let algorithms = all(count, |memory, me, proposal| compare_and_swap::decide(memory, me, proposal));
        assert_wait_free(&format!("compare-and-swap, {count}"), &algorithms, count.min(2) + 1);
    }
}

/// SHM-2: the others wait for a holder that has stopped.
#[test]
fn shm_2_a_lock_is_safe_and_its_holders_crash_blocks_everybody() {
    let algorithms = all(3, |memory, _, proposal| lock::decide(&mut Waiting(memory), proposal));
    assert_safe("lock", &algorithms);
    let mut world = World::new(3);
    world.step(&algorithms, 0);
    assert_eq!(world.steps_to_decide_alone(&algorithms, 0, 1_000), Some(3), "the holder goes on");
    assert_eq!(world.steps_to_decide_alone(&algorithms, 1, 1_000), None, "and no other");
    let two = all(2, |memory, _, proposal| lock::decide(memory, proposal));
    assert!(mutant::with("shm-2-look-then-lock", || disagreement(&two)).is_some());
}

/// With version and value in two words, one process writes after the other has decided.
#[test]
fn a_non_atomic_versioned_register_allows_two_different_decisions() {
    let algorithms = all(2, |memory, me, proposal| versioned::torn(memory, 1 + me as u64, proposal));
    let schedule = disagreement(&algorithms).expect("two decisions");
    println!("torn: two decisions after the steps of {schedule:?}");
    assert_eq!(schedule, [0, 0, 0, 1, 1, 1, 0, 1]);
}

#[test]
fn a_versioned_register_is_safe_and_terminates_for_a_process_that_runs_alone() {
    let once = all(3, |memory, me, proposal| {
        let decided = versioned::attempt(memory, &[0], 1 + me as u16, proposal as u32)?;
        Ok(decided.unwrap_or(0).into())
    });
    let found = assert_safe("versioned", &once);

    // From each of these states on, each process decides in a few steps if no other moves.
    let again = |count: u16| {
        all(count.into(), move |memory, me, proposal| {
            versioned::decide(memory, &[0], me as u16, count, proposal as u32)
        })
    };
    let alone = max_steps_to_decide_alone(&found, &again(3), 100).expect("an end");
    println!("versioned: {alone} steps alone are enough");
    // But two that always come between each other never end.
    assert_eq!(steps_under_adversarial_scheduler(&again(2), 10_000), 10_000);
}

/// Three processes, three machines, and of each process another machine is down: a majority answers.
fn on_three_machines<'a>() -> Vec<Algorithm<'a>> {
    all(3, |memory, me, proposal| {
        let machines = [[0, 1], [1, 2], [0, 2]][me];
        let decided = versioned::attempt(memory, &machines, 1 + me as u16, proposal as u32)?;
        Ok(decided.unwrap_or(0).into())
    })
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn versioned_registers_on_a_majority_of_machines_are_safe_in_every_interleaving() {
    let algorithms = on_three_machines();
    assert_safe("three machines", &algorithms);
    for wrong in ["versioned-late-write", "versioned-own-value", "versioned-oldest-value"] {
        assert!(mutant::with(wrong, || disagreement(&algorithms)).is_some(), "{wrong} survives");
    }
}

#[test]
fn test_and_set_swap_and_fetch_and_add_solve_consensus_for_two_processes() {
    for object in [two::Object::TestAndSet, two::Object::Swap, two::Object::FetchAndAdd] {
        let algorithms = all(2, |memory, me, proposal| two::decide(memory, object, me, proposal));
        assert_wait_free(&format!("{object:?}"), &algorithms, 3);
    }
    // A third process learns who came before it, and not who was first. That no algorithm helps is Herlihy's
    // theorem on operations that overwrite each other or commute.
    let three = all(3, |memory, me, proposal| {
        memory.write(1 + me, proposal)?;
        match memory.apply(0, Operation::Swap(1 + me as u64))? {
            0 => Ok(proposal),
            before => memory.read(before as usize),
        }
    });
    assert!(disagreement(&three).is_some());
}

#[test]
fn atomic_assignment_of_n_words_solves_consensus_for_n_processes() {
    for (count, steps) in [(2, 7), (3, 14)] {
        let algorithms = all(count, |memory, me, proposal| assignment::decide(memory, me, count, proposal));
        assert_wait_free(&format!("{count}-register assignment"), &algorithms, steps);
    }
    let algorithms = all(2, |memory, me, proposal| assignment::decide(memory, me, 2, proposal));
    let torn = || std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| disagreement(&algorithms)));
    let torn = mutant::with("assignment-one-by-one", torn);
    assert!(!matches!(torn, Ok(None)), "assignment-one-by-one survives");
}

/// SHM-1, for all algorithms of so many rounds at once. Process 0 proposes 0, process 1 proposes 1; each writes all that
/// it knows and reads all that the other knows, which is the most that an algorithm can learn. A process that saw no
/// other must decide its own proposal. Two processes that end in the same run must decide the same. If a chain of such
/// pairs connects the two lonely views, no rule can decide.
fn has_indistinguishability_chain(rounds: usize, asks_who_is_first: bool) -> bool {
    let known = RefCell::new(BTreeMap::new());
    // A number for each pair of what was known and what was read.
    let view = |mine: u64, read: u64| {
        let next = 10 + known.borrow().len() as u64;
        *known.borrow_mut().entry((mine, read)).or_insert(next)
    };
    let algorithms = all(2, |memory, me, _| {
        let mut knows = 1 + me as u64;
        if asks_who_is_first {
            knows = view(knows, 3 + memory.apply(2, Operation::Swap(1))?);
        }
        for _ in 0..rounds {
            memory.write(me, knows)?;
            knows = view(knows, memory.read(1 - me)?);
        }
        Ok(knows)
    });
    let found = explore_all(&format!("{rounds} rounds of reads and writes"), &algorithms);
    let [lonely, goal] = [0, 1].map(|who| {
        let mut world = World::new(2);
        while world.decided(who).is_none() {
            world.step(&algorithms, who);
        }
        world.decided(who).expect("it ended")
    });
    let pairs: BTreeSet<Vec<u64>> = found.final_decisions().collect();
    let mut reached = BTreeSet::from([lonely]);
    loop {
        let before = reached.len();
        for pair in &pairs {
            if pair.iter().any(|view| reached.contains(view)) {
                reached.extend(pair);
            }
        }
        if reached.len() == before {
            break;
        }
    }
    reached.contains(&goal)
}

#[test]
fn shm_1_reads_and_writes_alone_cannot_solve_consensus_for_two_processes() {
    for rounds in 1..=4 {
        assert!(has_indistinguishability_chain(rounds, false), "{rounds} rounds");
        // One test-and-set more, and the chain is broken.
        assert!(!has_indistinguishability_chain(rounds, true), "{rounds} rounds");
    }
}

/// Process 0 is slow to propose in decision 0. Meanwhile process 1 ends decision 0, and proposes in decision 1.
#[test]
fn shm_4_a_reused_word_does_not_accept_a_late_proposal_for_its_previous_decision() {
    let algorithms: Vec<Algorithm<'_>> = vec![
        Box::new(|memory| reused::decide(memory, 0, 10).map(|_| 1)),
        Box::new(|memory| {
            let first = reused::decide(memory, 0, 20)?.expect("only this process opens the next");
            let next = reused::open_next(memory, 0, first)?;
            let second = reused::decide(memory, next, 21)?;
            // Process 0 proposed in decision 0. Decision 1 must not return that proposal.
            Ok(if second == Some(21) { 1 } else { 2 })
        }),
    ];
    assert_safe("reused word", &algorithms);
    assert!(mutant::with("shm-4-no-number", || disagreement(&algorithms)).is_some());
}

#[test]
fn shm_4_a_multi_writer_register_returns_the_last_write() {
    let words: [AtomicU64; 2] = Default::default();
    let last = || -> Answer<u32> {
        let mut memory = Shared(&words);
        for (writer, value) in [(0, 1), (0, 2), (1, 3)] {
            many_writers::write(&mut memory, 2, writer, value)?;
        }
        Ok(many_writers::read(&mut memory, 2)?.value)
    };
    assert_eq!(last(), Ok(3));
    words.iter().for_each(|word| word.store(0, Ordering::Relaxed));
    assert_eq!(mutant::with("shm-4-own-sequence", last), Ok(2));
}

/// While two others write, one reads twice: time does not go back.
#[test]
fn shm_4_a_reader_never_sees_an_older_value_after_a_newer_one() {
    let algorithms = all(3, |memory, me, proposal| {
        if me < 2 {
            many_writers::write(memory, 2, me, proposal as u32)?;
            return Ok(1);
        }
        let first = many_writers::read(memory, 2)?;
        Ok(if many_writers::read(memory, 2)? < first { 2 } else { 1 })
    });
    assert_safe("many writers", &algorithms);
}

#[test]
fn shm_4_exhausted_sequence_numbers_are_an_error() {
    let words: [AtomicU64; 2] = Default::default();
    let mut memory = Shared(&words);
    assert_eq!(reused::open_next(&mut memory, u32::MAX, 1), Err(Stopped::UsedUp));
    assert_eq!(mutant::with("shm-4-wraps", || reused::open_next(&mut memory, u32::MAX, 1)), Ok(0));
    words[1].store(u64::from(u32::MAX) << 32, Ordering::Relaxed);
    assert_eq!(many_writers::write(&mut memory, 2, 0, 5), Err(Stopped::UsedUp));
}

/// Processes that flip coins drawn from `seed`, and propose in turn 1 and 2.
fn racers<'a>(count: usize, seed: u64) -> Vec<Algorithm<'a>> {
    all(count, move |memory, me, _| {
        let mut random = Random::new(seed * 100 + me as u64);
        Ok(1 + u64::from(coin::decide(memory, &mut random, me, count, me % 2 == 1)?))
    })
}

/// Lets processes move at random until all have decided; whether they agree, and the steps of them all.
fn race(seed: u64, count: usize) -> (bool, usize) {
    let algorithms = racers(count, seed);
    let mut random = Random::new(seed);
    let mut world = World::new(count);
    for steps in 0..100_000 {
        let undecided: Vec<usize> = world.undecided().collect();
        let Some(who) = random.pick(&undecided) else {
            let decided: BTreeSet<Option<u64>> = (0..count).map(|who| world.decided(who)).collect();
            return (decided.len() == 1, steps);
        };
        world.step(&algorithms, *who);
    }
    panic!("seed {seed}: no decision in 100,000 steps");
}

#[test]
fn randomised_consensus_with_registers_and_a_coin_agrees_and_terminates() {
    const SEEDS: u64 = 300;
    let mut most = 0;
    for seed in 0..SEEDS {
        let (agrees, steps) = race(seed, 2 + seed as usize % 2);
        assert!(agrees, "seed {seed}");
        most = most.max(steps);
    }
    // The scheduler that keeps two versioned processes undecided fails here.
    let delays = (0..100).map(|seed| steps_under_adversarial_scheduler(&racers(2, seed), 20_000));
    let longest = delays.max().expect("some seeds");
    println!("coin: {SEEDS} seeds, {most} steps at most; against a scheduler that sees it fall, {longest}");
    assert!(longest < 20_000);
    let is_caught = mutant::with("coin-one-round-ahead", || (0..SEEDS).any(|seed| !race(seed, 2).0));
    assert!(is_caught, "coin-one-round-ahead survives");
}
