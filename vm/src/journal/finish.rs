//! Finalises a transaction's journal: removes self-destructed and empty accounts (EIP-158), and builds the
//! state diff.

use super::{AccountId, CodePolicy, Entry, Journal, SlotId};
use crate::diff::{AccountDiff, StateDiff};
use crate::host::Account;
use crate::tracer::{Accessed, AccessedAccount};
use crate::transaction::Transfer;
use alloy_primitives::{Address, Bytes, Log, U256};
use std::collections::{BTreeMap, BTreeSet};

/// The total size of the code that a simulation reports in [`Accessed`], in bytes.
const REPORTED_CODE_BYTES: usize = 16 << 20;

/// The effects of a completed transaction: its state changes, logs, transfers and burnt value.
pub(crate) struct Finished {
    pub(crate) diff: StateDiff,
    pub(crate) logs: Vec<Log>,
    pub(crate) transfers: Vec<Transfer>,
    /// The amount burnt by self-destructs, in wei.
    pub(crate) burnt: U256,
}

impl Journal<'_> {
    /// Finalises the transaction, and returns its state changes, logs and transfers.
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
            self.add_account_to_diff(id, slots, &mut diff);
        }
        // Free the held code now, because the next transaction may be a long time away.
        self.tables.accounts.clear();
        let burnt = self.tables.burnt;
        let transfers = std::mem::take(&mut self.tables.transfers);
        Finished { diff, logs: std::mem::take(&mut self.tables.logs), transfers, burnt }
    }

    /// Returns the original values of all accounts and slots that the transaction loaded. `warm` lists the
    /// accounts that start warm without being in the access list.
    pub(crate) fn accessed(&mut self, warm: &BTreeSet<Address>) -> Accessed {
        let mut code_bytes_left =
            if self.tables.code_policy == CodePolicy::Hold { usize::MAX } else { REPORTED_CODE_BYTES };
        // Changed accounts come first, so that a trace of only the changes has their code.
        let changed_slots = self.changed_slots();
        let (changed, unchanged): (Vec<_>, Vec<_>) = self.ids().partition(|id| {
            let entry = self.entry(*id);
            entry.original != final_account(entry) || changed_slots.contains_key(id)
        });
        let mut accounts = BTreeMap::new();
        for id in changed.into_iter().chain(unchanged) {
            let &Entry { address, original: account, created, .. } = self.entry(id);
            let hash = account.unwrap_or_default().code_hash;
            let code = if code_bytes_left > 0 { self.bytecode(&hash) } else { Bytes::new() };
            code_bytes_left = code_bytes_left.saturating_sub(code.len());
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

    /// Returns the original and current value of each changed storage slot, grouped by account.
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
    fn add_account_to_diff(
        &self,
        id: AccountId,
        storage: BTreeMap<U256, (U256, U256)>,
        diff: &mut StateDiff,
    ) {
        let entry = self.entry(id);
        let after = final_account(entry);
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

/// Returns an account's final state, or `None` if the account does not exist after the transaction.
fn final_account(entry: &Entry) -> Option<Account> {
    if entry.destroyed || (entry.touched && entry.current.is_empty()) {
        return None;
    }
    // An absent account that was only read stays absent.
    if entry.touched { Some(entry.current) } else { entry.original }
}
