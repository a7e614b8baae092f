//! The address book of contracts stores each contract's name, address and ABI in its own file:
//!
//! ```text
//! contracts/<genesis>/<name>.json
//! ```
//!
//! Contract names follow the same rules as account names, but lookups ignore case: `TOKEN` finds `token`. A
//! name shared by an account and a contract is rejected as ambiguous, because funds could go to the wrong
//! address.

use std::path::PathBuf;

use alloy_json_abi::JsonAbi;
use alloy_primitives::Address;
use serde::{Deserialize, Serialize};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_files::listing;
use synod_files::write::{Existing, write_private};
use synod_types::address::{format_address, parse_address};

use crate::contracts::nesting;
use crate::home::network::Network;
use crate::home::{Home, create_private_directory};
use crate::text::name::{Name, trim_pasted};

/// The maximum size of an address book entry's file, in bytes. Real ABIs are far smaller.
const LENGTH_LIMIT: u64 = 64 << 20;

/// A named contract in the wallet's address book.
#[derive(Debug, Clone, PartialEq)]
pub struct Entry {
    /// The contract's name in this wallet.
    pub name: Name,
    /// The contract's address.
    pub address: Address,
    /// The contract's ABI, if known.
    pub abi: Option<JsonAbi>,
    /// The id of the transaction that deployed the contract, if this wallet sent it.
    pub transaction: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct EntryFile {
    version: u32,
    name: String,
    address: String,
    transaction: Option<String>,
    #[serde(default, deserialize_with = "deserialize_depth_limited_abi")]
    abi: Option<JsonAbi>,
}

/// The wallet's address book of contracts on one network.
#[derive(Debug, Clone, Default)]
pub struct Book {
    folder: PathBuf,
    entries: Vec<Entry>,
}

impl Book {
    /// Returns the directory that holds the address book for `network`.
    pub fn folder(home: &Home, network: &Network) -> PathBuf {
        home.contracts().join(network.short_genesis_hash())
    }

    /// Loads the address book for `network` from the home directory.
    ///
    /// # Errors
    /// Fails if any entry is unreadable or damaged.
    pub fn open(home: &Home, network: &Network) -> Outcome<Self> {
        let folder = Self::folder(home, network);
        let failed = |error: &std::io::Error| Failure::file(&folder, error);
        let mut entries = Vec::new();
        match listing::read_dir(&folder) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(failed(&error)),
            Ok(files) => {
                for file in files {
                    let path = file.map_err(|error| failed(&error))?.path();
                    if path.extension().is_some_and(|extension| extension == "json") {
                        entries.push(read(&path)?);
                    }
                }
            }
        }
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(Self { folder, entries })
    }

    /// Reads the contract called `text`, if there is one, without loading the whole address book.
    ///
    /// # Errors
    /// Fails if the contract's file is unreadable or damaged.
    pub fn find(home: &Home, network: &Network, text: &str) -> Outcome<Option<Entry>> {
        let Ok(name) = text.to_ascii_lowercase().parse::<Name>() else { return Ok(None) };
        let path = Self::folder(home, network).join(format!("{name}.json"));
        path.exists().then(|| read(&path)).transpose()
    }

    /// Returns all contracts in the address book, which are sorted by name when it is loaded.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Returns the contract called `text`, ignoring case.
    pub fn named(&self, text: &str) -> Option<&Entry> {
        let name: Name = trim_pasted(text).to_ascii_lowercase().parse().ok()?;
        self.entries.iter().find(|entry| entry.name == name)
    }

    /// Makes `text` the preferred name of its contract. An address can have several names in the address
    /// book, and output should show the one that the user typed.
    pub fn prefer(&mut self, text: &str) {
        let named = self.named(text).map(|entry| entry.name.clone());
        let rank = |entry: &Entry| Some(&entry.name) != named.as_ref();
        self.entries.sort_by(|a, b| (rank(a), &a.name).cmp(&(rank(b), &b.name)));
    }

    /// Returns the address book's entry for the contract at `address`. If there are several, returns the one
    /// selected with `prefer`, or otherwise the first.
    pub fn at(&self, address: Address) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.address == address)
    }

    /// Returns the ABIs of all contracts, starting with the contract at the address `first`.
    pub fn interfaces(&self, first: Option<Address>) -> impl Iterator<Item = &JsonAbi> {
        let is_first = move |entry: &&Entry| Some(entry.address) == first;
        let own = self.entries.iter().filter(is_first);
        let others = self.entries.iter().filter(move |entry| !is_first(entry));
        own.chain(others).filter_map(|entry| entry.abi.as_ref())
    }

    /// Adds a contract to the address book, and syncs it to disk.
    ///
    /// # Errors
    /// Fails on an I/O error, or if another process has taken the name.
    pub fn insert(&mut self, entry: Entry) -> Outcome<()> {
        create_private_directory(&self.folder)?;
        let file = EntryFile {
            version: 1,
            name: entry.name.to_string(),
            address: format_address(&entry.address),
            transaction: entry.transaction.clone(),
            abi: entry.abi.clone(),
        };
        let path = self.folder.join(format!("{}.json", entry.name));
        let text = serde_json::to_string_pretty(&file).expect("an interface always serializes") + "\n";
        write_private(&path, text.as_bytes(), Existing::Keep)
            .map_err(|error| Failure::file(&path, &error))?;
        self.entries.push(entry);
        Ok(())
    }
}

impl Book {
    /// Removes a contract from the address book.
    ///
    /// # Errors
    /// Fails if the contract's file cannot be deleted.
    pub fn remove(&mut self, name: &Name) -> Outcome<()> {
        let path = self.folder.join(format!("{name}.json"));
        self.entries.retain(|entry| entry.name != *name);
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(Failure::file(&path, &error)),
            _ => Ok(()),
        }
    }
}

fn read(path: &std::path::Path) -> Outcome<Entry> {
    let damaged = |problem: &dyn std::fmt::Display| {
        Failure::failed(codes::CONTRACT_DAMAGED, format!("{}: {problem}", path.display()))
            .hint("repair the file, or move it away; it holds only the contract's address and ABI, which you can add again: synod contract add NAME ADDRESS ARTIFACT")
    };
    let failed = |error: std::io::Error| Failure::file(path, &error);
    if std::fs::metadata(path).map_err(failed)?.len() > LENGTH_LIMIT {
        return Err(damaged(&"too long for an interface"));
    }
    let text = std::fs::read_to_string(path).map_err(failed)?;
    let file: EntryFile = serde_json::from_str(&text).map_err(|error| damaged(&error))?;
    if file.version != 1 {
        return Err(damaged(&format!(
            "it has version {}, but this synod reads only version 1",
            file.version
        )));
    }
    let name = file.name.parse().map_err(|error| damaged(&error))?;
    let address = parse_address(&file.address).map_err(|error| damaged(&error))?;
    Ok(Entry { name, address, abi: file.abi, transaction: file.transaction })
}

/// Deserialises a contract's ABI, and returns `None` if its types are nested too deeply. Older releases saved
/// such ABIs, and an error here would make the contract's saved name unusable.
fn deserialize_depth_limited_abi<'de, D: serde::Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<JsonAbi>, D::Error> {
    let abi = serde_json::Value::deserialize(deserializer)?;
    if nesting::of_json(&abi) > nesting::DEEPEST {
        return Ok(None);
    }
    serde_json::from_value(abi).map_err(serde::de::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::contracts::argument::Addresses;
    use crate::contracts::show::Titles;
    use crate::names::Names;
    use crate::names::directory::Directory;
    use synod_types::B256;

    struct Fixture {
        _folder: tempfile::TempDir,
        home: Home,
        names: Names,
    }

    fn fixture() -> Fixture {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::at(folder.path());
        let names = Names::on(home.clone(), &network(1));
        Fixture { _folder: folder, home, names }
    }

    fn network(genesis: u8) -> Network {
        Network { chain_id: 7, genesis_hash: B256::repeat_byte(genesis), testnet: true }
    }

    fn entry(name: &str, byte: u8) -> Entry {
        let abi = JsonAbi::parse(["function poke()"]).unwrap();
        Entry {
            name: name.parse().unwrap(),
            address: Address::repeat_byte(byte),
            abi: Some(abi),
            transaction: None,
        }
    }

    #[test]
    fn a_contract_name_resolves_only_on_its_own_network() {
        let fixture = fixture();
        let mut book = Book::open(&fixture.home, &network(1)).unwrap();
        book.insert(entry("token", 1)).unwrap();
        let again = Book::open(&fixture.home, &network(1)).unwrap();
        for name in ["token", "TOKEN", "Token"] {
            assert_eq!(again.named(name), Some(&entry("token", 1)));
        }
        assert_eq!(again.at(Address::repeat_byte(1)).unwrap().name.to_string(), "token");
        assert!(Book::open(&fixture.home, &network(2)).unwrap().entries().is_empty());
        assert_eq!(book.insert(entry("token", 2)).unwrap_err().code(), "file", "a name is given once");
        book.remove(&"token".parse().unwrap()).unwrap();
        assert!(Book::open(&fixture.home, &network(1)).unwrap().entries().is_empty());
    }

    #[test]
    fn generated_names_derive_from_the_source_name_and_avoid_taken_names() {
        let fixture = fixture();
        let mut book = Book::open(&fixture.home, &network(1)).unwrap();
        let name = |book: &Book, source| book.unused_name(source, &fixture.names).to_string();
        assert_eq!(name(&book, Some("Token")), "token");
        book.insert(entry("token", 1)).unwrap();
        assert_eq!(name(&book, Some("Token")), "token-2");
        assert_eq!(name(&book, Some("dev0")), "dev0-2");
        assert_eq!(name(&book, None), "contract");
        assert_eq!(name(&book, Some("1Inch")), "contract");
        for taken in ["token", "dev0", "dev9"] {
            let code = book
                .require_unused_name(&taken.parse().unwrap(), &fixture.names)
                .unwrap_err()
                .code()
                .to_owned();
            assert_eq!(code, "name_taken", "{taken}");
        }
    }

    #[test]
    fn contract_names_resolve_wherever_an_address_is_expected() {
        let fixture = fixture();
        let mut book = Book::open(&fixture.home, &network(1)).unwrap();
        book.insert(entry("token", 1)).unwrap();
        book.insert(entry("dev1", 2)).unwrap();
        let directory = Directory { names: &fixture.names, book: &book };
        assert_eq!(directory.address("TOKEN"), Ok(Address::repeat_byte(1)));
        assert_eq!(directory.title(Address::repeat_byte(1)).as_deref(), Some("token"));
        assert!(directory.address("dev0").is_ok());
        assert_eq!(fixture.names.account("Token").unwrap().name_or_address(), "token");
        assert_eq!(fixture.names.account("tokne").unwrap_err().next_step(), Some("did you mean token?"));
        assert!(fixture.names.signer("token").unwrap_err().to_string().contains("is a contract"));
        assert!(Names::on(fixture.home.clone(), &network(2)).account("token").is_err(), "another network");
        assert!(directory.address("dev1").unwrap_err().contains("both an account and a contract"));
        assert!(directory.address("alcie").unwrap_err().contains("wallet new alcie"));
        assert_eq!(directory.contract("tokne").unwrap_err().next_step(), Some("did you mean token?"));
        assert_eq!(directory.contract("0x12").unwrap_err().code(), "bad_address");
        let stranger = format_address(&Address::repeat_byte(9));
        assert_eq!(directory.contract(&stranger).unwrap(), (Address::repeat_byte(9), None));
    }

    #[test]
    fn a_contract_with_two_names_is_shown_under_the_requested_name() {
        let fixture = fixture();
        let mut book = Book::open(&fixture.home, &network(1)).unwrap();
        book.insert(entry("token", 1)).unwrap();
        book.insert(entry("gold", 1)).unwrap();
        let mut shown = Vec::new();
        for asked in ["", "TOKEN", "gold", "nobody"] {
            let mut book = book.clone();
            book.prefer(asked);
            shown.push(book.at(Address::repeat_byte(1)).unwrap().name.to_string());
        }
        assert_eq!(shown, ["gold", "token", "gold", "gold"]);
    }

    #[test]
    fn a_corrupt_contract_file_is_reported_as_damaged() {
        let fixture = fixture();
        let mut book = Book::open(&fixture.home, &network(1)).unwrap();
        book.insert(entry("token", 1)).unwrap();
        let path = book.folder.join("token.json");
        let text = std::fs::read_to_string(&path).unwrap();
        for spoilt in [
            text[..40].to_owned(),
            text.replace("\"version\": 1", "\"version\": 2"),
            text.replace("0x0101", "0x"),
        ] {
            std::fs::write(&path, spoilt).unwrap();
            assert_eq!(Book::open(&fixture.home, &network(1)).unwrap_err().code(), "contract_damaged");
        }
    }
}
