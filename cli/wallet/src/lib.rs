//! The wallet: keys under passwords, names for accounts, and payments that are never made twice by accident. Under a committee it
//! believes no single node. It neither prints nor prompts.
//!
//! ```
#![doc = include_str!("example.rs")]
//! ```
//!
//! Every call blocks. From tokio, move the [`Wallet`] into `tokio::task::spawn_blocking`, or share it in an `Arc<Mutex<_>>`. A
//! payment goes on when its future is dropped.

// The hidden modules serve the command:
// - `mnemonic`, `slip10`, `bip32`: the words, and the keys derived from them. `synod_files::keyfile`: the key
//   file's format. `v3`: Ethereum's keystores.
// - `keystore`: the keys of this home. `labels`: notes about addresses.
// - `names`: names that work in place of addresses. `contacts`: those of other people's addresses.
// - `network`: the chain that this wallet signs for, pinned at first use.
// - `accounts`: the lock that gives each account's nonces to one process at a time, and claims on payments.
// - `outbox`: every signed transaction, written to disk before it is submitted.
// - `draft`, `fees`: a transaction before it is signed.
// - `delivery`: submitting and waiting, until the outcome is known or the time is up. `obstacle`: why a payment
//   is stuck. `maturity`: when mining rewards can be spent.
// - `list`: many payments at once, each exactly once.
// - `token`, `asset`: ERC-20 tokens, and payments in them. `pages`: an account's history.
// - `effect`: what a transfer of a token moved. `recipients`: warnings about addresses where money gets lost.
// - `nonces`, `refused`: why no answer of one node makes the wallet pay twice.
// - `contract`, `table`, `statement`: interfaces of contracts, spreadsheets, and statements.

#[doc(hidden)]
pub mod accounts;
#[doc(hidden)]
pub mod amount;
#[doc(hidden)]
pub mod asset;
mod bip32;
#[doc(hidden)]
pub mod contacts;
#[doc(hidden)]
pub mod contract;
#[doc(hidden)]
pub mod date;
#[doc(hidden)]
pub mod delivery;
#[doc(hidden)]
pub mod draft;
#[doc(hidden)]
pub mod effect;
#[doc(hidden)]
pub mod fees;
#[doc(hidden)]
pub mod home;
#[doc(hidden)]
pub mod keystore;
#[doc(hidden)]
pub mod labels;
#[doc(hidden)]
pub mod list;
#[doc(hidden)]
pub mod maturity;
#[doc(hidden)]
pub mod mnemonic;
#[doc(hidden)]
pub mod names;
#[doc(hidden)]
pub mod network;
#[doc(hidden)]
pub mod nonces;
mod obstacle;
#[doc(hidden)]
pub mod outbox;
#[doc(hidden)]
pub mod pages;
#[doc(hidden)]
pub mod questions;
#[doc(hidden)]
pub mod recipients;
#[doc(hidden)]
pub mod refused;
#[doc(hidden)]
pub mod session;
mod slip10;
#[doc(hidden)]
pub mod statement;
#[doc(hidden)]
pub mod suggest;
#[doc(hidden)]
pub mod table;
#[doc(hidden)]
pub mod text;
#[doc(hidden)]
pub mod token;
#[doc(hidden)]
pub mod v3;
mod wallet;

pub use synod_client::{Endpoint, Exit, Failure};
pub use synod_types::amount::SYN;
pub use synod_types::{Address, B256, Height, TransactionId, U256};

pub use self::wallet::{Key, Receipt, Wallet};

/// The text of an official vector file.
#[cfg(test)]
fn vectors(file: &str) -> String {
    let folder = std::env::var_os("SYNOD_VECTORS").expect("SYNOD_VECTORS names the folder of the vectors");
    let path = std::path::Path::new(&folder).join("wallet").join(file);
    std::fs::read_to_string(path).expect("the vectors are readable")
}
