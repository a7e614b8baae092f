//! The ledger: accounts and their history. It turns the payloads that an ordering decided into durable blocks
//! with a state root.
//!
//! - [`chain`]: [`Ledger`], which owns everything: append, rewind, build, commit, prove. [`open`] starts it.
//! - [`reader`]: [`Reader`], the ledger as other threads read it: blocks, receipts, the state at every kept
//!   height. [`movements`]: an account's whole history.
//! - [`verify`]: checks each signature once.
//! - [`execution`]: executes a block, as a pure function of parent and payload.
//! - `epochs`: the committees of a chain.
//! - [`state`]: the accounts at the tip and at each recent block, shared with readers.
//! - [`call`]: calls and traces on the state of a block. [`trial`]: calls as the next block would run
//!   them. [`overrides`]: what they see differently from the chain. [`simulation`]: blocks of such calls.
//! - [`logs`]: contracts' events over a range of blocks.
//! - [`trie`]: the state tree and its root. [`prove`]: proofs that can be checked offline.
//! - [`log`] and [`disk`]: the block log, which is the source of truth, over real and simulated disks.
//!   [`history`]: the block log as the ledger uses it.
//! - [`snapshot`]: a whole state in proven parts, for nodes that join late.
//! - `index` and `store`: the accounts in sled, and tables of the past. Both derive from the log.
//! - [`mod@bench`]: measurements. [`testing`]: chains for tests and benches. [`hostile`]: measures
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
