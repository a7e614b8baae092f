//! Loads the accounts, storage slots and state tree paths of upcoming blocks on worker threads.
//!
//! A [`Prefetcher`] takes hints from any thread, for example while the committee votes on a payload. When the
//! ledger executes a block, it hands whatever is still missing to the same workers, ahead of all hints.
//!
//! **A hint cannot change a result.** A hint contains only the names of state entries. Workers read values
//! through the state's cache, as an RPC request does. A loaded subtree enters the state tree only in place of
//! a cold link with the same hash (`trie::cold`), so a subtree that has become stale fits nowhere.
//!
//! **Hints are bounded** in size, in the queue, and in the memory that they may fill. While the whole state
//! is in memory, no worker runs, and a hint costs one atomic read.
//!
//! Hints name the senders, recipients and access lists of payloads, imported or fetched blocks, and mining
//! templates, and of the blocks that a start replays. A slot that a contract reads without an access list is still
//! loaded on its own. Idle workers [`preload`] the rest of the state.

mod preload;
mod queue;
#[cfg(test)]
mod tests;
mod workers;

use std::sync::Arc;

use synod_types::claim::Claim;
use synod_types::transaction::Body;
use synod_types::{Address, Bytes, VerifiedTransaction};

pub(crate) use self::preload::PreloadScope;
use self::queue::{Queue, Work};
pub(crate) use self::workers::Workers;
use crate::state::RecordKey;
use crate::state::item::Name;

/// The maximum number of state entries that are prefetched for one hint or block.
const NAME_LIMIT: usize = 16_384;
/// The minimum number of state entries for which a worker is woken. A lone payment stays below it.
const WORTH_A_WORKER: usize = if cfg!(test) { 3 } else { 8 };

/// A handle through which any thread tells the ledger which transactions it will probably execute soon.
///
/// The methods never wait for the disk or for the ledger. The default handle, and the handle of a closed
/// ledger, ignore all hints.
#[derive(Debug, Clone, Default)]
pub struct Prefetcher(Arc<Queue>);

impl Prefetcher {
    /// Starts loading the senders, recipients and access lists of `transactions`.
    pub fn hint<'a>(&self, transactions: impl IntoIterator<Item = &'a VerifiedTransaction>) {
        self.hint_bodies(
            &mut transactions.into_iter().map(|transaction| (transaction.sender(), transaction.body())),
        );
    }

    /// Like [`Self::hint`], for transactions that are each given as a sender and a body.
    pub(crate) fn hint_bodies(&self, transactions: &mut dyn Iterator<Item = (Address, Body<'_>)>) {
        if !self.0.is_open() {
            return;
        }
        let names = referenced_state_entries(transactions);
        if names.len() >= WORTH_A_WORKER {
            self.0.push_hint(Work::Names(names));
        }
    }

    pub(crate) fn is_preloading(&self) -> bool {
        self.0.is_preloading()
    }

    /// Starts loading the state for an encoded block. Bytes that are not a block are ignored.
    pub fn hint_block(&self, encoded: &Bytes) {
        if !self.0.is_open() {
            return;
        }
        let work = Work::Block(encoded.clone());
        if work.weight() >= WORTH_A_WORKER {
            self.0.push_hint(work);
        }
    }
}

/// Lists the state entries that transactions name, up to [`NAME_LIMIT`]. Each transaction is given with its
/// sender.
fn referenced_state_entries(transactions: &mut dyn Iterator<Item = (Address, Body<'_>)>) -> Vec<Name> {
    let mut names = Vec::with_capacity(2 * transactions.size_hint().0.min(NAME_LIMIT / 2));
    for (sender, body) in transactions {
        names.push(Name::Account(sender));
        names.extend(body.to.map(Name::Account));
        let record = Claim::find(body.access_list).map(|claim| claim.name().record_address(sender));
        names.extend(record.map(Name::Account));
        for item in body.access_list {
            names.push(Name::Account(item.address));
            names.extend(item.slots.iter().map(|slot| Name::Record(RecordKey::Slot(item.address, *slot))));
        }
        if names.len() >= NAME_LIMIT {
            names.truncate(NAME_LIMIT);
            break;
        }
    }
    names
}
