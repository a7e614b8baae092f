//! A client for the nodes of a Synod network.

#[doc(hidden)]
pub mod failure;
#[doc(hidden)]
pub mod node;
#[doc(hidden)]
pub mod observer;
