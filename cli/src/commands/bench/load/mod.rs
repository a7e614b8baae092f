//! Puts load on a real network, from this process and over the shipped RPC.
//!
//! All figures follow one rule. An item's time begins when it was due, not when a busy client sent it, and ends when
//! a node reports that its block is final. Only items found in the chain afterwards count, each one once.
//!
//! - [`network`]: a network started by the benchmark, or a running one; the processor time of its nodes.
//! - [`members`]: a committee that orders bytes and executes nothing.
//! - [`connection`], [`follower`]: calls over a kept connection, and a subscription to final blocks.
//! - [`lane`]: one connection that submits on a schedule.
//! - [`payers`]: accounts with money, and their transfers. [`holders`]: the same for a token.
//! - [`step`]: one rate for a fixed time, and its results. [`window`]: a fixed number in flight instead.

pub(super) mod connection;
pub(super) mod follower;
pub(super) mod holders;
pub(super) mod lane;
pub(super) mod members;
pub(super) mod network;
pub(super) mod payers;
pub(super) mod step;
pub(super) mod window;
