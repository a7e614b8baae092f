//! Zab, the atomic broadcast of ZooKeeper (Junqueira, Reed, Serafini, "Zab: High-performance broadcast for
//! primary-backup systems" 2011; Medeiros, "ZooKeeper's atomic broadcast protocol: theory and practice"
//! 2012).
//!
//! A committee of n members tolerates f = ⌊(n−1)/2⌋ that crash and return with what they had written. A
//! leader begins an epoch of its own and brings a quorum to its history. Then it broadcasts transactions one
//! after another, each named by (epoch, counter). Members attest every executed block, as in all committees
//! ([`crate::committee`]). Here a certificate by a majority is proof only if no member lies.
//!
//! **The phases**, each in its file:
//! - 0 `election`: the members look for the one with the best history among those that hear a quorum.
//! - 1 `discovery`: CEPOCH, NEWEPOCH, ACK-E. A quorum promises itself to the epoch.
//! - 2 `synchronization`: NEWLEADER with DIFF, TRUNC or SNAP, ACK-LD, COMMIT-LD. A quorum takes over the
//!   history.
//! - 3 `broadcast`: PROPOSE, ACK, COMMIT.
//!
//! **The rules**, by number:
//! - ZAB-1 `zxid`: when a counter is used up, its epoch ends.
//! - ZAB-2 `election`: compares the durable logs. `discovery` compares them again, and a leader that is
//!   behind steps down.
//! - ZAB-3 `discovery`: a member promises an epoch to one leader only.
//! - ZAB-4 `synchronization`: TRUNC, DIFF or SNAP, then the log, then `currentEpoch`, then ACK-LD.
//! - ZAB-5 `synchronization`: the leader's own history and epoch are durable before it counts itself. It
//!   commits its whole first history before it proposes.
//! - ZAB-6 `synchronization`: a follower that was sent NEWLEADER is sent every later proposal.
//! - ZAB-7 `log`, `check`: logs and histories have no gaps.
//! - ZAB-8 `synchronization`: committed transactions are never cut off. A history that was only partly taken
//!   over is dropped.
//! - ZAB-9 `election`: a member that leaves a role writes nothing more for it. Its next vote leaves after the
//!   records that are already on their way.
//! - ZAB-10 `broadcast`: proposals are acknowledged when durable, and committed in order. A leader without a
//!   quorum steps down.
//! - ZAB-11 [`crate::committee::reads`]: a read asks a quorum for its height, not the leader.
//!
//! **Departures from the papers:**
//! - Links may lose and reorder messages. So questions are repeated until they are answered, and a proposal
//!   that arrives early waits.
//! - NEWLEADER carries the leader's history, as in the paper, but as the difference to the follower's, as in
//!   ZooKeeper. It names transactions by digest; payloads are fetched.
//! - An epoch belongs to the member that it was promised to, so an answer can be repeated.
//! - SNAP stands for the blocks up to a certificate, which any member can provide.
//! - A leader's PROPOSE leaves before its own log is durable, because its epoch is durable and never used
//!   again.
//! - As under Multi-Paxos ([`crate::paxos`]), no member refuses a transaction for its time.
//!
//! **Durable** are `acceptedEpoch`, `currentEpoch`, and the log with its payloads ([`Record`]). Executed
//! blocks are in the block log. Records become durable in the order in which they are written, and those of
//! one step together.

mod broadcast;
mod catch_up;
mod check;
mod discovery;
mod election;
mod log;
pub mod messages;
mod rules;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;
mod synchronization;
pub mod zxid;

use std::collections::BTreeMap;

use synod_types::Slot;

pub use crate::committee::{Config, Limits};
#[allow(deprecated)]
pub use crate::deprecated::protocol::{Fault, config};
pub use messages::{MESSAGE_LIMIT, Message, Record, State};
pub use status::Promises;
pub use zxid::{Point, ZabEpoch, Zxid};

use self::election::Looking;
use self::log::Log;
use self::messages::{Basis, Entry};
use crate::ballots::timers::Timers;
use crate::committee::{Certificate, Common, MemberIndex};
use crate::effects::Context;
use crate::time::Time;

type Cx<'a> = Context<'a, Zab>;

/// A member's part in leadership.
#[derive(Debug, Clone)]
enum Role {
    /// Phase 0.
    Looking(Looking),
    /// It follows a leader.
    Following(Following),
    /// It leads, or tries to.
    Leading(Leading),
}

/// A follower's state.
#[derive(Debug, Clone, Default)]
struct Following {
    leader: MemberIndex,
    /// The leader's epoch, once NEWEPOCH has arrived.
    epoch: Option<ZabEpoch>,
    /// The steps to the leader's history, until they are complete.
    staged: Option<Staged>,
    /// Whether the leader's history is durable here.
    is_synced: bool,
    /// Whether the leader is established.
    is_active: bool,
    /// The last slot that the leader reported as committed.
    told: Slot,
    /// Proposals that are not in the log yet.
    waiting: BTreeMap<Slot, Entry>,
}

/// The steps to a leader's history, before they are carried out.
#[derive(Debug, Clone)]
struct Staged {
    basis: Basis,
    entries: Vec<Entry>,
    since: Time,
}

/// A leader's state.
#[derive(Debug, Clone, Default)]
struct Leading {
    /// Its own epoch, once a quorum wants to follow.
    epoch: Option<ZabEpoch>,
    /// A quorum has sent ACK-E, so NEWLEADER is sent.
    is_syncing: bool,
    /// A quorum has sent ACK-LD, so it may propose.
    is_established: bool,
    /// The last slot of its initial history.
    history: Slot,
    /// The members that have sent CEPOCH, and this member.
    followers: BTreeMap<MemberIndex, Follower>,
    /// When each proposal was made that is not committed yet.
    proposed_at: BTreeMap<Slot, Time>,
}

/// A follower, as its leader knows it.
#[derive(Debug, Clone)]
struct Follower {
    /// Whether it votes. An observer does not.
    votes: bool,
    /// When it was last heard.
    heard_at: Time,
    /// Its history in its ACK-E, and whether that counts.
    joined: Option<(State, bool)>,
    /// The last slot that is durable there, from its ACK-LD on.
    acked: Option<Slot>,
    /// The last slot that it was told is committed, from its COMMIT-LD on.
    told: Option<Slot>,
}

/// One member's state under Zab, for one epoch of its committee.
#[derive(Debug, Clone)]
pub struct Zab {
    common: Common,
    /// `acceptedEpoch`, and the member that it was promised to. Durable.
    accepted: (ZabEpoch, MemberIndex),
    /// `currentEpoch`. Durable.
    current: ZabEpoch,
    /// Durable.
    log: Log,
    /// The highest epoch that another member has named. The next one that this member begins is above it.
    seen_epoch: ZabEpoch,
    role: Role,
    /// All slots up to this one are committed, and are in the log or below it.
    committed: Slot,
    /// The newest certificate for a committed slot. The log is trimmed up to it.
    settled: Option<Certificate>,
    /// A newer certificate, whose slot is not committed here yet.
    unsettled: Option<Certificate>,
    timers: Timers,
    /// The epoch and the leader that this member has left for making no progress, until a leader is established.
    given_up: Option<(ZabEpoch, MemberIndex)>,
    /// Whether blocks beyond the log were fetched. Durable.
    is_beyond_log: bool,
}

impl Zab {
    /// This member's history, as its journal has it.
    fn state(&self) -> State {
        State { current: self.current, last: self.log.last() }
    }
}

#[cfg(test)]
mod tests;
