//! Provides the programs for benchmarking the VM, optionally against revm.
//!
//! This module reads no clock; the caller supplies one. The `beside-revm` feature adds the `revm` module,
//! which runs the same code and inputs as a reference for tests and benchmarks. Release builds never include
//! it.

#![allow(clippy::unwrap_used, reason = "the programs are constant, so a panic here is a bug in this folder")]

pub mod assembler;
mod cold_code;
mod contracts;
mod loops;
mod measure;
mod precompiles;
#[cfg(feature = "beside-revm")]
pub mod revm;

use crate::fork::{CANCUN, ForkName};
use crate::state_test::{self, FixtureError};
use crate::transaction::{Block, Transaction};
use crate::world::World;
use alloy_primitives::{Address, Bytes, U256};
use serde_json::Value;

pub use cold_code::cold_code;
pub use contracts::{TOKEN, token_data, transfer_data};
pub use measure::{Measured, geometric_mean, measure, measure_interpreted};
pub use precompiles::{SlowCalls, precompiles};

/// A benchmark case: a transaction, with the state and block in which it runs.
#[derive(Debug, Clone)]
pub struct Program {
    /// The benchmark's display name.
    pub name: String,
    /// The state before the transaction.
    pub world: World,
    /// The block environment in which the transaction runs.
    pub block: Block,
    /// The transaction to measure.
    pub transaction: Transaction,
}

/// Returns the built-in benchmark programs: instruction loops, and calls of the example contracts.
pub fn programs() -> Vec<Program> {
    let mut all = loops::programs();
    all.extend(contracts::programs());
    all
}

/// Returns those of the [`programs`] that call real contracts: the token transfers and the swaps.
pub fn contract_programs() -> Vec<Program> {
    contracts::programs()
}

/// Converts a file of Ethereum state tests into benchmark programs. The tests' forks are ignored.
///
/// # Errors
/// Fails with a [`FixtureError`] if `text` is not a state test.
pub fn programs_from_state_tests(stem: &str, text: &str) -> Result<Vec<Program>, FixtureError> {
    let mut json: Value = serde_json::from_str(text).unwrap_or_default();
    for test in json.as_object_mut().into_iter().flat_map(|tests| tests.values_mut()) {
        let Some(posts) = test["post"].as_object_mut() else { continue };
        if let Some(cases) = posts.values().next().cloned() {
            posts.insert(CANCUN.name.to_owned(), cases);
        }
    }
    let cases = state_test::cancun_cases(&json.to_string())?;
    let program = |case: state_test::Case| {
        let block = Block { blob_base_fee: U256::ONE, fork: ForkName::NEWEST, ..case.block };
        let name = format!("{stem} {}", case.index);
        Some(Program { name, world: case.pre, block, transaction: case.transaction? })
    };
    Ok(cases.into_iter().filter_map(program).collect())
}

const CALLER: Address = Address::with_last_byte(0xca);
const CONTRACT: Address = Address::with_last_byte(0xc0);

fn world() -> World {
    let mut world = World::default();
    world.insert(CALLER, U256::MAX >> 64, 0, Bytes::new(), []);
    world
}

fn block() -> Block {
    Block {
        gas_limit: 1 << 40,
        coinbase: Address::with_last_byte(0xcb),
        chain_id: 1,
        blob_base_fee: U256::ONE,
        fork: ForkName::NEWEST,
        ..Default::default()
    }
}

fn call(to: Address, data: Bytes) -> Transaction {
    Transaction { sender: CALLER, to: Some(to), data, gas_limit: 1 << 36, ..Default::default() }
}
