//! Implements consensus between processes that share memory, as an introduction to the committee protocols.
//!
//! Each process proposes a value, and all must agree on one proposal, although any process may stop at any
//! moment. How well they can do this depends on the operations of the memory:
//!
//! | algorithm | a process decides | if another one stops | processes |
//! |---|---|---|---|
//! | [`lock`] | when the holder goes on | the others may wait for ever | any |
//! | [`compare_and_swap`] | after 3 steps (*wait-free*) | the others decide | any |
//! | [`versioned`] | when a process runs alone for a while | the others go on | any |
//! | [`two`]: test-and-set, swap, fetch-and-add | after 3 steps | the others decide | 2 |
//! | [`assignment`]: n words at once | after a bounded number of steps | the others decide | n here, 2n − 2 at most |
//! | [`coin`]: registers alone | with probability 1 | the others go on | any |
//!
//! The last column is Herlihy's hierarchy ("Wait-Free Synchronization" 1991). Registers alone are at its lower end:
//! without a coin they decide for one process only.
//!
//! The rules, by their ids:
//! - SHM-1 `tests`: no wait-free algorithm decides between two processes by reads and writes alone.
//! - SHM-2 [`lock`]: safe, and blocked by the crash of its holder.
//! - SHM-3 [`compare_and_swap`]: one compare-and-swap decides; it publishes what was written before it.
//! - SHM-4 [`reused`], [`many_writers`]: numbers only grow, so a word that looks unchanged is unchanged (ABA). A number
//!   that is used up is an error.
//!
//! `tests` tries every interleaving of a few processes on simulated memory (`explore`), and
//! `consensus/sim/tests/models/threads.rs` on the atomics of a real machine with all that its memory model allows.
//! `docs/registers.md` leads from here to Paxos.
//!
//! ```
//! use std::sync::atomic::AtomicU64;
//! use synod_sim::register::{Shared, compare_and_swap};
//!
//! let words: [AtomicU64; 3] = Default::default();
//! assert_eq!(compare_and_swap::decide(&mut Shared(&words), 0, 7), Ok(7));
//! assert_eq!(compare_and_swap::decide(&mut Shared(&words), 1, 8), Ok(7));
//! ```

pub mod assignment;
pub mod coin;
pub mod compare_and_swap;
#[cfg(test)]
mod explore;
pub mod lock;
pub mod many_writers;
mod memory;
pub mod reused;
pub(crate) mod step;
#[cfg(test)]
mod tests;
pub mod two;
pub mod versioned;

pub use memory::{Answer, Atomic, Memory, Operation, Shared, Stopped};
