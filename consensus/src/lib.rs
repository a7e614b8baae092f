//! Provides all of Synod's orderings (consensus protocols) as pure state machines, and the simulator that
//! runs them.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! This crate only re-exports two other crates. `synod-consensus-core` has the protocols, and is all that a
//! node needs. `synod-sim` has the simulator ([`sim`]) and the teaching algorithms: [`register`],
//! [`generals`] and [`synchronous`].

pub use synod_consensus_core::*;
pub use synod_sim as sim;
pub use synod_sim::{choices, generals, register, synchronous};
