//! `synod wallet rename` renames an account or a contact.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_client::failure::Outcome;
use synod_types::address::format_address;
use synod_wallet::names::{Account, Names, contacts};

use super::new::parse_unused_name;
use super::remove::stored_key;
use crate::context::Context;

/// Rename an account or a contact
///
/// The address, password and payment records do not change.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod wallet rename alice savings")]
pub(crate) struct Rename {
    /// Current name
    name: String,
    /// New name: a-z, 0-9 and -, starting with a letter
    new_name: String,
}

#[derive(Debug, Serialize)]
struct Renamed {
    name: String,
    old_name: String,
    address: String,
}

impl Rename {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let names = Names::offline(context.home()?);
        let name = parse_unused_name(context, &self.new_name)?;
        let (old_name, address) = match names.contact(&self.name)? {
            Some(Account { name: Some(old_name), address }) => {
                contacts::change(&context.wallet_directory()?, |contacts| {
                    contacts.remove(&old_name);
                    contacts
                        .insert(name.clone(), address)
                        .map_or(Ok(()), |other| Err(contacts::name_taken_error(&name, other)))
                })?;
                (old_name, address)
            }
            _ => {
                let key = stored_key(&names, &self.name)?;
                context.keystore()?.rename(&key, &name)?;
                (key.name.clone(), key.address())
            }
        };
        let name = name.to_string();
        let old_name = old_name.to_string();
        context.output.result(&Renamed { name, old_name, address: format_address(&address) });
        Ok(())
    }
}

impl fmt::Display for Renamed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "✓ {} is now called {}: {}", self.old_name, self.name, self.address)
    }
}
