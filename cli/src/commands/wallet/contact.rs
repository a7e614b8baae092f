//! The `synod wallet contact` commands manage the address book, which gives names to other people's
//! addresses.

use std::fmt;

use clap::{Args, Subcommand};
use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::Address;
use synod_types::address::format_address;
use synod_wallet::names::labels::Labels;
use synod_wallet::names::{Account, Name, Names, contacts, trim_pasted};
use synod_wallet::text::suggest;

use super::new::parse_unused_name;
use crate::context::Context;
use crate::output::{escape_and_quote, escape_line};

/// Manage names for other people's addresses
///
/// You can use a contact's name wherever an address is expected. The wallet shows the address before it signs
/// anything.
#[derive(Debug, Subcommand)]
pub(crate) enum Contact {
    Add(Add),
    /// List the contacts
    #[command(after_help = "Example:\n  synod wallet contact list")]
    List,
    /// Remove a contact
    #[command(after_help = "Example:\n  synod wallet contact remove landlord")]
    Remove {
        /// Name of the contact to remove
        name: String,
    },
}

/// Save an address under a name
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  synod wallet contact add landlord 0x305498f8e08BC65DBacb4514475E01AFbE03f575\n  synod wallet send --from alice --to landlord 800"
)]
pub(crate) struct Add {
    /// Name for the contact: a-z, 0-9 and -, starting with a letter
    name: String,
    /// Address of the contact
    address: String,
    /// Free-text note about the contact
    #[arg(long, value_name = "TEXT")]
    label: Option<String>,
}

#[derive(Debug, Serialize)]
struct Entry {
    name: String,
    address: String,
    label: Option<String>,
}

#[derive(Debug, Serialize)]
struct Listing {
    contacts: Vec<Entry>,
}

#[derive(Debug, Serialize)]
struct Changed {
    #[serde(flatten)]
    contact: Entry,
    removed: bool,
}

impl Contact {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let wallet = context.wallet_directory()?;
        let mut labels = Labels::read(&wallet)?;
        let ((name, address), removed) = match self {
            Self::Add(add) => (add.run(context, &mut labels)?, false),
            Self::Remove { name } => (remove(context, &trim_pasted(&name))?, true),
            Self::List => {
                let entry = |(name, address)| Entry::new(&name, address, &labels);
                let contacts = contacts::read(&wallet)?.into_iter().map(entry).collect();
                context.output.result(&Listing { contacts });
                return Ok(());
            }
        };
        context.output.result(&Changed { contact: Entry::new(&name, address, &labels), removed });
        Ok(())
    }
}

impl Add {
    fn run(self, context: &Context, labels: &mut Labels) -> Outcome<(Name, Address)> {
        let names = Names::offline(context.home()?);
        if self.name.starts_with("0x") {
            return Err(Failure::usage(codes::BAD_NAME, "the name comes first, and then the address")
                .hint("synod wallet contact add NAME ADDRESS"));
        }
        let account = names.account(&self.address)?;
        self.label.as_deref().map(Labels::check).transpose()?;
        let name = match names.contact(&self.name)? {
            Some(Account { name: Some(name), address }) if address == account.address => name,
            _ => parse_unused_name(context, &self.name).map_err(|failure| match failure.code() {
                codes::NAME_TAKEN => failure.into_usage(),
                _ => failure,
            })?,
        };
        contacts::change(&context.wallet_directory()?, |contacts| {
            match *contacts.entry(name.clone()).or_insert(account.address) {
                address if address == account.address => Ok(()),
                other => Err(contacts::name_taken_error(&name, other)),
            }
        })?;
        if let Some(label) = &self.label {
            labels.set(account.address, label)?;
        }
        if let Some(other) = account.name.filter(|other| *other != name) {
            context.output.warning(format_args!("the same address is also called {other}"));
        }
        Ok((name, account.address))
    }
}

fn remove(context: &Context, text: &str) -> Outcome<(Name, Address)> {
    contacts::change(&context.wallet_directory()?, |contacts| {
        text.parse::<Name>().ok().and_then(|name| contacts.remove_entry(&name)).ok_or_else(|| {
            let failure = Failure::failed(
                codes::UNKNOWN_NAME,
                format!("there is no contact called {}", escape_and_quote(text)),
            );
            match suggest::nearest(&text.to_lowercase(), contacts.keys().map(AsRef::as_ref)) {
                Some(meant) => failure.hint(format!("did you mean {meant}?")),
                None => failure.hint("`synod wallet contact list` shows the contacts"),
            }
        })
    })
}

impl Entry {
    fn new(name: &Name, address: Address, labels: &Labels) -> Self {
        let label = labels.of(address).map(str::to_owned);
        Self { name: name.to_string(), address: format_address(&address), label }
    }
}

impl fmt::Display for Changed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Entry { name, address, .. } = &self.contact;
        if self.removed {
            write!(formatter, "✓ removed {name}, which was {address}")
        } else {
            write!(formatter, "✓ {name} is {address}")
        }
    }
}

impl fmt::Display for Listing {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(width) = self.contacts.iter().map(|contact| contact.name.len()).max() else {
            return formatter.write_str("no contacts yet; add one: synod wallet contact add NAME ADDRESS");
        };
        for Entry { name, address, label } in &self.contacts {
            let line =
                format!("{name:width$}  {address}  {}", escape_line(label.as_deref().unwrap_or_default()));
            writeln!(formatter, "{}", line.trim_end())?;
        }
        Ok(())
    }
}
