//! The CPU miner, which searches for a nonce that makes a header's double SHA-256 meet the target.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! - A [`Puzzle`] holds the precomputed state for one header.
//! - A [`Kernel`] tries nonces. One of three kernels is chosen at run time, and all find the same solutions.
//! - A [`Job`] describes the headers to search.
//! - A [`Miner`] searches a job with its threads, and a [`StarvationMeter`] notices when they get no CPU time.
//!
//! The crate does not depend on blocks, networking or async code: the node's driver submits jobs and receives
//! [`Report`]s.
//!
//! Only the kernels and the call that lowers a thread's priority need `unsafe`. Each such file allows it
//! explicitly and explains why it is sound.
//!
//! The kernel is chosen from the CPU's instruction set and not by timing, so other load does not affect the
//! choice.

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "x86_64")]
mod avx512;
mod job;
mod kernel;
#[cfg(target_arch = "x86_64")]
mod lanes;
mod pace;
mod portable;
mod priority;
#[cfg_attr(
    not(target_arch = "x86_64"),
    allow(dead_code, reason = "only the kernels for x86-64 use all of it")
)]
mod puzzle;
mod rate;
mod search;
#[cfg(target_arch = "x86_64")]
mod sha_ni;
#[cfg(target_arch = "x86_64")]
mod sse2;
mod starvation;
#[cfg_attr(
    not(target_arch = "x86_64"),
    allow(dead_code, reason = "only the kernels for x86-64 use all of it")
)]
mod worker;

pub use job::{Job, JobId, Solution, Template};
pub use kernel::{Kernel, UnknownKernel};
pub use pace::Share;
pub use puzzle::{NONCES, Puzzle, digest};
pub use rate::{HashRate, Snapshot, measure};
pub use search::{MOST_THREADS, Miner, MinerError, Report, Settings};
pub use starvation::{Activity, StarvationMeter};
