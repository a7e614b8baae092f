//! Implements Fast Paxos (Lamport, "Fast Paxos" 2006).
//!
//! A committee of N members tolerates F members that crash and recover with their durable state. It decides
//! in two message delays if at most E members are silent. Any member may propose by broadcasting a payload
//! for a free slot (PROPOSE). Members vote for the first payload that they receive, and broadcast their votes
//! (VOTED). N − E matching votes decide the slot.
//!
//! If two payloads collide in a slot, the votes determine which payload is proposed in a classic round, where
//! N − F votes decide. Either each member picks that payload itself (uncoordinated recovery), or the leader
//! picks it and sends ACCEPT (coordinated recovery). Every executed block is attested, as in all committees
//! ([`crate::committee`]).
//!
//! The numbered rules, and where they are implemented:
//! - FPX-1 `quorums`: N > 2F and N > 2E + F.
//! - FPX-2 [`Round`]: each ballot has a fast round followed by a classic round. The same member leads both.
//! - FPX-3 `coordinate`: the leader proposes in each slot that the quorum's promises report. Only higher
//!   slots are open to all members (ANY).
//! - FPX-4 `vote`: a member votes once per slot and round. The vote and its payload are durable before the
//!   vote is sent.
//! - FPX-5 `coordinate`: a value that may already be chosen is proposed again. Otherwise the value with the
//!   most votes is proposed.
//! - FPX-6 `vote`: votes from different rounds are never counted together.
//! - FPX-7 `recover`: the votes of the fast round serve as phase 1b of the classic round.
//! - FPX-8 `recover`: members that have all N votes pick the value without the leader. If a vote is missing,
//!   the leader falls back to FPX-7 in a new ballot.
//! - FPX-9 `recover`: after many collisions, the leader starts a new ballot and is the only proposer for a
//!   while.
//! - FPX-10: the ledger executes a payload only once, even if it is chosen twice.
//! - FPX-11 [`crate::ballots`]: a ballot is durable before it is used, and is never used twice.
//! - FPX-12 `coordinate`, `vote`: the leader proposes the no-op for a slot that stays undecided. Members that
//!   still lack the slot's first payload vote for the no-op instead.
//! - FPX-13 `coordinate`: without a fast quorum, only the leader proposes, in classic rounds.
//!
//! Departures from the paper:
//! - Leaders have ballots as in Multi-Paxos, and phase 1 covers all slots at once.
//! - A vote for a payload also counts as a proposal of it, so a proposal that reached only some members is
//!   still decided.
//! - A member proposes in the lowest slot that appears to be free.
//!
//! Collisions are rare only if members propose different transactions at different times. A member therefore
//! proposes its own clients' transactions immediately, and other transactions only after a delay
//! ([`Pickup`]).
//!
//! The vote journal holds the promised ballot, and the votes with their payloads ([`Record`]). Executed
//! blocks are in the block log.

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
use self::status::RoundStatistics;
use crate::ballots::leadership::LeaderElection;
use crate::committee::{Common, MemberIndex, Pickup};
use crate::effects::Context;
use crate::time::Time;

type Cx<'a> = Context<'a, FastPaxos>;

/// The proposals and votes that this member knows for one slot of the replicated log.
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
    /// When this member first learned of the slot, or last recovered it as a new leader.
    since: Option<Time>,
}

/// A fast round that the leader has opened, in which any member may propose directly to the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FastRound {
    ballot: Ballot,
    /// The first slot in which any member may propose.
    from: Slot,
    /// True if the leader resolves collisions (coordinated recovery). The mode never changes within a ballot.
    is_coordinated: bool,
}

/// One member's Fast Paxos state machine for one epoch.
#[derive(Debug, Clone)]
pub struct FastPaxos {
    common: Common,
    quorums: Quorums,
    leadership: LeaderElection<Vote>,
    open: Option<FastRound>,
    /// True if some member appears to be down. In the next fast round that this member opens as leader, it
    /// then resolves collisions itself, because resolving them without the leader needs every member's vote.
    is_member_missing: bool,
    /// When the last message from each other member arrived, or `None` while that member is disconnected.
    heard: BTreeMap<MemberIndex, Option<Time>>,
    /// When fast rounds may resume after repeated collisions. As leader, this member opens no fast round
    /// until the chain has reached this slot and this time has passed.
    fast_rounds_resume_at: (Slot, Time),
    /// A score of recent collisions. Each collision raises the score, and each fast-round decision lowers it.
    collision_score: u32,
    slots: BTreeMap<Slot, SlotState>,
    /// When another member last proposed in a fast round.
    competing_proposal_at: Option<Time>,
    /// How long this member waits before it proposes transactions that were submitted to other nodes. Stored
    /// so that the node is notified only of changes.
    pickup: Pickup,
    statistics: RoundStatistics,
}

#[cfg(test)]
mod tests;
