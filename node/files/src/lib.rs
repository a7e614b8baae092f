//! File utilities shared by the node, the test network and the CLI.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! - [`read`] reads user-supplied files in any common text encoding.
//! - `version` tells whether a file has changed.
//! - `write` writes files atomically.
//! - [`keyfile`] stores keys encrypted with a password.
//! - [`password`] normalises passwords.
//! - `listing` lists directories without the metadata files of macOS.
//! - `escape` makes untrusted text safe to display.
//! - `full_disk` simulates a full disk on test networks.
//! - `wallet_lock` keeps a test network from restoring payment records that are in use.

pub mod escape;
pub mod full_disk;
pub mod keyfile;
pub mod listing;
pub mod password;
pub mod read;
pub mod version;
pub mod wallet_lock;
pub mod write;
