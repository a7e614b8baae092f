//! Finds the code that runs at an address, through proxies, and looks it up in a catalogue.
//!
//! An EIP-1967 proxy or its beacon is shown as `proxy of`, an EIP-1167 clone as `clone of`, and an EIP-7702
//! account as `delegates to`. If several contracts have the code, the match is `ambiguous`, and calls need
//! `--abi` if their ABIs differ. If a node has pruned a transaction's state, its contracts are recognised by
//! their current code.

use alloy_primitives::{Address, B256, Bytes, b256, hex, keccak256};
use serde::{Deserialize, Serialize};

use super::{BoundedAbi, Catalogue, ContractName};
use crate::types::{CallRequest, CallView, text};

/// The maximum length of a chain of proxies, including the implementation at its end.
const MAX_LAYERS: usize = 4;
/// The maximum number of matches that are listed for one code.
const MAX_MATCHES: usize = 3;

const IMPLEMENTATION_SLOT: B256 = b256!("360894a13ba1a3210667c828492db98dca3e2076cc3735a920a3ca505d382bbc");
const BEACON_SLOT: B256 = b256!("a3f0ad74e5423aebfd80d3ef4346578335a9a72aeaee59ff6cb3582b35133d50");
/// The selector of a beacon's `implementation()`.
const IMPLEMENTATION: &[u8] = &hex!("5c60da1b");
/// The gas limit for calling a beacon, which is an untrusted contract.
const BEACON_GAS: u64 = 300_000;

/// The code before and after the target's address, for each kind of contract that has its target in its code.
const FIXED_FORWARDERS: [(Forwarding, &[u8], &[u8]); 2] = [
    (Forwarding::Clone, &hex!("363d3d373d3d3d363d73"), &hex!("5af43d82803e903d91602b57fd5bf3")),
    (Forwarding::Delegation, &hex!("ef0100"), &[]),
];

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
    /// Up to three contracts of the catalogue that have this code. With more than one, the match is ambiguous.
    pub matches: Vec<NamedAbi>,
}

/// A way to run the code of another contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Forwarding {
    /// An EIP-1967 proxy, with or without a beacon.
    Proxy,
    /// An EIP-1167 clone.
    Clone,
    /// An account with an EIP-7702 delegation.
    Delegation,
}

/// A contract of a catalogue whose code matches.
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
        let mut view = ContractView::default();
        let mut next = Some(address);
        while let Some(address) = next.take()
            && view.layers.len() < MAX_LAYERS
        {
            let code = state.code(address)?;
            let mut layer = CodeLayer {
                address,
                code_hash: None,
                forwarding: None,
                beacon: None,
                matches: self.matches(&code),
            };
            if !code.is_empty() {
                layer.code_hash = Some(keccak256(&code));
                next = find_target(&mut layer, &code, &view.layers, state)?;
            }
            view.layers.push(layer);
        }
        view.label = view.describe();
        Ok(view)
    }

    fn matches(&self, code: &[u8]) -> Vec<NamedAbi> {
        let mut matches = Vec::new();
        for contract in self.contracts.iter().rev().filter(|contract| contract.code.matches(code)) {
            let found = NamedAbi { name: contract.name.clone(), abi: contract.abi.clone() };
            if !matches.contains(&found) {
                matches.push(found);
            }
            if matches.len() == MAX_MATCHES {
                break;
            }
        }
        matches
    }
}

/// Returns the contract to which `layer` forwards calls, and records in `layer` how it does so.
fn find_target<S: ContractState>(
    layer: &mut CodeLayer,
    code: &[u8],
    outer_layers: &[CodeLayer],
    state: &S,
) -> Result<Option<Address>, S::Error> {
    for (forwarding, prefix, suffix) in FIXED_FORWARDERS {
        // A clone may be followed by constant arguments.
        if let Some((target, rest)) = code.strip_prefix(prefix).and_then(<[u8]>::split_first_chunk::<20>)
            && rest.starts_with(suffix)
        {
            layer.forwarding = Some(forwarding);
            return Ok(Some(Address::from(*target)));
        }
    }
    // All layers run on the storage of the outermost account, whose slots can serve only one proxy.
    if outer_layers.iter().any(|outer| outer.forwarding == Some(Forwarding::Proxy)) {
        return Ok(None);
    }
    let account = outer_layers.first().unwrap_or(layer).address;
    let mut target = address_in(&state.storage(account, IMPLEMENTATION_SLOT)?.0);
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

impl ContractView {
    /// Names the innermost code that matches: `Vault`, `proxy of Vault` or `ambiguous: Box or Crate`.
    pub fn describe(&self) -> Option<String> {
        let layers = &self.layers[..self.layers.len().min(MAX_LAYERS)];
        let index = layers.iter().rposition(|layer| !layer.matches.is_empty())?;
        let names: Vec<&str> = layers[index].matches.iter().take(MAX_MATCHES).map(|one| &*one.name).collect();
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
