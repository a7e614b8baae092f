//! Runs the synchronous protocol's members in lock-step against a rushing adversary. The Byzantine members
//! see all honest messages of a round first, and may then send different messages to each member.

use std::collections::BTreeMap;
use std::fmt;

use super::member::{Member, Phase, Round, To};
use super::messages::{Key, Message, Name, Notice, Proposal, Quorum, Signed, Value, Vote};
use crate::choices::Choices;

/// The values that can be decided.
const VALUES: [Value; 2] = [Value(0), Value(1)];

/// A lock-step network of 2f + 1 members, of which the last f are Byzantine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Network {
    honest: Vec<Member>,
    liars: Vec<Key>,
    iteration: u32,
    leader: Option<Name>,
    /// For each value, the newest vote that an honest member has cast for it. The f Byzantine members can add
    /// their own votes to it to form a certificate of f + 1 votes.
    votes: BTreeMap<Value, Signed<Vote>>,
    /// An honest leader's proposal in this iteration.
    proposal: Option<Signed<Proposal>>,
    /// The protocol phase in which the adversary may delay one message beyond the assumed maximum network
    /// delay. `None` if no delay is allowed, or if it has already been used.
    late: Option<Phase>,
}

/// One message between two members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sent {
    pub(crate) from: Name,
    pub(crate) to: Name,
    pub(crate) message: Message,
    pub(crate) is_late: bool,
}

impl Network {
    /// Creates f + 1 honest members, one for each input, followed by f Byzantine members. If `late` is set,
    /// one message of that phase may arrive too late.
    pub fn new(inputs: &[Value], late: Option<Phase>) -> Self {
        let faults = inputs.len() - 1;
        let mut keys = Key::all((inputs.len() + faults) as u8);
        let liars = keys.split_off(inputs.len());
        let honest = keys.into_iter().zip(inputs).map(|(key, input)| Member::new(key, faults, *input));
        Self {
            honest: honest.collect(),
            liars,
            iteration: 0,
            leader: None,
            votes: BTreeMap::new(),
            proposal: None,
            late,
        }
    }

    /// Returns a copy of the network in which one message of `phase` may arrive too late.
    pub(crate) fn with_late_message_in(&self, phase: Phase) -> Self {
        Self { late: Some(phase), ..self.clone() }
    }

    pub(crate) fn leader(&self) -> Option<Name> {
        self.leader
    }

    /// Returns the honest members.
    pub fn honest(&self) -> &[Member] {
        &self.honest
    }

    /// Runs one round, and returns the messages sent. `choices` determines the leader, the Byzantine members'
    /// messages, and which message is late.
    pub fn step(&mut self, phase: Phase, choices: &mut Choices) -> Vec<Sent> {
        if phase == Phase::Status {
            self.iteration += 1;
            self.leader = Some(Name(choices.one_of(self.honest.len() + self.liars.len()) as u8));
        }
        let round = Round { iteration: self.iteration, leader: self.leader, phase };
        let mut sent = Vec::new();
        for index in 0..self.honest.len() {
            let Some((to, message)) = self.honest[index].speak(round) else { continue };
            self.overhear(message);
            let from = Name(index as u8);
            let receivers =
                (0..self.honest.len() as u8).map(Name).filter(|name| to == To::All || to == To::One(*name));
            sent.extend(receivers.map(|to| Sent { from, to, message, is_late: false }));
        }
        if self.late == Some(phase) {
            self.delay_one(&mut sent, choices);
        }
        for index in 0..self.honest.len() {
            if self.honest[index].decided().is_none() {
                sent.extend(self.byzantine_messages(Name(index as u8), round, choices));
            }
        }
        for Sent { to, message, .. } in sent.iter().filter(|sent| !sent.is_late) {
            self.honest[usize::from(to.0)].hear(*message, round);
        }
        if phase == Phase::Notify {
            self.leader = None;
            self.proposal = None;
        }
        sent.retain(|sent| sent.from != sent.to);
        sent
    }

    fn overhear(&mut self, message: Message) {
        match message {
            Message::Input(vote) | Message::Vote(vote, _) => {
                self.votes.insert(vote.what().value, vote);
            }
            Message::Propose(proposal) => self.proposal = Some(proposal),
            _ => {}
        }
    }

    /// Marks at most one message between two honest members as late.
    fn delay_one(&mut self, sent: &mut [Sent], choices: &mut Choices) {
        let mut candidates: Vec<&mut Sent> = sent.iter_mut().filter(|sent| sent.from != sent.to).collect();
        let chosen = choices.one_of(candidates.len() + 1);
        if let Some(sent) = candidates.get_mut(chosen) {
            sent.is_late = true;
            self.late = None;
        }
    }

    /// Returns the Byzantine members' messages to one honest member. For each value, they send either every
    /// message that supports the value, or nothing.
    fn byzantine_messages(&self, to: Name, round: Round, choices: &mut Choices) -> Vec<Sent> {
        let mut lies = Vec::new();
        for value in VALUES {
            let lie = |liar: &Key| {
                let message = self.byzantine_message(liar, to, value, round)?;
                Some(Sent { from: liar.name(), to, message, is_late: false })
            };
            let possible: Vec<Sent> = self.liars.iter().filter_map(lie).collect();
            if !possible.is_empty() && choices.one_of(2) == 1 {
                lies.extend(possible);
            }
        }
        lies
    }

    fn byzantine_message(&self, liar: &Key, to: Name, value: Value, round: Round) -> Option<Message> {
        let vote = Vote { iteration: round.iteration, value };
        match round.phase {
            Phase::Input => Some(Message::Input(liar.sign(vote))),
            Phase::Status if round.leader == Some(to) => Some(Message::Status(self.certificate(value)?)),
            Phase::Status => None,
            Phase::Propose => {
                Some(Message::Propose(self.proposal(value).filter(|proposal| proposal.by() == liar.name())?))
            }
            Phase::Vote => Some(Message::Vote(liar.sign(vote), self.proposal(value)?)),
            Phase::Notify => Some(Message::Notify(liar.sign(Notice(value)), self.certificate(value)?)),
        }
    }

    /// Returns the leader's signed proposal for a value, if the adversary can obtain it. A Byzantine leader
    /// signs any value, while an honest leader has signed only one.
    fn proposal(&self, value: Value) -> Option<Signed<Proposal>> {
        let lying = self.liars.iter().find(|liar| Some(liar.name()) == self.leader);
        let certificate = self.certificate(value);
        match lying {
            Some(leader) => Some(leader.sign(Proposal { iteration: self.iteration, value, certificate })),
            None => self.proposal.filter(|proposal| proposal.what().value == value),
        }
    }

    /// Returns the newest certificate for a value that the Byzantine members can assemble.
    fn certificate(&self, value: Value) -> Option<Quorum<Vote>> {
        let honest = *self.votes.get(&value)?;
        let own = self.liars.iter().map(|liar| liar.sign(*honest.what()));
        Quorum::all(&own.chain([honest]).collect(), self.liars.len() + 1).first().copied()
    }
}

impl fmt::Display for Sent {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, message, is_late } = self;
        write!(formatter, "{} → {}: {message}{}", from.0, to.0, if *is_late { " (late)" } else { "" })
    }
}
