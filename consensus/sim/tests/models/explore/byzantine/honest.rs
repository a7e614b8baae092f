//! Drives one honest member, which is the shipped state machine behind the shipped replica, and checks the
//! rules that concern this member alone.

use std::rc::Rc;

use synod_consensus_core::committee::{
    Attestation, CommitteeMessage, Event, Evidence, History, MemberIndex, Outcome, SignedStatement,
};
use synod_consensus_core::views::messages::{View, Vote};
use synod_consensus_core::{Durable, Effect, FrameNumber, Input, Replica, Time};
use synod_sim::committee::view_based::{Content, ViewBased};
use synod_types::codec;

use super::messages::{Kind, Meaning, MessageId, MessageSet, Messages, Variant, only};
use super::setting::{Map, SLOT, Setting, Value};
use crate::explore::member::{Synced, WALL};

/// A property that must hold in every state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rule {
    /// Honest members never execute, decide or certify different values.
    Agreement,
    /// No two statements of an honest member form evidence, its messages pass validation, and it accuses
    /// other members only with valid evidence.
    NoFalseAccusation,
    /// A member sends a new statement only after its journal is synced, and votes only with the payload.
    Durability,
}

#[derive(Debug)]
pub(super) struct Violation {
    pub(super) rule: Rule,
    pub(super) description: String,
}

fn violated(rule: Rule, description: String) -> Result<(), Violation> {
    Err(Violation { rule, description })
}

/// An input to an honest member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Step {
    Receive(MessageId),
    /// The other members complain about this member's view.
    Timeout,
    /// The mempool supplies a payload.
    Propose(Value),
    /// A peer connects, so the member retransmits its pending messages.
    Retransmit,
    /// The member restarts from its journal and its block log.
    Restart,
}

/// The actions that a member has taken so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Summary {
    pub(super) signed: MessageSet,
    pub(super) view: View,
    pub(super) is_changing_view: bool,
    pub(super) executed: Option<Value>,
    pub(super) certified: Option<Value>,
    /// The member's summary at each of its restarts.
    pub(super) restarts: Vec<Summary>,
    /// True if the member has proposed for a second slot, which is outside the bounds.
    pub(super) is_past_slot: bool,
}

/// The setting and the tables that all members share.
pub(super) struct Shared<P: ViewBased> {
    pub(super) setting: Setting,
    pub(super) messages: Messages<P>,
    /// Whether each encoded pair of statements is valid evidence.
    proofs: Map<Vec<u8>, bool>,
    /// The fault, if any, that validation finds in each encoded message of a member.
    faults: Map<(MemberIndex, Vec<u8>), Option<String>>,
    /// True once an honest member has reported evidence against a Byzantine member.
    pub(super) has_caught_byzantine: bool,
}

impl<P: ViewBased> Shared<P> {
    pub(super) fn new(setting: Setting) -> Self {
        let messages = Messages::new();
        Self { setting, messages, proofs: Map::new(), faults: Map::new(), has_caught_byzantine: false }
    }

    fn is_proof(&mut self, evidence: &Evidence) -> bool {
        let entry = self.proofs.entry(codec::encode(evidence));
        *entry.or_insert_with(|| P::is_proof(evidence, &self.setting.committee))
    }

    fn validate(&mut self, sender: MemberIndex, message: &P::Message) -> Result<(), Violation> {
        let fault = self.faults.entry((sender, codec::encode(message))).or_insert_with(|| {
            let checked = P::check(self.setting.config(sender), sender.peer(), message.clone());
            checked.err().map(|fault| fault.to_string())
        });
        match fault {
            Some(fault) => violated(Rule::NoFalseAccusation, format!("its message is rejected: {fault}")),
            None => Ok(()),
        }
    }
}

/// One honest member's whole state.
#[derive(Clone)]
pub(super) struct Honest<P: ViewBased> {
    pub(super) me: MemberIndex,
    pub(super) summary: Summary,
    replica: Replica<P>,
    journal: Rc<Vec<P::Record>>,
    /// Everything that this member has signed, in the form that evidence uses.
    statements: Rc<Vec<SignedStatement>>,
}

impl<P: ViewBased> Honest<P> {
    pub(super) fn new(setting: &Setting, me: MemberIndex) -> Self {
        let replica = Self::recover(setting, me, Vec::new(), History::default());
        Self { me, summary: Summary::default(), replica, journal: Rc::default(), statements: Rc::default() }
    }

    /// Takes one step, supplies any payload that the member then lacks, and updates the summary.
    pub(super) fn take_step(&mut self, step: Step, shared: &mut Shared<P>) -> Result<(), Violation> {
        let byzantine = shared.setting.byzantine[0];
        match step {
            Step::Receive(id) => self.receive(id, shared)?,
            Step::Timeout => {
                for from in shared.setting.committee.indexes() {
                    if from != self.me {
                        self.receive_unsigned(from, P::complaint(self.summary.view), shared)?;
                    }
                }
            }
            Step::Propose(value) => {
                self.input(Input::Done(Outcome::Assembled(value.payload().cloned())), shared)?;
            }
            Step::Retransmit => self.input(Input::Connected(byzantine.peer()), shared)?,
            Step::Restart => self.restart(shared)?,
        }
        let [_, missing_payloads, _] = self.replica.protocol().common().sizes();
        if missing_payloads > 0 {
            for payload in Value::ALL.into_iter().filter_map(Value::payload) {
                self.receive_unsigned(byzantine, P::Message::body(payload.clone()), shared)?;
            }
        }
        let machine = self.replica.protocol();
        let ((view, is_active), _) = machine.leadership().expect("every view has a primary");
        self.summary.view = View(view);
        self.summary.is_changing_view = is_active == 0;
        let certificate = machine.common().newest_certificate();
        self.summary.certified = certificate.map(|certificate| Value::of_block(certificate.statement));
        Ok(())
    }

    fn recover(setting: &Setting, me: MemberIndex, records: Vec<P::Record>, history: History) -> Replica<P> {
        let durable = Durable::proven_by(&Synced(FrameNumber(0)));
        Replica::recover(setting.config(me).clone(), records, history, &durable, 0, Time(0), WALL)
    }

    fn restart(&mut self, shared: &mut Shared<P>) -> Result<(), Violation> {
        let certificate = self.replica.protocol().common().newest_certificate().cloned();
        let mut history = History { certificate, ..History::default() };
        if let Some(value) = self.summary.executed {
            history.executed = SLOT;
            history.block_hash = value.block().block_hash;
            if history.certificate.is_none() {
                history.uncertified.push(history.block_hash);
            }
        }
        self.summary.restarts.push(self.summary.clone());
        self.replica = Self::recover(&shared.setting, self.me, self.journal.to_vec(), history);
        self.sync_and_perform_effects(shared)
    }

    fn receive(&mut self, id: MessageId, shared: &mut Shared<P>) -> Result<(), Violation> {
        let from = shared.messages.label(id).sender.peer();
        let message = shared.messages.verified(id).expect("an available message exists").clone();
        if !P::awaits(shared.setting.config(self.me), &message.clone().into_inner()) {
            return Ok(());
        }
        self.input(Input::Message { from, message }, shared)
    }

    fn receive_unsigned(
        &mut self,
        from: MemberIndex,
        message: P::Message,
        shared: &mut Shared<P>,
    ) -> Result<(), Violation> {
        let from = from.peer();
        let message = P::check(shared.setting.config(self.me), from, message).expect("the message is valid");
        self.input(Input::Message { from, message }, shared)
    }

    fn input(&mut self, input: Input<P>, shared: &mut Shared<P>) -> Result<(), Violation> {
        self.replica.step(input, Time(0), WALL);
        self.sync_and_perform_effects(shared)
    }

    /// Syncs the journal, and performs the effects that the replica releases before and after the sync.
    fn sync_and_perform_effects(&mut self, shared: &mut Shared<P>) -> Result<(), Violation> {
        if let Some(frame) = self.replica.take_frame() {
            let signed = self.summary.signed;
            self.perform_effects(shared)?;
            if self.summary.signed != signed {
                return violated(Rule::Durability, "it sends a statement before the sync".to_owned());
            }
            assert!(!frame.restates, "the journal is too short to be compacted");
            Rc::make_mut(&mut self.journal).extend(frame.records);
            self.replica.durable(&Durable::proven_by(&Synced(frame.number)));
        }
        self.perform_effects(shared)?;
        self.reveal_unsent(shared)
    }

    fn perform_effects(&mut self, shared: &mut Shared<P>) -> Result<(), Violation> {
        let mut accused = Vec::new();
        let mut convicted = Vec::new();
        let mut executed = None;
        while let Some(effect) = self.replica.next_effect() {
            match effect {
                Effect::Send { message, .. } | Effect::Broadcast(message) => {
                    shared.validate(self.me, &message)?;
                    if let Some(content) = P::statement(message) {
                        self.publish(content, shared)?;
                    }
                }
                Effect::Append { digest, .. } => executed = Some(Value::of_digest(digest)),
                Effect::Accuse { peer, .. } => accused.push(peer),
                // Valid evidence against an honest member is found at that member, by `remember`.
                Effect::Tell(Event::Caught(evidence)) => {
                    if !shared.is_proof(&evidence) {
                        return violated(Rule::NoFalseAccusation, "it reports invalid evidence".to_owned());
                    }
                    convicted.push(evidence.member.peer());
                    shared.has_caught_byzantine |= shared.setting.byzantine.contains(&evidence.member);
                }
                Effect::Tell(Event::Diverged { ours, theirs, .. }) => {
                    return violated(Rule::Agreement, format!("it learns both {ours} and {theirs}"));
                }
                _ => {}
            }
        }
        if accused != convicted {
            return violated(Rule::NoFalseAccusation, format!("it accuses {accused:?} without evidence"));
        }
        let Some(value) = executed else { return Ok(()) };
        if self.summary.executed.replace(value).is_some() {
            return violated(Rule::Agreement, "it executes the slot twice".to_owned());
        }
        let block = value.block();
        self.input(Input::Executed { position: block.position, block_hash: block.block_hash }, shared)
    }

    /// Publishes the votes and the attestation that a BPCon primary keeps until it has a certificate.
    fn reveal_unsent(&mut self, shared: &mut Shared<P>) -> Result<(), Violation> {
        for (phase, choice) in self.replica.protocol().unsent_votes() {
            if !self.has_signed(Meaning::of_vote(phase, choice), shared) {
                let vote =
                    Vote::new(&shared.setting.committee, shared.setting.signer(self.me), phase, choice);
                self.publish(Content::Vote(vote, None), shared)?;
            }
        }
        let Some(block) = self.summary.executed.map(Value::block) else { return Ok(()) };
        if self.has_signed(Meaning::of_block(Kind::Attestation, block), shared) {
            return Ok(());
        }
        let attestation = Attestation::new(&shared.setting.committee, shared.setting.signer(self.me), block);
        self.publish(Content::Attestation(attestation), shared)
    }

    fn has_signed(&self, meaning: Meaning, shared: &mut Shared<P>) -> bool {
        self.summary.signed.bit(shared.messages.statement_id(self.me, meaning).into())
    }

    /// Makes a statement of this member available to all members. Ignores forwarded statements.
    fn publish(&mut self, content: Content<P>, shared: &mut Shared<P>) -> Result<(), Violation> {
        let statement: SignedStatement = match &content {
            Content::Vote(vote, _) if vote.choice.slot != SLOT => {
                self.summary.is_past_slot = true;
                return Ok(());
            }
            Content::Vote(vote, _) => {
                let is_proposal = Meaning::of(&content).kind == Kind::Proposal;
                if !is_proposal && !self.replica.protocol().has_payload(vote.choice) {
                    return violated(Rule::Durability, "it votes without the payload".to_owned());
                }
                vote.into()
            }
            Content::NewView(new_view) if new_view.view.primary(&shared.setting.committee) == self.me => {
                for proposal in &new_view.pre_prepares {
                    self.publish(Content::Vote(*proposal, None), shared)?;
                }
                new_view.into()
            }
            Content::ViewChange(change) => change.into(),
            Content::Attestation(attestation) => attestation.into(),
            _ => return Ok(()),
        };
        let id = shared.messages.statement_id(self.me, Meaning::of(&content));
        if shared.messages.verified(id).is_none() {
            shared.messages.add(&shared.setting, self.me, content, Variant::Plain);
        }
        self.summary.signed |= only(id);
        self.store_and_check_statement(statement, id, shared)
    }

    /// Stores a statement, and checks that it forms no evidence with any statement of this member.
    fn store_and_check_statement(
        &mut self,
        new: SignedStatement,
        id: MessageId,
        shared: &mut Shared<P>,
    ) -> Result<(), Violation> {
        if self.statements.contains(&new) {
            return Ok(());
        }
        Rc::make_mut(&mut self.statements).push(new.clone());
        for known in self.statements.iter() {
            for (first, second) in [(known, &new), (&new, known)] {
                if shared.is_proof(&Evidence {
                    member: self.me,
                    first: first.clone(),
                    second: second.clone(),
                }) {
                    let label = shared.messages.label(id);
                    return violated(Rule::NoFalseAccusation, format!("{label} is evidence against it"));
                }
            }
        }
        Ok(())
    }
}
