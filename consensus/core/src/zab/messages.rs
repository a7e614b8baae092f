//! Defines Zab's messages and vote journal records.

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

use super::zxid::{Point, ZabEpoch, Zxid};
pub use crate::committee::SyncStatus;
use crate::committee::{Attestation, Certificate, MemberIndex, Payload, committee_message};

/// The maximum size of an encoded message, in bytes. The largest message is a proposal with its payload.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;
/// The maximum number of log entries in one NEWLEADER.
pub const ENTRIES_LIMIT: usize = 4_096;
/// The highest valid Zab epoch. It is too large to be reached by incrementing.
pub const EPOCH_LIMIT: u64 = 1 << 62;

/// An entry of the Zab log. The Zab paper calls an entry a transaction, but here each entry stands for a
/// whole batch of ledger transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entry {
    /// The entry's index in the log.
    pub slot: Slot,
    /// The entry's transaction ID: the leader's epoch and a counter.
    pub zxid: Zxid,
    /// The digest of the entry's payload.
    #[serde(with = "fixed")]
    pub digest: B256,
}

impl Entry {
    /// Returns the entry's log index and Zab transaction ID (zxid).
    pub fn point(&self) -> Point {
        Point { slot: self.slot, zxid: self.zxid }
    }
}

/// A summary of a member's history, for leader election. A history is more recent if it has a later epoch, or
/// is longer in the same epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct State {
    /// The last epoch in which the member fully synchronised with the leader (ZooKeeper's `currentEpoch`).
    pub current: ZabEpoch,
    /// The last transaction of the log.
    pub last: Point,
}

impl State {
    /// Returns the key by which histories are compared: the current epoch, and then the last zxid.
    pub fn rank(&self) -> (ZabEpoch, Zxid) {
        (self.current, self.last.zxid)
    }
}

/// A leader election vote, which a member without a leader broadcasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Vote {
    /// The highest epoch that the sender has accepted (ZooKeeper's `acceptedEpoch`).
    pub accepted: ZabEpoch,
    /// A summary of the sender's history, or `None` if the sender cannot lead.
    pub state: Option<State>,
    /// The candidate that the sender would follow.
    pub supports: Option<MemberIndex>,
    /// The number of members that the sender hears from, including itself. A member that hears from no quorum
    /// cannot lead.
    pub hears: u16,
}

impl Vote {
    /// The special value of [`Vote::hears`] with which a member announces that it has won the election, and
    /// is waiting for followers to join.
    pub(crate) const GATHERS: u16 = u16::MAX;
}

/// The change that a follower makes to its log before it appends the leader's transactions (ZAB-4).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Basis {
    /// DIFF: the follower's log is a prefix of the leader's, so the follower only appends the missing
    /// entries.
    Diff(Point),
    /// TRUNC: the log is truncated after the given point, because the leader does not have the later entries.
    Trunc(Point),
    /// SNAP: the follower is too far behind for the leader's log. It discards its own log, and downloads the
    /// blocks up to a finality certificate instead.
    Snap {
        /// The slot and zxid of the last block to fetch.
        point: Point,
        /// The certificate of the last block to fetch.
        certificate: Certificate,
    },
}

impl Basis {
    /// Returns the log position after which the leader's entries are appended.
    pub fn point(&self) -> Point {
        match self {
            Self::Diff(point) | Self::Trunc(point) | Self::Snap { point, .. } => *point,
        }
    }
}

/// A Zab message between committee members. Only attestations are signed, because links are authenticated and
/// the protocol assumes only crash faults.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Phase 0: a leader election vote from a member that has no leader.
    Vote(Vote),
    /// Phase 1 (discovery), CEPOCH: the sender asks the prospective leader to accept it as a follower.
    FollowerInfo {
        /// The highest epoch that the sender has accepted (ZooKeeper's `acceptedEpoch`).
        accepted: ZabEpoch,
        /// True if the sender is a voting member rather than an observer.
        votes: bool,
    },
    /// Phase 1, NEWEPOCH: the prospective leader proposes its epoch.
    NewEpoch {
        /// The leader's epoch.
        epoch: ZabEpoch,
    },
    /// Phase 1, ACK-E: the sender accepts the epoch, and no longer responds to leaders of earlier epochs.
    AckEpoch {
        /// The promised epoch.
        epoch: ZabEpoch,
        /// True if the acknowledgement counts towards the quorum. It does not count if the sender has
        /// promised this epoch to another member, or is an observer (ZAB-3).
        counts: bool,
        /// A summary of the sender's log, from which the leader works out how to synchronise it.
        state: State,
    },
    /// Phase 2 (synchronisation), NEWLEADER: tells a follower how to change its log so that it matches the
    /// leader's.
    NewLeader {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// Whether the follower keeps, truncates or replaces its log before it appends the leader's entries.
        basis: Basis,
        /// The leader's log entries that the follower must append, starting after the log position in
        /// `basis`.
        entries: Vec<Entry>,
    },
    /// Phase 2, ACK-LD: the sender has the leader's history, and all of it is durable.
    AckLeader {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last slot that the sender has logged durably.
        through: Slot,
    },
    /// Phase 2, COMMIT-LD: the leader is established, and all slots up to `through` are committed.
    CommitLeader {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last committed slot.
        through: Slot,
    },
    /// Phase 3 (broadcast), PROPOSE: the leader proposes a log entry. The transaction batch is attached,
    /// except in retransmissions.
    Propose {
        /// The proposed log entry, whose zxid has the leader's epoch.
        entry: Entry,
        /// The proposed payload, if it is attached.
        body: Option<Payload>,
    },
    /// Phase 3, ACK: all slots up to `through` are durable at the sender.
    Ack {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last slot that the sender has logged durably.
        through: Slot,
    },
    /// Phase 3, COMMIT: all slots up to `through` are committed.
    Commit {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last committed slot.
        through: Slot,
    },
    /// The leader is alive.
    Ping {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last committed slot, once the leader is established.
        through: Option<Slot>,
    },
    /// The response to a heartbeat: the sender follows the leader.
    Pong {
        /// The leader's epoch.
        epoch: ZabEpoch,
    },
    /// Never sent, because an election vote also says that the sender has accepted a later epoch. The variant
    /// keeps its place, because the wire format numbers the variants.
    Refused {
        /// The rejected epoch.
        epoch: ZabEpoch,
        /// The later epoch that the sender has accepted.
        accepted: ZabEpoch,
    },
    /// Requests a missing payload.
    AskBody {
        /// The digest of the requested payload.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload, sent in response to `AskBody`.
    Body(Payload),
    /// The sender's signed statement that it has stored a block durably.
    Attestation(Attestation),
    /// A block certificate, sent to a lagging member.
    Certified(Certificate),
    /// The sender's progress report, so that peers can help it catch up.
    Standing(SyncStatus),
}

impl Message {
    /// Returns the Zab epoch that the message belongs to, if any.
    pub(super) fn epoch(&self) -> Option<ZabEpoch> {
        match self {
            Self::NewEpoch { epoch }
            | Self::AckEpoch { epoch, .. }
            | Self::NewLeader { epoch, .. }
            | Self::AckLeader { epoch, .. }
            | Self::CommitLeader { epoch, .. }
            | Self::Ack { epoch, .. }
            | Self::Commit { epoch, .. }
            | Self::Ping { epoch, .. }
            | Self::Pong { epoch }
            | Self::Refused { epoch, .. } => Some(*epoch),
            Self::Propose { entry, .. } => Some(entry.zxid.epoch),
            _ => None,
        }
    }
}

/// A vote journal record. The variants are listed in the order in which they must become durable (ZAB-4).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// ZooKeeper's `acceptedEpoch`, and the leader to which that epoch was promised.
    Accepted {
        /// The accepted epoch.
        epoch: ZabEpoch,
        /// The leader to which the epoch was promised. Only an ACK-E sent to this leader counts towards a
        /// quorum.
        leader: MemberIndex,
    },
    /// The transaction batch that a Zab log entry refers to by digest.
    Body {
        /// The slot for which the payload was proposed.
        slot: Slot,
        /// The proposed batch of transactions.
        payload: Payload,
    },
    /// The log was truncated after the given slot.
    Truncated(Slot),
    /// All Zab log entries up to `point` were discarded, because they are stored as final blocks. The log
    /// continues after `point`.
    Base {
        /// The slot and zxid after which the log continues.
        point: Point,
        /// The block certificate that covers all slots up to `point`.
        certificate: Certificate,
    },
    /// This member began to download blocks from peers, bypassing its Zab log. After a restart, it must
    /// therefore not assume that the log entries in executed slots are the committed ones (ZAB-8).
    Fetching,
    /// A transaction, appended to the log.
    Logged(Entry),
    /// ZooKeeper's `currentEpoch`: the log now matches the history of this epoch's leader.
    Current(ZabEpoch),
}

committee_message!(Message, proposes by Propose);
