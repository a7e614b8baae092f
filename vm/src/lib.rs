//! Synod's virtual machine (VM), a small EVM that supports the Cancun and Osaka forks.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! The VM is a pure function from a [`Host`], a block and a transaction to an [`Execution`]. It reads the
//! state only through the host, and returns all changes as a [`StateDiff`] for the ledger to apply. It uses
//! no clock, I/O, threads or randomly ordered hash maps.
//!
//! - [`opcode`] has the instruction tables, and `interpreter` executes the instructions.
//! - [`gas`] has the gas schedule, and [`fork`] has the rules that differ between forks.
//! - `machine` runs the call frames, `journal` holds the revertible state, and `memory` is one buffer for all
//!   frames.
//! - [`transaction`] validates transactions, handles gas payment, refunds and fees, and implements `eth_call`
//!   and gas estimation.
//! - [`precompile`] has the precompiled contracts, and [`tracer`] has the tracers.
//! - The `state-tests` feature adds a runner for Ethereum's official tests, and the `bench` feature adds
//!   benchmark programs.
//! - `contracts/` (next to `src/`) has example contracts in Solidity.
//!
//! ```
//! use alloy_primitives::{Address, U256, bytes};
//! use synod_vm::{Block, Status, Transaction, Vm, World};
//!
//! let mut world = World::default();
//! let (alice, contract) = (Address::with_last_byte(0xa1), Address::with_last_byte(0xc0));
//! world.insert(alice, U256::from(1_000_000_000u64), 0, Default::default(), []);
//! // PUSH1 2, PUSH1 3, ADD, PUSH0, SSTORE
//! world.insert(contract, U256::ZERO, 1, bytes!("60026003015f55"), []);
//!
//! let block = Block { gas_limit: 30_000_000, ..Default::default() };
//! let call = Transaction { sender: alice, to: Some(contract), gas_limit: 100_000, ..Default::default() };
//! let execution = Vm::new().execute(&world, &block, &call).expect("alice can pay");
//! assert_eq!(execution.status, Status::Success);
//! world.apply(&execution.diff);
//! assert_eq!(world.storage[&contract][&U256::ZERO], U256::from(5));
//! ```

#![forbid(unsafe_code)]

#[cfg(feature = "bench")]
pub mod bench;
pub mod code;
pub mod fork;
pub mod gas;
pub mod inclusion;
pub mod opcode;
pub mod precompile;
#[cfg(feature = "state-tests")]
pub mod state_test;
pub mod tracer;
pub mod transaction;

mod diff;
mod frame;
mod halt;
mod host;
mod interpreter;
mod journal;
mod machine;
mod memory;
mod world;

pub use diff::{AccountDiff, StateDiff};
pub use halt::Halt;
pub use host::{Account, Host};
pub use interpreter::create_address;
pub use machine::Status;
pub use transaction::{
    Blobs, Block, Burnt, Estimate, Execution, InvalidTransaction, Transaction, Transfer, Vm,
};
pub use world::World;
