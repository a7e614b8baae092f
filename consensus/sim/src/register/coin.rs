//! Solves randomised consensus with only registers and coin flips (Aspnes and Herlihy 1990). Every process
//! decides with probability 1.
//!
//! Deterministic consensus is impossible here, because registers have consensus number 1 (SHM-1). Processes
//! race through rounds, each with a preferred value. A leading process decides once all processes that
//! disagree with it are two rounds behind. Leaders that disagree flip a shared coin: all vote at random until
//! the sum is so far from 0 that a few more votes are unlikely to change its sign. If two processes still see
//! different outcomes, another round follows.

use synod_types::mutant;

use super::memory::{Answer, Memory};
use synod_consensus_core::Random;

/// The round and preferred value that a process publishes in its register. `prefers` is `None` while the
/// process has no preference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Runner {
    round: u64,
    prefers: Option<bool>,
}

/// Runs randomised binary consensus, and returns the decided value.
///
/// # Errors
/// Fails if the process crashes.
pub fn decide(
    memory: &mut dyn Memory,
    random: &mut Random,
    me: usize,
    processes: usize,
    proposal: bool,
) -> Answer<bool> {
    let mut mine = Runner { round: 1, prefers: Some(proposal) };
    let lead = if mutant!("coin-one-round-ahead") { 1 } else { 2 };
    loop {
        memory.write(me, mine.into())?;
        let all = (0..processes).map(|process| memory.read(process).map(Runner::from));
        let all = all.collect::<Answer<Vec<Runner>>>()?;
        let first = all.iter().map(|runner| runner.round).max().unwrap_or(0);
        let agree = |runner: &Runner| runner.prefers == mine.prefers || runner.round + lead <= mine.round;
        if let Some(decided) = mine.prefers
            && mine.round == first
            && all.iter().all(agree)
        {
            return Ok(decided);
        }
        let mut leaders = all.iter().filter(|runner| runner.round == first).map(|runner| runner.prefers);
        let leading = leaders.next().flatten();
        mine = if leading.is_some() && leaders.all(|prefers| prefers == leading) {
            Runner { round: mine.round + 1, prefers: leading }
        } else if mine.prefers.is_some() {
            Runner { prefers: None, ..mine }
        } else {
            let flipped = flip(memory, random, me, processes, mine.round)?;
            Runner { round: mine.round + 1, prefers: Some(flipped) }
        };
    }
}

/// Flips the shared coin of a round, using a random walk to which all processes contribute.
fn flip(
    memory: &mut dyn Memory,
    random: &mut Random,
    me: usize,
    processes: usize,
    round: u64,
) -> Answer<bool> {
    let votes_of = |process: usize| processes * round as usize + process;
    let mut votes = 0_i64;
    loop {
        votes += if random.below(2) == 0 { 1 } else { -1 };
        memory.write(votes_of(me), votes as u64)?;
        let all = (0..processes).map(|process| memory.read(votes_of(process)).map(|votes| votes as i64));
        let sum: i64 = all.sum::<Answer<i64>>()?;
        if sum.unsigned_abs() as usize >= 3 * processes {
            return Ok(sum > 0);
        }
    }
}

impl From<u64> for Runner {
    fn from(word: u64) -> Self {
        let prefers = [None, Some(false), Some(true)][(word % 3) as usize];
        Self { round: word / 3, prefers }
    }
}

impl From<Runner> for u64 {
    fn from(runner: Runner) -> Self {
        3 * runner.round + runner.prefers.map_or(0, |prefers| 1 + Self::from(prefers))
    }
}
