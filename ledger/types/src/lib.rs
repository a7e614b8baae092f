//! The types that all other crates share: hashes, keys, addresses, amounts, transactions, blocks and the
//! genesis, together with their canonical encoding.
//!
//! Programs meet these types in `synod-client` and `synod-wallet`, which re-export the most common ones.
//!
//! This crate is deterministic. It does no I/O, reads no clock, generates no randomness and starts no
//! threads.
//!
//! - [`address`], [`amount`]: parsing and formatting of addresses and amounts.
//! - [`keys`]: ed25519 keys and signing.
//! - [`transaction`], [`receipt`], [`genesis`]: the ledger's data.
//! - [`claim`]: the payment names that the ledger lets succeed once.
//! - [`ethereum`]: Ethereum transactions and secp256k1 keys.
//! - [`fork`]: the EVM forks and their schedule.
//! - [`rules`]: the chain rules and permissions that a committee can amend.
//! - [`number`]: newtypes for heights, slots, epochs, gas and timestamps.
//! - [`codec`]: the canonical encoding, a single bincode configuration with size limits.

#![warn(missing_docs)]

// The hidden modules serve Synod's other crates:
// - `block`: headers, commitments and payloads.
// - `committee`: each epoch's members (validators), and committee changes.
// - `hash`: SHA-256, and the Merkle root of a list.
// - `signature`: verification under ZIP-215.
// - `proof`: Merkle proofs against a block's roots.
// - `test_accounts`: the accounts that test networks fund.
// - `hostile`: a mutation fuzzer for the tests of all crates.

// Lengths and memory offsets are held in `usize`. With a narrower type, other inputs would overflow.
#[cfg(not(target_pointer_width = "64"))]
compile_error!("Synod needs a 64-bit target: other targets could compute different block hashes");

pub mod address;
pub mod amount;
#[doc(hidden)]
pub mod block;
pub mod claim;
pub mod codec;
#[doc(hidden)]
pub mod committee;
pub mod ethereum;
pub mod fork;
pub mod genesis;
#[doc(hidden)]
pub mod hash;
#[doc(hidden)]
pub mod hostile;
pub mod keys;
mod median;
#[doc(hidden)]
pub mod mutant;
pub mod number;
#[doc(hidden)]
pub mod proof;
pub mod receipt;
pub mod rules;
#[doc(hidden)]
pub mod signature;
#[doc(hidden)]
pub mod test_accounts;
pub mod transaction;
#[doc(hidden)]
pub mod version;

pub use alloy_primitives::{Address, B256, Bloom, Bytes, U256};
#[doc(inline)]
pub use block::BlockHash;
#[doc(hidden)]
pub use block::{Block, Commitment, Header, Payload};
pub use fork::ForkName;
pub use genesis::Genesis;
pub use keys::{PublicKey, SecretKey};
#[doc(hidden)]
pub use median::median;
pub use number::{Epoch, Gas, Height, Position, Slot, UnixMillis};
pub use receipt::{Log, Receipt};
#[doc(inline)]
pub use signature::Signature;
pub use transaction::{NativeTransaction, SignedNative, Transaction, TransactionId, VerifiedTransaction};
