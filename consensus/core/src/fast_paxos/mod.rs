//! Fast Paxos (Lamport, "Fast Paxos" 2006).
//!
//! A committee of N members tolerates F that crash and return with their durable state. It decides in two
//! message delays if at most E members are silent. Any member may propose: it sends its payload for a free
//! slot to all (PROPOSE). The members vote for the first payload that they receive, and send their votes to
//! all (VOTED). N − E equal votes decide. If two payloads collide in one slot, one of them is picked by the
//! votes, and N − F votes for it in a classic round decide. Each member picks it itself, or the leader does
//! (ACCEPT). Every executed block is attested, as in all committees ([`crate::committee`]).
//!
//! The rules, by number:
//! - FPX-1 `quorums`: N > 2F and N > 2E + F.
//! - FPX-2 [`Round`]: each ballot has a fast round and then a classic one. The same member leads both.
//! - FPX-3 `coordinate`: the leader proposes for each slot that a quorum reports. Only the slots above are
//!   open to all members (ANY).
//! - FPX-4 `vote`: a member votes once for each slot and round. The vote and its payload are durable before
//!   the vote leaves.
//! - FPX-5 `coordinate`: a value that may be chosen already is proposed again, otherwise the one with the
//!   most votes.
//! - FPX-6 `vote`: votes of two rounds are never counted together.
//! - FPX-7 `recover`: the votes of the fast round serve as phase 1b of the classic round.
//! - FPX-8 `recover`: members that have all N votes pick the value without the leader. If a vote stays away,
//!   the leader falls back to FPX-7 in a new ballot.
//! - FPX-9 `recover`: after many collisions, only the leader proposes for a while, in a new ballot.
//! - FPX-10: the ledger executes a payload only once, even if it is chosen twice.
//! - FPX-11 [`crate::ballots`]: a ballot is durable before it is used, and never used twice.
//! - FPX-12 `coordinate`, `vote`: the leader proposes the no-op for a slot that stays open. Members that still lack
//!   the slot's first payload vote for the no-op instead.
//! - FPX-13 `coordinate`: without a fast quorum, the leader proposes alone, in classic rounds.
//!
//! Departures from the paper: leaders have ballots as in Multi-Paxos, and phase 1 covers all slots at once. A
//! member also treats a vote for a payload as its proposal, so a proposal that only some members received
//! still gets decided. A member proposes for the lowest slot that seems free.
//!
//! Collisions are rare only if members propose different transactions at different times. So a member
//! proposes the transactions of its own clients, and others only after a while ([`Pickup`]).
//!
//! The journal holds the promised ballot, and votes with their payloads ([`Record`]). Executed blocks are in
//! the block log.

pub(crate) mod coordinate;
pub mod messages;
mod propose;
mod quorums;
mod recover;
mod rules;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;
mod vote;

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::Slot;

pub use crate::committee::{Config, Limits};
pub use messages::{Ballot, MESSAGE_LIMIT, Message, Record, Round};
pub use quorums::Quorums;
pub use status::Promises;

use self::messages::Vote;
use self::status::Figures;
use crate::ballots::leadership::Leadership;
use crate::committee::{Common, MemberIndex, Pickup};
use crate::effects::Context;
use crate::time::Time;

type Cx<'a> = Context<'a, FastPaxos>;

/// The state of one slot.
#[derive(Debug, Clone, Default)]
struct SlotState {
    /// The first proposed value that this member received.
    offered: Option<Option<B256>>,
    /// The value of the highest classic round so far.
    proposed: Option<Vote>,
    /// This member's last vote. It is durable, with its payload.
    voted: Option<Vote>,
    /// Each member's vote in its highest round.
    votes: BTreeMap<MemberIndex, Vote>,
    /// Since when this member knows of the slot.
    since: Option<Time>,
}

/// A fast round that is open to all members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Open {
    ballot: Ballot,
    /// The first open slot.
    from: Slot,
    /// Whether the leader ends its collisions. This never changes within a ballot.
    is_coordinated: bool,
}

/// One member's Fast Paxos, for one epoch.
#[derive(Debug, Clone)]
pub struct FastPaxos {
    common: Common,
    quorums: Quorums,
    leadership: Leadership<Vote>,
    open: Option<Open>,
    /// Whether a member seems to be silent. Then this member coordinates the next fast round that it opens.
    misses_a_member: bool,
    /// When each other member was last heard; `None` while it is disconnected.
    heard: BTreeMap<MemberIndex, Option<Time>>,
    /// While this member leads, no other one proposes until this slot is delivered and this time has come.
    calm_until: (Slot, Time),
    /// Recent collisions, weighed against decisions in fast rounds.
    heat: u32,
    slots: BTreeMap<Slot, SlotState>,
    /// When another member last proposed in a fast round.
    rival_at: Option<Time>,
    /// The value that the driver has.
    pickup: Pickup,
    figures: Figures,
}

#[cfg(test)]
mod tests;
