//! The RPC of a benchmark member that orders opaque bytes, for `synod bench`. These methods are not listed in
//! the manual.
//!
//! A call that submits payloads returns when they are final. Under a Byzantine-tolerant protocol that means
//! certified; under a crash-tolerant protocol it means decided and durable on this member.

use std::sync::Arc;

use alloy_primitives::Bytes;
use jsonrpsee::core::RegisterMethodError;
use jsonrpsee::server::RpcModule;
use jsonrpsee::types::Params;
use serde::{Deserialize, Serialize};
use synod_api::types::{ApiError, ErrorCode};
use synod_types::Height;

use super::arguments::{Arguments, Parameter};
use super::context::{Answer, json};

/// The operations that the RPC server needs from a node in a consensus benchmark. Such a node agrees on the
/// order of opaque byte strings (payloads) instead of executing transactions.
pub(crate) trait Orders: Send + Sync + 'static {
    /// Returns the fixed size of the opaque messages that the benchmark submits to consensus, in bytes.
    fn payload_bytes(&self) -> usize;
    /// Submits opaque benchmark messages to consensus, and returns the block height at which they became
    /// final.
    fn order(&self, bytes: Bytes) -> impl Future<Output = Result<Height, ApiError>> + Send;
    /// Returns the member's benchmark statistics.
    fn figures(&self) -> OrderedView;
}

/// The result of `synod_ordered`: the status and statistics of a committee member in a consensus benchmark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderedView {
    /// True if this committee member is the leader, and therefore accepts the benchmark's submissions.
    pub leads: bool,
    /// The number of connected and authenticated members, including this member.
    pub members: usize,
    /// The block height up to which the benchmark's data is final.
    pub height: Height,
    /// The median time from when this member proposes a batch until consensus decides it, in microseconds.
    pub decided_after_p50: u64,
    /// The 99th percentile of the time from proposal to decision, in microseconds.
    pub decided_after_p99: u64,
    /// The number of messages that this member has sent.
    pub messages: u64,
    /// The total size of the messages that this member has sent, in bytes.
    pub bytes: u64,
    /// The number of disk syncs that this member has performed.
    pub syncs: u64,
}

/// The result of the benchmark method `synod_order`, returned once consensus has finalised the submitted
/// data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderView {
    /// The block height at which the submitted benchmark data became final.
    pub height: Height,
}

pub(super) fn register<O: Orders>(orders: Arc<O>) -> Result<RpcModule<O>, RegisterMethodError> {
    let mut module = RpcModule::from_arc(orders);
    module.register_async_method("synod_order", |params, orders, _| async move {
        let bytes = parse_payloads(&params, orders.payload_bytes())?;
        orders.order(bytes).await.map(|height| json(&OrderView { height }))
    })?;
    module.register_method("synod_ordered", |params, orders, _| -> Answer {
        Arguments::parse(&params, &[])?.ensure_no_more()?;
        Ok(json(&orders.figures()))
    })?;
    Ok(module)
}

fn parse_payloads(params: &Params<'_>, length: usize) -> Result<Bytes, ApiError> {
    const PAYLOADS: Parameter = Parameter::new("payloads", "bytes: 0x and hex digits");
    let mut arguments = Arguments::parse(params, &[PAYLOADS])?;
    let bytes = arguments.bytes()?;
    arguments.ensure_no_more()?;
    if bytes.is_empty() || !bytes.len().is_multiple_of(length) {
        let sentence = format!("the data must be one or more payloads of {length} bytes each");
        return Err(ApiError::new(ErrorCode::Malformed, sentence));
    }
    Ok(bytes.into())
}
