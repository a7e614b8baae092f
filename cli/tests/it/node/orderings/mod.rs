//! Tests each consensus protocol with real processes.

mod bpcon;
mod epaxos;
mod fast_paxos;
mod paxos;
mod pbft;
mod zab;
