//! The client-facing API of a Synod node. Clients depend on this crate instead of on the node.
//!
//! This crate is internal to Synod. Other programs use `synod-client`, which re-exports the types and codes that they need.
//!
//! - [`types`] defines the parameters and results of the JSON-RPC methods.
//! - [`catalogue`] recognises contracts by their code, and supplies their ABIs.
//! - [`codes`] declares the stable codes of failures and health warnings.
//! - [`diagnosis`] identifies problems of a node or a network, and suggests commands to fix them.
//! - `client` connects to a node over HTTP and WebSocket.
//! - `token` redacts access tokens from messages.
//! - `shell` quotes the arguments of commands that appear in messages.

pub mod catalogue;
pub mod client;
pub mod codes;
pub mod diagnosis;
pub mod recipient;
pub mod shell;
pub mod token;
// The libraries for users show most of these types.
#[warn(missing_docs)]
pub mod types;
