//! Leader election for ballot-based protocols: pre-vote probes, rejections, heartbeats and stepping down
//! (MPX-1, MPX-12).
//!
//! A member that stops hearing from the leader first probes whether a quorum has also lost the leader. A
//! member with a broken link therefore cannot depose a working leader. After a failed ballot, a member waits
//! for a random time before it tries again. Timers affect only which member leads, never safety.
//!
//! A leader that makes no progress on pending work for too long is considered lost, even if it keeps sending
//! messages (GEN-18). A leader whose ledger is stuck steps down (GEN-19). Such a member lacks certified
//! blocks, so it does not probe either.

use std::collections::BTreeMap;

use synod_types::mutant;

use super::promises::CollectedPromises;
use super::timers::ElectionTimers;
use super::{Ballot, BallotProtocol, ElectionMessage};
use crate::committee::{Common, Event, MemberIndex};
use crate::effects::Context;
use crate::time::Time;

/// A member's role in leader election. `V` is the type of the accepted values that members report in Paxos
/// phase 1.
#[derive(Debug, Clone)]
pub(crate) enum ElectionRole<V> {
    /// The member follows a leader, or waits for a leader to appear.
    Following,
    /// The member runs a pre-vote. `willing` records when each member confirmed that it has also lost the
    /// leader.
    Probing { ballot: Ballot, willing: BTreeMap<MemberIndex, Time> },
    /// The member runs Paxos phase 1 and collects promises.
    Preparing { ballot: Ballot, phase1: CollectedPromises<V> },
    /// The member is the leader (Paxos phase 2). `followers` records when each follower last acknowledged the
    /// ballot.
    Leading { ballot: Ballot, followers: BTreeMap<MemberIndex, Time> },
}

/// One member's leader election state.
#[derive(Debug, Clone)]
pub(crate) struct LeaderElection<V> {
    /// The highest ballot that this member has promised. It is stored in the vote journal.
    promised: Ballot,
    /// The highest round reported by a member that rejected one of this member's ballots.
    seen_round: u64,
    pub(crate) role: ElectionRole<V>,
    /// The ballot of the last known leader.
    leader: Option<Ballot>,
    /// When this member last received a message from the leader, or last sent a promise to a candidate.
    heard_at: Option<Time>,
    timers: ElectionTimers,
}

/// The action that the protocol must take when an election timer expires.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ElectionAction {
    /// Start Paxos phase 1 with this ballot, because a quorum has lost contact with the leader.
    Prepare(Ballot),
    /// The leader still has a quorum of followers, and must send a heartbeat.
    SendHeartbeat(Ballot),
}

impl<V> LeaderElection<V> {
    /// Creates the initial state. Members with lower indexes probe earlier, so that the first member becomes
    /// the first leader.
    pub(crate) fn new(common: &Common, now: Time) -> Self {
        let index = common.me().unwrap_or(MemberIndex(0)).0;
        let wait = u64::from(index).saturating_mul(common.limits().base_timeout_ms / 4);
        Self {
            promised: Ballot::default(),
            seen_round: 0,
            role: ElectionRole::Following,
            leader: None,
            heard_at: None,
            timers: ElectionTimers::new(now.plus_ms(wait)),
        }
    }

    /// Restores a promise from the journal.
    pub(crate) fn restore_promise(&mut self, ballot: Ballot) {
        self.promised = self.promised.max(ballot);
    }

    pub(crate) fn promised(&self) -> Ballot {
        self.promised
    }

    /// Returns the ballot of the last known leader, which may be this member.
    pub(crate) fn leader(&self) -> Option<Ballot> {
        self.leader
    }

    /// Returns this member's ballot if it is the leader.
    pub(crate) fn leading_ballot(&self) -> Option<Ballot> {
        if let ElectionRole::Leading { ballot, .. } = &self.role { Some(*ballot) } else { None }
    }

    /// True if this member is a candidate, either in the pre-vote or in phase 1.
    pub(crate) fn is_candidate(&self) -> bool {
        matches!(self.role, ElectionRole::Probing { .. } | ElectionRole::Preparing { .. })
    }

    fn own_ballot(&self) -> Option<Ballot> {
        match &self.role {
            ElectionRole::Following => None,
            ElectionRole::Probing { ballot, .. }
            | ElectionRole::Preparing { ballot, .. }
            | ElectionRole::Leading { ballot, .. } => Some(*ballot),
        }
    }

    /// Returns this member's lowest ballot above all rounds that it has used, promised or seen.
    pub(crate) fn next_ballot(&self, member: MemberIndex) -> Ballot {
        Ballot { round: self.promised.round.max(self.seen_round).saturating_add(1), member }
    }

    /// Starts a pre-vote to find out whether a quorum has lost contact with the leader. Returns the ballot if
    /// Paxos phase 1 may begin immediately. A member that is missing final blocks starts no pre-vote until it
    /// has caught up.
    pub(crate) fn start_pre_vote<P: BallotProtocol>(
        &mut self,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) -> Option<Ballot> {
        let may_lead = common.fetching.is_none()
            && common.certified_slot() <= common.executed
            && common.end_certificate().is_none();
        let me = match common.me() {
            Some(me) if may_lead => me,
            _ => {
                self.restart_leader_timeout(common, cx);
                return None;
            }
        };
        let ballot = self.next_ballot(me);
        if self.own_ballot() != Some(ballot) {
            self.role = ElectionRole::Probing { ballot, willing: BTreeMap::new() };
        }
        if mutant!("mpx-12-no-probe") {
            return Some(ballot);
        }
        cx.broadcast(P::election(ElectionMessage::Probe(ballot)));
        self.on_pre_vote_granted(me, ballot, common, cx).then_some(ballot)
    }

    pub(super) fn on_pre_vote_request<P: BallotProtocol>(
        &mut self,
        from: MemberIndex,
        ballot: Ballot,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) {
        if !common.is_voter() {
            return;
        }
        if ballot <= self.promised {
            return self.reject_ballot(from, ballot, common, cx);
        }
        let has_lost_leader = self.has_lost_leader(common, cx.now()) || self.has_timed_out(common, cx.now());
        // Without this check, one member with a broken link could depose a leader that works.
        if self.leading_ballot().is_none() && has_lost_leader {
            cx.send(from.peer(), P::election(ElectionMessage::Willing(ballot)));
        }
    }

    /// Counts a pre-vote, and returns whether phase 1 may begin with the ballot. Old responses do not count,
    /// because a leader may have appeared since.
    pub(super) fn on_pre_vote_granted<P: BallotProtocol>(
        &mut self,
        member: MemberIndex,
        ballot: Ballot,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) -> bool {
        let now = cx.now();
        let recent_ms = common.limits().base_timeout_ms.saturating_mul(2);
        let ElectionRole::Probing { ballot: own_ballot, willing } = &mut self.role else { return false };
        // A pre-vote for an earlier attempt says nothing about the leader's state now.
        if *own_ballot != ballot {
            return false;
        }
        willing.insert(member, now);
        willing.values().filter(|at| now.ms_since(**at) < recent_ms).count() >= common.quorum()
    }

    /// Begins phase 1a, persisting the ballot before it is used (MPX-1). Returns false if the ballot is no
    /// longer above the promised ballot.
    pub(crate) fn begin_phase1<P: BallotProtocol>(
        &mut self,
        ballot: Ballot,
        phase1: CollectedPromises<V>,
        common: &mut Common,
        cx: &mut Context<'_, P>,
    ) -> bool {
        // This member may have promised a higher ballot during the pre-vote. Continuing would lower its
        // promise, and it could then accept a value that the other candidate's phase 1 has not seen.
        if ballot <= self.promised {
            self.step_down(common, cx);
            return false;
        }
        self.promised = ballot;
        self.leader = None;
        common.progress.note_new_leader(cx.now());
        // Without this record, a restarted member could lead the same ballot again, and propose a second
        // value for a slot in it.
        if !mutant!("mpx-1-ballot-reuse") {
            common.persist(P::promised(ballot), cx);
        }
        self.role = ElectionRole::Preparing { ballot, phase1 };
        common.retransmission.reset_back_off();
        self.timers.note_attempt_start(common.limits(), cx);
        true
    }

    /// Handles a PREPARE (phase 1b), and returns whether this member promises the ballot. A promise restarts
    /// the leader timeout.
    pub(crate) fn try_promise<P: BallotProtocol>(
        &mut self,
        from: MemberIndex,
        ballot: Ballot,
        common: &mut Common,
        cx: &mut Context<'_, P>,
    ) -> bool {
        // A learner's promise must not count towards a quorum. This member promises its own ballots in
        // `prepare`.
        if !common.is_voter() || Some(ballot.member) == common.me() {
            return false;
        }
        // This member will accept nothing in a lower ballot, so the candidate is told to try a higher one. An
        // equal ballot is a retransmission, and gets the promise again.
        if ballot < self.promised {
            self.reject_ballot(from, ballot, common, cx);
            return false;
        }
        if ballot > self.promised {
            self.promised = ballot;
            self.role = ElectionRole::Following;
            common.progress.note_new_leader(cx.now());
            // Without this record, a restarted member could accept a value in a lower ballot, after the
            // candidate has concluded from its promise that the slot is free.
            if !mutant!("mpx-2-forget-promised") {
                common.persist(P::promised(ballot), cx);
            }
        }
        self.note_leader_message(common, cx);
        true
    }

    /// Begins phase 2 after a quorum's promises.
    pub(crate) fn become_leader<P: BallotProtocol>(
        &mut self,
        ballot: Ballot,
        followers: impl Iterator<Item = MemberIndex>,
        cx: &mut Context<'_, P>,
    ) {
        let now = cx.now();
        self.role =
            ElectionRole::Leading { ballot, followers: followers.map(|member| (member, now)).collect() };
        self.note_leader(ballot, cx);
    }

    fn note_leader<P: BallotProtocol>(&mut self, ballot: Ballot, cx: &mut Context<'_, P>) {
        self.leader = Some(ballot);
        cx.tell(Event::LeaderChanged { view: ballot.round, leader: ballot.member.0.into() });
    }

    /// Handles the ballot in a leader's message, and returns whether this member follows that leader. Raises
    /// the promised ballot to the leader's ballot (MPX-2).
    pub(crate) fn try_follow<P: BallotProtocol>(
        &mut self,
        from: MemberIndex,
        ballot: Ballot,
        common: &mut Common,
        cx: &mut Context<'_, P>,
    ) -> bool {
        // Following a deposed leader could give its value a quorum, while the leader of the promised ballot
        // proposes another value for the same slot.
        if ballot < self.promised {
            self.reject_ballot(from, ballot, common, cx);
            return false;
        }
        if Some(ballot.member) == common.me() {
            return false;
        }
        // This member may have missed the leader's PREPARE. If its promise stayed low, a delayed proposal of
        // a lower ballot could overwrite a vote that has helped to choose a value.
        if !mutant!("mpx-2-accept-raises-nothing") {
            if ballot > self.promised && common.is_voter() {
                common.persist(P::promised(ballot), cx);
            }
            self.promised = ballot;
        }
        if self.leader != Some(ballot) {
            common.progress.note_new_leader(cx.now());
            self.note_leader(ballot, cx);
        }
        // Keep probing against a stalled leader: the responses may take longer than the leader's next
        // heartbeat.
        if !matches!(self.role, ElectionRole::Probing { .. }) || !self.has_timed_out(common, cx.now()) {
            self.role = ElectionRole::Following;
        }
        self.note_leader_message(common, cx);
        true
    }

    pub(crate) fn reject_ballot<P: BallotProtocol>(
        &self,
        to: MemberIndex,
        ballot: Ballot,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) {
        if common.is_voter() {
            let promised = self.promised;
            cx.send(to.peer(), P::election(ElectionMessage::Refused { ballot, promised }));
        }
    }

    pub(super) fn on_refused<P: BallotProtocol>(
        &mut self,
        ballot: Ballot,
        promised: Ballot,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) {
        // A delayed rejection of an earlier ballot must not end the current one.
        if self.own_ballot() != Some(ballot) || promised <= ballot {
            return;
        }
        self.seen_round = self.seen_round.max(promised.round);
        match self.role {
            // No ballot has been used yet. The next retransmission probes with a higher ballot.
            ElectionRole::Probing { .. } | ElectionRole::Following => {}
            ElectionRole::Preparing { .. } => self.abandon_attempt(common, cx),
            ElectionRole::Leading { .. } => self.step_down(common, cx),
        }
    }

    /// Notes that a member follows this leader.
    pub(crate) fn on_following(&mut self, member: MemberIndex, ballot: Ballot, now: Time) {
        if let ElectionRole::Leading { ballot: own_ballot, followers } = &mut self.role
            && *own_ballot == ballot
        {
            followers.insert(member, now);
        }
    }

    /// Abandons an unfinished election attempt, and waits for a random time before the next attempt.
    fn abandon_attempt<P: BallotProtocol>(&mut self, common: &Common, cx: &mut Context<'_, P>) {
        self.note_failure(common, cx.now());
        self.step_down(common, cx);
    }

    /// Counts a failed attempt to become leader, which lengthens the election timeout.
    pub(crate) fn note_failure(&mut self, common: &Common, now: Time) {
        self.timers.note_failed_attempt(common.limits(), now);
    }

    /// Becomes a follower, and does not try to lead for a while.
    fn step_down<P: BallotProtocol>(&mut self, common: &Common, cx: &mut Context<'_, P>) {
        self.role = ElectionRole::Following;
        self.restart_leader_timeout(common, cx);
    }

    /// Records a message from the leader, and restarts the election timer with a random duration of one to
    /// two timeouts.
    fn note_leader_message<P: BallotProtocol>(&mut self, common: &Common, cx: &mut Context<'_, P>) {
        self.heard_at = Some(cx.now());
        self.restart_leader_timeout(common, cx);
    }

    pub(crate) fn restart_leader_timeout<P: BallotProtocol>(
        &mut self,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) {
        self.timers.restart_leader_timeout(self.timeout_ms(common), cx);
    }

    /// True if no leader has been heard from for a whole base timeout.
    fn has_lost_leader(&self, common: &Common, now: Time) -> bool {
        self.heard_at.is_none_or(|at| now >= at.plus_ms(common.limits().base_timeout_ms))
    }

    pub(crate) fn timeout_ms(&self, common: &Common) -> u64 {
        self.timers.timeout_ms(common.limits())
    }

    /// Resets the election timeout's back-off. Called when a decided log slot has been passed to the ledger
    /// or executed.
    pub(crate) fn reset_election_back_off(&mut self) {
        self.timers.reset_election_back_off();
    }

    /// Returns the time at which this member gives up on a leader that is alive but makes no progress.
    fn suspicion_deadline(&self, common: &Common) -> Option<Time> {
        common.live_leader_deadline(self.timeout_ms(common))
    }

    fn has_timed_out(&self, common: &Common, now: Time) -> bool {
        self.suspicion_deadline(common).is_some_and(|at| at <= now)
    }

    /// Returns the time at which the timer of the current role expires, if a timer is running.
    pub(crate) fn deadline(&self, common: &Common) -> Option<Time> {
        if !common.is_voter() || common.end_certificate().is_some() {
            return None;
        }
        let due_at = self.timers.due_at;
        match self.role {
            ElectionRole::Following => Some(due_at.min(self.suspicion_deadline(common).unwrap_or(due_at))),
            ElectionRole::Probing { .. } => None,
            ElectionRole::Preparing { .. } | ElectionRole::Leading { .. } => Some(due_at),
        }
    }

    /// Handles the expiry of the current role's timer. Does nothing before the deadline.
    pub(crate) fn on_wake<P: BallotProtocol>(
        &mut self,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) -> Option<ElectionAction> {
        let now = cx.now();
        if self.deadline(common).is_none_or(|at| at > now) {
            return None;
        }
        match self.role {
            ElectionRole::Following => self.start_pre_vote(common, cx).map(ElectionAction::Prepare),
            ElectionRole::Probing { .. } => None,
            ElectionRole::Preparing { .. } => {
                self.abandon_attempt(common, cx);
                None
            }
            ElectionRole::Leading { .. } => {
                self.confirm_leadership(common, cx).map(ElectionAction::SendHeartbeat)
            }
        }
    }

    /// Returns this member's ballot if it remains the leader. A leader steps down if no quorum follows it, or
    /// if its own block execution or storage has stalled.
    pub(crate) fn confirm_leadership<P: BallotProtocol>(
        &mut self,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) -> Option<Ballot> {
        let ElectionRole::Leading { ballot, followers } = &self.role else { return None };
        let ballot = *ballot;
        let now = cx.now();
        let timeout_ms = common.limits().base_timeout_ms.saturating_mul(2);
        let active_followers = followers.values().filter(|at| now.ms_since(**at) < timeout_ms).count();
        let is_alone = active_followers + 1 < common.quorum() && !mutant!("mpx-12-no-step-down");
        // Such a leader cannot make progress, but its heartbeats would keep the members that hear them from
        // electing another one.
        if is_alone || common.progress.is_ledger_stuck() {
            self.step_down(common, cx);
            return None;
        }
        Some(ballot)
    }

    /// Sends a heartbeat.
    pub(crate) fn send_heartbeat<P: BallotProtocol>(
        &mut self,
        ballot: Ballot,
        common: &Common,
        cx: &mut Context<'_, P>,
    ) {
        self.timers.schedule_heartbeat(common.limits(), cx.now());
        cx.broadcast(P::election(ElectionMessage::Heartbeat(ballot)));
    }

    /// Describes what an unfinished election attempt is waiting for, for the status report.
    pub(crate) fn describe_leader_change(&self, common: &Common) -> Option<String> {
        let quorum = common.quorum();
        match &self.role {
            ElectionRole::Probing { ballot, willing } => {
                Some(format!("a leader ({} of {quorum} members would follow ballot {ballot})", willing.len()))
            }
            ElectionRole::Preparing { ballot, phase1 } => {
                let count = phase1.responding_members().min(quorum);
                Some(format!("promises for ballot {ballot} ({count} of {quorum} members have responded)"))
            }
            ElectionRole::Following | ElectionRole::Leading { .. } => None,
        }
    }

    /// Returns the election state as name-value pairs for the status report.
    pub(crate) fn status_entries(&self) -> [(&'static str, String); 5] {
        let or_none = |what: Option<String>| what.unwrap_or_else(|| "none".to_owned());
        let phase = match self.role {
            ElectionRole::Following => "following",
            ElectionRole::Probing { .. } => "probing",
            ElectionRole::Preparing { .. } => "preparing",
            ElectionRole::Leading { .. } => "leading",
        };
        [
            ("ballot", or_none(self.leader.map(|ballot| ballot.to_string()))),
            ("leader", or_none(self.leader.map(|ballot| ballot.member.to_string()))),
            ("is_leader", self.leading_ballot().is_some().to_string()),
            ("phase", phase.to_owned()),
            ("promised", self.promised.to_string()),
        ]
    }

    /// Returns the number of failed ballots and the current timeout, for the status report.
    pub(crate) fn back_off_status_entries(&self, common: &Common) -> [(&'static str, String); 2] {
        [
            ("failed_ballots", self.timers.failed.to_string()),
            ("timeout_ms", self.timeout_ms(common).to_string()),
        ]
    }
}
