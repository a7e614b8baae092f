//! The slowest known use of large contracts: touching more of them than the code cache holds.
//!
//! A cold access costs 2,600 gas whatever the contract's size, while analysing the code takes time for each byte. The
//! chain rule `code_bytes` therefore affects how long the worst block takes.

use super::assembler::assemble;
use super::{CONTRACT, Program, block, call, world};
use crate::opcode;
use alloy_primitives::{Address, Bytes, U256, keccak256};
use synod_types::genesis::{DEFAULT_CODE_BYTES, MAX_CODE_BYTES};

/// The total code size of the contracts that this benchmark accesses. It exceeds the capacity of the VM's
/// code cache, so every access is a cache miss.
const TOTAL_BYTES: u32 = 40 << 20;
/// The base for the benchmark contracts' addresses. Contract number n, counted from 1, is at `BASE_ADDRESS +
/// n`.
const BASE_ADDRESS: u32 = 0x1_0000;

/// Returns two benchmarks that access many contracts whose code is not cached. The contracts have the default
/// maximum size in the first benchmark, and the largest configurable size in the second.
pub fn cold_code() -> [Program; 2] {
    [DEFAULT_CODE_BYTES, MAX_CODE_BYTES].map(program)
}

fn program(code_bytes: u32) -> Program {
    let count = TOTAL_BYTES / code_bytes;
    let mut world = world();
    for number in 1..=count {
        let address = Address::from_word(U256::from(BASE_ADDRESS + number).into());
        world.insert(address, U256::ZERO, 1, unpredictable_code(number, code_bytes as usize), []);
    }
    let source =
        format!("{count} loop: 0 0 0 DUP4 {BASE_ADDRESS} ADD EXTCODECOPY 1 SWAP1 SUB DUP1 @loop JUMPI");
    world.insert(CONTRACT, U256::ZERO, 1, assemble(&source), []);
    Program {
        name: format!("cold-code {} KiB", code_bytes / 1024),
        world,
        block: block(),
        transaction: call(CONTRACT, Bytes::new()),
    }
}

/// Returns code with jump destinations at random places, which defeats the CPU's branch prediction.
fn unpredictable_code(seed: u32, length: usize) -> Bytes {
    let mut code = Vec::with_capacity(length);
    let mut random = keccak256(seed.to_be_bytes());
    while code.len() < length {
        code.extend(random.0.map(|byte| if byte < 128 { opcode::JUMPDEST } else { opcode::STOP }));
        random = keccak256(random);
    }
    code.into()
}
