//! An honest member (ADD-1): in each round it first says something, and then hears all that was said in the round.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::mutant;

use super::messages::{Key, Message, Name, Notice, Proposal, Quorum, Signed, Value, Vote};

/// The purpose of a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Once, before all iterations.
    Input,
    /// 1.
    Status,
    /// 2.
    Propose,
    /// 3.
    Vote,
    /// 4.
    Notify,
}

/// Where everybody stands: rounds are in lock-step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Round {
    /// From 1 on; 0 for the inputs.
    pub iteration: u32,
    /// The iteration's leader; `None` before the first iteration.
    pub leader: Option<Name>,
    /// The round's purpose.
    pub phase: Phase,
}

/// To whom a message goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum To {
    /// To every member, the sender among them.
    All,
    /// To one.
    One(Name),
}

/// An honest member.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    key: Key,
    /// f + 1.
    quorum: usize,
    input: Value,
    /// The newest certificate that it knows. It votes for nothing that stands on an older one.
    lock: Option<Quorum<Vote>>,
    /// The proposals that this iteration's leader signed. More than one value is a lie.
    proposals: BTreeMap<Value, Signed<Proposal>>,
    votes: BTreeSet<Signed<Vote>>,
    notices: BTreeSet<Signed<Notice>>,
    decided: Option<Quorum<Notice>>,
    has_told: bool,
}

impl Member {
    /// One of 2f + 1 members, which tolerate f = `faults` liars.
    pub fn new(key: Key, faults: usize, input: Value) -> Self {
        Self {
            key,
            quorum: if mutant!("add-1-small-quorum") { faults } else { faults + 1 },
            input,
            lock: None,
            proposals: BTreeMap::new(),
            votes: BTreeSet::new(),
            notices: BTreeSet::new(),
            decided: None,
            has_told: false,
        }
    }

    /// Its decision.
    pub fn decided(&self) -> Option<Value> {
        self.decided.map(|decision| decision.what().0)
    }

    /// The vote of its newest certificate.
    pub(crate) fn lock(&self) -> Option<Vote> {
        self.lock.map(|lock| *lock.what())
    }

    /// Its input.
    pub fn input(&self) -> Value {
        self.input
    }

    /// Its message at the beginning of a round. After its decision it sends the proof once, and then nothing.
    pub fn speak(&mut self, round: Round) -> Option<(To, Message)> {
        if let Some(decision) = self.decided {
            let is_news = !std::mem::replace(&mut self.has_told, true);
            return is_news.then_some((To::All, Message::Decided(decision)));
        }
        match round.phase {
            Phase::Input => {
                let input = Vote { iteration: 0, value: self.input };
                Some((To::All, Message::Input(self.key.sign(input))))
            }
            Phase::Status => {
                for certificate in Quorum::all(&std::mem::take(&mut self.votes), self.quorum) {
                    self.learn(certificate);
                }
                Some((To::One(round.leader?), Message::Status(self.lock?)))
            }
            Phase::Propose => self.propose(round),
            Phase::Vote => self.vote(round),
            Phase::Notify => self.notify(),
        }
    }

    fn propose(&self, round: Round) -> Option<(To, Message)> {
        let value = self.lock.map_or(self.input, |lock| lock.what().value);
        let proposal = Proposal { iteration: round.iteration, value, certificate: self.lock };
        (round.leader == Some(self.key.name())).then(|| (To::All, Message::Propose(self.key.sign(proposal))))
    }

    fn vote(&self, round: Round) -> Option<(To, Message)> {
        let proposal = self.only_proposal()?;
        let Proposal { value, certificate, .. } = *proposal.what();
        let age = |certificate: Option<Quorum<Vote>>| certificate.map(|it| it.what().iteration);
        let is_justified = certificate.is_none_or(|it| it.what().value == value);
        let is_safe = is_justified && age(certificate) >= age(self.lock) || mutant!("add-1-no-lock");
        let vote = Vote { iteration: round.iteration, value };
        is_safe.then(|| (To::All, Message::Vote(self.key.sign(vote), proposal)))
    }

    fn notify(&mut self) -> Option<(To, Message)> {
        let certificates = Quorum::all(&std::mem::take(&mut self.votes), self.quorum);
        let proposal = self.only_proposal();
        self.proposals.clear();
        let value = proposal?.what().value;
        let certificate = certificates.into_iter().find(|certificate| certificate.what().value == value)?;
        Some((To::All, Message::Notify(self.key.sign(Notice(value)), certificate)))
    }

    /// The leader's proposal, unless it made two.
    fn only_proposal(&self) -> Option<Signed<Proposal>> {
        let is_only = self.proposals.len() == 1;
        self.proposals.values().next().copied().filter(|_| is_only)
    }

    /// Hears one message at the end of a round.
    pub fn hear(&mut self, message: Message, round: Round) {
        if self.decided.is_some() {
            return;
        }
        match message {
            Message::Input(vote) if vote.what().iteration == 0 && round.phase == Phase::Input => {
                self.votes.insert(vote);
            }
            Message::Status(certificate) => self.learn(certificate),
            Message::Propose(proposal) if round.phase == Phase::Propose => self.see(proposal, round),
            Message::Vote(vote, proposal) if round.phase == Phase::Vote => {
                if !mutant!("add-1-votes-tell-nothing") {
                    self.see(proposal, round);
                }
                if vote.what().iteration == round.iteration {
                    self.votes.insert(vote);
                }
            }
            Message::Notify(notice, certificate) if certificate.what().value == notice.what().0 => {
                self.learn(certificate);
                self.notices.insert(notice);
                self.decided = Quorum::all(&self.notices, self.quorum).first().copied();
            }
            Message::Decided(decision) => self.decided = Some(decision),
            // A message of another round is late. Where no message is late, it is a lie.
            _ => {}
        }
    }

    fn see(&mut self, proposal: Signed<Proposal>, round: Round) {
        if Some(proposal.by()) == round.leader && proposal.what().iteration == round.iteration {
            self.proposals.entry(proposal.what().value).or_insert(proposal);
        }
    }

    fn learn(&mut self, certificate: Quorum<Vote>) {
        if self.lock.is_none_or(|lock| lock.what().iteration < certificate.what().iteration) {
            self.lock = Some(certificate);
        }
    }
}
