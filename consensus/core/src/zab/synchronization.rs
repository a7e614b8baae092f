//! Implements Zab's phase 2, synchronisation, in which a quorum adopts the leader's history (ZAB-4 to ZAB-8).
//!
//! The leader sends each follower the changes that turn the follower's history into its own. Once the
//! follower has all payloads, it applies TRUNC, DIFF or SNAP, writes the log, writes `currentEpoch`, and
//! sends ACK-LD. The journal preserves this order, and writes the records of one step atomically.

use synod_types::{Slot, mutant};

use super::messages::{Basis, Entry, Message, Record, State};
use super::zxid::ZabEpoch;
use super::{Cx, StagedHistory, Zab, ZabRole};
use crate::committee::rules::Rules as _;

impl Zab {
    /// Starts synchronising the followers (phase 2), once a quorum has accepted this leader's Zab epoch. The
    /// leader journals the epoch as its `currentEpoch` before its own acknowledgement counts towards the
    /// quorum (ZAB-5).
    pub(super) fn begin_synchronization(&mut self, cx: &mut Cx<'_>) {
        let (Some(me), last) = (self.common.me(), self.log.last().slot) else { return };
        let ZabRole::Leading(leading) = &mut self.role else { return };
        let Some(epoch) = leading.epoch else { return };
        leading.is_syncing = true;
        leading.initial_history_end = last;
        leading.followers.entry(me).and_modify(|own| own.acked = Some(last));
        self.current = epoch;
        self.has_fetched_blocks = false;
        // Elections compare `currentEpoch` first. Without this record, the restarted leader could lose to a
        // history that lacks the transactions which its own acknowledgement has helped to commit.
        if !mutant!("zab-5-leader-forgets-epoch") {
            self.persist(Record::Current(epoch), cx);
        }
        self.sync_followers(None, cx);
        self.advance_commit(cx);
        self.send_heartbeat(cx);
    }

    /// True if this member holds the transaction batches of all log entries after `slot`, and can therefore
    /// send them to a follower.
    pub(super) fn can_serve_above(&self, slot: Slot) -> bool {
        self.log.entries_above(slot).all(|entry| self.common.bodies.get(entry.digest).is_some())
    }

    /// Chooses DIFF, TRUNC or SNAP to bring a follower with the given history in line with this leader.
    pub(super) fn choose_sync_mode(&self, state: State) -> Option<Basis> {
        let common = self.log.last_up_to(state.last.zxid).filter(|point| self.can_serve_above(point.slot));
        if let Some(point) = common {
            return Some(if point == state.last { Basis::Diff(point) } else { Basis::Trunc(point) });
        }
        let certificate = self.settled.clone()?;
        let point = self.log.point(certificate.slot())?;
        Some(Basis::Snap { point, certificate })
    }

    /// Handles NEWLEADER: stages the leader's history, and requests any missing blocks.
    pub(super) fn on_new_leader(&mut self, basis: Basis, entries: Vec<Entry>, cx: &mut Cx<'_>) {
        let last = self.log.last();
        let now = cx.now();
        let ZabRole::Following(following) = &self.role else { return };
        let (leader, Some(epoch)) = (following.leader, following.epoch) else { return };
        let end = entries.last().map_or(basis.point(), Entry::point);
        if following.is_synced && end.slot <= last.slot {
            return cx.send(leader.peer(), Message::AckLeader { epoch, through: last.slot });
        }
        let since = following.staged.as_ref().map_or(now, |staged| staged.since);
        // A member that has adopted this epoch's history has no transaction that the leader lacks, even if it
        // rejoins the same leader. Any TRUNC now is therefore a response to an earlier state of its log.
        let has_adopted_history = self.has_adopted_history(epoch);
        let continues_own_log = match &basis {
            Basis::Diff(point) => last == *point,
            Basis::Trunc(point) => self.log.has(*point) && !has_adopted_history,
            Basis::Snap { point, .. } => !has_adopted_history || point.slot > last.slot,
        };
        if !continues_own_log {
            // This NEWLEADER is a response to an earlier state of the log, so request a new one.
            return self.send_discovery_message(cx);
        }
        if basis.point().slot < self.committed && !mutant!("zab-8-truncate-below-commit") {
            // A quorum had these transactions, so no leader's history may lack them (ZAB-8).
            let slot = self.committed;
            let theirs = format!("a history that leaves it at {}", basis.point());
            return self.common.halt_on_divergence(slot, "a committed transaction".to_owned(), theirs, cx);
        }
        if mutant!("zab-4643-epoch-before-log") {
            self.persist(Record::Current(epoch), cx);
        }
        // The leader may have dropped the payloads of an earlier NEWLEADER. Those of this one count as missing again
        // at the end of this step.
        self.common.bodies.cancel_requests();
        self.common.bodies.pin(entries.iter().map(|entry| entry.digest));
        for entry in &entries {
            self.common.bodies.retain_through(entry.digest, entry.slot);
        }
        if let ZabRole::Following(following) = &mut self.role {
            following.staged = Some(StagedHistory { basis, entries, since });
        }
        self.fetch(cx);
    }

    fn has_adopted_history(&self, epoch: ZabEpoch) -> bool {
        self.current == epoch && !mutant!("zab-8-late-truncation")
    }

    /// Adopts the leader's history once all its payloads and blocks are available. Writes the log before
    /// `currentEpoch`, and then sends ACK-LD (ZAB-4).
    pub(super) fn adopt_staged_history(&mut self, cx: &mut Cx<'_>) {
        let ZabRole::Following(following) = &mut self.role else { return };
        let common = &self.common;
        let staged = following.staged.take_if(|staged| {
            let has_blocks = match &staged.basis {
                Basis::Snap { point, .. } => common.executed >= point.slot && common.fetching.is_none(),
                Basis::Diff(_) | Basis::Trunc(_) => true,
            };
            // ACK-LD tells the leader that this member holds the whole history, so nothing may be missing.
            has_blocks && staged.entries.iter().all(|entry| common.bodies.get(entry.digest).is_some())
        });
        let (Some(StagedHistory { basis, entries, .. }), Some(epoch)) = (staged, following.epoch) else {
            return;
        };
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
                // Without this record, a restart would bring the removed transactions back into the log.
                if !mutant!("zab-8-forget-truncation") {
                    self.persist(Record::Truncated(point.slot), cx);
                }
            }
            // Later proposals have already brought the log past the snapshot point.
            Basis::Snap { point, .. }
                if self.has_adopted_history(epoch) && self.log.last().slot >= point.slot => {}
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
        // Payloads that this member proposed as a leader, and that were truncated from its log, can no longer
        // be decided in their slots. Release them, or the mempool would hold back their transactions for
        // ever.
        let log = &self.log;
        let base = self.log.trim_point().slot;
        let is_kept =
            |slot, digest| slot <= base || log.get(slot).is_some_and(|entry| entry.digest == digest);
        let lost = self.common.proposing.retain(is_kept);
        if !mutant!("zab-8-cut-off-and-not-free") {
            self.common.abandon_payloads(lost, cx);
        }
        // With the new epoch but only part of its history, this member could win an election, and then
        // truncate committed transactions from the other logs (ZAB-4).
        let has_whole_history = self.log.has(end) || end.slot <= self.log.trim_point().slot;
        assert!(has_whole_history, "the epoch is written after the history: {end} is missing");
        let had_fetched_blocks = std::mem::take(&mut self.has_fetched_blocks);
        if had_fetched_blocks || self.current != epoch {
            self.current = epoch;
            self.persist(Record::Current(epoch), cx);
        }
        cx.send(leader.peer(), Message::AckLeader { epoch, through: self.log.last().slot });
    }
}
