//! Has no code. It makes `cargo test -p CRATE` reuse what `cargo test --workspace` has built.
//!
//! Cargo gives a library only the features that the selected crates ask for, and compiles it again for each set. Every
//! crate has this one as a dev-dependency, and this one depends on the libraries that turn on features of others. So
//! the set is always the same. `cli/tests/it/architecture.rs` says when a library is missing here.
