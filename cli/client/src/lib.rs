//! A light client for a Synod network. If the network has a committee (validator set), the client trusts no
//! node: it verifies responses against the genesis hash. The library prints nothing. To send payments, use
//! `synod-wallet`.
//!
//! In this example, a shop waits for a payment to its address:
//!
//! ```
#![doc = include_str!("example.rs")]
//! ```
//!
//! [`verify_payment`] checks a customer's proof of payment without a node.
//!
//! Every call blocks. Threads can share one [`Client`] in an `Arc`. From tokio, call it inside `tokio::task::spawn_blocking`.

#![warn(missing_docs)]

#[doc(hidden)]
pub mod check;
mod client;
#[doc(hidden)]
pub mod failure;
#[doc(hidden)]
pub mod node;
#[doc(hidden)]
pub mod observer;
#[doc(hidden)]
pub mod proof_file;
#[doc(hidden)]
pub mod token_transfer;
pub mod types;
mod verified_payment;

pub use synod_api::codes;
pub use synod_types::{Address, B256, BlockHash, Genesis, Height, Transaction, TransactionId, U256};

#[doc(inline)]
pub use self::check::{Check, Checked};
pub use self::client::{Client, Endpoint, Payment, connect};
#[doc(inline)]
pub use self::failure::{ErrorKind, Exit, Failure};
#[doc(inline)]
pub use self::token_transfer::TokenTransfer;
pub use self::verified_payment::{TrustAnchor, VerifiedPayment, verify_payment};
