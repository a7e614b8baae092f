//! `synod validator key`: makes a member's keys before its network exists.
//!
//! A genesis contains its members' public keys, and a private key should never leave its machine. So each member
//! makes its own keys first, and sends the public one to the network's founder.

use std::fmt;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;
use synod_types::PublicKey;

use crate::commands::init::keys::{KEY_FILES, NodeKeys};
use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::output::shell_word;
use crate::ownership::keeping_owner;
use crate::wallet::password::PasswordSource;

/// Make a member's keys before its network is made
///
/// The folder gets node.key and validator.key, protected by a password, and an empty votes/. The founder of the
/// network adds the printed public key with `synod init … --member NAME=KEY`. With the founder's genesis.json, `synod
/// init FOLDER --genesis genesis.json` completes the folder.
///
/// With --next, a member's folder gets validator.next.key instead, for `synod validator replace`. Its node may run.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod validator key /srv/synod\n  synod validator key /srv/synod --next"
)]
pub(crate) struct Key {
    /// The node's folder
    folder: PathBuf,
    /// Make the key that is to replace the member's present one, or show it again
    #[arg(long)]
    next: bool,
    #[command(flatten)]
    password: PasswordSource,
}

/// The public part of the keys.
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
            return Err(Failure::failed("exists", message)
                .hint("choose another folder; --next makes a key that replaces this member's"));
        }
        let keys = NodeKeys::fresh(true)?;
        let password = self.password.choose("the member's keys", &context.output)?;
        let progress = context.output.progress("sealing keys");
        keeping_owner(&self.folder, || keys.write(&self.folder, Some(&password)))?;
        drop(progress);
        let key = keys.validator.ok_or_else(|| Failure::failed("validator_key", "no key was made"))?;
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
            "✓ made a member's keys in {folder}; back up node.key and validator.key, and send these to the network's founder:"
        )?;
        writeln!(formatter, "  key      {key}")?;
        writeln!(formatter, "  address  /ip4/ADDRESS/tcp/30300/p2p/{peer_id}")?;
        writeln!(formatter, "Next:")?;
        writeln!(formatter, "  the founder runs: synod init NET --ordering pbft … --member NAME={key}")?;
        write!(
            formatter,
            "  then, with the founder's genesis.json: synod init {} --genesis genesis.json --bootstrap ADDRESS",
            shell_word(folder)
        )
    }
}
