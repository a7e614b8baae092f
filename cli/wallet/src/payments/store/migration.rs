//! The one-way migration of an account from the two stores of releases up to 0.4.0.
//!
//! The steps run under the account lock that those releases take, too. Each step is durable and can be repeated, so the process may
//! be killed at any point:
//!
//! 1. Put a record with an unknown version into `outbox/`. Every earlier release stops at it before it signs.
//! 2. Append an unknown event to the journal in `lists/`, at which every earlier release stops as well.
//! 3. Copy the records into the new journal. The old files stay.
//! 4. Append a second unknown event, which says that the new journal is complete.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, sync_folder, write_private};

use super::legacy::{self, LegacyRecords, MARKER_FILE, MIGRATED_LINE, MIGRATING_LINE};
use super::log::damaged_journal_error;
use crate::home::create_private_directory;
use crate::home::network::Network;

const MARKER: &str = "{\"version\": 2, \"id\": \"\", \"created_at\": 0, \"raw\": \"0x\"}\n";

/// The paths at which releases up to 0.4.0 store one account's payments.
pub(super) struct LegacyMigration {
    pub(super) outbox: PathBuf,
    pub(super) list: PathBuf,
}

impl LegacyMigration {
    /// Returns true if the account's legacy payment records have all been copied to `journal`, and both
    /// legacy stores are marked so that older releases refuse to use them.
    pub(super) fn is_finished(&self, journal: &Path) -> Outcome<bool> {
        let is_complete = self.list_ends_with(MIGRATED_LINE);
        if is_complete && !journal.exists() {
            return Err(damaged_journal_error(
                journal,
                "the account's payments were moved to this file, and it is missing",
            ));
        }
        Ok(is_complete && self.outbox.join(MARKER_FILE).exists())
    }

    /// Writes a marker into both legacy payment stores. Releases up to 0.4.0 cannot parse the markers, so
    /// they stop before signing anything for this account.
    pub(super) fn lock_out_earlier_releases(&self) -> Outcome<()> {
        create_private_directory(&self.outbox)?;
        let marker = self.outbox.join(MARKER_FILE);
        write_private(&marker, MARKER.as_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&marker, &error))?;
        if self.list_ends_with(MIGRATING_LINE) {
            return Ok(());
        }
        let directory = self.list.parent().expect("the file is in a directory");
        create_private_directory(directory)?;
        let length = legacy::replay_list(&self.list, drop)?;
        let mark = || {
            // The last line is either cut short, or lacks only its line end.
            let mut file = self.open_list()?;
            file.set_len(length.saturating_sub(1))?;
            let line_end = if length > 0 { "\n" } else { "" };
            file.write_all(format!("{line_end}{MIGRATING_LINE}\n").as_bytes())?;
            file.sync_data()?;
            sync_folder(directory)
        };
        mark().map_err(|error| Failure::file(&self.list, &error))
    }

    /// Reads all of the account's legacy payment records, for both payment lists and single payments.
    pub(super) fn read(&self, network: &Network) -> Outcome<LegacyRecords> {
        self.read_outbox(network, LegacyRecords::from_list_journal(&self.list)?)
    }

    /// Adds the single payments in the account's legacy `outbox/` directory to `records`, including rejected
    /// ones.
    pub(super) fn read_outbox(
        &self,
        network: &Network,
        mut records: LegacyRecords,
    ) -> Outcome<LegacyRecords> {
        records.add_outbox(&self.outbox.join("refused"), network, true)?;
        records.add_outbox(&self.outbox, network, false)?;
        Ok(records)
    }

    /// Marks the migration as complete, by appending a final marker line to the legacy journal of list
    /// payments.
    pub(super) fn finish(&self) -> Outcome<()> {
        let mark = || {
            let mut file = self.open_list()?;
            file.write_all(format!("{MIGRATED_LINE}\n").as_bytes())?;
            file.sync_data()
        };
        mark().map_err(|error| Failure::file(&self.list, &error))
    }

    fn open_list(&self) -> io::Result<File> {
        File::options().create(true).append(true).mode(0o600).open(&self.list)
    }

    fn list_ends_with(&self, line: &str) -> bool {
        let expected = format!("{line}\n").into_bytes();
        let mut found = vec![0; expected.len()];
        let read = File::open(&self.list).and_then(|file| {
            let start = file.metadata()?.len().saturating_sub(expected.len() as u64);
            file.read_exact_at(&mut found, start)
        });
        read.is_ok() && found == expected
    }
}
