//! Simulates a committee network: members, some of which may be Byzantine, clients, and an observer that
//! checks invariants. Each protocol has a directory with its own checks ([`ordering`]).
//!
//! The replicas and their signatures are the production code. They run on a model of the node ([`model`]), or
//! on the real ledger and logs that the `testnet` crate provides ([`application`]).
//!
//! A run has three phases. First, all faults that the seed selects may occur. Then a random quorum of honest
//! members is healed, and the other honest members lose power or stay partitioned. Finally, every transaction must
//! be executed and final within the liveness bound of A6, (f+1)·T_cap + 8Δ. If more members are Byzantine than the
//! committee tolerates, the members may disagree, but the auditor must then identify f + 1 Byzantine members.

pub mod application;
mod bpcon;
mod chaos;
mod clocks;
mod drive;
mod epaxos;
mod epochs;
mod fast_paxos;
pub mod figures;
#[cfg(test)]
mod given_blocks;
mod ledger;
mod limits;
mod model;
pub mod models;
mod observer;
pub mod ordering;
pub(crate) mod paxos;
pub(crate) mod pbft;
mod process;
mod reference_ledger;
pub mod regions;
mod round_trips;
mod strategy;
#[cfg(feature = "mutants")]
pub mod stress;
mod switching;
mod sync;
pub mod twins;
pub mod view_based;
pub(crate) mod zab;

#[cfg(feature = "mutants")]
pub use bpcon::mutants as bpcon_mutants;
#[cfg(feature = "mutants")]
pub use epaxos::mutants as epaxos_mutants;
#[cfg(feature = "mutants")]
pub use fast_paxos::mutants as fast_paxos_mutants;
#[cfg(feature = "mutants")]
pub use paxos::mutants as paxos_mutants;
#[cfg(feature = "mutants")]
pub use pbft::mutants;
#[cfg(feature = "mutants")]
pub use switching::mutants as switching_mutants;
#[cfg(feature = "mutants")]
pub use zab::mutants as zab_mutants;

use std::cell::{OnceCell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use alloy_primitives::{B256, Bytes};
use synod_types::{Epoch, Height, SecretKey};

use self::application::{Chain, Node};
use self::clocks::ClockHistory;
use self::figures::Meter;
use self::model::ModelChain;
use self::models::CellConditions;
use self::models::flp::Delayed;
use self::observer::Observer;
use self::ordering::{Lies, Simulated};
use self::process::Process;
use self::twins::Script;
use super::adjust_options::{Ending, scale_limit_to_blocks};
use super::network::Network;
use super::report::{Options, Report, Subject, Timing, Violation, with_owned_names};
use super::scheduler::Scheduler;
use super::swarm::{FAULT_PPM, Fault, Swarm};
use super::trace::Trace;
use synod_consensus_core::agreement::Agreement;
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::committee::{
    Committee, CommitteeProtocol as _, Config, EpochRecord, FaultModel, Limits, Member, MemberIndex, Signer,
};
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::protocol::{Input, Peer, Protocol, Verified};
use synod_consensus_core::random::Random;
use synod_consensus_core::time::Time;
use synod_consensus_core::zab::Zab;

/// The Unix time in milliseconds at which every simulation starts.
const EPOCH_MS: u64 = 1_700_000_000_000;
/// The base timeout of the simulated members, which equals the default of every protocol.
const BASE_TIMEOUT_MS: u64 = 400;
/// The longest message delay once fault injection has ended, in milliseconds. It is sixteen times the mean
/// delay.
const DELTA_MS: u64 = 320;
/// The cap on the members' timeouts after back-off, in milliseconds.
const TIMEOUT_CAP_MS: u64 = 3_200;
/// The maximum duration of a run's fault-injection phase, in milliseconds.
const SAFETY_MS: u64 = 90_000;
/// The number of events after which a simulation is aborted as stuck, on the assumption that the members are
/// exchanging messages without making progress.
const EVENTS: u64 = 3_000_000;
/// The interval between the simulator's periodic invariant checks, in milliseconds.
const AUDIT_MS: u64 = 100;
/// How long a simulation continues after a safety violation, in milliseconds, so that it can collect evidence
/// against the Byzantine members.
const EVIDENCE_MS: u64 = 10_000;
/// How long simulated clients keep submitting transactions after fault injection has ended, in milliseconds.
const AFTER_MS: u64 = 2_000;

/// The message type of a chain's consensus protocol.
type MessageOf<C> = <<C as Chain>::Ordering as Protocol>::Message;
/// The type with which a chain's consensus protocol reports peer misbehaviour.
type FaultOf<C> = <<C as Chain>::Ordering as Protocol>::Fault;

/// A message on the network.
#[derive(Debug)]
enum Packet<P: Protocol> {
    Protocol(P::Message),
    AskBlocks {
        from: Height,
    },
    Blocks {
        from: Height,
        bodies: Vec<Bytes>,
    },
    /// An empty packet that only announces the sender's committee epoch. The epoch itself is in the enclosing
    /// `Envelope`.
    Where,
}

/// A packet on the simulated network, with its sender and epoch. It caches the result of verification, so
/// that a broadcast is verified once for all receivers.
struct Envelope<P: Protocol> {
    from: Peer,
    /// The packet's epoch. Protocol messages count only in this epoch.
    epoch: Epoch,
    packet: Packet<P>,
    verdict: OnceCell<Result<Verified<P::Message>, P::Fault>>,
}

/// An event of the simulation.
enum Event<T, P: Protocol> {
    Deliver { from: u8, to: u8, envelope: Rc<Envelope<P>> },
    Wake { process: u8, run: u32 },
    JournalSynced { process: u8, run: u32 },
    BlocksSynced { process: u8, run: u32 },
    Installed { process: u8, run: u32 },
    Assemble { process: u8, run: u32, height: Height, max_bytes: usize, max_transactions: usize },
    AskNext { process: u8, run: u32 },
    Restart { process: u8 },
    Rejoin { process: u8 },
    Submit,
    Arrive { process: u8, transaction: T },
    Chaos,
    Heal(Vec<(usize, usize)>),
    Strategies,
    Held { from: u8, to: u8, message: Rc<P::Message> },
    Audit,
    Round(usize),
    RoundTripProbe,
    Urged { from: u8, to: u8, member: MemberIndex, transaction: T },
}

/// The complete state of one simulation run.
struct World<C: Chain> {
    chain: C,
    seed: u64,
    /// The first epoch's committee. Later committees may omit its last members, readmit members, or use
    /// another protocol.
    committee: Committee,
    /// The later epochs' committees.
    committees: RefCell<Vec<Committee>>,
    /// The newest epoch that an honest member's chain has reached, and each member's incarnation (rejoin
    /// count) in that epoch.
    newest: (Epoch, Vec<u32>),
    /// The size limits and timeouts that all members use.
    limits: Limits,
    random: Random,
    swarm: Swarm,
    timing: Timing,
    scheduler: Scheduler<Event<C::Transaction, C::Ordering>>,
    network: Network,
    trace: Trace,
    /// The simulated processes, where process i runs member i. A twin (a second process with a member's key)
    /// comes last.
    processes: Vec<Process<C::Node, C::Ordering>>,
    /// In a Twins test, the member that runs as two processes with the same key. The two bitmaps list the
    /// processes that the original and the copy can reach.
    twins: Option<(usize, [u64; 2])>,
    inputs: VecDeque<(usize, Input<C::Ordering>)>,
    observer: Observer,
    clocks: ClockHistory,
    /// The protocol-specific invariant checker of each epoch.
    judges: BTreeMap<Epoch, <C::Ordering as Simulated>::Judge>,
    coverage: BTreeMap<&'static str, u64>,
    violation: Option<Violation>,
    submitted: BTreeMap<C::Transaction, Time>,
    healed_at: Option<Time>,
    healed_height: Option<u64>,
    ending: Ending,
    /// When a process last began a new epoch.
    entered_at: Time,
    /// The end of the network partition with which the simulator isolates the leader to force a leader
    /// change.
    isolated_until: Time,
    /// The honest members that keep running after fault injection ends, and that must then make progress.
    core: Vec<usize>,
    /// The one-way links that stay cut after healing, because a minority stays partitioned.
    lasting_cuts: Vec<(usize, usize)>,
    wiped: Option<usize>,
    is_over: bool,
    target_blocks: u64,
    /// How long a ledger takes for each block, apart from its sync, in microseconds.
    execution_us: u64,
    /// Scripted network partitions, which replace the random partitions.
    script: Option<Script>,
    /// Counts the messages, if this run measures them.
    meter: Option<Meter>,
    /// Extra conditions, such as permanent crashes, if this simulation tests one case of the table that
    /// `synod sim table` prints.
    table_cell: Option<CellConditions>,
    /// The messages that an adversarial scheduler holds back to prevent any decision, as in the FLP
    /// impossibility proof ([`models::flp`]).
    delayed: Option<Delayed<C::Ordering>>,
}

/// Runs the simulation for one seed, using the model ledger.
pub fn run(options: &Options) -> Report {
    match options.subject {
        Subject::Paxos => run_under::<Paxos>(options),
        Subject::Zab => run_under::<Zab>(options),
        Subject::FastPaxos => run_under::<FastPaxos>(options),
        Subject::Bpcon => run_under::<Bpcon>(options),
        Subject::EPaxos => run_under::<EPaxos>(options),
        Subject::Switching => run_under::<Agreement>(options),
        Subject::Pbft | Subject::Pow => run_under::<Pbft>(options),
    }
}

/// Runs the simulation of protocol `P` for one seed, using a simplified in-memory ledger. Unlike `run`, this
/// also works for protocols that `synod sim` does not list.
pub fn run_under<P: Simulated>(options: &Options) -> Report {
    run_on::<ModelChain<P>>(options)
}

/// Runs the simulation for one seed, using the node implementation of `C`.
pub fn run_on<C: Chain>(options: &Options) -> Report {
    let mut world = World::<C>::with_varied_limits(options);
    world.run_to_end();
    world.report(options)
}

/// Returns the fixed secret keys that the members use in every run.
pub fn known_keys(members: usize) -> Vec<SecretKey> {
    (0..members).map(|index| SecretKey::from_seed(&[index as u8 + 1; 32])).collect()
}

/// Creates a committee of size `members` from the simulator's fixed keys, and returns it with its signers.
pub(super) fn known_committee<P: Simulated>(
    genesis: B256,
    members: usize,
    seed: u64,
) -> (Committee, Vec<Signer>) {
    let (ordering, model) = P::in_epoch(seed, Epoch(0));
    known_committee_with_model(genesis, members, ordering, model)
}

/// Like [`known_committee`], but with the quorums of any fault model.
pub(super) fn known_committee_with_model(
    genesis: B256,
    members: usize,
    ordering: &str,
    model: FaultModel,
) -> (Committee, Vec<Signer>) {
    let keys = known_keys(members);
    let record = EpochRecord {
        epoch: Epoch(0),
        ordering: ordering.to_owned(),
        model,
        base: Height(0),
        members: keys
            .iter()
            .zip(0..)
            .map(|(key, index): (_, u8)| Member::new(index.to_string(), key.public()))
            .collect(),
    };
    let committee = Committee::new(genesis, record).expect("a few distinct keys");
    let signers = keys.into_iter().filter_map(|key| Signer::new(&committee, key)).collect();
    (committee, signers)
}

impl<C: Chain> World<C> {
    /// Creates a run with fixed limits, for measurements and scripted scenarios.
    fn new(options: &Options) -> Self {
        Self::prepared(options, &|_| {})
    }

    /// Creates a run of the random search, whose seed also selects the members' limits.
    fn with_varied_limits(options: &Options) -> Self {
        Self::prepared(options, &|world| {
            if world.random.chance(FAULT_PPM) && options.only.is_none() && options.allows(Fault::FailedFetch)
            {
                world.swarm.add(Fault::FailedFetch);
            }
            limits::vary(&mut world.limits, C::TRANSACTION_BYTES, &mut world.random);
            if world.swarm.has(Fault::Capacity) {
                limits::bound_send_queues(&mut world.network, C::TRANSACTION_BYTES, &mut world.random);
            }
        })
    }

    /// Creates a run, and calls `prepare` before the members start.
    fn prepared(options: &Options, prepare: &dyn Fn(&mut Self)) -> Self {
        let mut random = Random::new(options.seed);
        let is_lying = C::Ordering::MODEL == FaultModel::Byzantine;
        let (sizes, least): (&[usize], _) =
            if is_lying { (&[4, 4, 4, 5, 6, 7], 4) } else { (&[3, 3, 3, 5, 4, 7], 1) };
        let drawn = *random.pick(sizes).expect("not empty");
        // Any four of five nodes contain a quorum of each committee that `switching` makes.
        let count = if C::Ordering::SWITCHES { 5 } else { options.nodes.unwrap_or(drawn).clamp(least, 32) };
        let timing = *random.pick(Timing::ALL).expect("not empty");
        let is_too_good =
            timing == Timing::Synchronous && options.requests_fault_kind(Fault::breaks_synchrony);
        let timing = options.timing.unwrap_or(if is_too_good { Timing::UnknownMoment } else { timing });
        let can_happen = if is_lying { Fault::is_of_committees } else { Fault::is_of_crashes };
        let drawn = Swarm::draw(&mut random, &options.without, can_happen);
        let swarm = options
            .faults_to_inject(drawn)
            .filter(|fault| timing != Timing::Synchronous || !fault.breaks_synchrony());
        let keys: Vec<_> = known_keys(count).iter().map(SecretKey::public).collect();
        let chain = C::begin(&keys);
        let (committee, signers) = known_committee::<C::Ordering>(chain.genesis(), count, options.seed);
        let liars = random.between(0, committee.faults() as u64) as usize;
        let liars = match options.only {
            Some(_) if options.requests_fault_kind(Fault::is_lie) => liars.max(1),
            Some(_) => 0,
            None => liars,
        };
        let liars = options.byzantine.unwrap_or(if is_lying { liars } else { 0 }).min(count);
        let network = Network::new(count + 1, &swarm, &mut random);
        let mut world = Self {
            limits: limits::fixed(timing, C::TRANSACTION_BYTES),
            chain,
            seed: options.seed,
            observer: Observer::default(),
            clocks: ClockHistory::default(),
            judges: BTreeMap::new(),
            committee,
            committees: RefCell::default(),
            newest: (Epoch(0), vec![0; count]),
            swarm,
            timing,
            scheduler: Scheduler::default(),
            network,
            trace: Trace::new(options.trace),
            processes: Vec::new(),
            twins: None,
            inputs: VecDeque::new(),
            coverage: BTreeMap::new(),
            violation: None,
            submitted: BTreeMap::new(),
            healed_at: None,
            healed_height: None,
            ending: options.allowed_closing_faults(),
            entered_at: Time(0),
            isolated_until: Time(0),
            core: Vec::new(),
            lasting_cuts: Vec::new(),
            wiped: None,
            is_over: false,
            target_blocks: options.blocks.max(1),
            execution_us: 0,
            script: None,
            meter: None,
            table_cell: None,
            delayed: None,
            random,
        };
        let mut order: Vec<usize> = (0..signers.len()).collect();
        for at in (1..order.len()).rev() {
            order.swap(at, world.random.below(at as u64 + 1) as usize);
        }
        prepare(&mut world);
        world.populate(&signers, &order[..liars]);
        world
    }

    fn populate(&mut self, signers: &[Signer], lying: &[usize]) {
        let slow = self.swarm.has(Fault::SlowDisk);
        for (index, signer) in signers.iter().enumerate() {
            let liar = lying.contains(&index).then(|| self.liar(signer, &self.swarm));
            let sync_us =
                if slow { self.random.between(5_000, 300_000) } else { self.random.between(100, 4_000) };
            let node = self.chain.open(self.seed << 8 | index as u64);
            let committee = self.committee.clone();
            self.processes.push(Process::new(signer.clone(), committee, liar, node, sync_us));
        }
        if let Some(first) = lying.first().copied()
            && self.swarm.has(Fault::Twins)
        {
            // Each copy follows the protocol, but together they contradict each other.
            for twin in [first, self.processes.len()] {
                let signer = signers[first].clone();
                let honest = Some(self.liar(&signer, &Swarm::only(&[])));
                let node = self.chain.open(self.seed << 8 | twin as u64);
                let process = Process::new(signer, self.committee.clone(), honest, node, 1_000);
                if twin == first { self.processes[first] = process } else { self.processes.push(process) }
            }
            self.twins = Some((first, [u64::MAX; 2]));
        }
        for (at, process) in self.processes.iter().enumerate().filter(|(_, process)| !process.is_honest()) {
            let twin = format!("is a second copy of {}, with the same key", process.member);
            self.trace.mark_byzantine(
                Time(0),
                at,
                if at < signers.len() { "is a liar; a star marks it" } else { &twin },
            );
        }
        for index in 0..self.processes.len() {
            self.randomize_clock(index);
            self.start(index);
        }
        let now = self.scheduler.now();
        self.scheduler.schedule(now.plus_ms(AUDIT_MS), Event::Audit);
        self.scheduler.schedule(now.plus_ms(500), Event::Chaos);
        self.scheduler.schedule(now, Event::Strategies);
        self.scheduler.schedule(now, Event::RoundTripProbe);
        self.scheduler.schedule(now.plus_ms(5), Event::Submit);
    }

    fn liar(&self, signer: &Signer, swarm: &Swarm) -> <C::Ordering as Simulated>::Liar {
        Lies::new(signer.clone(), self.committee.clone(), swarm, C::double)
    }

    fn config(&self, process: usize) -> <C::Ordering as Protocol>::Config {
        let process = &self.processes[process];
        let committee = process.committee.clone();
        let signer = process.signer.clone();
        let validity = self.chain.validity();
        let limits = self.limits.clone();
        C::Ordering::configure(Config { committee, signer, validity, limits, horizon: Default::default() })
    }

    /// Runs to the end. A panic counts as a violation (A8).
    fn run_to_end(&mut self) {
        let panicked = catch_unwind(AssertUnwindSafe(|| self.run())).err();
        if let Some(cause) = panicked {
            let text = cause.downcast_ref::<String>().cloned();
            let text = text.or_else(|| cause.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            self.report_violation("A8", format!("panic: {}", text.unwrap_or_default()));
        }
    }

    fn run(&mut self) {
        let most = scale_limit_to_blocks(EVENTS, self.target_blocks);
        while !self.is_finished()
            && let Some(event) = self.scheduler.take()
        {
            if self.trace.events() > most {
                return self.report_violation("A6", format!("{most} events and no end"));
            }
            self.handle(event);
        }
    }

    /// True if the run is over. With more Byzantine members than the committee tolerates, the run continues
    /// for a while after a violation, to collect evidence.
    fn is_finished(&self) -> bool {
        let broken_ms = self.violation.as_ref().map(|violation| violation.at_ms);
        let wait_ms = if self.exceeds_fault_tolerance() { EVIDENCE_MS } else { 0 };
        self.is_over || broken_ms.is_some_and(|at_ms| self.scheduler.now().0 / 1000 >= at_ms + wait_ms)
    }

    fn handle(&mut self, event: Event<C::Transaction, C::Ordering>) {
        match event {
            Event::Deliver { from, to, envelope } => self.deliver(from, to, &envelope),
            Event::Wake { process, run } => self.wake(process, run),
            Event::JournalSynced { process, run } => self.journal_synced(process, run),
            Event::BlocksSynced { process, run } => self.blocks_synced(process, run),
            Event::Installed { process, run } => self.complete_block_fetch(process.into(), run),
            Event::Assemble { process, run, height, max_bytes, max_transactions } => {
                if self.processes[usize::from(process)].run == run {
                    self.assemble_payload(process.into(), height, max_bytes, max_transactions);
                }
            }
            Event::AskNext { process, run } => {
                if self.processes[usize::from(process)].run == run {
                    self.request_blocks_from_next_member(process.into());
                }
            }
            Event::Restart { process } => self.restart(process.into()),
            Event::Rejoin { process } => self.request_rejoin(process.into()),
            Event::Submit => self.submit_client_transactions(),
            Event::Arrive { process, transaction } => self.receive_transaction(process.into(), &transaction),
            Event::Chaos => self.inject_random_fault(),
            Event::Heal(directions) => self.reconnect(&directions),
            Event::Strategies => self.change_strategies(),
            Event::Held { from, to, message } => {
                self.post(from.into(), to.into(), Packet::Protocol(MessageOf::<C>::clone(&message)));
            }
            Event::Audit => self.audit(),
            Event::Round(round) => self.begin_round(round),
            Event::RoundTripProbe => self.probe_round_trips(),
            Event::Urged { from, to, member, transaction } => {
                self.receive_overdue_transaction(from, to, member, &transaction);
            }
        }
    }

    /// Handles a simulation event, but skips the default client traffic, fault injection and periodic checks.
    /// Used by scenarios that script these themselves.
    fn handle_scripted_event(&mut self, event: Event<C::Transaction, C::Ordering>) {
        if !matches!(event, Event::Submit | Event::Chaos | Event::Strategies | Event::Audit) {
            self.handle(event);
        }
    }

    /// Restarts all members with new limits and a new disk sync latency.
    fn restart_with(&mut self, limits: Limits, sync_us: u64) {
        self.limits = limits;
        self.meter = None;
        for process in &mut self.processes {
            process.sync_us = sync_us;
            process.power_cut(&mut self.random);
        }
        (0..self.processes.len()).for_each(|at| self.start(at));
    }

    fn is_honest(&self, member: MemberIndex) -> bool {
        self.processes.iter().filter(|process| process.member == member).all(Process::is_honest)
    }

    /// Returns the number of Byzantine members.
    fn byzantine_count(&self) -> usize {
        self.committee.indexes().filter(|member| !self.is_honest(*member)).count()
    }

    /// True if more members are Byzantine than the committee tolerates.
    fn exceeds_fault_tolerance(&self) -> bool {
        let is_lying = C::Ordering::MODEL == FaultModel::Byzantine;
        self.byzantine_count() > if is_lying { self.committee.faults() } else { 0 }
    }

    fn count_coverage(&mut self, name: &'static str) {
        *self.coverage.entry(name).or_default() += 1;
    }

    fn report_violation(&mut self, oracle: &str, message: String) {
        if self.violation.is_none() {
            let at_ms = self.scheduler.now().0 / 1000;
            self.violation = Some(Violation { oracle: oracle.to_owned(), message, at_ms });
        }
    }

    fn report(mut self, options: &Options) -> Report {
        let named = self.proven_byzantine_members();
        if let Some(violation) = &mut self.violation
            && !named.is_empty()
        {
            let named: Vec<String> = named.iter().map(ToString::to_string).collect();
            violation.message += &format!("; evidence proves that these members lied: {}", named.join(", "));
            self.coverage.insert("members proven to lie", named.len() as u64);
        }
        let honest = self.processes.iter().filter(|process| process.is_honest());
        let heights = honest.map(|process| process.node.length());
        let blocks = heights.max().unwrap_or(0);
        let events = self.trace.events();
        let virtual_ms = self.scheduler.now().0 / 1000;
        let has_liars = self.byzantine_count() > 0;
        let (trace_hash, trace_events) = self.trace.into_events();
        Report {
            options: options.clone(),
            nodes: self.committee.len(),
            faults: self.swarm.filter(|fault| has_liars || !fault.is_lie()).faults().to_vec(),
            trace_hash,
            events,
            virtual_ms,
            blocks,
            healed_height: self.healed_height,
            coverage: with_owned_names(self.coverage),
            violation: self.violation,
            command: options.command(),
            trace: trace_events.iter().map(ToString::to_string).collect(),
            trace_events,
        }
    }
}

#[cfg(test)]
mod tests;
