//! `synod validator key` generates a member's keys before its network exists.
//!
//! A genesis contains the members' public keys, and a private key should never leave its machine. Each member
//! therefore generates its own keys first, and sends the public key to the network's founder.

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::PublicKey;

use crate::context::Context;
use crate::output::shell_quote;
use crate::ownership::write_and_restore_owner;
use crate::setup::keys::{KEY_FILES, NodeKeys};
use crate::wallet::password::PasswordSource;

/// Generate a member's keys before its network is created
///
/// Writes the password-protected node.key and validator.key, and an empty vote journal (votes/), to the data
/// directory. Send the printed public key to the network's founder, who adds it with `synod init … --member
/// NAME=KEY`. Once you have the founder's genesis.json, complete the data directory with `synod init FOLDER
/// --genesis genesis.json`.
///
/// With --next, writes validator.next.key to an existing member's data directory instead, for use with `synod
/// validator replace`. The node may keep running.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod validator key /srv/synod\n  synod validator key /srv/synod --next"
)]
pub(crate) struct Key {
    /// Data directory of the member's node
    folder: PathBuf,
    /// Generate a replacement for the member's current key, or show the replacement if it exists
    #[arg(long)]
    next: bool,
    #[command(flatten)]
    password: PasswordSource,
}

/// The output of `synod validator key`: the new validator public key and peer id.
#[derive(Debug, Serialize)]
struct MadeKeys {
    folder: String,
    key: PublicKey,
    peer_id: String,
}

impl Key {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        if self.next {
            return super::replace::show_next_key(context, &self.folder, &self.password);
        }
        if let Some(name) = KEY_FILES.into_iter().find(|name| self.folder.join(name).exists()) {
            let path = self.folder.join(name);
            let message = format!("{} exists already and will not be replaced", path.display());
            return Err(Failure::failed(codes::EXISTS, message).hint(
                "choose another directory, or pass --next to generate a replacement for this \
                     member's key",
            ));
        }
        let keys = NodeKeys::generate(true)?;
        let password = self.password.read_new("the member's keys", &context.output)?;
        let progress = context.output.progress("encrypting keys");
        write_and_restore_owner(&self.folder, || keys.write(&self.folder, Some(&password)))?;
        drop(progress);
        let key = keys
            .validator
            .ok_or_else(|| Failure::failed(codes::VALIDATOR_KEY, "no validator key was generated"))?;
        context.output.result(&MadeKeys {
            folder: self.folder.display().to_string(),
            key,
            peer_id: keys.peer.to_string(),
        });
        Ok(())
    }
}

impl fmt::Display for MadeKeys {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { folder, key, peer_id } = self;
        writeln!(
            formatter,
            "✓ generated a member's keys in {folder}; back up node.key and validator.key, and send \
             the following to the network's founder:"
        )?;
        writeln!(formatter, "  key      {key}")?;
        writeln!(formatter, "  address  /ip4/ADDRESS/tcp/30300/p2p/{peer_id}")?;
        writeln!(formatter, "Next:")?;
        writeln!(formatter, "  the founder runs: synod init NET --ordering pbft … --member NAME={key}")?;
        write!(
            formatter,
            "  then, with the founder's genesis.json: synod init {} --genesis genesis.json --bootstrap ADDRESS",
            shell_quote(folder)
        )
    }
}
