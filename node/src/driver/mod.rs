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
//! | [`future_blocks`] | sets aside a stopped node's blocks from the future |
//! | [`start`] | starts and stops a node; its documentation lists every thread and task |
//! | [`answers`], [`maintenance`] | the RPC backend; snapshots, pruning and repair |
//! | [`pow`], [`committee`] | the parts specific to proof of work and to committees |
//! | [`intake`], [`execution`], [`shared`] | mempool admission; the thread that owns the ledger; shared handles |
//! | [`storage`], [`chain`] | the logs on disk; read access to the chain |
//! | [`error`], [`stop`], [`supervisor`], [`stall`], [`clock`], [`peers`], [`peer_clock`], [`ordering`], [`views`] | startup errors; shutdown; dead and stalled threads; the consensus thread; conversions to RPC types |

mod abandoned;
mod answers;
pub(crate) mod chain;
pub(crate) mod check_ahead;
pub(crate) mod clock;
pub(crate) mod committee;
pub(crate) mod error;
mod execution;
mod future_blocks;
#[cfg(test)]
mod golden;
pub(crate) mod intake;
pub(crate) mod maintenance;
pub(crate) mod ordering;
mod peer_clock;
pub(crate) mod peers;
mod pow;
mod recent;
mod shared;
mod stall;
pub(crate) mod start;
pub(crate) mod stop;
pub(crate) mod storage;
mod supervisor;
mod tip_log;
mod views;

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
pub use self::ordering::RecordJournal;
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
