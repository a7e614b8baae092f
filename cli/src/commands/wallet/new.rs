//! `synod wallet new` generates a new account key, and shows its recovery phrase.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::format_address;
use synod_wallet::keys::keystore::{StoredKey, random_secret};
use synod_wallet::keys::mnemonic::{Kind, Words};
use synod_wallet::names::labels::Labels;
use synod_wallet::names::{Name, NameError, Names, contacts};

use crate::context::Context;
use crate::node_flags::with_node_flags;
use crate::output::escape_and_quote;
use crate::wallet::password::PasswordSource;

/// Create a new account
///
/// The key is encrypted with a password. Its 24-word recovery phrase is shown once and never stored. Anyone
/// who has the phrase can spend the account's funds. Without the phrase, losing the key file or the password
/// means losing the funds.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod wallet new alice\n  synod wallet new rent --label \"flat in town\"\n  synod wallet new dapps --kind ethereum"
)]
pub(crate) struct New {
    /// Name for the account: a-z, 0-9 and -, starting with a letter
    name: String,
    /// Kind of account to create
    #[arg(long, value_parser = crate::wallet::values::account_kind_parser(), ignore_case = true, default_value = "native")]
    kind: Kind,
    /// Free-text note about the account
    #[arg(long, value_name = "TEXT")]
    label: Option<String>,
    #[command(flatten)]
    password: PasswordSource,
}

/// The output of `synod wallet new`, including the recovery phrase.
#[derive(Debug, Serialize)]
struct Created {
    name: String,
    address: String,
    key_file: String,
    path: String,
    mnemonic: String,
    #[serde(skip)]
    columns: String,
}

impl New {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let name = validate_new_account(context, &self.name, self.label.as_deref())?;
        let keystore = context.keystore()?;
        let password = self.password.read_new(name.as_ref(), &context.output)?;
        let words = Words::from_entropy(&*random_secret()?);
        let key = keystore.create(&name, &words.account_key(self.kind, 0), &password)?;
        set_label(context, &key, self.label.as_deref())?;
        context.output.result(&Created {
            name: name.to_string(),
            address: format_address(&key.address()),
            key_file: keystore.path(&name).display().to_string(),
            path: self.kind.path(0),
            mnemonic: words.as_str().to_owned(),
            columns: words
                .columns_within(crate::wrap::terminal_columns(std::io::stdout()).unwrap_or(usize::MAX)),
        });
        Ok(())
    }
}

/// Validates the name and label of a new account before its key is created. A later failure would leave a key
/// whose recovery phrase was never shown.
///
/// # Errors
/// Fails if the name or label is invalid, or if the name is taken.
pub(super) fn validate_new_account(context: &Context, text: &str, label: Option<&str>) -> Outcome<Name> {
    let name = parse_unused_name(context, text)?;
    if let Some(label) = label {
        Labels::read(&context.wallet_directory()?).and_then(|_| Labels::check(label))?;
    }
    if let Some(label) = Names::offline(context.home()?).similar_label_hint(text) {
        context.output.warning(format_args!("{label}, but from now on {name} means the new account"));
    }
    Ok(name)
}

/// Parses the name for a new account or contact, and checks that it is unused.
///
/// # Errors
/// Fails if the name is invalid, or already belongs to an account, a contact or a contract.
pub(super) fn parse_unused_name(context: &Context, text: &str) -> Outcome<Name> {
    let name: Name = text.parse().map_err(|error: NameError| {
        Failure::usage(codes::BAD_NAME, format!("{} is not a valid name: {error}", escape_and_quote(text)))
            .hint("for example: alice, cold-storage-2")
    })?;
    if name.dev_index().is_some() {
        return Err(Failure::usage(
            codes::BAD_NAME,
            format!("{name} is reserved for a funded account of test networks"),
        )
        .hint("choose another name"));
    }
    context.keystore()?.require_unused_name(&name)?;
    let names = Names::offline(context.home()?);
    if let Some(contract) = names.contract(text)? {
        let message =
            format!("the name {name} is taken by the contract at {}", format_address(&contract.address));
        return Err(Failure::usage(codes::NAME_TAKEN, message).hint("choose another name"));
    }
    names
        .contact(text)?
        .map_or(Ok(name.clone()), |contact| Err(contacts::name_taken_error(&name, contact.address)))
}

/// Sets the label of a new account, if the user gave one.
///
/// # Errors
/// Fails if [`Labels::set`] fails.
pub(super) fn set_label(context: &Context, key: &StoredKey, label: Option<&str>) -> Outcome<()> {
    match label {
        Some(label) => Labels::read(&context.wallet_directory()?)?.set(key.address(), label),
        None => Ok(()),
    }
}

impl fmt::Display for Created {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ {} is {}\n", self.name, self.address)?;
        writeln!(
            formatter,
            "Write down this recovery phrase on paper. These 24 words restore the account, and are \
             shown only once:\n"
        )?;
        writeln!(formatter, "{}\n", self.columns)?;
        writeln!(formatter, "  key file  {}", self.key_file)?;
        write!(formatter, "  next      {}", with_node_flags(&format!("synod wallet balance {}", self.name)))
    }
}
