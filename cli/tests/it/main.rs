//! Integration tests that run the `synod` binary as its users do.
//!
//! A test belongs in the module of the command that it checks. `general` has the tests that concern all commands, and
//! `repository` those that check the source and the manual. `released` checks compatibility with earlier releases.

#![allow(clippy::unwrap_used)]

mod bench;
mod chain;
mod contract;
mod doctor;
mod general;
mod init;
mod join;
mod node;
mod released;
mod repository;
mod sim;
#[path = "../support/mod.rs"]
mod support;
mod testnet;
mod validator;
mod wallet;
