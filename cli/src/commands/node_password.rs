//! `synod node password`: changes the password of the keys in a node's folder.
//!
//! A node has several key files and one password. So all keys are first written under the new password beside their
//! files, and only then moved into place. A node also tries the key beside a file, so at every moment one of the two
//! passwords starts it. The same command finishes an interrupted change.

use std::fmt;
use std::fs::File;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_files::write::{Existing, sync_folder, write_private};
use synod_node::identity::{self, NEXT_VALIDATOR_KEY_FILE, NODE_KEY_FILE, Password, VALIDATOR_KEY_FILE};
use synod_node::keyfile::{KeyFile, KeyFileError};
use synod_node::{files, home};
use synod_types::SecretKey;

use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::output::count;
use crate::ownership::copy_owner;
use crate::wallet::keystore::seal;
use crate::wallet::password::PasswordChange;

/// The keys that a node opens. Its folder may also hold keys that were replaced.
const IN_USE: [&str; 3] = [NODE_KEY_FILE, VALIDATOR_KEY_FILE, NEXT_VALIDATOR_KEY_FILE];
/// Key files are far smaller.
const LENGTH_LIMIT: usize = 16 * 1024;
const KEYS: &str = "the node's keys";

/// Change the password of a node's keys
///
/// Stop the node first. After a crash, either the old password starts the node or the new one, and the same command
/// finishes the change. Backups keep the old password.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod node password acme/paris\n  synod node password /var/lib/synod --password-file old.txt --new-password-file new.txt"
)]
pub(crate) struct ChangePassword {
    /// The node's folder
    folder: PathBuf,
    #[command(flatten)]
    passwords: PasswordChange,
}

#[derive(Debug, Serialize)]
struct Changed {
    key_files: Vec<String>,
}

impl ChangePassword {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let sealed = self.sealed_files()?;
        self.demand_stopped()?;
        let old = self.passwords.old.ask(KEYS)?;
        // A wrong password is told before a new one is asked for, unless an earlier run has moved on to the new one.
        let opened: Vec<_> =
            sealed.iter().map(|(path, file)| open(path, file, &old)).collect::<Outcome<_>>()?;
        let new = match opened.iter().any(Option::is_some) || self.passwords.has_new_file() {
            true => self.passwords.choose(KEYS, &context.output)?,
            false => return Err(wrong_password(&sealed[0].0)),
        };
        let mut keys = Vec::new();
        for ((path, file), key) in sealed.iter().zip(opened) {
            match key.map_or_else(|| open(path, file, &new), |key| Ok(Some(key)))? {
                Some(key) => keys.push((path, key)),
                None if IN_USE.iter().any(|name| path.ends_with(name)) => return Err(wrong_password(path)),
                None => context
                    .output
                    .warning(format_args!("{} has another password, and keeps it", path.display())),
            }
        }
        self.demand_stopped()?;
        keys.iter().try_for_each(|(path, key)| write_beside(path, key, &new))?;
        keys.iter().try_for_each(|(path, _)| move_into_place(path))?;
        context.output.result(&Changed {
            key_files: keys.iter().map(|(path, _)| path.display().to_string()).collect(),
        });
        Ok(())
    }

    /// The folder's encrypted keys; at least one.
    fn sealed_files(&self) -> Outcome<Vec<(PathBuf, KeyFile)>> {
        let failed =
            |error: std::io::Error| Failure::file(&self.folder, &error).hint("name the node's folder");
        let mut sealed = Vec::new();
        for entry in std::fs::read_dir(&self.folder).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            if path.extension().is_some_and(|extension| extension == "key") {
                let text = zeroize::Zeroizing::new(files::read_text(&path, LENGTH_LIMIT)?);
                if text.trim_start().starts_with('{') {
                    sealed.push((
                        path.clone(),
                        KeyFile::from_json(&text).map_err(|error| damaged(&path, &error))?,
                    ));
                }
            }
        }
        sealed.sort_by(|(one, _), (other, _)| one.cmp(other));
        if sealed.is_empty() {
            return Err(Failure::failed(
                "no_password",
                format!("{} has no key with a password", self.folder.display()),
            )
            .hint("name a node's folder; the keys of test networks have no password"));
        }
        Ok(sealed)
    }

    /// A running node opens its next key with the password of its start, and may rename its keys at any time.
    fn demand_stopped(&self) -> Outcome<()> {
        match self.folder.join("lock").exists() && home::is_locked(&self.folder) {
            true => Err(Failure::failed("locked", format!("a node is running in {}", self.folder.display()))
                .hint("stop it, change the password, and start it with the new one")),
            false => Ok(()),
        }
    }
}

/// Opens a key; `None` for another password. If only the key beside the file opens, an earlier change is finished.
fn open(path: &Path, file: &KeyFile, password: &Password) -> Outcome<Option<SecretKey>> {
    match file.open_with(password) {
        Err(KeyFileError::Password) => identity::open_resealed(path, file, password)
            .map(|key| move_into_place(path).map(|()| key))
            .transpose(),
        opened => opened.map(Some).map_err(|error| damaged(path, &error)),
    }
}

/// The new file belongs to the old one's owner, so that the node can read it after `sudo synod node password`.
fn write_beside(path: &Path, key: &SecretKey, password: &Password) -> Outcome<()> {
    let text = seal(&key.seed(), password)?.to_json();
    let beside = identity::resealed_path(path);
    let write = || {
        let old = std::fs::metadata(path)?;
        write_private(&beside, text.as_bytes(), Existing::Replace)?;
        copy_owner(&File::open(&beside)?, &old)
    };
    write().map_err(|error| Failure::file(&beside, &error).hint("the old password still holds"))
}

fn move_into_place(path: &Path) -> Outcome<()> {
    let beside = identity::resealed_path(path);
    let moved = std::fs::rename(&beside, beside.with_extension(""));
    moved.and_then(|()| sync_folder(&beside.with_file_name("."))).map_err(|error| {
        Failure::file(path, &error)
            .hint("the new password starts the node; run the same command again to finish")
    })
}

fn wrong_password(path: &Path) -> Failure {
    Failure::failed("wrong_password", format!("{}: {}", path.display(), KeyFileError::Password))
}

fn damaged(path: &Path, error: &KeyFileError) -> Failure {
    Failure::failed("key_file", format!("{}: {error}", path.display()))
}

impl fmt::Display for Changed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ changed the password of {}", count(self.key_files.len() as u64, "key"))?;
        self.key_files.iter().try_for_each(|file| writeln!(formatter, "  {file}"))?;
        write!(
            formatter,
            "Start the node with the new password, and back the keys up again: copies keep the old one."
        )
    }
}
