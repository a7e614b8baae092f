//! Defines the genesis section for consortium networks, which covers allowlists, free transactions and
//! minting. These rules require a committee.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use alloy_primitives::Address;
use serde::{Deserialize, Serialize};

use super::NodeId;
use crate::committee::NAME_LIMIT;
use crate::genesis::{GenesisError, deserialize_unique_keys};

/// The maximum number of nodes on the allowlist.
pub const NODES_LIMIT: usize = 256;

/// The initial permissioning, fee and minting rules of a consortium network. The default is an open network
/// with fees and a fixed supply.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Consortium {
    /// True if only committee members and allowlisted nodes may connect.
    pub closed: bool,
    /// True if the network charges no transaction fees.
    pub free: bool,
    /// True if a quorum of the committee may mint new coins. This rule cannot be amended.
    pub mintable: bool,
    /// The accounts that may send transactions.
    pub senders: Who,
    /// The accounts whose transactions may create contracts.
    pub deployers: Who,
    /// The initial node allowlist, by name.
    #[serde(deserialize_with = "deserialize_unique_keys")]
    pub nodes: BTreeMap<String, NodeId>,
    /// The initial account allowlist, with each account's role.
    #[serde(deserialize_with = "deserialize_unique_keys")]
    pub accounts: BTreeMap<Address, Role>,
}

/// The set of accounts that hold a permission, such as sending or deploying.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Who {
    /// Every account has the permission.
    #[default]
    All,
    /// Only allowlisted accounts with a sufficient role have the permission.
    Listed,
}

/// The permission level of an account on the allowlist.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// The account may send transactions.
    Send = 1,
    /// The account may send transactions and create contracts.
    Deploy = 2,
}

/// Returns true if `name` is valid for an allowlisted node: 1 to [`NAME_LIMIT`] ASCII letters, digits, `-`,
/// `_` or `.`.
pub fn is_node_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    (1..=NAME_LIMIT).contains(&name.len()) && name.bytes().all(is_plain)
}

impl Consortium {
    /// Returns true if all rules have their defaults, in which case the section is omitted from the genesis.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn check(&self, has_committee: bool, testnet: bool) -> Result<(), GenesisError> {
        let ids: BTreeSet<_> = self.nodes.values().collect();
        let (field, problem) = if !has_committee && !self.is_default() {
            ("consortium", "needs a committee: under proof of work anybody may take part")
        } else if self.free && self.senders == Who::All && !testnet {
            ("consortium.free", "needs listed senders, because anybody could fill the chain for nothing")
        } else if self.nodes.len() > NODES_LIMIT {
            ("consortium.nodes", "lists more than 256 nodes")
        } else if !self.nodes.keys().all(|name| is_node_name(name)) {
            ("consortium.nodes", "a name has 1 to 32 letters, digits, -, _ or .")
        } else if ids.len() < self.nodes.len() {
            ("consortium.nodes", "two names have the same peer id")
        } else {
            return Ok(());
        };
        Err(GenesisError::Value { field, problem: problem.to_owned() })
    }
}

impl fmt::Display for Who {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::All => "all",
            Self::Listed => "listed",
        })
    }
}

impl FromStr for Who {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        [Self::All, Self::Listed].into_iter().find(|who| who.to_string() == text).ok_or(())
    }
}
