//! The part of a member that is the same under every ordering. An ordering owns one [`Common`], which handles
//! each input before the ordering does (`rules`).
//!
//! Each part has its own file: `proposing` (the pool, and this member's proposals), `bodies` (payloads,
//! requested and served), `delivery` (decided slots for the ledger, and fetched blocks), `attestations`
//! (certificates), `repeats` (retransmission), `timeout`, `in_flight` (the size of payloads), `watch` (the
//! sender whose turn it is), `progress` (what the leader owes, and a ledger that is stuck).
//!
//! In return, an ordering reports the decided slots, the pending messages, and the slot up to which nothing
//! is needed.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::B256;
use synod_types::{Height, Position, Slot, mutant};

use super::attestations::Attestations;
use super::bodies::Bodies;
use super::in_flight::InFlightWindow;
use super::progress::Progress;
use super::proposing::Proposing;
use super::repeats::Repeats;
use super::timeout::AdaptiveTimeout;
use super::watch::Watch;
use super::{Certificate, CommitteeProtocol, Config, History, Limits, MemberIndex, Standing};
use crate::effects::Context;
use crate::protocol::{Peer, Status};
use crate::time::Time;

/// The common part of one member's state, for one epoch.
#[derive(Debug, Clone)]
pub struct Common {
    pub(crate) config: Config,
    pub(crate) proposing: Proposing,
    pub(crate) bodies: Bodies,
    pub(crate) attestations: Attestations,
    /// The member that collects attestations and broadcasts the certificate; `None` if every member collects
    /// them.
    pub(crate) collector: Option<MemberIndex>,
    pub(crate) repeats: Repeats,
    pub(crate) timeout: AdaptiveTimeout,
    pub(crate) in_flight: InFlightWindow,
    pub(super) watch: Watch,
    pub(crate) progress: Progress,
    /// The last slot whose block is durable.
    pub(crate) executed: Slot,
    /// The last slot that was passed to the ledger.
    pub(crate) delivered: Slot,
    /// The decided digests, by slot; `None` for an empty block.
    pub(super) decided: BTreeMap<Slot, Option<B256>>,
    /// Blocks up to this slot are being fetched.
    pub(crate) fetching: Option<Slot>,
    /// The epoch's last slot, once it is known.
    pub(crate) ended_at: Option<Slot>,
    /// The last slot of each group, if blocks come in groups. Only these slots and the epoch's last one are
    /// attested.
    pub(crate) group_ends: Option<BTreeSet<Slot>>,
    /// When this member last answered each member's standing.
    helped: BTreeMap<Peer, Time>,
    /// The weight of the records that the start read, and of those written since. It is 0 when the journal is compacted.
    pub(super) journalled: usize,
    /// The reason why this member halted.
    pub(super) halted: Option<String>,
}

impl Common {
    /// The state after a start, before the journal's records are read.
    pub(crate) fn new(config: Config, history: &History, now: Time) -> Self {
        let executed = history.executed;
        let mut common = Self {
            proposing: Proposing::starting_at(Slot(executed.0 + 1), now),
            timeout: AdaptiveTimeout::new(&config.limits),
            in_flight: InFlightWindow::new(&config.limits),
            watch: Watch::default(),
            progress: Progress::new(now),
            bodies: Bodies::default(),
            attestations: Attestations { newest: history.certificate.clone(), ..Attestations::default() },
            collector: None,
            repeats: Repeats::new(now),
            executed,
            delivered: executed,
            decided: BTreeMap::new(),
            fetching: None,
            ended_at: history.has_ended.then_some(executed),
            group_ends: None,
            helped: BTreeMap::new(),
            journalled: 0,
            halted: None,
            config,
        };
        common.adapt_limits(now);
        common
    }

    /// Brings the timeouts in this member's limits up to date.
    pub(super) fn adapt_limits(&mut self, now: Time) {
        self.config.limits.base_timeout_ms = self.timeout.timeout_ms(now);
        self.config.limits.shortest_timeout_ms = self.timeout.shortest_ms(self.config.committee.len());
    }

    /// How long a payload that others have may still be on its way to this member. Asking for it earlier would make it
    /// travel twice (GEN-15).
    pub(crate) fn transit_ms(&self, now: Time) -> u64 {
        if mutant!("gen-15-asks-at-once") { 0 } else { self.timeout.slack_ms(now) / 2 }
    }

    /// The slot of the newest certificate. All slots up to it are settled.
    #[doc(hidden)]
    pub fn certified(&self) -> Slot {
        self.attestations.certified()
    }

    pub(crate) fn position(&self, slot: Slot) -> Position {
        Position { epoch: self.config.committee.epoch(), slot }
    }

    /// The height of a slot's block.
    #[doc(hidden)]
    pub fn height(&self, slot: Slot) -> Height {
        Height(self.config.committee.record().base.0.saturating_add(slot.0))
    }

    /// This member's index; `None` for a learner.
    pub fn me(&self) -> Option<MemberIndex> {
        self.config.me()
    }

    /// The accounts that a payload touches.
    #[doc(hidden)]
    pub fn footprint(&self, payload: &super::Payload) -> super::Footprint {
        self.config.validity.footprint(payload)
    }

    /// The newest certificate.
    #[doc(hidden)]
    pub fn newest_certificate(&self) -> Option<&Certificate> {
        self.attestations.newest()
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.config.limits
    }

    /// The quorum size, q.
    pub(crate) fn quorum(&self) -> usize {
        self.config.committee.quorum()
    }

    /// Whether this member votes.
    pub(crate) fn votes(&self) -> bool {
        self.config.signer.is_some()
    }

    /// The last slot whose block is durable here.
    pub fn executed(&self) -> Slot {
        self.executed
    }

    /// The highest block that this member has, has voted for, or knows to be certified.
    #[doc(hidden)]
    pub fn highest_known(&self) -> Height {
        let voted = self.bodies.last_slot().max(Slot(self.proposing.next.0 - 1));
        self.height(self.executed.max(self.certified()).max(voted))
    }

    /// The reason why this member halted, if it did.
    pub fn halted(&self) -> Option<&str> {
        self.halted.as_deref()
    }

    /// Whether members attest this slot's block.
    pub(super) fn is_attested(&self, slot: Slot) -> bool {
        self.ended_at == Some(slot) || self.group_ends.as_ref().is_none_or(|ends| ends.contains(&slot))
    }

    /// Slots after the epoch's last block are void.
    pub(crate) fn is_past_end(&self, slot: Slot) -> bool {
        self.ended_at.is_some_and(|end| slot > end)
    }

    /// The certificate of the epoch's last block, once that block is also durable here. Then the epoch is
    /// over for this member, and the next one can begin.
    pub fn end_certificate(&self) -> Option<&Certificate> {
        let end = self.ended_at.filter(|end| self.executed >= *end && self.fetching.is_none())?;
        self.attestations.newest().filter(|newest| newest.slot() == end)
    }

    /// The numbers of bodies, missing bodies, and slots with attestations.
    pub fn sizes(&self) -> [usize; 3] {
        let (bodies, wanted) = self.bodies.sizes();
        [bodies, wanted, self.attestations.said.len()]
    }

    /// Whether the last executed and the last certified slot differ, or a body is missing.
    pub(crate) fn is_lagging(&self) -> bool {
        self.executed != self.certified() || self.bodies.is_missing_any()
    }

    /// The last slot that is both executed here and certified.
    pub(crate) fn done(&self) -> Slot {
        self.executed.min(self.certified())
    }

    /// The slot up to which all state is dropped. A member whose ledger lags by more than a window fetches
    /// the missing slots as blocks, so it keeps no more state than others (A7).
    pub(crate) fn floor(&self) -> Slot {
        let certified = self.certified();
        let limits = &self.config.limits;
        let done = self.done().0.saturating_sub(limits.retained_slots);
        let far = certified.0.saturating_sub(limits.window.max(limits.retained_slots));
        Slot(if mutant!("gen-9-keep-all") { done } else { done.max(far) })
    }

    /// Drops all state up to `floor`, and the bodies up to `done` that exceed the bytes retained for lagging
    /// members.
    pub(crate) fn forget(&mut self, done: Slot, floor: Slot) {
        self.decided = self.decided.split_off(&Slot(floor.0 + 1));
        if let Some(ends) = &mut self.group_ends {
            *ends = ends.split_off(&floor);
        }
        self.attestations.forget(floor);
        self.bodies.forget(done, floor, self.config.limits.retained_bytes);
    }

    /// How far this member is.
    pub(crate) fn standing(&self) -> Standing {
        Standing { executed: self.executed, certified: self.certified() }
    }

    /// Whether to answer a member's standing. Each member gets at most one answer in a short time.
    pub(crate) fn may_help(&mut self, member: Peer, now: Time) -> bool {
        let pause_ms = self.config.limits.base_timeout_ms / 16;
        let is_soon = self.helped.get(&member).is_some_and(|at| at.plus_ms(pause_ms) > now);
        if !is_soon {
            self.helped.insert(member, now);
        }
        !is_soon
    }

    /// Writes a record.
    pub(crate) fn persist<P: CommitteeProtocol>(&mut self, record: P::Record, cx: &mut Context<'_, P>) {
        self.journalled = self.journalled.saturating_add(self.config.limits.journal_weight(&record));
        cx.persist(record);
    }

    /// Whether the journal must be compacted (GEN-13). The count then restarts at 0. So before the next time,
    /// at least `journal_bytes` more are written, however large the memory is.
    pub(crate) fn begins_journal_anew(&mut self) -> bool {
        let is_long = self.journalled > self.config.limits.journal_bytes;
        if is_long {
            self.journalled = 0;
        }
        is_long
    }

    /// The cause of this member's current wait, for the status; `None` if only the ordering knows it.
    /// `attempt` describes an unfinished attempt to lead or to follow.
    pub(crate) fn waits_for(&self, attempt: Option<String>) -> Option<String> {
        if let Some(reason) = &self.halted {
            return Some(format!("a person: {reason}"));
        }
        if let Some(goal) = self.fetching {
            return Some(format!("blocks up to slot {goal} from other members"));
        }
        if self.ended_at.is_some_and(|end| self.executed >= end) {
            return Some("the next epoch".to_owned());
        }
        if self.progress.is_stuck() {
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

    /// A member's status. The ordering's own facts follow the epoch, and those of its back-off are last.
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
            ("votes", self.votes().to_string()),
            ("certified", self.certified().to_string()),
            ("decided", self.delivered.to_string()),
        ];
        let epoch = [("epoch", committee.epoch().to_string())];
        Status {
            protocol: P::NAME,
            position: self.position(self.executed),
            block_hash: self.attestations.hashes.get(&self.executed).copied().unwrap_or_default(),
            settled: self.position(self.executed),
            best_height: self.height(self.executed.max(self.certified())),
            waits_for,
            facts: epoch.into_iter().chain(own).chain(usual).chain(back_off).collect(),
        }
    }
}
