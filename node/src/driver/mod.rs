//! The node's driver, which connects the deterministic components to threads, disks and the network.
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
//! The modules form layers, listed here from the top. A module imports only from its own layer and lower
//! layers, and there are no import cycles.
//!
//! | layer | job |
//! |---|---|
//! | [`inspect`], [`archive`], [`future_blocks`], [`rival`], [`bench`](mod@bench) | offline tools for a data directory; benchmarks |
//! | [`start`] | starts and stops a node; its documentation lists every thread and task |
//! | [`answers`], [`maintenance`], [`liar`] | the RPC backend; snapshots, pruning and repair; Byzantine test members |
//! | [`pow`], [`committee`] | the parts specific to proof of work and to committees |
//! | [`intake`], [`execution`], [`shared`] | mempool admission; the thread that owns the ledger; shared handles |
//! | [`storage`], [`chain`] | the logs on disk; read access to the chain |
//! | [`error`], [`stop`], [`supervisor`], [`stall`], [`clock`], [`peers`], [`peer_clock`], [`ordering`], [`views`] | startup errors; shutdown; dead and stalled threads; the consensus thread; conversions to RPC types |

mod abandoned;
mod answers;
mod archive;
mod bench;
mod chain;
mod check_ahead;
mod clock;
mod committee;
mod error;
mod execution;
mod future_blocks;
#[cfg(test)]
mod golden;
mod inspect;
mod intake;
mod liar;
mod maintenance;
mod ordering;
mod peer_clock;
mod peers;
mod pow;
mod recent;
mod rival;
mod shared;
mod stall;
mod start;
mod stop;
mod storage;
mod supervisor;
mod tip_log;
mod views;

pub use self::archive::{
    ArchiveCheck, Exported, Imported, Reached, Selection, archive_network, check_archive, export_chain,
    import_chain,
};
pub use self::bench::growth;
pub use self::bench::{BenchMember, ordered_log};
pub use self::committee::proofs::evidence::divergence;
pub use self::committee::seat::commands::{MemberMemory, begin_seat, member_memory};
pub use self::committee::seat::commands::{
    RejoinError, create_journal_for_new_key, has_vote_journal, journal_fits_genesis, note_next_key,
    prepare_rejoin,
};
pub use self::committee::seat::copies::identity::{
    DirectoryIdentity, confirm_journal_identity, forget_journal_identity, unconfirmed_journal_identity,
};
pub use self::committee::seat::quarantine::{has_lied, is_lying, void_votes};
pub use self::committee::{check_payload, footprint_of, payload_of, payload_room, proposal_of};
pub use self::error::panic_message;
pub use self::error::{NodeError, RecordsError};
pub use self::future_blocks::{FutureBlocks, SetAsideError};
pub use self::inspect::{
    BalancesError, CertifiedBalances, Damage, FolderCheck, StoredChain, StoredChainError, certified_balances,
    check_folder,
};
pub use self::inspect::{CertifiedState, certified_state};
pub use self::ordering::RecordJournal;
pub use self::rival::RivalBranch;
pub(crate) use self::start::waiting::wait_for_capacity;
pub use self::start::{Node, Starting};
pub use self::stop::Reason;
pub use self::storage::archive_file::ArchiveError;
pub use self::storage::block_log::SharedBlocks;
pub use self::storage::records::DiskRecords;
pub(crate) use self::storage::space::is_full;

/// The private decoders and encoders that the fuzz targets in `testnet/fuzz` use.
pub mod fuzzing {
    pub use crate::driver::committee::fuzzing::*;
    pub use crate::driver::intake::fuzzing::*;
    pub use crate::driver::storage::archive_file::{
        BLOCK as ARCHIVE_BLOCK, CERTIFICATE as ARCHIVE_CERTIFICATE, encode_entry as archive_entry,
        encode_header as archive_header,
    };
}
