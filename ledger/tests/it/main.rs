//! Tests the ledger through its public interface.

#![allow(clippy::unwrap_used)]

mod code_memory;
mod contracts;
mod decoding_limits;
mod epochs;
mod ethereum;
mod ethereum_vectors;
mod index;
mod invalid_blocks;
mod on_disk;
mod oracle;
mod osaka;
mod programs;
mod random_chains;
mod readers;
mod rules;
mod simulations;
mod unmaintained;
mod vm_reuse;
