//! Synod's virtual machine (VM): a small EVM for the forks Cancun and Osaka. It sees the state only through a [`Host`].
//!
//! It is a pure function: host, block and transaction go in, and an [`Execution`] comes out. All changes to
//! the state are in a value ([`StateDiff`]), which the ledger applies. The VM uses no clock, no I/O, no
//! threads, and no hash maps with random order.
//!
//! Where to find things:
//! - [`opcode`]: the tables of instructions; `interpreter` runs them (`interpreter/storage.rs` has `SSTORE`);
//! - [`gas`]: the gas schedule; [`fork`]: the rules that differ between forks;
//! - `machine`: runs the frames; `journal`: the state with undo; `memory`: one buffer for all frames;
//! - [`transaction`]: checks, the payment and refund of gas, fees; `eth_call` and estimation;
//! - [`precompile`], [`tracer`], and with the feature `state-tests` the runner of the official tests;
//! - `contracts/` (next to `src/`): example contracts in Solidity; with the feature `bench`, programs for
//!   benchmarks.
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
pub use transaction::{Blobs, Block, Burnt, Estimate, Execution, Refusal, Transaction, Transfer, Vm};
pub use world::World;
