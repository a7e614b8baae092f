//! What the tests of all crates share: one build, and the helpers that wait with a deadline.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! Cargo enables only the features that the selected crates request, and recompiles a library for each
//! distinct feature set. Every workspace crate has this crate as a dev-dependency, and this crate depends on
//! the libraries that enable features of other libraries. The feature set is therefore always the same, and
//! `cargo test -p CRATE` reuses the build of `cargo test --workspace`.
//! `cli/tests/it/repository/architecture.rs` fails if a library is missing here.

#![cfg(feature = "all")]

pub mod async_wait;
pub mod wait;
