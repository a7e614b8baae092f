//! The load generator, which drives a real network from this process over the production RPC.
//!
//! All measurements follow one rule. An item's latency starts when the item was due, not when a busy client
//! sent it, and ends when a node reports its block as final. Only items that are found in the chain
//! afterwards are counted, each once.
//!
//! - [`network`]: the network under test, either started by the benchmark or already running, and its nodes'
//!   CPU time.
//! - [`members`]: a committee that orders bytes and executes nothing.
//! - [`connection`], [`follower`]: calls over a keep-alive connection, and a subscription to final blocks.
//! - [`lane`]: one connection that submits on a schedule.
//! - [`payers`], [`holders`]: funded accounts and their transfers, of coins and of a token respectively.
//! - [`recipients`]: the accounts that make a state large.
//! - [`step`]: load at a fixed rate for a fixed time, and its results.
//! - [`cpu_usage`]: the CPU time of the nodes' threads during a step.
//! - [`closed_loop`]: load with a fixed number of transfers in flight.
//!
//! Soak tests have a separate load generator. A soak must survive killed nodes and record every
//! acknowledgement, while a benchmark must keep its rate with little processor time.

pub(super) mod closed_loop;
pub(super) mod connection;
pub(super) mod cpu_usage;
pub(super) mod follower;
pub(super) mod holders;
pub(super) mod lane;
pub(super) mod members;
pub(super) mod network;
pub(super) mod payers;
pub(super) mod recipients;
pub(super) mod step;
pub(super) mod storage_work;
