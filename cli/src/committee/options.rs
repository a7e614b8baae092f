//! Takes a new committee change through its steps: the readiness check, the approvals, and a file or the submission.

use std::path::PathBuf;

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::committee::{CommitteeChange, SignedChange};

use super::change::{self, Approvers, CurrentCommittee};
use super::submission::SubmissionOptions;
use super::{file, ready};
use crate::context::Context;
use crate::output_file::is_key_or_archive;

/// The flags shared by all commands that create a committee change.
#[derive(Debug, Args)]
pub(crate) struct ChangeOptions {
    /// Write the change to a file for other members to sign, instead of submitting it
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Overwrite the --out file even if it holds a pending signed change or other data
    #[arg(long, requires = "out")]
    overwrite: bool,
    #[command(flatten)]
    approvers: Approvers,
    #[command(flatten)]
    force: ready::Force,
    #[command(flatten)]
    pub(crate) submission: SubmissionOptions,
}

impl ChangeOptions {
    pub(crate) fn sign_and_submit(
        self,
        context: &Context,
        current: CurrentCommittee,
        change: CommitteeChange,
        what: &str,
    ) -> Outcome<()> {
        // With `--out`, readiness problems are only warnings, because `submit` checks again. A protocol
        // switch is the exception, and is rejected immediately.
        let is_binding = self.out.is_none() || change::ordering_of(&change) != current.record.ordering;
        let mut signed = match &self.out {
            Some(path) if is_key_or_archive(path) => {
                let message =
                    format!("{} holds a key or an archive, and will not be replaced", path.display());
                return Err(Failure::failed(codes::EXISTS, message).hint("choose another file with --out"));
            }
            Some(path) if !self.overwrite => file::prepare_change_keeping_signatures(path, &current, change)?,
            _ => SignedChange::new(change),
        };
        ready::check_members_ready(context, &current, &signed.change, self.force, is_binding)?;
        self.approvers.approve(context, &current, &mut signed, what)?;
        match &self.out {
            Some(path) => file::write(context, path, &current, &signed, what),
            None => self.submission.submit_change(context, &current, &signed, what),
        }
    }
}
