//! Implements the lookups that need both the account names and the address book of contracts.

use alloy_json_abi::JsonAbi;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::Address;
use synod_types::address::format_address;

use super::book::{Book, Entry};
use super::{Name, Names, address_in, contacts};
use crate::contracts::argument::Addresses;
use crate::contracts::reason::Reason;
use crate::contracts::show::Titles;
use crate::text::{escape_and_quote, suggest};

/// A combined view of the wallet's account names and contract names.
#[derive(Debug, Clone, Copy)]
pub struct Directory<'a> {
    /// The resolver for account and contact names.
    pub names: &'a Names,
    /// The address book of contracts.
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
        let account = self.names.key_name_of(address).ok().flatten();
        let contract = || self.book.at(address).map(|entry| entry.name.clone());
        account
            .or_else(contract)
            .or_else(|| self.names.title(address).ok().flatten())
            .map(|name| name.to_string())
    }
}

impl<'a> Directory<'a> {
    /// Decodes the reason why a call to the contract at `address` failed. If there is no revert data, uses
    /// the VM's halt reason `stopped`.
    pub fn decode_failure_reason(
        &self,
        output: &[u8],
        stopped: Option<&str>,
        address: Option<Address>,
        interface: Option<&JsonAbi>,
    ) -> Reason {
        if let Some(why) = stopped
            && output.is_empty()
        {
            return Reason::halted(why);
        }
        let interfaces = interface.into_iter().chain(self.book.interfaces(address));
        Reason::decode(output, interfaces, self)
    }

    /// Resolves a contract's name or address. An address does not need to be in the address book.
    ///
    /// # Errors
    /// Fails if `text` is neither a known name nor a valid address.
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
            codes::UNKNOWN_CONTRACT,
            format!("this wallet has no contract called {}", escape_and_quote(text)),
        );
        if let Some(label) = self.names.similar_label_hint(text) {
            return Err(failure.hint(format!("{label}; a label is only a note, so use the address")));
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
    /// Derives an unused wallet name from a contract's name in its source code. `Token` becomes `token`, or
    /// `token-2` if that is taken.
    pub fn unused_name(&self, source: Option<&str>, names: &Names) -> Name {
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
        let is_free = |name: &Name| self.require_unused_name(name, names).is_ok();
        free.into_iter().find(is_free).expect("some number is free")
    }

    /// Checks that `name` is available for a new contract.
    ///
    /// # Errors
    /// Fails if a contract, a contact or an account already has that name.
    pub fn require_unused_name(&self, name: &Name, names: &Names) -> Outcome<()> {
        if let Some(taken) = self.named(name.as_ref()) {
            let message =
                format!("the name {name} is taken by the contract at {}", format_address(&taken.address));
            return Err(Failure::usage(codes::NAME_TAKEN, message)
                .hint(format!("choose another name, or free this one: synod contract remove {name}")));
        }
        if let Ok(Some(contact)) = names.contact(name.as_ref()) {
            return Err(contacts::name_taken_error(name, contact.address));
        }
        if names.signer(name.as_ref()).is_ok() || name.dev_index().is_some() {
            let message = format!(
                "an account is already called {name}; a contract with the same name would be confused with it"
            );
            return Err(Failure::usage(codes::NAME_TAKEN, message).hint("choose another name"));
        }
        Ok(())
    }
}
