//! The wallet: keys under passwords, names for accounts, and payments that are never made twice by accident.
//!
//! - [`mnemonic`], [`slip10`], [`bip32`]: the words, and the keys derived from them. [`synod_node::keyfile`]: the key
//!   file's format. [`v3`]: Ethereum's keystores.
//! - [`keystore`], [`password`]: the keys of this home, and their passwords. [`labels`]: notes about addresses.
//!   [`terminal`]: secrets that are typed or pasted.
//! - [`names`]: names that work in place of addresses. [`contacts`]: those of other people's addresses.
//! - [`network`]: the chain that this wallet signs for, pinned at first use.
//! - [`accounts`]: the lock that gives each account's nonces to one process at a time, and claims on payments.
//! - [`outbox`]: every signed transaction, written to disk before it is submitted.
//! - [`draft`], [`fees`]: a transaction before it is signed.
//! - [`delivery`]: submitting and waiting, until the outcome is known or the time is up. [`obstacle`]: why a payment
//!   is stuck. [`maturity`]: when mining rewards can be spent.
//! - [`list`]: many payments at once, each exactly once.
//! - [`token`], [`asset`]: ERC-20 tokens, and payments in them. [`pages`]: an account's history.
//! - [`effect`]: what a transfer of a token moved. [`recipients`]: warnings about addresses where money gets lost.

pub(crate) mod accounts;
pub(crate) mod asset;
pub(crate) mod bip32;
pub(crate) mod contacts;
pub(crate) mod delivery;
pub(crate) mod draft;
pub(crate) mod effect;
pub(crate) mod fees;
pub(crate) mod keystore;
pub(crate) mod labels;
pub(crate) mod list;
pub(crate) mod maturity;
pub(crate) mod mnemonic;
pub(crate) mod names;
pub(crate) mod network;
pub(crate) mod obstacle;
pub(crate) mod outbox;
pub(crate) mod pages;
pub(crate) mod password;
pub(crate) mod questions;
pub(crate) mod recipients;
pub(crate) mod secret;
pub(crate) mod slip10;
pub(crate) mod terminal;
pub(crate) mod token;
pub(crate) mod v3;

/// The text of an official vector file. Without the vectors: `None`, and a line on stderr.
#[cfg(test)]
pub(crate) fn vectors(file: &str) -> Option<String> {
    let Some(folder) = std::env::var_os("SYNOD_VECTORS") else {
        eprintln!("skipped: SYNOD_VECTORS is not set, so {file} was not read");
        return None;
    };
    let path = std::path::Path::new(&folder).join("wallet").join(file);
    Some(std::fs::read_to_string(path).expect("the vectors are readable"))
}
