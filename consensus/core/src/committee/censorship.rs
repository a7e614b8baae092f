//! Detects censorship: checks that the leader serves the sender that is next in this member's mempool queue
//! (PBFT-18, GEN-16).
//!
//! Mempools differ in order and content. A member that has waited for half a timeout therefore *urges* the
//! leader: it forwards that sender's transaction, which the leader proposes next. Only then can a longer wait
//! be blamed on the leader. The wait pauses while this member executes an expensive block.

use synod_types::mutant;

use super::common::Common;
use super::{CommitteeProtocol, Event, MemberIndex};
use crate::effects::Context;
use crate::time::Time;

/// The timers of censorship detection. They determine when this member forwards an overdue transaction to the
/// leader, and exclude time spent executing slow blocks.
#[derive(Debug, Clone, Default)]
pub(crate) struct CensorshipTimers {
    /// When a slot was last passed to the ledger, or executed.
    pub(super) moved_at: Time,
    /// When the ledger began executing its current blocks.
    pub(super) busy_since: Time,
    /// How long the ledger took to execute its last blocks, in milliseconds, or 0 if that was less than a
    /// quarter of the leader timeout.
    busy_ms: u64,
    /// The earliest time from which a pending transaction's wait counts against the leader. Each slow block
    /// moves this time forward, so that execution time is not mistaken for censorship.
    excused_until: Time,
    /// The current leader, and when this member learned of it.
    leader: Option<(MemberIndex, Time)>,
    urged_at: Option<Time>,
    /// When this member next forwards an overdue transaction to the leader.
    pub(super) due: Option<Time>,
}

impl CensorshipTimers {
    /// Returns the current leader, or `None` if this member leads or there is no single proposer.
    pub(super) fn leader(&self) -> Option<MemberIndex> {
        self.leader.map(|(leader, _)| leader)
    }
}

impl Common {
    /// True if the ledger has been given decided blocks that it has not yet executed and stored durably.
    pub(crate) fn is_executing(&self) -> bool {
        self.delivered > self.executed && !mutant!("gen-14-timers-run-on")
    }

    /// Returns how long the ledger took to execute its last blocks. The leader needs about as long before it
    /// can propose again.
    pub(crate) fn execution_ms(&self) -> u64 {
        self.censorship.busy_ms
    }

    /// Updates the progress timers when a decided block is passed to the ledger for execution.
    pub(super) fn note_delivery(&mut self, now: Time) {
        if self.delivered == self.executed {
            self.censorship.busy_since = now;
            self.censorship.busy_ms = 0;
            if let Some(oldest) = self.proposing.demand.oldest_since {
                self.timeout.record_decision_time(now.ms_since(oldest.max(self.censorship.moved_at)), now);
            }
        }
        self.censorship.moved_at = now;
    }

    /// Updates the progress timers when the ledger has executed a block and stored it durably.
    pub(super) fn note_execution(&mut self, now: Time) {
        let took_ms = now.ms_since(self.censorship.busy_since);
        if took_ms >= self.slow_block_threshold_ms() && !mutant!("gen-14-timers-run-on") {
            let from = self.next_sender_waiting_since().unwrap_or(now);
            self.censorship.excused_until = from.plus_ms(took_ms).min(now);
            self.censorship.busy_ms = took_ms.min(self.limits().timeout_cap_ms);
        }
        self.censorship.busy_since = now;
        self.censorship.moved_at = now;
    }

    /// Returns the execution time from which a block extends the leader's deadline for including pending
    /// transactions. Faster blocks do not extend it, or a Byzantine leader could postpone the deadline for
    /// free with empty blocks.
    fn slow_block_threshold_ms(&self) -> u64 {
        (self.limits().base_timeout_ms / 4).max(1)
    }

    fn next_sender_waiting_since(&self) -> Option<Time> {
        self.proposing.demand.turn_since.map(|since| since.max(self.censorship.excused_until))
    }

    /// Returns when the longest-waiting sender in the mempool will have waited `ms`, counted from no earlier
    /// than `began`, the time at which the leader took over.
    ///
    /// Returns `None` if no sender is waiting, or if the timer is paused because this member is executing a
    /// slow block.
    pub(crate) fn next_sender_deadline(&self, ms: u64, began: Time) -> Option<Time> {
        let due = self.next_sender_waiting_since()?.max(began).plus_ms(ms);
        let is_paused =
            self.is_executing() && self.censorship.busy_since.plus_ms(self.slow_block_threshold_ms()) <= due;
        (!is_paused).then_some(due)
    }

    /// Asks the node to forward the longest-waiting sender's transaction to the leader, so that the leader
    /// has no excuse to omit it. This happens after half a timeout of waiting, and then once per timeout.
    pub(super) fn forward_to_leader_if_due<P: CommitteeProtocol>(
        &mut self,
        leader: Option<MemberIndex>,
        cx: &mut Context<'_, P>,
    ) {
        let now = cx.now();
        let timeout_ms = self.limits().base_timeout_ms.max(1);
        self.censorship.due = None;
        let is_asked = self.is_voter() && self.ended_at.is_none() && !mutant!("gen-16-no-urge");
        let Some(leader) = leader.filter(|leader| is_asked && Some(*leader) != self.me()) else {
            self.censorship.leader = None;
            return;
        };
        self.censorship.leader.take_if(|(known, _)| *known != leader);
        let (_, began) = *self.censorship.leader.get_or_insert((leader, now));
        let Some(first) = self.next_sender_deadline(timeout_ms / 2, began) else { return };
        let again = self.censorship.urged_at.filter(|at| *at >= first).map(|at| at.plus_ms(timeout_ms));
        let mut due = again.unwrap_or(first);
        if due <= now {
            cx.tell(Event::Urge { leader });
            self.censorship.urged_at = Some(now);
            due = now.plus_ms(timeout_ms);
        }
        self.censorship.due = Some(due);
    }
}
