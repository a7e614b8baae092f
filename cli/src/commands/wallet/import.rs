//! `synod wallet import`: adds an existing key to the wallet.

use std::fmt;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::keyfile::AccountKey;
use synod_files::read;
use synod_types::address::format_address;
use synod_wallet::keys::mnemonic::Kind;
use zeroize::Zeroizing;

use super::new::{set_label, validate_new_account};
use crate::context::Context;
use crate::wallet::password::PasswordSource;
use crate::wallet::secret::{Choice, Secret, keystore_failure, parse_secret, prompt_if_incomplete};
use crate::wallet::terminal::{DiscardInputGuard, NoEchoTerminal, Typed, is_terminal};

/// The maximum size of the imported secret, in bytes. Every supported key format is far smaller.
const LENGTH_LIMIT: usize = 16 * 1024;

/// Import an account from a recovery phrase, seed or key file
///
/// Accepts a recovery phrase of 12 to 24 words, a seed or private key of 64 hex digits, a Synod key file, or
/// an Ethereum keystore (version 3). The output of `wallet new` and `wallet export` also works, with or
/// without --json.
///
/// The secret is read from the terminal without echo, from standard input, or from --from-file. Key files and
/// keystores keep their passwords.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod wallet import alice\n  synod wallet import alice-2 --index 1\n  synod wallet import bob --from-file bob.json\n  synod wallet import metamask --kind ethereum"
)]
pub(crate) struct Import {
    /// Name to give the account in this wallet
    name: String,
    /// Read the secret from this file
    #[arg(long, value_name = "FILE")]
    from_file: Option<PathBuf>,
    /// Kind of account [default: native]
    ///
    /// Choose `ethereum` for recovery phrases and private keys from MetaMask and other Ethereum tools.
    #[arg(long, value_parser = crate::wallet::values::account_kind_parser(), ignore_case = true)]
    kind: Option<Kind>,
    /// Index of the account to derive from the recovery phrase
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(0..1 << 31))]
    index: u32,
    /// Free-text note about the account
    #[arg(long, value_name = "TEXT")]
    label: Option<String>,
    #[command(flatten)]
    password: PasswordSource,
}

#[derive(Debug, Serialize)]
struct Imported {
    name: String,
    address: String,
    key_file: String,
    /// The address that `--kind ethereum` would have derived, if the secret could belong to either kind of
    /// account.
    #[serde(skip_serializing_if = "Option::is_none")]
    ethereum_address: Option<String>,
}

impl Import {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        // Discard unread terminal input on exit, even after an error, so that no part of a pasted secret
        // reaches the shell.
        let source = self.from_file.as_deref().unwrap_or(Path::new("-"));
        let _left = DiscardInputGuard::when(is_terminal(source));
        let name = validate_new_account(context, &self.name, self.label.as_deref())?;
        let keystore = context.keystore()?;
        let choice = Choice { kind: self.kind, index: self.index };
        let text = read_secret(source, choice)?;
        let mut ethereum_address = None;
        let key = match parse_secret(&text, choice)? {
            Secret::File(file) => keystore.insert(&name, file)?,
            Secret::Key(key) => {
                let password = self.password.read_new(name.as_ref(), &context.output)?;
                keystore.create(&name, &key, &password)?
            }
            Secret::Either(key, other) => {
                ethereum_address = other.map(|other| format_address(&other));
                if let Some(other) = &ethereum_address {
                    context.output.note(format_args!(
                        "importing a native account; if this secret is from MetaMask or another Ethereum tool, its account \
                         there is {other}: import it under another name, with --kind ethereum"
                    ));
                }
                let password = self.password.read_new(name.as_ref(), &context.output)?;
                keystore.create(&name, &key, &password)?
            }
            Secret::Ethereum(store) => self.password.unlock(name.as_ref(), |password| {
                let key = store.open_with(password).map_err(|error| keystore_failure(&error))?;
                keystore.create(&name, &AccountKey::Ethereum(key), password)
            })?,
        };
        set_label(context, &key, self.label.as_deref())?;
        context.output.result(&Imported {
            name: name.to_string(),
            address: format_address(&key.address()),
            key_file: keystore.path(&name).display().to_string(),
            ethereum_address,
        });
        Ok(())
    }
}

/// Reads the secret from a file, from a pipe, or from the terminal with echo disabled.
fn read_secret(source: &Path, choice: Choice) -> Outcome<Zeroizing<String>> {
    if is_terminal(source) {
        let failed = |error: std::io::Error| {
            Failure::failed(codes::FILE, format!("cannot read from the terminal: {error}"))
        };
        let mut terminal = NoEchoTerminal::begin().map_err(failed)?;
        let typed = terminal
            .read_secret("Recovery phrase or seed (not shown): ", |text| prompt_if_incomplete(text, choice));
        return match typed.map_err(failed)? {
            Typed::Text(text) => Ok(text),
            Typed::Interrupted => {
                Err(Failure::new(Exit::Interrupted, codes::INTERRUPTED, "interrupted; nothing was imported"))
            }
        };
    }
    let text = read::read_input(source, LENGTH_LIMIT);
    text.map(Zeroizing::new).map_err(|error| match error {
        read::FileError::TooLarge { .. } => Failure::usage(codes::SECRET_TOO_LONG, error.to_string()),
        error => error.into(),
    })
}

impl fmt::Display for Imported {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ {} is {}", self.name, self.address)?;
        write!(formatter, "  key file  {}", self.key_file)
    }
}
