//! The command beside real miners. Miners get only the time that other processes leave, so these tests do not run
//! beside the busy committees of the program `it`.

#![allow(clippy::unwrap_used)]

mod contracts;
mod init;
mod mining;
#[path = "../support/mod.rs"]
mod support;
mod testnet;
