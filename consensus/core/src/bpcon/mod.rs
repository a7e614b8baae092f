//! Implements BPCon, the Byzantine Paxos that Lamport derives from Paxos ("Byzantizing Paxos by Refinement",
//! 2011), with a primary that collects all votes.
//!
//! A committee of n members tolerates f = ⌊(n−1)/3⌋ Byzantine members. In each ballot one member, the
//! primary, proposes payloads for slots (PRE-PREPARE, the paper's 1c). The other members sign the proposal
//! and respond only to the primary (ECHO, 2av). A quorum of echoes forms a *proof*, which the primary
//! broadcasts (PREPARE, 2a). Members accept only proven proposals (ACCEPTED, 2b). A quorum of acceptances
//! forms the commit certificate, which the primary also broadcasts.
//!
//! A silent or slow primary is replaced. Members promise not to vote in lower ballots, and report the
//! proposals that they have accepted (PROMISE, 1b). A quorum of promises determines what the next primary
//! must propose again (NEW-BALLOT).
//!
//! Each decision takes O(n) messages, compared with PBFT's O(n²), but five message delays instead of three.
//! Members send their block attestations to the primary, which responds with the certificate.
//!
//! In the terms of [`crate::views`], a ballot is a view, a PROMISE is a VIEW-CHANGE, and a NEW-BALLOT is a
//! NEW-VIEW.
//!
//! The numbered rules, and the modules that implement them:
//! - BPX-1 `agree`: a member echoes the first proposal for each ballot and slot, once the payload is
//!   validated and durable.
//! - BPX-2 `check`: a proof is a quorum's signatures over exactly one proposal, so a ballot never has proofs
//!   of two proposals for a slot.
//! - BPX-3 `agree`: members accept a proposal only with its proof, and persist the acceptance. Only a quorum
//!   of acceptances decides a slot.
//! - BPX-4 [`crate::views::plan`], `check`: every member computes from the promises what a new primary must
//!   propose.
//! - BPX-5 `check`: a promise with an invalid proof is rejected. If no promise reports an accepted proposal
//!   for a slot, the slot is free.
//! - BPX-6 `ballot_change`: a member that has promised a ballot never votes in a lower ballot, even after a restart.
//! - BPX-7 `ballot_change`, `rules`: timers and rotation work as in PBFT (PBFT-12 to 14, 18, 20, 24 to 26). If the
//!   primary does not respond, a member broadcasts its votes, and every member collects them.
//! - BPX-8: a decision takes five delays and O(n) messages of O(n) bytes. Signatures are not batch-verified,
//!   because that would need randomness.
//! - [`evidence`]: the pairs of statements that prove that a member is Byzantine.
//!
//! Departures from the paper:
//! - One ballot covers many slots.
//! - All quorums have the committee's quorum size (PBFT-1) instead of n − f.
//! - A ballot is started by members that see no progress, not by its leader. There is no phase 1a, and
//!   promises are broadcast.
//! - Promises carry proofs, so a value's safety can be checked without waiting for more members.
//! - Proofs and promises include the primary's signed proposal, which serves only as evidence.
//!
//! The vote journal holds echoed proposals and their payloads, accepted proofs, promises and NEW-BALLOTs
//! ([`Record`]). Executed blocks are in the block log. A certificate takes five disk syncs: the primary's
//! proposal, the echoes, the primary's acceptance, the other acceptances, and the block.

mod agree;
mod ballot_change;
mod catch_up;
mod check;
mod checkpoint;
mod config;
pub mod evidence;
pub mod messages;
mod rules;
mod slots;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;
mod vote_journal;

use std::collections::BTreeMap;

use synod_types::Slot;

pub use crate::committee::{Config, Limits};
pub use messages::{Ballot, MESSAGE_LIMIT, Message, Record};
pub use status::Promises;

use self::messages::{NewBallot, Promise};
use self::slots::SlotState;
use crate::committee::{Common, MemberIndex};
use crate::effects::Context;
use crate::protocol::Peer;
use crate::time::Time;
use crate::views::complaints::ComplaintTracker;
use crate::views::timers::ViewTimers;

type Cx<'a> = Context<'a, Bpcon>;

/// One member's BPCon state machine for one epoch.
#[derive(Debug, Clone)]
pub struct Bpcon {
    common: Common,
    /// The ballot that this member is in, or is moving to.
    ballot: Ballot,
    /// True if this member has entered the ballot, and false during a ballot change.
    is_active: bool,
    /// The NEW-BALLOT of the last ballot that this member entered. Ballot 0 has no NEW-BALLOT.
    begun: Option<NewBallot>,
    /// The last log slot that the latest NEW-BALLOT message carried over from earlier ballots. Higher slots
    /// hold new proposals.
    last_carried_slot: Slot,
    slots: BTreeMap<Slot, SlotState>,
    /// Each member's promise for its highest ballot (GEN-9).
    promises: BTreeMap<MemberIndex, Promise>,
    timers: ViewTimers,
    complaints: ComplaintTracker,
    /// The start of the wait for the next block certificate: when the newest certificate arrived, or when the
    /// first block after it was executed.
    settled_at: Time,
    /// When this member last sent its ballot to each other member.
    proof_sent_at: BTreeMap<Peer, Time>,
    /// The slot of the highest finality certificate that is guaranteed to survive a restart. This member
    /// never votes more than `Limits::window` slots past it.
    durable_checkpoint: Slot,
}

#[cfg(test)]
mod tests;
