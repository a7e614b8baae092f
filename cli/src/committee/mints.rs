//! Records each mint on disk from its submission until a command reports it, to prevent minting twice.
//!
//! Any account can submit a signed change. A mint can therefore take effect even if the wallet's own
//! transaction failed or expired, which the payment engine cannot detect. Other kinds of change need no
//! record, because repeating them is harmless.

use std::io::ErrorKind;
use std::path::PathBuf;

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::read::{FileError, read_bytes};
use synod_files::write::{Existing, write_private};
use synod_types::committee::SignedChange;
use synod_types::hash::sha256;
use synod_types::rules::Amendment;
use synod_wallet::home::create_private_directory;
use synod_wallet::payments::store::Store;

use super::change::CurrentCommittee;
use super::change_status::{failure_if_possibly_applied, reports_change_applied};
use crate::context::Context;

/// The maximum size of a recorded mint, in bytes. No transaction can contain a larger change.
const LENGTH_LIMIT: usize = 256 * 1024;

pub(super) fn contains_mint(signed: &SignedChange) -> bool {
    signed.change.amendments().iter().any(|amendment| matches!(amendment, Amendment::Mint(..)))
}

/// A file that records a submitted request to mint coins until the user has seen its result. It keeps a
/// repeated command from minting twice.
pub(super) struct SentMint {
    path: PathBuf,
    /// True if the mint has an idempotency key (`--reference`). Its record is then kept permanently, so that
    /// reusing the key never mints again.
    has_reference: bool,
}

impl SentMint {
    pub(super) fn of(
        context: &Context,
        current: &CurrentCommittee,
        request: &str,
        reference: Option<&str>,
    ) -> Outcome<Self> {
        // Keep the files in the location where release 0.4.0 looks for them.
        let [_, outbox, _] = Store::directories(&context.wallet_directory()?, &current.session.network);
        let name =
            reference.map_or_else(|| request.to_owned(), |name| format!("reference {}", name.to_lowercase()));
        let path = outbox.join("mints").join(sha256(&[name.as_bytes()]).to_string());
        Ok(Self { path, has_reference: reference.is_some() })
    }

    /// Fails if the previously recorded mint took effect or may have done so, because a new mint would then
    /// duplicate it.
    pub(super) fn require_no_earlier_effect(&self, current: &CurrentCommittee) -> Outcome<()> {
        let bytes = match read_bytes(&self.path, LENGTH_LIMIT) {
            Err(FileError::Read { source, .. }) if source.kind() == ErrorKind::NotFound => return Ok(()),
            read => read?,
        };
        let earlier = SignedChange::from_bytes(&bytes).map_err(|error| {
            Failure::failed(codes::RECORD_DAMAGED, format!("{}: {error}", self.path.display())).hint(
                "the same mint was sent before, and may have taken effect; pass --again to mint \
                     anyway",
            )
        })?;
        let change_status = failure_if_possibly_applied(current, &earlier)?;
        change_status
            .map_or(Ok(()), |change_status| Err(change_status.with_location("the same mint was sent before")))
    }

    pub(super) fn write(&self, signed: &SignedChange) -> Outcome<()> {
        create_private_directory(self.path.parent().expect("the record's path has a parent directory"))?;
        write_private(&self.path, &signed.to_bytes(), Existing::Replace)
            .map_err(|error| Failure::file(&self.path, &error))
    }

    /// Deletes the mint's record once `outcome` tells the user that the coins were minted. The record is kept
    /// if the mint has an idempotency key. Returns `outcome` unchanged.
    pub(super) fn clear_if_reported(&self, outcome: Outcome<()>) -> Outcome<()> {
        if !self.has_reference && outcome.as_ref().err().is_none_or(reports_change_applied) {
            // If the deletion fails, the next command merely reports the mint again.
            let _ = std::fs::remove_file(&self.path);
        }
        outcome
    }
}
