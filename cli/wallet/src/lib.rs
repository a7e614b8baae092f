//! Synod's wallet library. It manages password-protected keys and account names, and ensures that a payment
//! is never made twice by accident. On a network with a committee (validator set), it verifies responses
//! instead of trusting any single node. The library never prints or prompts.
//!
//! ```
#![doc = include_str!("example.rs")]
//! ```
//!
//! Every call blocks. Threads can share one [`Wallet`] in an `Arc`. From tokio, call it inside `tokio::task::spawn_blocking`. A
//! payment continues even if its future is dropped.

#![warn(missing_docs)]

// The hidden modules serve the CLI. Each one imports only from those before it in this list:
// - `text`: amounts, dates and names as people write them.
// - `home`: the home directory, its locks, and the network that it is pinned to.
// - `keys`: recovery phrases and key files.
// - `contracts`: artifacts, interfaces and arguments of contracts.
// - `names`: the names of accounts, contacts and contracts.
// - `session`: the connection to the network.
// - `tokens`: ERC-20 tokens.
// - `tables`: spreadsheets.
// - `payments`: the payment engine and its journal.
// - `statements`: account statements.

#[doc(hidden)]
pub mod contracts;
#[doc(hidden)]
pub mod home;
#[doc(hidden)]
pub mod keys;
#[doc(hidden)]
pub mod names;
#[doc(hidden)]
pub mod payments;
#[doc(hidden)]
pub mod session;
#[doc(hidden)]
pub mod statements;
#[doc(hidden)]
pub mod tables;
#[doc(hidden)]
pub mod text;
#[doc(hidden)]
pub mod tokens;
mod wallet;

pub use synod_api::codes;
pub use synod_api::types::ErrorCode;
pub use synod_client::{Check, Checked, Endpoint, ErrorKind, Exit, Failure};
pub use synod_types::amount::{GWEI, SYN};
pub use synod_types::{Address, B256, Height, TransactionId, U256, UnixMillis};

#[doc(inline)]
pub use self::keys::mnemonic::Kind as KeyKind;
#[doc(inline)]
pub use self::payments::journal::Decision;
#[doc(inline)]
pub use self::payments::unresolved::{PaymentState, UnresolvedPayment};
pub use self::wallet::{Key, Receipt, Wallet};

/// Reads a file of official test vectors from the `wallet` directory under `$SYNOD_VECTORS`.
#[cfg(test)]
fn vectors(file: &str) -> String {
    let folder = std::env::var_os("SYNOD_VECTORS").expect("SYNOD_VECTORS names the folder of the vectors");
    let path = std::path::Path::new(&folder).join("wallet").join(file);
    std::fs::read_to_string(path).expect("the vectors are readable")
}
