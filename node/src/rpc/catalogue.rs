//! The handlers that read the node's catalogue of ABIs. No method changes it.

use synod_api::catalogue::ContractState;
use synod_types::{Address, B256, Bytes};

use super::backend::{Backend, Trial};
use super::context::{Answer, Call};
use super::types::{BlockReference, CallRequest, CallView, ErrorCode, Refusal};

/// Handles `synod_contract`. It runs on the thread pool for contract execution, because it may call a beacon.
pub(super) async fn contract<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let address = call.arguments.address()?;
    let at = call.arguments.optional()?.unwrap_or(BlockReference::Latest);
    call.execute(move |backend| backend.catalogue().identify(address, &StateAt { backend, at })).await
}

/// Handles `synod_declarations`.
pub(super) async fn declarations<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let selector: Bytes = call.arguments.required()?;
    if ![4, 32].contains(&selector.len()) {
        return Err(Refusal::new(
            ErrorCode::Malformed,
            "a selector has 4 bytes, and an event's topic has 32",
        ));
    }
    call.read(move |backend| Ok(backend.catalogue().declarations(&selector))).await
}

struct StateAt<'a, B> {
    backend: &'a B,
    at: BlockReference,
}

impl<B: Backend> ContractState for StateAt<'_, B> {
    type Error = Refusal;

    fn code(&self, address: Address) -> Result<Bytes, Refusal> {
        Ok(self.backend.code(address, Some(self.at))?.code)
    }

    fn storage(&self, address: Address, slot: B256) -> Result<B256, Refusal> {
        Ok(self.backend.storage(address, slot, Some(self.at))?.value)
    }

    fn call(&self, call: CallRequest) -> Result<CallView, Refusal> {
        self.backend.call(&Trial { call, at: Some(self.at), ..Trial::default() })
    }
}
