//! Implements Zab, ZooKeeper's atomic broadcast protocol (Junqueira, Reed, Serafini, "Zab: High-performance
//! broadcast for primary-backup systems" 2011; Medeiros, "ZooKeeper's atomic broadcast protocol: theory and
//! practice" 2012).
//!
//! A committee of n members tolerates f = ⌊(n−1)/2⌋ members that crash and recover with their durable state.
//! A leader starts its own epoch, and synchronises a quorum with its history. It then broadcasts transactions
//! in order, each identified by a zxid: (epoch, counter). A Zab transaction is one payload, and a Zab epoch
//! is distinct from the committee's epoch. Members attest every executed block, as in all committees
//! ([`crate::committee`]). A majority's certificate is trustworthy only if no member is Byzantine.
//!
//! **The phases**, each in its own file:
//! - 0 `election`: the members pick the most recent history among the members that hear from a quorum.
//! - 1 `discovery`: CEPOCH, NEWEPOCH, ACK-E. A quorum accepts the new epoch.
//! - 2 `synchronization`: NEWLEADER with DIFF, TRUNC or SNAP, ACK-LD, COMMIT-LD. A quorum adopts the leader's
//!   history.
//! - 3 `broadcast`: PROPOSE, ACK, COMMIT.
//!
//! **The numbered rules**, and where they are implemented:
//! - ZAB-1 `zxid`: an epoch ends when its counter is exhausted.
//! - ZAB-2 `election`: elections compare the durable logs. `discovery` compares them again, and a leader that
//!   is behind steps down.
//! - ZAB-3 `discovery`: a member promises an epoch to only one leader.
//! - ZAB-4 `synchronization`: a follower applies TRUNC, DIFF or SNAP, then writes the log, then writes
//!   `currentEpoch`, and then sends ACK-LD.
//! - ZAB-5 `synchronization`: the leader's own history and epoch are durable before it counts itself. It
//!   commits its whole initial history before it proposes.
//! - ZAB-6 `synchronization`: a follower that has been sent NEWLEADER is sent every later proposal.
//! - ZAB-7 `log`, `check`: logs and histories have no gaps.
//! - ZAB-8 `synchronization`: committed transactions are never truncated. An unfinished synchronisation is
//!   discarded.
//! - ZAB-9 `election`: a member that leaves a role writes nothing more for that role. Its next vote is sent
//!   only after the outstanding records are durable.
//! - ZAB-10 `broadcast`: proposals are acknowledged once durable, and committed in order. A leader without a
//!   quorum steps down.
//! - ZAB-11 [`crate::committee::reads`]: a read queries a quorum for their heights, instead of going through
//!   the leader.
//!
//! **Departures from the papers:**
//! - Links may lose and reorder messages. Requests are therefore repeated until they get a response, and a
//!   proposal that arrives early is buffered.
//! - NEWLEADER carries the leader's history, as in the paper, but as a difference from the follower's
//!   history, as in ZooKeeper. It lists transactions by digest, and payloads are fetched separately (`download`).
//! - A follower records the leader to which it promised an epoch, so it can safely repeat its response.
//! - SNAP refers to the blocks up to a certificate, which any member can provide.
//! - A leader sends PROPOSE before its own log is durable, because its epoch is durable and never reused.
//! - As under Multi-Paxos ([`crate::paxos`]), no member rejects a transaction because of its timestamp.
//!
//! **Durable state:** `acceptedEpoch`, `currentEpoch`, and the log with its payloads ([`Record`]). Executed
//! blocks are in the block log. Records become durable in the order in which they are written, and the
//! records of one step do so atomically.

mod broadcast;
mod catch_up;
mod check;
mod discovery;
mod download;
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
pub use messages::{MESSAGE_LIMIT, Message, Record, State};
pub use status::Promises;
pub use zxid::{Point, ZabEpoch, Zxid};

use self::download::PayloadDownload;
use self::election::ElectionState;
use self::log::TransactionLog;
use self::messages::{Basis, Entry};
use crate::ballots::timers::ElectionTimers;
use crate::committee::{Certificate, Common, MemberIndex};
use crate::effects::Context;
use crate::time::Time;

type Cx<'a> = Context<'a, Zab>;

/// A member's current Zab role, with the state of that role.
#[derive(Debug, Clone)]
enum ZabRole {
    /// The member has no leader, and takes part in an election (phase 0).
    Looking(ElectionState),
    /// The member follows a leader.
    Following(FollowerState),
    /// The member is a prospective or established leader.
    Leading(LeaderState),
}

/// A follower's state.
#[derive(Debug, Clone, Default)]
struct FollowerState {
    leader: MemberIndex,
    /// The leader's epoch, once NEWEPOCH has arrived.
    epoch: Option<ZabEpoch>,
    /// The leader's synchronisation message (NEWLEADER), held until the transaction batches or blocks that it
    /// refers to have been downloaded.
    staged: Option<StagedHistory>,
    /// True once this follower has adopted the leader's history.
    is_synced: bool,
    /// True once this follower knows that its leader has synchronised a quorum and may propose.
    is_active: bool,
    /// The last slot that the leader reported as committed.
    announced_commit: Slot,
    /// Proposals that are not in the log yet.
    waiting: BTreeMap<Slot, Entry>,
}

/// The log changes from a NEWLEADER message, before they are applied.
#[derive(Debug, Clone)]
struct StagedHistory {
    basis: Basis,
    entries: Vec<Entry>,
    since: Time,
}

/// A leader's state.
#[derive(Debug, Clone, Default)]
struct LeaderState {
    /// The leader's Zab epoch, or `None` until a quorum has asked to follow (CEPOCH).
    epoch: Option<ZabEpoch>,
    /// True once a quorum has accepted the leader's Zab epoch (ACK-E). The leader then starts to synchronise
    /// the followers' logs.
    is_syncing: bool,
    /// True once a quorum has acknowledged the leader's initial log (ACK-LD). The leader may then propose.
    is_established: bool,
    /// The last slot of the log with which this leader began its Zab epoch.
    initial_history_end: Slot,
    /// The members that have asked to follow this leader (CEPOCH), and the leader itself.
    followers: BTreeMap<MemberIndex, FollowerProgress>,
    /// When each uncommitted proposal was made.
    proposed_at: BTreeMap<Slot, Time>,
}

/// The leader's state for one follower.
#[derive(Debug, Clone)]
struct FollowerProgress {
    /// True if the follower is a voting member rather than an observer.
    votes: bool,
    /// When the follower's last message arrived.
    heard_at: Time,
    /// Set once the follower has accepted the leader's Zab epoch (ACK-E). Holds a summary of the follower's
    /// log, and whether the acceptance counts towards the quorum.
    joined: Option<(State, bool)>,
    /// The last slot that the follower has logged durably, or `None` until it has finished synchronising with
    /// the leader.
    acked: Option<Slot>,
    /// The last commit index sent to the follower, or `None` if none has been sent since the follower
    /// synchronised.
    announced_commit: Option<Slot>,
}

/// One member's state under Zab, for one epoch of its committee.
#[derive(Debug, Clone)]
pub struct Zab {
    common: Common,
    /// ZooKeeper's `acceptedEpoch`, and the member to which it was promised. Both are stored in the vote
    /// journal.
    accepted: (ZabEpoch, MemberIndex),
    /// ZooKeeper's `currentEpoch`: the last epoch whose leader's history this member adopted. It is stored in
    /// the vote journal.
    current: ZabEpoch,
    /// The transaction log, which is stored in the vote journal.
    log: TransactionLog,
    /// The highest epoch that another member has reported. Any epoch that this member starts is higher.
    seen_epoch: ZabEpoch,
    role: ZabRole,
    /// The commit index. All slots up to this index are committed, and are either in the log or already
    /// trimmed.
    committed: Slot,
    /// The newest certificate for a committed slot. The log is trimmed up to it.
    settled: Option<Certificate>,
    /// A finality certificate for a slot beyond this member's commit index. It is kept so that the log can be
    /// trimmed once that slot is committed.
    unsettled: Option<Certificate>,
    timers: ElectionTimers,
    /// The requests for payloads that this member lacks for its log.
    download: Option<PayloadDownload>,
    /// The epoch and leader that this member abandoned for lack of progress. The value is cleared when a
    /// leader is established.
    abandoned_leader: Option<(ZabEpoch, MemberIndex)>,
    /// True if this member has downloaded blocks from peers, so that its Zab log may not match its executed
    /// chain. The flag is stored in the vote journal.
    has_fetched_blocks: bool,
}

impl Zab {
    /// Returns the summary of this member's history: its current epoch and last logged transaction.
    fn history_summary(&self) -> State {
        State { current: self.current, last: self.log.last() }
    }
}

#[cfg(test)]
mod tests;
