//! Reads and writes `mapped.port`, which holds the first public port that the router granted.
//!
//! Invitations name that port, so the node requests it again after every restart and renewal. The file is read at
//! each renewal, so an operator can delete it to accept the current port instead.
//!
//! The first request is for the peer port. The saved port can be taken later, for example by the node's own
//! old mapping after the machine has got a new local address. The node then uses a different port, new
//! invitations name both, and the node moves back at a renewal once the saved port is free. If the router
//! ignores requested ports, the node stops trying after the first attempt.

use std::num::NonZeroU16;
use std::path::{Path, PathBuf};

use synod_files::read;

use crate::blocking;

/// The name of the file in the data directory.
pub const PUBLISHED_PORT_FILE: &str = "mapped.port";
const FILE_LIMIT: usize = 64;

/// The saved public port.
pub(super) struct PublishedPort {
    path: PathBuf,
    /// The port that could not be written to the file, which still applies until the node stops.
    unsaved: Option<NonZeroU16>,
}

impl PublishedPort {
    pub(super) fn in_folder(folder: &Path) -> Self {
        Self { path: folder.join(PUBLISHED_PORT_FILE), unsaved: None }
    }

    /// Returns the port, or `None` if none has been saved or the file is damaged.
    pub(super) async fn read(&self) -> Option<NonZeroU16> {
        let path = self.path.clone();
        let bytes = blocking::run(move || read::read_bytes(&path, FILE_LIMIT).ok()).await;
        bytes.and_then(|bytes| str::from_utf8(&bytes).ok()?.trim().parse().ok()).or(self.unsaved)
    }

    pub(super) async fn save(&mut self, port: u16) {
        let path = self.path.clone();
        let write = move || synod_files::write::replace(&path, format!("{port}\n").as_bytes());
        if let Err(error) = blocking::run(write).await {
            tracing::warn!(%error, "{PUBLISHED_PORT_FILE} was not written: the public port may change at a restart");
            self.unsaved = NonZeroU16::new(port);
        }
    }
}
