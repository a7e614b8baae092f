//! Runs [`synod_consensus_core::agreement`] on a node whose network has a committee.
//!
//! ```text
//!   network ──► wire ──► ordering ◄──► execution ──► certificates
//!      ▲          │          │             ▲
//!      └── outlet ◄──────────┘             └── fetch (blocks up to a certificate, from peers)
//! ```
//!
//! - [`begin`] starts an epoch, and [`epoch`] shares the current committee between threads.
//! - [`members`] maps peers to members, and [`contacts`] distributes the members' addresses.
//! - [`wire`] sends and verifies messages, and [`input_queue`] passes them to consensus.
//! - [`payload`] encodes and validates payloads, and [`execution`] turns them into blocks.
//! - [`seat`] manages this node's keys and vote journal, and [`queries`] queries peers about who may vote.
//! - [`copy_wait`] asks the other members to confirm a copied vote journal.
//! - [`proofs`] stores certificates and evidence.
//! - [`catch_up`] fetches and serves blocks and snapshots.
//! - [`changes`] supports changes of the members, the protocol and the rules.
//! - [`roll_call`] finds out which other members are able to vote right now.
//! - [`behind`] decides whether this node is behind the chain.
//! - [`lag`] finds the members that stay behind the chain, and [`clocks`] reads their clocks.
//! - [`byzantine`] starts the consensus thread of a Byzantine test member.
//! - [`reads`] implements linearisable reads, and [`rpc_backend`] handles the other committee-related RPC requests.

pub(super) mod begin;
pub(super) mod behind;
pub(super) mod byzantine;
pub(crate) mod catch_up;
pub(crate) mod changes;
pub(super) mod clocks;
pub(crate) mod contacts;
pub(super) mod copy_wait;
pub(crate) mod epoch;
pub(crate) mod execution;
#[cfg(test)]
pub(crate) mod fixture;
pub(super) mod fuzzing;
#[cfg(test)]
mod golden;
mod input_queue;
pub(super) mod lag;
mod members;
pub(super) mod payload;
pub(crate) mod proofs;
mod queries;
pub(super) mod reads;
pub(super) mod roll_call;
pub(super) mod rpc_backend;
pub(crate) mod seat;
pub(crate) mod wire;

pub use self::payload::footprint::footprint_of;
pub use self::payload::{check_payload, payload_of, payload_room, proposal_of};
pub(super) use self::rpc_backend::CommitteeBackend;
