//! Integration tests that run whole nodes in-process, and feed hostile input to their decoders and mempools.

#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod block_relay;
mod ethereum;
mod exhaustion;
mod explorer;
mod geth_behaviour;
mod getwork;
mod hostile_decoders;
mod hostile_pool;
mod mempool_sync;
mod parity_traces;
mod repair;
mod single_node;
mod support;
mod tools;
mod unpaid_bytes;
