//! Holds the protocol-independent state of a committee member.
//!
//! Each protocol owns a [`Common`], which handles every input before the protocol does (see `rules`). Its
//! parts are in separate files:
//! - `proposing`: requests to the mempool, and this member's proposals.
//! - `bodies`: storing, requesting and serving payloads.
//! - `delivery`: passing decided slots to the ledger, and fetching blocks.
//! - `attestations`: forming certificates.
//! - `dissent`: reporting members that attest other blocks.
//! - `retransmission`: retransmission.
//! - `timeout`: the adaptive timeout.
//! - `in_flight`: the size of payloads.
//! - `censorship`: how long the sender that must be served next has waited.
//! - `progress`: detecting a stalled leader or a stuck ledger.
//!
//! The protocol supplies the decided slots, the messages to retransmit, and the slot up to which state can be
//! dropped.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::{Height, Position, Slot, mutant};

use super::attestations::Attestations;
use super::bodies::Bodies;
use super::censorship::CensorshipTimers;
use super::in_flight::InFlightWindow;
use super::progress::ProgressTimers;
use super::proposing::ProposerState;
use super::retransmission::RetransmissionTimers;
use super::timeout::AdaptiveTimeout;
use super::{Certificate, CommitteeProtocol, Config, History, Limits, MemberIndex, SyncStatus};
use crate::effects::Context;
use crate::protocol::{Peer, Status};
use crate::time::Time;

/// The protocol-independent state of one committee member for one epoch.
#[derive(Debug, Clone)]
pub struct Common {
    pub(crate) config: Config,
    pub(crate) proposing: ProposerState,
    pub(crate) bodies: Bodies,
    pub(crate) attestations: Attestations,
    /// The member that collects attestations and broadcasts the certificate; `None` if every member collects
    /// them.
    pub(crate) collector: Option<MemberIndex>,
    pub(crate) retransmission: RetransmissionTimers,
    pub(crate) timeout: AdaptiveTimeout,
    pub(crate) in_flight: InFlightWindow,
    pub(super) censorship: CensorshipTimers,
    pub(crate) progress: ProgressTimers,
    /// The last slot whose block is durable.
    pub(crate) executed: Slot,
    /// The last slot that was passed to the ledger.
    pub(crate) delivered: Slot,
    /// The digest of the transaction batch that was decided for each log slot, or `None` for an empty block.
    pub(super) decided: BTreeMap<Slot, Option<B256>>,
    /// The last slot of the blocks that are being downloaded from peers, or `None` if no download is running.
    pub(crate) fetching: Option<Slot>,
    /// True if a lagging member fetches all certified blocks that it lacks. A Zab follower instead needs their
    /// payloads for its log.
    pub(crate) fetches_certified_blocks: bool,
    /// The epoch's last slot, once it is known.
    pub(crate) ended_at: Option<Slot>,
    /// True once another member has announced that it is in a later epoch.
    pub(crate) is_superseded: bool,
    /// The last slot of each group of blocks, if the protocol decides several blocks at once (EPaxos).
    /// Members then form finality certificates only for these slots and for the epoch's last slot.
    pub(crate) group_ends: Option<BTreeSet<Slot>>,
    /// When this member last responded to each peer's progress report, for rate limiting.
    status_responded_at: BTreeMap<Peer, Time>,
    /// The bytes of vote journal records read at startup and written since, used to trigger compaction. Short
    /// records count with a minimum size. Compaction resets the count to 0.
    pub(super) journalled_bytes: usize,
    /// The reason why this member halted.
    pub(super) halted: Option<String>,
}

impl Common {
    /// Creates the state at startup, before the journal is replayed.
    pub(crate) fn new(config: Config, history: &History, now: Time) -> Self {
        let executed = history.executed;
        let mut common = Self {
            proposing: ProposerState::starting_at(Slot(executed.0 + 1), now),
            timeout: AdaptiveTimeout::new(&config.limits),
            in_flight: InFlightWindow::new(&config.limits),
            censorship: CensorshipTimers::default(),
            progress: ProgressTimers::new(now),
            bodies: Bodies::default(),
            attestations: Attestations { newest: history.certificate.clone(), ..Attestations::default() },
            collector: None,
            retransmission: RetransmissionTimers::new(now),
            executed,
            delivered: executed,
            decided: BTreeMap::new(),
            fetching: None,
            fetches_certified_blocks: true,
            ended_at: history.has_ended.then_some(executed),
            is_superseded: false,
            group_ends: None,
            status_responded_at: BTreeMap::new(),
            journalled_bytes: 0,
            halted: None,
            config,
        };
        common.adapt_limits(now);
        common
    }

    /// Copies the current values of the adaptive leader timeout into `config.limits`, from where the protocol
    /// reads them.
    pub(super) fn adapt_limits(&mut self, now: Time) {
        self.config.limits.base_timeout_ms = self.timeout.timeout_ms(now);
        self.config.limits.shortest_timeout_ms =
            self.timeout.shortest_member_timeout_ms(self.config.committee.len());
    }

    /// Returns how long to wait before requesting a missing transaction batch, because the proposer's copy
    /// may still be in transit. An earlier request could transfer the batch twice (GEN-15).
    pub(crate) fn payload_transit_ms(&self, now: Time) -> u64 {
        if mutant!("gen-15-asks-at-once") { 0 } else { self.timeout.excess_over_minimum_ms(now) / 2 }
    }

    /// Returns the slot of the newest block certificate. All slots up to that slot are final.
    pub fn certified_slot(&self) -> Slot {
        self.attestations.certified_slot()
    }

    pub(crate) fn position(&self, slot: Slot) -> Position {
        Position { epoch: self.config.committee.epoch(), slot }
    }

    /// Returns the height of a slot's block.
    pub fn height(&self, slot: Slot) -> Height {
        Height(self.config.committee.record().base.0.saturating_add(slot.0))
    }

    /// Returns this member's index in the committee, or `None` for a non-voting learner.
    pub fn me(&self) -> Option<MemberIndex> {
        self.config.me()
    }

    /// Returns the accounts that a payload touches.
    pub fn footprint(&self, payload: &super::Payload) -> super::Footprint {
        self.config.validity.footprint(payload)
    }

    /// Returns the highest block certificate that this member knows.
    pub fn newest_certificate(&self) -> Option<&Certificate> {
        self.attestations.newest_certificate()
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.config.limits
    }

    /// Returns the quorum size.
    pub(crate) fn quorum(&self) -> usize {
        self.config.committee.quorum()
    }

    /// True if this node is a voting member rather than a learner.
    pub(crate) fn is_voter(&self) -> bool {
        self.config.signer.is_some()
    }

    /// Returns the last slot whose block is locally durable.
    pub fn executed(&self) -> Slot {
        self.executed
    }

    /// Returns the height of the highest block that this member has stored, has voted for, or knows to be
    /// certified.
    pub fn highest_known_height(&self) -> Height {
        let voted = self.bodies.last_slot().max(Slot(self.proposing.next.0 - 1));
        self.height(self.executed.max(self.certified_slot()).max(voted))
    }

    /// Returns the reason why this member halted, if it has halted.
    pub fn halted(&self) -> Option<&str> {
        self.halted.as_deref()
    }

    /// True if members sign this slot's block to form a finality certificate. Where blocks are decided in
    /// groups, only the last block of a group or of the epoch is signed.
    pub(super) fn needs_attestation(&self, slot: Slot) -> bool {
        self.ended_at == Some(slot) || self.group_ends.as_ref().is_none_or(|ends| ends.contains(&slot))
    }

    /// True if the slot comes after the epoch's last block. Such slots are never executed.
    pub(crate) fn is_past_epoch_end(&self, slot: Slot) -> bool {
        self.ended_at.is_some_and(|end| slot > end)
    }

    /// Returns the certificate of the epoch's last block, once that block is also locally durable. The next
    /// epoch can then begin on this member.
    pub fn end_certificate(&self) -> Option<&Certificate> {
        let end = self.ended_at.filter(|end| self.executed >= *end && self.fetching.is_none())?;
        self.attestations.newest_certificate().filter(|newest| newest.slot() == end)
    }

    /// Returns the numbers of held payloads, missing payloads, and slots with attestations.
    pub fn sizes(&self) -> [usize; 3] {
        let (bodies, wanted) = self.bodies.held_and_missing_counts();
        [bodies, wanted, self.attestations.by_slot.len()]
    }

    /// True if the last executed slot differs from the last certified slot, or a payload is missing.
    pub(crate) fn is_lagging(&self) -> bool {
        self.executed != self.certified_slot() || self.bodies.is_missing_any()
    }

    /// Returns the last slot that is both locally executed and certified.
    pub(crate) fn executed_and_certified(&self) -> Slot {
        self.executed.min(self.certified_slot())
    }

    /// Returns the log slot up to which all consensus state is discarded.
    ///
    /// If the local ledger lags by more than `Limits::window` slots, even unexecuted slots are discarded, and
    /// their blocks are downloaded from peers instead. Memory use therefore stays bounded (A7).
    pub(crate) fn prune_floor(&self) -> Slot {
        let certified = self.certified_slot();
        let limits = &self.config.limits;
        let done = self.executed_and_certified().0.saturating_sub(limits.retained_slots);
        let far = certified.0.saturating_sub(limits.window.max(limits.retained_slots));
        Slot(if mutant!("gen-9-keep-all") { done } else { done.max(far) })
    }

    /// Discards the consensus state of log slots up to `floor`. The transaction batches of slots up to `done`
    /// are kept only for lagging members, and are also discarded once they exceed `Limits::retained_bytes`.
    pub(crate) fn prune(&mut self, done: Slot, floor: Slot) {
        self.decided = self.decided.split_off(&Slot(floor.0 + 1));
        if let Some(ends) = &mut self.group_ends {
            *ends = ends.split_off(&floor);
        }
        self.attestations.prune(floor);
        self.bodies.prune(done, floor, self.config.limits.retained_bytes);
    }

    /// Returns this member's progress report: its last executed and last certified slots.
    pub(crate) fn sync_status(&self) -> SyncStatus {
        SyncStatus { executed: self.executed, certified: self.certified_slot() }
    }

    /// True if this member may respond to a peer's progress report now. Each peer gets at most one response
    /// per sixteenth of the timeout.
    pub(crate) fn may_respond_to_status(&mut self, member: Peer, now: Time) -> bool {
        let pause_ms = self.config.limits.base_timeout_ms / 16;
        let is_soon = self.status_responded_at.get(&member).is_some_and(|at| at.plus_ms(pause_ms) > now);
        if !is_soon {
            self.status_responded_at.insert(member, now);
        }
        !is_soon
    }

    /// Appends a record to the vote journal, and counts its size towards the next compaction.
    pub(crate) fn persist<P: CommitteeProtocol>(&mut self, record: P::Record, cx: &mut Context<'_, P>) {
        self.journalled_bytes =
            self.journalled_bytes.saturating_add(self.config.limits.journal_weight(&record));
        cx.persist(record);
    }

    /// Returns true, and resets the size count, if the journal must be compacted (GEN-13). At least
    /// `journal_bytes` are therefore written between two compactions, however large the compacted state is.
    pub(crate) fn take_compaction_due(&mut self) -> bool {
        let is_long = self.journalled_bytes > self.config.limits.journal_bytes;
        if is_long {
            self.journalled_bytes = 0;
        }
        is_long
    }

    /// Describes what this member is waiting for, for the status report. Returns `None` if only the specific
    /// protocol knows the reason. `attempt` describes the leader change in progress, if any.
    pub(crate) fn describe_wait(&self, attempt: Option<String>) -> Option<String> {
        if let Some(reason) = &self.halted {
            return Some(format!("a person: {reason}"));
        }
        if let Some(goal) = self.fetching {
            return Some(format!("blocks up to slot {goal} from other members"));
        }
        if self.ended_at.is_some_and(|end| self.executed >= end) {
            return Some("the next epoch".to_owned());
        }
        if self.progress.is_ledger_stuck() {
            let slot = self.executed.0 + 1;
            return Some(format!("the ledger to execute slot {slot}, long after the others: check the disk"));
        }
        if attempt.is_some() {
            return attempt;
        }
        if self.bodies.is_missing_any() {
            return Some("payloads that were proposed and did not come".to_owned());
        }
        (self.delivered > self.executed)
            .then(|| format!("the ledger to execute slot {}", self.executed.0 + 1))
    }

    /// Builds the member's status report. Its name-value entries are, in order: the epoch, the
    /// protocol-specific entries in `own`, the entries common to all protocols, the timeout figures in
    /// `back_off`, and any hash split.
    pub(crate) fn status<P: CommitteeProtocol>(
        &self,
        waits_for: String,
        own: impl IntoIterator<Item = (&'static str, String)>,
        back_off: [(&'static str, String); 2],
    ) -> Status {
        let committee = &self.config.committee;
        let usual = [
            ("members", committee.len().to_string()),
            ("quorum", committee.quorum().to_string()),
            ("votes", self.is_voter().to_string()),
            ("certified", self.certified_slot().to_string()),
            ("decided", self.delivered.to_string()),
        ];
        let epoch = [("epoch", committee.epoch().to_string())];
        Status {
            protocol: P::NAME,
            position: self.position(self.executed),
            block_hash: self.attestations.own_hashes.get(&self.executed).copied().unwrap_or_default(),
            settled: self.position(self.executed),
            best_height: self.height(self.executed.max(self.certified_slot())),
            waits_for,
            facts: epoch
                .into_iter()
                .chain(own)
                .chain(usual)
                .chain(back_off)
                .chain(self.hash_split_status_entries())
                .collect(),
        }
    }
}
