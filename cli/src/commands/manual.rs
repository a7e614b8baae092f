//! `synod manual`: writes the manual pages.

use std::fmt;
use std::path::PathBuf;

use clap::{Args, Command};
use serde::Serialize;
use synod_client::failure::{Failure, Outcome};

use crate::context::Context;

/// Write a manual page for each command
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod manual ~/.local/share/man/man1\n  man synod-wallet-pay")]
pub(crate) struct Manual {
    /// Directory to write the pages to
    folder: PathBuf,
}

#[derive(Debug, Serialize)]
struct ManualReport {
    folder: String,
}

impl Manual {
    /// Writes the manual pages.
    ///
    /// # Errors
    /// Fails if the files cannot be written.
    pub(crate) fn run(self, command: Command, context: &Context) -> Outcome<()> {
        let written = std::fs::create_dir_all(&self.folder)
            .and_then(|()| clap_mangen::generate_to(command, &self.folder));
        written.map_err(|error| Failure::file(&self.folder, &error))?;
        context.output.result(&ManualReport { folder: self.folder.display().to_string() });
        Ok(())
    }
}

impl fmt::Display for ManualReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ wrote the manual pages to {}", self.folder)
    }
}
