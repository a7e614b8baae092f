//! Resolves the account names that users type into addresses. All commands use this module.
//!
//! A name refers to a key in the wallet, a contact, a contract in the address book, or one of the test
//! accounts `dev0` to `dev9`. The test accounts' keys are public, so their names work only on a network whose
//! genesis marks it as a test network. On other networks they are rejected as both senders and recipients.
//!
//! On a test network, `hardhat0` to `hardhat9` also name the default accounts of Hardhat and anvil, unless the user
//! has given such a name to something else. The wallet does not sign for them.
//!
//! A label cannot be used as a name, because several addresses may share it. If the user types a label, the
//! error shows its address.

pub mod book;
pub mod contacts;
pub mod directory;
pub mod labels;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::address::{AddressError, address_of, format_address, parse_address};
use synod_types::test_accounts::WELL_KNOWN;
use synod_types::{Address, SecretKey};

use crate::home::Home;
use crate::home::network::{Network, Pin};
use crate::keys::keystore::{Keystore, StoredKey};
use crate::names::book::Book;
use crate::names::contacts::Contacts;
use crate::names::labels::Labels;
pub use crate::text::name::{Name, NameError, trim_pasted};
use crate::text::suggest;
use crate::text::{escape_and_quote, escape_line};

/// The maximum number of matching addresses shown in the error when the user types a label instead of an
/// account name.
const LISTED: usize = 3;

/// An account's address, with its name in the wallet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    /// The wallet's name for the account, if it has one.
    pub name: Option<Name>,
    /// The account's address.
    pub address: Address,
}

impl fmt::Display for Account {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(formatter, "{name:<8}  {}", format_address(&self.address)),
            None => formatter.write_str(&format_address(&self.address)),
        }
    }
}

impl Account {
    /// Returns the account's name, or its address if it has no name.
    pub fn name_or_address(&self) -> String {
        self.name.as_ref().map_or_else(|| format_address(&self.address), ToString::to_string)
    }

    /// Formats the account's name and address for use in a sentence, such as `alice (0x…)`.
    pub fn name_and_address(&self) -> String {
        let address = format_address(&self.address);
        self.name.as_ref().map_or_else(|| address.clone(), |name| format!("{name} ({address})"))
    }
}

/// An account for which the wallet can sign transactions.
#[derive(Debug, Clone)]
pub enum Signer {
    /// A password-protected key in the keystore.
    Stored(Box<StoredKey>),
    /// One of a test network's prefunded accounts, `dev0` to `dev9`, whose keys are public.
    Dev(Name, Box<SecretKey>),
}

impl Signer {
    /// Returns true if the signer is an Ethereum account, which signs Ethereum transactions.
    pub fn signs_as_ethereum(&self) -> bool {
        matches!(self, Self::Stored(key) if key.file.is_ethereum())
    }

    /// Returns the name and address of the signer's account.
    pub fn account(&self) -> Account {
        match self {
            Self::Stored(key) => Account { name: Some(key.name.clone()), address: key.address() },
            Self::Dev(name, key) => Account { name: Some(name.clone()), address: address_of(&key.public()) },
        }
    }
}

/// The maximum number of unknown names that get a spelling suggestion. Each suggestion scans all known names,
/// and a payment list may have thousands of unknown ones.
const SUGGESTED: usize = 20;

/// Resolves the names of keys, contacts and contracts to accounts, and addresses back to names.
#[derive(Debug, Clone)]
pub struct Names {
    home: Home,
    keystore: Keystore,
    testnet: bool,
    /// The network whose address book is used to resolve contract names.
    network: Option<Network>,
    /// The network's address book of contracts, loaded on first use.
    book: OnceLock<Book>,
    /// The wallet's contacts, loaded on first use.
    contacts: OnceLock<Outcome<Contacts>>,
    /// The name of each key's address, built on first use.
    key_names: OnceLock<Outcome<BTreeMap<Address, Name>>>,
    /// The display name of each known address, built on first use.
    titles: OnceLock<Outcome<BTreeMap<Address, Name>>>,
    /// The number of failed name lookups so far, which limits the work spent on spelling suggestions.
    unknown: Arc<AtomicUsize>,
}

impl Names {
    /// Creates a resolver for the wallet's keys and contacts, but not its contracts. With `testnet`, it also
    /// resolves the `devN` accounts.
    pub fn new(home: Home, testnet: bool) -> Self {
        let book = OnceLock::new();
        let contacts = OnceLock::new();
        let titles = OnceLock::new();
        Self {
            keystore: Keystore::new(&home.wallet()),
            home,
            testnet,
            network: None,
            book,
            contacts,
            key_names: OnceLock::new(),
            titles,
            unknown: Arc::default(),
        }
    }

    /// Creates a resolver for all names on `network`, including contracts.
    pub fn on(home: Home, network: &Network) -> Self {
        Self { network: Some(network.clone()), ..Self::new(home, network.testnet) }
    }

    /// Creates a name resolver for commands that neither contact a node nor pay. Besides keys and contacts,
    /// it resolves the test accounts `dev0` to `dev9`, and the contracts saved for the wallet's network.
    pub fn offline(home: Home) -> Self {
        Self { network: Pin::new(&home.wallet()).read().ok().flatten(), ..Self::new(home, true) }
    }

    /// Resolves an address, or the name of an account, contact or contract.
    ///
    /// # Errors
    /// Fails if the name is ambiguous or unknown. For an unknown name, the hint suggests the closest match.
    pub fn account(&self, text: &str) -> Outcome<Account> {
        let text = &trim_pasted(text);
        if let Some(address) = address_in(text)? {
            return Ok(Account { name: self.title(address)?, address });
        }
        let contract = self.contract(text)?;
        let key = self.signer(text).map(|signer| signer.account());
        // A damaged contacts file must not block the names of keys and contracts.
        let contact = self
            .contact(text)
            .or_else(|failure| if key.is_ok() || contract.is_some() { Ok(None) } else { Err(failure) })?;
        let meanings = [("account", key.clone().ok()), ("contact", contact), ("contract", contract)];
        let mut meanings = meanings.into_iter().filter_map(|(kind, account)| Some((kind, account?)));
        let Some((kind, account)) = meanings.next() else {
            return self.hardhat_account(text).map_or(key, Ok);
        };
        let Some((other_kind, other)) = meanings.find(|(_, other)| other.address != account.address) else {
            return Ok(account);
        };
        let article = if kind == "account" { "an" } else { "a" };
        let address = format_address(&account.address);
        let other = format_address(&other.address);
        Err(Failure::usage(
            codes::AMBIGUOUS_NAME,
            format!("{text} names both {article} {kind} and a {other_kind}"),
        )
        .hint(format!("use the address instead: the {kind} is {address}, the {other_kind} {other}")))
    }

    /// Returns the signer for the account name or address in `text`.
    ///
    /// # Errors
    /// Fails if the wallet has no key for that account.
    pub fn signer(&self, text: &str) -> Outcome<Signer> {
        let text = &trim_pasted(text);
        if let Some(address) = address_in(text)? {
            // A long-lived resolver must also sign with a key that was added after its first lookup.
            return match self.read_key_names()?.get(&address) {
                Some(name) => self.signer(name.as_ref()),
                None => Err(no_key_error(text)),
            };
        }
        if let Some(stored) = self.stored_key_named(text)? {
            return Ok(Signer::Stored(Box::new(stored)));
        }
        match text.parse::<Name>().ok().and_then(|name| Some((name.dev_index()?, name))) {
            Some((index, name)) if self.testnet => {
                Ok(Signer::Dev(name, Box::new(synod_types::test_accounts::dev_key(index))))
            }
            Some((_, name)) => Err(Failure::usage(
                codes::DEV_ACCOUNT,
                format!("the key of {name} is public, and this is not a test network"),
            )
            .hint("anybody could take money sent to it; use an account of your own")),
            None => Err(self.unknown_name_error(text)),
        }
    }

    /// Returns the name of the account, contract or contact at `address`, if it has one.
    ///
    /// # Errors
    /// Fails if the keystore cannot be read.
    pub fn title(&self, address: Address) -> Outcome<Option<Name>> {
        let titles = self.titles.get_or_init(|| self.all_titles()).as_ref().map_err(Clone::clone)?;
        Ok(titles.get(&address).cloned())
    }

    /// Returns the contact called `text`, if there is one.
    ///
    /// # Errors
    /// Fails if the contacts file is damaged.
    pub fn contact(&self, text: &str) -> Outcome<Option<Account>> {
        let Ok(name) = trim_pasted(text).parse::<Name>() else { return Ok(None) };
        Ok(self.contacts()?.get(&name).map(|address| Account { name: Some(name), address: *address }))
    }

    /// Returns the contract called `text`, if there is one.
    ///
    /// # Errors
    /// Fails if the contract's file is damaged.
    pub fn contract(&self, text: &str) -> Outcome<Option<Account>> {
        let Some(network) = &self.network else { return Ok(None) };
        let entry = Book::find(&self.home, network, text)?;
        Ok(entry.map(|entry| Account { name: Some(entry.name), address: entry.address }))
    }

    /// Returns a hint that lists the addresses whose label equals or resembles `text`.
    pub fn similar_label_hint(&self, text: &str) -> Option<String> {
        let labels = Labels::read(&self.home.wallet()).ok()?;
        let lower: Vec<String> = labels.iter().map(|(_, label)| label.to_lowercase()).collect();
        let meant = suggest::nearest(&text.to_lowercase(), lower.iter().map(String::as_str))?;
        let found: Vec<(&str, &str)> =
            labels.iter().filter(|(_, label)| label.to_lowercase() == meant).collect();
        let addresses: Vec<&str> = found.iter().map(|(address, _)| *address).take(LISTED).collect();
        Some(format!(
            "{} is the label of {}",
            escape_and_quote(found.first()?.1),
            escape_line(&addresses.join(" and "))
        ))
    }

    /// Returns the name of the wallet's key for `address`, if there is one. The keystore is read only once.
    ///
    /// # Errors
    /// Fails if the keystore cannot be read.
    pub fn key_name_of(&self, address: Address) -> Outcome<Option<Name>> {
        Ok(self.key_names()?.get(&address).cloned())
    }

    fn key_names(&self) -> Outcome<&BTreeMap<Address, Name>> {
        self.key_names.get_or_init(|| self.read_key_names()).as_ref().map_err(Clone::clone)
    }

    /// Reads the names of the stored keys, and adds those of a test network's accounts.
    fn read_key_names(&self) -> Outcome<BTreeMap<Address, Name>> {
        let keys = self.keystore.all()?.into_iter().map(|key| (key.address(), key.name));
        let funded = if self.testnet {
            Vec::from_iter(synod_types::test_accounts::dev_accounts())
        } else {
            Vec::new()
        };
        let funded = funded.into_iter().filter_map(|(name, address)| Some((address, name.parse().ok()?)));
        let mut names = BTreeMap::new();
        for (address, name) in keys.chain(funded) {
            names.entry(address).or_insert(name);
        }
        Ok(names)
    }

    fn all_titles(&self) -> Outcome<BTreeMap<Address, Name>> {
        let contracts = self.book().entries().iter().map(|entry| (entry.address, entry.name.clone()));
        let contacts = self.contacts().into_iter().flatten().map(|(name, address)| (*address, name.clone()));
        let mut titles = self.key_names()?.clone();
        for (address, name) in contracts.chain(contacts) {
            titles.entry(address).or_insert(name);
        }
        for index in 0..WELL_KNOWN.len() {
            if let Some(Account { name: Some(name), address }) =
                self.hardhat_account(&format!("hardhat{index}"))
            {
                titles.entry(address).or_insert(name);
            }
        }
        Ok(titles)
    }

    /// Resolves a name such as `hardhat0`, if this is a test network and the wallet has no other use for the name.
    fn hardhat_account(&self, text: &str) -> Option<Account> {
        let digit = text.strip_prefix("hardhat").filter(|digit| self.testnet && digit.len() == 1)?;
        let address = *WELL_KNOWN.get(digit.parse::<usize>().ok()?)?;
        let is_free = matches!(self.stored_key_named(text), Ok(None))
            && matches!(self.contact(text), Ok(None))
            && matches!(self.contract(text), Ok(None));
        is_free.then(|| Account { name: text.parse().ok(), address })
    }

    fn contacts(&self) -> Outcome<&Contacts> {
        self.contacts.get_or_init(|| contacts::read(&self.home.wallet())).as_ref().map_err(Clone::clone)
    }

    fn stored_key_named(&self, text: &str) -> Outcome<Option<StoredKey>> {
        match text.parse::<Name>() {
            Ok(name) => self.keystore.read(&name),
            Err(_) => Err(self.unknown_name_error(text)),
        }
    }

    /// Returns the address book of contracts. A damaged address book is treated as empty, so that it does not
    /// block payments or commands that only display names.
    pub fn book(&self) -> &Book {
        let open = |network| Book::open(&self.home, network).ok();
        self.book.get_or_init(|| self.network.as_ref().and_then(open).unwrap_or_default())
    }

    fn unknown_name_error(&self, text: &str) -> Failure {
        if self.hardhat_account(text).is_some() {
            return Failure::failed(codes::UNKNOWN_KEY, format!("this wallet has no key for {text}")).hint(
                "pay from dev0 to dev9; or take the key from `synod testnet status --keys`, and import it with \
                 `synod wallet import NAME --kind ethereum`",
            );
        }
        let keyless = match (self.contract(text), self.contact(text)) {
            (Ok(Some(contract)), _) => {
                Some(format!("{} is a contract, so it has no key", contract.name_or_address()))
            }
            (_, Ok(Some(_))) => Some(format!("{text} is a contact, so this wallet has no key for it")),
            _ => None,
        };
        if let Some(message) = keyless {
            return Failure::failed(codes::UNKNOWN_KEY, message)
                .hint("`synod wallet list` shows the accounts that can sign");
        }
        let failure = Failure::failed(
            codes::UNKNOWN_NAME,
            format!("there is no account called {} here", escape_and_quote(text)),
        );
        if self.unknown.fetch_add(1, Ordering::Relaxed) >= SUGGESTED {
            return failure.hint(
                "`synod wallet list` shows the accounts, and `synod wallet contact list` the contacts",
            );
        }
        let mut known: Vec<String> =
            self.keystore.names().unwrap_or_default().iter().map(ToString::to_string).collect();
        known.extend(self.book().entries().iter().map(|entry| entry.name.to_string()));
        known.extend(self.contacts().into_iter().flatten().map(|(name, _)| name.to_string()));
        if self.testnet {
            known.extend((0..10).map(|index| format!("dev{index}")));
        }
        let near = suggest::nearest(&text.to_lowercase(), known.iter().map(String::as_str));
        failure.hint(match (self.similar_label_hint(text), near) {
            (Some(label), _) => format!(
                "{label}; a label is only a note, so use the address, or save it as a contact: synod \
                 wallet contact add NAME ADDRESS"
            ),
            (None, Some(meant)) => format!("did you mean {meant}?"),
            (None, None) if text.parse::<Name>().is_err() => {
                format!("{NameError}; an address is 0x and 40 hex digits")
            }
            (None, None) => format!(
                "`synod wallet list` shows your accounts; for someone else's account, use its \
                 address, or save it with `synod wallet contact add {text} ADDRESS`; `synod wallet \
                 new {text}` creates a new account of your own"
            ),
        })
    }
}

/// Parses `text` as an address. Returns `None` if it does not start with `0x` and must be a name.
///
/// # Errors
/// Fails if `text` starts with `0x` but is not a valid address.
pub fn address_in(text: &str) -> Outcome<Option<Address>> {
    let text = trim_pasted(text);
    text.starts_with("0x")
        .then(|| parse_address(&text).map_err(|error| bad_address(&escape_line(&text), &error)))
        .transpose()
}

fn no_key_error(address: &str) -> Failure {
    Failure::failed(codes::UNKNOWN_KEY, format!("this wallet has no key for {address}"))
        .hint("`synod wallet list` shows its keys")
}

fn bad_address(text: &str, error: &AddressError) -> Failure {
    match error {
        AddressError::Form => Failure::usage(codes::BAD_ADDRESS, format!("{text}: {error}")),
        // Do not suggest the corrected checksum. If a digit is mistyped, that would make a wrong address look
        // valid.
        AddressError::Checksum { .. } => Failure::usage(
            codes::BAD_CHECKSUM,
            format!("{text}: the checksum is wrong, so at least one character is mistyped"),
        )
        .hint("copy the address again from its source"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_allow_only_up_to_32_lowercase_letters_digits_and_hyphens() {
        for name in ["a", "alice", "cold-storage-2", &"a".repeat(32)] {
            assert!(name.parse::<Name>().is_ok(), "{name}");
        }
        for name in ["", "Alice", "1st", "-a", "a_b", "a.b", "../a", "a b", "é", &"a".repeat(33)] {
            assert!(name.parse::<Name>().is_err(), "{name}");
        }
    }

    #[test]
    fn dev_accounts_exist_only_on_test_networks() {
        let folder = tempfile::tempdir().unwrap();
        let names = |testnet| Names::new(Home::at(folder.path()), testnet);
        let dev0 = names(true).account("dev0").unwrap();
        assert_eq!(dev0.name.unwrap().to_string(), "dev0");
        assert_eq!(names(true).account(&format_address(&dev0.address)).unwrap().name_or_address(), "dev0");
        assert_eq!(names(false).account("dev0").unwrap_err().code(), "dev_account");
        assert_eq!(names(true).account("dev10").unwrap_err().code(), "unknown_name");
    }

    #[test]
    fn the_keystore_is_read_once_for_all_addresses() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::at(folder.path());
        let names = Names::new(home.clone(), true);
        assert_eq!(names.key_name_of(Address::ZERO), Ok(None));
        // Every further attempt to list the keys fails.
        std::fs::create_dir_all(home.wallet()).unwrap();
        std::fs::write(home.wallet().join("keys"), "").unwrap();
        assert!(Names::new(home, true).key_name_of(Address::ZERO).is_err());
        assert_eq!(names.key_name_of(Address::repeat_byte(1)), Ok(None));
    }

    #[test]
    fn hardhat_accounts_have_names_only_on_test_networks() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::at(folder.path());
        let names = |testnet| Names::new(home.clone(), testnet);
        assert_eq!(names(true).account("hardhat3").unwrap().address, WELL_KNOWN[3]);
        assert_eq!(names(true).title(WELL_KNOWN[3]).unwrap().unwrap().to_string(), "hardhat3");
        assert_eq!(names(true).signer("hardhat3").unwrap_err().code(), "unknown_key");
        assert_eq!(names(false).account("hardhat3").unwrap_err().code(), "unknown_name");
        assert_eq!(names(false).title(WELL_KNOWN[3]).unwrap(), None);
    }

    #[test]
    fn an_unknown_name_fails_with_a_suggestion() {
        let folder = tempfile::tempdir().unwrap();
        let names = Names::new(Home::at(folder.path()), true);
        assert_eq!(names.account("dve0").unwrap_err().next_step(), Some("did you mean dev0?"));
        assert!(names.account("mallory").unwrap_err().next_step().unwrap().contains("wallet new mallory"));
        assert!(names.account("Mallory").unwrap_err().next_step().unwrap().contains("a to z"));
        assert_eq!(names.account("0x12").unwrap_err().code(), "bad_address");
    }

    #[test]
    fn a_label_used_as_a_name_fails_with_its_address_in_the_hint() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::at(folder.path());
        let address = Address::repeat_byte(0xab);
        Labels::read(&home.wallet()).unwrap().set(address, "Landlord").unwrap();
        for typed in ["landlord", "Landlord", "landlrod"] {
            let failure = Names::new(home.clone(), true).account(typed).unwrap_err();
            let hint = failure.next_step().unwrap();
            assert!(hint.contains(&format_address(&address)) && !hint.contains("wallet new"), "{hint}");
        }
    }

    #[test]
    fn spaces_and_invisible_characters_around_an_account_are_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let names = Names::new(Home::at(folder.path()), true);
        let dev0 = names.account("dev0").unwrap();
        for text in [format_address(&dev0.address), "dev0".to_owned()] {
            for (before, after) in
                [(" ", " "), ("", "\r\n"), ("\u{feff}", "\u{200b}"), ("\u{202a}\u{a0}", "\u{202c}")]
            {
                let typed = format!("{before}{text}{after}");
                assert_eq!(names.account(&typed).as_ref(), Ok(&dev0), "{typed:?}");
                assert_eq!(names.signer(&typed).unwrap().account(), dev0, "{typed:?}");
            }
        }
    }
}
