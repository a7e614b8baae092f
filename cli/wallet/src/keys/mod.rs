//! Manages private keys. [`mnemonic`] derives them from a recovery phrase, [`keystore`] stores them in
//! encrypted files, and [`v3`] reads Ethereum keystores.

mod bip32;
pub mod keystore;
pub mod mnemonic;
mod slip10;
pub mod v3;
