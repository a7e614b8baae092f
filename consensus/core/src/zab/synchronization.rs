//! Phase 2: a quorum takes over the leader's history (ZAB-4 to ZAB-8).
//!
//! The leader sends each follower the steps from the follower's history to its own. The follower takes them
//! once it has all payloads: TRUNC, DIFF or SNAP, then the log, then `currentEpoch`, then ACK-LD. The journal
//! keeps this order, and the records of one step are kept or lost together.

use synod_types::{Slot, mutant};

use super::messages::{Basis, Entry, Message, Record, State};
use super::zxid::ZabEpoch;
use super::{Cx, Role, Staged, Zab};
use crate::committee::rules::Rules as _;

impl Zab {
    /// Begins phase 2 after a quorum's ACK-E. The leader's own epoch is durable before the leader counts
    /// itself (ZAB-5).
    pub(super) fn begin_synchronization(&mut self, cx: &mut Cx<'_>) {
        let (Some(me), last) = (self.common.me(), self.log.last().slot) else { return };
        let Role::Leading(leading) = &mut self.role else { return };
        let Some(epoch) = leading.epoch else { return };
        leading.is_syncing = true;
        leading.history = last;
        leading.followers.entry(me).and_modify(|own| own.acked = Some(last));
        self.current = epoch;
        self.is_beyond_log = false;
        if !mutant!("zab-5-leader-forgets-epoch") {
            self.persist(Record::Current(epoch), cx);
        }
        self.feed_all(None, cx);
        self.advance_commit(cx);
        self.beat(cx);
    }

    /// Whether all payloads above a slot are stored.
    pub(super) fn can_serve_above(&self, slot: Slot) -> bool {
        self.log.above(slot).all(|entry| self.common.bodies.get(entry.digest).is_some())
    }

    /// The first step from a follower's history to this one.
    pub(super) fn way_from(&self, state: State) -> Option<Basis> {
        let common = self.log.last_up_to(state.last.zxid).filter(|point| self.can_serve_above(point.slot));
        if let Some(point) = common {
            return Some(if point == state.last { Basis::Diff(point) } else { Basis::Trunc(point) });
        }
        let certificate = self.settled.clone()?;
        let point = self.log.point(certificate.slot())?;
        Some(Basis::Snap { point, certificate })
    }

    /// Receives the way to the leader's history, and asks for what it needs.
    pub(super) fn on_new_leader(&mut self, basis: Basis, entries: Vec<Entry>, cx: &mut Cx<'_>) {
        let last = self.log.last();
        let now = cx.now();
        let Role::Following(following) = &self.role else { return };
        let (leader, Some(epoch)) = (following.leader, following.epoch) else { return };
        let end = entries.last().map_or(basis.point(), Entry::point);
        if following.is_synced && end.slot <= last.slot {
            return cx.send(leader.peer(), Message::AckLeader { epoch, through: last.slot });
        }
        let since = following.staged.as_ref().map_or(now, |staged| staged.since);
        // A member that took over this epoch's history has no transaction that the leader lacks, even if it
        // joins the same leader again. So a TRUNC now answers an earlier state of its log.
        let has_taken = self.has_taken(epoch);
        let begins_here = match &basis {
            Basis::Diff(point) => last == *point,
            Basis::Trunc(point) => self.log.has(*point) && !has_taken,
            Basis::Snap { point, .. } => !has_taken || point.slot > last.slot,
        };
        if !begins_here {
            // An answer to an earlier state of this log.
            return self.join(cx);
        }
        if basis.point().slot < self.committed && !mutant!("zab-8-truncate-below-commit") {
            // A quorum had these transactions, so no leader's history may lack them (ZAB-8).
            let slot = self.committed;
            let theirs = format!("a history that leaves it at {}", basis.point());
            return self.common.diverge(slot, "a committed transaction".to_owned(), theirs, cx);
        }
        if mutant!("zab-4643-epoch-before-log") {
            self.persist(Record::Current(epoch), cx);
        }
        for entry in &entries {
            if self.common.bodies.get(entry.digest).is_none() {
                self.want_body(entry.digest, entry.slot, cx);
            }
            self.common.bodies.extend_to(entry.digest, entry.slot);
        }
        if let Role::Following(following) = &mut self.role {
            following.staged = Some(Staged { basis, entries, since });
        }
        self.fetch(cx);
    }

    fn has_taken(&self, epoch: ZabEpoch) -> bool {
        self.current == epoch && !mutant!("zab-8-late-truncation")
    }

    /// Takes over the leader's history once all payloads and blocks are here, in the order of ZAB-4.
    pub(super) fn take_history(&mut self, cx: &mut Cx<'_>) {
        let Role::Following(following) = &mut self.role else { return };
        let common = &self.common;
        let staged = following.staged.take_if(|staged| {
            let has_blocks = match &staged.basis {
                Basis::Snap { point, .. } => common.executed >= point.slot && common.fetching.is_none(),
                Basis::Diff(_) | Basis::Trunc(_) => true,
            };
            has_blocks && staged.entries.iter().all(|entry| common.bodies.get(entry.digest).is_some())
        });
        let (Some(Staged { basis, entries, .. }), Some(epoch)) = (staged, following.epoch) else { return };
        following.is_synced = true;
        let leader = following.leader;
        let end = entries.last().map_or(basis.point(), Entry::point);
        match basis {
            Basis::Diff(_) => {}
            // TRUNC: the removed transactions were never committed.
            Basis::Trunc(point) => {
                assert!(
                    point.slot >= self.committed || mutant!("zab-8-truncate-below-commit"),
                    "slot {} is committed, and nothing below it is cut off",
                    self.committed
                );
                self.log.truncate(point.slot);
                if !mutant!("zab-8-forget-truncation") {
                    self.persist(Record::Truncated(point.slot), cx);
                }
            }
            // Later proposals have already led there.
            Basis::Snap { point, .. } if self.has_taken(epoch) && self.log.last().slot >= point.slot => {}
            Basis::Snap { point, certificate } => {
                self.log.reset(point);
                self.settled = Some(certificate.clone());
                self.committed = self.committed.max(point.slot);
                self.persist(Record::Base { point, certificate }, cx);
            }
        }
        for entry in entries {
            if self.log.last().slot < entry.slot {
                self.log_entry(entry, cx);
            }
        }
        // Payloads that this member proposed as a leader, and whose slots were cut off its log, can no longer be
        // decided there. The pool would hold back their transactions for ever.
        let log = &self.log;
        let base = self.log.base().slot;
        let is_kept =
            |slot, digest| slot <= base || log.get(slot).is_some_and(|entry| entry.digest == digest);
        let lost = self.common.proposing.retain(is_kept);
        if !mutant!("zab-8-cut-off-and-not-free") {
            self.common.give_up(lost, cx);
        }
        let is_whole = self.log.has(end) || end.slot <= self.log.base().slot;
        assert!(is_whole, "the epoch is written after the history: {end} is missing");
        let was_beyond_log = std::mem::take(&mut self.is_beyond_log);
        if was_beyond_log || self.current != epoch {
            self.current = epoch;
            self.persist(Record::Current(epoch), cx);
        }
        cx.send(leader.peer(), Message::AckLeader { epoch, through: self.log.last().slot });
    }
}
