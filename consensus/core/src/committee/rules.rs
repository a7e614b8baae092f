//! Defines the trait that each committee protocol implements ([`Rules`]), and the step function that all
//! these protocols share.
//!
//! [`Common`] handles each input first, and then passes it to the protocol. After each input, the protocol
//! may propose and announce decisions, retransmissions are scheduled, and the journal is compacted if it has
//! grown too long.

use std::fmt::Debug;

use alloy_primitives::B256;
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_types::{Slot, mutant};

use super::common::Common;
use super::fault::check_sender_is_author;
use super::proposing::MempoolDemand;
use super::{
    Attestation, Certificate, CommitteeMessage, Config, Event, Fault, FaultModel, History, Job, MemberIndex,
    Outcome, Payload,
};
use crate::effects::Context;
use crate::protocol::{Input, Peer, Protocol, Status, Verified};
use crate::time::Time;

/// The protocol-specific behaviour of a committee member.
pub trait Rules: Sized + Debug {
    /// The protocol's name in epoch records and on the command line.
    const NAME: &'static str;
    /// The fault model that the protocol tolerates: crash faults or Byzantine faults.
    const MODEL: FaultModel;
    type Message: CommitteeMessage + Clone + Debug + PartialEq + Serialize + DeserializeOwned;
    type Record: Clone + Debug + PartialEq + Serialize + DeserializeOwned;

    /// Adapts the configured limits to the size of the committee.
    fn configure(config: Config) -> Config {
        config
    }
    /// True if the message may be useful to this node. Other messages are dropped before verification
    /// (PBFT-17).
    fn awaits(_config: &Config, _message: &Self::Message) -> bool {
        true
    }
    /// Performs the stateless, protocol-specific checks of a message. The caller verifies certificates and
    /// attestations beforehand, and payloads afterwards.
    fn check(config: &Config, from: MemberIndex, message: &Self::Message) -> Result<(), Fault>;
    /// True if the message does not depend on durable voting state, and may therefore be sent before the
    /// journal is synced.
    fn is_promise_free(message: &Self::Message) -> bool;

    /// Creates the member's state at startup from the journal records and the block log, both of which may be
    /// empty.
    fn start(
        config: Config,
        records: Vec<Self::Record>,
        history: &History,
        cx: &mut Context<'_, Self>,
    ) -> Self;
    /// Returns the records for a compacted journal, which describe this member's entire durable voting state
    /// (GEN-13).
    fn compacted_records(&mut self) -> Vec<Self::Record>;

    fn common(&self) -> &Common;
    fn common_mut(&mut self) -> &mut Common;
    /// Returns the number of slots with state in memory, which must stay bounded (A7).
    fn slots(&self) -> usize;
    fn describe(&self) -> Status;

    /// Handles a member's message.
    fn handle_message(&mut self, from: MemberIndex, message: Self::Message, cx: &mut Context<'_, Self>);
    /// Proposes a payload built from the mempool.
    fn propose(&mut self, payload: Payload, cx: &mut Context<'_, Self>);
    /// Handles blocks that this member has just stored durably. `has_new_certificate` is true if this
    /// member's signature on them completed a new finality certificate.
    fn on_blocks_stored(&mut self, has_new_certificate: bool, cx: &mut Context<'_, Self>);
    /// Handles a block certificate that is higher than any known before.
    fn on_new_certificate(&mut self, cx: &mut Context<'_, Self>);
    /// Handles a member that connected or disconnected.
    fn on_link(&mut self, _peer: Peer, _is_there: bool, _cx: &mut Context<'_, Self>) {}
    /// Runs after every input, to request new proposals and announce decisions.
    fn after_input(&mut self, cx: &mut Context<'_, Self>);

    /// Returns the current leader if it is the only member that may propose.
    fn proposer(&self) -> Option<MemberIndex> {
        None
    }

    /// Returns the next protocol-specific deadline.
    fn deadline(&self) -> Option<Time>;
    /// Handles an expired protocol-specific deadline, for protocols that do not handle it in `after_input`.
    fn on_wake(&mut self, _cx: &mut Context<'_, Self>) {}
    /// Fetches certified blocks that did not arrive in time.
    fn fetch(&mut self, cx: &mut Context<'_, Self>) {
        self.common_mut().fetch_certified(cx);
    }

    /// True if this member is still waiting for responses, and so has messages to retransmit.
    fn is_pending(&self) -> bool;
    /// Returns the unacknowledged messages to retransmit to `to`, or to all members if `to` is `None`.
    fn pending_messages(&mut self, to: Option<Peer>, cx: &mut Context<'_, Self>) -> Vec<Self::Message>;
    /// Retransmits the pending messages when the retransmission timer expires.
    fn on_retransmission_due(&mut self, cx: &mut Context<'_, Self>) {
        self.retransmit(None, cx);
    }
    /// Returns the members that should have a missing payload. They are queried first.
    fn payload_holders(&self, _digest: B256) -> Vec<MemberIndex> {
        Vec::new()
    }

    /// Retransmits the unacknowledged messages, and this member's signatures on blocks that are not final
    /// yet. The recipient is `to`, or every member if `to` is `None`.
    fn retransmit(&mut self, to: Option<Peer>, cx: &mut Context<'_, Self>) {
        for (slot, digest) in self.common().missing_decided_payloads() {
            self.want_body(digest, slot, cx);
        }
        let mut messages = self.pending_messages(to, cx);
        for digest in self.common().bodies.missing() {
            self.ask_for_body(digest, cx);
        }
        let common = self.common();
        if let Some(me) = common.me() {
            let own = common.attestations.uncertified_by(me).take(common.limits().in_flight as usize);
            messages.extend(own.map(Self::Message::attestation));
        }
        for message in messages {
            match to {
                Some(peer) => cx.send(peer, message),
                None => cx.broadcast(message),
            }
        }
    }

    /// Requests a payload, unless it has already been requested. Later retransmissions repeat the request.
    fn want_body(&mut self, digest: B256, slot: Slot, cx: &mut Context<'_, Self>) {
        if self.common_mut().bodies.mark_missing(digest, slot) {
            self.ask_for_body(digest, cx);
        }
    }

    fn ask_for_body(&mut self, digest: B256, cx: &mut Context<'_, Self>) {
        let holders = self.payload_holders(digest);
        self.common_mut().ask_for_body(digest, holders, cx);
    }

    /// Handles one input.
    fn handle_input(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        let common = self.common_mut();
        match input {
            Input::Message { from, message } => {
                let member = common.config.committee.member(from);
                let message = message.into_inner();
                if let Some(member) = member {
                    if let Some(executed) = message.executed() {
                        common.note_status_report(member, executed, cx.now());
                    }
                    self.handle_message(member, message, cx);
                } else if let Some(certificate) = message.as_certified() {
                    // A certificate is self-authenticating, so any node may send it.
                    self.adopt_certificate(certificate.clone(), cx);
                }
            }
            Input::Connected(peer) => {
                common.retransmission.end_fetch_back_off(cx.now());
                self.retransmit(Some(peer), cx);
                self.on_link(peer, true, cx);
            }
            Input::Disconnected(peer) => self.on_link(peer, false, cx),
            Input::Demand { oldest_since, turn_since, bytes } => {
                common.proposing.demand = MempoolDemand { oldest_since, turn_since, bytes, is_newer: true };
            }
            Input::Executed { position, block_hash } => {
                let has_new_certificate = common.on_executed(position, block_hash, cx);
                if common.halted().is_none() {
                    self.on_blocks_stored(has_new_certificate, cx);
                }
            }
            Input::Refused { reason, .. } => {
                let slot = Slot(common.executed.0 + 1);
                common.halt_on_divergence(slot, format!("a refusal ({reason})"), "a decision".to_owned(), cx);
            }
            Input::Done(Outcome::Assembled(payload)) => {
                common.proposing.on_assembled(payload.as_ref(), &common.config.limits, cx.now());
                if let Some(payload) = payload {
                    common.in_flight.add(&payload, cx.now());
                    self.propose(payload, cx);
                }
            }
            Input::Done(Outcome::Installed { position, block_hash }) => {
                common.on_blocks_downloaded(position, block_hash, cx);
                if common.halted().is_none() {
                    self.on_blocks_stored(false, cx);
                }
            }
            Input::Done(Outcome::Ended { position }) => common.ended_at = Some(position.slot),
            Input::Done(Outcome::Superseded) => common.is_superseded = true,
            Input::Done(Outcome::Measured(measurements)) => {
                common.timeout.record_measurements(measurements, common.quorum(), cx.now());
            }
            Input::Wake => self.wake(cx),
            Input::Loaded { .. } => {}
        }
    }

    /// Acts on the deadlines that have passed.
    fn wake(&mut self, cx: &mut Context<'_, Self>) {
        let (repeats, fetches) = self.common_mut().retransmission.take_due(cx.now());
        self.on_wake(cx);
        if fetches {
            self.fetch(cx);
        }
        if repeats {
            let is_pending = self.is_pending();
            let common = self.common_mut();
            common.retransmission.schedule_next(is_pending, &common.config.limits, cx);
            if !mutant!("gen-8-no-retransmit") {
                self.on_retransmission_due(cx);
            }
        }
    }

    /// Handles a verified block certificate from any sender.
    fn adopt_certificate(&mut self, certificate: Certificate, cx: &mut Context<'_, Self>) {
        if self.common_mut().adopt_certificate_if_newer(certificate, cx) {
            self.on_new_certificate(cx);
        }
    }

    /// Counts a member's attestation.
    fn count_attestation(&mut self, attestation: Attestation, cx: &mut Context<'_, Self>) {
        if self.common_mut().record_attestation(attestation, cx) {
            self.on_new_certificate(cx);
        }
    }
}

impl<R: Rules> Protocol for R {
    const NAME: &'static str = <R as Rules>::NAME;
    type Config = Config;
    type Message = <R as Rules>::Message;
    type Record = <R as Rules>::Record;
    type History = History;
    type Job = Job;
    type Outcome = Outcome;
    type Event = Event;
    type Fault = Fault;

    fn check(
        config: &Config,
        from: Peer,
        message: <R as Rules>::Message,
    ) -> Result<Verified<<R as Rules>::Message>, Fault> {
        let committee = &config.committee;
        if let Some(certificate) = message.as_certified() {
            // A certificate is self-authenticating, so any node may send it.
            certificate.verify(committee)?;
            return Ok(Verified::new(message));
        }
        // The crash-fault-tolerant protocols do not sign their votes, so only the sender's identity keeps an
        // untrusted peer's vote out of a quorum.
        let from = committee.member(from).ok_or(Fault::NotAMember)?;
        // Attestations are combined without another check. A forged one would make this member report a block
        // as final without a quorum.
        if let Some(attestation) = message.as_attestation() {
            check_sender_is_author(from, attestation.member)?;
            config.horizon.check_once("attestation", attestation, || {
                attestation.is_valid(committee).ok_or(Fault::BadSignature(from))
            })?;
        }
        <R as Rules>::check(config, from, &message)?;
        // A decision cannot be undone, and a decided payload that the ledger rejects halts every member.
        if let Some(payload) = message.payload() {
            config.validity.check(payload).map_err(Fault::InvalidPayload)?;
        }
        Ok(Verified::new(message))
    }

    fn awaits(config: &Config, message: &<R as Rules>::Message) -> bool {
        <R as Rules>::awaits(config, message)
    }

    fn is_promise_free(message: &<R as Rules>::Message) -> bool {
        <R as Rules>::is_promise_free(message)
    }

    fn recover(
        config: Config,
        records: Vec<<R as Rules>::Record>,
        history: History,
        cx: &mut Context<'_, Self>,
    ) -> Self {
        let read =
            records.iter().map(|record| config.limits.journal_weight(record)).fold(0, usize::saturating_add);
        let mut member = Self::start(config, records, &history, cx);
        if !synod_types::mutant!("gen-13-start-counts-nothing") {
            let common = member.common_mut();
            common.journalled_bytes = common.journalled_bytes.saturating_add(read);
        }
        member
    }

    /// Processes one input, and then updates the timers and the journal. A halted member ignores all inputs.
    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        // A halted member's state contradicts the committee's, so its votes could help to extend a fork.
        if self.common().halted().is_none() {
            self.handle_input(input, cx);
        }
        if self.common().halted().is_some() {
            return;
        }
        let common = self.common_mut();
        common.adapt_limits(cx.now());
        common.detect_stuck_ledger(cx.now());
        common.proposing.due = None;
        self.after_input(cx);
        let is_pending = self.common().retransmission.is_idle() && self.is_pending();
        let proposer = self.proposer();
        let common = self.common_mut();
        common.forward_to_leader_if_due(proposer, cx);
        if is_pending {
            common.retransmission.schedule_first(&common.config, cx);
        }
        if common.take_compaction_due() {
            cx.restate(self.compacted_records());
        }
    }

    fn wake_at(&self) -> Option<Time> {
        let common = self.common();
        let all = [
            Some(common.retransmission.next_deadline()),
            common.proposing.due,
            common.censorship.due,
            common.progress.stuck_at,
            self.deadline(),
        ];
        if common.halted().is_some() {
            return None;
        }
        all.into_iter().flatten().min()
    }

    fn status(&self) -> Status {
        self.describe()
    }
}
