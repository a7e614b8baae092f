//! RPC types for the chain rules, the allowlists of nodes and accounts, and the coin supply.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::rules::{NodeId, Role, Settings};
use synod_types::{Address, Height, U256};

use super::text;

/// The result of `synod_rules`: the chain rules that apply to the block after `height`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RulesView {
    /// The height of the block whose state was read.
    pub height: Height,
    /// The chain rules that have a single value each, as opposed to the allowlists.
    #[serde(flatten)]
    pub settings: Settings,
    /// For each rule that has been changed, the first block to which its current value applies. The keys are
    /// the rule names of `synod validator set`.
    pub since: BTreeMap<String, Height>,
    /// The allowlisted nodes, ordered by name.
    pub nodes: Vec<ListedNodeView>,
    /// Up to 10,000 allowlisted accounts. If the request names an account, contains at most that account.
    pub accounts: Vec<ListedAccountView>,
    /// The total number of allowlisted accounts.
    pub listed_accounts: u64,
    /// True if a quorum of the committee may mint coins.
    pub mintable: bool,
    /// The total amount minted or mined, in wei.
    #[serde(with = "text")]
    pub issued: U256,
    /// The total amount burnt, in wei.
    #[serde(with = "text")]
    pub burnt: U256,
    /// The total supply, in wei: the genesis balances plus `issued` minus `burnt`.
    #[serde(with = "text")]
    pub supply: U256,
}

/// An allowlisted node, which may connect to a closed (permissioned) network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedNodeView {
    /// The node's name in the allowlist.
    pub name: String,
    /// The node's libp2p peer id.
    pub peer_id: NodeId,
    /// The first block to which this allowlist entry applies, or 0 if it is in the genesis.
    pub since: Height,
}

/// An allowlisted account and its role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedAccountView {
    /// The account's address.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// The role that determines which transactions the account may send.
    pub role: Role,
    /// The first block to which the account's role applies, or 0 if it is in the genesis.
    pub since: Height,
}
