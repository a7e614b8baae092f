//! The ledger stores accounts and their history. It turns the payloads decided by the ordering (consensus
//! protocol) into durable blocks with a state root.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! - [`chain`] defines [`Ledger`], which appends, rewinds, builds and commits blocks. [`open`] starts it.
//! - [`reader`] defines [`Reader`], through which other threads read blocks, receipts and the state at any
//!   retained height. [`account_history`] provides account histories, and `block_cache` keeps the blocks that
//!   requests have decoded.
//! - [`verify`] ensures that each signature is verified only once.
//! - [`execution`] executes a block as a pure function of its parent and payload.
//! - `epochs` looks up the chain's committees.
//! - [`state`] holds the accounts at the tip and at each recent block, and shares them with readers.
//! - [`call_at_block`] runs read-only calls and traces at a given block, and [`call_in_next_block`] runs calls as if they were in
//!   the next block. [`overrides`] alters the state that a call sees, and [`simulated_blocks`] simulates whole
//!   blocks of calls. `vm_pool` keeps their VMs between requests.
//! - [`logs`] searches contract events over a range of blocks.
//! - [`used_nonces`] finds the transactions that have used an account's nonces.
//! - [`trie`] implements the state tree, and [`prove`] provides proofs that can be verified offline.
//! - `prefetch` loads the state of upcoming blocks on worker threads ([`Prefetcher`]), and `tree` shares the
//!   state tree with these threads.
//! - [`synod_log`] is the block log, which is the source of truth, and [`synod_log::disk`] provides real and simulated disks.
//!   [`block_log`] is the ledger's interface to the log.
//! - [`snapshot`] splits a whole state into verifiable chunks, for nodes that join later.
//! - `index` and `store` keep the accounts in sled and historical data in tables. Both are derived from the
//!   log.
//! - [`mod@bench`] contains benchmarks, and [`testing`] builds chains for tests.

pub mod account_history;
pub mod bench;
mod block_cache;
pub mod block_log;
pub mod call_at_block;
pub mod call_in_next_block;
pub mod chain;
mod compact;
#[cfg(feature = "mutants")]
pub mod drills;
mod epochs;
pub mod execution;
mod index;
pub mod logs;
mod memory_use;
pub mod open;
mod open_report;
mod options;
pub mod overrides;
mod parallel;
mod pending_work;
mod prefetch;
pub mod prove;
pub mod reader;
mod rebuild;
mod recent;
mod replay;
pub mod simulated_blocks;
pub mod snapshot;
pub mod state;
mod store;
pub mod testing;
mod tree;
mod tree_rebuild;
pub mod trie;
pub mod used_nonces;
pub mod verify;
mod vm_pool;
mod window;

pub use block_cache::SharedReceipts;
pub use block_log::{BlockHistory, HistoryError, LoggedHistory, MemoryHistory};
pub use call_at_block::{At, Bounds, CallError, Watched};
pub use chain::{AppendError, Built, Extended, Ledger, Refused, RewindError, Rewound};
pub use epochs::EpochEnd;
pub use index::check::{check_accounts, check_tables, indexed_height, stored_account};
pub use index::home::SimulatedIndex;
pub use open::{Floor, IndexFound, OpenError, OpenReport, Options, Progress};
pub use options::DiscardNotice;
pub use prefetch::Prefetcher;
pub use prove::AccountProof;
pub use reader::{HistoryEntry, Located, NoState, Reader};
pub use recent::{Executed, Included};
pub use store::{Alarm, StoreError};
pub use verify::{AlreadyVerified, VerifiedCache};
