//! Integration tests with real miners. Miners use every core that they can get, so these tests are a separate
//! program from `it`, whose committees they would slow down.

#![allow(clippy::unwrap_used)]

mod contracts;
mod diff;
mod explorer;
mod init;
mod mining;
mod priority;
mod reorg;
mod reverted_transactions;
#[path = "../support/mod.rs"]
mod support;
mod testnet;
mod upgrades;
