//! Messages between members, and records of the journal.

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::Slot;
use synod_types::codec::{BLOCK_LIMIT, fixed};

use super::zxid::{Point, ZabEpoch, Zxid};
pub use crate::committee::Standing;
use crate::committee::{Attestation, Certificate, MemberIndex, Payload, committee_message};
#[allow(deprecated)]
pub use crate::deprecated::protocol::Fault;

/// The largest encoding of a message: a proposal with its body.
pub const MESSAGE_LIMIT: usize = BLOCK_LIMIT + 64 * 1024;
/// The most transactions in one NEWLEADER.
pub const ENTRIES_LIMIT: usize = 4_096;
/// The highest valid epoch. No member reaches it by counting.
pub const EPOCH_LIMIT: u64 = 1 << 62;

/// A transaction of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entry {
    /// Its slot.
    pub slot: Slot,
    /// Its name.
    pub zxid: Zxid,
    /// Its payload.
    #[serde(with = "fixed")]
    pub digest: B256,
}

impl Entry {
    /// Its point in the log.
    pub fn point(&self) -> Point {
        Point { slot: self.slot, zxid: self.zxid }
    }
}

/// A history, for comparison. The better one has the later epoch, or is longer in the same epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct State {
    /// The last epoch whose leader's history was taken over completely (`currentEpoch`).
    pub current: ZabEpoch,
    /// The last transaction of the log.
    pub last: Point,
}

impl State {
    /// The values that are compared.
    pub fn rank(&self) -> (ZabEpoch, Zxid) {
        (self.current, self.last.zxid)
    }
}

/// A vote, which a member without a leader sends to all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Vote {
    /// The newest epoch that it promised itself to.
    pub accepted: ZabEpoch,
    /// Its own history, if it can lead.
    pub state: Option<State>,
    /// The member that it would follow.
    pub supports: Option<MemberIndex>,
    /// How many members it hears, including itself. A member that hears no quorum cannot lead.
    pub hears: u16,
}

impl Vote {
    /// The value of [`Vote::hears`] for a member that a quorum supported, and that waits for CEPOCH.
    pub(crate) const GATHERS: u16 = u16::MAX;
}

/// The change that a follower makes to its log before it appends the leader's transactions (ZAB-4).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Basis {
    /// DIFF: the log stays as it is.
    Diff(Point),
    /// TRUNC: the log is cut after this point, because the leader does not have the rest.
    Trunc(Point),
    /// SNAP: blocks up to a certificate replace the log.
    Snap {
        /// The last of these blocks.
        point: Point,
        /// The certificate that proves them.
        certificate: Certificate,
    },
}

impl Basis {
    /// The point that the leader's transactions follow.
    pub fn point(&self) -> Point {
        match self {
            Self::Diff(point) | Self::Trunc(point) | Self::Snap { point, .. } => *point,
        }
    }
}

/// Messages between members. Only attestations are signed, because links are authenticated and members do not
/// lie.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Message {
    /// Phase 0: the sender looks for a leader.
    Vote(Vote),
    /// Phase 1, CEPOCH: the sender wants to follow.
    FollowerInfo {
        /// The newest epoch that it promised itself to.
        accepted: ZabEpoch,
        /// Whether it votes; an observer does not.
        votes: bool,
    },
    /// Phase 1, NEWEPOCH.
    NewEpoch {
        /// The leader's epoch.
        epoch: ZabEpoch,
    },
    /// Phase 1, ACK-E: the sender no longer answers leaders of earlier epochs.
    AckEpoch {
        /// The promised epoch.
        epoch: ZabEpoch,
        /// Whether it counts. It does not if the sender promised this epoch to another member, or is an
        /// observer (ZAB-3).
        counts: bool,
        /// The sender's history.
        state: State,
    },
    /// Phase 2, NEWLEADER, with the steps from the receiver's history to the leader's.
    NewLeader {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The change that the receiver makes to its log first.
        basis: Basis,
        /// The transactions that follow.
        entries: Vec<Entry>,
    },
    /// Phase 2, ACK-LD: the sender has the leader's history, and all of it is durable.
    AckLeader {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last slot.
        through: Slot,
    },
    /// Phase 2, COMMIT-LD: the leader is established, and all slots up to `through` are committed.
    CommitLeader {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last committed slot.
        through: Slot,
    },
    /// Phase 3, PROPOSE. A new proposal carries its payload.
    Propose {
        /// The transaction, in the leader's epoch.
        entry: Entry,
        /// Its payload.
        body: Option<Payload>,
    },
    /// Phase 3, ACK: all slots up to `through` are durable at the sender.
    Ack {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last slot.
        through: Slot,
    },
    /// Phase 3, COMMIT.
    Commit {
        /// The leader's epoch.
        epoch: ZabEpoch,
        /// The last committed slot.
        through: Slot,
    },
    /// The leader is alive.
    Ping {
        /// Its epoch.
        epoch: ZabEpoch,
        /// The last committed slot, once the leader is established.
        through: Option<Slot>,
    },
    /// The sender follows the leader.
    Pong {
        /// Its epoch.
        epoch: ZabEpoch,
    },
    /// The sender has promised itself to a later epoch. Only older releases send this. A vote says the same.
    Refused {
        /// The refused epoch.
        epoch: ZabEpoch,
        /// The later one.
        accepted: ZabEpoch,
    },
    /// Asks for a payload.
    AskBody {
        /// Its digest.
        #[serde(with = "fixed")]
        digest: B256,
    },
    /// A payload.
    Body(Payload),
    /// A block is durable at the sender.
    Attestation(Attestation),
    /// A certificate, for a member that lags behind it.
    Certified(Certificate),
    /// How far the sender is.
    Standing(Standing),
}

impl Message {
    /// The leader's epoch that the message belongs to; `None` if it belongs to none.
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

/// Records of the journal, in the order in which they must become durable (ZAB-4).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// `acceptedEpoch`, and the leader that it was promised to.
    Accepted {
        /// The epoch.
        epoch: ZabEpoch,
        /// Its leader. Only this member gets an ACK-E that counts.
        leader: MemberIndex,
    },
    /// The payload of a transaction in the log.
    Body {
        /// The slot that it was proposed for.
        slot: Slot,
        /// The payload.
        payload: Payload,
    },
    /// The log was cut after this slot.
    Truncated(Slot),
    /// The log begins above this point. Blocks up to the certificate replace what was before.
    Base {
        /// The point.
        point: Point,
        /// The certificate that settles it.
        certificate: Certificate,
    },
    /// Blocks are being fetched that are not in the log. So the executed slots may differ from the logged
    /// ones (ZAB-8).
    Fetching,
    /// A transaction, appended to the log.
    Logged(Entry),
    /// `currentEpoch`: the log is its leader's history.
    Current(ZabEpoch),
}

committee_message!(Message, proposes by Propose);
