//! Implements the leader election and phase 1 that Multi-Paxos and Fast Paxos share.
//!
//! - `timers`: timeouts and back-off, which Zab also uses.
//! - `leadership`: elections, heartbeats and stepping down (MPX-1, MPX-12).
//! - [`promises`]: phase 1 for all slots at once, with promises split into parts (MPX-3, MPX-4).
//!
//! Departure from the papers: before a member starts a new ballot, it checks that a quorum has also lost the
//! leader (PROBE, WILLING), as in Raft's PreVote.

pub(crate) mod leadership;
pub mod promises;
pub(crate) mod timers;

use std::fmt;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;

use self::leadership::{ElectionAction, ElectionRole, LeaderElection};
use self::promises::{Accepted, CollectedPromises, Promise};
use crate::committee::fault::check_sender_is_author;
use crate::committee::rules::Rules;
use crate::committee::{Committee, Common, Fault, MemberIndex, SyncStatus};
use crate::effects::Context;
use crate::protocol::Peer;

/// The highest valid round number of a ballot. Real elections never reach it, because each raises the round
/// by only one.
pub const ROUND_LIMIT: u64 = 1 << 62;

/// A leader's ballot. Ballots are ordered by (round, member). Round 0 is before all ballots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Ballot {
    /// The round number, which increases with each new ballot.
    pub round: u64,
    /// The member that owns the ballot. No other member ever leads with this ballot.
    pub member: MemberIndex,
}

impl fmt::Display for Ballot {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.round, self.member)
    }
}

impl Ballot {
    /// Checks that the ballot's owner is in the committee and that its round is in range.
    pub(crate) fn check(self, committee: &Committee) -> Result<(), Fault> {
        if committee.has(self.member) && (1..=ROUND_LIMIT).contains(&self.round) {
            return Ok(());
        }
        Err(Fault::AgainstTheRules(format!("uses ballot {self}, which is invalid")))
    }

    /// Checks the ballot, and that it belongs to the sender.
    pub(crate) fn check_owned_by(self, from: MemberIndex, committee: &Committee) -> Result<(), Fault> {
        check_sender_is_author(from, self.member)?;
        self.check(committee)
    }
}

/// A leader election or phase 1 message. Each protocol maps these variants to its own message type.
#[derive(Debug)]
pub(crate) enum ElectionMessage<V> {
    /// A pre-vote request: asks whether the receiver has also lost the leader. The response is not a promise.
    Probe(Ballot),
    /// A positive pre-vote response: the sender has also lost contact with the leader, and would promise this
    /// ballot.
    Willing(Ballot),
    /// Phase 1a: requests a promise for all slots starting at `from`.
    Prepare { ballot: Ballot, from: Slot },
    /// Phase 1b: one part of the sender's promise.
    Promise(Promise<V>),
    /// Rejects `ballot`, because the sender has already promised the higher ballot `promised`.
    Refused { ballot: Ballot, promised: Ballot },
    /// The leader is alive.
    Heartbeat(Ballot),
    /// The sender follows the leader of this ballot.
    Following(Ballot),
}

/// The maximum number of chosen values in one response to a lagging member.
const DECISIONS_PER_RESPONSE: u64 = 8;

/// A protocol with ballot-based leaders. The trait provides leader election, phase 1, and catch-up for
/// lagging members.
pub(crate) trait BallotProtocol: Rules {
    /// The type with which a phase 1 promise reports the value that its sender accepted for one log slot.
    type Vote: Accepted;

    fn election(message: ElectionMessage<Self::Vote>) -> Self::Message;
    /// Builds the message that reports a chosen value to a member that missed it.
    fn chosen(slot: Slot, digest: Option<B256>) -> Self::Message;
    /// Builds the journal record for a promised ballot.
    fn promised(ballot: Ballot) -> Self::Record;

    /// Returns the election state together with the protocol-independent state of the member.
    fn leadership(&mut self) -> (&mut LeaderElection<Self::Vote>, &mut Common);
    /// Returns the last value that this member accepted for each slot, sorted by slot.
    fn accepted(&self) -> Vec<Self::Vote>;
    /// Begins phase 2 with the accepted values that a quorum's promises reported. Slots up to `final_through` are
    /// already final.
    fn lead(
        &mut self,
        ballot: Ballot,
        final_through: Slot,
        reported: Vec<Self::Vote>,
        cx: &mut Context<'_, Self>,
    );
    /// Sends a heartbeat, and continues the leader's pending proposals.
    fn continue_leading(&mut self, ballot: Ballot, cx: &mut Context<'_, Self>);

    fn on_election(
        &mut self,
        from: MemberIndex,
        message: ElectionMessage<Self::Vote>,
        cx: &mut Context<'_, Self>,
    ) {
        let (leadership, common) = self.leadership();
        match message {
            ElectionMessage::Probe(ballot) => leadership.on_pre_vote_request(from, ballot, common, cx),
            ElectionMessage::Willing(ballot) => {
                if leadership.on_pre_vote_granted(from, ballot, common, cx) {
                    self.prepare(ballot, cx);
                }
            }
            ElectionMessage::Prepare { ballot, from: first } => {
                if leadership.try_promise(from, ballot, common, cx) {
                    for promise in self.promises(ballot, first) {
                        cx.send(from.peer(), Self::election(ElectionMessage::Promise(promise)));
                    }
                }
            }
            ElectionMessage::Promise(promise) => self.on_promise(from, promise, cx),
            ElectionMessage::Refused { ballot, promised } => {
                leadership.on_refused(ballot, promised, common, cx);
            }
            ElectionMessage::Heartbeat(ballot) => {
                if leadership.try_follow(from, ballot, common, cx) && common.is_voter() {
                    cx.send(from.peer(), Self::election(ElectionMessage::Following(ballot)));
                }
            }
            ElectionMessage::Following(ballot) => leadership.on_following(from, ballot, cx.now()),
        }
    }

    /// Handles an expired election timer by starting phase 1 or sending a heartbeat.
    fn on_election_timer(&mut self, cx: &mut Context<'_, Self>) {
        let (leadership, common) = self.leadership();
        match leadership.on_wake(common, cx) {
            Some(ElectionAction::Prepare(ballot)) => self.prepare(ballot, cx),
            Some(ElectionAction::SendHeartbeat(ballot)) => self.continue_leading(ballot, cx),
            None => {}
        }
    }

    /// Broadcasts PREPARE (phase 1a), and immediately counts this member's own promise.
    fn prepare(&mut self, ballot: Ballot, cx: &mut Context<'_, Self>) {
        let (leadership, common) = self.leadership();
        let from = Slot(common.certified_slot().0 + 1);
        if !leadership.begin_phase1(ballot, CollectedPromises::from(from), common, cx) {
            return;
        }
        cx.broadcast(Self::election(ElectionMessage::Prepare { ballot, from }));
        for promise in self.promises(ballot, from) {
            self.on_promise(ballot.member, promise, cx);
        }
    }

    fn promises(&self, ballot: Ballot, from: Slot) -> Vec<Promise<Self::Vote>> {
        Promise::parts(ballot, from, self.accepted().into_iter(), self.common())
    }

    fn on_promise(&mut self, member: MemberIndex, promise: Promise<Self::Vote>, cx: &mut Context<'_, Self>) {
        let (leadership, common) = self.leadership();
        let ElectionRole::Preparing { ballot, phase1 } = &mut leadership.role else { return };
        // A promise for another ballot may omit later votes. Fewer promises than a quorum may all come from
        // members that missed a chosen value. In both cases, the leader could overwrite that value.
        if *ballot != promise.ballot || phase1.add_part(member, promise) < common.quorum() {
            return;
        }
        let role = std::mem::replace(&mut leadership.role, ElectionRole::Following);
        let ElectionRole::Preparing { ballot, phase1 } = role else { return };
        let from = phase1.from;
        let (accepted, trimmed) = phase1.into_complete();
        let followers = accepted.keys().copied().filter(|member| *member != ballot.member);
        leadership.become_leader(ballot, followers, cx);
        // Slots that other members have trimmed are settled. They are fetched as blocks, and nothing is
        // proposed for them (MPX-4).
        for certificate in trimmed {
            self.adopt_certificate(certificate, cx);
        }
        let final_through = Slot(self.common().certified_slot().0.max(from.0 - 1));
        self.lead(ballot, final_through, accepted.into_values().flatten().collect(), cx);
        let (leadership, common) = self.leadership();
        if let Some(ballot) = leadership.confirm_leadership(common, cx) {
            self.continue_leading(ballot, cx);
        }
    }

    /// Retries an unfinished election attempt. A probe is sent directly, while a phase 1a message is returned
    /// for the caller to send.
    fn retry_election(&mut self, to: Option<Peer>, cx: &mut Context<'_, Self>) -> Option<Self::Message> {
        let (leadership, common) = self.leadership();
        if to.is_none()
            && matches!(leadership.role, ElectionRole::Probing { .. })
            && let Some(ballot) = leadership.start_pre_vote(common, cx)
        {
            // The ballot may be higher than in the previous probe, because of messages received since.
            self.prepare(ballot, cx);
        }
        let ElectionRole::Preparing { ballot, phase1 } = &self.leadership().0.role else { return None };
        Some(Self::election(ElectionMessage::Prepare { ballot: *ballot, from: phase1.from }))
    }

    /// Records the value that was chosen (decided) for a log slot. This member either counted a quorum of
    /// votes itself, or learned the decision from another member.
    fn record_chosen(&mut self, slot: Slot, digest: Option<B256>, cx: &mut Context<'_, Self>) {
        // Decisions for pruned or distant slots are dropped, so that memory stays bounded.
        if !self.common().is_slot_tracked(slot) {
            return;
        }
        if let Some(missing) = self.common_mut().decide(slot, digest, cx) {
            self.want_body(missing, slot, cx);
        }
        self.deliver(cx);
    }

    /// Passes the decided log slots to the ledger for execution.
    fn deliver(&mut self, cx: &mut Context<'_, Self>) {
        let (leadership, common) = self.leadership();
        if common.deliver(cx) {
            leadership.reset_election_back_off();
        }
    }

    /// Sends a lagging member the chosen values that it lacks, and the newest certificate.
    fn on_status(&mut self, from: MemberIndex, sync_status: SyncStatus, cx: &mut Context<'_, Self>) {
        let common = self.common_mut();
        if !common.may_respond_to_status(from.peer(), cx.now()) {
            return;
        }
        for ahead in 1..=DECISIONS_PER_RESPONSE {
            let slot = Slot(sync_status.executed.0.saturating_add(ahead));
            let Some(digest) = common.decided(slot) else { break };
            cx.send(from.peer(), Self::chosen(slot, digest));
        }
        common.send_newer_certificate(from.peer(), sync_status.certified, cx);
    }
}

/// Implements the boilerplate items of [`BallotProtocol`] for a protocol whose messages, records and fields use
/// the conventional names.
macro_rules! impl_ballot_boilerplate {
    () => {
        type Vote = Vote;

        fn election(message: ElectionMessage<Vote>) -> Message {
            match message {
                ElectionMessage::Probe(ballot) => Message::Probe { ballot },
                ElectionMessage::Willing(ballot) => Message::Willing { ballot },
                ElectionMessage::Prepare { ballot, from } => Message::Prepare { ballot, from },
                ElectionMessage::Promise(promise) => Message::Promise(promise),
                ElectionMessage::Refused { ballot, promised } => Message::Refused { ballot, promised },
                ElectionMessage::Heartbeat(ballot) => Message::Heartbeat { ballot },
                ElectionMessage::Following(ballot) => Message::Following { ballot },
            }
        }

        fn chosen(slot: Slot, digest: Option<B256>) -> Message {
            Message::Chosen { slot, digest }
        }

        fn promised(ballot: Ballot) -> Record {
            Record::Promised(ballot)
        }

        fn leadership(&mut self) -> (&mut LeaderElection<Vote>, &mut Common) {
            (&mut self.leadership, &mut self.common)
        }
    };
}

pub(crate) use impl_ballot_boilerplate;

impl Common {
    /// True if this member keeps messages about the log slot: the slot is neither pruned nor too far ahead.
    pub(crate) fn is_slot_tracked(&self, slot: Slot) -> bool {
        let above = self.limits().window.saturating_mul(2);
        let high = self.certified_slot().max(self.executed).0.saturating_add(above);
        slot > self.prune_floor() && slot.0 <= high
    }
}
