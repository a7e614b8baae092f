//! Private keys: their derivation from a recovery phrase ([`mnemonic`]), the encrypted key files of a home directory ([`keystore`]),
//! and Ethereum's keystore format ([`v3`]).

mod bip32;
pub mod keystore;
pub mod mnemonic;
mod slip10;
pub mod v3;
