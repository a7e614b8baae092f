//! The forks of Ethereum's virtual machine. `synod_vm::fork` has each fork's rules.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::number::Height;

/// A fork of Ethereum's virtual machine. The default is the fork of a genesis that names none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ForkName {
    /// Cancun, March 2024.
    #[default]
    Cancun,
    /// Osaka, December 2025. It includes Prague.
    Osaka,
}

impl ForkName {
    /// All forks, the oldest first.
    pub const ALL: [Self; 2] = [Self::Cancun, Self::Osaka];
    /// The fork of new networks.
    pub const NEWEST: Self = Self::Osaka;

    /// Its name in a genesis and in flags.
    pub fn name(self) -> &'static str {
        match self {
            Self::Cancun => "cancun",
            Self::Osaka => "osaka",
        }
    }

    /// The fork with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|fork| fork.name() == name)
    }

    /// Whether a genesis may leave it out.
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Display for ForkName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// The forks of a chain by height, as long as its committee does not [change](crate::rules) the fork.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Forks {
    first: ForkName,
}

impl Forks {
    /// The forks of a chain that begins with `first`.
    pub fn beginning_with(first: ForkName) -> Self {
        Self { first }
    }

    /// The fork of the block at a height.
    pub fn at(&self, _height: Height) -> ForkName {
        self.first
    }

    /// Whether any block of the chain may hold authorizations (EIP-7702). Signatures are checked without a height, so
    /// that check asks this.
    pub fn take_authorizations(&self) -> bool {
        self.at(Height(u64::MAX)) >= ForkName::Osaka
    }
}
