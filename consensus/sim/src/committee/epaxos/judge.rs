//! Checks EPaxos's invariants independently, from the messages of all members. Each instance must commit only
//! one value. If two instances interfere, one must depend on the other, unless a cut separates them (EPX-3).

use std::collections::{BTreeMap, BTreeSet};

use super::super::ordering::{Broken, Judge};
use super::{Said, Sent};
use synod_consensus_core::committee::{Committee, CommitteeProtocol as _, Footprint, MemberIndex};
use synod_consensus_core::epaxos::messages::{Ballot, Command, Id, Kind, Phase, Value};
use synod_consensus_core::epaxos::{EPaxos, Message, Vector};
use synod_consensus_core::protocol::Peer;

/// The EPaxos proposals, commits and block orderings that the simulator's invariant checker has observed.
#[derive(Debug, Default)]
pub struct Observed {
    /// The value that each instance's coordinator proposed.
    proposed: BTreeMap<Id, Value>,
    touched: BTreeMap<Id, Footprint>,
    committed: BTreeMap<Id, Value>,
    /// Pairs of instances that interfere, although neither depends on the other.
    independent_conflicts: Vec<(Id, Id)>,
    cuts: BTreeSet<Vector>,
}

impl Observed {
    fn note_proposal(&mut self, machine: &EPaxos, id: Id, message: &Message) -> Broken {
        let Message::PreAccept { initial, body, .. } = message else { return Vec::new() };
        if let Some(body) = body {
            self.touched.insert(id, machine.common().footprint(body));
        }
        let first = self.proposed.entry(id).or_insert_with(|| initial.clone());
        if first == initial { Vec::new() } else { vec![("A10", format!("{id} is proposed twice"))] }
    }

    fn note_commit(&mut self, id: Id, value: &Value) -> Broken {
        if let Some(known) = self.committed.get(&id) {
            let is_same = known == value;
            return if is_same {
                Vec::new()
            } else {
                vec![("A1", format!("{id} is {known:?} and {value:?}"))]
            };
        }
        let mut broken = Vec::new();
        let others = self.committed.iter().filter(|(other, known)| {
            let is_known =
                value.deps.covers(other.at) || known.deps.covers(id.at) || other.at.member == id.at.member;
            other.kind == id.kind
                && !is_known
                && known.command != Command::Nop
                && value.command != Command::Nop
        });
        for (other, _) in others {
            match id.kind {
                Kind::Seal => broken.push(("EPX-3", format!("{id} and {other} do not know of each other"))),
                Kind::Payload if self.interfere(id, *other) => self.independent_conflicts.push((id, *other)),
                Kind::Payload => {}
            }
        }
        self.committed.insert(id, value.clone());
        broken
    }

    fn interfere(&self, one: Id, other: Id) -> bool {
        match (self.touched.get(&one), self.touched.get(&other)) {
            (Some(one), Some(other)) => one.meets(other),
            _ => false,
        }
    }

    /// Checks the order of conflicting EPaxos instances of which neither depends on the other. Instances are
    /// executed in agreed groups (cuts), and two such instances must be in different groups, because nothing
    /// else orders them.
    fn check_independent_conflicts_are_ordered(&mut self, machine: &EPaxos) -> Broken {
        for cut in machine.cuts() {
            if !self.cuts.contains(&cut.covered) {
                self.cuts.insert(cut.covered.clone());
            }
        }
        let cuts = &self.cuts;
        let mut broken = Vec::new();
        self.independent_conflicts.retain(|(left, right)| {
            let covers = |cut: &Vector| (cut.covers(left.at), cut.covers(right.at));
            let is_parted = cuts.iter().any(|cut| matches!(covers(cut), (true, false) | (false, true)));
            let is_joint = cuts.iter().any(|cut| covers(cut) == (true, true));
            if is_joint && !is_parted {
                broken.push(("EPX-3", format!("{left} and {right} interfere, and no order follows")));
            }
            !is_parted && !is_joint
        });
        broken
    }
}

impl Judge<EPaxos> for Observed {
    fn check_sent(
        &mut self,
        machine: &EPaxos,
        sent: &mut Sent,
        _: Option<Peer>,
        message: &Message,
        _: &Committee,
    ) -> Broken {
        let mut record_sent = |id: &Id, ballot: Ballot, accepted: Ballot, phase: Phase| {
            let announced = sent.instances.entry(*id).or_default();
            let is_late = ballot < announced.promised
                && announced.phase != Phase::Committed
                && phase != Phase::Committed;
            *announced = Said {
                promised: announced.promised.max(ballot),
                accepted: announced.accepted.max(accepted),
                phase: announced.phase.max(phase),
            };
            if is_late {
                vec![("A10", format!("{id} gets an answer below {}", announced.promised))]
            } else {
                Vec::new()
            }
        };
        let lowest = Ballot::default();
        match message {
            Message::PreAccept { id, .. } => {
                record_sent(id, lowest, lowest, Phase::PreAccepted);
                self.note_proposal(machine, *id, message)
            }
            Message::PreAccepted { id, .. } => record_sent(id, lowest, lowest, Phase::PreAccepted),
            Message::Accept { id, ballot, .. } | Message::Accepted { id, ballot } => {
                record_sent(id, *ballot, *ballot, Phase::Accepted)
            }
            Message::Recover { id, ballot } => {
                record_sent(id, *ballot, lowest, Phase::Unknown);
                Vec::new()
            }
            Message::Report { id, ballot, .. } => record_sent(id, *ballot, lowest, Phase::Unknown),
            Message::Commit { id, value } => {
                record_sent(id, lowest, lowest, Phase::Committed);
                let mut broken = self.note_commit(*id, value);
                broken.extend(self.check_independent_conflicts_are_ordered(machine));
                broken
            }
            Message::Cut(cut) => {
                let covered = sent.covered.get_or_insert_with(|| cut.covered.clone());
                if covered.is_within(&cut.covered) {
                    *covered = cut.covered.clone();
                }
                self.check_independent_conflicts_are_ordered(machine)
            }
            Message::Attestation(_) => self.check_independent_conflicts_are_ordered(machine),
            _ => Vec::new(),
        }
    }

    fn check_received(&mut self, _: &Message, _: &Committee) -> Broken {
        Vec::new()
    }

    fn named(&self) -> BTreeSet<MemberIndex> {
        BTreeSet::new()
    }

    fn worthless(&self) -> u64 {
        0
    }
}
