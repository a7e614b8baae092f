//! The part of a genesis that only committees have: who may take part, and whether money is needed or made.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use alloy_primitives::Address;
use serde::{Deserialize, Serialize};

use super::NodeId;
use crate::committee::NAME_LIMIT;
use crate::genesis::{GenesisError, each_key_once};

/// The most listed nodes.
pub const NODES_LIMIT: usize = 256;

/// The first rules of a consortium. The default is an open network with fees and a fixed supply.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Consortium {
    /// Whether only members and listed nodes may connect.
    pub closed: bool,
    /// Whether the base fee is 0.
    pub free: bool,
    /// Whether a quorum may make money. This never changes.
    pub mintable: bool,
    /// Who may send transactions.
    pub senders: Who,
    /// Whose transactions may create contracts.
    pub deployers: Who,
    /// The listed nodes, by name.
    #[serde(deserialize_with = "each_key_once")]
    pub nodes: BTreeMap<String, NodeId>,
    /// The listed accounts.
    #[serde(deserialize_with = "each_key_once")]
    pub accounts: BTreeMap<Address, Role>,
}

/// The accounts that may do something.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Who {
    /// Every account.
    #[default]
    All,
    /// The accounts that are listed for it.
    Listed,
}

/// What an account is listed for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Sending transactions.
    Send = 1,
    /// Sending transactions, and creating contracts.
    Deploy = 2,
}

/// Whether a listed node may have this name: letters, digits, `-`, `_` and `.`, at most [`NAME_LIMIT`] of them.
pub fn is_node_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    (1..=NAME_LIMIT).contains(&name.len()) && name.bytes().all(is_plain)
}

impl Consortium {
    /// Whether a genesis may leave it out.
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
