//! Implements an honest member of the synchronous protocol (ADD-1). In each round, the member first sends its
//! message, and then receives all messages of that round.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::mutant;

use super::messages::{Key, Message, Name, Notice, Proposal, Quorum, Signed, Value, Vote};

/// The phase of the protocol that a round performs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The initial round, in which members broadcast their inputs.
    Input,
    /// Round 1 of an iteration: members send their newest certificates to the leader.
    Status,
    /// Round 2 of an iteration: the leader proposes a value.
    Propose,
    /// Round 3 of an iteration: members vote for the proposal.
    Vote,
    /// Round 4 of an iteration: members that have a quorum of votes and saw no conflicting proposal notify
    /// all members.
    Notify,
}

/// The current round, which is the same for all members because they run in lock-step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Round {
    /// The number of the current iteration, starting at 1. An iteration is one leader's attempt to decide,
    /// and takes four rounds. The initial round, in which members broadcast their inputs, has iteration 0.
    pub iteration: u32,
    /// The iteration's leader; `None` before the first iteration.
    pub leader: Option<Name>,
    /// The phase of the protocol that this round performs.
    pub phase: Phase,
}

/// The recipients of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum To {
    /// Every member, including the sender.
    All,
    /// A single member.
    One(Name),
}

/// The state of an honest member of the synchronous protocol.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    key: Key,
    /// The quorum size, f + 1.
    quorum: usize,
    input: Value,
    /// The newest certificate that this member knows. The member never votes for a proposal that is justified
    /// by an older certificate.
    lock: Option<Quorum<Vote>>,
    /// The proposals that this iteration's leader has signed. More than one value proves equivocation.
    proposals: BTreeMap<Value, Signed<Proposal>>,
    votes: BTreeSet<Signed<Vote>>,
    notices: BTreeSet<Signed<Notice>>,
    decided: Option<Quorum<Notice>>,
    has_announced_decision: bool,
}

impl Member {
    /// Creates one of 2f + 1 members, which together tolerate f = `faults` Byzantine members.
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
            has_announced_decision: false,
        }
    }

    /// Returns the member's decision, if it has decided.
    pub fn decided(&self) -> Option<Value> {
        self.decided.map(|decision| decision.what().0)
    }

    /// Returns the iteration and value of the member's newest certificate.
    pub(crate) fn lock(&self) -> Option<Vote> {
        self.lock.map(|lock| *lock.what())
    }

    /// Returns the values that this member has seen the current leader propose.
    pub(crate) fn proposed_values(&self) -> Vec<Value> {
        self.proposals.keys().copied().collect()
    }

    /// Returns the member's input value.
    pub fn input(&self) -> Value {
        self.input
    }

    /// Returns the message that this member sends at the start of a round. After deciding, the member
    /// broadcasts the signatures that prove its decision once, and then stays silent.
    pub fn speak(&mut self, round: Round) -> Option<(To, Message)> {
        if let Some(decision) = self.decided {
            let is_news = !std::mem::replace(&mut self.has_announced_decision, true);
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

    /// Returns the leader's proposal, unless the leader has proposed two different values.
    fn only_proposal(&self) -> Option<Signed<Proposal>> {
        if self.proposals.len() != 1 {
            return None;
        }
        self.proposals.values().next().copied()
    }

    /// Handles one message at the end of a round.
    pub fn hear(&mut self, message: Message, round: Round) {
        if self.decided.is_some() {
            return;
        }
        match message {
            Message::Input(vote) if vote.what().iteration == 0 && round.phase == Phase::Input => {
                self.votes.insert(vote);
            }
            Message::Status(certificate) => self.learn(certificate),
            Message::Propose(proposal) if round.phase == Phase::Propose => {
                self.record_proposal(proposal, round);
            }
            Message::Vote(vote, proposal) if round.phase == Phase::Vote => {
                if !mutant!("add-1-votes-tell-nothing") {
                    self.record_proposal(proposal, round);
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
            // Ignore a message of another round. It is either late or from a Byzantine member.
            _ => {}
        }
    }

    fn record_proposal(&mut self, proposal: Signed<Proposal>, round: Round) {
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
