//! Drills: short tests of one member, for deliberate bugs that a simulated run would rarely show. Each returns
//! whether its rule holds. The simulator's table of mutants runs each with and without its bug.

pub mod bpcon;
pub mod epaxos;
pub mod fast_paxos;
pub mod pace;
pub mod paxos;
pub mod pbft;
pub mod zab;
