//! The end of a transaction: applies self-destructs and EIP-158 removals, and builds the diff.

use super::{AccountId, Entry, Journal, SlotId};
use crate::diff::{AccountDiff, StateDiff};
use crate::host::Account;
use crate::tracer::{Accessed, AccessedAccount};
use crate::transaction::Transfer;
use alloy_primitives::{Address, Log, U256};
use std::collections::{BTreeMap, BTreeSet};

/// The result of a journal.
pub(crate) struct Finished {
    pub(crate) diff: StateDiff,
    pub(crate) logs: Vec<Log>,
    pub(crate) transfers: Vec<Transfer>,
    /// Wei burnt by self-destructs.
    pub(crate) burnt: U256,
}

impl Journal<'_> {
    /// Ends the transaction.
    pub(crate) fn finish(mut self) -> Finished {
        for id in self.ids() {
            // Wei that a contract received after its self-destruct are burnt with it.
            if self.entry(id).destroyed {
                self.burn_balance(id);
            }
        }
        let mut diff = StateDiff::default();
        let mut storage = self.changed_slots();
        for id in self.ids() {
            let slots = storage.remove(&id).unwrap_or_default();
            self.read_off(id, slots, &mut diff);
        }
        let burnt = self.tables.burnt;
        let transfers = std::mem::take(&mut self.tables.transfers);
        Finished { diff, logs: std::mem::take(&mut self.tables.logs), transfers, burnt }
    }

    /// All accounts and slots that the transaction has loaded, as they were before it. `warm` are the accounts that
    /// were warm from its start, apart from its access list.
    pub(crate) fn accessed(&mut self, warm: &BTreeSet<Address>) -> Accessed {
        let mut accounts = BTreeMap::new();
        for id in self.ids() {
            let &Entry { address, original: account, created, .. } = self.entry(id);
            let code = self.code_by_hash(&account.unwrap_or_default().code_hash).bytes().clone();
            let is_warm = created || warm.contains(&address) || self.fork.precompile(&address).is_some();
            accounts.insert(address, AccessedAccount { account, code, slots: BTreeMap::new(), is_warm });
        }
        for (&(account, key), &SlotId(id)) in &self.tables.slot_index {
            let slots = &mut accounts.entry(self.address(account)).or_default().slots;
            slots.insert(key, self.tables.slots[id as usize].original);
        }
        Accessed { accounts }
    }

    fn ids(&self) -> impl Iterator<Item = AccountId> + use<> {
        (0..self.tables.accounts.len() as u32).map(AccountId)
    }

    /// The slots whose value differs from the one before the transaction, by account.
    fn changed_slots(&self) -> BTreeMap<AccountId, BTreeMap<U256, (U256, U256)>> {
        let mut changed: BTreeMap<AccountId, BTreeMap<_, _>> = BTreeMap::new();
        for (&(account, key), &SlotId(id)) in &self.tables.slot_index {
            let slot = &self.tables.slots[id as usize];
            if slot.original != slot.current {
                changed.entry(account).or_default().insert(key, (slot.original, slot.current));
            }
        }
        changed
    }

    /// Adds an account to the diff if anything in it changed.
    fn read_off(&self, id: AccountId, storage: BTreeMap<U256, (U256, U256)>, diff: &mut StateDiff) {
        let entry = self.entry(id);
        let after = after(entry);
        let storage = if after.is_some() { storage } else { BTreeMap::new() };
        if entry.original == after && storage.is_empty() && !entry.destroyed {
            return;
        }
        if let (Some(code), Some(account)) = (&entry.code, after)
            && account.has_code()
            && entry.original.is_none_or(|original| original.code_hash != account.code_hash)
        {
            diff.code.insert(account.code_hash, code.bytes().clone());
        }
        let change = AccountDiff {
            before: entry.original,
            after,
            storage,
            created: entry.created && after.is_some(),
            destroyed: entry.destroyed,
        };
        diff.accounts.insert(entry.address, change);
    }
}

/// The account after the transaction.
fn after(entry: &Entry) -> Option<Account> {
    if entry.destroyed || (entry.touched && entry.current.is_empty()) {
        return None;
    }
    // An absent account that was only read stays absent.
    if entry.touched { Some(entry.current) } else { entry.original }
}
