//! A node: the pure parts, and the threads and tasks that run them.
//!
//! ```text
//!              network ──► wire ──► ordering ◄──► execution ◄── RPC
//!                 ▲                    │   ▲           │
//!                 └──── effects ───────┘   └── miner   └──► chain (readers), pool
//! ```
//!
//! `pow` has the parts that only proof of work needs, and `committee` those of all committee protocols. Each has its own
//! `wire`, which turns bytes into checked messages and back. All orderings share the rest:
//!
//! - `ordering`: the thread that owns the replica.
//! - `execution`: the thread that owns the ledger. `history`, `records`: what it and ordering keep on disk.
//! - `door`: where transactions enter the pool. `passing`: fetches from peers' pools what gossip missed.
//!   `submissions`: the thread for clients' transactions. `backlog`: slows them down under overload.
//! - `chain`, `backend`: what readers and the RPC see. `contracts`, `traces`: calls and traces for them.
//! - `repair`: mends a damaged block log before the node starts. `progress`: how far a start is. `space`: waits
//!   while the disk is full.
//! - `guard`: stops the node when a part of it has died. `stop`: how a node ends.

mod backend;
mod backlog;
mod batches;
mod chain;
mod clock;
mod committee;
mod contracts;
mod door;
mod execution;
mod guard;
mod history;
mod metrics;
mod ordering;
mod passing;
mod peers;
mod pow;
mod progress;
mod records;
mod refusals;
mod repair;
mod space;
mod start;
mod status;
mod stop;
mod submissions;
mod traces;
mod views;

pub use committee::{
    BalancesError, CertifiedBalances, MemberMemory, OpaqueMember, StoredChain, StoredChainError,
    begin_member, certified_balances, check_payload, footprint_of, has_lied, is_lying, member_memory,
    ordered_log, payload_of, payload_room, proposal_of, void_votes,
};
pub use history::SharedBlocks;
pub use ordering::RecordJournal;
pub use records::{DiskRecords, RecordsError};
pub(crate) use space::{is_full, wait_for_room};
pub use start::{Node, NodeError, Starting};
pub use stop::Reason;
