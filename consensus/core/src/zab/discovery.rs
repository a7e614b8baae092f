//! Implements Zab's phase 1, discovery. A quorum accepts a new epoch (ZAB-3), and the prospective leader
//! checks that no member of that quorum has a more recent history than its own (ZAB-2).

use synod_types::mutant;

use super::messages::{Message, Record, State, Vote};
use super::zxid::ZabEpoch;
use super::{Cx, FollowerProgress, FollowerState, Zab, ZabRole};
use crate::committee::MemberIndex;

impl Zab {
    /// Sends this follower's next discovery message: a request to join (CEPOCH) or, once the leader has
    /// proposed a Zab epoch, its acknowledgement (ACK-E). The ACK-E is marked as not counting towards a
    /// quorum if this member has promised the same epoch to another leader.
    pub(super) fn send_discovery_message(&self, cx: &mut Cx<'_>) {
        let ZabRole::Following(FollowerState { leader, epoch, .. }) = self.role else { return };
        let accepted = self.accepted;
        let votes = self.common.is_voter();
        let query = match epoch {
            None => Message::FollowerInfo { accepted: accepted.0, votes },
            Some(epoch) => {
                let is_promised = accepted == (epoch, leader) || mutant!("zab-3-ack-epoch-twice");
                Message::AckEpoch { epoch, counts: is_promised && votes, state: self.history_summary() }
            }
        };
        cx.send(leader.peer(), query);
    }

    pub(super) fn on_join(&mut self, from: MemberIndex, accepted: ZabEpoch, votes: bool, cx: &mut Cx<'_>) {
        let me = self.common.me();
        let now = cx.now();
        let leading = match &mut self.role {
            ZabRole::Looking(looking) if votes => {
                // Followers send no election votes, so treat the CEPOCH as a vote for this member.
                let known = looking.votes.get(&from).map(|(vote, _)| *vote);
                let vote = known.unwrap_or(Vote { accepted, ..Vote::default() });
                looking.votes.insert(from, (Vote { supports: me, ..vote }, now));
                return self.update_election_vote(cx);
            }
            ZabRole::Leading(leading) => leading,
            _ => return,
        };
        if votes && leading.epoch.is_some_and(|epoch| accepted > epoch) {
            return self.restart_above_epoch(accepted, cx);
        }
        // If the member joins again, its earlier answers do not count, and neither do its acknowledgements
        // before the next ACK-LD.
        let follower =
            FollowerProgress { votes, heard_at: now, joined: None, acked: None, announced_commit: None };
        leading.followers.insert(from, follower);
        let voters = leading.followers.values().filter(|follower| follower.votes).count();
        if votes {
            self.seen_epoch = self.seen_epoch.max(accepted);
        }
        if leading.epoch.is_some() {
            self.sync_follower(from, 0, cx);
        } else if voters >= self.common.quorum() {
            // Every quorum includes a member that accepted the last established epoch, so the new one is
            // higher.
            self.begin_epoch(cx);
        }
    }

    /// Sends NEWEPOCH with an epoch higher than any that a quorum has accepted. The epoch is durable before
    /// the message is sent.
    fn begin_epoch(&mut self, cx: &mut Cx<'_>) {
        let (Some(me), ZabRole::Leading(leading)) = (self.common.me(), &mut self.role) else { return };
        let epoch = ZabEpoch(self.accepted.0.max(self.seen_epoch).0.saturating_add(1));
        leading.epoch = Some(epoch);
        self.accept_epoch(epoch, me, cx);
        self.sync_followers(None, cx);
        self.on_ack_epoch(me, true, self.history_summary(), cx);
    }

    fn accept_epoch(&mut self, epoch: ZabEpoch, leader: MemberIndex, cx: &mut Cx<'_>) {
        self.accepted = (epoch, leader);
        // Without this record, a restarted member could promise the same epoch to a second leader, and two
        // leaders could use the same zxid for different transactions (ZAB-3).
        if !mutant!("zab-3-forget-accepted") {
            self.persist(Record::Accepted { epoch, leader }, cx);
        }
    }

    pub(super) fn on_new_epoch(&mut self, from: MemberIndex, epoch: ZabEpoch, cx: &mut Cx<'_>) {
        let ZabRole::Following(following) = &mut self.role else { return };
        // Only the chosen leader may set the epoch, and a delayed NEWEPOCH must not lower it.
        if following.leader != from || following.epoch > Some(epoch) {
            return;
        }
        // Following an earlier epoch would let its leader commit transactions that the later leader lacks.
        if epoch < self.accepted.0 {
            // The leader learns the later epoch from this member's next vote.
            return self.retry_election(cx);
        }
        if following.epoch != Some(epoch) {
            // Nothing from an earlier epoch of this leader counts in this one.
            *following = FollowerState { leader: from, epoch: Some(epoch), ..FollowerState::default() };
        }
        if epoch > self.accepted.0 {
            self.accept_epoch(epoch, from, cx);
        }
        self.note_leader_message(cx);
        self.send_discovery_message(cx);
    }

    /// True if the sender and this member are leader and follower (in either order) in `epoch`. If so,
    /// records that the sender is alive.
    pub(super) fn is_own_leader_or_follower(
        &mut self,
        from: MemberIndex,
        epoch: ZabEpoch,
        cx: &mut Cx<'_>,
    ) -> bool {
        match &mut self.role {
            ZabRole::Following(following) if following.leader == from && following.epoch == Some(epoch) => {
                self.note_leader_message(cx);
                true
            }
            ZabRole::Leading(leading) if leading.epoch == Some(epoch) => {
                let Some(follower) = leading.followers.get_mut(&from) else { return false };
                follower.heard_at = cx.now();
                true
            }
            _ => false,
        }
    }

    /// Restarts the leader timeout after a message from the leader.
    fn note_leader_message(&mut self, cx: &mut Cx<'_>) {
        self.timers.restart_leader_timeout(self.timers.max_leader_silence_ms(self.common.limits()), cx);
    }

    pub(super) fn on_ack_epoch(&mut self, from: MemberIndex, counts: bool, state: State, cx: &mut Cx<'_>) {
        let ZabRole::Leading(leading) = &mut self.role else { return };
        let Some(follower) = leading.followers.get_mut(&from) else { return };
        follower.joined = Some((state, counts));
        follower.acked = None;
        if leading.is_syncing {
            return self.sync_follower(from, 0, cx);
        }
        let joined = leading.followers.values().filter_map(|follower| follower.joined);
        let counted: Vec<State> = joined.filter(|(_, counts)| *counts).map(|(state, _)| state).collect();
        // Fewer histories than a quorum's may all lack a committed transaction.
        if counted.len() < self.common.quorum() {
            return;
        }
        // A leader that is behind one of its quorum may lack committed transactions, so it steps down (ZAB-2).
        let ours = self.history_summary().rank();
        let is_behind = counted.iter().any(|state| state.rank() > ours);
        if is_behind && !mutant!("zab-2-lead-though-behind") {
            return self.retry_election(cx);
        }
        self.begin_synchronization(cx);
    }
}
