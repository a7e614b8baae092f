//! Amendments, and the text that carries them in a change of the committee.
//!
//! Each amendment has exactly one spelling, and any other text is a rule that this release does not know.

use std::fmt;

use alloy_primitives::{Address, U256};

use super::{NodeId, Role, Setting, Settings, is_node_name};
use crate::address::format_address;

/// Stands before each amendment.
const SEPARATOR: &str = "; ";

/// One change of a chain's rules.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Amendment {
    /// Gives a rule another value.
    Set(Setting),
    /// Lists a node under a name, in place of any other node with that name.
    AllowNode(String, NodeId),
    /// Takes the node with this name off the list.
    DenyNode(String),
    /// Lists an account, or changes what it is listed for.
    AllowAccount(Address, Role),
    /// Takes an account off the list.
    DenyAccount(Address),
    /// Makes this many wei for an account.
    Mint(Address, U256),
}

/// The terms of an epoch, besides its members: the text in
/// [`CommitteeChange::ordering`](crate::committee::CommitteeChange::ordering).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Terms {
    /// The protocol's name.
    pub ordering: String,
    /// The amendments, in the order in which they apply.
    pub amendments: Vec<Amendment>,
}

impl Amendment {
    /// The names of all amendments that are no [`Setting`].
    const OTHER_KEYS: [&'static str; 6] =
        ["allow_node", "deny_node", "allow_account", "allow_deployer", "deny_account", "mint"];

    /// Its name. A release that knows the name can apply it, unless it is a fork's, which has its value in it.
    pub fn name(&self) -> String {
        match self {
            Self::Set(fork @ Setting::Fork(_)) => fork.to_string(),
            other => other.to_string().split('=').next().unwrap_or_default().to_owned(),
        }
    }

    /// The names of all amendments that this release knows. `settings` may be any.
    pub fn known_names(settings: &Settings) -> Vec<String> {
        let forks = crate::ForkName::ALL.map(Setting::Fork);
        let plain = settings.each().into_iter().filter(|setting| !matches!(setting, Setting::Fork(_)));
        let settings = plain.chain(forks).map(|setting| Self::Set(setting).name());
        settings.chain(Self::OTHER_KEYS.map(str::to_owned)).collect()
    }

    /// The setting, if it is one.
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
    /// Reads the text. `None` if it has an amendment that this release does not know.
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(SEPARATOR);
        let ordering = parts.next()?.to_owned();
        let exact = |part: &str| Amendment::parse(part).filter(|amendment| amendment.to_string() == part);
        Some(Self { ordering, amendments: parts.map(exact).collect::<Option<_>>()? })
    }

    /// The settings among the amendments.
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
