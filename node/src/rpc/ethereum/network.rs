//! The Ethereum methods that describe the node and its network: `eth_chainId`, `eth_syncing`, `net_*` and
//! `web3_*`.

use alloy_primitives::{U64, hex, keccak256};
use serde::Serialize;
use synod_api::types::StatusView;
use synod_types::Height;

use crate::rpc::context::{Answer, Call, json};

pub(super) async fn chain_id(call: Call<'_>) -> Answer {
    Ok(json(&U64::from(call.into_context()?.backend.chain().id)))
}

pub(super) async fn network_id(call: Call<'_>) -> Answer {
    Ok(json(&call.into_context()?.backend.chain().id.to_string()))
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::rpc) struct Progress {
    starting_block: U64,
    current_block: U64,
    highest_block: U64,
}

impl Progress {
    pub(in crate::rpc) fn towards(highest: Height, status: &StatusView) -> Self {
        Self {
            starting_block: U64::from(status.base_height.0),
            current_block: U64::from(status.head.height.0),
            highest_block: U64::from(highest.max(status.head.height).0),
        }
    }
}

/// Handles `eth_syncing`, which returns the sync progress, or `false` if the node is up to date.
pub(super) async fn syncing(call: Call<'_>) -> Answer {
    let backend = &call.into_context()?.backend;
    let Some(highest) = backend.lags_behind() else { return Ok(json(&false)) };
    Ok(json(&Progress::towards(highest, &backend.status())))
}

pub(super) async fn listening(call: Call<'_>) -> Answer {
    call.into_context()?;
    Ok(json(&true))
}

pub(super) async fn peer_count(call: Call<'_>) -> Answer {
    Ok(json(&U64::from(call.into_context()?.backend.peers().len())))
}

pub(super) async fn client_version(call: Call<'_>) -> Answer {
    Ok(json(&client_name(&call.into_context()?.backend.status())))
}

/// Returns this node's software name and version for `web3_clientVersion`. Tools adapt their behaviour to the
/// name, so Synod never poses as another Ethereum client.
pub(in crate::rpc) fn client_name(status: &StatusView) -> String {
    format!("synod/{}", status.full_version())
}

pub(super) async fn keccak(mut call: Call<'_>) -> Answer {
    let bytes = call.arguments.bytes()?;
    call.into_context()?;
    Ok(json(&hex::encode_prefixed(keccak256(bytes))))
}
