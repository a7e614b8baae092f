//! Remembers a mint from its sending until a command has reported it.
//!
//! Any account can carry a signed change. So a mint may take effect although the wallet's own transaction has failed or
//! expired, and has left the outbox. Other changes do no harm if they are made again.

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
use crate::wallet::outbox::Outbox;

/// No transaction can carry a longer change.
const LENGTH_LIMIT: usize = 256 * 1024;

pub(super) fn mints(signed: &SignedChange) -> bool {
    signed.change.amendments().iter().any(|one| matches!(one, Amendment::Mint(..)))
}

/// The file for the unreported mint of one command.
pub(super) struct SentMint(PathBuf);

impl SentMint {
    pub(super) fn of(context: &Context, standing: &Standing, request: &str) -> Outcome<Self> {
        let folder = Outbox::folder(&context.wallet()?, &standing.session.network).join("mints");
        Ok(Self(folder.join(sha256(&[request.as_bytes()]).to_string())))
    }

    /// Fails unless a new mint in the epoch of `standing` would be the only one.
    pub(super) fn demand_no_effect(&self, standing: &Standing) -> Outcome<()> {
        let bytes = match read_bytes(&self.0, LENGTH_LIMIT) {
            Err(FileError::Read { source, .. }) if source.kind() == ErrorKind::NotFound => return Ok(()),
            read => read?,
        };
        let earlier = SignedChange::from_bytes(&bytes).map_err(|error| {
            Failure::failed("record_damaged", format!("{}: {error}", self.0.display()))
                .hint("the same mint was sent before, and may have been made; --again mints all the same")
        })?;
        let fate = unless_without_effect(standing, &earlier)?;
        fate.map_or(Ok(()), |fate| Err(fate.at("the same mint was sent before (--again makes a second one)")))
    }

    pub(super) fn write(&self, signed: &SignedChange) -> Outcome<()> {
        private_folder(self.0.parent().expect("it is in a folder"))?;
        write_private(&self.0, &signed.to_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&self.0, &error))
    }

    /// Forgets the mint if the command's outcome says that it was made.
    pub(super) fn reported(&self, outcome: Outcome<()>) -> Outcome<()> {
        if outcome.as_ref().err().is_none_or(is_made) {
            // A file that stays makes the next command report the mint again.
            let _ = std::fs::remove_file(&self.0);
        }
        outcome
    }
}
