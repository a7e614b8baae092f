//! Runs a network of many nodes on one machine: makes its genesis, keys, ports and folders, starts and stops its
//! processes, and tests it with load, kills and partitions.
//!
//! - [`plan`]: plans a network before anything is written.
//! - [`ports`]: finds free ports, and new ones for those that other programs have taken since.
//! - [`folder`]: the network's files, such as `endpoints.json`.
//! - [`process`]: one node as a process, which `holder` finds.
//! - [`network`]: the commands of `synod testnet`, with `time`.
//! - [`listen`]: serves clients beyond loopback.
//! - [`proxy`]: the process that breaks links and nodes on purpose.
//! - [`snapshots`]: saves and restores whole networks, with `copying` and `exchange`.
//! - [`accounts`]: the accounts that every test network funds.
//! - [`simulation`]: whole nodes in the simulator, on simulated disks.
//! - [`client`], [`load`], [`soak`]: transfers over RPC, kills under load, and checks that nothing is lost.

pub mod client;
mod copying;
pub mod error;
mod exchange;
pub mod folder;
mod holder;
pub mod listen;
pub mod load;
pub mod network;
pub mod plan;
pub mod ports;
pub mod process;
pub mod proxy;
pub mod simulation;
pub mod snapshots;
pub mod soak;
mod time;
pub use synod_types::test_accounts as accounts;
