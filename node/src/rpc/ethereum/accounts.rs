//! Accounts: `eth_getBalance`, `eth_getTransactionCount`, `eth_getCode`, `eth_getStorageAt`.

use alloy_primitives::{Address, B256, U64, U256};

use super::at_block;
use super::reference::Reference;
use crate::rpc::backend::Backend;
use crate::rpc::context::{Answer, Call};

pub(super) async fn balance<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let address: Address = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    call.look_up(move |backend| {
        backend.account(address, Some(at.state(backend))).map(|account| account.balance).map_err(at_block)
    })
    .await
}

pub(super) async fn nonce<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let address: Address = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    call.look_up(move |backend| {
        let account = backend.account(address, Some(at.state(backend))).map_err(at_block)?;
        Ok(U64::from(if at == Reference::Pending { account.pending_nonce } else { account.nonce }))
    })
    .await
}

pub(super) async fn code<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let address: Address = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    call.look_up(move |backend| {
        backend.code(address, Some(at.state(backend))).map(|view| view.code).map_err(at_block)
    })
    .await
}

pub(super) async fn storage<B: Backend>(mut call: Call<'_, B>) -> Answer {
    let address: Address = call.arguments.required()?;
    let slot: U256 = call.arguments.required()?;
    let at: Reference = call.arguments.optional()?.unwrap_or_default();
    call.look_up(move |backend| {
        backend
            .storage(address, B256::from(slot), Some(at.state(backend)))
            .map(|view| view.value)
            .map_err(at_block)
    })
    .await
}
