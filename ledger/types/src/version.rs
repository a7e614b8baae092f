//! The version of this build, as `--version`, the RPC and peers show it.
//!
//! Only the command's build knows the commit, and tells it at its start. If every crate knew it, each commit would
//! compile them all again.

use std::sync::OnceLock;

/// The release, such as `0.3.0`.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Tells the commit that this program was built from. Only the first call counts.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// The commit, if it is known.
pub fn commit() -> Option<&'static str> {
    COMMIT.get().copied()
}

/// A release with its commit, in the form of semantic versioning: `0.3.0+728a9f0`.
pub fn with_commit(release: &str, commit: Option<&str>) -> String {
    commit.map_or_else(|| release.to_owned(), |commit| format!("{release}+{commit}"))
}

/// This build's release with its commit.
pub fn full() -> String {
    with_commit(RELEASE, commit())
}
