//! Defines rule amendments, and their text encoding within a committee change.
//!
//! Each amendment has exactly one valid spelling. Any other text is treated as a rule that this release does
//! not know.

use std::fmt;

use alloy_primitives::{Address, U256};

use super::{NodeId, RULES, Role, Setting, Unit, is_node_name};
use crate::address::format_address;

/// The separator that precedes each amendment in the text of a committee change.
const SEPARATOR: &str = "; ";

/// One change of a chain's rules.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Amendment {
    /// Sets a chain rule to a new value.
    Set(Setting),
    /// Adds a node to the allowlist under a name, replacing any other node with that name.
    AllowNode(String, NodeId),
    /// Removes the node with this name from the allowlist.
    DenyNode(String),
    /// Adds an account to the allowlist, or changes its role.
    AllowAccount(Address, Role),
    /// Removes an account from the allowlist.
    DenyAccount(Address),
    /// Mints the given amount of wei to an account.
    Mint(Address, U256),
}

/// The consensus protocol and rule amendments of a committee change, parsed from
/// [`CommitteeChange::ordering`](crate::committee::CommitteeChange::ordering).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Terms {
    /// The name of the consensus protocol.
    pub ordering: String,
    /// The amendments, in the order in which they apply.
    pub amendments: Vec<Amendment>,
}

impl Amendment {
    /// The keywords of the amendments that edit an allowlist or mint coins, instead of changing a
    /// [`Setting`].
    const OTHER_KEYS: [&'static str; 6] =
        ["allow_node", "deny_node", "allow_account", "allow_deployer", "deny_account", "mint"];

    /// Returns the name that a node advertises to show that it supports this kind of amendment, such as
    /// `block_gas`. For a change of the EVM fork, the name includes the value, as in `fork=osaka`, because a
    /// release may support only some forks.
    pub fn name(&self) -> String {
        match self {
            Self::Set(fork @ Setting::Fork(_)) => fork.to_string(),
            other => other.to_string().split('=').next().unwrap_or_default().to_owned(),
        }
    }

    /// Returns the names of all rule amendments that this release supports.
    pub fn known_names() -> Vec<String> {
        let plain = RULES.iter().filter(|rule| rule.unit != Unit::Fork).map(|rule| rule.key.to_owned());
        let forks = crate::ForkName::ALL.map(|fork| Self::Set(Setting::Fork(fork)).name());
        plain.chain(forks).chain(Self::OTHER_KEYS.map(str::to_owned)).collect()
    }

    /// Returns the new rule value if this is a `Set` amendment.
    pub fn setting(&self) -> Option<Setting> {
        match self {
            Self::Set(setting) => Some(*setting),
            _ => None,
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let (key, value) = text.split_once('=')?;
        let name = |name: &str| is_node_name(name).then(|| name.to_owned());
        Some(match key {
            "allow_node" => {
                let (node, id) = value.split_once(':')?;
                Self::AllowNode(name(node)?, id.parse().ok()?)
            }
            "deny_node" => Self::DenyNode(name(value)?),
            "allow_account" => Self::AllowAccount(value.parse().ok()?, Role::Send),
            "allow_deployer" => Self::AllowAccount(value.parse().ok()?, Role::Deploy),
            "deny_account" => Self::DenyAccount(value.parse().ok()?),
            "mint" => {
                let (to, wei) = value.split_once(':')?;
                Self::Mint(to.parse().ok()?, U256::from(wei.parse::<u128>().ok()?))
            }
            _ => Self::Set(Setting::parse(key, value)?),
        })
    }
}

impl fmt::Display for Amendment {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Set(setting) => setting.fmt(formatter),
            Self::AllowNode(name, id) => write!(formatter, "allow_node={name}:{id}"),
            Self::DenyNode(name) => write!(formatter, "deny_node={name}"),
            Self::AllowAccount(account, Role::Send) => {
                write!(formatter, "allow_account={}", format_address(account))
            }
            Self::AllowAccount(account, Role::Deploy) => {
                write!(formatter, "allow_deployer={}", format_address(account))
            }
            Self::DenyAccount(account) => write!(formatter, "deny_account={}", format_address(account)),
            Self::Mint(to, wei) => write!(formatter, "mint={}:{wei}", format_address(to)),
        }
    }
}

impl Terms {
    /// Parses a protocol name followed by amendments. Returns `None` if this release does not know one of the
    /// amendments.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(SEPARATOR);
        let ordering = parts.next()?.to_owned();
        let exact = |part: &str| Amendment::parse(part).filter(|amendment| amendment.to_string() == part);
        Some(Self { ordering, amendments: parts.map(exact).collect::<Option<_>>()? })
    }

    /// Iterates over the rule values that the amendments set.
    pub fn settings(&self) -> impl Iterator<Item = Setting> {
        self.amendments.iter().filter_map(Amendment::setting)
    }
}

impl fmt::Display for Terms {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.ordering)?;
        self.amendments.iter().try_for_each(|amendment| write!(formatter, "{SEPARATOR}{amendment}"))
    }
}
