//! The code shared by the node's HTTP servers: RPC, getwork and the web port.
//!
//! [`http`] runs a server. [`listen`] accepts connections, [`descriptors`] computes how many each server may
//! have, and [`slots`] enforces that limit. [`admission`] queues the connections beyond it. [`authorization`]
//! parses a request's credentials, [`client`] and [`proxies`] identify the caller, and `budget` shares resources
//! fairly among callers. [`stream`] protects against clients that do not read.

mod admission;
pub(crate) mod authorization;
pub(crate) mod budget;
pub(crate) mod client;
pub(crate) mod descriptors;
pub(crate) mod http;
mod listen;
pub(crate) mod proxies;
pub(crate) mod slots;
pub(crate) mod stream;
