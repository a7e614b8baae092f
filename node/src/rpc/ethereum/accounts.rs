//! The Ethereum methods for accounts: `eth_getBalance`, `eth_getTransactionCount`, `eth_getCode` and
//! `eth_getStorageAt`.

use alloy_primitives::{Address, B256, U64, U256};
use synod_api::types::ApiError;

use super::reference::Reference;
use super::with_geth_state_wording;
use crate::rpc::caller::Lane;
use crate::rpc::context::{Answer, Call, Steps, json};

pub(super) async fn balance(mut call: Call<'_>) -> Answer {
    let address: Address = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    let Some(at) = at.resolve_unless_pending(call.backend()) else {
        return call.execute(move |backend| Ok(backend.pending_account(address, B256::ZERO)?.balance)).await;
    };
    call.look_up(move |backend| {
        backend.account(address, Some(at)).map(|account| account.balance).map_err(with_geth_state_wording)
    })
    .await
}

pub(super) async fn nonce(mut call: Call<'_>) -> Answer {
    let address: Address = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    let Some(at) = at.resolve_unless_pending(call.backend()) else {
        return pending_nonce(&call.into_steps()?, address).await.map(|nonce| json(&U64::from(nonce)));
    };
    call.look_up(move |backend| {
        Ok(U64::from(backend.account(address, Some(at)).map_err(with_geth_state_wording)?.nonce))
    })
    .await
}

/// Returns an account's next nonce after its pending transactions. This usually needs only a lookup, and
/// otherwise executes the pending block.
pub(super) async fn pending_nonce(steps: &Steps<'_>, address: Address) -> Result<u64, ApiError> {
    match steps.run_on(Lane::LookUps, move |backend| Ok(backend.pending_nonce(address))).await? {
        Some(nonce) => Ok(nonce),
        None => {
            steps
                .run_on(Lane::Executions, move |backend| {
                    Ok(backend.pending_account(address, B256::ZERO)?.nonce)
                })
                .await
        }
    }
}

pub(super) async fn code(mut call: Call<'_>) -> Answer {
    let address: Address = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    let Some(at) = at.resolve_unless_pending(call.backend()) else {
        return call.execute(move |backend| Ok(backend.pending_account(address, B256::ZERO)?.code)).await;
    };
    call.look_up(move |backend| {
        backend.code(address, Some(at)).map(|view| view.code).map_err(with_geth_state_wording)
    })
    .await
}

pub(super) async fn storage(mut call: Call<'_>) -> Answer {
    let address: Address = call.arguments.required()?;
    let slot: U256 = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    let Some(at) = at.resolve_unless_pending(call.backend()) else {
        return call.execute(move |backend| Ok(backend.pending_account(address, slot.into())?.slot)).await;
    };
    call.look_up(move |backend| {
        backend
            .storage(address, slot.into(), Some(at))
            .map(|view| view.value)
            .map_err(with_geth_state_wording)
    })
    .await
}
