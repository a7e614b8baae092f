//! Names the supported EVM hard forks. `synod_vm::fork` defines the rules of each fork.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::number::Height;

/// An EVM hard fork. The default applies to a genesis that does not specify a fork.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ForkName {
    /// The Cancun fork of March 2024.
    #[default]
    Cancun,
    /// The Osaka fork of December 2025, which includes the changes of Prague.
    Osaka,
}

impl ForkName {
    /// All forks, the oldest first.
    pub const ALL: [Self; 2] = [Self::Cancun, Self::Osaka];
    /// The newest supported fork, which new networks use by default.
    pub const NEWEST: Self = Self::Osaka;

    /// Returns the fork's name, as used in a genesis and in CLI flags.
    pub fn name(self) -> &'static str {
        match self {
            Self::Cancun => "cancun",
            Self::Osaka => "osaka",
        }
    }

    /// Returns the fork with this name, if it is supported.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|fork| fork.name() == name)
    }

    /// Returns true if this is the default fork, which is omitted when a genesis is serialised.
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Display for ForkName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// The schedule of a chain's EVM forks by height. It applies until the committee [changes](crate::rules) the
/// fork.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Forks {
    first: ForkName,
}

impl Forks {
    /// Creates the schedule of a chain that starts with the fork `first`.
    pub fn beginning_with(first: ForkName) -> Self {
        Self { first }
    }

    /// Returns the fork that is active at the given height.
    pub fn at(&self, _height: Height) -> ForkName {
        self.first
    }

    /// Returns true if the fork schedule ever enables EIP-7702 authorizations. Signature verification needs
    /// this height-independent check, because it does not know which block will include the transaction.
    pub fn take_authorizations(&self) -> bool {
        self.at(Height(u64::MAX)) >= ForkName::Osaka
    }
}
