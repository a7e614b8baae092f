//! Integration tests that run whole nodes in-process, and feed hostile input to their decoders and mempools.

#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod ethereum;
mod exhaustion;
mod getwork;
mod hostile_decoders;
mod hostile_pool;
mod page;
mod parity_traces;
mod repair;
mod solo;
mod support;
mod tools;
mod unpaid_bytes;
mod waiting;
