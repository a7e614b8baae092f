//! The catalogue of ABIs, from which the CLI and the explorer decode calls, events and errors.
//!
//! A catalogue recognises a contract by its code, so its entries hold on every network and after every reset. Anyone
//! can deploy the same code, however. A match is therefore only a hint for display, and says nothing about who
//! controls a contract. An entry has a name, an ABI and a [`CodePattern`], and no source, path or bytecode.
//!
//! An *interface* is an ABI without code: that of a Solidity interface, an abstract contract or an internal library.
//! It decodes by selector only.

mod bounded;
mod file;
mod forwarders;
mod identify;
pub mod nesting;
mod pattern;
mod selectors;
#[cfg(test)]
mod tests;

use std::sync::{LazyLock, OnceLock};

use alloy_json_abi::JsonAbi;
use serde::{Deserialize, Serialize};

pub use self::bounded::{AbiError, BoundedAbi, ContractName};
pub use self::identify::{CodeLayer, ContractState, ContractView, Forwarding, NamedAbi};
pub use self::pattern::CodePattern;
use self::selectors::SelectorIndex;

/// The name of the catalogue's file in the CLI's home directory.
pub const FILE: &str = "catalogue.json";
/// The maximum size of a catalogue's file.
pub const MAX_FILE_BYTES: usize = 32 << 20;
/// The maximum number of contracts in a catalogue. The same limit applies separately to its interfaces.
pub const MAX_CONTRACTS: usize = 5_000;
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
    /// The interfaces, oldest first.
    interfaces: Vec<NamedAbi>,
    by_selector: OnceLock<SelectorIndex>,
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

/// The result of `synod_catalogue`: what a node's catalogue holds, and whether its file is loaded.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogueStatus {
    /// The number of contracts that the node serves.
    pub contracts: usize,
    /// The number of interfaces that the node serves.
    pub interfaces: usize,
    /// The reason why the file's current content is not loaded, or `null`.
    pub problem: Option<String>,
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
    #[error("a catalogue holds at most {MAX_CONTRACTS} contracts, as many interfaces, and {} MiB", MAX_FILE_BYTES >> 20)]
    TooLarge,
}

impl Catalogue {
    /// Returns the contracts, oldest first.
    pub fn contracts(&self) -> &[CatalogueEntry] {
        &self.contracts
    }

    /// Returns the interfaces, oldest first.
    pub fn interfaces(&self) -> &[NamedAbi] {
        &self.interfaces
    }

    /// Adds a contract, and returns true if it is new. Earlier builds of the contract stay, because they may be
    /// deployed. An earlier build with the same code is replaced, because no deployment could tell them apart.
    pub fn insert(&mut self, contract: CatalogueEntry) -> bool {
        let is_same_build =
            |known: &CatalogueEntry| known.name == contract.name && known.code == contract.code;
        if self.contracts.iter().rfind(|known| is_same_build(known)) == Some(&contract) {
            return false;
        }
        self.contracts.retain(|known| !is_same_build(known));
        self.contracts.push(contract);
        self.by_selector.take();
        true
    }

    /// Adds an interface, and returns true if it is new.
    pub fn insert_interface(&mut self, interface: NamedAbi) -> bool {
        if self.interfaces.contains(&interface) {
            return false;
        }
        self.interfaces.push(interface);
        self.by_selector.take();
        true
    }

    /// Returns the functions and errors with a 4-byte selector, or the events with a 32-byte topic, from all
    /// contracts and interfaces. These decode what no contract's code explains, such as the error of a failed
    /// constructor, or an error that a library raises in assembly.
    pub fn declarations(&self, selector: &[u8]) -> JsonAbi {
        let index = self.by_selector.get_or_init(|| SelectorIndex::new(self.abis()));
        index.find(selector, |position| self.abis().nth(position))
    }

    /// Returns all ABIs in their order of preference: the contracts and then the interfaces, each newest first.
    pub fn abis(&self) -> impl Iterator<Item = &BoundedAbi> {
        let contracts = self.contracts.iter().rev().map(|contract| &contract.abi);
        contracts.chain(self.interfaces.iter().rev().map(|interface| &interface.abi))
    }
}
