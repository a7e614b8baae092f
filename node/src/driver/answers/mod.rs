//! Answers the RPC's and the monitors' questions about a running node.
//!
//! [`NodeBackend`] implements [`crate::rpc::Backend`]. It reads what the ordering thread and the ledger's thread
//! publish. Only proofs and mining templates are made by the ledger's thread itself.
//!
//! - [`backend`]: accounts, blocks, transactions and the pool. [`status`]: `synod_status`. [`history`]: `synod_history`.
//!   [`rules`]: `synod_rules`.
//! - [`contracts`]: calls, estimates, logs and storage. [`traces`]: the same under a tracer.
//!   [`code_size`]: the size of a contract that is too large.
//! - [`not_ready`]: the backend of a node that cannot start yet. [`refusals`]: errors in the RPC's types.
//! - [`metrics`], [`health`]: the figures for `/metrics`. [`peer_history`]: whether the node has ever had a peer.

mod backend;
mod code_size;
mod contracts;
mod health;
mod history;
mod metrics;
pub(super) mod not_ready;
mod peer_history;
mod pending;
mod refusals;
mod rules;
mod status;
mod traces;

pub(super) use backend::{NodeBackend, OrderingSide, Prove};
pub(super) use health::HealthFigures;
pub(super) use metrics::{MinersFigures, NodeFigures};
pub(super) use peer_history::PeerHistory;
