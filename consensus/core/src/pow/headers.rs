//! Admits headers from peers into the header tree. Checks each header against its parent, and handles
//! orphans, future timestamps and side-branch limits (POW-3, POW-5, POW-8).

use std::collections::VecDeque;

use synod_types::mutant;

use super::header::{HeaderError, is_too_early};
use super::messages::Fault;
use super::orphans::ReceivedHeader;
use super::timers::TimerKind;
use super::tree::ParentContext;
use super::{Cx, ProofOfWork};

/// Sets the threshold for detecting a header flood. An honest peer announces headers in order of increasing
/// total work, but its messages can be reordered. A peer is therefore reported only after more than
/// `side_headers_per_peer / OUT_OF_ORDER_DIVISOR` out-of-order headers.
const OUT_OF_ORDER_DIVISOR: usize = 4;

/// The result of trying to add a received header to the tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HeaderAdmission {
    /// The header was added to the tree, or was already in it.
    Known,
    /// The header's parent is unknown.
    Orphan,
    /// The header's timestamp is still too far in the future.
    Early,
    /// The header is invalid. Its sender, if any, has been reported.
    Refused,
    /// The peer has used up its quota of low-work headers. This is not a fault.
    OverQuota,
}

/// The result of checking a peer's quota of low-work headers, which protects the node against header floods.
enum HeaderQuota {
    Available,
    Exhausted,
    /// The peer is flooding: it has sent too many headers of branches that an honest node would have
    /// abandoned.
    Flooded,
}

impl ProofOfWork {
    /// Tries to add a received header to the tree, followed by the orphans that were waiting for it. Returns
    /// the result for the first header.
    pub(super) fn admit_header_and_orphans(
        &mut self,
        received: ReceivedHeader,
        cx: &mut Cx<'_>,
    ) -> HeaderAdmission {
        let mut queue = VecDeque::from([received]);
        let mut first = None;
        while let Some(received) = queue.pop_front() {
            let hash = received.header.hash();
            let admission = self.admit_header(received, cx);
            first.get_or_insert(admission);
            if admission == HeaderAdmission::Known && self.orphans.len() > 0 {
                queue.extend(self.orphans.take_children(hash));
            }
        }
        first.expect("there was one")
    }

    fn admit_header(&mut self, received: ReceivedHeader, cx: &mut Cx<'_>) -> HeaderAdmission {
        let hash = received.header.hash();
        let parent_hash = received.header.parent();
        if self.tree.contains(hash) {
            self.store_body(received, cx);
            return HeaderAdmission::Known;
        }
        // No amount of work makes a branch valid that contains an invalid block (POW-7).
        if self.invalid_blocks.contains(hash) || self.invalid_blocks.contains(parent_hash) {
            let invalid = if self.invalid_blocks.contains(hash) { hash } else { parent_hash };
            return self.reject_header(&received, Fault::OnInvalid(invalid), cx);
        }
        let Some(parent) = self.tree.parent_context(parent_hash) else { return HeaderAdmission::Orphan };
        if let Err(error) = self.check_against_parent(&received, &parent) {
            return self.reject_header(&received, error.into(), cx);
        }
        let time = received.header.header().time;
        // A future timestamp would lower the next block's difficulty. The header is only postponed, because
        // the local clock may be the wrong one (POW-3).
        if is_too_early(time, cx.wall().seconds(), self.config.rules.future_limit_seconds) {
            return self.buffer_future_header(received, cx);
        }
        match self.charge_quota(&received, &parent) {
            HeaderQuota::Available => {}
            HeaderQuota::Exhausted => return HeaderAdmission::OverQuota,
            HeaderQuota::Flooded => return self.reject_header(&received, Fault::Flood, cx),
        }
        self.tree.insert(received.header, received.from);
        self.store_body(received, cx);
        self.forget_light_branches();
        HeaderAdmission::Known
    }

    /// Checks a header's target and timestamp against its ancestors. The proof of work was already checked
    /// when the message was verified.
    fn check_against_parent(
        &self,
        received: &ReceivedHeader,
        parent: &ParentContext,
    ) -> Result<(), HeaderError> {
        self.config.rules.check_header(received.header.header(), &parent.as_parent())
    }

    /// Buffers a header with a future timestamp, and schedules a retry for when the timestamp becomes
    /// acceptable.
    fn buffer_future_header(&mut self, received: ReceivedHeader, cx: &mut Cx<'_>) -> HeaderAdmission {
        if mutant!("pow-3-future-is-invalid") {
            self.invalid_blocks.insert(received.header.hash());
            return HeaderAdmission::Refused;
        }
        self.orphans.insert_future(received);
        self.set_future_header_timer(cx);
        HeaderAdmission::Early
    }

    /// Retries the buffered headers whose timestamps are no longer too far in the future.
    pub(super) fn retry_future_headers(&mut self, cx: &mut Cx<'_>) {
        self.early_at = None;
        let limit = u64::from(self.config.rules.future_limit_seconds);
        for received in self.orphans.take_due(cx.wall().seconds() + limit) {
            self.on_new_block(received, cx);
        }
        self.set_future_header_timer(cx);
    }

    fn set_future_header_timer(&mut self, cx: &mut Cx<'_>) {
        let Some(due) = self.orphans.earliest_future_timestamp() else { return };
        let limit = u64::from(self.config.rules.future_limit_seconds);
        let due_ms = u64::from(due).saturating_sub(limit) * 1000;
        // If the wall clock jumps back before, the timer fires too early, and is set again.
        let at = cx.now().plus_ms(due_ms.saturating_sub(cx.wall().0).max(1));
        if let Some(before) = self.early_at.replace(at) {
            self.timers.clear(before, TimerKind::Early);
        }
        self.timers.set(at, TimerKind::Early);
    }

    /// Checks and updates the sender's quota of headers with no more total work than the tip (POW-5).
    ///
    /// The number of such headers alone proves no fault. After a partition or a long pause, an honest peer
    /// may send a long branch that is lighter than ours, so headers above the limit are dropped without
    /// penalty. However, each header that an honest node forwards has more total work than all that it
    /// forwarded before. A peer that breaks this rule more often than reordering can explain is trying to
    /// fill our memory with low-work headers.
    fn charge_quota(&mut self, received: &ReceivedHeader, parent: &ParentContext) -> HeaderQuota {
        let limit = self.config.limits.side_headers_per_peer;
        let tip = self.tree.tip().work;
        let Some(peer) = received.from.and_then(|from| self.peers.get_mut(&from)) else {
            return HeaderQuota::Available;
        };
        let work = parent.work.plus(super::header::work_of(received.header.header()));
        if received.asked && work <= tip {
            let Some(session) = &mut peer.session else { return HeaderQuota::Exhausted };
            let Some(left) = session.allowance.checked_sub(1) else { return HeaderQuota::Exhausted };
            session.allowance = left;
            return HeaderQuota::Available;
        }
        let is_out_of_order = !received.asked && work <= peer.forwarded_work;
        if !received.asked {
            peer.forwarded_work = peer.forwarded_work.max(work);
        }
        if work > tip {
            peer.side_headers = 0;
            peer.out_of_order_headers = 0;
            return HeaderQuota::Available;
        }
        peer.out_of_order_headers += usize::from(is_out_of_order);
        if peer.out_of_order_headers > limit / OUT_OF_ORDER_DIVISOR {
            return HeaderQuota::Flooded;
        }
        if peer.side_headers >= limit {
            return HeaderQuota::Exhausted;
        }
        peer.side_headers += 1;
        HeaderQuota::Available
    }

    fn reject_header(&mut self, received: &ReceivedHeader, fault: Fault, cx: &mut Cx<'_>) -> HeaderAdmission {
        if let Some(peer) = received.from {
            self.accuse(peer, fault, cx);
        }
        HeaderAdmission::Refused
    }

    fn forget_light_branches(&mut self) {
        let bound = self.config.limits.side_headers;
        if self.tree.total_and_side_counts().1 <= bound || mutant!("pow-5-light-branches-kept") {
            return;
        }
        let protected: Vec<_> = self.peers.values().filter_map(|peer| peer.session.as_ref()?.last).collect();
        for hash in self.tree.forget_light_branches(bound, &protected) {
            self.forget_block(hash);
        }
    }
}
