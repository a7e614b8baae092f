//! The interface between a committee's ordering and its driver. It is the same for all orderings.
//!
//! A driver carries out [`Effect::Append`](crate::Effect::Append) by building the payload's block. An empty
//! body gives an empty block with its parent's time. The driver answers
//! [`Input::Executed`](crate::Input::Executed) once the block is durable in the block log. It numbers peers
//! by member index, and reports connected members with [`Input::Connected`](crate::Input::Connected). It
//! reports the pool's demand with [`Input::Demand`](crate::Input::Demand): `oldest_since` belongs to the
//! oldest transaction that a block could already contain, and `bytes` counts the waiting transactions that
//! are in no open proposal of this node. It reports links and disks with [`Outcome::Measured`].

use std::fmt::Debug;

use alloy_primitives::B256;
use serde::{Deserialize, Serialize};
use synod_types::committee::FaultModel;
use synod_types::{BlockHash, Height, Position, Slot};

use super::rules::Rules;
use super::{
    Attestation, Certificate, Common, Config, Evidence, Fault, Footprint, Limits, Measurements, MemberIndex,
    Payload,
};
use crate::protocol::Protocol;

/// A committee's ordering, as the node, the simulator, the state explorer and the tests use it.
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
    /// The fault model: members only crash, or they may also lie.
    const MODEL: FaultModel;

    /// Adapts the limits to the ordering and the committee.
    fn configure(config: Config) -> Self::Config;

    /// The part of this member that is the same under every ordering.
    fn common(&self) -> &Common;

    /// The number of slots with state in memory (A7).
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

/// The messages that every ordering has. Each ordering's own enum has variants for them, at its own indexes.
/// These must not change, because old and new binaries must understand each other.
pub trait CommitteeMessage: Sized {
    /// Asks for a body.
    fn ask_body(digest: B256) -> Self;
    /// A body.
    fn body(body: Payload) -> Self;
    /// A block is durable at the sender.
    fn attestation(attestation: Attestation) -> Self;
    /// A certificate, for a member that lags behind it.
    fn certified(certificate: Certificate) -> Self;
    /// The certificate, if the message is one.
    fn as_certified(&self) -> Option<&Certificate>;
    /// The attestation, if the message is one.
    fn as_attestation(&self) -> Option<&Attestation>;
    /// The last slot that is durable at the sender, if the message reports it.
    fn executed(&self) -> Option<Slot>;
    /// The message's payload, if it carries one.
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
                if let Self::Standing(standing) = self { Some(standing.executed) } else { None }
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

/// How far a member is. Members that are ahead answer with the decisions or the certificate that it lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// The last block that is durable there.
    pub executed: Slot,
    /// The highest certificate that it knows.
    pub certified: Slot,
}

/// The check that a payload must pass before a member votes for it. The driver's side implements it. The
/// result depends only on the payload, so it is equal at all members: the payload decodes, its signatures are
/// valid, and its size and gas fit into a block. [`Protocol::check`] calls it, outside the ordering thread.
pub trait Validity: Debug + Send + Sync {
    /// Checks a payload.
    ///
    /// # Errors
    /// The reason why no member may vote for it.
    fn check(&self, payload: &Payload) -> Result<(), String>;

    /// The accounts that a payload touches, computed from the payload alone. An ordering that orders only
    /// conflicting payloads needs them. Extra accounts cost it time. Missing ones never break agreement.
    fn footprint(&self, _payload: &Payload) -> Footprint {
        Footprint::everywhere()
    }
}

/// The block log's content at a start. Slots are those of the epoch that the protocol is started for.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct History {
    /// The last slot whose block is durable; 0 for the block that the epoch starts from.
    pub executed: Slot,
    /// That block.
    pub block_hash: BlockHash,
    /// The newest stored certificate of this epoch.
    pub certificate: Option<Certificate>,
    /// The blocks of the slots above that certificate, in order. The member attests them again.
    pub uncertified: Vec<BlockHash>,
    /// The last executed block is the last of the epoch.
    pub has_ended: bool,
}

/// Work for the driver.
#[derive(Debug, Clone, PartialEq)]
pub enum Job {
    /// Take a payload out of the pool, within these limits, and answer [`Outcome::Assembled`].
    Assemble {
        /// The most bytes.
        max_bytes: usize,
        /// The most transactions.
        max_transactions: usize,
    },
    /// Catch up with a certificate: get the missing blocks from peers (or a snapshot), check that they lead
    /// to the certificate, append them, and answer [`Outcome::Installed`]. The job begins after all earlier
    /// appends.
    Fetch {
        /// The certificate to reach.
        certificate: Certificate,
    },
    /// Make a payload with the present time and no transactions, and answer [`Outcome::Assembled`].
    Heartbeat,
}

/// The result of a job, or a report of the ledger.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The pool's payload, or `None` when nothing waits.
    Assembled(Option<Payload>),
    /// The block log is durable up to this block. It is below the goal if no peer had the rest.
    Installed {
        /// The last block's position.
        position: Position,
        /// The last block's hash.
        block_hash: BlockHash,
    },
    /// The block at this position is the epoch's last. This outcome comes before the block's `Executed`.
    /// Later appends are void.
    Ended {
        /// Its position.
        position: Position,
    },
    /// The driver's latest measurements. Without any, the timeout stays near its floor.
    Measured(Measurements),
}

/// When a member proposes the transactions of other nodes' clients, under an ordering in which all members
/// propose. It always proposes those of its own clients at once. If two members propose the same transaction
/// at the same time, their payloads collide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Pickup {
    /// At once, because no other member proposes.
    #[default]
    AtOnce,
    /// After a short delay, in which the leader waits before it takes over the transactions of members that
    /// are down.
    Soon,
    /// After a longer, random delay, in case both the client's node and the leader are down.
    Late,
}

impl Pickup {
    /// The shortest wait, and the range of a random addition, in milliseconds. `round_trip_ms` is the longest round
    /// trip to a member. The client's own member needs some of them to propose a transaction, and more of them from
    /// there (`is_proposed`) to its block.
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

/// Events for the driver and for operators.
#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A block is final.
    Certified(Certificate),
    /// This member's payload will not be decided in its slot, so its transactions return to the pool. The end
    /// of an epoch gives up all of this member's payloads without this event.
    Abandoned {
        /// The payload.
        digest: B256,
    },
    /// A view, ballot or leadership began.
    LeaderChanged {
        /// Its number.
        view: u64,
        /// Its leader.
        leader: u64,
    },
    /// When this member proposes the transactions of other nodes' clients from now on. Before the first such
    /// event, it does so at once.
    Pickup(Pickup),
    /// The first sender in this member's line has waited for a while. The driver sends that sender's next transaction to
    /// the leader, whose pool then serves it first (GEN-16).
    Urge {
        /// The leader.
        leader: MemberIndex,
    },
    /// A member contradicted itself.
    Caught(Evidence),
    /// This member halted, because its ledger and a certificate, or two decisions, disagree. Either more
    /// members fail than the committee tolerates, or this machine computes wrongly.
    Diverged {
        /// The position of the disagreement.
        position: Position,
        /// This member's value.
        ours: String,
        /// The other members' value.
        theirs: String,
        /// The block height of that position.
        height: Height,
    },
}
