//! Tests the VM through its public interface, on its own and against revm.

#![allow(clippy::unwrap_used)]

mod code_memory;
mod code_size;
mod contracts;
mod differential;
mod fuzz;
mod hostile;
mod money;
mod mutants;
mod precompiles;
mod segments;
mod simulation;
mod stage;
mod state_tests;
