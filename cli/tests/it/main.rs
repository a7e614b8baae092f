//! Integration tests that run the `synod` binary as its users do.

#![allow(clippy::unwrap_used)]

mod access;
mod architecture;
mod attack;
mod audit;
mod bench;
mod books;
mod bpcon;
mod changes;
mod code_size;
mod committee;
mod consortium;
mod contacts;
mod damage;
mod developer;
mod docs;
mod epaxos;
mod epochs;
mod errors;
mod fast_paxos;
mod faults;
#[cfg(target_os = "linux")]
mod hash_split;
mod imports;
mod init;
mod isolation;
mod join;
mod keys;
mod limits;
mod lists;
mod mistakes;
mod mounted_keys;
mod operator;
mod owed_payments;
mod page;
mod passwords;
mod pauses;
mod paxos;
mod payments;
mod peers;
mod probes;
mod process;
mod recovery;
mod release;
mod restore;
mod show;
mod sim;
mod snapshots;
#[path = "../support/mod.rs"]
mod support;
mod switch;
#[cfg(target_os = "linux")]
mod threads;
mod tokens;
mod tools;
mod treasurer;
mod trust;
mod unruly_treasurer;
mod verify;
#[cfg(target_os = "linux")]
mod walk;
mod wallet_recovery;
mod years;
mod zab;
