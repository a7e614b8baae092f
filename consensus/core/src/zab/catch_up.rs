//! Retransmits lost Zab messages, and helps lagging members catch up (GEN-8).
//!
//! A member repeats a request until it gets a response, and responds to every repetition. A follower gets
//! missing transactions from its leader. It fetches whole blocks after a SNAP, or if it has lost them.
//! Observers without a leader also fetch blocks, as do members that find no leader for a long time: the other
//! members may be in a later committee epoch, where nobody serves the log of this epoch.

use synod_types::{Slot, mutant};

use super::messages::{Basis, Entry, Message};
use super::{Cx, StagedHistory, Zab, ZabRole};
use crate::committee::{Certificate, MemberIndex};
use crate::protocol::Peer;
use crate::time::Time;

impl Zab {
    /// Repeats a follower's pending discovery message (CEPOCH or ACK-E in the Zab paper) until the leader has
    /// sent its history in NEWLEADER.
    pub(super) fn retry_discovery(&mut self, cx: &mut Cx<'_>) {
        let time_limit = self.timers.timeout_ms(self.common.limits()).saturating_mul(2);
        let ZabRole::Following(following) = &mut self.role else { return };
        if self.common.fetching.is_none() {
            // The leader may no longer have a missing payload, so drop this NEWLEADER and request a new one.
            following.staged.take_if(|staged| cx.now().ms_since(staged.since) >= time_limit);
        }
        if !following.is_synced && following.staged.is_none() {
            self.send_discovery_message(cx);
        }
    }

    /// Retransmits this leader's unacknowledged messages, to the follower `to` or to all followers.
    pub(super) fn sync_followers(&self, to: Option<Peer>, cx: &mut Cx<'_>) {
        let ZabRole::Leading(leading) = &self.role else { return };
        if leading.epoch.is_none() {
            return cx.broadcast(Message::Vote(self.leadership_announcement()));
        }
        // A follower may not have received yet what was just proposed.
        let age_ms = if to.is_some() { 0 } else { self.common.limits().base_timeout_ms / 8 };
        for member in leading.followers.keys().filter(|member| to.is_none_or(|to| to == member.peer())) {
            self.sync_follower(*member, age_ms, cx);
        }
    }

    /// Sends a follower the next thing that it lacks: NEWEPOCH, NEWLEADER, or unacknowledged proposals that
    /// are at least `age_ms` old.
    pub(super) fn sync_follower(&self, member: MemberIndex, age_ms: u64, cx: &mut Cx<'_>) {
        let now = cx.now();
        let limits = self.common.limits();
        let ZabRole::Leading(leading) = &self.role else { return };
        if Some(member) == self.common.me() {
            return;
        }
        let Some(epoch) = leading.epoch else { return };
        let Some(follower) = leading.followers.get(&member) else { return };
        let Some((state, _)) = follower.joined else {
            return cx.send(member.peer(), Message::NewEpoch { epoch });
        };
        if !leading.is_syncing {
            return;
        }
        let point = follower.acked.and_then(|acked| self.log.point(acked));
        if let Some(point) = point.filter(|point| self.can_serve_above(point.slot)) {
            let is_old = |entry: &Entry| {
                leading.proposed_at.get(&entry.slot).is_none_or(|at| now.ms_since(*at) >= age_ms)
            };
            let open = self.log.entries_above(point.slot).filter(is_old);
            for entry in open.take(limits.in_flight.max(1) as usize) {
                cx.send(member.peer(), Message::Propose { entry, body: None });
            }
        } else if let Some(basis) = self.choose_sync_mode(state) {
            // The follower has not synchronised yet, or the entries that it lacks have been trimmed from the
            // log.
            let entries = self.log.entries_above(basis.point().slot).collect();
            cx.send(member.peer(), Message::NewLeader { epoch, basis, entries });
        }
    }

    /// Detects final blocks that this member has not stored and cannot rebuild from its Zab log. Returns the
    /// finality certificate of the block up to which it must download from peers.
    pub(super) fn unrecoverable_blocks_certificate(&self) -> Option<&Certificate> {
        let next = Slot(self.common.delivered.0 + 1);
        let settled = self.settled.as_ref().filter(|settled| settled.slot() >= next)?;
        let body = self.log.get(next).and_then(|entry| self.common.bodies.get(entry.digest));
        body.is_none().then_some(settled)
    }

    /// Detects final blocks that this member lacks and that no leader will send as proposals. Returns the
    /// finality certificate of the block up to which it must download from peers.
    pub(super) fn missing_blocks_certificate(&self, now: Time) -> Option<&Certificate> {
        let is_missing = |certificate: &&Certificate| certificate.slot() > self.common.executed;
        let snap = if let ZabRole::Following(following) = &self.role
            && let Some(StagedHistory { basis: Basis::Snap { certificate, .. }, .. }) = &following.staged
        {
            Some(certificate)
        } else {
            None
        };
        // The others may have gone on without a member that has looked for a leader for long.
        let time_limit = self.common.limits().base_timeout_ms.saturating_mul(4);
        let has_looked_for_long =
            matches!(&self.role, ZabRole::Looking(it) if now.ms_since(it.since) >= time_limit);
        // On a slow link, a fetch would bring the transactions of the requested payloads a second time.
        let is_left_behind =
            has_looked_for_long && (!self.is_downloading(now) || mutant!("gen-15-fetch-beside-download"));
        let is_alone = !self.common.is_voter() || (is_left_behind && !mutant!("zab-left-behind"));
        let newest = if is_alone { self.common.attestations.newest_certificate() } else { None };
        snap.filter(is_missing).or(self.unrecoverable_blocks_certificate()).or(newest.filter(is_missing))
    }
}
