//! A node that a committee orders: what runs [`synod_consensus::agreement`].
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
//!   thread.
//! - `execution`: turns decided payloads into blocks, and waiting transactions into payloads (`payload`).
//!   `footprint`: the accounts that a payload touches.
//! - `epoch`: the current committee, shared by all of these. `begin`: how an epoch begins. `memory`: a
//!   member's journal of its promises.
//! - `evidence`: proof of members' faults, on disk. `spreading`: asks peers for theirs.
//! - `liar`: a member of a test network that lies.
//! - `opaque`: a member that orders bytes and executes nothing, to measure the ordering alone.
//! - `reads`: reads that see everything that was final before them. `readiness`: whether the members can change the
//!   ordering.
//! - `stored`: reads the blocks and certificates in a node's folder, also while the node runs.
//! - `certificates`: the proofs that blocks are final. `fetch`: fetches blocks from peers, and serves them.
//! - `snapshots`: makes snapshots of the state. `take`: takes them from peers. `proof`: proves that a
//!   snapshot's block is final.

mod balances;
mod begin;
mod certificates;
mod checked;
mod contacts;
mod epoch;
mod evidence;
mod execution;
mod fetch;
#[cfg(test)]
mod fixture;
mod footprint;
mod liar;
mod members;
mod memory;
mod opaque;
mod outlet;
mod payload;
mod proof;
mod readiness;
mod reads;
mod side;
mod snapshots;
mod spreading;
mod start;
mod stored;
mod take;
mod wire;

pub use balances::{BalancesError, CertifiedBalances, certified_balances};
pub use footprint::footprint_of;
pub use liar::{has_lied, is_lying, void_votes};
pub use memory::{MemberMemory, begin_member, member_memory};
pub use opaque::{OpaqueMember, ordered_log};
pub use payload::{check_payload, payload_of, payload_room, proposal_of};
pub(super) use side::CommitteeSide;
pub(super) use start::{of, start};
pub use stored::{StoredChain, StoredChainError};
pub(super) use wire::waiting_message;
