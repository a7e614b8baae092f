//! Runs a test network of several nodes on one machine. This crate creates the genesis, keys, ports and data
//! directories, starts and stops the processes, and tests the network with load, crashes and partitions.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! - [`plan`] plans a network before anything is written.
//! - [`ports`] finds free ports, and replaces ports that other programs have taken.
//! - [`folder`] reads and writes the network's files, such as `endpoints.json`.
//! - [`process`] controls one node's process, which `node_pid` locates and `process_table` inspects.
//! - [`network`] and [`time`] implement the commands of `synod testnet`.
//! - [`listen`] lets the nodes serve clients on all interfaces.
//! - [`proxy`] is the process that injects faults into links and nodes.
//! - [`gateway_process`] starts and stops the process of `synod-gateway`. [`images`] and [`wallet_copy`] copy the nodes
//!   and the wallet's records for it.
//! - [`snapshots`] saves and restores whole networks, using `copying` and `atomic_replace`.
//! - `rival` runs the temporary node that causes a reorganisation.
//! - [`synod_types::test_accounts`] defines the accounts that every test network funds.
//! - [`simulation`] runs the real ledger in the simulator, on simulated disks.
//! - [`client`], [`load`] and [`soak`] send transfers over RPC, kill nodes under load, and check that nothing
//!   is lost.

mod atomic_replace;
pub mod client;
mod copying;
pub mod error;
pub mod folder;
pub mod gateway_process;
pub mod images;
pub mod listen;
pub mod load;
pub mod network;
mod node_pid;
pub mod plan;
pub mod ports;
pub mod process;
mod process_table;
pub mod proxy;
pub mod rival;
pub mod simulation;
pub mod snapshots;
pub mod soak;
pub mod time;
pub mod wallet_copy;
