//! The result of `synod_failed_calls`: requests of Ethereum tools that failed, and therefore never reached the chain.

use serde::{Deserialize, Serialize};
use synod_types::{Address, B256, Bytes, TransactionId, U256};

use super::effects::ConsoleOutput;
use super::text;

/// The requests that have failed at one node since a cursor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedCallsPage {
    /// The node's name.
    pub node: String,
    /// The hash of the network's genesis.
    pub genesis_hash: B256,
    /// The failed requests, oldest first. Empty if no cursor was given.
    pub calls: Vec<FailedCallView>,
    /// The number of failed requests since the cursor that the node has not kept.
    pub omitted: u64,
    /// The cursor for the next request.
    pub next_cursor: String,
}

/// A failed `eth_call`, `eth_estimateGas` or `eth_sendTransaction`. The gateway of a test network also lists the
/// transactions with `console.log` messages that a revert has undone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedCallView {
    /// The name of the RPC method.
    pub method: String,
    /// The transaction that `method` has removed from the chain, if this is no failed request.
    #[serde(default, with = "text::option", skip_serializing_if = "Option::is_none")]
    pub undone_transaction: Option<TransactionId>,
    /// The caller, if the request names one.
    #[serde(with = "text::checksummed::option")]
    pub from: Option<Address>,
    /// The called account, or `null` for a contract creation.
    #[serde(with = "text::checksummed::option")]
    pub to: Option<Address>,
    /// The amount sent with the call, in wei.
    #[serde(with = "text")]
    pub value: U256,
    /// The call data, or the init code of a contract creation.
    pub data: Bytes,
    /// The node's error message, if the request failed for another reason than its execution.
    pub rejection: Option<String>,
    /// The revert data.
    pub output: Bytes,
    /// The reason why the execution failed, as in `synod_call`.
    pub reason: Option<String>,
    /// The other accounts that the execution accessed.
    #[serde(with = "text::checksummed::list")]
    pub accessed: Vec<Address>,
    /// The execution's `console.log` messages.
    #[serde(flatten)]
    pub console: ConsoleOutput,
}
