//! Handles requests for the methods of anvil and Hardhat Network. Synod is a real network and cannot set
//! balances or rewind time, so most of these requests get an error that suggests an alternative.
//!
//! The node always identifies itself as `synod`.

use alloy_primitives::B256;
use serde::Serialize;
use synod_api::types::{ApiError, ErrorCode};

use super::network::client_name;
use crate::rpc::context::{Answer, Call, json};

/// Returns the error for an unknown RPC method, in geth's wording so that Ethereum tools recognise it.
///
/// Any advice goes into the error message, because most tools display no other field. The requested name is
/// echoed only if it looks like a method name, since other text might be a secret (rule RPC-6).
pub(in crate::rpc) fn no_method(method: &str) -> ApiError {
    let is_plain = method.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.".contains(&byte));
    let name = if is_plain && method.len() <= 48 { method } else { "of this name" };
    let sentence = format!("the method {name} does not exist/is not available");
    let Some(("evm" | "hardhat" | "anvil", action)) = method.split_once('_') else {
        return ApiError::new(ErrorCode::MethodNotFound, sentence);
    };
    let alternatives = "`synod testnet up --test-controls` serves snapshots, time and mining on its gateway's port, and \
        `anvil --fork-url` with this node's address has all such methods";
    let command = match action {
        "snapshot" | "revert" => "; `synod testnet snapshot` and `restore` roll a whole test network back",
        "mine" => "; `synod testnet mine` makes blocks on a test network",
        "reorg" | "rollback" => {
            "; `synod testnet reorg --depth N` replaces the last blocks of a mined test network"
        }
        "setBalance" => "; `synod testnet faucet` pays an account on a test network",
        "increaseTime" | "setTime" | "setNextBlockTimestamp" | "setBlockTimestampInterval" => {
            "; `synod testnet time +7d` moves a test network's time forward"
        }
        _ => "",
    };
    ApiError::new(
        ErrorCode::MethodNotFound,
        format!("{sentence}: Synod is a real network, not a simulator; {alternatives}{command}"),
    )
    .hint(format!("{alternatives}{command}"))
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Metadata {
    client_version: String,
    chain_id: u64,
    instance_id: B256,
    latest_block_number: u64,
    latest_block_hash: B256,
}

/// Handles `hardhat_metadata`, which Hardhat Ignition calls on chain 31337 to check that the chain is still
/// the one that it deployed to.
pub(super) async fn metadata(call: Call<'_>) -> Answer {
    let status = call.into_context()?.backend.status();
    if !status.testnet {
        return Err(no_method("hardhat_metadata"));
    }
    Ok(json(&Metadata {
        client_version: client_name(&status),
        chain_id: status.chain_id,
        instance_id: status.genesis_hash,
        latest_block_number: status.head.height.0,
        latest_block_hash: status.head.hash.0,
    }))
}
