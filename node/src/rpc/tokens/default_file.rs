//! Watches for `tokens.txt` beside `node.toml`, which protects a node that has no `rpc.tokens_file`.
//!
//! Once the file has appeared, the process requires tokens until it exits. A deleted file, or a volume that is briefly
//! unmounted, therefore never reopens the node.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Weak;
use std::time::Duration;

use tokio::sync::watch;

use super::Tokens;
use crate::blocking;

/// The pause between two searches for the file. Requests do not search, so that a node without tokens never waits for
/// its disk to admit a caller.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The place of a node's `tokens.txt`, and whether the file has appeared there. Clones share that state, so it
/// outlasts the restarts within a process.
#[derive(Debug, Clone, Default)]
pub struct DefaultTokensFile {
    /// `None` if the configuration did not come from a file.
    path: Option<PathBuf>,
    has_appeared: watch::Sender<bool>,
}

impl DefaultTokensFile {
    /// The name of the file.
    pub const NAME: &str = "tokens.txt";

    /// Returns the place of the file in `folder`, the directory of `node.toml`.
    pub(crate) fn in_folder(folder: &Path) -> Self {
        Self { path: Some(folder.join(Self::NAME)), has_appeared: watch::Sender::new(false) }
    }

    pub(super) fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// Looks for the file, and returns its path if it exists now or has existed before. A broken link counts as a file,
    /// and admits nobody.
    pub(crate) fn find(&self) -> Option<&Path> {
        let path = self.path()?;
        if !self.has_appeared() && path.symlink_metadata().is_ok() {
            self.has_appeared.send_replace(true);
        }
        self.has_appeared().then_some(path)
    }

    /// Returns true if [`Self::find`] has found the file. Does not use the file system.
    pub(crate) fn has_appeared(&self) -> bool {
        *self.has_appeared.borrow()
    }

    pub(super) async fn wait_until_appeared(&self) {
        // The wait cannot fail, because `self` holds a sender.
        let _ = self.has_appeared.subscribe().wait_for(|has_appeared| *has_appeared).await;
    }

    /// Looks for the file until it appears, or until the servers have dropped their `tokens`.
    pub(super) async fn poll(self, tokens: Weak<Tokens>) {
        let look = move || {
            if tokens.strong_count() == 0 {
                return ControlFlow::Break(());
            }
            if self.find().is_none() {
                return ControlFlow::Continue(());
            }
            tracing::info!("{} has appeared, so every caller now needs a token", Self::NAME);
            ControlFlow::Break(())
        };
        blocking::repeat(POLL_INTERVAL, look).await;
    }
}

/// The file is not a setting, so it does not make two configurations differ.
impl PartialEq for DefaultTokensFile {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for DefaultTokensFile {}
