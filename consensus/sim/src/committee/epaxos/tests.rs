//! Whole runs of committees under EPaxos. SYNOD_SIM_SEEDS sets the size of the searches.
use std::sync::Arc;

use alloy_primitives::{Address, B256};
use synod_types::{Epoch, PublicKey};

use super::super::application::{Chain, Node as _};
use super::super::ledger::{ModelValidity, Transfer};
use super::super::model::{ModelChain, ModelNode};
use super::super::tests::seeds;
use super::super::{World, run_on};
use super::*;
use crate::{Options, RangeReport, Report, Timing, run_range};
use synod_consensus_core::committee::{Footprint, InvalidPayload, Payload, Validity};
use synod_consensus_core::epaxos::Record;
use synod_consensus_core::protocol::{Input, Peer};
use synod_consensus_core::random::Random;
use synod_consensus_core::time::Time;

/// The model's chain with artificial interference: two payloads interfere with a probability of one in `OF`,
/// whatever their transfers are. With 0, none interfere.
struct Meeting<const OF: u64>(ModelChain<EPaxos>);

#[derive(Debug)]
struct OneOf(u64);

impl Validity for OneOf {
    fn check(&self, payload: &Payload) -> Result<(), InvalidPayload> {
        ModelValidity.check(payload)
    }

    fn footprint(&self, payload: &Payload) -> Footprint {
        let drawn = payload.digest().0.first_chunk::<8>().map(|bytes| u64::from_be_bytes(*bytes));
        let account = drawn.unwrap_or_default().checked_rem(self.0);
        let pays = account.map(|account| Address::left_padding_from(&account.to_be_bytes()));
        Footprint { pays: pays.into_iter().collect(), ..Footprint::default() }
    }
}

impl<const OF: u64> Chain for Meeting<OF> {
    type Node = ModelNode<Record>;
    type Ordering = EPaxos;
    type Transaction = Transfer;
    const TRANSACTION_BYTES: usize = ModelChain::<EPaxos>::TRANSACTION_BYTES;

    fn begin(members: &[PublicKey]) -> Self {
        Self(ModelChain::begin(members))
    }

    fn genesis(&self) -> B256 {
        self.0.genesis()
    }

    fn validity(&self) -> Arc<dyn Validity> {
        Arc::new(OneOf(OF))
    }

    fn open(&self, seed: u64) -> Self::Node {
        self.0.open(seed)
    }

    fn generate_transaction(
        &mut self,
        running: &[&Self::Node],
        now: Time,
        random: &mut Random,
    ) -> Option<Transfer> {
        self.0.generate_transaction(running, now, random)
    }

    fn rejoin(&mut self, member: MemberIndex, epoch: Epoch, incarnation: u32) -> Option<Transfer> {
        self.0.rejoin(member, epoch, incarnation)
    }

    fn double(payload: &Payload) -> Payload {
        ModelChain::<EPaxos>::double(payload)
    }
}

fn assert_no_violation(name: &str, range: &RangeReport) {
    println!(
        "{name}: {} runs, {} events, {} short; {:?}",
        range.runs, range.events, range.short_runs, range.coverage
    );
    let failed = range.violations.iter().map(|report| {
        let Report { options, violation, faults, nodes, .. } = report;
        format!("seed {} n = {nodes}: {violation:?} {faults:?} {:?}", options.seed, options.timing)
    });
    let failed: Vec<String> = failed.collect();
    assert!(failed.is_empty(), "{}\n{} failed", failed.join("\n"), failed.len());
}

fn search(nodes: Option<usize>, count: u64, run: &dyn Fn(&Options) -> Report) -> RangeReport {
    let tried = synod_hostile::seed_range(count);
    let mut range = RangeReport::starting_at(tried.start);
    let options = Options { nodes, ..Options::of(Subject::EPaxos, 0) };
    run_range(&mut range, &options, run, tried.end, 1, |_| true);
    range
}

#[test]
fn a1_to_a15_hold_under_epaxos_over_some_seeds() {
    for nodes in [3, 4, 5] {
        let range = search(Some(nodes), seeds(12), &run_on::<ModelChain<EPaxos>>);
        assert_no_violation(&format!("n = {nodes}"), &range);
        for name in ["view change", "healed", "crash", "partition", "blocks fetched"] {
            assert!(range.coverage.contains_key(name), "{name} never happened: {:?}", range.coverage);
        }
    }
}

/// A run in which members are often told that a connection broke, whether or not it did. All are told of good
/// connections once the network is healed.
fn run_with_broken_links(options: &Options) -> Report {
    let mut world = World::<ModelChain<EPaxos>>::new(options);
    let mut random = Random::new(options.seed);
    let mut is_healed = false;
    while !world.is_finished()
        && let Some(event) = world.scheduler.take()
    {
        world.handle(event);
        let members = world.committee.len();
        if world.healed_at.is_some() && !std::mem::replace(&mut is_healed, world.healed_at.is_some()) {
            (0..members * members).for_each(|pair| world.connect(pair / members, pair % members));
        }
        if !is_healed && random.chance(5_000) {
            let [at, other] = [0; 2].map(|_| random.below(members as u64) as usize);
            if random.chance(500_000) {
                world.connect(at, other);
            } else if at != other {
                world.feed(at, Input::Disconnected(Peer(other as u64)));
            }
        }
    }
    world.report(options)
}

/// The simulator's network never reports a broken connection by itself.
#[test]
fn a1_to_a15_hold_under_epaxos_when_connections_break() {
    assert_no_violation("n = 3", &search(Some(3), seeds(12), &run_with_broken_links));
    assert_no_violation("n = 5", &search(Some(5), seeds(6), &run_with_broken_links));
}

/// EPX-35: members agree on all blocks at every rate of interference. The rates here are independent of the
/// real transfers. So agreement holds even if the footprint function is wrong.
#[test]
fn epx_35_members_agree_on_blocks_at_every_conflict_rate_even_with_wrong_footprints() {
    assert_no_violation("0", &search(None, seeds(6), &run_on::<Meeting<0>>));
    assert_no_violation("1 of 50", &search(None, seeds(6), &run_on::<Meeting<50>>));
    assert_no_violation("1 of 3", &search(None, seeds(6), &run_on::<Meeting<3>>));
    assert_no_violation("all", &search(None, seeds(6), &run_on::<Meeting<1>>));
}

/// Runs without faults for 200 blocks. Returns the percentage of payloads that committed after one exchange.
fn fast_path_percentage<C: Chain<Ordering = EPaxos>>(nodes: usize) -> u64 {
    let options = Options {
        nodes: Some(nodes),
        timing: Some(Timing::Synchronous),
        only: Some(Vec::new()),
        blocks: u64::MAX,
        ..Options::of(Subject::EPaxos, 1)
    };
    let mut world = World::<C>::new(&options);
    while world.violation.is_none()
        && world.processes[0].node.length() < 200
        && let Some(event) = world.scheduler.take()
    {
        world.handle(event);
    }
    assert_eq!(world.violation, None);
    let machines = world.processes.iter().filter_map(|process| process.replica.as_ref());
    let sums = machines
        .map(|replica| replica.protocol().exchanges())
        .fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
    let share = 100 * sums.0 / (sums.0 + sums.1).max(1);
    println!("n = {nodes}: {} of {} after one exchange ({share} %)", sums.0, sums.0 + sums.1);
    share
}

#[test]
fn epx_6_without_conflicts_nearly_all_instances_commit_on_the_fast_path() {
    for nodes in [3, 5] {
        let apart = fast_path_percentage::<Meeting<0>>(nodes);
        assert!(apart >= 95 && fast_path_percentage::<Meeting<1>>(nodes) < apart);
    }
}

#[test]
fn a11_the_same_seed_gives_the_same_run_under_epaxos() {
    let run = |seed| run_on::<ModelChain<EPaxos>>(&Options::of(Subject::EPaxos, seed));
    assert_eq!(run(1), run(1));
    assert_ne!(run(1).trace_hash, run(2).trace_hash);
}

/// Every deliberate bug in EPaxos is caught.
#[cfg(feature = "mutants")]
#[test]
fn every_epaxos_mutant_is_detected() {
    let run = run_on::<ModelChain<EPaxos>>;
    let budget = seeds(60);
    super::super::tests::hunt_all(mutants::MUTANTS, &Options::of(Subject::EPaxos, 0), &run, budget);
}

/// In these runs a member lags by more than its window, and the others need it for a quorum.
#[test]
fn a6_the_chain_progresses_when_a_quorum_needs_a_member_that_lags_beyond_its_window() {
    for (nodes, seed) in [(3, 854), (3, 1882), (4, 1239)] {
        let report = crate::run(&Options { nodes: Some(nodes), ..Options::of(Subject::EPaxos, seed) });
        assert!(report.violation.is_none(), "{report:?}");
    }
}
