//! The Synod node, which runs the consensus protocols, the VM and the ledger as a process.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! - [`run`] runs a node as a process, which `signals` stops. `allocator` returns a stopped node's memory before a
//!   restart.
//! - [`config`], [`home`], [`identity`] and [`logging`] handle the configuration, the data
//!   directory, the keys and the log.
//! - [`driver`] contains the threads that own consensus and the ledger, and connects them to the other
//!   components.
//! - [`inspect`] and [`archive`] read, export and import a stopped node's data, and [`rival`] builds a competing branch
//!   in it. [`mod@bench`] has the benchmarks. A running node uses none of these.
//! - [`rpc`], [`getwork`] and [`web`] serve clients, external miners and monitoring. `serving` holds the code
//!   that these servers share.
//! - `blocking` keeps file system calls away from tokio's workers.
//! - `port_mapping` opens the peer port on a home router.
//! - [`test_network`] has the code that a real node never runs: Byzantine members, fault injection, an adjustable
//!   clock and the test controls.
//!
//! The network, the mempool, the miner, the RPC types and the file utilities are separate crates in
//! subdirectories of this crate.

mod address_text;
mod allocator;
pub mod archive;
pub mod bench;
mod blocking;
mod catalogue_file;
pub mod config;
pub mod discovery;
pub mod driver;
mod free_space;
pub mod getwork;
pub mod home;
pub mod identity;
pub mod inspect;
pub mod lean_genesis;
pub mod logging;
pub mod port_mapping;
pub mod rival;
pub mod rpc;
pub mod run;
mod serving;
pub mod signals;
mod tasks;
pub mod test_network;
#[cfg(test)]
mod testing;
pub mod web;

/// Returns true if a test has enabled the deliberate bug (mutant) `name`.
fn is_mutant(name: &str) -> bool {
    cfg!(test) && synod_types::mutant::active(name)
}
