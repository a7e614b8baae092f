//! Implements all of Synod's orderings (consensus protocols) as pure state machines.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! This crate performs no I/O, reads no clock and starts no thread. No result depends on hash map order or
//! floating-point arithmetic, so equal inputs always give equal effects.
//!
//! - [`protocol`]: the interface that every protocol implements.
//! - [`effects`]: the actions that a step requests from its driver.
//! - [`journal`], [`replica`]: ensure that no message is sent before the records that it depends on are
//!   durable.
//! - [`time`], [`random`]: time and randomness as explicit inputs.
//! - [`pow`]: proof of work.
//! - [`committee`]: the parts that all committee protocols share.
//! - [`pbft`], [`bpcon`]: the Byzantine-fault-tolerant protocols, which share [`views`] with rotating
//!   primaries.
//! - [`paxos`], [`fast_paxos`], [`zab`], [`epaxos`]: the crash-fault-tolerant protocols. [`ballots`] has
//!   their shared leader election code.
//! - [`agreement`]: dispatches to the protocol that a committee's record names.
//! - [`statement`]: describes signed statements.
//! - `drills`: short scenarios that detect mutants (deliberate bugs), used by the simulator's mutation tests.

pub mod agreement;
pub mod ballots;
pub mod bpcon;
pub mod committee;
#[cfg(feature = "mutants")]
pub mod drills;
pub mod effects;
pub mod epaxos;
pub mod fast_paxos;
#[cfg(test)]
mod golden;
pub mod journal;
pub mod paxos;
pub mod pbft;
pub mod pow;
pub mod protocol;
pub mod random;
pub mod replica;
pub mod statement;
pub mod time;
pub mod views;
pub mod zab;

pub use effects::{Context, Effect};
pub use journal::{Durable, Frame, FrameNumber, Journal};
pub use protocol::{Input, Peer, Protocol, Status, Verified};
pub use random::Random;
pub use replica::Replica;
pub use time::Time;
