//! The setting `mining.priority`, which decides whether mining threads compete with other programs for the CPU.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::ValueError;

/// The environment variable that overrides `mining.priority`.
pub const MINING_PRIORITY_VARIABLE: &str = "SYNOD_MINE_PRIORITY";

/// The scheduling priority of mining threads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MiningPriority {
    /// The threads get only the CPU time that other programs leave, so mining nearly stops on a busy machine.
    #[default]
    Idle,
    /// The threads share the CPU with other programs.
    Normal,
}

impl MiningPriority {
    /// Returns true for [`MiningPriority::Idle`].
    pub fn is_idle(&self) -> bool {
        *self == Self::Idle
    }
}

impl FromStr for MiningPriority {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim() {
            // Containers and shells pass an unset variable as an empty string.
            "idle" | "" => Ok(Self::Idle),
            "normal" => Ok(Self::Normal),
            _ => Err(ValueError::MiningPriority),
        }
    }
}
