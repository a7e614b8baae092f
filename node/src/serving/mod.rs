//! The shared part of the node's HTTP listeners: RPC, getwork and the web port.
//!
//! [`listen`] opens a port, [`slots`] decides who may stay connected, and [`descriptors`] how many.

pub(crate) mod descriptors;
pub(crate) mod listen;
pub(crate) mod slots;
