//! A node that a committee orders: what runs [`synod_consensus_core::agreement`].
//!
//! ```text
//!   network ──► wire ──► ordering ◄──► execution ──► certificates
//!      ▲          │          │             ▲
//!      └── outlet ◄──────────┘             └── fetch (blocks up to a certificate, from peers)
//! ```
//!
//! - [`begin`]: how an epoch begins. [`epoch`]: the current committee, which all threads share.
//! - [`members`]: which peer is which member. [`contacts`]: where members are reached.
//! - [`wire`]: messages and their checks. [`payload`]: their content. [`execution`]: turns payloads into blocks.
//! - [`seat`]: this node's keys and votes. [`questions`]: asks peers who may vote.
//! - [`proofs`]: certificates and evidence.
//! - [`catch_up`]: fetches blocks and snapshots, and serves them.
//! - [`changes`]: what a change of members, ordering or rules needs.
//! - [`reads`]: reads that see everything that was final before them. [`side`]: answers the RPC's other questions.

pub(super) mod begin;
pub(super) mod catch_up;
pub(super) mod changes;
pub(super) mod contacts;
pub(super) mod epoch;
pub(super) mod execution;
#[cfg(test)]
pub(super) mod fixture;
mod members;
pub(super) mod payload;
pub(super) mod proofs;
mod questions;
pub(super) mod reads;
pub(super) mod seat;
pub(super) mod side;
pub(super) mod wire;

pub use self::payload::footprint::footprint_of;
pub use self::payload::{check_payload, payload_of, payload_room, proposal_of};
pub(super) use self::side::CommitteeSide;
