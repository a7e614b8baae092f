//! An empty crate that lets `cargo test -p CRATE` reuse the build of `cargo test --workspace`.
//!
//! This crate is internal to Synod. Other programs use `synod-client` or `synod-wallet`.
//!
//! Cargo enables only the features that the selected crates request, and recompiles a library for each
//! distinct feature set. Every workspace crate has this crate as a dev-dependency, and this crate depends on
//! the libraries that enable features of other libraries. The feature set is therefore always the same.
//! `cli/tests/it/repository/architecture.rs` fails if a library is missing here.
