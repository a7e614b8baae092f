//! `synod node password`: changes the password of the keys in a node's data directory.
//!
//! A node has several key files but one password. All keys are therefore first re-encrypted into staging
//! files next to the originals, and only then renamed into place. A starting node also tries the staging
//! files, so at every moment either the old or the new password starts it. Running the command again finishes
//! an interrupted change.

use std::fmt;
use std::fs::File;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::keyfile::{KeyFile, KeyFileError};
use synod_files::password::Password;
use synod_files::write::{Existing, sync_folder, write_private};
use synod_files::{listing, read};
use synod_node::home;
use synod_node::identity::{self, KeyPaths};
use synod_types::SecretKey;
use synod_wallet::keys::keystore::seal;

use crate::context::Context;
use crate::output::count;
use crate::ownership::copy_owner;
use crate::setup::lost_key::wrong_password_hint;
use crate::wallet::password::PasswordChange;

/// The maximum size of a key file, in bytes. Real key files are far smaller.
const LENGTH_LIMIT: usize = 16 * 1024;
const KEYS: &str = "the node's keys";

/// Change the password of a node's keys
///
/// Stop the node first. If the change is interrupted, either the old or the new password starts the node; run
/// the command again to finish the change. Backups keep the old password.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod node password acme/paris\n  synod node password /var/lib/synod --password-file old.txt --new-password-file new.txt"
)]
pub(crate) struct ChangePassword {
    /// The node's data directory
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
        let sealed = self.encrypted_key_files()?;
        self.require_stopped()?;
        let old =
            self.passwords.old.read_existing(KEYS, &KeyPaths::of_folder(&self.folder).identity_key())?;
        // Report a wrong password before prompting for a new one. With a file for the new password, continue
        // instead, because an interrupted run may already have re-encrypted the keys.
        let opened: Vec<_> =
            sealed.iter().map(|(path, file)| try_decrypt(path, file, &old)).collect::<Outcome<_>>()?;
        if opened.iter().all(Option::is_none) && !self.passwords.has_new_file() {
            return Err(wrong_password_failure(&sealed[0].0));
        }
        let new = self.passwords.read_new(KEYS, &context.output)?;
        let in_use = KeyPaths::of_folder(&self.folder).all();
        let mut keys = Vec::new();
        for ((path, file), key) in sealed.iter().zip(opened) {
            match key.map_or_else(|| try_decrypt(path, file, &new), |key| Ok(Some(key)))? {
                Some(key) => keys.push((path, key)),
                None if in_use.contains(path) => return Err(wrong_password_failure(path)),
                None => context
                    .output
                    .warning(format_args!("{} has another password and was left unchanged", path.display())),
            }
        }
        self.require_stopped()?;
        // Stage every key before replacing any, so that one password opens all keys after a crash.
        keys.iter().try_for_each(|(path, key)| write_sibling_file(path, key, &new))?;
        keys.iter().try_for_each(|(path, _)| move_into_place(path))?;
        context.output.result(&Changed {
            key_files: keys.iter().map(|(path, _)| path.display().to_string()).collect(),
        });
        Ok(())
    }

    /// Reads the encrypted key files in the data directory. Fails if there are none.
    fn encrypted_key_files(&self) -> Outcome<Vec<(PathBuf, KeyFile)>> {
        let failed = |error: std::io::Error| {
            Failure::file(&self.folder, &error).hint("specify the node's data directory")
        };
        let mut paths = KeyPaths::of_folder(&self.folder).all();
        // This directory may be a copy, whose configuration points to the keys of a running node.
        let folder = self.folder.canonicalize().map_err(failed)?;
        let is_outside = |path: &&PathBuf| {
            path.parent()
                .and_then(|parent| parent.canonicalize().ok())
                .is_some_and(|parent| !parent.starts_with(&folder))
        };
        if let Some(path) = paths.iter().filter(|path| path.exists()).find(is_outside) {
            let problem =
                format!("the key {} is outside this data directory, so nothing was changed", path.display());
            return Err(Failure::usage(codes::EXTERNAL_KEY, problem).hint(
                "copy only the key files to an empty directory, with names that end in .key; change their password \
                 there, and then replace the originals",
            ));
        }
        for entry in listing::read_dir(&self.folder).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            if path.extension().is_some_and(|extension| extension == "key") {
                paths.push(path);
            }
        }
        let mut seen = std::collections::BTreeSet::new();
        paths.retain(|path| path.canonicalize().is_ok_and(|file| seen.insert(file)));
        let mut sealed = Vec::new();
        for path in paths {
            let text = zeroize::Zeroizing::new(read::read_text(&path, LENGTH_LIMIT)?);
            if text.trim_start().starts_with('{') {
                let file = KeyFile::from_json(&text).map_err(|error| damaged_key_failure(&path, &error))?;
                sealed.push((path, file));
            }
        }
        sealed.sort_by(|(left, _), (right, _)| left.cmp(right));
        if sealed.is_empty() {
            return Err(Failure::failed(
                codes::NO_PASSWORD,
                format!("{} has no key with a password", self.folder.display()),
            )
            .hint("specify a node's data directory; the keys of test networks have no password"));
        }
        Ok(sealed)
    }

    /// Fails if the node is running, because its password cannot be changed safely then. During a key
    /// rotation, a running node decrypts the new validator key with the password that it was started with,
    /// and renames its key files.
    fn require_stopped(&self) -> Outcome<()> {
        if self.folder.join("lock").exists() && home::is_locked(&self.folder) {
            Err(Failure::failed(codes::LOCKED, format!("a node is running in {}", self.folder.display()))
                .hint("stop the node, change the password, and start the node with the new password"))
        } else {
            Ok(())
        }
    }
}

/// Decrypts a key file, or returns `None` if the password is wrong. An interrupted password change may have
/// left a re-encrypted copy beside the file. If the password opens only that copy, the copy replaces the
/// file.
fn try_decrypt(path: &Path, file: &KeyFile, password: &Password) -> Outcome<Option<SecretKey>> {
    match file.open_with(password) {
        Err(KeyFileError::Password) => identity::open_resealed(path, file, password)
            .map(|key| move_into_place(path).map(|()| key))
            .transpose(),
        opened => opened.map(Some).map_err(|error| damaged_key_failure(path, &error)),
    }
}

/// Writes the key, encrypted with the new password, to a temporary file beside the original. The file gets
/// the original's owner, so that the node can read it after `sudo synod node password`.
fn write_sibling_file(path: &Path, key: &SecretKey, password: &Password) -> Outcome<()> {
    let text = seal(&key.seed(), password)?.to_json();
    let beside = identity::resealed_path(path);
    let write = || {
        let old = std::fs::metadata(path)?;
        write_private(&beside, text.as_bytes(), Existing::Replace)?;
        copy_owner(&File::open(&beside)?, &old)
    };
    write().map_err(|error| Failure::file(&beside, &error).hint("the old password is still valid"))
}

fn move_into_place(path: &Path) -> Outcome<()> {
    let beside = identity::resealed_path(path);
    let moved = std::fs::rename(&beside, beside.with_extension(""));
    moved.and_then(|()| sync_folder(&beside.with_file_name("."))).map_err(|error| {
        Failure::file(path, &error)
            .hint("the new password starts the node; run the same command again to finish")
    })
}

fn wrong_password_failure(path: &Path) -> Failure {
    Failure::failed(codes::WRONG_PASSWORD, format!("{}: {}", path.display(), KeyFileError::Password))
        .hint(wrong_password_hint(path))
}

fn damaged_key_failure(path: &Path, error: &KeyFileError) -> Failure {
    Failure::failed(codes::KEY_FILE, format!("{}: {error}", path.display()))
}

impl fmt::Display for Changed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ changed the password of {}", count(self.key_files.len() as u64, "key"))?;
        self.key_files.iter().try_for_each(|file| writeln!(formatter, "  {file}"))?;
        write!(
            formatter,
            "Start the node with the new password, and back the keys up again: existing backups keep \
             the old password."
        )
    }
}
