//! The parts that all orderings by a committee share: members, quorums, epochs, attestations, certificates.
//!
//! A committee decides payloads, slot by slot. The ledger turns each payload into a block, which depends only
//! on the parent and the payload. Once the block is durable at a member, the member signs an [`Attestation`].
//! A quorum of attestations is a [`Certificate`], which anyone can check offline. "Final" means certified.
//! Under PBFT, the attestation is also the CHECKPOINT message.
//!
//! Everything that a member signs is `tag ‖ genesis ‖ epoch ‖ content` (CRY-4). So a signature is valid only
//! for one network, one epoch and one kind of statement. The epoch's record also fixes every member's
//! incarnation.
//!
//! All orderings have the same driver. [`CommitteeProtocol`] defines the jobs, outcomes and events between
//! the two.

pub(crate) mod attestations;
pub(crate) mod bodies;
pub mod certificate;
pub mod common;
pub mod config;
#[cfg(test)]
mod delays;
pub(crate) mod delivery;
pub mod fault;
pub mod footprint;
pub(crate) mod in_flight;
pub mod interface;
pub mod members;
pub mod payload;
pub(crate) mod progress;
pub(crate) mod proposing;
pub mod reads;
pub(crate) mod repeats;
pub(crate) mod rules;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
pub mod succession;
pub mod timeout;
pub(crate) mod watch;

#[allow(deprecated)]
pub use crate::deprecated::committee::{attestation, evidence, pace, pace::Surroundings, signatures};
pub use certificate::{Attestation, Attested, Certificate, CertificateError, Signatures};
pub use common::Common;
pub use config::{Config, Limits};
pub use fault::{Evidence, Fault, SignedStatement};
pub use footprint::Footprint;
pub(crate) use interface::committee_message;
pub use interface::{
    CommitteeMessage, CommitteeProtocol, Event, History, Job, Outcome, Pickup, Standing, Validity,
};
pub use members::{Committee, MemberIndex, Signer};
pub use payload::{Payload, PayloadError};
pub use reads::{ReadRound, Stand};
pub use succession::{Succession, SuccessionError};
pub use synod_types::committee::{EpochRecord, FaultModel, Member, QuorumError, Quorums, RecordError};
pub use timeout::{Measurements, Reach};

#[cfg(test)]
mod last_block;
#[cfg(test)]
mod tests;
