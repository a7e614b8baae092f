//! The shared part of the node's HTTP listeners: RPC, getwork and the web port.
//!
//! [`listen`] opens a port, [`slots`] decides who may stay connected, and [`descriptors`] how many.
//! [`authorization`] reads a request's credentials, and [`client`] says whom it counts for.

pub(crate) mod authorization;
pub(crate) mod budget;
pub(crate) mod client;
pub(crate) mod descriptors;
pub(crate) mod listen;
pub(crate) mod slots;
