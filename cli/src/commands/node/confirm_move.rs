//! `synod node confirm-move`: lets a member vote with a moved data directory, without waiting for its peers.
//!
//! The command needs the directory's new identity, so that a start script cannot confirm a restored backup too.

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_node::config::Config;
use synod_node::driver::{
    DirectoryIdentity, confirm_journal_identity, has_vote_journal, unconfirmed_journal_identity,
};
use synod_node::home;

use crate::context::Context;
use crate::node_start::failure;
use crate::output::shell_quote;
use crate::ownership::write_and_restore_owner;

/// Confirm that a member's data directory was moved, and not restored from a backup
///
/// A member whose vote journal (votes/) is a copy votes only after enough other members have responded. This command
/// ends that wait without any peer, whether the node runs or not. Use it only if the copy was made after the member
/// last ran: a member that has forgotten votes can fork the chain.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod node confirm-move\n  synod node confirm-move 2a41c7-18f3b2c4d5e6f708 --config acme/paris/node.toml"
)]
pub(crate) struct ConfirmMove {
    /// The journal's new identity, which `synod doctor` and the node's log show; omit it to have it shown
    identity: Option<String>,
    /// The node's configuration file
    #[arg(long, value_name = "FILE", default_value = "node.toml")]
    config: PathBuf,
}

#[derive(Serialize)]
struct Confirmation {
    /// The identity that was confirmed, or `null` if the journal needed no confirmation.
    confirmed: Option<String>,
    is_running: bool,
}

impl ConfirmMove {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let config = Config::read(&self.config).map_err(|error| failure(&error.into()))?;
        let confirmed = write_and_restore_owner(&config.folder, || self.confirm(&config))?;
        context.output.result(&Confirmation { confirmed, is_running: home::is_locked(&config.folder) });
        Ok(())
    }

    fn confirm(&self, config: &Config) -> Outcome<Option<String>> {
        if !has_vote_journal(&config.folder) {
            let sentence = format!("{} has no usable vote journal (votes/) to confirm", config.name);
            return Err(Failure::failed(codes::NO_VOTE, sentence).hint(
                "a member without a journal must rejoin; see \"Replace a lost disk\" in docs/recovery.md",
            ));
        }
        let Some(identity) = unconfirmed_journal_identity(&config.folder) else {
            return self.require_own_identity(config).map(|()| None);
        };
        if self.identity != Some(identity.to_string()) {
            let sentence = match &self.identity {
                Some(_) => {
                    format!("the vote journal of {} has another identity, so it is another copy", config.name)
                }
                None => format!("the vote journal of {} is a copy, and has not been confirmed", config.name),
            };
            return Err(Failure::failed(codes::JOURNAL_COPIED, sentence).hint(format!(
                "if this copy was made after the member last ran, run `synod node confirm-move {identity} --config {}`. \
                 Otherwise see \"Restore a machine from a backup\" in docs/recovery.md",
                shell_quote(self.config.display())
            )));
        }
        confirm_journal_identity(&config.folder, &identity).map_err(|error| failure(&error.into()))?;
        Ok(Some(identity.to_string()))
    }

    /// Rejects the identity of another directory, which suggests that the command runs in the original of the copy.
    fn require_own_identity(&self, config: &Config) -> Outcome<()> {
        let own = DirectoryIdentity::of_journal(&config.folder).map_err(|error| failure(&error.into()))?;
        if self.identity.as_ref().is_none_or(|given| *given == own.to_string()) {
            return Ok(());
        }
        let sentence = format!(
            "the vote journal of {} in this directory is no copy, and has another identity",
            config.name
        );
        Err(Failure::failed(codes::JOURNAL_COPIED, sentence)
            .hint("run the command in the directory of the waiting node"))
    }
}

impl fmt::Display for Confirmation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match (&self.confirmed, self.is_running) {
            (None, _) => "✓ the vote journal needs no confirmation",
            (Some(_), true) => "✓ the move is confirmed, and the running node stops waiting; now delete the original's votes/",
            (Some(_), false) => "✓ the move is confirmed, and the node will not wait at its next start; now delete the original's votes/",
        })
    }
}
