//! Contains the parts that all committee-based protocols share: members, quorums, epochs, attestations and
//! certificates.
//!
//! A committee (validator set) decides one payload per slot. The ledger turns each payload into a block,
//! which depends only on the parent block and the payload. Once a member has stored the block durably, it
//! signs an [`Attestation`]. A quorum of attestations forms a [`Certificate`], which anyone can verify
//! offline. A block is *final* once it is certified. Under PBFT, the attestation also serves as the
//! CHECKPOINT message.
//!
//! Every signed statement has the form `tag ‖ genesis ‖ epoch ‖ content` (CRY-4). A signature is therefore
//! valid only for one network, one epoch and one kind of statement. The epoch's record also fixes every
//! member's incarnation.
//!
//! All protocols use the same driver. [`CommitteeProtocol`] defines the jobs, outcomes and events that a
//! protocol and the driver exchange.

pub(crate) mod attestations;
pub(crate) mod bodies;
pub(crate) mod censorship;
pub mod certificate;
pub mod common;
pub mod config;
pub(crate) mod delivery;
mod dissent;
pub mod fault;
pub mod footprint;
pub mod given;
pub(crate) mod in_flight;
pub mod interface;
pub mod members;
#[cfg(test)]
mod message_delay_tests;
pub mod payload;
pub(crate) mod progress;
pub(crate) mod proposing;
pub mod reads;
pub(crate) mod retransmission;
pub(crate) mod rules;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
pub mod succession;
pub mod timeout;
pub mod timestamps;

pub use certificate::{Attestation, Attested, Certificate, CertificateError, Signatures};
pub use common::Common;
pub use config::{Config, Limits};
pub use fault::{Evidence, Fault, SignedStatement};
pub use footprint::Footprint;
pub(crate) use interface::committee_message;
pub use interface::{
    CommitteeMessage, CommitteeProtocol, Event, History, Job, Outcome, Pickup, SyncStatus, Validity,
};
pub use members::{Committee, MemberIndex, Signer};
pub use payload::{InvalidPayload, Payload, PayloadError};
pub use reads::{ReadRound, Stand};
pub use succession::{Succession, SuccessionError};
pub use synod_types::committee::{EpochRecord, FaultModel, Member, QuorumError, Quorums, RecordError};
pub use timeout::{Measurements, Reach};

#[cfg(test)]
mod last_block_tests;
#[cfg(test)]
mod tests;
