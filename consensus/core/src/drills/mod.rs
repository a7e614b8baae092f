//! Contains the drills: short, fixed scenarios that detect mutants (deliberate bugs) which random simulations
//! rarely expose.
//!
//! Each drill returns true if its rule holds. The simulator's mutation tests run each drill with and without
//! its mutant.

pub mod bpcon;
pub mod epaxos;
pub mod fast_paxos;
pub mod paxos;
pub mod pbft;
pub mod settling;
pub mod timestamps;
pub mod timing;
pub mod zab;
