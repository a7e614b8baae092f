//! Finds the code that runs at an address, through proxies, and looks it up in a catalogue.
//!
//! An EIP-1967 proxy, its beacon variant and Safe's proxy are shown as `proxy of`, a clone as `clone of`, and an
//! EIP-7702 account as `delegates to`. A trace shows the code that a call really ran, also behind a diamond or
//! before an upgrade in the same block, so it takes precedence over the state.
//!
//! If contracts with different names have the code, the match is `ambiguous`, and calls need `--abi` if their
//! functions differ. If a node has pruned a transaction's state, its contracts are recognised by their current code.

use std::collections::BTreeSet;

use alloy_json_abi::Function;
use alloy_primitives::{Address, B256, Bytes, b256, hex, keccak256};
use serde::{Deserialize, Serialize};

use super::{BoundedAbi, Catalogue, ContractName, forwarders};
use crate::types::{CallRequest, CallView, MAX_IMPLEMENTATIONS, text};

/// The maximum length of a chain of proxies, including the implementation at its end.
const MAX_LAYERS: usize = MAX_IMPLEMENTATIONS + 1;
/// The maximum number of matches that are listed for one code.
const MAX_MATCHES: usize = 3;

const IMPLEMENTATION_SLOT: B256 = b256!("360894a13ba1a3210667c828492db98dca3e2076cc3735a920a3ca505d382bbc");
const BEACON_SLOT: B256 = b256!("a3f0ad74e5423aebfd80d3ef4346578335a9a72aeaee59ff6cb3582b35133d50");
/// The selector of a beacon's `implementation()`.
const IMPLEMENTATION: &[u8] = &hex!("5c60da1b");
/// The gas limit for calling a beacon, which is an untrusted contract.
const BEACON_GAS: u64 = 300_000;

/// The state of the contracts after one block.
pub trait ContractState {
    /// The reason why the state cannot be read.
    type Error;

    /// Returns an account's code.
    fn code(&self, address: Address) -> Result<Bytes, Self::Error>;
    /// Returns the value of a storage slot.
    fn storage(&self, address: Address, slot: B256) -> Result<B256, Self::Error>;
    /// Simulates a call.
    fn call(&self, request: CallRequest) -> Result<CallView, Self::Error>;
}

/// The result of `synod_contract`: the code that runs at an address, and what a catalogue knows about it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ContractView {
    /// The address itself, followed by each contract to which calls are forwarded.
    pub layers: Vec<CodeLayer>,
    /// The name of the precompile at the address. Only a node fills this in, because it depends on the fork.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub precompile: Option<String>,
    /// The result of [`Self::describe`], for the explorer.
    #[serde(skip_deserializing)]
    label: Option<String>,
}

/// One account in a chain of proxies.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CodeLayer {
    /// The account's address.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The hash of the account's code, or `null` if it has none.
    pub code_hash: Option<B256>,
    /// How the account forwards calls to the next layer.
    pub forwarding: Option<Forwarding>,
    /// The beacon that names the next layer, for a beacon proxy.
    #[serde(with = "text::checksummed::option")]
    pub beacon: Option<Address>,
    /// True if the code makes delegate calls but is no recognised proxy. It may be a diamond, for example.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_forward: bool,
    /// The newest build of up to three contracts of the catalogue that have this code. With more than one, the
    /// match is ambiguous.
    pub matches: Vec<NamedAbi>,
}

/// A way to run the code of another contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Forwarding {
    /// A proxy whose target can change, such as an EIP-1967 proxy or Safe's proxy.
    Proxy,
    /// A clone, such as an EIP-1167 clone, which has its target in its code.
    Clone,
    /// An account with an EIP-7702 delegation.
    Delegation,
}

/// A contract of a catalogue whose code matches, or an interface.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NamedAbi {
    /// The contract's name in its source code.
    pub name: ContractName,
    /// The contract's ABI.
    pub abi: BoundedAbi,
}

impl Catalogue {
    /// Looks up the code at `address`, and the code of the contracts to which it forwards calls.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn identify<S: ContractState>(&self, address: Address, state: &S) -> Result<ContractView, S::Error> {
        self.identify_with_implementations(address, &[], state)
    }

    /// Looks up the code that a traced call ran. Unless the call's `implementations` are empty, they replace the
    /// targets that the state names.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn identify_with_implementations<S: ContractState>(
        &self,
        address: Address,
        implementations: &[Address],
        state: &S,
    ) -> Result<ContractView, S::Error> {
        let mut view = ContractView::default();
        let mut next = Some(address);
        while let Some(address) = next.take()
            && view.layers.len() < MAX_LAYERS
        {
            let code = state.code(address)?;
            let mut layer = CodeLayer {
                address,
                code_hash: (!code.is_empty()).then(|| keccak256(&code)),
                forwarding: None,
                beacon: None,
                may_forward: false,
                matches: self.matches(&code),
            };
            if let Some(target) = implementations.get(view.layers.len()) {
                layer.forwarding = Some(forwarding_kind(&code));
                next = Some(*target);
            } else if implementations.is_empty() && !code.is_empty() {
                next = find_target(&mut layer, &code, &view.layers, state)?;
                // A known implementation makes delegate calls for other reasons, such as an upgrade.
                let is_known_implementation = !view.layers.is_empty() && !layer.matches.is_empty();
                layer.may_forward =
                    next.is_none() && !is_known_implementation && forwarders::has_delegate_call(&code);
            }
            view.layers.push(layer);
        }
        view.label = view.describe();
        Ok(view)
    }

    fn matches(&self, code: &[u8]) -> Vec<NamedAbi> {
        let mut matches: Vec<NamedAbi> = Vec::new();
        for contract in self.contracts.iter().rev().filter(|contract| contract.code.matches(code)) {
            if matches.iter().all(|newer| newer.name != contract.name) {
                matches.push(NamedAbi { name: contract.name.clone(), abi: contract.abi.clone() });
            }
            if matches.len() == MAX_MATCHES {
                break;
            }
        }
        matches
    }
}

/// Returns the kind of an account that is known to forward calls.
fn forwarding_kind(code: &[u8]) -> Forwarding {
    // An account without code has removed its delegation since the call.
    if code.is_empty() || forwarders::delegation_target(code).is_some() {
        Forwarding::Delegation
    } else if forwarders::clone_target(code).is_some() {
        Forwarding::Clone
    } else {
        Forwarding::Proxy
    }
}

/// Returns the contract to which `layer` forwards calls, and records in `layer` how it does so.
fn find_target<S: ContractState>(
    layer: &mut CodeLayer,
    code: &[u8],
    outer_layers: &[CodeLayer],
    state: &S,
) -> Result<Option<Address>, S::Error> {
    if let Some(target) = forwarders::delegation_target(code).or_else(|| forwarders::clone_target(code)) {
        layer.forwarding = Some(forwarding_kind(code));
        return Ok(Some(target));
    }
    // All layers run on the storage of the outermost account, whose slots can serve only one proxy.
    if outer_layers.iter().any(|outer| outer.forwarding == Some(Forwarding::Proxy)) {
        return Ok(None);
    }
    let account = outer_layers.first().unwrap_or(layer).address;
    let slot = if forwarders::is_safe_proxy(code) { B256::ZERO } else { IMPLEMENTATION_SLOT };
    let mut target = address_in(&state.storage(account, slot)?.0);
    if target.is_none()
        && let Some(beacon) = address_in(&state.storage(account, BEACON_SLOT)?.0)
    {
        layer.beacon = Some(beacon);
        let data = Bytes::from_static(IMPLEMENTATION);
        let result = state.call(CallRequest {
            to: Some(beacon),
            data,
            gas_limit: Some(BEACON_GAS),
            ..CallRequest::default()
        })?;
        if result.succeeded {
            target = address_in(&result.output);
        }
    }
    if target.is_some() {
        layer.forwarding = Some(Forwarding::Proxy);
    }
    Ok(target)
}

/// Returns the address in a 32-byte word, unless the word is zero or holds something else.
fn address_in(word: &[u8]) -> Option<Address> {
    Address::try_from(word.strip_prefix(&[0; 12])?).ok().filter(|address| !address.is_zero())
}

impl CodeLayer {
    /// Returns the ABI with which calls can be encoded: that of the newest match, if all matches have the same
    /// functions.
    pub fn agreed_abi(&self) -> Option<&BoundedAbi> {
        let functions = |found: &NamedAbi| -> BTreeSet<String> {
            found.abi.functions().map(Function::signature_with_outputs).collect()
        };
        let (newest, others) = self.matches.split_first()?;
        others.iter().all(|other| functions(other) == functions(newest)).then_some(&newest.abi)
    }
}

impl ContractView {
    /// Names the innermost code that matches: `Vault`, `proxy of Vault` or `ambiguous: Box or Crate`.
    pub fn describe(&self) -> Option<String> {
        let layers = &self.layers[..self.layers.len().min(MAX_LAYERS)];
        let index = layers.iter().rposition(|layer| !layer.matches.is_empty())?;
        let names: Vec<&str> =
            layers[index].matches.iter().take(MAX_MATCHES).map(|candidate| &*candidate.name).collect();
        let ambiguity = if names.len() > 1 { "ambiguous: " } else { "" };
        let relation = match layers[..index].first().and_then(|layer| layer.forwarding) {
            Some(Forwarding::Proxy) => "proxy of ",
            Some(Forwarding::Clone) => "clone of ",
            Some(Forwarding::Delegation) => "delegates to ",
            None => "",
        };
        Some(format!("{ambiguity}{relation}{}", names.join(" or ")))
    }

    /// Returns the matches of all layers, outermost first.
    pub fn matches(&self) -> impl Iterator<Item = &NamedAbi> {
        self.layers.iter().take(MAX_LAYERS).flat_map(|layer| layer.matches.iter().take(MAX_MATCHES))
    }
}
