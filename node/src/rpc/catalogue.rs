//! The handlers that read the node's catalogue of ABIs. No method changes it.

use synod_api::catalogue::ContractState;
use synod_api::types::{
    ApiError, BlockReference, CallRequest, CallView, ErrorCode, MAX_IMPLEMENTATIONS, precompile_name,
};
use synod_types::{Address, B256, Bytes, ForkName};
use synod_vm::fork::Fork;

use super::backend::{Backend, Simulation};
use super::context::{Answer, Call};

/// Handles `synod_contract`. It runs on the thread pool for contract execution, because it may call a beacon.
pub(super) async fn contract(mut call: Call<'_>) -> Answer {
    let address = call.arguments.address()?;
    let at = call.arguments.optional()?.unwrap_or(BlockReference::Latest);
    let implementations: Vec<Address> = call.arguments.optional()?.unwrap_or_default();
    if implementations.len() > MAX_IMPLEMENTATIONS {
        let sentence = format!("a call has at most {MAX_IMPLEMENTATIONS} implementations");
        return Err(ApiError::new(ErrorCode::Malformed, sentence));
    }
    call.execute(move |backend| {
        let mut view = backend.catalogue().identify_with_implementations(
            address,
            &implementations,
            &StateAt { backend, at },
        )?;
        view.precompile = precompile_at(address, backend.fees().fork);
        Ok(view)
    })
    .await
}

/// Returns the name of the precompile that `fork` has at `address`.
pub(crate) fn precompile_at(address: Address, fork: ForkName) -> Option<String> {
    Fork::named(fork).precompile(&address)?;
    precompile_name(address).map(str::to_owned)
}

/// Handles `synod_catalogue`.
pub(super) async fn status(call: Call<'_>) -> Answer {
    call.read(|backend| Ok(backend.catalogue_status())).await
}

/// Handles `synod_declarations`.
pub(super) async fn declarations(mut call: Call<'_>) -> Answer {
    let selector: Bytes = call.arguments.required()?;
    if ![4, 32].contains(&selector.len()) {
        return Err(ApiError::new(
            ErrorCode::Malformed,
            "a selector has 4 bytes, and an event's topic has 32",
        ));
    }
    call.read(move |backend| Ok(backend.catalogue().declarations(&selector))).await
}

struct StateAt<'a> {
    backend: &'a dyn Backend,
    at: BlockReference,
}

impl ContractState for StateAt<'_> {
    type Error = ApiError;

    fn code(&self, address: Address) -> Result<Bytes, ApiError> {
        Ok(self.backend.code(address, Some(self.at))?.code)
    }

    fn storage(&self, address: Address, slot: B256) -> Result<B256, ApiError> {
        Ok(self.backend.storage(address, slot, Some(self.at))?.value)
    }

    fn call(&self, call: CallRequest) -> Result<CallView, ApiError> {
        self.backend.call(&Simulation { call, at: Some(self.at), ..Simulation::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_the_precompiles_of_the_newest_fork_have_names() {
        for number in 0..=1_000_u16 {
            let address = Address::left_padding_from(&number.to_be_bytes());
            let is_precompile = Fork::named(ForkName::NEWEST).precompile(&address).is_some();
            assert_eq!(precompile_name(address).is_some(), is_precompile, "{number}");
        }
    }
}
