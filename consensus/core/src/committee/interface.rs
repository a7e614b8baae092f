//! Defines the interface between a committee protocol and its driver, which performs all I/O. All protocols
//! use the same interface.
//!
//! The driver has these duties:
//! - It carries out [`Effect::Append`](crate::Effect::Append) by building the payload's block. An empty body
//!   gives an empty block with its parent's timestamp.
//! - It responds with [`Input::Executed`](crate::Input::Executed) once the block is durable in the block log.
//! - It numbers peers by member index, and reports connected members with
//!   [`Input::Connected`](crate::Input::Connected).
//! - It reports pending transactions with [`Input::Demand`](crate::Input::Demand). `oldest_since` refers to
//!   the oldest executable transaction in the mempool. `bytes` is the size of the pending transactions that
//!   are not in an open proposal of this node.
//! - It reports network and disk latencies with [`Outcome::Measured`].
//! - It reports members that are in a later epoch with [`Outcome::Superseded`].

use std::fmt::Debug;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::committee::FaultModel;
use synod_types::{BlockHash, Height, Position, Slot};

use super::rules::Rules;
use super::{
    Attestation, Certificate, Common, Config, Evidence, Fault, Footprint, InvalidPayload, Limits,
    Measurements, MemberIndex, Payload,
};
use crate::protocol::Protocol;

/// A consensus protocol that runs among the members of a committee. The node, the simulator, the model
/// checker and the tests all use this interface.
pub trait CommitteeProtocol:
    Protocol<
        Message: CommitteeMessage,
        History = History,
        Job = Job,
        Outcome = Outcome,
        Event = Event,
        Fault = Fault,
    >
{
    /// The fault model that the protocol tolerates: crash faults or Byzantine faults.
    const MODEL: FaultModel;

    /// Adapts the configured limits to the protocol and the committee size.
    fn configure(config: Config) -> Self::Config;

    /// Returns the protocol-independent state of this member.
    fn common(&self) -> &Common;

    /// Returns the number of slots with state in memory, which must stay bounded (A7).
    fn slots(&self) -> usize;
}

impl<R: Rules> CommitteeProtocol for R {
    const MODEL: FaultModel = <R as Rules>::MODEL;

    fn configure(config: Config) -> Config {
        <R as Rules>::configure(config)
    }

    fn common(&self) -> &Common {
        Rules::common(self)
    }

    fn slots(&self) -> usize {
        Rules::slots(self)
    }
}

/// Constructors and accessors for the messages that all protocols share. Each protocol's message enum has its
/// own variants for them. The variant indexes must not change, because old and new releases must
/// interoperate.
pub trait CommitteeMessage: Sized {
    /// Builds a request for the payload with this digest.
    fn ask_body(digest: B256) -> Self;
    /// Builds the response to a payload request.
    fn body(body: Payload) -> Self;
    /// Builds a message that carries a block attestation.
    fn attestation(attestation: Attestation) -> Self;
    /// Builds a message that carries a block certificate to a lagging member.
    fn certified(certificate: Certificate) -> Self;
    /// Returns the block certificate if this is a `Certified` message.
    fn as_certified(&self) -> Option<&Certificate>;
    /// Returns the attestation if this is an `Attestation` message.
    fn as_attestation(&self) -> Option<&Attestation>;
    /// Returns the last slot that is durable at the sender, if the message is a progress report.
    fn executed(&self) -> Option<Slot>;
    /// Returns the payload that the message carries, if any.
    fn payload(&self) -> Option<&Payload>;
}

/// Implements [`CommitteeMessage`] for an enum whose common variants have the usual names. Each `$proposal`
/// variant can carry a payload.
macro_rules! committee_message {
    ($message:ident, proposes by $($proposal:ident),+) => {
        impl $crate::committee::CommitteeMessage for $message {
            fn ask_body(digest: alloy_primitives::B256) -> Self {
                Self::AskBody { digest }
            }

            fn body(body: $crate::committee::Payload) -> Self {
                Self::Body(body)
            }

            fn attestation(attestation: $crate::committee::Attestation) -> Self {
                Self::Attestation(attestation)
            }

            fn certified(certificate: $crate::committee::Certificate) -> Self {
                Self::Certified(certificate)
            }

            fn as_certified(&self) -> Option<&$crate::committee::Certificate> {
                if let Self::Certified(certificate) = self { Some(certificate) } else { None }
            }

            fn as_attestation(&self) -> Option<&$crate::committee::Attestation> {
                if let Self::Attestation(attestation) = self { Some(attestation) } else { None }
            }

            fn executed(&self) -> Option<synod_types::Slot> {
                if let Self::Standing(sync_status) = self { Some(sync_status.executed) } else { None }
            }

            fn payload(&self) -> Option<&$crate::committee::Payload> {
                match self {
                    $(Self::$proposal { body: Some(body), .. } |)+ Self::Body(body) => Some(body),
                    _ => None,
                }
            }
        }
    };
}

pub(crate) use committee_message;

/// A member's progress report. Members that are further ahead respond with the decisions or the certificate
/// that the sender lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncStatus {
    /// The last slot whose block is durable at the sender.
    pub executed: Slot,
    /// The slot of the highest block certificate that the sender knows.
    pub certified: Slot,
}

/// The validity check that a payload must pass before a member votes for it. The driver implements this
/// trait.
///
/// A payload is valid if it decodes, its signatures are valid, and its size and gas fit into a block. The
/// result depends only on the payload, so all members agree on it. [`Protocol::check`] runs the check outside
/// the consensus thread.
pub trait Validity: Debug + Send + Sync {
    /// Checks that a payload is valid.
    ///
    /// # Errors
    /// Returns the reason why the payload is invalid.
    fn check(&self, payload: &Payload) -> Result<(), InvalidPayload>;

    /// Returns the accounts that a transaction batch touches, computed without access to the state. EPaxos
    /// uses them to detect conflicts. The result may be inexact: listing too many accounts only slows
    /// consensus down, and listing too few never breaks agreement.
    fn footprint(&self, _payload: &Payload) -> Footprint {
        Footprint::everywhere()
    }
}

/// A summary of the locally stored blocks, which a consensus protocol receives at startup. Its slots count
/// blocks from the start of the protocol's epoch.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct History {
    /// The last slot whose block is durable; 0 for the block that the epoch starts from.
    pub executed: Slot,
    /// The hash of the last durable block.
    pub block_hash: BlockHash,
    /// The newest stored certificate of this epoch.
    pub certificate: Option<Certificate>,
    /// The hashes of the stored blocks that have no finality certificate yet, in order. The member signs them
    /// again at startup, so that a certificate can form.
    pub uncertified: Vec<BlockHash>,
    /// True if the last executed block ends the epoch.
    pub has_ended: bool,
}

/// An asynchronous task that the protocol asks the driver to perform.
#[derive(Debug, Clone, PartialEq)]
pub enum Job {
    /// Build a payload from the mempool within the given limits, and respond with [`Outcome::Assembled`].
    Assemble {
        /// The height that the payload is expected to get, after the blocks that are decided or proposed.
        height: Height,
        /// The maximum size of the payload, in bytes.
        max_bytes: usize,
        /// The maximum number of transactions in the payload.
        max_transactions: usize,
    },
    /// Catch up with a certificate: fetch the missing blocks (or a snapshot) from peers, check that they lead
    /// to the certified block, append them, and respond with [`Outcome::Installed`]. The job begins after all
    /// earlier appends.
    Fetch {
        /// The certificate of the block to catch up to.
        certificate: Certificate,
    },
    /// Build a payload with the current time and no transactions, and respond with [`Outcome::Assembled`].
    Heartbeat,
}

/// The result of a `Job` that the consensus protocol requested, or a notification to the protocol from the
/// node or its ledger.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The payload built from the mempool, or `None` if no transaction is pending.
    Assembled(Option<Payload>),
    /// A download of missing blocks has finished, and the chain is stored durably up to the given block. That
    /// block is below the requested one if no peer had the remaining blocks.
    Installed {
        /// The last block's position.
        position: Position,
        /// The last block's hash.
        block_hash: BlockHash,
    },
    /// The block at the given position ends the epoch. This outcome arrives before the block's `Executed`
    /// input, and later appends are ignored.
    Ended {
        /// The position of the epoch's last block.
        position: Position,
    },
    /// The node's latest measurements of network and disk latency, from which the leader timeout is
    /// calculated. Without measurements, the timeout stays near its configured minimum.
    Measured(Measurements),
    /// Another member has announced that it is in a later epoch, where it serves no requests of this one. The
    /// announcement is not verified, so it may only shorten waits.
    Superseded,
}

/// How long a member waits before it proposes transactions that were submitted to other nodes.
///
/// The delay matters in protocols where all members propose, because payloads collide if two members propose
/// the same transaction concurrently. A member always proposes its own clients' transactions immediately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Pickup {
    /// Propose other nodes' transactions immediately, because no other member proposes.
    #[default]
    AtOnce,
    /// Propose other nodes' transactions after a short delay. The leader uses this mode to take over the
    /// transactions of members that are down.
    Soon,
    /// Propose other nodes' transactions after a longer, random delay, in case both the client's node and the
    /// leader are down.
    Late,
}

impl Pickup {
    /// Returns how long to wait before proposing a transaction that was submitted to another node, as a
    /// minimum and a range of random jitter in milliseconds.
    ///
    /// The wait gives the other node two round trips to propose the transaction itself. If that node has
    /// already done so (`is_proposed`), the wait allows six round trips for the block to appear.
    /// `round_trip_ms` is the longest round-trip time to any member.
    pub fn wait_ms(self, round_trip_ms: u64, is_proposed: bool) -> (u64, u64) {
        let round_trip_ms = round_trip_ms.min(Limits::USUAL_TIMEOUT_MS);
        let far_ms = round_trip_ms * if is_proposed { 6 } else { 2 };
        match self {
            Self::AtOnce => (0, 0),
            Self::Soon => (far_ms + 100, 50),
            Self::Late => (far_ms + round_trip_ms + 250, 400),
        }
    }
}

/// An event that the protocol reports to the driver and to operators.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A block is final.
    Certified(Certificate),
    /// A payload that this member proposed will not be decided in its slot, so its transactions return to the
    /// mempool. At the end of an epoch, all of this member's payloads are abandoned without this event.
    Abandoned {
        /// The digest of the abandoned payload.
        digest: B256,
    },
    /// A new view, ballot or Zab epoch has begun.
    LeaderChanged {
        /// The number of the new view, ballot or Zab epoch.
        view: u64,
        /// The member index of the new leader.
        leader: u64,
    },
    /// Changes how long this member waits before it proposes transactions that were submitted to other nodes.
    /// There is no delay until the first such event.
    Pickup(Pickup),
    /// The longest-waiting sender in this member's mempool may be being censored. The node must forward that
    /// sender's next transaction to the leader, whose mempool then prioritises it (GEN-16).
    Urge {
        /// The leader to which the transaction is forwarded.
        leader: MemberIndex,
    },
    /// A member signed two conflicting statements.
    Caught(Evidence),
    /// This member has halted, because its ledger disagrees with a certificate or two decisions conflict.
    /// Either more members are faulty than the committee tolerates, or this machine has computed a wrong
    /// result.
    Diverged {
        /// The epoch and slot at which this member's chain differs from that of the other members.
        position: Position,
        /// The block hash or decision that this member has.
        ours: String,
        /// The conflicting block hash or decision of the other members.
        theirs: String,
        /// The block height at which the disagreement occurred.
        height: Height,
    },
    /// A member has attested another block than this member computed. The event repeats with every copy of
    /// the attestation, so the driver must limit the rate of its warnings.
    Dissent {
        /// The member that signed the attestation.
        member: MemberIndex,
        /// The height of the two blocks.
        height: Height,
        /// The hash of this member's block.
        ours: BlockHash,
        /// The hash in the attestation.
        theirs: BlockHash,
    },
}
