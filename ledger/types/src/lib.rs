//! The types that all other crates share: hashes, keys, addresses, amounts, transactions, blocks and the
//! genesis, with their one canonical encoding.
//!
//! This crate does no I/O, reads no clock, uses no randomness of its own and starts no threads.
//!
//! - [`codec`]: the canonical encoding. One bincode configuration, with size limits and without trailing
//!   bytes.
//! - [`hash`]: SHA-256, domain tags, and the Merkle root of a list.
//! - [`keys`], [`signature`]: ed25519 keys, signing, and verification by ZIP-215 only.
//! - [`address`], [`amount`]: accounts and money as text.
//! - [`transaction`], [`receipt`], [`block`], [`genesis`]: the ledger's data.
//! - [`ethereum`]: transactions as Ethereum's tools sign them, and their keys.
//! - [`fork`]: the forks of the virtual machine, by height.
//! - [`committee`]: the members by epoch, and how one committee follows another.
//! - [`rules`]: the rules that a committee can change, and who may take part.
//! - [`number`]: separate types for heights, slots, epochs, gas and times.
//! - [`proof`]: proofs against the roots of a block. [`test_accounts`]: the accounts that test networks fund.
//! - [`hostile`]: hostile inputs for the tests of every crate.

pub mod address;
pub mod amount;
pub mod block;
pub mod codec;
pub mod committee;
mod deprecated;
pub mod ethereum;
pub mod fork;
pub mod genesis;
pub mod hash;
pub mod hostile;
pub mod keys;
mod median;
pub mod mutant;
pub mod number;
pub mod proof;
pub mod receipt;
pub mod rules;
pub mod signature;
pub mod test_accounts;
pub mod transaction;
#[doc(hidden)]
pub mod version;

pub use alloy_primitives::{Address, B256, Bloom, Bytes, U256};
pub use block::{Block, BlockHash, Commitment, Header, Payload};
pub use fork::ForkName;
pub use genesis::Genesis;
pub use keys::{PublicKey, SecretKey};
#[doc(hidden)]
pub use median::median;
pub use number::{Epoch, Gas, Height, Position, Slot, UnixMillis};
pub use receipt::{Log, Receipt};
pub use signature::Signature;
pub use transaction::{NativeTransaction, SignedNative, Transaction, TransactionId, VerifiedTransaction};
