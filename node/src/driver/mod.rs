//! A node: the pure parts, and the threads and tasks that run them.
//!
//! ```text
//!   peers ──► wire ──► ordering ◄──► execution ──► chain ──► answers ◄──► clients
//!              │          ▲              ▲                      │
//!              │   demand │              │ transactions         │ submissions
//!              │          └─── intake ───┘                      │
//!              │                 ▲                              │
//!              └─── gossip ──────┴──────────────────────────────┘
//! ```
//!
//! | folder | job |
//! |---|---|
//! | [`start`] | starts and stops a node. Its page lists every thread and task |
//! | [`intake`] | takes transactions from clients and peers into the pool |
//! | [`pow`], [`committee`] | what only proof of work needs, and what only committees need |
//! | [`storage`] | the block log and ordering's journal on disk, their repair, and a full disk |
//! | [`answers`] | the RPC's backend, and the metrics |
//! | [`inspect`] | reads a node's folder without starting the node |
//! | [`bench`](mod@bench) | a member that orders bytes and executes nothing |
//! | [`liar`] | a member of a test network that lies |
//!
//! All orderings share the files beside this one:
//!
//! - [`ordering`]: the thread that owns the replica. [`execution`]: the thread that owns the ledger.
//! - [`chain`]: the chain as readers see it. [`peers`]: the peers' numbers and heights. [`clock`]: the clocks.
//! - [`guard`]: stops the node when a part of it has died. [`stop`]: how a node ends.

mod answers;
mod archive;
mod bench;
mod chain;
mod clock;
mod committee;
mod execution;
mod guard;
mod inspect;
mod intake;
mod liar;
mod ordering;
mod peers;
mod pow;
mod recent;
mod start;
mod stop;
mod storage;
mod tip_log;

pub(crate) use answers::trial_limits;
pub use archive::{
    ArchiveCheck, ArchiveError, Exported, Imported, Reached, Selection, archive_network, check_archive,
    export_chain, import_chain,
};
#[allow(deprecated)]
pub use bench::OpaqueMember;
#[doc(hidden)]
pub use bench::growth;
pub use bench::{BenchMember, ordered_log};
pub use committee::evidence::divergence;
#[allow(deprecated)]
pub use committee::seat::commands::begin_member;
pub use committee::seat::commands::{MemberMemory, begin_seat, member_memory};
#[doc(hidden)]
pub use committee::seat::commands::{RejoinError, begin_seat_in, has_votes, note_next_key, prepare_rejoin};
pub use committee::{check_payload, footprint_of, payload_of, payload_room, proposal_of};
pub use inspect::{
    BalancesError, CertifiedBalances, Damage, FolderCheck, StoredChain, StoredChainError, certified_balances,
    check_folder,
};
#[doc(hidden)]
pub use inspect::{CertifiedState, certified_state};
pub use liar::{has_lied, is_lying, void_votes};
pub use ordering::RecordJournal;
pub use start::{Node, NodeError, Starting};
pub use stop::Reason;
pub use storage::history::SharedBlocks;
pub use storage::records::{DiskRecords, RecordsError};
pub(crate) use storage::space::{free as free_bytes, is_full, wait_for_room};
