//! Inspects a data directory without starting the node.
//!
//! These modules work while the node is running:
//!
//! - [`stored`] reads the blocks and certificates for an audit.
//! - [`logs`] opens the logs read-only, and [`check`] checks them.
//! - [`auxiliary_files`] checks the index and the small files.
//! - [`before_start`] finds the faults in the keys and blocks that would stop a start.
//!
//! These modules need a stopped node:
//!
//! - [`balances`] reads the last certified balances, to seed a new network.
//! - [`state`] reads the whole last state, including the chain rules.

mod auxiliary_files;
mod balances;
mod before_start;
mod check;
pub(crate) mod logs;
mod state;
mod stored;

pub use self::balances::{BalancesError, CertifiedBalances, certified_balances};
pub use self::check::{FolderCheck, check_folder};
pub use self::logs::Damage;
pub use self::state::{CertifiedState, certified_state};
pub use self::stored::{StoredChain, StoredChainError};
