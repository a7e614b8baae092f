//! Integration tests with real miners. Mining threads run at the lowest priority, so these tests are a
//! separate program from `it`, whose busy committees would starve them.

#![allow(clippy::unwrap_used)]

mod contracts;
mod init;
mod mining;
#[path = "../support/mod.rs"]
mod support;
mod testnet;
