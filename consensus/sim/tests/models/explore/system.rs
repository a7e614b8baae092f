//! The committee as a stateright model: its members, and the messages that they sent.
//!
//! A message may arrive at any time, in any order, repeatedly, or never. So delivery does not remove it from
//! the network. This covers loss, delay, reordering and duplication, and a repeated message adds nothing. A
//! message is removed once it can have no effect on its receiver any more.
//!
//! Each distinct state of a member, and each distinct message, is stored once, by number. So is the outcome
//! of each step of a member. The real machine runs a step only once, even if many states of the committee
//! include it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Write};
use std::sync::{Arc, Mutex, MutexGuard};

use alloy_primitives::{B256, Bytes};
use stateright::{Model, Property};
use synod_consensus_core::committee::{
    Committee, CommitteeProtocol, EpochRecord, Member as Listed, MemberIndex, Signer,
};
use synod_consensus_core::{Peer, Verified};
use synod_types::{Epoch, Height, SecretKey, mutant};

use super::explored::Explored;
use super::member::{Member, MemberEvent, MemberSetup, Outbox};
use super::verdict::{
    AGREEMENT, ALL_APPLY, DECISION, GAP, LATER_OTHER, LATER_SAME, MEMORY, ONE_DECISION, PROMISES, Record,
    VALIDITY, Verdict,
};

/// The bounds of an exploration.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    /// n.
    pub(crate) members: u8,
    /// The number of members that have timeouts, and so can become leaders: the first ones.
    pub(crate) candidates: u8,
    /// The number of members that have payloads: the first ones.
    pub(crate) proposers: u8,
    /// The number of slots for which members have payloads.
    pub(crate) slots: u64,
    /// The number of timeouts of all members together.
    pub(crate) timeouts: u8,
    /// The number of power cuts of all members together.
    pub(crate) power_cuts: u8,
}

/// A state of the committee.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct State {
    /// Each member, by its number in the table.
    members: Vec<u32>,
    /// The messages in the network, as sorted numbers.
    network: Vec<u32>,
    timeouts_left: u8,
}

/// A step of the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Action {
    /// A message arrives at its receiver.
    Deliver(u32),
    Timeout(u8),
    JournalSynced(u8),
    BlockSynced(u8),
    PowerCut(u8),
}

/// A message on one link.
struct Envelope<M> {
    from: Peer,
    to: u8,
    text: String,
    message: M,
    /// The checked message, `None` if the receiver has no use for it, or the fault that the check found.
    checked: Result<Option<Verified<M>>, String>,
}

/// A known state of a member, with the known outcomes of its steps.
struct KnownMember<P: Explored> {
    member: Arc<Member<P>>,
    /// The number of its record for the verdict.
    record: u32,
    after: BTreeMap<Action, (u32, Vec<u32>)>,
    /// For each message, whether it can have no effect on the member any more.
    is_void: BTreeMap<u32, bool>,
}

struct Tables<P: Explored> {
    members: Vec<KnownMember<P>>,
    numbers: BTreeMap<B256, u32>,
    records: BTreeMap<Arc<Record>, u32>,
    verdicts: BTreeMap<Vec<u32>, Verdict>,
    envelopes: Vec<Envelope<P::Message>>,
    envelope_numbers: BTreeMap<(u8, u8, String), u32>,
}

/// The model.
pub(crate) struct System<P: Explored> {
    bounds: Bounds,
    /// The mutant that is switched on.
    mutant: Option<&'static str>,
    fixed: Vec<Arc<MemberSetup<P>>>,
    /// All payloads that may be decided.
    proposals: BTreeSet<Bytes>,
    tables: Mutex<Tables<P>>,
}

impl<P: Explored> System<P> {
    pub(crate) fn new(bounds: Bounds, mutant: Option<&'static str>) -> Self {
        let (committee, signers) = committee::<P>(bounds.members);
        let fixed = signers.into_iter();
        let fixed = fixed.map(|signer| Arc::new(MemberSetup::new(committee.clone(), signer, bounds)));
        let fixed: Vec<Arc<MemberSetup<P>>> = fixed.collect();
        let lives = 1 + u64::from(bounds.power_cuts);
        let numbers = || 0..bounds.slots * lives;
        let proposals = fixed.iter().flat_map(|fixed| numbers().map(|number| fixed.payload(number)));
        let proposals = proposals.map(|payload| payload.bytes().clone()).collect();
        let tables = Tables {
            members: Vec::new(),
            numbers: BTreeMap::new(),
            records: BTreeMap::new(),
            verdicts: BTreeMap::new(),
            envelopes: Vec::new(),
            envelope_numbers: BTreeMap::new(),
        };
        Self { bounds, mutant, fixed, proposals, tables: Mutex::new(tables) }
    }

    fn tables(&self) -> MutexGuard<'_, Tables<P>> {
        self.tables.lock().expect("no step panicked")
    }

    /// Runs `body` with the mutant, if there is one. A mutant is switched on for one thread, and the checker
    /// has its own.
    fn with_mutant<R>(&self, body: impl FnOnce() -> R) -> R {
        match self.mutant {
            Some(id) => mutant::with(id, body),
            None => body(),
        }
    }

    /// The number of distinct states of single members, and of distinct messages on single links.
    pub(crate) fn distinct_state_and_message_counts(&self) -> (usize, usize) {
        let tables = self.tables();
        (tables.members.len(), tables.envelopes.len())
    }

    /// Describes the steps, one in each line.
    pub(crate) fn describe_steps(&self, actions: &[Action]) -> String {
        let tables = self.tables();
        let mut story = String::new();
        for action in actions {
            match action {
                Action::Deliver(number) => {
                    let Envelope { from, to, text, .. } = &tables.envelopes[*number as usize];
                    writeln!(story, "  {from} -> {to}: {text}")
                }
                other => writeln!(story, "  {other:?}"),
            }
            .expect("a text takes all");
        }
        story
    }

    fn intern_sent(&self, tables: &mut Tables<P>, at: u8, sent: Outbox<P::Message>) -> Vec<u32> {
        let mut numbers = BTreeSet::new();
        for (to, message) in sent {
            let text = format!("{message:?}");
            for receiver in (0..self.bounds.members).filter(|receiver| *receiver != at) {
                if to.is_none_or(|to| to == MemberIndex(receiver).peer()) {
                    numbers.insert(self.intern_envelope(tables, at, receiver, &text, &message));
                }
            }
        }
        numbers.into_iter().collect()
    }

    fn intern_envelope(
        &self,
        tables: &mut Tables<P>,
        from: u8,
        to: u8,
        text: &str,
        message: &P::Message,
    ) -> u32 {
        let Tables { envelopes, envelope_numbers, .. } = tables;
        *envelope_numbers.entry((from, to, text.to_owned())).or_insert_with(|| {
            let peer = MemberIndex(from).peer();
            let config = &self.fixed[usize::from(to)].config;
            let checked = P::awaits(config, message).then(|| P::check(config, peer, message.clone()));
            let checked = checked.transpose().map_err(|fault| fault.to_string());
            envelopes.push(Envelope {
                from: peer,
                to,
                text: text.to_owned(),
                message: message.clone(),
                checked,
            });
            envelopes.len() as u32 - 1
        })
    }

    /// The member that an action affects.
    fn affected_member(&self, tables: &Tables<P>, action: Action) -> u8 {
        match action {
            Action::Deliver(number) => tables.envelopes[number as usize].to,
            Action::Timeout(at)
            | Action::JournalSynced(at)
            | Action::BlockSynced(at)
            | Action::PowerCut(at) => at,
        }
    }

    /// A member's next state, and the messages that it sends. A step that is not known yet is run by the
    /// machine.
    fn outcome(&self, tables: &mut Tables<P>, number: u32, action: Action) -> Option<(u32, Vec<u32>)> {
        let known = &tables.members[number as usize];
        if let Some(outcome) = known.after.get(&action) {
            return Some(outcome.clone());
        }
        let event = match action {
            Action::Deliver(envelope) => {
                let Envelope { from, checked, .. } = &tables.envelopes[envelope as usize];
                match checked {
                    Ok(message) => MemberEvent::Hear { from: *from, message: message.clone()? },
                    Err(fault) => MemberEvent::Refuse { from: *from, fault: fault.clone() },
                }
            }
            Action::Timeout(_) => MemberEvent::Timeout,
            Action::JournalSynced(_) => MemberEvent::JournalSynced,
            Action::BlockSynced(_) => MemberEvent::BlockSynced,
            Action::PowerCut(_) => MemberEvent::PowerCut,
        };
        let at = self.affected_member(tables, action);
        let member = Arc::clone(&known.member);
        let (next, sent) = self.with_mutant(|| member.after(event));
        let outcome = (tables.intern_member(next), self.intern_sent(tables, at, sent));
        tables.members[number as usize].after.insert(action, outcome.clone());
        Some(outcome)
    }

    /// The verdict on a state. It is computed once for all states with the same records.
    fn verdict(&self, state: &State) -> Verdict {
        let mut tables = self.tables();
        let known = |number: &u32| &tables.members[*number as usize];
        let numbers: Vec<u32> = state.members.iter().map(|number| known(number).record).collect();
        if let Some(verdict) = tables.verdicts.get(&numbers) {
            return *verdict;
        }
        let records: Vec<Record> = state.members.iter().map(|it| known(it).member.record.clone()).collect();
        let verdict = Verdict::of(&records, &self.proposals, self.bounds.slots, |vote| {
            P::quorum(&self.fixed[0].committee, vote)
        });
        tables.verdicts.insert(numbers, verdict);
        verdict
    }
}

impl<P: Explored> Tables<P> {
    fn intern_member(&mut self, member: Member<P>) -> u32 {
        let Self { members, numbers, records, .. } = self;
        *numbers.entry(member.deduplication_key()).or_insert_with(|| {
            let length = records.len() as u32;
            let record = *records.entry(Arc::new(member.record.clone())).or_insert(length);
            let after = BTreeMap::new();
            let is_void = BTreeMap::new();
            members.push(KnownMember { member: Arc::new(member), record, after, is_void });
            members.len() as u32 - 1
        })
    }

    fn has_no_effect(&mut self, member: u32, envelope: u32) -> bool {
        let Self { members, envelopes, .. } = self;
        let KnownMember { member, is_void, .. } = &mut members[member as usize];
        *is_void
            .entry(envelope)
            .or_insert_with(|| member.has_no_effect(&envelopes[envelope as usize].message))
    }
}

impl<P: Explored> Model for System<P> {
    type State = State;
    type Action = Action;

    /// One initial state for each distribution of the power cuts among the members.
    fn init_states(&self) -> Vec<State> {
        let mut tables = self.tables();
        let mut states = Vec::new();
        for cuts in distributions(self.bounds.power_cuts, self.bounds.members) {
            let mut members = Vec::new();
            let mut everything = BTreeSet::new();
            for (at, (fixed, cuts)) in (0..).zip(self.fixed.iter().zip(cuts)) {
                let mut sent = Outbox::new();
                let member = self.with_mutant(|| Member::new(Arc::clone(fixed), cuts, &mut sent));
                members.push(tables.intern_member(member));
                everything.extend(self.intern_sent(&mut tables, at, sent));
            }
            let network = everything.into_iter().collect();
            states.push(State { members, network, timeouts_left: self.bounds.timeouts });
        }
        states
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let tables = self.tables();
        for (at, number) in (0..).zip(&state.members) {
            let member = &tables.members[*number as usize].member;
            if member.is_writing() {
                actions.push(Action::JournalSynced(at));
            }
            if member.has_unsynced_block() {
                actions.push(Action::BlockSynced(at));
            }
            if at < self.bounds.candidates && state.timeouts_left > 0 && member.has_running_timer() {
                actions.push(Action::Timeout(at));
            }
            if member.may_lose_power() {
                actions.push(Action::PowerCut(at));
            }
        }
        actions.extend(state.network.iter().map(|envelope| Action::Deliver(*envelope)));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut tables = self.tables();
        let mut next = state.clone();
        let mut at_once = vec![action];
        while let Some(action) = at_once.pop() {
            let at = usize::from(self.affected_member(&tables, action));
            let (number, sent) = self.outcome(&mut tables, next.members[at], action)?;
            next.members[at] = number;
            for envelope in sent {
                if P::is_heard_at_once(&tables.envelopes[envelope as usize].message) {
                    at_once.push(Action::Deliver(envelope));
                } else {
                    next.network.push(envelope);
                }
            }
        }
        next.network.sort_unstable();
        next.network.dedup();
        let members = &next.members;
        next.network.retain(|envelope| {
            let to = usize::from(tables.envelopes[*envelope as usize].to);
            !tables.has_no_effect(members[to], *envelope)
        });
        if next == *state {
            return None;
        }
        if let Action::Timeout(_) = action {
            next.timeouts_left -= 1;
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(AGREEMENT, |system, state| system.verdict(state).agree),
            Property::always(ONE_DECISION, |system, state| system.verdict(state).decides_once),
            Property::always(VALIDITY, |system, state| system.verdict(state).is_valid),
            Property::always(MEMORY, |system, state| system.verdict(state).stays),
            Property::always(PROMISES, |system, state| system.verdict(state).keeps_word),
            Property::sometimes(DECISION, |system, state| system.verdict(state).applies),
            Property::sometimes(ALL_APPLY, |system, state| system.verdict(state).all_apply),
            Property::sometimes(LATER_SAME, |system, state| system.verdict(state).later_same),
            Property::sometimes(LATER_OTHER, |system, state| system.verdict(state).later_other),
            Property::sometimes(GAP, |system, state| system.verdict(state).fills_gap),
        ]
    }
}

/// All distributions of `cuts` power cuts among `members` members.
fn distributions(cuts: u8, members: u8) -> Vec<Vec<u8>> {
    if members == 1 {
        return vec![vec![cuts]];
    }
    let with_first = |first: u8| {
        let rest = distributions(cuts - first, members - 1).into_iter();
        rest.map(move |rest| [vec![first], rest].concat())
    };
    (0..=cuts).flat_map(with_first).collect()
}

pub(crate) fn committee<P: CommitteeProtocol>(members: u8) -> (Committee, Vec<Signer>) {
    let keys: Vec<_> = (0..members).map(|index| SecretKey::from_seed(&[index + 1; 32])).collect();
    let listed =
        keys.iter().zip(0..).map(|(key, index): (_, u8)| Listed::new(index.to_string(), key.public()));
    let record = EpochRecord {
        epoch: Epoch(0),
        ordering: P::NAME.to_owned(),
        model: P::MODEL,
        base: Height(0),
        members: listed.collect(),
    };
    let committee = Committee::new(B256::ZERO, record).expect("a small committee is one");
    let signer = |key| Signer::new(&committee, key).expect("the key is a member's");
    let signers = keys.into_iter().map(signer).collect();
    (committee, signers)
}
