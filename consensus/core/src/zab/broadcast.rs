//! Implements Zab's phase 3, broadcast: proposals, acknowledgements and commits (ZAB-7, ZAB-10).

use std::cmp::Reverse;

use synod_types::{Slot, mutant};

use super::messages::{Entry, Message, Record};
use super::zxid::{ZabEpoch, Zxid};
use super::{Cx, FollowerState, LeaderState, Zab, ZabRole};
use crate::committee::{Event, MemberIndex, Payload};

impl LeaderState {
    /// Builds the leader's heartbeat. Returns `None` until a quorum has accepted the leader's epoch.
    pub(super) fn ping(&self, committed: Slot) -> Option<Message> {
        if !self.is_syncing {
            return None;
        }
        let epoch = self.epoch?;
        Some(Message::Ping { epoch, through: self.is_established.then_some(committed) })
    }
}

impl Zab {
    /// True if this member is an established leader and the committee's epoch has not ended.
    pub(super) fn may_propose(&self) -> bool {
        self.is_leading() && self.common.ended_at.is_none()
    }

    /// Returns the zxid for this leader's next proposal, or `None` if it may not propose or its counter is
    /// exhausted (ZAB-1).
    pub(super) fn next_zxid(&self) -> Option<Zxid> {
        if !self.may_propose() {
            return None;
        }
        let epoch = self.leads()?;
        self.log.last().zxid.next_in(epoch, self.common.limits().counter_limit)
    }

    /// Logs a payload from the mempool, and proposes it to all followers that have been sent NEWLEADER
    /// (ZAB-6).
    pub(super) fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        let slot = Slot(self.log.last().slot.0 + 1);
        let digest = payload.digest();
        let zxid = match self.next_zxid() {
            Some(zxid) if self.common.may_propose_at(slot) => zxid,
            _ => return self.common.abandon_payloads([digest], cx),
        };
        // A leader has all payloads of its log, so no slot waits for one.
        drop(self.common.record_own_proposal(&payload, slot, cx));
        let entry = Entry { slot, zxid, digest };
        let me = self.common.me();
        self.log_entry(entry, cx);
        let ZabRole::Leading(leading) = &mut self.role else { return };
        leading.proposed_at.insert(slot, cx.now());
        for (member, follower) in &mut leading.followers {
            let has_joined = follower.joined.is_some() && !mutant!("zab-6-forward-at-ack-leader");
            if Some(*member) == me {
                follower.acked = Some(slot);
            } else if has_joined || follower.acked.is_some() {
                cx.send(member.peer(), Message::Propose { entry, body: Some(payload.clone()) });
            }
        }
        self.advance_commit(cx);
    }

    /// Appends a transaction to the log, journalling its payload first.
    pub(super) fn log_entry(&mut self, entry: Entry, cx: &mut Cx<'_>) {
        self.common.bodies.retain_through(entry.digest, entry.slot);
        if let Some(payload) = self.common.bodies.begin_journalling(entry.digest) {
            self.persist(Record::Body { slot: entry.slot, payload }, cx);
        }
        self.log.push(entry);
        // The ACK leaves only once this record is durable. Otherwise a committed transaction could vanish
        // from its quorum in a restart.
        if !mutant!("zab-10-forget-logged") {
            self.persist(Record::Logged(entry), cx);
        }
    }

    pub(super) fn on_propose(&mut self, entry: Entry, body: Option<Payload>, cx: &mut Cx<'_>) {
        let Entry { slot, zxid, .. } = entry;
        let last_buffered_slot =
            self.common.executed.0.saturating_add(self.common.limits().window.saturating_mul(2));
        let ZabRole::Following(following) = &mut self.role else { return };
        if following.is_synced && slot <= self.log.last().slot {
            return match self.log.get(slot).filter(|known| *known != entry) {
                // A leader uses each zxid only once (ZAB-7).
                Some(known) => {
                    self.common.halt_on_divergence(slot, format!("{known:?}"), format!("{entry:?}"), cx);
                }
                None => self.acknowledge(cx),
            };
        }
        if slot.0 > last_buffered_slot {
            // The ledger lags too far behind. The leader repeats the proposal.
            return;
        }
        following.waiting.insert(slot, entry);
        if !following.is_synced && mutant!("zab-4685-ack-before-ack-leader") {
            cx.send(following.leader.peer(), Message::Ack { epoch: zxid.epoch, through: slot });
        }
        if let Some(body) = body {
            drop(self.common.bodies.hold(body, slot));
        }
    }

    /// Appends the leader's buffered proposals to this follower's log, in order and without gaps (ZAB-7), and
    /// acknowledges them. Then commits the logged entries up to the leader's commit index. Does nothing until
    /// the follower has synchronised its log with the leader (ACK-LD).
    pub(super) fn log_buffered_proposals(&mut self, cx: &mut Cx<'_>) {
        let before = self.log.last().slot;
        while let Some(entry) = self.next_buffered_proposal() {
            self.log_entry(entry, cx);
        }
        if self.log.last().slot > before {
            self.acknowledge(cx);
        }
        let ZabRole::Following(following) = &self.role else { return };
        // Before synchronisation, the log may hold an earlier leader's entries in the committed slots.
        if following.is_synced || mutant!("zab-4-commit-before-synced") {
            self.commit(following.announced_commit, cx);
        }
    }

    fn next_buffered_proposal(&mut self) -> Option<Entry> {
        let last = self.log.last().slot;
        let ZabRole::Following(following) = &mut self.role else { return None };
        following.waiting = following.waiting.split_off(&Slot(last.0 + 1));
        let entry = following.waiting.first_key_value().map(|(_, entry)| *entry)?;
        // An ACK covers all earlier slots, so the log must have no gap, no missing payload, and no entry that
        // differs from the leader's. Otherwise the leader would count this member for a transaction that it
        // does not hold.
        let is_next_entry = self.log.is_next(&entry) || mutant!("zab-7-gap-accepted");
        let has_body = self.common.bodies.get(entry.digest).is_some() || mutant!("zab-10-ack-without-body");
        (following.is_synced && is_next_entry && has_body).then_some(entry)
    }

    /// Sends the leader a cumulative ACK for all logged slots. The message is released once they are durable.
    fn acknowledge(&self, cx: &mut Cx<'_>) {
        if let ZabRole::Following(FollowerState { leader, epoch: Some(epoch), .. }) = self.role {
            cx.send(leader.peer(), Message::Ack { epoch, through: self.log.last().slot });
        }
    }

    /// Handles a follower's acknowledgement of proposals (ACK) or, if `is_ack_leader`, of the leader's initial
    /// history (ACK-LD). ACKs count only after the ACK-LD, because until then the follower's log may differ
    /// from the leader's (ZAB-4).
    pub(super) fn on_ack(&mut self, from: MemberIndex, through: Slot, is_ack_leader: bool, cx: &mut Cx<'_>) {
        let ZabRole::Leading(leading) = &mut self.role else { return };
        let Some(follower) = leading.followers.get_mut(&from) else { return };
        if is_ack_leader && follower.joined.is_some() {
            // Respond to every ACK-LD with a COMMIT-LD, because an earlier COMMIT-LD may have been lost.
            follower.acked = follower.acked.max(Some(through));
            follower.announced_commit = None;
        } else if let Some(acked) = &mut follower.acked {
            *acked = (*acked).max(through);
        }
        self.advance_commit(cx);
    }

    /// Commits, in order, all log entries that a quorum of voting members has acknowledged. A new leader may
    /// start proposing once all the entries that it had at its election are committed (ZAB-5).
    pub(super) fn advance_commit(&mut self, cx: &mut Cx<'_>) {
        let me = self.common.me();
        let quorum = self.common.quorum();
        let ZabRole::Leading(leading) = &mut self.role else { return };
        // Observers do not count, because they store nothing and take no part in the next election.
        let voters = leading.followers.values().filter(|follower| follower.votes);
        let mut acked: Vec<Slot> = voters.filter_map(|follower| follower.acked).collect();
        acked.sort_unstable_by_key(|slot| Reverse(*slot));
        let needed = if mutant!("zab-10-one-fewer") { quorum - 1 } else { quorum };
        // The leader commits nothing until a quorum holds its whole initial history (ZAB-5).
        let through =
            acked.get(needed - 1).copied().filter(|through| *through >= leading.initial_history_end);
        let Some(through) = through else { return };
        leading.proposed_at = leading.proposed_at.split_off(&Slot(through.0 + 1));
        let is_newly_established = !std::mem::replace(&mut leading.is_established, true);
        if is_newly_established && let (Some(epoch), Some(me)) = (leading.epoch, me) {
            self.abandoned_leader = None;
            cx.tell(Event::LeaderChanged { view: epoch.0, leader: me.0.into() });
        }
        self.commit(through, cx);
    }

    /// Commits the slots of the log up to `through`.
    pub(super) fn commit(&mut self, through: Slot, cx: &mut Cx<'_>) {
        for entry in self.log.entries_above(self.committed).take_while(|entry| entry.slot <= through) {
            // Every transaction in the log has its payload.
            self.common.decide(entry.slot, Some(entry.digest), cx);
        }
        self.committed = self.committed.max(through.min(self.log.last().slot));
    }

    /// Records the commit index from a COMMIT, a COMMIT-LD, or an established leader's heartbeat.
    pub(super) fn on_commit(&mut self, through: Slot, cx: &mut Cx<'_>) {
        let ZabRole::Following(following) = &mut self.role else { return };
        following.announced_commit = following.announced_commit.max(through);
        let is_newly_established = !std::mem::replace(&mut following.is_active, true);
        if is_newly_established && let Some(epoch) = following.epoch {
            self.common.progress.note_new_leader(cx.now());
            self.abandoned_leader = None;
            cx.tell(Event::LeaderChanged { view: epoch.0, leader: following.leader.0.into() });
        }
    }

    /// Sends the commit index to the followers: as COMMIT-LD to those that have just synchronised, and as
    /// COMMIT to the rest. The messages leave only once the leader's own log is durable, at the same time as
    /// the blocks go to its ledger.
    pub(super) fn announce_commit(&mut self, cx: &mut Cx<'_>) {
        let me = self.common.me();
        let through = self.committed;
        let ZabRole::Leading(leading) = &mut self.role else { return };
        if !leading.is_established {
            return;
        }
        let Some(epoch) = leading.epoch else { return };
        let synced = leading.followers.iter_mut().filter(|(_, follower)| follower.acked.is_some());
        let initial_commit =
            if mutant!("zab-6-commit-of-the-history") { leading.initial_history_end } else { through };
        for (member, follower) in synced.filter(|(member, _)| Some(**member) != me) {
            match follower.announced_commit.replace(through) {
                None => cx.send(member.peer(), Message::CommitLeader { epoch, through: initial_commit }),
                Some(previous) if previous < through => {
                    cx.send(member.peer(), Message::Commit { epoch, through });
                }
                Some(_) => {}
            }
        }
    }

    /// Sends the leader's heartbeat, or steps down if no quorum follows it (ZAB-10) or its ledger is stuck (GEN-19).
    pub(super) fn send_heartbeat(&mut self, cx: &mut Cx<'_>) {
        if self.common.progress.is_ledger_stuck() {
            return self.start_election(cx);
        }
        let me = self.common.me();
        let now = cx.now();
        let silence_limit_ms = self.timers.max_leader_silence_ms(self.common.limits()).saturating_mul(2);
        let ZabRole::Leading(leading) = &mut self.role else { return };
        let mut active_voters = 0;
        for (member, follower) in &mut leading.followers {
            if Some(*member) == me || now.ms_since(follower.heard_at) < silence_limit_ms {
                active_voters += usize::from(follower.votes);
            } else {
                // Absent followers are sent no proposals, and join again later.
                follower.joined = None;
                follower.acked = None;
            }
        }
        if active_voters < self.common.quorum() && !mutant!("zab-10-no-step-down") {
            return self.retry_election(cx);
        }
        if let Some(ping) = leading.ping(self.committed) {
            cx.broadcast(ping);
        }
        self.timers.schedule_heartbeat(self.common.limits(), now);
    }

    /// Handles a heartbeat from this member's leader.
    pub(super) fn on_ping(&mut self, through: Option<Slot>, cx: &mut Cx<'_>) {
        let ZabRole::Following(FollowerState { leader, epoch: Some(epoch), .. }) = self.role else { return };
        cx.send(leader.peer(), Message::Pong { epoch });
        if let Some(through) = through {
            self.on_commit(through, cx);
        }
    }

    pub(super) fn on_pong(&mut self, from: MemberIndex, cx: &mut Cx<'_>) {
        let ZabRole::Leading(leading) = &self.role else { return };
        if leading.followers.get(&from).is_some_and(|follower| follower.joined.is_none()) {
            // The follower was away for so long that it must join again.
            self.sync_follower(from, 0, cx);
        }
    }

    /// Handles a heartbeat from a leader that this member does not follow. A member that already leads or
    /// follows switches only if the sender has a later Zab epoch and the support of a quorum.
    pub(super) fn on_other_leader(
        &mut self,
        from: MemberIndex,
        epoch: ZabEpoch,
        has_quorum: bool,
        cx: &mut Cx<'_>,
    ) {
        let is_looking = matches!(self.role, ZabRole::Looking(_));
        let is_better = match &self.role {
            ZabRole::Looking(_) => true,
            ZabRole::Following(FollowerState { leader, epoch: None, .. }) if *leader == from => false,
            ZabRole::Following(FollowerState { epoch: known, .. })
            | ZabRole::Leading(LeaderState { epoch: known, .. }) => has_quorum && *known < Some(epoch),
        };
        if is_better && epoch >= self.accepted.0 {
            self.begin_to_follow(from, cx);
        } else if is_looking {
            // This member can only follow a later epoch, so tell the leader which epoch it has accepted.
            let accepted = self.accepted.0;
            let votes = self.common.is_voter();
            cx.send(from.peer(), Message::FollowerInfo { accepted, votes });
        }
    }
}
