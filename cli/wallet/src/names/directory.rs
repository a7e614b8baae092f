//! Lookups that need both the account names and the address book of contracts.

use alloy_json_abi::JsonAbi;
use synod_client::failure::{Failure, Outcome};
use synod_types::Address;
use synod_types::address::format_address;

use super::book::{Book, Entry};
use super::{Name, Names, address_in, contacts};
use crate::contracts::argument::Addresses;
use crate::contracts::reason::Reason;
use crate::contracts::show::Titles;
use crate::text::{in_quotes, suggest};

/// All names in this home: of accounts and of contracts.
#[derive(Debug, Clone, Copy)]
pub struct Directory<'a> {
    /// Accounts.
    pub names: &'a Names,
    /// Contracts.
    pub book: &'a Book,
}

impl Addresses for Directory<'_> {
    fn address(&self, text: &str) -> Result<Address, String> {
        self.names.account(text).map(|account| account.address).map_err(|failure| match failure.next_step() {
            Some(hint) => format!("{failure} ({hint})"),
            None => failure.to_string(),
        })
    }
}

impl Titles for Directory<'_> {
    fn title(&self, address: Address) -> Option<String> {
        let account = self.names.name_of(address).ok().flatten();
        let contract = || self.book.at(address).map(|entry| entry.name.clone());
        account
            .or_else(contract)
            .or_else(|| self.names.title(address).ok().flatten())
            .map(|name| name.to_string())
    }
}

impl<'a> Directory<'a> {
    /// Why a call of the contract at `address` was reverted. `stopped` is the virtual machine's reason, for a call
    /// that gave none itself.
    pub fn reason(
        &self,
        output: &[u8],
        stopped: Option<&str>,
        address: Option<Address>,
        interface: Option<&JsonAbi>,
    ) -> Reason {
        if let Some(why) = stopped.filter(|_| output.is_empty()) {
            return Reason::halted(why);
        }
        let interfaces = interface.into_iter().chain(self.book.interfaces(address));
        Reason::read(output, interfaces, self)
    }

    /// The contract that `text` names, or the one at that address, which need not be in the book.
    ///
    /// # Errors
    /// When there is none.
    pub fn contract(&self, text: &str) -> Outcome<(Address, Option<&'a Entry>)> {
        if let Some(address) = address_in(text)? {
            return Ok((address, self.book.at(address)));
        }
        if let Some(entry) = self.book.named(text) {
            return Ok((entry.address, Some(entry)));
        }
        if let Some(contact) = self.names.contact(text)? {
            return Ok((contact.address, self.book.at(contact.address)));
        }
        let failure = Failure::failed(
            "unknown_contract",
            format!("no contract called {} is known here", in_quotes(text)),
        );
        if let Some(label) = self.names.label_like(text) {
            return Err(failure.hint(format!("{label}; a label is only a note, so give the address")));
        }
        let known = self.book.entries().iter().map(|entry| entry.name.as_ref());
        Err(match suggest::nearest(&text.to_ascii_lowercase(), known) {
            Some(meant) => failure.hint(format!("did you mean {meant}?")),
            None => failure.hint(
                "`synod contract list` shows the known contracts; `synod contract add NAME ADDRESS ARTIFACT` adds one",
            ),
        })
    }
}

impl Book {
    /// A free name for a contract whose name in the source is `source`: `Token` becomes `token`, or `token-2`.
    pub fn free_name(&self, source: Option<&str>, names: &Names) -> Name {
        let letters = source.unwrap_or_default().chars();
        let plain: String = letters
            .filter(char::is_ascii_alphanumeric)
            .map(|letter| letter.to_ascii_lowercase())
            .take(24)
            .collect();
        let base = if plain.parse::<Name>().is_ok() { plain } else { "contract".to_owned() };
        let candidates =
            std::iter::once(base.clone()).chain((2u64..).map(|number| format!("{base}-{number}")));
        let free = candidates.filter_map(|text| text.parse().ok());
        let is_free = |name: &Name| self.demand_free(name, names).is_ok();
        free.into_iter().find(is_free).expect("some number is free")
    }

    /// Refuses a name that is taken.
    ///
    /// # Errors
    /// When a contract, a contact or an account already has it.
    pub fn demand_free(&self, name: &Name, names: &Names) -> Outcome<()> {
        if let Some(taken) = self.named(name.as_ref()) {
            let message =
                format!("the name {name} is taken by the contract at {}", format_address(&taken.address));
            return Err(Failure::usage("name_taken", message)
                .hint(format!("choose another name, or free this one: synod contract remove {name}")));
        }
        if let Ok(Some(contact)) = names.contact(name.as_ref()) {
            return Err(contacts::taken(name, contact.address));
        }
        if names.signer(name.as_ref()).is_ok() || name.dev_index().is_some() {
            let message = format!(
                "an account is already called {name}; a contract with the same name would be confused with it"
            );
            return Err(Failure::usage("name_taken", message).hint("choose another name"));
        }
        Ok(())
    }
}
