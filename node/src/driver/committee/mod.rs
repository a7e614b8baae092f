//! A node that a committee orders: what runs [`synod_consensus_core::agreement`].
//!
//! ```text
//!   network ──► wire ──► ordering ◄──► execution ──► certificates
//!      ▲          │          │             ▲
//!      └── outlet ◄──────────┘             └── fetch (blocks up to a certificate, from peers)
//! ```
//!
//! - `members`: which peer is which member, by a signature over the network, the epoch and the peer.
//! - `contacts`: where members are reached and whom they reach, signed by themselves.
//! - `wire`: turns bytes into checked messages, and back. Signatures are checked here, off the ordering
//!   thread. `outlet`: carries out ordering's effects.
//! - `execution`: turns decided payloads into blocks, and waiting transactions into payloads (`payload`).
//!   `checked`: payloads that were decoded lately. `footprint`: the accounts that a payload touches.
//! - `survey`: measures links and disks for the timeout.
//! - `epoch`: the current committee, shared by all of these. `begin`: how an epoch begins. `vote_journal`: a
//!   member's promises, on disk.
//! - `evidence`: proof of members' faults, on disk. `evidence_sync`: asks peers for theirs.
//! - `reads`: reads that see everything that was final before them. `readiness`: whether the members can change the
//!   ordering.
//! - `allowlist`: whom a closed network admits. `outlook`: what a change of the rules would meet at this node.
//! - `keys`: this node's validator key, and the next one. `membership`: asks peers who may vote. `seat`: whether this
//!   node may.
//! - `certificates`: the proofs that blocks are final. `fetch`: fetches blocks from peers, and serves them.
//! - `old_certificates`: those in shelved segments. `epoch_ends`: keeps those that end an epoch, and gets lost ones back.
//! - `past`: the committee's part in snapshots and pruning. `snapshot_sync`: fetches a snapshot from peers.
//!   `proof`: proves that a
//!   snapshot's block is final.
//! - `side`: answers the RPC's questions about the committee. `start`: starts all of these.

pub(super) mod allowlist;
mod begin;
pub(super) mod certificates;
mod checked;
pub(super) mod contacts;
pub(super) mod epoch;
pub(super) mod epoch_ends;
pub(super) mod evidence;
mod evidence_sync;
mod execution;
pub(super) mod fetch;
#[cfg(test)]
pub(super) mod fixture;
mod footprint;
pub(super) mod keys;
pub(super) mod members;
mod membership;
pub(super) mod old_certificates;
pub(super) mod outlet;
pub(super) mod outlook;
pub(super) mod past;
mod payload;
pub(super) mod proof;
mod readiness;
mod reads;
pub(super) mod seat;
mod side;
mod snapshot_sync;
mod start;
mod survey;
pub(super) mod vote_journal;
pub(super) mod wire;

pub use footprint::footprint_of;
pub use payload::{check_payload, payload_of, payload_room, proposal_of};
pub(super) use side::CommitteeSide;
pub(super) use start::{first_committee, inherited, open_certificates, start};
pub(super) use wire::waiting_message;
