//! Reads passwords from `--password-file`, from `SYNOD_PASSWORD_FILE`, or from a terminal prompt.
//!
//! A password cannot be passed as an argument, because other users of the machine can see arguments, and
//! shells save them in their history.
//!
//! Only the first line of a password file is used. Its encoding, byte order mark and line ending do not
//! matter, but spaces are part of the password.

use std::io::{ErrorKind, IsTerminal};
use std::path::{Path, PathBuf};

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::keyfile::{KeyFile, KeyFileError};
use synod_files::read::{self, FileError};
use synod_node::identity::open_resealed;
use synod_node::signals::end_by_interrupt;
use zeroize::Zeroizing;

use super::terminal::{DiscardInputGuard, TerminationGuard};
use crate::output::Output;

/// The maximum size of a password file, in bytes.
const LENGTH_LIMIT: usize = 16 * 1024;
/// The minimum recommended password length, in characters. A shorter new password triggers a warning.
const SHORT: usize = 8;
/// The number of times that the user may type a password.
const TRIES: usize = 3;

/// The source of a password: the file given with `--password-file`, or otherwise a terminal prompt.
#[derive(Debug, Clone, Args)]
pub(crate) struct PasswordSource {
    /// Read the password from the first line of this file instead of prompting
    #[arg(long, env = "SYNOD_PASSWORD_FILE", value_name = "FILE", hide_env_values = true)]
    password_file: Option<PathBuf>,
}

/// The flags of a command that changes a password.
#[derive(Debug, Clone, Args)]
pub(crate) struct PasswordChange {
    #[command(flatten)]
    pub(crate) old: PasswordSource,
    /// Read the new password from the first line of this file instead of prompting
    #[arg(long, value_name = "FILE")]
    new_password_file: Option<PathBuf>,
}

pub(crate) use synod_files::password::Password;

impl PasswordChange {
    /// Returns true if `--new-password-file` was given.
    pub(crate) fn has_new_file(&self) -> bool {
        self.new_password_file.is_some()
    }

    /// Reads the new password from its file or from the terminal.
    ///
    /// # Errors
    /// Fails in the same cases as [`PasswordSource::read_new`].
    pub(crate) fn read_new(&self, of: &str, output: &Output) -> Outcome<Password> {
        let chosen = PasswordSource::from_file(self.new_password_file.clone()).read_new(of, output);
        chosen.map_err(|failure| match failure.code() {
            codes::PASSWORD_NEEDED | codes::FILE => {
                failure.hint("--new-password-file must name a file that holds the new password")
            }
            _ => failure,
        })
    }
}

impl PasswordSource {
    /// Creates a source that reads `password_file`, or that prompts on the terminal if it is `None`.
    pub(crate) fn from_file(password_file: Option<PathBuf>) -> Self {
        Self { password_file }
    }

    /// Reads the password of an existing key, and returns what `open` makes of it. `of` names the key in the prompt,
    /// which is repeated after a wrong password.
    ///
    /// # Errors
    /// Fails if `open` fails, if the password file cannot be read, or if there is neither a file nor a terminal.
    pub(crate) fn unlock<T>(&self, of: &str, open: impl Fn(&Password) -> Outcome<T>) -> Outcome<T> {
        if let Some(path) = &self.password_file {
            return open(&read_file(path)?);
        }
        let is_wrong = |opened: &Outcome<T>| {
            opened.as_ref().is_err_and(|failure| failure.code() == codes::WRONG_PASSWORD)
        };
        prompt_until_right(of, |password| open(&password), is_wrong)?
    }

    /// Reads the password of the node's key file at `key`, for a caller that opens the keys later. A typed password is
    /// checked at once, so that the user can try again.
    ///
    /// # Errors
    /// Fails if the password file cannot be read, or if there is neither a file nor a terminal.
    pub(crate) fn read_existing(&self, of: &str, key: &Path) -> Outcome<Password> {
        if let Some(path) = &self.password_file {
            return read_file(path);
        }
        // The caller reports a missing or damaged file, and the last wrong password.
        let text = read::read_text(key, LENGTH_LIMIT).ok().map(Zeroizing::new);
        let file = text.and_then(|text| KeyFile::from_json(&text).ok());
        let is_wrong =
            |password: &Password| file.as_ref().is_some_and(|file| is_wrong_password(key, file, password));
        prompt_until_right(of, |password| password, is_wrong)
    }

    /// Reads the password for a new key. On a terminal, the user must type it twice.
    ///
    /// # Errors
    /// Fails in the same cases as [`PasswordSource::read_existing`], and if the password is empty or the two entries
    /// differ.
    pub(crate) fn read_new(&self, of: &str, output: &Output) -> Outcome<Password> {
        let password = match &self.password_file {
            Some(path) => read_file(path)?,
            None => {
                let first = prompt(&format!("New password for {of}: "))?;
                if first != prompt("Type the password again: ")? {
                    return Err(Failure::usage(codes::PASSWORD_MISMATCH, "the two passwords differ")
                        .hint("run the command again"));
                }
                first
            }
        };
        if password.is_empty() {
            return Err(Failure::usage(codes::PASSWORD_EMPTY, "the password must not be empty")
                .hint("choose a password of at least 8 characters"));
        }
        if password.length() < SHORT {
            output.warning("the password is short: anybody who gets the key file may guess it");
        }
        Ok(password)
    }
}

/// Prompts for a password up to [`TRIES`] times, while the result of `attempt` is wrong. Returns the last result.
fn prompt_until_right<T>(
    of: &str,
    attempt: impl Fn(Password) -> T,
    is_wrong: impl Fn(&T) -> bool,
) -> Outcome<T> {
    let mut result = attempt(prompt(&format!("Password of {of}: "))?);
    for _ in 1..TRIES {
        if !is_wrong(&result) {
            break;
        }
        // The further lines of a paste must not use up the tries.
        drop(DiscardInputGuard);
        result = attempt(prompt(&format!("Wrong password; try again.\nPassword of {of}: "))?);
    }
    Ok(result)
}

/// Returns true if `password` opens neither a node's key file nor the copy that an interrupted password change has left.
fn is_wrong_password(path: &Path, file: &KeyFile, password: &Password) -> bool {
    matches!(file.open_with(password), Err(KeyFileError::Password))
        && open_resealed(path, file, password).is_none()
}

fn read_file(path: &Path) -> Outcome<Password> {
    let bytes = read::read_bytes(path, LENGTH_LIMIT).map_err(|error| match error {
        FileError::TooLarge { .. } => {
            Failure::usage(codes::PASSWORD_TOO_LONG, format!("{}: too long for a password", path.display()))
        }
        error => Failure::from(error)
            .hint("--password-file and SYNOD_PASSWORD_FILE must name a file that holds the password"),
    })?;
    Password::from_file(&Zeroizing::new(bytes))
        .map_err(|error| Failure::failed(codes::FILE, format!("{}: {error}", path.display())))
}

fn prompt(text: &str) -> Outcome<Password> {
    let nobody = || {
        Failure::usage(codes::PASSWORD_NEEDED, "a password is needed, but there is no terminal to prompt on")
            .hint("pass --password-file FILE, or set SYNOD_PASSWORD_FILE")
    };
    if !std::io::stdin().is_terminal() {
        return Err(nobody());
    }
    let _guard = TerminationGuard::begin();
    rpassword::prompt_password(text).map(Password::new).map_err(|error| match error.kind() {
        ErrorKind::UnexpectedEof => Failure::usage(codes::PASSWORD_NEEDED, "no password was entered"),
        // After a typed Ctrl-C, the library restores the terminal and raises SIGINT. The guard's handler runs on another
        // thread, so this thread could otherwise report an error first.
        ErrorKind::Interrupted => end_by_interrupt(),
        _ => nobody(),
    })
}
