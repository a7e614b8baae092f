//! Runs one friend's node, and derives what the node tells its user.

use synod_consensus_core::effects::Effect;
use synod_consensus_core::pow::settlement::Settlement;
use synod_consensus_core::pow::{Config, History, ProofOfWork, Record};
use synod_consensus_core::replica::Replica;
use synod_consensus_core::time::Time;
use synod_consensus_core::{Durable, Input};
use synod_types::genesis::ProofOfWork as Parameters;
use synod_types::{BlockHash, Header, Height, UnixMillis};

use super::plan::{Machine, Plan};
use crate::journal::ModelJournal;

pub(super) struct Friend {
    pub(super) machine: Machine,
    /// The running node, or `None` while the laptop is switched off.
    pub(super) replica: Option<Replica<ProofOfWork>>,
    /// The time of the next scheduled wake-up.
    pub(super) wake_at: Option<Time>,
    /// The number of the current nonce search. Solutions of earlier searches are discarded.
    pub(super) search: u64,
    genesis: Header,
    /// The executed chain, from height 1.
    chain: Vec<Header>,
    parameters: Parameters,
    settlement: Settlement,
}

/// The settled height and the clock warning that a node shows its user.
pub(super) struct Report {
    /// The highest block that the wallet calls settled without a warning, if any.
    pub(super) settled_without_warning: Option<u64>,
    /// True if the node says that its own clock is wrong.
    pub(super) blames_own_clock: bool,
}

impl Friend {
    pub(super) fn new(machine: Machine, plan: &Plan) -> Self {
        Self {
            machine,
            replica: None,
            wake_at: None,
            search: 0,
            genesis: plan.genesis,
            chain: Vec::new(),
            parameters: plan.parameters.clone(),
            settlement: Settlement::new(&plan.parameters, false, &plan.genesis, &[]),
        }
    }

    pub(super) fn start(&mut self, config: Config, seed: u64, now: Time, wall: UnixMillis) {
        let watched = self.settlement.watched().unwrap_or_default();
        self.settlement = Settlement::new(&self.parameters, false, &self.genesis, &self.chain);
        self.settlement.restore(watched);
        let history = History { chain: self.chain.clone(), undone: Vec::new() };
        let durable = Durable::proven_by(&ModelJournal::<Record>::default());
        self.replica = Some(Replica::recover(config, Vec::new(), history, &durable, seed, now, wall));
    }

    pub(super) fn stop(&mut self) {
        self.replica = None;
        self.wake_at = None;
        self.search += 1;
    }

    /// Gives the node one input, and returns its effects.
    pub(super) fn step(
        &mut self,
        input: Input<ProofOfWork>,
        now: Time,
        wall: UnixMillis,
    ) -> Vec<Effect<ProofOfWork>> {
        let Some(replica) = &mut self.replica else { return Vec::new() };
        replica.step(input, now, wall);
        std::iter::from_fn(|| replica.next_effect()).collect()
    }

    /// Returns the node's next deadline if that is before the scheduled wake-up, and records it as scheduled.
    pub(super) fn schedule_earlier_wake(&mut self, now: Time) -> Option<Time> {
        let at = self.replica.as_ref()?.wake_at()?.max(now);
        if self.wake_at.is_some_and(|scheduled| scheduled <= at) {
            return None;
        }
        self.wake_at = Some(at);
        self.wake_at
    }

    pub(super) fn append(&mut self, header: Header, now: Time, wall: UnixMillis) {
        self.settlement.append(&header, now, wall);
        self.chain.push(header);
    }

    pub(super) fn rewind(&mut self, height: u64) {
        self.settlement.rewind(Height(height));
        self.chain.truncate(height as usize);
    }

    pub(super) fn height(&self) -> u64 {
        self.chain.len() as u64
    }

    pub(super) fn tip(&self) -> BlockHash {
        self.chain.last().unwrap_or(&self.genesis).hash()
    }

    pub(super) fn hash_at(&self, height: u64) -> Option<BlockHash> {
        match height.checked_sub(1) {
            Some(index) => self.chain.get(index as usize).map(Header::hash),
            None => Some(self.genesis.hash()),
        }
    }

    pub(super) fn settled_height(&self) -> u64 {
        self.settlement.heights().settled.0
    }

    /// Returns what the running node tells its user.
    pub(super) fn report(&self) -> Report {
        let status = self.replica.as_ref().expect("only running nodes report").status();
        let fact = |name: &str| -> i64 {
            let (_, value) = status.facts.iter().find(|(key, _)| *key == name).expect("a known fact");
            value.parse().expect("a number")
        };
        let has_warning = fact("caught_up_with_peers") == 0;
        let settled = self.settlement.heights().settled_by_work.0.min(fact("shared_height").cast_unsigned());
        let clock_limit = u64::from(self.parameters.future_limit_seconds);
        Report {
            settled_without_warning: (!has_warning).then_some(settled),
            blames_own_clock: fact("clock_ahead_seconds").unsigned_abs() > clock_limit,
        }
    }
}
