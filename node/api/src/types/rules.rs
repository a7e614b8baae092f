//! A chain's rules, and who may take part.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_types::rules::{NodeId, Role, Settings};
use synod_types::{Address, Height, U256};

use super::text;

/// `synod_rules`: the rules of the block after `height`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RulesView {
    /// The block whose state was read.
    pub height: Height,
    /// The rules with one value each.
    #[serde(flatten)]
    pub settings: Settings,
    /// For each rule that was changed, by its name in `synod validator set`: the first block with its present value.
    pub since: BTreeMap<String, Height>,
    /// The listed nodes, by name.
    pub nodes: Vec<ListedNodeView>,
    /// The listed accounts, at most 10,000; or only the one that was asked for, if it is listed.
    pub accounts: Vec<ListedAccountView>,
    /// How many accounts are listed.
    pub listed_accounts: u64,
    /// Whether a quorum may make money.
    pub mintable: bool,
    /// All money that was minted or mined, in wei.
    #[serde(with = "text")]
    pub issued: U256,
    /// All money that was burnt, in wei.
    #[serde(with = "text")]
    pub burnt: U256,
    /// The money that exists, in wei: that of the genesis, with the issued and without the burnt.
    #[serde(with = "text")]
    pub supply: U256,
}

/// A node that may connect to a closed network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedNodeView {
    /// Its name in the list.
    pub name: String,
    /// Its libp2p id.
    pub peer_id: NodeId,
    /// The first block with this entry; 0 for the genesis.
    pub since: Height,
}

/// A listed account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedAccountView {
    /// Its address.
    #[serde(with = "text::checksummed")]
    pub address: Address,
    /// What it may do.
    pub role: Role,
    /// The first block with this role; 0 for the genesis.
    pub since: Height,
}
