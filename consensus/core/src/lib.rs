//! All ordering protocols, as pure state machines.
//!
//! Nothing here does I/O, reads a clock or starts a thread, and neither the order of a hash map nor a float
//! influences a result: equal inputs give equal effects.
//!
//! - [`protocol`]: the interface of every protocol. [`effects`]: a step's requests to its driver.
//! - [`journal`], [`replica`]: no message leaves before the records that justify it are durable.
//! - [`time`], [`random`]: time and randomness are inputs.
//! - [`pow`]: proof of work. [`committee`]: the parts that all committee protocols share.
//! - [`views`]: views with rotating primaries. [`pbft`], [`bpcon`]: Byzantine fault tolerance.
//! - [`agreement`]: runs the protocol that a committee's record names. [`statement`]: describes signed statements.
//! - [`ballots`]: leaders with ballots. [`paxos`]: Multi-Paxos, for members that crash but do not lie.
//! - [`fast_paxos`]: Fast Paxos. [`zab`]: Zab. [`epaxos`]: EPaxos, without a leader. All for the same faults.
//! - `drills`: short tests that catch mutants. The simulator's table of mutants names them.

pub mod agreement;
pub mod ballots;
pub mod bpcon;
pub mod committee;
mod deprecated;
#[cfg(feature = "mutants")]
#[doc(hidden)]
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
