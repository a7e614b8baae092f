//! The RPC methods of a node that cannot open its chain yet. The methods that only describe the node work as usual,
//! and all others fail with `not_ready` and the reason.

use std::sync::OnceLock;

use alloy_primitives::{U64, keccak256};
use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::RpcModule;
use jsonrpsee::types::{ErrorObjectOwned, Params};
use synod_api::types::{ApiError, ErrorCode, PeerView, StatusView};
use synod_types::{Address, Genesis, Height};

use super::arguments::Arguments;
use super::context::{Answer, json, json_within};
use super::ethereum::network::{Progress, client_name};
use super::limits::RpcLimits;
use super::methods::Method;
use super::{chain, discover, ethereum, methods};

/// What a node knows without its chain.
pub(crate) trait NotReady: Send + Sync {
    fn status(&self) -> StatusView;
    fn genesis(&self) -> &Genesis;
    fn peers(&self) -> Vec<PeerView>;
    /// Returns why the node cannot serve its chain.
    fn reason(&self) -> String;
}

pub(super) struct Context {
    node: Box<dyn NotReady>,
    response_bytes: usize,
    /// The cached response of `synod_genesis`, which may have to be read from the disk.
    genesis: OnceLock<Answer>,
}

/// Builds the jsonrpsee module that has every method of a running node.
pub(super) fn register(
    node: Box<dyn NotReady>,
    limits: &RpcLimits,
) -> Result<RpcModule<Context>, RegisterMethodError> {
    let response_bytes = limits.response_bytes as usize;
    let mut module = RpcModule::new(Context { node, response_bytes, genesis: OnceLock::new() });
    for method in methods::all().chain(ethereum::methods()) {
        if method.name == "synod_genesis" {
            module.register_blocking_method(method.name, move |params, context, _| {
                context.respond(method, &params).map_err(ErrorObjectOwned::from)
            })?;
        } else {
            module.register_method(method.name, move |params, context, _| {
                context.respond(method, &params).map_err(ErrorObjectOwned::from)
            })?;
        }
    }
    Ok(module)
}

impl Context {
    fn respond(&self, method: &Method, params: &Params<'_>) -> Answer {
        let node = &self.node;
        // A method that needs the chain is refused whatever its parameters are.
        let mut arguments = Arguments::parse(params, method.parameters);
        let response = match method.name {
            "rpc.discover" => json(&discover::openrpc()),
            "synod_status" => json(&node.status()),
            "synod_genesis" => self.genesis.get_or_init(|| self.read_genesis()).clone()?,
            "synod_peers" => json(&node.peers()),
            "eth_accounts" => json(&Vec::<Address>::new()),
            "eth_chainId" => json(&U64::from(node.genesis().chain_id)),
            // The node does not know the network's height, but must not look up to date.
            "eth_syncing" => json(&Progress::towards(Height(1), &node.status())),
            "net_listening" => json(&true),
            "net_peerCount" => json(&U64::from(node.peers().len())),
            "net_version" => json(&node.genesis().chain_id.to_string()),
            "web3_clientVersion" => json(&client_name(&node.status())),
            "web3_sha3" => json(&keccak256(arguments.as_mut().map_err(|refusal| refusal.clone())?.bytes()?)),
            _ => {
                return Err(ApiError::new(
                    ErrorCode::NotReady,
                    format!("the node is not ready: {}", node.reason()),
                )
                .hint("use another node, or wait: `synod doctor` shows this node's progress"));
            }
        };
        arguments?.ensure_no_more()?;
        Ok(response)
    }

    fn read_genesis(&self) -> Answer {
        let genesis =
            serde_json::to_value(&**self.node.genesis().with_initial_state()).expect("a genesis serializes");
        json_within(&genesis, self.response_bytes).map_err(|refusal| refusal.hint(chain::COPY_GENESIS))
    }
}
