//! Connects Zab to [`crate::committee`]: handles inputs, and writes and replays the vote journal.
//!
//! Message handlers mostly just record what has arrived. After each input, `after_input` performs every
//! action that has become possible. After a restart, a member neither leads nor follows, because a leader's
//! epoch must not be used again.

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::election::ElectionState;
use super::log::TransactionLog;
use super::messages::{Message, Record};
use super::zxid::ZabEpoch;
use super::{Common, Config, Cx, Zab, ZabRole, check};
use crate::ballots::timers::ElectionTimers;
use crate::committee::rules::Rules;
use crate::committee::{Certificate, Fault, FaultModel, History, MemberIndex, Payload};
use crate::protocol::{Peer, Status};
use crate::time::Time;

impl Rules for Zab {
    const NAME: &'static str = "zab";
    const MODEL: FaultModel = FaultModel::Crash;
    type Message = Message;
    type Record = Record;

    fn check(config: &Config, _: MemberIndex, message: &Message) -> Result<(), Fault> {
        check::check(&config.committee, message)
    }

    /// True for requests, self-certifying messages, heartbeat responses and proposals, which may be sent
    /// before the journal is synced.
    ///
    /// Proposals are safe because the leader's epoch was durable before a quorum accepted it, and is never
    /// reused. An election vote describes the durable log, so it must wait (ZAB-2, ZAB-9), as must all
    /// acknowledgements and commits.
    fn is_promise_free(message: &Message) -> bool {
        match message {
            Message::FollowerInfo { .. }
            | Message::Propose { .. }
            | Message::Pong { .. }
            | Message::AskBody { .. }
            | Message::Body(_)
            | Message::Standing(_)
            | Message::Certified(_) => true,
            Message::Vote(_) => mutant!("zab-4712-vote-while-writing"),
            Message::AckLeader { .. } => mutant!("zab-4646-ack-leader-before-sync"),
            Message::Ack { .. } => mutant!("zab-3911-ack-before-sync"),
            _ => false,
        }
    }

    fn start(config: Config, records: Vec<Record>, history: &History, cx: &mut Cx<'_>) -> Self {
        let mut common = Common::new(config, history, cx.now());
        common.fetches_certified_blocks = mutant!("gen-15-follower-gets-no-payload");
        let mut machine = Self {
            common,
            accepted: (ZabEpoch(0), MemberIndex(0)),
            current: ZabEpoch(0),
            log: TransactionLog::default(),
            seen_epoch: ZabEpoch(0),
            role: ZabRole::Looking(ElectionState::since(cx.now())),
            committed: Slot(0),
            settled: None,
            unsettled: None,
            timers: ElectionTimers::new(cx.now()),
            download: None,
            abandoned_leader: None,
            has_fetched_blocks: false,
        };
        for record in records {
            machine.replay_record(record);
        }
        machine.restore_commit_index(cx);
        machine.common.attest_uncertified_blocks(history, cx);
        machine.on_new_certificate(cx);
        machine
    }

    /// Returns the records for a compacted journal, in the order in which they would normally be written.
    fn compacted_records(&mut self) -> Vec<Record> {
        let base = self
            .settled
            .clone()
            .map(|certificate| Record::Base { point: self.log.trim_point(), certificate });
        let settled = self.common.executed.min(self.committed_and_certified());
        let bodies = self.common.bodies.payloads_for_compaction(settled);
        let bodies = bodies.map(|(slot, payload)| Record::Body { slot, payload });
        let log = self.log.entries_above(Slot(0)).map(Record::Logged);
        let (epoch, leader) = self.accepted;
        let epochs = [Record::Accepted { epoch, leader }, Record::Current(self.current)];
        let fetching = self.has_fetched_blocks.then_some(Record::Fetching);
        base.into_iter().chain(bodies).chain(log).chain(epochs).chain(fetching).collect()
    }

    fn common(&self) -> &Common {
        &self.common
    }

    fn common_mut(&mut self) -> &mut Common {
        &mut self.common
    }

    fn slots(&self) -> usize {
        let waiting =
            if let ZabRole::Following(following) = &self.role { following.waiting.len() } else { 0 };
        self.log.len() + waiting
    }

    fn describe(&self) -> Status {
        self.describe()
    }

    fn handle_message(&mut self, from: MemberIndex, message: Message, cx: &mut Cx<'_>) {
        self.advance_download_timer(from, &message, cx.now());
        let is_shared = message.epoch().is_some_and(|epoch| self.is_own_leader_or_follower(from, epoch, cx));
        match message {
            Message::Vote(vote) => self.on_vote(from, vote, cx),
            Message::FollowerInfo { accepted, votes } => self.on_join(from, accepted, votes, cx),
            Message::NewEpoch { epoch } => self.on_new_epoch(from, epoch, cx),
            Message::Ping { through, .. } if is_shared => self.on_ping(through, cx),
            Message::Ping { epoch, through }
                if self.is_from_stalled_leader(from, epoch, through, cx.now()) => {}
            Message::Ping { epoch, through } => self.on_other_leader(from, epoch, through.is_some(), cx),
            Message::AskBody { digest } => self.common.serve_body(digest, from.peer(), cx),
            Message::Body(body) => drop(self.common.bodies.hold_if_requested(body)),
            Message::Attestation(attestation) => self.count_attestation(attestation, cx),
            Message::Certified(certificate) => self.adopt_certificate(certificate, cx),
            Message::Standing(sync_status) => {
                if self.common.may_respond_to_status(from.peer(), cx.now()) {
                    self.common.send_newer_certificate(from.peer(), sync_status.certified, cx);
                }
            }
            // All other messages count only between a leader and its followers.
            _ if !is_shared => {}
            Message::AckEpoch { counts, state, .. } => self.on_ack_epoch(from, counts, state, cx),
            Message::NewLeader { basis, entries, .. } => self.on_new_leader(basis, entries, cx),
            Message::AckLeader { through, .. } => self.on_ack(from, through, true, cx),
            Message::Propose { entry, body } => self.on_propose(entry, body, cx),
            Message::Ack { through, .. } => self.on_ack(from, through, false, cx),
            Message::CommitLeader { through, .. } | Message::Commit { through, .. } => {
                self.on_commit(through, cx);
            }
            Message::Pong { .. } => self.on_pong(from, cx),
            Message::Refused { .. } => {}
        }
    }

    fn propose(&mut self, payload: Payload, cx: &mut Cx<'_>) {
        self.propose(payload, cx);
    }

    fn on_blocks_stored(&mut self, _: bool, cx: &mut Cx<'_>) {
        self.timers.reset_election_back_off();
        self.on_new_certificate(cx);
    }

    /// Trims the log using the newest certificate for a locally committed slot. A certificate beyond the
    /// commit index is kept until its slot is committed, even if newer certificates arrive.
    fn on_new_certificate(&mut self, _: &mut Cx<'_>) {
        for _ in 0..2 {
            let newest = || self.common.attestations.newest_certificate().cloned();
            let next = self
                .unsettled
                .take()
                .or_else(newest)
                .filter(|next| next.slot() > self.committed_and_certified());
            match next {
                Some(next) if next.slot() <= self.committed => self.settled = Some(next),
                later => self.unsettled = later,
            }
        }
        let done = self.common.executed.min(self.committed_and_certified());
        let floor = Slot(done.0.saturating_sub(self.common.limits().retained_slots));
        if !mutant!("gen-9-log-never-trimmed") {
            self.log.trim(floor);
        }
        self.common.prune(done, floor);
    }

    fn on_link(&mut self, peer: Peer, is_there: bool, _: &mut Cx<'_>) {
        if !is_there {
            self.suspend_download_from(peer);
        }
    }

    fn after_input(&mut self, cx: &mut Cx<'_>) {
        self.adopt_staged_history(cx);
        self.log_buffered_proposals(cx);
        self.request_missing_payloads(cx);
        if self.common.deliver(cx) {
            self.timers.reset_election_back_off();
        }
        self.announce_commit(cx);
        let last = self.log.last().slot;
        self.common.progress.note_undecided_proposals(last > self.committed, cx.now());
        self.give_up_stalled_leader(cx);
        if self.next_zxid().is_some() {
            self.common.request_payload_as_leader(Slot(last.0 + 1), cx);
        } else if self.may_propose() && last <= self.common.delivered && !mutant!("zab-1-epoch-without-end") {
            // The counter is used up, and so is the epoch (ZAB-1).
            self.start_election(cx);
        }
    }

    fn proposer(&self) -> Option<MemberIndex> {
        let ZabRole::Following(following) = &self.role else {
            return self.abandoned_leader.map(|(_, leader)| leader);
        };
        following.is_active.then_some(following.leader)
    }

    fn deadline(&self) -> Option<Time> {
        if matches!(self.role, ZabRole::Looking(_)) || self.common.end_certificate().is_some() {
            return None;
        }
        [self.timers.due_at].into_iter().chain(self.suspicion_deadline()).min()
    }

    fn on_wake(&mut self, cx: &mut Cx<'_>) {
        if self.deadline().is_some() && self.timers.due_at <= cx.now() {
            match &self.role {
                ZabRole::Leading(leading) if leading.is_syncing => self.send_heartbeat(cx),
                _ => self.retry_election(cx),
            }
        }
    }

    fn fetch(&mut self, cx: &mut Cx<'_>) {
        if !self.common.may_fetch(cx.now()) {
            return;
        }
        let Some(certificate) = self.missing_blocks_certificate(cx.now()).cloned() else {
            return self.common.schedule_fetch_if_behind(cx.now());
        };
        // The log may lack these blocks, or have others. So a restart must not take it for what was executed.
        if !std::mem::replace(&mut self.has_fetched_blocks, true) {
            self.persist(Record::Fetching, cx);
        }
        self.common.fetch(certificate, cx);
    }

    fn is_pending(&self) -> bool {
        if self.common.end_certificate().is_some() {
            return false;
        }
        let last = self.log.last().slot;
        let is_role_pending = match &self.role {
            ZabRole::Looking(_) => self.common.is_voter(),
            ZabRole::Following(following) => {
                !following.is_synced || following.announced_commit > self.committed
            }
            ZabRole::Leading(leading) => {
                let mut joined = leading.followers.values().filter(|follower| follower.joined.is_some());
                !leading.is_established || joined.any(|follower| follower.acked < Some(last))
            }
        };
        is_role_pending || self.common.is_lagging()
    }

    /// Retransmits the election, follower or leader messages of this member's current role. The function
    /// sends those itself, so it returns only this member's progress report for the caller to send.
    fn pending_messages(&mut self, to: Option<Peer>, cx: &mut Cx<'_>) -> Vec<Message> {
        match &mut self.role {
            ZabRole::Looking(looking) => {
                looking.last_broadcast = None;
                self.update_election_vote(cx);
            }
            ZabRole::Following(_) => self.retry_discovery(cx),
            ZabRole::Leading(_) => self.sync_followers(to, cx),
        }
        vec![Message::Standing(self.common.sync_status())]
    }

    /// Does nothing, because `download` times a follower's requests independently of the other retransmissions.
    fn ask_for_body(&mut self, _: B256, _: &mut Cx<'_>) {}
}

impl Zab {
    fn replay_record(&mut self, record: Record) {
        match record {
            Record::Accepted { epoch, leader } => self.accepted = (epoch, leader),
            Record::Body { slot, payload } => self.common.bodies.restore(payload, slot),
            Record::Truncated(slot) => self.log.truncate(slot),
            Record::Base { point, certificate } => {
                self.log.reset(point);
                self.common.attestations.store_if_newer(&certificate);
                self.settled = Some(certificate);
            }
            Record::Fetching => self.has_fetched_blocks = true,
            Record::Logged(entry) => {
                self.common.bodies.retain_through(entry.digest, entry.slot);
                self.log.push(entry);
            }
            Record::Current(epoch) => (self.current, self.has_fetched_blocks) = (epoch, false),
        }
    }

    /// Restores the commit index after a restart. Log entries in executed slots count as committed. The
    /// exception is a member that has downloaded blocks from peers, because its log may hold different
    /// entries for those slots (ZAB-8).
    fn restore_commit_index(&mut self, cx: &mut Cx<'_>) {
        let last = self.log.last().slot;
        let executed = self.common.executed;
        let is_of_log = !self.has_fetched_blocks && executed <= last;
        let settled = self.log.trim_point().slot.max(self.committed_and_certified().min(last));
        self.committed = if is_of_log { executed } else { executed.min(settled) };
        self.commit(settled, cx);
    }

    /// Returns the last log slot that this member has committed and holds a finality certificate for.
    pub(super) fn committed_and_certified(&self) -> Slot {
        self.settled.as_ref().map_or(Slot(0), Certificate::slot)
    }

    /// Appends a record to the vote journal. An observer has no voting state, so it writes nothing.
    pub(super) fn persist(&mut self, record: Record, cx: &mut Cx<'_>) {
        if self.common.is_voter() {
            self.common.persist(record, cx);
        }
    }
}
