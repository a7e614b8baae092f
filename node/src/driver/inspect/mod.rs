//! Reads a node's folder without starting the node.
//!
//! - [`stored`]: the blocks and certificates, for an audit. The node may run meanwhile.
//! - [`logs`]: opens the logs. [`check`]: checks all of them. The node may run meanwhile.
//! - [`others`]: the check of the index and of the small files.
//! - [`balances`]: the last certified balances, to begin a new network with. The node must be stopped.
//! - [`state`]: the same for the whole state, with its rules.

mod balances;
mod check;
pub(super) mod logs;
mod others;
mod state;
mod stored;

pub use self::balances::{BalancesError, CertifiedBalances, certified_balances};
pub use self::check::{FolderCheck, check_folder};
pub use self::logs::Damage;
pub use self::state::{CertifiedState, certified_state};
pub use self::stored::{StoredChain, StoredChainError};
