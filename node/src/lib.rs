//! A node: what runs the pure parts (consensus, VM, ledger) as a process.
//!
//! - [`attack`]: how a member of a test network can be made to lie.
//! - [`config`], [`home`], [`identity`], [`keyfile`], [`logging`]: a node's settings, folder, keys and log.
//! - [`driver`]: the threads that own ordering and the ledger, and everything around them.
//! - [`network`]: libp2p, behind types of our own. [`mempool`]: transactions that wait for a block.
//!   [`miner`]: the CPU miner.
//! - [`rpc`], [`getwork`], [`web`]: the interfaces for clients, outside miners, scripts and monitors.
//! - `serving`: what these listeners share. `port_mapping`: opens the peer port on a home router.
//! - [`diagnosis`]: what is wrong with a node, and the command that helps. [`faults`]: what a test network
//!   breaks on purpose. `test_time`: its time.
//! - [`files`]: reads files that users supply. [`password`]: the forms in which a typed password may match.
//! - [`run`]: a node as a process. [`ports`]: ports for the nodes of a bench or a test.
//!
//! The network, the pool, the miner, the RPC's types and the files are crates of their own, below this folder.

mod address_text;
pub mod attack;
pub mod config;
pub mod discovery;
pub mod driver;
pub mod faults;
mod free_space;
pub mod getwork;
pub mod home;
pub mod identity;
#[doc(hidden)]
pub mod lean_genesis;
pub mod logging;
#[doc(hidden)]
pub mod port_mapping;
pub mod rpc;
pub mod run;
mod serving;
#[doc(hidden)]
pub mod test_time;
#[cfg(test)]
mod testing;
pub mod web;

pub use synod_api::diagnosis;
pub use synod_files::{keyfile, password, read as files};
pub use synod_miner as miner;
pub use synod_network as network;
pub use synod_network::ports;
pub use synod_pool as mempool;
