//! Multi-Paxos (Lamport, "The Part-Time Parliament" 1998, "Paxos Made Simple" 2001).
//!
//! A committee of n members tolerates f = ⌊(n−1)/2⌋ that crash and return with what they had written. One
//! member leads with a ballot. It asks a quorum once for everything that was accepted (PREPARE, PROMISE).
//! Then it decides each slot with one exchange (ACCEPT, ACCEPTED), many slots at a time. Followers learn the
//! decisions from the leader's commit index (COMMIT). Members attest every executed block, as in all
//! committees ([`crate::committee`]). Here a certificate by a majority is proof only if no member lies.
//!
//! **The rules**, by number:
//! - MPX-1 [`crate::ballots`], [`Record::Promised`]: a ballot is durable before its PREPARE, and never used
//!   twice.
//! - MPX-2 `accept`: promises, accepted values and their payloads are durable before the acceptor answers.
//! - MPX-3, MPX-4 [`crate::ballots::promises`]: promises are complete, and name the certificate that settles
//!   trimmed slots.
//! - MPX-5, MPX-6 `prepare`, `learn`: a new leader proposes the value of the highest ballot again, and an
//!   empty payload for a gap. Only a quorum of the new ballot decides them.
//! - MPX-7 `learn`: the commit index counts only within its ballot. MPX-8 [`crate::committee`]: slots are
//!   executed in order.
//! - MPX-9: both phases need a majority of the epoch's committee.
//! - MPX-10 [`crate::committee`]: slots after the epoch's last block are void, and no ballot outlives its
//!   epoch.
//! - MPX-11 [`crate::committee::reads`]: reads ask a quorum for its height. There are no leases.
//! - MPX-12 [`crate::ballots`]: a member starts a ballot only if a quorum has lost the leader, too, and after
//!   a random delay. A leader that no quorum follows steps down.
//! - MPX-13: a member whose journal is damaged follows without a vote until the next epoch (GEN-3). The
//!   driver starts it without a signer. A missing payload is fetched before the member votes for it.
//!
//! **Departures from the papers:**
//! - Before a follower takes a ballot, it asks whether a quorum has lost the leader, too (PROBE, WILLING).
//! - ACCEPT leaves before the leader's own acceptance is durable, because its ballot is durable and never
//!   used again. Decisions (COMMIT, the append) leave only after that.
//! - Phase 1 begins above the newest certificate, not above the last block that the new leader has executed.
//!   Another member may still need a slot whose block the leader has.
//! - No member refuses a value for its time, however far it is ahead of the member's clock. PBFT's members
//!   do. Here a later leader may have to finish the refused value, so the committee would stop for as long as
//!   a clock is wrong. Members do not lie, so only a wrong clock can do harm, and only once: the blocks' time
//!   jumps ahead, and stands still until the other clocks have caught up. Heights, balances and `valid_until`
//!   do not depend on it. Base fees fall as after a long idle time.
//!
//! **Durable state:** the promised ballot, and the accepted values with their payloads ([`Record`]). Executed
//! blocks are in the block log. A certificate takes two syncs: one for the acceptances (the leader's at the
//! same time as the followers'), and one for the block.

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
#[allow(deprecated)]
pub use crate::deprecated::protocol::{Fault, config};
pub use messages::{Ballot, MESSAGE_LIMIT, Message, Record};
pub use status::Promises;

use self::messages::Vote;
use crate::ballots::leadership::Leadership;
use crate::committee::{Common, MemberIndex};
use crate::effects::Context;
use crate::time::Time;

type Cx<'a> = Context<'a, Paxos>;

/// One member's state of one slot.
#[derive(Debug, Clone, Default)]
struct SlotState {
    /// The proposal with the highest ballot that it has received.
    heard: Option<Vote>,
    /// The proposal that it accepted last. It is durable, and so is its payload.
    accepted: Option<Vote>,
    /// Its own proposal, if it leads.
    proposed: Option<Vote>,
    /// The members that accepted that proposal.
    votes: BTreeSet<MemberIndex>,
    /// When it proposed.
    since: Option<Time>,
}

/// One member's state under Multi-Paxos, for one epoch.
#[derive(Debug, Clone)]
pub struct Paxos {
    common: Common,
    leadership: Leadership<Vote>,
    /// The newest commit index, and its ballot.
    commit: (Ballot, Slot),
    /// The commit index that this member announced last as a leader.
    announced: Slot,
    slots: BTreeMap<Slot, SlotState>,
}

#[cfg(test)]
mod tests;
