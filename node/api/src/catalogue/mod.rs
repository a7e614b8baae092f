//! The catalogue of ABIs, from which the CLI and the explorer decode calls, events and errors.
//!
//! A catalogue recognises a contract by its code, so its entries hold on every network and after every reset. Anyone
//! can deploy the same code, however. A match is therefore only a hint for display, and says nothing about who
//! controls a contract. An entry has a name, an ABI and a [`CodePattern`], and no source, path or bytecode.

mod bounded;
mod identify;
#[doc(hidden)]
pub mod nesting;
mod pattern;

use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use alloy_json_abi::{AbiItem, JsonAbi};
use serde::{Deserialize, Serialize};

pub use self::bounded::{BoundedAbi, ContractName};
pub use self::identify::{CodeLayer, ContractState, ContractView, Forwarding, NamedAbi};
pub use self::pattern::CodePattern;

/// The name of the catalogue's file in the CLI's home directory.
pub const FILE: &str = "catalogue.json";
/// The maximum size of a catalogue's file.
pub const MAX_FILE_BYTES: usize = 32 << 20;
/// The maximum number of contracts in a catalogue.
pub const MAX_CONTRACTS: usize = 5_000;
/// The maximum number of different declarations that are kept for one selector.
const MAX_DECLARATIONS: usize = 4;
const VERSION: u32 = 1;

/// The declarations that need no catalogue, one per line: the token standards and their errors (ERC-6093),
/// ownership, wrapped coins, permits, Multicall3 and EIP-1967 proxies.
pub const STANDARD_DECLARATIONS: &str = include_str!("standard.txt");

/// Returns [`STANDARD_DECLARATIONS`] as an ABI.
pub fn standard_abi() -> &'static JsonAbi {
    static ABI: LazyLock<JsonAbi> = LazyLock::new(|| {
        JsonAbi::parse(STANDARD_DECLARATIONS.lines()).expect("a test parses the declarations")
    });
    &ABI
}

/// A set of compiled contracts.
#[derive(Debug, Default)]
pub struct Catalogue {
    /// The contracts, oldest first.
    contracts: Vec<CatalogueEntry>,
    by_selector: OnceLock<BTreeMap<Vec<u8>, Vec<AbiItem<'static>>>>,
}

/// One compiled contract in a [`Catalogue`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CatalogueEntry {
    /// The contract's name in its source code.
    pub name: ContractName,
    /// The code that a deployment of the contract has.
    pub code: CodePattern,
    /// The contract's ABI.
    pub abi: BoundedAbi,
}

#[derive(Serialize, Deserialize)]
struct CatalogueFile<T> {
    version: u32,
    contracts: T,
}

/// The reason why a catalogue cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum CatalogueError {
    /// The text is not a catalogue.
    #[error("the file is not a catalogue of ABIs: {0}")]
    Malformed(#[from] serde_json::Error),
    /// A newer release wrote the catalogue.
    #[error("the catalogue has version {0}, but this synod reads only version {VERSION}, so upgrade it")]
    Version(u32),
    /// The catalogue exceeds a limit.
    #[error("a catalogue holds at most {MAX_CONTRACTS} contracts and {} MiB", MAX_FILE_BYTES >> 20)]
    TooLarge,
}

impl Catalogue {
    /// Parses the text of a catalogue's file.
    pub fn from_json(text: &str) -> Result<Self, CatalogueError> {
        let CatalogueFile::<Vec<_>> { version, contracts } = serde_json::from_str(text)?;
        if version != VERSION {
            return Err(CatalogueError::Version(version));
        }
        if contracts.len() > MAX_CONTRACTS {
            return Err(CatalogueError::TooLarge);
        }
        Ok(Self { contracts, by_selector: OnceLock::new() })
    }

    /// Returns the text of the catalogue's file.
    pub fn to_json(&self) -> Result<String, CatalogueError> {
        let text =
            serde_json::to_string(&CatalogueFile { version: VERSION, contracts: &self.contracts })? + "\n";
        if self.contracts.len() > MAX_CONTRACTS || text.len() > MAX_FILE_BYTES {
            return Err(CatalogueError::TooLarge);
        }
        Ok(text)
    }

    /// Returns the contracts, oldest first.
    pub fn contracts(&self) -> &[CatalogueEntry] {
        &self.contracts
    }

    /// Adds a contract, and returns true if it is new. Earlier builds of the contract stay, because they may be
    /// deployed.
    pub fn insert(&mut self, contract: CatalogueEntry) -> bool {
        if self.contracts.contains(&contract) {
            return false;
        }
        self.contracts.push(contract);
        self.by_selector.take();
        true
    }

    /// Returns the functions and errors with a 4-byte selector, or the events with a 32-byte topic, from all
    /// contracts. These decode what no contract's code explains, such as the error of a failed constructor.
    pub fn declarations(&self, selector: &[u8]) -> JsonAbi {
        self.by_selector.get_or_init(|| self.index()).get(selector).into_iter().flatten().cloned().collect()
    }

    fn index(&self) -> BTreeMap<Vec<u8>, Vec<AbiItem<'static>>> {
        let mut index = BTreeMap::<_, Vec<_>>::new();
        for item in
            self.contracts.iter().rev().flat_map(|contract| JsonAbi::clone(&contract.abi).into_items())
        {
            let selector = match &item {
                AbiItem::Function(function) => function.selector().to_vec(),
                AbiItem::Error(error) => error.selector().to_vec(),
                AbiItem::Event(event) => event.selector().to_vec(),
                _ => continue,
            };
            let known = index.entry(selector).or_default();
            if known.len() < MAX_DECLARATIONS && !known.contains(&item) {
                known.push(item);
            }
        }
        index
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_token_errors_of_erc_6093_are_built_in() {
        assert_eq!(standard_abi().errors().filter(|error| error.name.starts_with("ERC")).count(), 21);
    }
}
