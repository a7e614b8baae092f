//! Gets passwords: from `--password-file`, `SYNOD_PASSWORD_FILE`, or a prompt on the terminal.
//!
//! A password cannot be an argument: other users of the machine can see arguments, and shells store them in their
//! history.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use clap::Args;
use synod_node::files::{self, FileError};
use zeroize::Zeroizing;

use crate::failure::{Failure, Outcome};
use crate::output::Output;

/// The longest password file that is read.
const LENGTH_LIMIT: usize = 16 * 1024;
/// A new password with fewer characters causes a warning.
const SHORT: usize = 8;

/// The flag that names a password file.
#[derive(Debug, Clone, Args)]
pub(crate) struct PasswordSource {
    /// Read the password from this file's first line instead of asking
    #[arg(long, env = "SYNOD_PASSWORD_FILE", value_name = "FILE", hide_env_values = true)]
    password_file: Option<PathBuf>,
}

/// The flags of a command that changes a password.
#[derive(Debug, Clone, Args)]
pub(crate) struct PasswordChange {
    #[command(flatten)]
    pub(crate) old: PasswordSource,
    /// Read the new password from this file's first line instead of asking
    #[arg(long, value_name = "FILE")]
    new_password_file: Option<PathBuf>,
}

pub(crate) use synod_node::identity::Password;

impl PasswordChange {
    /// Whether a file gives the new password.
    pub(crate) fn has_new_file(&self) -> bool {
        self.new_password_file.is_some()
    }

    /// The new password.
    ///
    /// # Errors
    /// As [`PasswordSource::choose`].
    pub(crate) fn choose(&self, of: &str, output: &Output) -> Outcome<Password> {
        let chosen = PasswordSource::from_file(self.new_password_file.clone()).choose(of, output);
        chosen.map_err(|failure| match failure.code() {
            "password_needed" | "file" => {
                failure.hint("--new-password-file must name a file that holds the new password")
            }
            _ => failure,
        })
    }
}

impl PasswordSource {
    /// Reads the password from this file; without one, asks on the terminal.
    pub(crate) fn from_file(password_file: Option<PathBuf>) -> Self {
        Self { password_file }
    }

    /// The password of an existing key.
    ///
    /// # Errors
    /// When the file cannot be read, or there is no terminal.
    pub(crate) fn ask(&self, of: &str) -> Outcome<Password> {
        match &self.password_file {
            Some(path) => read_file(path),
            None => prompt(&format!("Password of {of}: ")),
        }
    }

    /// A password for a new key, asked for twice.
    ///
    /// # Errors
    /// As [`PasswordSource::ask`], and for an empty or mistyped one.
    pub(crate) fn choose(&self, of: &str, output: &Output) -> Outcome<Password> {
        let password = match &self.password_file {
            Some(path) => read_file(path)?,
            None => {
                let first = prompt(&format!("New password for {of}: "))?;
                if first != prompt("The same again: ")? {
                    return Err(Failure::usage("password_mismatch", "the two passwords differ")
                        .hint("run the command again"));
                }
                first
            }
        };
        if password.is_empty() {
            return Err(Failure::usage("password_empty", "an empty password protects nothing")
                .hint("choose one of at least 8 characters"));
        }
        if password.length() < SHORT {
            output.warning("the password is short: anybody who gets the key file may guess it");
        }
        Ok(password)
    }
}

fn read_file(path: &Path) -> Outcome<Password> {
    let bytes = files::read_bytes(path, LENGTH_LIMIT).map_err(|error| match error {
        FileError::TooLarge { .. } => {
            Failure::usage("password_too_long", format!("{}: too long for a password", path.display()))
        }
        error => Failure::from(error)
            .hint("--password-file and SYNOD_PASSWORD_FILE must name a file that holds the password"),
    })?;
    Password::from_file(&Zeroizing::new(bytes))
        .map_err(|error| Failure::failed("file", format!("{}: {error}", path.display())))
}

fn prompt(text: &str) -> Outcome<Password> {
    let nobody = || {
        Failure::usage("password_needed", "a password is needed, and there is no terminal to ask on")
            .hint("give --password-file FILE, or set SYNOD_PASSWORD_FILE")
    };
    if !std::io::stdin().is_terminal() {
        return Err(nobody());
    }
    rpassword::prompt_password(text).map(Password::new).map_err(|_| nobody())
}
