//! Remembers a mint from its sending until a command has reported it.
//!
//! Any account can carry a signed change. So a mint may take effect although the wallet's own transaction has failed or
//! expired, which is all that the payment engine can see. Other changes do no harm if they are made again.

use std::io::ErrorKind;
use std::path::PathBuf;

use synod_files::read::{FileError, read_bytes};
use synod_files::write::{Existing, write_private};
use synod_types::committee::SignedChange;
use synod_types::hash::sha256;
use synod_types::rules::Amendment;
use synod_wallet::home::private_folder;

use super::change::Standing;
use super::fate::{is_made, unless_without_effect};
use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::wallet::payments::store::Store;

/// No transaction can carry a longer change.
const LENGTH_LIMIT: usize = 256 * 1024;

pub(super) fn mints(signed: &SignedChange) -> bool {
    signed.change.amendments().iter().any(|one| matches!(one, Amendment::Mint(..)))
}

/// The file for the unreported mint of one command.
pub(super) struct SentMint {
    path: PathBuf,
    /// True if the mint has a reference, which must find it again even after a report.
    has_reference: bool,
}

impl SentMint {
    pub(super) fn of(
        context: &Context,
        standing: &Standing,
        request: &str,
        reference: Option<&str>,
    ) -> Outcome<Self> {
        // The files stay where release 0.4.0 looks for them.
        let [_, outbox, _] = Store::directories(&context.wallet()?, &standing.session.network);
        let name =
            reference.map_or_else(|| request.to_owned(), |name| format!("reference {}", name.to_lowercase()));
        let path = outbox.join("mints").join(sha256(&[name.as_bytes()]).to_string());
        Ok(Self { path, has_reference: reference.is_some() })
    }

    /// Fails unless a new mint in the epoch of `standing` would be the only one.
    pub(super) fn demand_no_effect(&self, standing: &Standing) -> Outcome<()> {
        let bytes = match read_bytes(&self.path, LENGTH_LIMIT) {
            Err(FileError::Read { source, .. }) if source.kind() == ErrorKind::NotFound => return Ok(()),
            read => read?,
        };
        let earlier = SignedChange::from_bytes(&bytes).map_err(|error| {
            Failure::failed("record_damaged", format!("{}: {error}", self.path.display()))
                .hint("the same mint was sent before, and may have been made; --again mints all the same")
        })?;
        let fate = unless_without_effect(standing, &earlier)?;
        fate.map_or(Ok(()), |fate| Err(fate.at("the same mint was sent before")))
    }

    pub(super) fn write(&self, signed: &SignedChange) -> Outcome<()> {
        private_folder(self.path.parent().expect("it is in a folder"))?;
        write_private(&self.path, &signed.to_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&self.path, &error))
    }

    /// Forgets the mint if the command's outcome says that it was made.
    pub(super) fn reported(&self, outcome: Outcome<()>) -> Outcome<()> {
        if !self.has_reference && outcome.as_ref().err().is_none_or(is_made) {
            // A file that stays makes the next command report the mint again.
            let _ = std::fs::remove_file(&self.path);
        }
        outcome
    }
}
