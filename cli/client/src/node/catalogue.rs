//! Looks up contracts in a catalogue of ABIs: either in the caller's own, or in the node's.

use std::time::Duration;

use serde_json::json;
use synod_api::catalogue::{BoundedAbi, Catalogue, CatalogueStatus, ContractState, ContractView};
use synod_api::types::{BlockReference, CallRequest, CallView, StorageView};
use synod_types::{Address, B256, Bytes};

use super::{CallError, Node};

impl Node {
    /// Reads the code at an address and behind its proxies, and looks it up in `catalogue`.
    pub fn identify_contract(
        &self,
        catalogue: &Catalogue,
        address: Address,
        at: BlockReference,
    ) -> Result<ContractView, CallError> {
        catalogue.identify(address, &RemoteState { node: self, at })
    }

    /// Looks an address up in the node's catalogue (`synod_contract`). Use the result only for display.
    pub fn contract(&self, address: Address, at: BlockReference) -> Result<ContractView, CallError> {
        self.call("synod_contract", json!([address, at]))
    }

    /// Looks up the code that a traced call ran, in `catalogue`.
    pub fn identify_traced_contract(
        &self,
        catalogue: &Catalogue,
        address: Address,
        implementations: &[Address],
        at: BlockReference,
    ) -> Result<ContractView, CallError> {
        catalogue.identify_with_implementations(address, implementations, &RemoteState { node: self, at })
    }

    /// Looks up the code that a traced call ran, in the node's catalogue.
    pub fn traced_contract(
        &self,
        address: Address,
        implementations: &[Address],
        at: BlockReference,
    ) -> Result<ContractView, CallError> {
        if implementations.is_empty() {
            return self.contract(address, at);
        }
        self.call("synod_contract", json!([address, at, implementations]))
    }

    /// Calls `synod_catalogue`, with a timeout for a node that may hang.
    pub fn catalogue_status(&self, time_limit: Duration) -> Result<CatalogueStatus, CallError> {
        self.call_within("synod_catalogue", json!([]), time_limit)
    }

    /// Looks a selector up in the node's catalogue (`synod_declarations`). Use the result only for display.
    pub fn declarations(&self, selector: &[u8]) -> Result<BoundedAbi, CallError> {
        self.call("synod_declarations", json!([Bytes::copy_from_slice(selector)]))
    }
}

struct RemoteState<'a> {
    node: &'a Node,
    at: BlockReference,
}

impl ContractState for RemoteState<'_> {
    type Error = CallError;

    fn code(&self, address: Address) -> Result<Bytes, CallError> {
        Ok(self.node.code_at(address, self.at)?.code)
    }

    fn storage(&self, address: Address, slot: B256) -> Result<B256, CallError> {
        Ok(self.node.call::<StorageView>("synod_storage", json!([address, slot, self.at]))?.value)
    }

    fn call(&self, request: CallRequest) -> Result<CallView, CallError> {
        self.node.call("synod_call", json!([request, self.at]))
    }
}
