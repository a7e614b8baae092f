//! Provides the version of this build, as shown by `--version`, over RPC and to peers.
//!
//! Only the CLI crate embeds the Git commit, and registers it here at startup. Embedding the commit in this
//! crate would rebuild the whole workspace after every commit.

use std::sync::OnceLock;

/// The release version, such as `0.3.0`.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Registers the Git commit that this program was built from. Later calls have no effect.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// Returns the Git commit of this build, if it has been registered.
pub fn commit() -> Option<&'static str> {
    COMMIT.get().copied()
}

/// Formats a release with its commit as semver build metadata, such as `0.3.0+728a9f0`.
pub fn with_commit(release: &str, commit: Option<&str>) -> String {
    commit.map_or_else(|| release.to_owned(), |commit| format!("{release}+{commit}"))
}

/// Returns this build's release version, followed by its commit if known.
pub fn release_with_commit() -> String {
    with_commit(RELEASE, commit())
}
