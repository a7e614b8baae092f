//! The ledger stores accounts and their history. It turns the payloads decided by the ordering (consensus
//! protocol) into durable blocks with a state root.
//!
//! - [`chain`] defines [`Ledger`], which appends, rewinds, builds and commits blocks. [`open`] starts it.
//! - [`reader`] defines [`Reader`], through which other threads read blocks, receipts and the state at any
//!   retained height. [`movements`] provides account histories.
//! - [`verify`] ensures that each signature is verified only once.
//! - [`execution`] executes a block as a pure function of its parent and payload.
//! - `epochs` looks up the chain's committees.
//! - [`state`] holds the accounts at the tip and at each recent block, and shares them with readers.
//! - [`call`] runs read-only calls and traces at a given block, and [`trial`] runs calls as if they were in
//!   the next block. [`overrides`] alters the state that a call sees, and [`simulation`] simulates whole
//!   blocks of calls.
//! - [`logs`] searches contract events over a range of blocks.
//! - [`trie`] implements the state tree, and [`prove`] provides proofs that can be verified offline.
//! - [`log`] is the block log, which is the source of truth, and [`disk`] provides real and simulated disks.
//!   [`history`] is the ledger's interface to the log.
//! - [`snapshot`] splits a whole state into verifiable chunks, for nodes that join later.
//! - `index` and `store` keep the accounts in sled and historical data in tables. Both are derived from the
//!   log.
//! - [`mod@bench`] contains benchmarks, [`testing`] builds chains for tests, and [`hostile`] supports
//!   hostile-input tests.

pub mod bench;
mod beside;
pub mod call;
pub mod chain;
mod compact;
#[cfg(feature = "mutants")]
pub mod drills;
mod epochs;
pub mod execution;
pub mod history;
mod index;
pub mod logs;
pub mod movements;
pub mod open;
mod open_report;
mod options;
pub mod overrides;
pub mod prove;
pub mod reader;
mod rebuild;
mod recent;
mod replay;
pub mod simulation;
pub mod snapshot;
pub mod state;
mod store;
pub mod testing;
pub mod trial;
pub mod trie;
pub mod verify;
mod window;

pub use call::{At, Bounds, CallError, Watched};
pub use chain::{AppendError, Built, Extended, Ledger, Refused, RewindError, Rewound};
pub use epochs::EpochEnd;
pub use history::{BlockHistory, HistoryError, LoggedHistory, MemoryHistory};
#[doc(hidden)]
pub use index::check::{check_accounts, check_tables, indexed_height};
pub use index::home::SimulatedIndex;
pub use open::{Floor, IndexFound, OpenError, OpenReport, Options, Progress};
pub use prove::AccountProof;
pub use reader::{HistoryEntry, Located, NoState, Reader};
pub use recent::{Executed, Included};
pub use store::{Alarm, StoreError};
pub use synod_hostile as hostile;
pub use synod_log as log;
pub use synod_log::disk;
pub use verify::{AlreadyVerified, Door, VerifiedCache};
