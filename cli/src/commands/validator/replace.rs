//! `synod validator replace` gives a member a new key in a single change, keeping its name and the
//! committee's size.
//!
//! A running member finds the new key as `validator.next.key` in its data directory, and switches to it when
//! the new epoch starts.

use std::fmt;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::write::{Existing, write_private};
use synod_node::config::Config;
use synod_node::driver::{create_journal_for_new_key, has_vote_journal, note_next_key};
use synod_node::home::read_genesis;
use synod_node::identity::{self, KeyPaths};
use synod_types::{Epoch, PublicKey, SecretKey};
use synod_wallet::keys::keystore::{random_secret, seal};

use crate::committee::change::{self, CurrentCommittee};
use crate::committee::leaving::LeavingNodes;
use crate::committee::options::ChangeOptions;
use crate::committee::ready;
use crate::context::Context;
use crate::members::parse_key;
use crate::output::{escape_line, shell_quote};
use crate::ownership::write_and_restore_owner;
use crate::wallet::password::PasswordSource;

/// Replace a member's lost or leaked key
///
/// The member keeps its name, and the committee keeps its size. The member does not need to be online.
///
/// If the member still has its data directory, generate the new key with `synod validator key FOLDER --next`;
/// a running node then switches keys without downtime. Otherwise, `synod init FOLDER --genesis genesis.json`
/// creates a new data directory and prints its key. On a closed network, the change then takes the old node off the
/// allowlist.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod validator replace node3\n  synod validator replace acme --key 3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29 --out change.json"
)]
pub(crate) struct Replace {
    /// Name of the member (3 is short for node3)
    name: String,
    /// New validator public key (64 hex digits) [default on a test network: generated in the local node's
    /// data directory]
    #[arg(long, value_name = "KEY", value_parser = parse_key)]
    key: Option<PublicKey>,
    #[command(flatten)]
    leaving: LeavingNodes,
    #[command(flatten)]
    options: ChangeOptions,
}

/// The output of `synod validator key --next`: the public key that will replace the member's current key.
#[derive(Debug, Serialize)]
struct NextKey {
    folder: String,
    file: String,
    key: PublicKey,
    #[serde(skip)]
    name: String,
}

impl Replace {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let current = CurrentCommittee::fetch(context)?;
        let at = current.member_index(&self.name)?;
        let mut members = current.record.members.clone();
        let name = members[at].name.clone();
        let key = match self.key {
            Some(key) => key,
            None => {
                let local = change::folder_of_node(context, &name).ok().filter(|folder| {
                    read_genesis(folder).is_ok_and(|genesis| genesis.hash() == current.genesis())
                });
                let folder = local.ok_or_else(|| {
                    Failure::usage(
                        codes::KEY_NEEDED,
                        format!("pass the new key of {} with --key KEY", escape_line(&name)),
                    )
                    .hint("generate a key on the member's machine with `synod validator key FOLDER --next`")
                })?;
                write_and_restore_owner(&folder, || next_key_of_local_node(context, &folder))?
            }
        };
        if let Some(owner) = members.iter().find(|member| member.key == key) {
            return Err(Failure::usage(
                codes::IS_MEMBER,
                format!("this is the current key of {}", escape_line(&owner.name)),
            )
            .hint("generate a new key on the member's machine with `synod validator key FOLDER --next`"));
        }
        members[at] = ready::joining_member_entry(context, &current, &name, key)?;
        let mut change = current.build_change(members)?;
        let mut what = format!("replace the key of {}", escape_line(&name));
        // Without `--key`, the key was generated in the member's own data directory, so the node stays.
        if self.key.is_some() {
            self.leaving.deny(context, &current, &mut change, &mut what)?;
        }
        self.options.sign_and_submit(context, current, change, &what)
    }
}

/// Returns the new validator public key for a node of the local test network, generating the key if needed. A
/// validator cannot vote without a vote journal, so a journal is also created if the node has lost its own.
fn next_key_of_local_node(context: &Context, folder: &Path) -> Outcome<PublicKey> {
    let (key, _) = load_or_create_next_key(folder, &PasswordSource::from_file(None))?;
    if !has_vote_journal(folder) {
        let current = CurrentCommittee::fetch_confirmed_by_quorum(context)?;
        if current.record.find(&key).is_none() {
            let next_epoch = Epoch(current.record.epoch.0.saturating_add(1));
            create_journal_for_new_key(folder, &key, next_epoch, current.genesis())
                .map_err(|error| Failure::failed(codes::FILE, error.to_string()))?;
        }
    }
    Ok(key)
}

/// Implements `synod validator key --next`, which generates the member's replacement key if needed and prints
/// its public key.
pub(super) fn show_next_key(context: &Context, folder: &Path, password: &PasswordSource) -> Outcome<()> {
    let is_reused =
        KeyPaths::of_folder(folder).validator_files().is_ok_and(|files| !files.pending.is_empty());
    let (key, file) = write_and_restore_owner(folder, || load_or_create_next_key(folder, password))?;
    // After a restore without `validator.json`, a retired and possibly stolen key looks like a pending one.
    if is_reused {
        context.output.warning(format_args!(
            "{} existed already; if this member has used that key before, move the file away and run the command again",
            file.display()
        ));
    }
    let name =
        Config::read(&folder.join("node.toml")).map_or_else(|_| "NAME".to_owned(), |config| config.name);
    if !has_vote_journal(folder) {
        context.output.warning(format_args!(
            "this data directory has no votes/, and a node cannot vote without that vote journal: \
             after the replacement, run `synod validator rejoin {}`",
            shell_quote(&name)
        ));
    }
    context.output.result(&NextKey {
        folder: folder.display().to_string(),
        file: file.display().to_string(),
        key,
        name,
    });
    Ok(())
}

/// Returns the replacement public key and its file, generating the key if none exists. A new key gets
/// the same password protection as the node's other keys.
fn load_or_create_next_key(folder: &Path, password: &PasswordSource) -> Outcome<(PublicKey, PathBuf)> {
    let paths = KeyPaths::of_folder(folder);
    let failed = |error: identity::IdentityError| Failure::failed(codes::VALIDATOR_KEY, error.to_string());
    let genesis = if paths.identity_key().exists() { read_genesis(folder).ok() } else { None };
    let genesis = genesis.ok_or_else(|| {
        Failure::usage(codes::NO_FOLDER, format!("{} is not a node's data directory", folder.display())).hint(
            "if the member has lost its data directory, `synod init FOLDER --genesis genesis.json` \
                 creates a new one with a new key",
        )
    })?;
    let is_sealed = identity::needs_password(folder).map_err(failed)?;
    let password = is_sealed
        .then(|| password.read_existing(&format!("the keys in {}", folder.display()), &paths.identity_key()))
        .transpose()?;
    // Verify the password now, because the node will open the new key with the password of its other keys.
    identity::open(folder, genesis.testnet, &[0; 32], password.as_ref()).map_err(failed)?;
    if let Some(file) = paths.validator_files().map_err(failed)?.into_newest_replacement().map_err(failed)? {
        let key = file.open(genesis.testnet, password.as_ref()).map_err(failed)?;
        return Ok((key.public(), file.path));
    }
    let path = paths.next_replacement_path();
    let seed = random_secret()?;
    let key = SecretKey::from_seed(&seed).public();
    // Record the key as unused before writing it. Only a key that is not on disk yet is certain to have
    // signed nothing.
    note_next_key(folder, &key).map_err(|error| Failure::failed(codes::FILE, error.to_string()))?;
    match &password {
        Some(password) => write_private(&path, seal(&seed, password)?.to_json().as_bytes(), Existing::Keep)
            .map_err(|error| Failure::file(&path, &error))?,
        None => identity::write_plain(&path, &seed).map_err(failed)?,
    }
    Ok((key, path))
}

impl fmt::Display for NextKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { folder, file, key, name } = self;
        writeln!(formatter, "✓ the member's next key is in {file}; back up that file")?;
        writeln!(formatter, "  key   {key}")?;
        write!(
            formatter,
            "  next  synod validator replace {} --key {key} --out change.json --member {}",
            shell_quote(name),
            shell_quote(folder)
        )
    }
}
