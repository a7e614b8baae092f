//! The steps of every command that sends a transaction: `wallet`, `contract`, `validator` and `testnet faucet`.
//!
//! - [`dry_run`] simulates the transaction before it is signed.
//! - [`intent`] asks for confirmation, signs and submits.
//! - [`payment`] waits for the transaction, and prints its receipt.
//! - [`hints`] turns a payment error's remedy into commands.

pub(crate) mod dry_run;
pub(crate) mod hints;
pub(crate) mod intent;
pub(crate) mod payment;
pub(crate) mod reference;
