//! A node as its clients see it. A client needs this crate, and not the node.
//!
//! - [`types`]: the parameters and results of the JSON-RPC methods.
//! - [`diagnosis`]: what is wrong with a node or a network, and the command that helps.
//! - `client`: HTTP and WebSocket to a node, for the other crates of this workspace. `token`: keeps tokens out of
//!   their messages. `shell`: quotes the words of the commands in them.

#[doc(hidden)]
pub mod client;
pub mod diagnosis;
#[doc(hidden)]
pub mod shell;
#[doc(hidden)]
pub mod token;
pub mod types;
