//! The `--checked` and `--unchecked` flags, and the text that tells the user whether a result was verified.
//!
//! Unlike wallet commands, `chain tx` and `chain block` do not pin a network on first use. If they skip
//! verification, their JSON has `"checked": false`, and `settled` only repeats the node's claim. A proven
//! result gets a note if the ordering of any epoch assumes honest members, as Paxos does.

use clap::{ArgMatches, Args, Command, FromArgMatches};
use synod_client::Check;
use synod_client::failure::Outcome;

use crate::node_flags::with_node_flags;

// The flags of every command that proves its result. `Checking` reads them.
#[derive(Debug, Clone, Args)]
pub(crate) struct CheckFlags {
    /// Fail unless the committee's signatures prove the result
    #[arg(long, conflicts_with = "unchecked")]
    checked: bool,
    /// Trust the node and request no proofs
    #[arg(long)]
    unchecked: bool,
}

/// The verification mode that the [`CheckFlags`] of the running command select.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Checking {
    Required,
    WherePossible,
    Off,
}

impl Checking {
    /// Fails if `--checked` was given and the result is not proven.
    pub(crate) fn require_proof_if_checked(self, check: &Check) -> Outcome<()> {
        if self == Self::Required { check.require_proven() } else { Ok(()) }
    }
}

impl FromArgMatches for Checking {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_set = |flag| matches!(matches.try_get_one(flag), Ok(Some(true)));
        match matches.subcommand() {
            Some((_, below)) => Self::from_arg_matches(below),
            None if is_set("checked") => Ok(Self::Required),
            None if is_set("unchecked") => Ok(Self::Off),
            None => Ok(Self::WherePossible),
        }
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|read| *self = read)
    }
}

impl Args for Checking {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// Returns a note on verification to print below a command's result, with a leading newline. The note says
/// why the result has no proof, or which extra trust assumption its proof needs. The string is empty if there
/// is nothing to report.
pub(crate) fn verification_note(check: &Check) -> String {
    match check {
        Check::Proven(Some(weakest)) => {
            format!(
                "\n  safe if {} in epoch {}, which {} ordered",
                weakest.assumes, weakest.epoch, weakest.ordering
            )
        }
        Check::Unproven(reason) => format!("\n  not checked: {}", with_node_flags(reason)),
        Check::Proven(None) | Check::Skipped => String::new(),
    }
}

/// Returns the text to print for a block's finality: the given description, or "not checked" if the block
/// could not be verified.
pub(crate) fn finality_or_not_checked(finality: String, check: &Check) -> String {
    if matches!(check, Check::Unproven(_)) { "not checked".to_owned() } else { finality }
}
