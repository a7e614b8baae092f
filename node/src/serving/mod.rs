//! The code shared by the node's HTTP servers: RPC, getwork and the web port.
//!
//! [`listen`] accepts connections, [`descriptors`] computes how many each server may have, and [`slots`]
//! enforces that limit. [`authorization`] parses a request's credentials, [`client`] identifies the caller,
//! and `budget` shares resources fairly among callers.

pub(crate) mod authorization;
pub(crate) mod budget;
pub(crate) mod client;
pub(crate) mod descriptors;
pub(crate) mod listen;
pub(crate) mod slots;
