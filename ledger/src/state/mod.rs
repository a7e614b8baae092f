//! The state consists of accounts, storage, code, immature mining rewards and the coin supply totals.
//!
//! **One copy and a journal.** Memory holds a single copy of the current state, in sharded maps. If there is
//! an index, the maps are a bounded cache in front of the accounts in sled (`stored`). Each block's [`Diff`]
//! holds the old and new values of its changes, and a [`View`] is a position in the journal of these diffs. A
//! view reads the map, and then substitutes the old value from the first later change of the same key. A read
//! at the tip is one lookup, and a read d blocks below the tip also searches d diffs.
//!
//! The alternative would be to stack layers on a base and merge them into it. Merging would have to copy the
//! data that readers hold, or block the readers. In this design, an old diff is simply freed with the last
//! reader that needs it. A reorganisation only appends to the journal, so views of an abandoned branch stay
//! valid.
//!
//! **The state root** covers every account, storage slot and immature reward, and the [`System`] record. Each
//! is a leaf of the state tree under a domain-separated, hashed key ([`leaves`]). Code is covered through its
//! account's code hash.

mod account;
pub(crate) mod cache_shares;
mod diff;
mod frozen;
pub(crate) mod item;
mod journal;
pub mod leaves;
mod maps;
mod memory;
pub(crate) mod stored;
#[cfg(test)]
mod tests;
mod view;

pub use account::{Account, Reward, System};
pub(crate) use diff::DetachedChanges;
pub use diff::{AccountChange, Diff, DiffBuilder, Record, RecordChange, RecordKey};
pub use frozen::Frozen;
pub(crate) use maps::StateCache;
pub use memory::{Loading, State};
use synod_types::{Address, B256, Bytes, Height, U256};
pub(crate) use view::HistoricalValues;
pub use view::{Entries, View};

/// Read access to the state at one block.
pub trait StateRead {
    /// Returns the account at `address`, or an empty account if it does not exist.
    fn account(&self, address: &Address) -> Account;
    /// Returns the accounts for a sorted list of addresses. A batch can be faster than single lookups,
    /// because its CPU cache misses overlap.
    fn accounts(&self, sorted: &[Address]) -> Vec<Account> {
        sorted.iter().map(|address| self.account(address)).collect()
    }
    /// Returns the value of a storage slot, or zero if the slot is unset.
    fn slot(&self, address: &Address, slot: &B256) -> U256;
    /// Returns the code with this hash, if the state contains it.
    fn code(&self, hash: &B256) -> Option<Bytes>;
    /// Returns the mining reward of the block at `height`, if it has not matured yet.
    fn reward(&self, height: Height) -> Option<Reward>;
    /// Returns the global record of the base fee and the coin supply totals.
    fn system(&self) -> System;
}
