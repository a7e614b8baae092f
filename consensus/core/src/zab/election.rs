//! Implements Zab's phase 0, leader election (ZAB-2), and the transitions between roles (ZAB-9).
//!
//! A member without a leader broadcasts a vote with its history, the number of members that it hears from,
//! and the candidate that it supports. That candidate has the most recent history among the members that hear
//! from a quorum. A member that a quorum supports becomes the prospective leader, announces this, and
//! collects its followers. A wrong choice only costs time, because discovery compares the histories again.
//!
//! Followers do not take part in elections, so a member that merely cannot hear its leader cannot depose it.
//! Members that are still looking therefore do not get the followers' votes. The prospective leader's
//! announcement stands in for the quorum that supported it.
//!
//! A follower leaves a leader that makes no progress on pending work for too long, and ignores that leader's
//! heartbeats until they show progress (GEN-18). The leader is replaced only if it loses its quorum in this
//! way.

use std::collections::BTreeMap;

use synod_types::{Slot, mutant};

use super::messages::{Message, Vote};
use super::zxid::ZabEpoch;
use super::{Cx, FollowerState, LeaderState, Zab, ZabRole};
use crate::committee::MemberIndex;
use crate::time::Time;

/// The votes that a member without a leader has received.
#[derive(Debug, Clone, Default)]
pub(super) struct ElectionState {
    /// When this member started looking for a leader.
    pub(super) since: Time,
    pub(super) votes: BTreeMap<MemberIndex, (Vote, Time)>,
    /// The last vote that this member broadcast, or `None` if the vote must be sent again.
    pub(super) last_broadcast: Option<Vote>,
}

impl ElectionState {
    pub(super) fn since(since: Time) -> Self {
        Self { since, ..Self::default() }
    }
}

impl Zab {
    /// Switches to another role (ZAB-9). Unlogged proposals and an unfinished synchronisation are dropped.
    /// Logged proposals are durable before the next election vote is sent.
    fn take_role(&mut self, role: ZabRole, cx: &mut Cx<'_>) {
        if let ZabRole::Following(left) = std::mem::replace(&mut self.role, role) {
            self.apply_role_change_mutants(left, cx);
        }
        if matches!(self.role, ZabRole::Leading(_)) || mutant!("gen-15-election-ends-download") {
            self.cancel_download();
        }
        self.common.retransmission.reset_back_off();
        self.timers.note_attempt_start(self.common.limits(), cx);
    }

    /// Implements three mutants (deliberate bugs) in which unlogged transactions enter the log after a role
    /// change. Does nothing unless one of them is enabled.
    fn apply_role_change_mutants(&mut self, left: FollowerState, cx: &mut Cx<'_>) {
        let is_logged = mutant!("zab-4712-intake-goes-on");
        let is_kept = is_logged || mutant!("zab-2845-election-from-memory");
        let mut unlogged = Vec::new();
        if mutant!("zab-5094-memory-kept")
            && let Some(staged) = left.staged
        {
            unlogged.extend(staged.entries);
        }
        if is_kept {
            unlogged.extend(left.waiting.into_values());
        }
        for entry in unlogged {
            if self.log.is_next(&entry) && is_logged {
                self.log_entry(entry, cx);
            } else if self.log.is_next(&entry) {
                self.log.push(entry);
            }
        }
    }

    /// Enters the LOOKING state and starts a leader election.
    pub(super) fn start_election(&mut self, cx: &mut Cx<'_>) {
        self.take_role(ZabRole::Looking(ElectionState::since(cx.now())), cx);
        self.update_election_vote(cx);
    }

    /// Returns when this follower abandons its established leader if the leader makes no progress.
    pub(super) fn suspicion_deadline(&self) -> Option<Time> {
        let ZabRole::Following(FollowerState { is_active: true, is_synced: true, .. }) = self.role else {
            return None;
        };
        self.common.live_leader_deadline(self.timers.max_leader_silence_ms(self.common.limits()))
    }

    pub(super) fn give_up_stalled_leader(&mut self, cx: &mut Cx<'_>) {
        if let ZabRole::Following(FollowerState { leader, epoch, .. }) = self.role
            && self.suspicion_deadline().is_some_and(|at| at <= cx.now())
        {
            self.retry_election(cx);
            self.abandoned_leader = epoch.map(|epoch| (epoch, leader));
        }
    }

    /// True if a heartbeat should be ignored, because it comes from a leader that this member abandoned for
    /// lack of progress, and that leader has still committed nothing new.
    pub(super) fn is_from_stalled_leader(
        &self,
        from: MemberIndex,
        epoch: ZabEpoch,
        through: Option<Slot>,
        now: Time,
    ) -> bool {
        let is_owed = self.common.block_expected_since().is_some_and(|at| at <= now);
        self.abandoned_leader == Some((epoch, from)) && through <= Some(self.committed) && is_owed
    }

    /// Begins another election after a failed attempt.
    pub(super) fn retry_election(&mut self, cx: &mut Cx<'_>) {
        self.timers.note_failed_attempt(self.common.limits(), cx.now());
        self.start_election(cx);
    }

    /// Restarts the election after learning that a member has accepted a later epoch, which the next attempt
    /// must exceed.
    pub(super) fn restart_above_epoch(&mut self, accepted: ZabEpoch, cx: &mut Cx<'_>) {
        self.seen_epoch = self.seen_epoch.max(accepted);
        self.retry_election(cx);
    }

    /// Starts following `leader`, which either has a quorum's support or already leads.
    pub(super) fn begin_to_follow(&mut self, leader: MemberIndex, cx: &mut Cx<'_>) {
        self.take_role(ZabRole::Following(FollowerState { leader, ..FollowerState::default() }), cx);
        self.send_discovery_message(cx);
    }

    pub(super) fn on_vote(&mut self, member: MemberIndex, vote: Vote, cx: &mut Cx<'_>) {
        match &mut self.role {
            ZabRole::Looking(looking) => {
                looking.votes.insert(member, (vote, cx.now()));
                self.update_election_vote(cx);
            }
            ZabRole::Following(following) => {
                // The leader gave up after it had begun this epoch.
                let is_over = following.epoch.is_some_and(|epoch| vote.accepted >= epoch);
                if following.leader == member && is_over {
                    self.start_election(cx);
                }
            }
            ZabRole::Leading(LeaderState { epoch: None, .. }) => {
                // A prospective leader yields only to a more recent history, or to an equal history of a
                // higher-numbered member. Of two prospective leaders, one therefore always yields.
                let ours = (self.history_summary().rank(), self.common.me());
                let is_better = vote.state.is_some_and(|state| (state.rank(), Some(member)) > ours);
                if is_better && usize::from(vote.hears) >= self.common.quorum() {
                    self.start_election(cx);
                    self.on_vote(member, vote, cx);
                } else if vote.supports != Some(member) {
                    cx.send(member.peer(), Message::Vote(self.leadership_announcement()));
                }
            }
            ZabRole::Leading(leading) => {
                if let Some(ping) = leading.ping(self.committed) {
                    cx.send(member.peer(), ping);
                } else if leading.epoch < Some(vote.accepted) && !mutant!("zab-outdated-discovery") {
                    self.restart_above_epoch(vote.accepted, cx);
                    self.on_vote(member, vote, cx);
                }
            }
        }
    }

    /// Returns the election vote with which this member announces that it has won a quorum's support and is
    /// gathering followers. Members that join the election late then follow it without counting votes
    /// themselves.
    pub(super) fn leadership_announcement(&self) -> Vote {
        let supports = self.common.me();
        Vote {
            accepted: self.accepted.0,
            state: Some(self.history_summary()),
            supports,
            hears: Vote::GATHERS,
        }
    }

    /// Picks the best candidate from the recent votes, broadcasts this member's vote if it has changed, and
    /// starts leading or following once a quorum agrees.
    pub(super) fn update_election_vote(&mut self, cx: &mut Cx<'_>) {
        if self.common.end_certificate().is_some() {
            return;
        }
        let Some(me) = self.common.me() else { return };
        let now = cx.now();
        let quorum = self.common.quorum();
        // A member that lacks blocks which are no longer in its log must catch up before it can lead.
        let is_whole = self.common.fetching.is_none() && self.unrecoverable_blocks_certificate().is_none();
        let may_lead =
            is_whole && (!self.common.progress.is_ledger_stuck() || mutant!("gen-19-stuck-stands"));
        // The state is that of the durable log (ZAB-2).
        let state = may_lead.then(|| self.history_summary());
        let accepted = self.accepted.0;
        let recent_ms = self.common.limits().base_timeout_ms.saturating_mul(2);
        let ZabRole::Looking(looking) = &mut self.role else { return };
        looking.votes.retain(|_, (_, at)| now.ms_since(*at) < recent_ms);
        let hears = u16::try_from(looking.votes.len() + 1).unwrap_or(Vote::GATHERS - 1);
        let own = Vote { accepted, state, supports: None, hears };
        let all = looking.votes.iter().map(|(member, (vote, _))| (*member, *vote)).chain([(me, own)]);
        let candidates = all
            .filter(|(_, vote)| usize::from(vote.hears) >= quorum)
            .filter_map(|(member, vote)| Some((vote.state?.rank(), member)));
        let best = if mutant!("zab-2-worst-history") { candidates.min() } else { candidates.max() };
        let vote = Vote { supports: best.map(|(_, member)| member), ..own };
        if looking.last_broadcast != Some(vote) {
            looking.last_broadcast = Some(vote);
            cx.broadcast(Message::Vote(vote));
        }
        let Some(leader) = vote.supports else { return };
        let agreeing = looking.votes.values().filter(|(theirs, _)| theirs.supports == vote.supports);
        let is_supported = agreeing.count() + 1 >= quorum;
        let gathers = looking.votes.get(&leader).is_some_and(|(theirs, _)| theirs.hears == Vote::GATHERS);
        if leader == me && is_supported {
            self.take_role(ZabRole::Leading(LeaderState::default()), cx);
            self.on_join(me, accepted, true, cx);
        } else if leader != me && (is_supported || gathers && !mutant!("zab-late-supporter")) {
            self.begin_to_follow(leader, cx);
        }
    }
}
