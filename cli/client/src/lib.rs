//! A client for the nodes of a Synod network. Under a committee it believes none of them: it checks their answers against the
//! genesis hash. It prints nothing. To pay, use `synod-wallet`.
//!
//! A shop waits for a payment to its address:
//!
//! ```
#![doc = include_str!("example.rs")]
//! ```
//!
//! Every call blocks. Threads can share one [`Client`] in an `Arc`. From tokio, call it inside `tokio::task::spawn_blocking`.

#[doc(hidden)]
pub mod check;
mod client;
#[doc(hidden)]
pub mod failure;
#[doc(hidden)]
pub mod node;
#[doc(hidden)]
pub mod observer;

pub use synod_api::types;
pub use synod_types::{Address, B256, Height, Transaction, TransactionId, U256};

#[doc(inline)]
pub use self::check::{Check, Checked};
pub use self::client::{Client, Endpoint, Payment, connect};
#[doc(inline)]
pub use self::failure::{ErrorKind, Exit, Failure};
