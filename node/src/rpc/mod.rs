//! The JSON-RPC server for wallets, miners and scripts, which serves HTTP and WebSocket on one port.
//!
//! - [`synod_api::types`] defines the parameters and results, which the CLI also uses.
//! - [`methods`] is the table of methods, from which they are registered and `docs/rpc.md` is generated.
//! - [`ethereum`] implements the methods that Ethereum tools call.
//! - [`backend`] defines the operations that the server needs from the node.
//! - `not_ready` serves a node that cannot open its chain yet.
//! - [`changes`] computes the path from a subscription's cursor to the chain tip.
//! - [`limits`] collects the resource limits.
//! - [`server`] handles connections, and describes the order in which a request is checked.
//! - [`tokens`] implements access control.

mod arguments;
pub mod backend;
mod batch_turns;
mod caller;
mod calls;
pub(crate) mod catalogue;
mod chain;
pub mod changes;
mod committee;
mod context;
mod contracts;
mod discover;
pub mod ethereum;
pub mod failed_calls;
pub mod fuzzing;
pub mod hosts;
mod json_shape;
mod large_messages;
pub mod limits;
pub(crate) mod log_cache;
mod message;
pub mod methods;
mod mining;
pub(crate) mod not_ready;
pub mod ordered;
pub(crate) mod query_limits;
pub(crate) mod rate;
mod readers;
mod requests;
pub mod server;
mod shares;
mod start_order;
mod submissions;
mod subscriber;
mod subscriptions;
mod test_controls;
pub mod tokens;

#[cfg(test)]
mod tests;

pub use arguments::{Form, Parameter};
pub use backend::{Boundary, ChangesQuery, Pending, PendingAccount, Simulation, TemplateBase, Tips, Traced};
pub use limits::{RpcConfig, RpcLimits};
pub use server::{RpcServer, ServerError};
