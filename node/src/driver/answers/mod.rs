//! Handles RPC and monitoring requests for a running node.
//!
//! [`NodeBackend`] implements the traits of [`crate::rpc::backend`]. It reads the state that the consensus
//! thread and the ledger's thread publish. Only proofs and mining templates are produced on the ledger's thread.
//!
//! - [`backend`] defines the type, and returns the node's settings.
//! - [`accounts`], [`blocks`] and [`transactions`] read these three; the last also serves the mempool.
//! - [`events`] builds the events of subscriptions.
//! - [`status`] reports the node's status, and [`history`] an account's past transactions.
//! - [`contracts`] serves calls, gas estimates, logs and storage, and [`traces`] runs calls under a tracer.
//! - [`pending`] builds the pending block.
//! - [`committee`] serves the committee, its certificates and the chain rules, and [`mining`] serves miners.
//! - [`console`] records the `console.log` messages of a simulated call.
//! - [`code_size`] finds the size of a contract that exceeds the limit.
//! - [`not_ready`] describes a node that cannot start yet.
//! - [`errors`] converts errors into RPC errors.
//! - [`metrics`] and [`health`] collect the values for `/metrics`.
//! - [`probes`] decides `/ready` and the probes below it.
//! - [`peer_history`] records whether the node has ever had a peer.
//! - [`own_branch`] keeps an isolated miner from reporting its blocks as settled.
//! - [`warning_log`] logs the status's warnings.

mod accounts;
mod backend;
mod blocks;
mod code_size;
mod committee;
mod console;
mod contracts;
mod errors;
mod events;
mod gas_ceiling;
mod health;
mod history;
mod metrics;
mod mining;
pub(super) mod not_ready;
mod own_branch;
mod peer_history;
mod pending;
mod probes;
mod status;
mod test_controls;
mod test_secret;
mod traces;
mod transactions;
mod warning_log;

pub(super) use backend::{NodeBackend, OrderingBackend, RequestProof};
pub(super) use health::HealthFigures;
pub(super) use metrics::{MinersFigures, NodeFigures};
pub(super) use own_branch::hold_settling_on_own_branch;
pub(super) use peer_history::{MARKER_FILE as PEERS_SEEN_FILE, PeerHistory};
pub(super) use test_secret::Secret as TestSecret;
pub(super) use warning_log::log_warnings;
