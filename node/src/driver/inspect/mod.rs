//! Reads a node's folder without starting the node.
//!
//! - [`stored`]: the blocks and certificates, for an audit. The node may run meanwhile.
//! - [`logs`]: the logs for an export, and the check of all of them. The node may run meanwhile.
//! - [`others`]: the check of the index and of the small files.
//! - [`balances`]: the last certified balances, to begin a new network with. The node must be stopped.
//! - [`state`]: the same for the whole state, with its rules.

mod balances;
pub(super) mod logs;
mod others;
mod state;
mod stored;

pub use balances::{BalancesError, CertifiedBalances, certified_balances};
pub use logs::{Damage, FolderCheck, check_folder};
pub use state::{CertifiedState, certified_state};
pub use stored::{StoredChain, StoredChainError};
