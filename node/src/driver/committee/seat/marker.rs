//! Keeps the *marker*, the file `votes/reached.FRAME`, by which a node notices a restore over its existing files.
//!
//! Such a restore preserves the identity of `votes/`. The marker's name therefore follows the journal's last durable frame,
//! and its content, which is written once, is its own inode and creation time. Each way of restoring leaves a trace:
//!
//! - A tool that deletes nothing leaves the newer marker, which names a frame that the restored journal lacks.
//! - A tool that brings back the older marker creates a new file, whose identity differs from its content. The inode alone
//!   would not show that, because file systems reuse inodes.
//! - A backup of a running node can miss the marker during a rename. `identity.json` then still records that one existed.
//!
//! A change of owner, mode or label affects none of these. The marker is renamed only after the journal's sync, so it is never
//! ahead of an intact journal. The rename needs no sync, and an older release may ignore the marker, because a marker that
//! lags never makes a member wait.

use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, UNIX_EPOCH};

use synod_consensus_core::FrameNumber;
use synod_files::read;

use super::{inject_write_fault, is_mutant};
use crate::driver::error::NodeError;
use crate::driver::storage::disk::{failed, rename_durably};

const PREFIX: &str = "reached.";
const FILE_LIMIT: usize = 1024;
/// The name of a marker whose content is not durable yet.
const DRAFT: &str = "reached.new";
/// The minimum interval between two renames, which keeps them from slowing a busy member down.
const RENAME_PAUSE: Duration = Duration::from_millis(500);

/// A marker in the directory `votes`.
#[derive(Debug)]
pub(super) struct Marker {
    votes: PathBuf,
    frame: FrameNumber,
    next_rename_at: Instant,
}

impl Marker {
    /// Lists the markers in the directory `votes`. An intact journal has at most one.
    pub(super) fn list(votes: &Path) -> io::Result<Vec<Self>> {
        let entries = match fs::read_dir(votes) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut markers = Vec::new();
        for entry in entries {
            let name = entry?.file_name();
            let frame = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.parse().ok());
            markers.extend(frame.map(|frame| Self::at(votes, FrameNumber(frame))));
        }
        Ok(markers)
    }

    /// Removes all markers from the directory `votes`.
    pub(super) fn remove_all(votes: &Path) -> io::Result<()> {
        Self::list(votes)?.iter().try_for_each(|marker| fs::remove_file(marker.path()))
    }

    /// Durably replaces all markers in the directory `votes` with a new one at `frame`.
    pub(super) fn replace_all(votes: &Path, frame: FrameNumber) -> Result<Self, NodeError> {
        let marker = Self::at(votes, frame);
        let draft = votes.join(DRAFT);
        inject_write_fault()?;
        write_own_identity(&draft).map_err(failed(&draft))?;
        inject_write_fault()?;
        Self::remove_all(votes).map_err(failed(votes))?;
        inject_write_fault()?;
        rename_durably(&draft, &marker.path())?;
        Ok(marker)
    }

    /// Returns true if this marker shows that the journal, which ends at `last_frame`, was restored.
    pub(super) fn shows_restore(&self, last_frame: FrameNumber) -> bool {
        let is_ahead = self.frame > last_frame && !is_mutant("gen-3-marker-any-frame");
        let path = self.path();
        let recorded: Option<String> = read::read_json(&path, FILE_LIMIT).ok();
        let is_original = path.metadata().is_ok_and(|file| recorded == Some(file_identity(&file)));
        is_ahead || (!is_original && !is_mutant("gen-3-marker-any-identity"))
    }

    /// Renames the marker to the `durable` frame, or returns the time to try again if the last rename was too recent.
    pub(super) fn follow(&mut self, durable: FrameNumber) -> Option<Instant> {
        if durable > self.frame && Instant::now() < self.next_rename_at {
            return Some(self.next_rename_at);
        }
        self.advance(durable);
        None
    }

    /// Renames the marker to the `durable` frame at once.
    pub(super) fn advance(&mut self, durable: FrameNumber) {
        if durable <= self.frame {
            return;
        }
        self.next_rename_at = Instant::now() + RENAME_PAUSE;
        match fs::rename(self.path(), self.path_at(durable)) {
            Ok(()) => self.frame = durable,
            // No vote depends on the marker, so the member continues.
            Err(error) => tracing::debug!(%error, "the marker in votes/ cannot be renamed"),
        }
    }

    fn at(votes: &Path, frame: FrameNumber) -> Self {
        Self { votes: votes.to_owned(), frame, next_rename_at: Instant::now() }
    }

    fn path(&self) -> PathBuf {
        self.path_at(self.frame)
    }

    fn path_at(&self, frame: FrameNumber) -> PathBuf {
        self.votes.join(format!("{PREFIX}{}", frame.0))
    }
}

/// Returns the inode and creation time of a file or directory.
pub(super) fn file_identity(metadata: &Metadata) -> String {
    // Some file systems store no creation time.
    let created = metadata.created().unwrap_or(UNIX_EPOCH);
    let created_ns = created.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    format!("{:x}-{created_ns:x}", metadata.ino())
}

fn write_own_identity(path: &Path) -> io::Result<()> {
    // `confirm-move` may run as root, so it must follow no link, and the node must be able to read the file.
    match fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = File::create_new(path)?;
    // Some file systems have no permissions.
    let _ = file.set_permissions(Permissions::from_mode(0o644));
    let identity = serde_json::to_string(&file_identity(&file.metadata()?))?;
    file.write_all(identity.as_bytes())?;
    file.sync_all()
}
