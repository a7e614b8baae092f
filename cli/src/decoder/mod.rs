//! Decodes calls, events and errors for display. Nothing here is used to encode or confirm a transaction.
//!
//! The user's own ABIs are tried first, then the node's ABI for the contract's code, and last any declaration with the
//! right selector. Whatever a node's ABI decodes is labelled as the node's.
//!
//! The labels are `[node's catalogue: NAME]` and `[node's ABI]`, and `abi_from_node` in JSON. Decoding by
//! selector alone covers the errors of failed constructors, for example.

mod call;
mod callee;
mod event;
mod lookups;
mod upgrades;

use std::rc::Rc;

use alloy_json_abi::JsonAbi;
use serde::Serialize;
use synod_api::catalogue::{Catalogue, standard_abi};
use synod_api::types::{BlockReference, precompile_name, text};
use synod_types::address::format_address;
use synod_types::{Address, Height};
use synod_wallet::contracts::reason::{self, Reason};
use synod_wallet::contracts::show::Titles;
use synod_wallet::names::directory::Directory;

pub(crate) use self::call::DecodedCall;
pub(crate) use self::callee::{Callee, Emitter};
pub(crate) use self::event::EventLine;
pub(crate) use self::lookups::own_catalogue;
use self::lookups::{AbiSource, CatalogueLookups};
pub(crate) use self::upgrades::UpgradeTracker;
use crate::client::Node;
use crate::context::Context;
use crate::output::escape_line;

/// Decodes with all ABIs that are available to one command.
pub(crate) struct Decoder<'a> {
    directory: Directory<'a>,
    explicit: Vec<&'a JsonAbi>,
    lookups: CatalogueLookups<'a>,
}

/// A contract whose code matches an entry of a catalogue.
#[derive(Debug, PartialEq, Serialize)]
pub(crate) struct CodeMatch {
    #[serde(with = "text::checksummed")]
    address: Address,
    label: String,
    ambiguous: bool,
    abi_from_node: bool,
}

impl<'a> Decoder<'a> {
    /// Creates a decoder for the contracts as they are after the block at `height`, by default the latest.
    pub(crate) fn new(
        context: &'a Context,
        node: &'a Node,
        directory: Directory<'a>,
        height: Option<Height>,
    ) -> Self {
        let at = height.map_or(BlockReference::Latest, BlockReference::Height);
        Self { directory, explicit: Vec::new(), lookups: CatalogueLookups::new(context, node, at) }
    }

    /// Adds ABIs that take precedence over all others.
    pub(crate) fn with_abis(self, abis: impl IntoIterator<Item = &'a JsonAbi>) -> Self {
        Self { explicit: abis.into_iter().collect(), ..self }
    }

    /// Uses the user's catalogue as it has already been read.
    pub(crate) fn with_catalogue(mut self, catalogue: Rc<Catalogue>) -> Self {
        self.lookups.use_own_catalogue(catalogue);
        self
    }

    /// Switches to the contracts as they are after another block of the same branch.
    pub(crate) fn move_to_block(&mut self, height: Height) {
        self.lookups.move_to_block(BlockReference::Height(height));
    }

    /// Discards all matches, because a reorganisation can put other code at an address.
    pub(crate) fn forget_contracts(&mut self) {
        self.lookups.forget_contracts();
    }

    /// Decodes why a call to `contract` failed. Without revert data, the reason is the VM's `halt`.
    pub(crate) fn decode_failure_reason(
        &self,
        output: &[u8],
        halt: Option<&str>,
        contract: Option<&Callee>,
    ) -> Reason {
        let fallback = || {
            self.directory.decode_failure_reason(
                output,
                halt,
                contract.map(|contract| contract.address),
                None,
            )
        };
        let Some(selector) = output.get(..4) else { return fallback() };
        // No ABI may reinterpret Solidity's own `Error` and `Panic`.
        if !Reason::of_native_revert(output).is_undecoded() {
            return fallback();
        }
        match self.decode_with_first_matching_abi(contract.as_slice(), selector, |abi| {
            reason::decode_custom_error(output, abi, &self.directory)
        }) {
            Some((reason, AbiSource::Node)) => reason.with_abi_from_node(),
            Some((reason, AbiSource::Local)) => reason,
            None => fallback(),
        }
    }

    /// Returns the wallet's name for an address, or else [`Self::labelled_address`].
    pub(crate) fn name_or_labelled_address(&self, contract: &Callee) -> String {
        self.directory.title(contract.address).unwrap_or_else(|| self.labelled_address(contract))
    }

    /// Formats an address with the match of its code, as in `0x… [Vault]`. The square brackets set a match, which
    /// anyone can cause, apart from a name that the user has assigned.
    pub(crate) fn labelled_address(&self, contract: &Callee) -> String {
        let text = format_address(&contract.address);
        if let Some(name) = precompile_name(contract.address)
            && self.lookups.contract(AbiSource::Node, contract).precompile.is_some()
        {
            return format!("{text} [precompile {name}]");
        }
        match self.code_match(contract) {
            Some(found) if found.abi_from_node => {
                format!("{text} [node's catalogue: {}]", escape_line(&found.label))
            }
            Some(found) => format!("{text} [{}]", escape_line(&found.label)),
            None => text,
        }
    }

    /// Returns the matches among the contracts that have been looked up since the last call.
    pub(crate) fn take_code_matches(&self) -> Vec<CodeMatch> {
        let used = self.lookups.take_looked_up_contracts();
        let mut matches: Vec<_> = used.iter().filter_map(|contract| self.code_match(contract)).collect();
        matches.dedup();
        // Finding the matches has looked the contracts up again.
        self.lookups.take_looked_up_contracts();
        matches
    }

    fn code_match(&self, callee: &Callee) -> Option<CodeMatch> {
        [AbiSource::Local, AbiSource::Node].into_iter().find_map(|source| {
            let contract = self.lookups.contract(source, callee);
            let ambiguous = contract.layers.iter().any(|layer| layer.matches.len() > 1);
            Some(CodeMatch {
                address: callee.address,
                label: contract.describe()?,
                ambiguous,
                abi_from_node: source == AbiSource::Node,
            })
        })
    }

    /// Returns true if `address` is reserved for a precompile. Only a genesis can put code there.
    fn is_precompile(&self, address: Address) -> bool {
        if precompile_name(address).is_none() {
            return false;
        }
        let contract = self.lookups.contract(AbiSource::Node, &address.into());
        contract.layers.iter().all(|layer| layer.code_hash.is_none())
    }

    /// Returns the contracts to which `address` forwards its calls.
    fn proxy_targets(&self, address: Address) -> Vec<Address> {
        let contract = self.lookups.contract(AbiSource::Node, &address.into());
        contract.layers.iter().skip(1).map(|layer| layer.address).collect()
    }

    /// Returns the result of the first ABI with which `attempt` succeeds. The last of `contracts` is the one that
    /// was called, and any others are code that it ran.
    fn decode_with_first_matching_abi<T>(
        &self,
        contracts: &[&Callee],
        selector: &[u8],
        attempt: impl Fn(&JsonAbi) -> Option<T>,
    ) -> Option<(T, AbiSource)> {
        let book = self.directory.book;
        let address = contracts.last().map(|contract| contract.address);
        let saved = address.and_then(|address| book.at(address)?.abi.as_ref());
        let local = |abi| Some((attempt(abi)?, AbiSource::Local));
        let by_code = |source| {
            contracts.iter().find_map(|contract| {
                let contract = self.lookups.contract(source, contract);
                contract.matches().find_map(|found| Some((attempt(&found.abi)?, source)))
            })
        };
        let by_selector = |source| Some((attempt(&self.lookups.declarations(source, selector))?, source));
        let chosen = self.explicit.iter().copied().chain(saved).find_map(local);
        chosen
            .or_else(|| by_code(AbiSource::Local))
            .or_else(|| book.interfaces(address).find_map(local))
            .or_else(|| by_code(AbiSource::Node))
            .or_else(|| local(standard_abi()))
            .or_else(|| by_selector(AbiSource::Local))
            .or_else(|| by_selector(AbiSource::Node))
    }
}
