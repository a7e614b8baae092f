//! Implements the observer, which checks throughout a committee simulation that the honest members preserve
//! these invariants:
//!
//! - A1: all honest members have the same block at each height. Each protocol adds checks of its votes
//!   ([`super::ordering::Judge`]).
//! - A2: an independent execution of the submitted transactions reaches the same state.
//! - A4: money is neither created nor destroyed. Each node checks A2 and A4 against its chain's reference
//!   ledger.
//! - A5: certified blocks are never lost.
//! - A6: after healing, every member of the chosen quorum executes every transaction within the time limit.
//! - A7: no data structure grows beyond its limit.
//! - A10: after a power failure, a member still remembers all votes and promises that it has sent.
//! - A12, A14: equal heights have equal hashes, even after the log has been replayed.
//! - A16: the chain's time stays with the majority's clocks ([`super::clocks`]).
//! - GEN-22: after a power failure, a node learns a restored certificate that covers its last block.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::{BlockHash, Height, Slot};

use super::application::{Chain, Node};
use super::ordering::{Broken, Judge, Simulated};
use super::{AFTER_MS, AUDIT_MS, DELTA_MS, Event, MessageOf, SAFETY_MS, TIMEOUT_CAP_MS, World};
use crate::adjust_options::scale_limit_to_blocks;
use crate::ledger::Complaint;
use crate::report::Timing;
use synod_consensus_core::committee::{
    Certificate, CommitteeMessage as _, CommitteeProtocol as _, Event as ProtocolEvent, FaultModel, History,
    MemberIndex,
};
use synod_consensus_core::effects::Effect;
use synod_consensus_core::protocol::Peer;
use synod_consensus_core::random::Random;
use synod_consensus_core::replica::Replica;
use synod_consensus_core::time::Time;

/// The minimum number of blocks that a simulation must produce by default, so that its checks are meaningful.
const ENOUGH_BLOCKS: u64 = 20;

/// The simulator's global record of appended and certified blocks, against which it checks that honest
/// members agree.
#[derive(Default)]
pub(super) struct Observer {
    /// The block at each height, as the first honest member appended it.
    chain: BTreeMap<u64, BlockHash>,
    certified: BTreeMap<u64, BlockHash>,
    /// The time at which all submitted transactions had been executed, and the chain's height at that time.
    /// The deadline for their finality is counted from here.
    done_since: Option<(Time, u64)>,
    /// On a chain with heartbeat blocks, the certified height at the time of `done_since`.
    required_height: Option<u64>,
}

impl Observer {
    /// Returns the height of the longest honest chain.
    pub(super) fn height(&self) -> u64 {
        self.chain.len() as u64
    }

    /// Returns the hash of the honest members' block at `height`.
    pub(super) fn hash_at(&self, height: u64) -> Option<BlockHash> {
        self.chain.get(&height).copied()
    }
}

impl<C: Chain> World<C> {
    /// Checks a block that an honest member appended.
    pub(super) fn check_block(&mut self, at: usize, height: u64) {
        if !self.processes[at].is_honest() {
            return;
        }
        let Some(hash) = self.processes[at].node.hash_at(height) else { return };
        match self.observer.chain.get(&height).copied() {
            Some(first) if first != hash => {
                return self.report_violation(
                    "A1",
                    format!("process {at} has {hash} at height {height}, another {first}"),
                );
            }
            Some(_) => return,
            None => {}
        }
        self.observer.chain.insert(height, hash);
        if let Some(certified) = self.observer.certified.get(&height).copied().filter(|known| *known != hash)
        {
            self.report_violation(
                "A1",
                format!("height {height} holds {hash} and is certified as {certified}"),
            );
        }
    }

    pub(super) fn check_certificate(&mut self, at: usize, certificate: &Certificate) {
        if !self.processes[at].is_honest() {
            return;
        }
        let height = certificate.statement.height.0;
        let hash = certificate.statement.block_hash;
        if let Err(error) = certificate.verify(&self.processes[at].committee) {
            return self
                .report_violation("A1", format!("process {at} holds a certificate that is none: {error}"));
        }
        let known = self.observer.certified.insert(height, hash);
        let ours = self.observer.chain.get(&height).copied();
        if known.is_some_and(|known| known != hash) || ours.is_some_and(|ours| ours != hash) {
            self.report_violation(
                "A1",
                format!("height {height} is certified as {hash}, and holds another block"),
            );
        }
    }

    /// Records and checks a message that an honest member sends.
    pub(super) fn note_sent(&mut self, at: usize, to: Option<Peer>, message: &MessageOf<C>) {
        let process = &mut self.processes[at];
        if process.liar.is_some() {
            return;
        }
        let Some(replica) = &process.replica else { return };
        if let Some(known) = message.as_attestation() {
            process.attested.insert(known.statement.height, known.statement.block_hash);
        }
        let committee = &process.committee;
        let judge = self.judges.entry(committee.epoch()).or_default();
        let broken = judge.check_sent(replica.protocol(), &mut process.sent, to, message, committee);
        self.report_violations(at, broken);
    }

    /// Checks a message that an honest member receives.
    pub(super) fn check_received(&mut self, at: usize, message: &MessageOf<C>) {
        if self.processes[at].is_honest() {
            let committee = &self.processes[at].committee;
            let broken = self.judges.entry(committee.epoch()).or_default().check_received(message, committee);
            self.report_violations(at, broken);
        }
    }

    /// Returns the members that are proven to be Byzantine, in any epoch.
    pub(super) fn proven_byzantine_members(&self) -> BTreeSet<MemberIndex> {
        self.judges.values().flat_map(Judge::named).collect()
    }

    fn report_violations(&mut self, at: usize, broken: Broken) {
        // Crash-fault-tolerant protocols trust every message, so their protocol-specific checks are
        // meaningless once a member is Byzantine.
        if self.exceeds_fault_tolerance() && C::Ordering::MODEL == FaultModel::Crash {
            return;
        }
        for (oracle, message) in broken {
            self.report_violation(oracle, format!("process {at}: {message}"));
        }
    }

    /// Checks that a restarted member still remembers all votes that it sent (A10), and still has all blocks
    /// that it attested (A5).
    pub(super) fn check_votes_survived_restart(&mut self, at: usize) {
        let process = &mut self.processes[at];
        let Some(replica) = &process.replica else { return };
        if !process.is_honest() || process.signer.is_none() {
            return;
        }
        let lost =
            describe_lost_vote_or_block(replica.protocol(), &process.node, &process.sent, &process.attested);
        replica.protocol().note_restored(&mut process.sent);
        if let Some(lost) = lost {
            self.report_violation("A10", format!("process {at} forgot {lost}"));
        }
    }

    /// Checks that the member would still remember all votes that it has sent if it lost power at this moment
    /// (A10), and that it would report the certificate in its vote journal (GEN-22).
    pub(super) fn check_sent_votes_are_durable(&mut self, at: usize) {
        let process = &self.processes[at];
        if process.replica.is_none() || !process.is_honest() || process.signer.is_none() {
            return;
        }
        let mut random = Random::new(self.scheduler.now().0);
        let mut left = process.node.after_power_cut(&mut random);
        let complaint = left.complaint();
        let (committee, has_ended) = self.current_committee(&left, &process.ends);
        if committee.epoch() != process.committee.epoch() {
            return self
                .report_violation("A10", format!("process {at} would forget its epoch in a power cut"));
        }
        let proof = left.proof();
        let records = left.records();
        let history = History { has_ended, ..left.history(&committee) };
        let stored_slot = history.certificate.as_ref().map_or(Slot(0), Certificate::slot);
        let last_slot = history.executed;
        let now = self.scheduler.now();
        let wall = self.wall_clock(at);
        let replica =
            Replica::<C::Ordering>::recover(self.config(at), records, history, &proof, 0, now, wall);
        if let Some(Complaint { oracle, message }) = complaint {
            self.report_violation(oracle, format!("process {at} after a power cut: {message}"));
        }
        let process = &self.processes[at];
        if let Some(lost) =
            describe_lost_vote_or_block(replica.protocol(), &left, &process.sent, &process.attested)
        {
            self.report_violation("A10", format!("process {at} would forget {lost} in a power cut"));
        }
        if let Some(slot) = unreported_certified_slot(replica, stored_slot)
            && slot >= last_slot
        {
            self.report_violation(
                "GEN-22",
                format!("process {at} would not report slot {slot} as final after a power cut"),
            );
        }
    }

    /// Runs the simulator's periodic invariant checks. Also ends fault injection when it is due, and from
    /// then on checks that the chain makes progress.
    pub(super) fn audit(&mut self) {
        let now = self.scheduler.now();
        self.trace.event(now, 9, 0, 0);
        for at in 0..self.processes.len() {
            self.check_bounds(at);
        }
        if self.table_cell.is_none() {
            self.check_sent_votes_are_durable((now.0 / 1000 / AUDIT_MS) as usize % self.processes.len());
        }
        if self.judges.values().any(|judge| judge.worthless() > 0) {
            self.report_violation("A9", "evidence fails verification by a third party".to_owned());
        }
        if let Some(named) =
            self.proven_byzantine_members().into_iter().find(|member| self.is_honest(*member))
        {
            self.report_violation("A9", format!("the honest member {named} is named a liar"));
        }
        // For the fault-model table, the run can end as soon as the members disagree.
        self.is_over |= self.table_cell.is_some() && self.violation.is_some() && self.split().is_some();
        self.announce_epochs_periodically(now);
        self.maybe_switch_protocol();
        match self.healed_at {
            None => self.heal_if_due(now),
            Some(healed) => self.check_progress(now, healed),
        }
        self.scheduler.schedule(now.plus_ms(AUDIT_MS), Event::Audit);
    }

    fn heal_if_due(&mut self, now: Time) {
        if self.is_undecided() {
            return;
        }
        // A cell of the fault-model table must respect its timing model: in a synchronous network, no member
        // is isolated. Other runs inject only the requested faults.
        let is_strict = match self.table_cell {
            Some(_) => self.timing == Timing::Synchronous,
            None => !self.ending.cuts && self.script.is_none(),
        };
        // If more members are Byzantine than the committee tolerates, give them more time to cause a
        // violation.
        let time_limit = if self.exceeds_fault_tolerance() { 4 } else { 1 };
        let height = self.observer.chain.len() as u64 / time_limit;
        let is_led_honestly = || self.leader().is_some_and(|leader| self.is_honest(leader));
        if time_limit > 1 && !is_strict && is_led_honestly() && self.random.chance(50_000) {
            self.isolate_primary();
        }
        // A slow asynchronous run continues until it has enough blocks. If it never gets them, it is healed.
        let is_slow = self.timing == Timing::Asynchronous
            && (self.observer.chain.len() as u64) < self.required_block_count();
        let is_long = now.0 / 1000
            >= scale_limit_to_blocks(if is_slow { 8 * SAFETY_MS } else { SAFETY_MS }, self.target_blocks);
        let has_changed = is_strict || self.coverage.contains_key("view change");
        if height >= self.target_blocks && !has_changed && !is_long {
            return self.isolate_primary();
        }
        if (height >= self.target_blocks && has_changed) || is_long {
            let has_shown_enough = self.timing == Timing::Asynchronous && has_changed && !is_slow;
            if has_shown_enough || self.exceeds_fault_tolerance() {
                self.is_over = true;
                return;
            }
            self.heal();
        }
    }

    /// Returns the minimum number of blocks that this simulation must produce. It is below the default for
    /// `synod sim table`, and if the user has requested fewer blocks.
    fn required_block_count(&self) -> u64 {
        if self.table_cell.is_some() { self.target_blocks } else { self.target_blocks.min(ENOUGH_BLOCKS) }
    }

    /// True while the simulated clients are still submitting new transactions.
    pub(super) fn is_submitting(&self) -> bool {
        let now = self.scheduler.now();
        if self.script.is_some() {
            return self.healed_at.is_none();
        }
        let is_short = (self.observer.chain.len() as u64) < self.required_block_count();
        let after_ms = if self.table_cell.is_some() {
            AFTER_MS
        } else {
            AFTER_MS * self.required_block_count() / ENOUGH_BLOCKS
        };
        self.healed_at.is_none_or(|healed| is_short || now < healed.plus_ms(after_ms))
    }

    /// Returns the time within which pending transactions must execute once fault injection has ended (A6):
    /// f + 1 maximum timeouts plus eight message delays. If members do not know the delay bound, the limit is
    /// longer, because their timeouts must first grow to fit the network.
    fn liveness_bound_ms(&self, healed: Time) -> u64 {
        // If the quorum needs a member whose clock is slow, PBFT and BPCon change views until that member leads.
        let has_slow_clock = self.core.iter().any(|at| self.has_slow_clock(*at));
        let faults = if has_slow_clock { self.committee.len() } else { self.committee.faults() } as u64;
        match self.timing {
            // A timeout that has kept doubling is as long as the whole run so far.
            Timing::Asynchronous => (faults + 2) * (healed.0 / 1000).max(TIMEOUT_CAP_MS),
            // The runs of the fault-model table are short, and so are their timeouts.
            Timing::UnknownBound => {
                (faults + 2) * if self.table_cell.is_some() { 16 } else { 64 } * super::chaos::SLOW_DELTA_MS
            }
            _ => (faults + 1) * TIMEOUT_CAP_MS + 8 * DELTA_MS,
        }
    }

    fn check_progress(&mut self, now: Time, healed: Time) {
        let bound = self.liveness_bound_ms(healed);
        let mut is_done = true;
        let mut late = None;
        for at in self.core.clone() {
            for (transaction, since) in &self.submitted {
                if self.processes[at].node.is_over(transaction) {
                    continue;
                }
                is_done = false;
                if now > (*since).max(healed).max(self.entered_at).plus_ms(bound) {
                    late = Some((at, transaction.clone()));
                }
            }
        }
        if let Some((at, transaction)) = late {
            let waits = self.describe_waits();
            return self.report_violation(
                "A6",
                format!(
                    "process {at} did not execute {transaction:?} within {bound} ms; waiting for: {waits:?}"
                ),
            );
        }
        if is_done && !self.is_submitting() {
            self.check_members_caught_up(now, bound);
        }
    }

    /// Checks that, within `bound` milliseconds, every surviving honest member has all final blocks (A5) and
    /// a finality certificate for the executed transactions (A6). Ends the simulation once both hold.
    fn check_members_caught_up(&mut self, now: Time, bound: u64) {
        let length = |at: &usize| self.processes[*at].node.length();
        let longest = self.core.iter().map(length).max().unwrap_or(0);
        let (since, executed) = *self.observer.done_since.get_or_insert((now, longest));
        let mut last = self.observer.certified.last_key_value().map_or(0, |(height, _)| *height);
        if self.limits.idle_block_ms.is_some() {
            // Heartbeat blocks never end, so the members need not all have the newest one at the same moment.
            last = *self.observer.required_height.get_or_insert(last);
        }
        let lacking = self.core.iter().copied().find(|at| length(at) < last);
        let unsure = self.core.iter().copied().find(|at| self.processes[*at].certified_height() < executed);
        let is_late = now > since.plus_ms(bound);
        match (lacking, unsure) {
            (None, None) => {
                self.count_coverage("healed");
                self.is_over = true;
            }
            (Some(at), _) if is_late => {
                self.report_violation("A5", format!("process {at} lacks height {last}, which is certified"));
            }
            (_, Some(at)) if is_late => {
                let waits = self.describe_waits();
                let message = format!(
                    "process {at} has no certificate for height {executed} after {bound} ms; waiting for: {waits:?}"
                );
                self.report_violation("A6", message);
            }
            _ => {}
        }
    }

    /// Describes what each process is waiting for.
    fn describe_waits(&self) -> Vec<String> {
        let replicas = self.processes.iter().map(|process| process.replica.as_ref());
        replicas.map(|replica| replica.map_or("down".to_owned(), |it| it.status().waits_for)).collect()
    }

    fn check_bounds(&mut self, at: usize) {
        let process = &mut self.processes[at];
        let Some(replica) = &process.replica else { return };
        let machine = replica.protocol();
        let slots = machine.slots();
        let [bodies, wanted, attested] = machine.common().sizes();
        let limits = &self.limits;
        let all = (3 * limits.window + limits.retained_slots + 32) as usize;
        // A restarted Zab member can trim its replayed log only once it has committed a certified slot. Until then,
        // the journal's limit bounds that part of the log.
        if slots < process.replayed_slots {
            process.replayed_slots = 0;
        }
        let bounds = [
            ("slots", slots, all + process.replayed_slots),
            ("bodies", bodies, 64 + 8 * all),
            ("missing bodies", wanted, all),
            ("slots with attestations", attested, all),
        ];
        if let Some((what, count, bound)) = bounds.into_iter().find(|(_, count, bound)| count > bound) {
            self.report_violation("A7", format!("process {at} keeps {count} {what}, bound {bound}"));
        }
    }
}

/// Describes a sent vote that the member has forgotten, or an attested block that its log has lost, if there
/// is one.
fn describe_lost_vote_or_block<N: Node, P: Simulated>(
    machine: &P,
    node: &N,
    sent: &P::Sent,
    attested: &BTreeMap<Height, BlockHash>,
) -> Option<String> {
    let is_lost = |height: &Height, hash: &BlockHash| node.hash_at(height.0) != Some(*hash);
    machine.lost_promise(sent).or_else(|| {
        let lost = attested.iter().find(|(height, hash)| is_lost(height, hash));
        lost.map(|(height, _)| format!("the attested block at height {height}"))
    })
}

/// Returns the slot of a restarted replica's newest certificate, if the node has neither stored that certificate
/// nor is told of it.
fn unreported_certified_slot<P: Simulated>(mut replica: Replica<P>, stored_slot: Slot) -> Option<Slot> {
    let common = replica.protocol().common();
    let slot = common.certified_slot();
    // If the restart writes to the journal, its effects are sealed and cannot be inspected here.
    if slot <= stored_slot || common.halted().is_some() || replica.take_frame().is_some() {
        return None;
    }
    while let Some(effect) = replica.next_effect() {
        if matches!(effect, Effect::Tell(ProtocolEvent::Certified(told)) if told.slot() == slot) {
            return None;
        }
    }
    Some(slot)
}
