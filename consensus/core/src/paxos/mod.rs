//! Implements Multi-Paxos (Lamport, "The Part-Time Parliament" 1998, "Paxos Made Simple" 2001).
//!
//! A committee of n members tolerates f = ⌊(n−1)/2⌋ members that crash and recover with their durable state.
//! One member leads with a ballot. It runs phase 1 once, to learn from a quorum all values that have been
//! accepted (PREPARE, PROMISE). It then decides each slot in one round trip (ACCEPT, ACCEPTED), with many
//! slots in flight. Followers learn the decisions from the leader's commit index (COMMIT). Members attest
//! every executed block, as in all committees ([`crate::committee`]). A majority's certificate is trustworthy
//! only if no member is Byzantine.
//!
//! **The numbered rules**, and where they are implemented:
//! - MPX-1 [`crate::ballots`], [`Record::Promised`]: a ballot is durable before its PREPARE is sent, and is
//!   never used twice.
//! - MPX-2 `accept`: promises, accepted values and their payloads are durable before the acceptor responds.
//! - MPX-3, MPX-4 [`crate::ballots::promises`]: promises are complete, and carry the certificate that covers
//!   trimmed slots.
//! - MPX-5, MPX-6 `prepare`, `learn`: a new leader proposes the value of the highest ballot again, and an
//!   empty payload for a gap. Only a quorum in the new ballot decides these values.
//! - MPX-7 `learn`: the commit index applies only within its ballot.
//! - MPX-8 [`crate::committee`]: slots are executed in order.
//! - MPX-9: both phases need a majority of the epoch's committee.
//! - MPX-10 [`crate::committee`]: slots after the epoch's last block are never executed, and no ballot
//!   outlives its epoch.
//! - MPX-11 [`crate::committee::reads`]: reads query a quorum for their heights. There are no leases.
//! - MPX-12 [`crate::ballots`]: a member starts a ballot only after a random delay, and only if a quorum has
//!   also lost the leader. A leader that no quorum follows steps down.
//! - MPX-13: a member whose journal is damaged does not vote until the next epoch (GEN-3). The driver starts
//!   it without a signer. A missing payload is fetched before the member votes for it.
//!
//! **Departures from the papers:**
//! - Before a follower starts a ballot, it runs a pre-vote to check that a quorum has also lost the leader
//!   (PROBE, WILLING).
//! - ACCEPT is sent before the leader's own acceptance is durable, because its ballot is durable and never
//!   reused. Decisions (COMMIT, the append) wait for that acceptance to be durable.
//! - Phase 1 begins above the newest certificate, not above the last block that the new leader has executed.
//!   Another member may still need a slot whose block the leader already has.
//! - Unlike under PBFT, no member rejects a value whose timestamp is far in the future. A later leader might
//!   have to finish the rejected value, so the committee would stall for as long as a clock is wrong. Members
//!   are not Byzantine, so only a wrong clock can do harm, and only once: block time jumps ahead, and stands
//!   still until the other clocks have caught up. Heights, balances and `valid_until` do not depend on block
//!   time. Base fees fall as they would after a long idle period.
//!
//! **Durable state:** the promised ballot, and the accepted values with their payloads ([`Record`]). Executed
//! blocks are in the block log. A certificate takes two disk syncs: one for the acceptances, which the leader
//! and the followers write in parallel, and one for the block.

mod accept;
mod learn;
pub mod messages;
mod prepare;
mod rules;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;

use std::collections::{BTreeMap, BTreeSet};

use synod_types::Slot;

pub use crate::committee::{Config, Limits};
pub use messages::{Ballot, MESSAGE_LIMIT, Message, Record};
pub use status::Promises;

use self::messages::Vote;
use crate::ballots::leadership::LeaderElection;
use crate::committee::{Common, MemberIndex};
use crate::effects::Context;
use crate::time::Time;

type Cx<'a> = Context<'a, Paxos>;

/// The proposals and votes that this member knows for one slot of the replicated log.
#[derive(Debug, Clone, Default)]
struct SlotState {
    /// The proposal with the highest ballot that this member has received.
    received: Option<Vote>,
    /// The proposal that this member accepted last. The proposal and its payload are durable.
    accepted: Option<Vote>,
    /// This member's own proposal, if it is the leader.
    proposed: Option<Vote>,
    /// The members that have accepted this leader's proposal.
    votes: BTreeSet<MemberIndex>,
    /// When this member sent its proposal for the slot.
    proposed_at: Option<Time>,
}

/// One member's state under Multi-Paxos, for one epoch.
#[derive(Debug, Clone)]
pub struct Paxos {
    common: Common,
    leadership: LeaderElection<Vote>,
    /// The newest commit index, and its ballot.
    commit: (Ballot, Slot),
    /// The commit index that this member announced last as a leader.
    announced: Slot,
    slots: BTreeMap<Slot, SlotState>,
}

#[cfg(test)]
mod tests;
