//! Implements `synod validator sign` and `submit`, which both work on a [change file](crate::committee::file).

use std::path::PathBuf;

use clap::Args;
use synod_client::failure::{Exit, Outcome};
use synod_types::codec;
use synod_types::hash::sha256;

use crate::committee::change::{Approvers, CurrentCommittee};
use crate::committee::file::{describe_difference, parse, read, write};
use crate::committee::ready::{self, Force};
use crate::committee::submission::SubmissionOptions;
use crate::context::Context;

/// Add a member's approval to a committee change file
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod validator sign change.json --member /srv/synod")]
pub(crate) struct Sign {
    /// Change file to sign; the file is updated in place
    file: PathBuf,
    #[command(flatten)]
    approvers: Approvers,
}

/// Submit a committee change that a quorum has approved
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod validator submit change.json --from alice")]
pub(crate) struct Submit {
    /// Change file to submit
    file: PathBuf,
    #[command(flatten)]
    force: Force,
    #[command(flatten)]
    submission: SubmissionOptions,
}

impl Sign {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let current = CurrentCommittee::fetch(context)?;
        let mut signed = read(&self.file, &current)?;
        let what = describe_difference(&current, &signed)?;
        // Only warn here. Members can still be started or upgraded before `submit`, which enforces the check.
        match ready::check_members_ready(context, &current, &signed.change, Force::default(), false) {
            Err(failure) if failure.exit() != Exit::Interrupted => context.output.warning(failure),
            checked => checked?,
        }
        self.approvers.approve(context, &current, &mut signed, &what)?;
        write(context, &self.file, &current, &signed, &what)
    }
}

impl Submit {
    /// Resumes an earlier submission of the same change file that ended before showing its result. Returns
    /// true if there was one. See [`SubmissionOptions::resume`].
    pub(super) fn resume(&mut self, context: &Context) -> Outcome<bool> {
        let change = codec::encode(&parse(&self.file)?.change);
        self.submission.resume(context, format!("submit {}", sha256(&[&change])))
    }

    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let current = CurrentCommittee::fetch(context)?;
        let signed = read(&self.file, &current)?;
        let what = describe_difference(&current, &signed)?;
        ready::check_members_ready(context, &current, &signed.change, self.force, true)?;
        self.submission.submit_change(context, &current, &signed, &what)
    }
}
