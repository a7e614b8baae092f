//! JSON-RPC for wallets, miners and scripts, over HTTP and WebSocket on one port.
//!
//! - [`types`]: the structs on the wire, shared with the command `synod`.
//! - [`methods`]: the table of all methods, which the server registers and `docs/rpc.md` lists.
//! - [`ethereum`]: the methods that Ethereum's tools call.
//! - [`backend`]: what the server needs of the node.
//! - [`changes`]: the way from a subscription's cursor to the tip.
//! - [`limits`]: every bound, in one place.
//! - [`server`]: connections, and the order in which a request is checked.
//! - [`tokens`]: who may call.

mod arguments;
pub mod backend;
mod caller;
mod calls;
mod chain;
pub mod changes;
mod committee;
mod context;
mod contracts;
mod discover;
pub mod ethereum;
pub(crate) mod hosts;
mod large;
pub mod limits;
mod message;
pub mod methods;
mod mining;
pub mod ordered;
pub(crate) mod query_limits;
pub(crate) mod rate;
mod readers;
mod requests;
pub mod server;
mod shape;
mod shares;
pub(crate) mod stream;
mod subscriber;
mod subscriptions;
pub mod tokens;

#[cfg(test)]
mod tests;

pub use arguments::{Form, Parameter};
pub use backend::{
    Backend, Boundary, ChangesQuery, Pending, PendingAccount, TemplateBase, Tips, Traced, Trial,
};
pub use limits::{RpcConfig, RpcLimits};
pub use server::{RpcServer, ServerError};
pub use synod_api::types;
