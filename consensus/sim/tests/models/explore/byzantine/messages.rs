//! Numbers the messages of a search. Messages with the same [`Label`] share a number, and the first of them
//! that passes the shipped validation is the one that gets delivered.

use std::collections::BTreeMap;
use std::fmt;

use alloy_primitives::U256;
use synod_consensus_core::Verified;
use synod_consensus_core::committee::{Attested, MemberIndex};
use synod_consensus_core::views::messages::{Carried, Choice, Phase, View};
use synod_sim::committee::view_based::{Content, ViewBased};

use super::setting::{Map, Setting, Value};

pub(super) type MessageId = u8;

/// A set of messages, with one bit for each [`MessageId`].
pub(super) type MessageSet = U256;

pub(super) fn only(id: MessageId) -> MessageSet {
    let mut set = MessageSet::ZERO;
    set.set_bit(id.into(), true);
    set
}

pub(super) fn ids(set: MessageSet) -> Vec<MessageId> {
    let mut remaining = set;
    let mut ids = Vec::new();
    while let Ok(lowest) = MessageId::try_from(remaining.trailing_zeros()) {
        remaining.set_bit(lowest.into(), false);
        ids.push(lowest);
    }
    ids
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Kind {
    Proposal,
    /// BPCon's PREPARE, which carries a quorum of first votes.
    Proof,
    /// PBFT's PREPARE, or BPCon's ECHO.
    FirstVote,
    /// A commit certificate.
    Decision,
    /// PBFT's COMMIT, or BPCon's ACCEPTED.
    SecondVote,
    ViewChange,
    NewView,
    /// A block certificate.
    Certificate,
    Attestation,
}

/// The content of a message, apart from the signatures that support it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Meaning {
    pub(super) kind: Kind,
    /// The message's view, or 0 if it has none.
    pub(super) view: View,
    /// The proposal that the message makes, supports or reports.
    pub(super) proposal: Option<(View, Value)>,
    /// The block that the message attests or certifies.
    pub(super) block: Option<Value>,
}

impl Meaning {
    pub(super) fn of<P: ViewBased>(content: &Content<P>) -> Self {
        let stable = |carried: &P::Carried| carried.stable().map(|certificate| certificate.statement);
        match content {
            Content::Vote(vote, _) => Self::of_vote(vote.phase, vote.choice),
            Content::Proof(vote, _) => Self::of_choice(Kind::Proof, vote.choice),
            Content::Decision(decision) => Self::of_choice(Kind::Decision, decision.choice),
            Content::ViewChange(change) => {
                let proven = change.content.proven().next();
                Self::new(Kind::ViewChange, change.view(), proven, stable(&change.content))
            }
            Content::NewView(new_view) => {
                let proposal = new_view.pre_prepares.first().map(|vote| vote.choice);
                let block = new_view.view_changes.iter().find_map(|change| stable(&change.content));
                Self::new(Kind::NewView, new_view.view, proposal, block)
            }
            Content::Attestation(attestation) => Self::of_block(Kind::Attestation, attestation.statement),
            Content::Certificate(certificate) => Self::of_block(Kind::Certificate, certificate.statement),
        }
    }

    pub(super) fn of_vote<F: Phase>(phase: F, choice: Choice) -> Self {
        let round = F::ALL.iter().position(|known| *known == phase).expect("all phases are listed");
        Self::of_choice([Kind::Proposal, Kind::FirstVote, Kind::SecondVote][round], choice)
    }

    pub(super) fn of_block(kind: Kind, block: Attested) -> Self {
        Self::new(kind, View(0), None, Some(block))
    }

    fn of_choice(kind: Kind, choice: Choice) -> Self {
        Self::new(kind, choice.view, Some(choice), None)
    }

    fn new(kind: Kind, view: View, choice: Option<Choice>, block: Option<Attested>) -> Self {
        let proposal = choice.map(|choice| (choice.view, Value::of_digest(choice.digest)));
        Self { kind, view, proposal, block: block.map(Value::of_block) }
    }
}

/// Distinguishes Byzantine messages that have the same meaning, so that each of them is delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Variant {
    Plain,
    WithPayload,
    /// The message names this member, and has an invalid signature.
    Forged(MemberIndex),
    /// The message is a BPCon promise that reports an echo for this proposal.
    Echoed(View, Value),
    /// The message is a NEW-VIEW, and its first VIEW-CHANGE with a block certificate has this index.
    CertifiedAt(usize),
}

/// The identity of a message in the search.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Label {
    pub(super) sender: MemberIndex,
    pub(super) meaning: Meaning,
    pub(super) variant: Variant,
}

impl fmt::Display for Label {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Meaning { kind, view, proposal, block } = self.meaning;
        write!(formatter, "{kind:?}(from {}, view {view}", self.sender)?;
        if let Some((view, value)) = proposal {
            write!(formatter, ", {value:?} of view {view}")?;
        }
        if let Some(value) = block {
            write!(formatter, ", block {value:?}")?;
        }
        if self.variant != Variant::Plain {
            write!(formatter, ", {:?}", self.variant)?;
        }
        write!(formatter, ")")
    }
}

/// The table of all messages.
pub(super) struct Messages<P: ViewBased> {
    numbers: Map<Label, MessageId>,
    labels: Vec<Label>,
    verified: BTreeMap<MessageId, Verified<P::Message>>,
    /// The messages of each kind and view.
    pub(super) groups: BTreeMap<(Kind, View), MessageSet>,
    /// The messages about each [`Value`].
    about: [MessageSet; 3],
}

impl<P: ViewBased> Messages<P> {
    pub(super) fn new() -> Self {
        Self {
            numbers: Map::new(),
            labels: Vec::new(),
            verified: BTreeMap::new(),
            groups: BTreeMap::new(),
            about: [MessageSet::ZERO; 3],
        }
    }

    /// Adds a message and returns its number, unless the shipped validation rejects the message.
    pub(super) fn add(
        &mut self,
        setting: &Setting,
        sender: MemberIndex,
        content: Content<P>,
        variant: Variant,
    ) -> Option<MessageId> {
        let meaning = Meaning::of(&content);
        let config = setting.config(setting.honest[0]);
        let verified = P::check(config, sender.peer(), P::message(content)?).ok()?;
        let id = self.intern_label(Label { sender, meaning, variant });
        self.verified.entry(id).or_insert(verified);
        Some(id)
    }

    /// Returns the number of an honest member's statement, which need not have been signed yet.
    pub(super) fn statement_id(&mut self, sender: MemberIndex, meaning: Meaning) -> MessageId {
        self.intern_label(Label { sender, meaning, variant: Variant::Plain })
    }

    pub(super) fn label(&self, id: MessageId) -> Label {
        self.labels[usize::from(id)]
    }

    pub(super) fn verified(&self, id: MessageId) -> Option<&Verified<P::Message>> {
        self.verified.get(&id)
    }

    /// True if some message in `set` is about `value`.
    pub(super) fn any_is_about(&self, set: MessageSet, value: Value) -> bool {
        !(set & self.about[value as usize]).is_zero()
    }

    fn intern_label(&mut self, label: Label) -> MessageId {
        if let Some(id) = self.numbers.get(&label) {
            return *id;
        }
        let id = MessageId::try_from(self.labels.len()).expect("these bounds need a wider MessageSet");
        self.numbers.insert(label, id);
        self.labels.push(label);
        let Meaning { kind, view, proposal, block } = label.meaning;
        *self.groups.entry((kind, view)).or_default() |= only(id);
        if let Some(value) = proposal.map(|(_, value)| value).or(block) {
            self.about[value as usize] |= only(id);
        }
        id
    }
}
