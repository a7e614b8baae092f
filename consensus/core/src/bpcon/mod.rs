//! BPCon, the Byzantine Paxos that Lamport derives from Paxos ("Byzantizing Paxos by Refinement", 2011), with a primary
//! that gathers all votes.
//!
//! A committee of n members tolerates f = ⌊(n−1)/3⌋ Byzantine members. In each ballot one member, the
//! primary, proposes payloads for slots (PRE-PREPARE, the paper's 1c). The others sign that they received the
//! proposal (ECHO, 2av), and answer only the primary. A quorum of echoes is a proof, which the primary sends
//! to all (PREPARE, 2a). Members accept only proven proposals (ACCEPTED, 2b). A quorum of acceptances is the
//! commit certificate, which the primary also sends to all.
//!
//! A silent or slow primary is replaced. Members promise to vote in no lower ballot, and report the proposals
//! that they accepted (PROMISE, 1b). A quorum of promises determines what the next primary must propose again
//! (NEW-BALLOT).
//!
//! Each decision takes O(n) messages, where PBFT takes O(n²). In return, it takes five message delays instead
//! of three. Members send their attestations of blocks to the primary, which answers with the certificate.
//!
//! A ballot is a view ([`crate::views`]), a PROMISE is a VIEW-CHANGE, and a NEW-BALLOT is a NEW-VIEW.
//!
//! The rules, by number:
//! - BPX-1 `agree`: a member echoes the first proposal for each ballot and slot, once its payload is checked
//!   and durable.
//! - BPX-2 `check`: a proof is a quorum's signatures under exactly one choice. So one ballot never has proofs
//!   of two proposals for a slot.
//! - BPX-3 `agree`: members accept a proposal only with its proof, durably. Only a quorum of acceptances
//!   decides.
//! - BPX-4 [`crate::views::plan`], `check`: every member computes from the promises what a new primary must
//!   propose.
//! - BPX-5 `check`: a promise with an invalid proof is refused. If no promise reports an accepted proposal
//!   for a slot, the slot is free.
//! - BPX-6 `change`: a member that promised a ballot votes in no lower one, even after a restart.
//! - BPX-7 `change`, `rules`: timers and rotation as in PBFT (PBFT-12 to 14, 18, 20, 24 to 26). If the primary does
//!   not answer, a member repeats its votes to all members, and every member gathers them.
//! - BPX-8: five delays, O(n) messages of O(n) bytes. Signatures are not checked in batches, because that
//!   would need randomness.
//! - [`evidence`]: the pairs of statements that prove that a member lied.
//!
//! Departures from the paper: one ballot covers many slots. All quorums are the committee's own (PBFT-1)
//! instead of n − f. Members that miss progress start a ballot, not its leader (no 1a), so promises go to
//! all. Promises carry proofs, so a value's safety can be checked without waiting for more members. Proofs
//! and promises include the primary's signed proposal, only as evidence.
//!
//! The journal holds echoed proposals and their payloads, accepted proofs, promises and begun ballots
//! ([`Record`]). Executed blocks are in the block log. A certificate takes five syncs: the primary's
//! proposal, the echoes, the primary's acceptance, the other acceptances, and the block.

mod agree;
mod catch_up;
mod change;
mod check;
mod config;
pub mod evidence;
mod memory;
pub mod messages;
mod rules;
mod settle;
mod slots;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;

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
use crate::views::complaints::Complaints;
use crate::views::timers::Timers;

type Cx<'a> = Context<'a, Bpcon>;

/// One member's BPCon, for one epoch.
#[derive(Debug)]
pub struct Bpcon {
    common: Common,
    /// The ballot that this member is in, or is moving to.
    ballot: Ballot,
    /// Whether the ballot has begun here.
    is_active: bool,
    /// The NEW-BALLOT of the last ballot that began here; ballot 0 needs none.
    begun: Option<NewBallot>,
    /// The last slot whose proposal that ballot carried over.
    replanned: Slot,
    slots: BTreeMap<Slot, SlotState>,
    /// Each member's promise for its highest ballot (GEN-9).
    promises: BTreeMap<MemberIndex, Promise>,
    timers: Timers,
    complaints: Complaints,
    /// When the newest certificate arrived, or the first block after it.
    settled_at: Time,
    /// When this member last sent its ballot to each other member.
    shown: BTreeMap<Peer, Time>,
    /// The highest certificate that a restart is sure to find. All votes of this member are within a window
    /// above it.
    anchored: Slot,
}

#[cfg(test)]
mod tests;
