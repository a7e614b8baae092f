//! Implements Twins testing (Bano et al. 2020): one of four members runs as two processes, and every
//! two-round sequence of network partitions is tried.
//!
//! Both twins follow the protocol, but they share one key. Together they look like a member that equivocates,
//! forgets votes and votes twice. A test case consists of the twinned member, the partition of the five
//! processes in each round, and the length of the first round. That round ends while proposals, prepares or
//! commits are in flight, or after views have failed. After the two rounds the network heals, and all
//! invariants of an ordinary run must hold, including liveness.

use super::application::Chain;
use super::model::ModelChain;
use super::ordering::Simulated;
use super::{World, known_committee};
use crate::report::{Options, Report, Timing};
use crate::scheduler::Scheduler;
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::pbft::Pbft;

/// The committee size in a Twins test. One member runs as two processes with the same key, so there are five
/// processes.
const MEMBERS: usize = 4;
/// The number of ways to partition five processes into two groups.
const SPLITS: u64 = 16;
/// The possible durations of the first of a Twins test's two network partitions, in microseconds.
const FIRST_ROUND_US: [u64; 4] = [7_000, 9_000, 12_000, 1_300_000];
/// The duration of the second of a Twins test's two network partitions, in milliseconds.
const SECOND_ROUND_MS: u64 = 1_300;
/// The mean message delay, in microseconds.
const MEAN_US: u64 = 500;

/// The network partitions of one Twins test case.
#[derive(Debug, Clone, Copy)]
pub(super) struct Script {
    /// For each round, a bitmap of the processes on the first side of the partition.
    sides: [u64; 2],
    first_round_us: u64,
}

/// The total number of Twins test cases.
pub const CASES: u64 = MEMBERS as u64 * SPLITS * SPLITS * FIRST_ROUND_US.len() as u64;

/// Runs one Twins test case under PBFT.
pub fn run_case(case: u64) -> Report {
    run_case_under::<Pbft>(case)
}

/// Runs one Twins test case under BPCon.
pub fn run_bpcon_case(case: u64) -> Report {
    run_case_under::<Bpcon>(case)
}

/// Runs one Twins test case under the Byzantine-fault-tolerant protocol `P`.
pub fn run_case_under<P: Simulated>(case: u64) -> Report {
    let member = (case % MEMBERS as u64) as usize;
    let rest = case / MEMBERS as u64;
    let sides = [rest % SPLITS, rest / SPLITS % SPLITS];
    let length = (rest / SPLITS / SPLITS) as usize % FIRST_ROUND_US.len();
    let script = Script { sides, first_round_us: FIRST_ROUND_US[length] };
    let options = Options {
        nodes: Some(MEMBERS),
        byzantine: Some(0),
        timing: Some(Timing::UnknownMoment),
        only: Some(Vec::new()),
        ..Options::of(P::SUBJECT, case)
    };
    let mut world = World::<ModelChain<P>>::scripted(&options, member, script);
    world.run();
    let mut report = world.report(&options);
    report.command = format!("synod sim --ordering {} --twins --case {case}", P::NAME);
    report
}

impl<C: Chain> World<C> {
    fn scripted(options: &Options, member: usize, script: Script) -> Self {
        let mut world = Self::new(options);
        world.scheduler = Scheduler::default();
        world.processes.clear();
        world.script = Some(script);
        world.swarm = crate::Swarm::only(&[crate::Fault::Twins]);
        world.network.slow_down(MEAN_US);
        let (_, signers) = known_committee::<C::Ordering>(world.chain.genesis(), MEMBERS, 0);
        world.populate(&signers, &[member]);
        for process in &mut world.processes {
            process.sync_us = 100;
        }
        world.begin_round(0);
        world
    }

    /// Applies the network partition that the test case specifies for `round`. After the last round, restores
    /// all links.
    pub(super) fn begin_round(&mut self, round: usize) {
        let Some(script) = self.script else { return };
        let now = self.scheduler.now();
        let all = self.processes.len();
        let side = script.sides.get(round).copied();
        for from in 0..all {
            for to in 0..all {
                let is_cut = side.is_some_and(|side| side >> from & 1 != side >> to & 1);
                self.network.cut(from, to, is_cut);
            }
        }
        let next = if round == 0 { now.plus_us(script.first_round_us) } else { now.plus_ms(SECOND_ROUND_MS) };
        match side {
            Some(_) => self.scheduler.schedule(next, super::Event::Round(round + 1)),
            None => self.heal(),
        }
    }
}
