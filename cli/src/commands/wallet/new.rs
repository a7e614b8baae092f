//! `synod wallet new`: makes a new key, and shows the words that restore it.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_types::address::format_address;

use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::output::in_quotes;
use crate::wallet::contacts;
use crate::wallet::keystore::{StoredKey, random_secret};
use crate::wallet::labels::Labels;
use crate::wallet::mnemonic::{Kind, Words};
use crate::wallet::names::{Name, NameError, Names};
use crate::wallet::password::PasswordSource;

/// Make a new account
///
/// A password protects the key. Its 24 words are shown once and never stored. Anybody who has them can spend the
/// money; and without them, you lose the money if you lose the key file or the password.
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod wallet new alice\n  synod wallet new rent --label \"flat in town\"\n  synod wallet new dapps --kind ethereum"
)]
pub(crate) struct New {
    /// The account's name: a to z, 0 to 9 and -, beginning with a letter
    name: String,
    /// The kind of account
    #[arg(long, value_parser = crate::wallet::values::kind(), ignore_case = true, default_value = "native")]
    kind: Kind,
    /// A note about the account
    #[arg(long, value_name = "TEXT")]
    label: Option<String>,
    #[command(flatten)]
    password: PasswordSource,
}

/// The result.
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
        let name = new_name(context, &self.name, self.label.as_deref())?;
        let keystore = context.keystore()?;
        let password = self.password.choose(name.as_ref(), &context.output)?;
        let words = Words::from_entropy(&*random_secret()?);
        let key = keystore.create(&name, &words.account_key(self.kind, 0), &password)?;
        put_label(context, &key, self.label.as_deref())?;
        context.output.result(&Created {
            name: name.to_string(),
            address: format_address(&key.address()),
            key_file: keystore.path(&name).display().to_string(),
            path: self.kind.path(0),
            mnemonic: words.as_str().to_owned(),
            columns: words.columns(),
        });
        Ok(())
    }
}

/// Checks the name and the label for a new key. Afterwards it would be too late: the words are shown only once.
///
/// # Errors
/// When it is not a valid name, or is taken.
pub(super) fn new_name(context: &Context, text: &str, label: Option<&str>) -> Outcome<Name> {
    let name = free_name(context, text)?;
    if let Some(label) = label {
        Labels::read(&context.wallet()?).and_then(|_| Labels::check(label))?;
    }
    if let Some(label) = Names::offline(context.home()?).label_like(text) {
        context.output.warning(format_args!("{label}, but from now on {name} means the new account"));
    }
    Ok(name)
}

/// Checks a name for an account or a contact.
///
/// # Errors
/// When it is not a valid name, or belongs to an account, a contact or a contract.
pub(super) fn free_name(context: &Context, text: &str) -> Outcome<Name> {
    let name: Name = text.parse().map_err(|error: NameError| {
        Failure::usage("bad_name", format!("{} is not a valid name: {error}", in_quotes(text)))
            .hint("for example: alice, cold-storage-2")
    })?;
    if name.dev_index().is_some() {
        return Err(Failure::usage(
            "bad_name",
            format!("{name} is reserved for a funded account of test networks"),
        )
        .hint("choose another name"));
    }
    context.keystore()?.demand_free(&name)?;
    let names = Names::offline(context.home()?);
    if let Some(contract) = names.contract(text)? {
        let message =
            format!("the name {name} is taken by the contract at {}", format_address(&contract.address));
        return Err(Failure::usage("name_taken", message).hint("choose another name"));
    }
    names.contact(text)?.map_or(Ok(name.clone()), |contact| Err(contacts::taken(&name, contact.address)))
}

/// Sets the label of a new key, if one is given.
///
/// # Errors
/// As [`Labels::set`].
pub(super) fn put_label(context: &Context, key: &StoredKey, label: Option<&str>) -> Outcome<()> {
    match label {
        Some(label) => Labels::read(&context.wallet()?)?.set(key.address(), label),
        None => Ok(()),
    }
}

impl fmt::Display for Created {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "✓ {} is {}\n", self.name, self.address)?;
        writeln!(
            formatter,
            "Write these 24 words on paper. They restore the account, and are shown only once:\n"
        )?;
        writeln!(formatter, "{}\n", self.columns)?;
        writeln!(formatter, "  key file  {}", self.key_file)?;
        write!(formatter, "  next      synod wallet balance {}", self.name)
    }
}
