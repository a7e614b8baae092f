//! Searches for extra or misplaced blocks when a test network's gateway gives the members their blocks.
//!
//! The members follow the node's rules ([`GivenHeights`]) under the usual faults. The gateway waits until its *reader*
//! has the blocks as final, and meanwhile repeats its request and changes the reader. Each height must hold the block
//! that was given for it, or the empty payload with which a new leader fills a gap. No further block may follow.

use std::ops::RangeInclusive;

use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::committee::Payload;
use synod_consensus_core::committee::given::GivenHeights;
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::zab::Zab;
use synod_types::Height;
use synod_types::genesis::Ordering;

use super::application::Node as _;
use super::model::ModelChain;
use super::ordering::Simulated;
use super::tests::{run_without_violation_with, seeds};
use super::{EPOCH_MS, Event, World};
use crate::{Fault, Options, Report, Subject, Timing};

/// For how long faults begin and the gateway gives new blocks, in milliseconds.
const FAULTS_MS: u64 = 15_000;
/// The length of a run, in milliseconds. Every member recovers, so that a forgotten proposal can still be decided.
const END_MS: u64 = 60_000;

type Run = fn(&Options) -> Report;

/// The simulation of each ordering.
const RUNS: [(Subject, Run); 6] = [
    (Subject::EPaxos, Gateway::<EPaxos>::run),
    (Subject::FastPaxos, Gateway::<FastPaxos>::run),
    (Subject::Paxos, Gateway::<Paxos>::run),
    (Subject::Zab, Gateway::<Zab>::run),
    (Subject::Pbft, Gateway::<Pbft>::run),
    (Subject::Bpcon, Gateway::<Bpcon>::run),
];

#[test]
fn each_given_block_is_made_once_under_every_ordering() {
    for (subject, run) in RUNS {
        let range = run_without_violation_with(&options(subject), &run, seeds(4));
        assert!(range.coverage.contains_key("given block"), "{subject:?} made no block");
    }
}

#[cfg(feature = "mutants")]
#[test]
fn every_mutant_of_the_given_blocks_is_detected() {
    use crate::mutants::caught_by_simulation;
    let mutants = [
        caught_by_simulation("given-open-slots-ignored", "a block is proposed again while it is undecided"),
        caught_by_simulation("given-standby-proposes", "every EPaxos member proposes its own copy"),
    ];
    super::tests::hunt_all(&mutants, &options(Subject::EPaxos), &Gateway::<EPaxos>::run, seeds(10));
}

/// Returns the options of a test network, whose members are honest, keep their disks, and share a clock.
fn options(subject: Subject) -> Options {
    Options {
        byzantine: Some(0),
        timing: Some(Timing::UnknownMoment),
        without: vec![Fault::Wipe, Fault::Clock],
        ..Options::of(subject, 0)
    }
}

/// A simulated gateway and its network.
struct Gateway<P: Simulated> {
    world: World<ModelChain<P>>,
    reader: usize,
    /// The heights of the latest request.
    heights: RangeInclusive<Height>,
    /// The requests that are on their way: the receiver, the heights, and whether the receiver is a standby.
    requests: Vec<(usize, RangeInclusive<Height>, bool)>,
}

impl<P: Simulated> Gateway<P> {
    fn run(options: &Options) -> Report {
        let world = World::prepared(options, &|world| {
            if world.random.chance(500_000) {
                world.execution_us = world.random.below(50_000);
            }
        });
        let mut gateway = Self { world, reader: 0, heights: Height(1)..=Height(0), requests: Vec::new() };
        while gateway.world.violation.is_none()
            && gateway.now_ms() < END_MS
            && let Some(event) = gateway.world.scheduler.take()
        {
            match event {
                Event::Submit => gateway.step(),
                Event::Chaos if gateway.now_ms() < FAULTS_MS => gateway.world.inject_random_fault(),
                Event::Chaos => gateway.world.network.heal(),
                event => gateway.world.handle_scripted_event(event),
            }
        }
        gateway.check_chain();

        let command = format!(
            "SYNOD_SIM_FIRST={} SYNOD_SIM_SEEDS=1 cargo test -p synod-sim --lib each_given_block # {}",
            options.seed,
            P::SUBJECT.name()
        );
        Report { command, ..gateway.world.report(options) }
    }

    fn step(&mut self) {
        let pause_ms = self.world.random.between(5, 400);
        self.world.scheduler.schedule(self.world.scheduler.now().plus_ms(pause_ms), Event::Submit);

        let is_final = self.is_final();
        if is_final && self.now_ms() < FAULTS_MS {
            let head = self.world.processes[self.reader].node.length();
            self.heights = Height(head + 1)..=Height(head + self.world.random.between(1, 5));
            self.send_requests(true);
        } else if !is_final && self.world.random.chance(150_000) {
            // Under EPaxos, nothing can withdraw the first reader's proposal. The real gateway warns of that.
            self.send_requests(P::SUBJECT != Subject::EPaxos);
        }
        self.deliver_some_requests();
    }

    fn send_requests(&mut self, may_change_reader: bool) {
        let processes = &self.world.processes;
        if may_change_reader && self.world.random.chance(200_000) {
            let first = self.world.random.below(processes.len() as u64) as usize;
            let members = (first..processes.len()).chain(0..first);
            self.reader = members.max_by_key(|at| processes[*at].node.length()).expect("a member");
        }
        self.requests.extend((0..processes.len()).map(|at| (at, self.heights.clone(), at != self.reader)));
    }

    /// Delivers most requests. The others arrive later, and a member that is down loses its request.
    fn deliver_some_requests(&mut self) {
        let world = &mut self.world;
        let ordering = Ordering::from_name(P::SUBJECT.name()).expect("a subject is named after its ordering");
        for (at, heights, standby) in std::mem::take(&mut self.requests) {
            if world.random.chance(200_000) {
                self.requests.push((at, heights, standby));
            } else if world.processes[at].replica.is_some() {
                world.processes[at].given =
                    GivenHeights::new(ordering, heights, standby, world.scheduler.now());
                world.pool_changed(at);
                world.feed_queued_inputs();
            }
        }
    }

    fn check_chain(&mut self) {
        let longest = self.world.processes.iter().max_by_key(|process| process.node.length());
        let bodies = longest.expect("a member").node.blocks_from(1);
        let last = self.heights.end().0;
        for (body, height) in bodies.into_iter().zip(1..) {
            let given_for = Payload::new(body).ok().map(|payload| payload.time().0 - EPOCH_MS);
            if height > last || given_for.is_some_and(|given_for| given_for != height) {
                let message =
                    format!("block {height} was given for {given_for:?}; the last given height is {last}");
                return self.world.report_violation("given blocks", message);
            }
            if given_for.is_some() {
                self.world.count_coverage("given block");
            }
        }
        if !self.is_final() {
            self.world.report_violation("A6", format!("the given block {last} is not final at the reader"));
        }
    }

    /// True if the reader has the last given block, and a certificate for it.
    fn is_final(&self) -> bool {
        let reader = &self.world.processes[self.reader];
        reader.certified_height().min(reader.node.length()) >= self.heights.end().0
    }

    fn now_ms(&self) -> u64 {
        self.world.scheduler.now().0 / 1_000
    }
}
