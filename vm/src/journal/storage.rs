//! Implements the journal's operations on storage and transient storage.

use super::undo::Undo;
use super::{AccountId, Journal, Slot, SlotId};
use alloy_primitives::U256;

/// The data that `SSTORE` needs to price a write to a slot.
pub(crate) struct SlotView {
    /// The slot's value at the start of the transaction.
    pub(crate) original: U256,
    /// The slot's current value.
    pub(crate) current: U256,
    /// Whether this was the slot's first access in the transaction. The slot is now warm.
    pub(crate) was_cold: bool,
}

impl Journal<'_> {
    /// Reads and warms a slot (EIP-2929).
    pub(crate) fn read_and_warm_slot(&mut self, account: AccountId, key: U256) -> SlotView {
        let (id, was_cold) = self.access_slot(account, key);
        let slot = self.slot_mut(id);
        SlotView { original: slot.original, current: slot.current, was_cold }
    }

    /// Reads and warms a slot. Returns its value, and whether it was cold.
    pub(crate) fn read_slot(&mut self, account: AccountId, key: U256) -> (U256, bool) {
        let (id, was_cold) = self.access_slot(account, key);
        (self.slot_mut(id).current, was_cold)
    }

    /// Writes a storage slot, and records the old value for a possible revert.
    pub(crate) fn write_slot(&mut self, account: AccountId, key: U256, value: U256) {
        let id = self.load_slot(account, key);
        let before = std::mem::replace(&mut self.slot_mut(id).current, value);
        self.tables.undo.push(Undo::Slot(id, before));
    }

    /// Warms a slot. Returns whether it was cold.
    pub(crate) fn warm_slot(&mut self, account: AccountId, key: U256) -> bool {
        self.access_slot(account, key).1
    }

    fn access_slot(&mut self, account: AccountId, key: U256) -> (SlotId, bool) {
        let id = self.load_slot(account, key);
        let was_cold = !std::mem::replace(&mut self.slot_mut(id).warm, true);
        if was_cold {
            self.tables.undo.push(Undo::SlotWarmed(id));
        }
        (id, was_cold)
    }

    fn load_slot(&mut self, account: AccountId, key: U256) -> SlotId {
        let line = usize::from(key.byte(0));
        let guess = self.tables.slots.get(self.tables.recent_slots[line].0 as usize);
        if guess.is_none_or(|slot| slot.account != account || slot.key != key) {
            self.tables.recent_slots[line] = self.find_or_insert_slot(account, key);
        }
        self.tables.recent_slots[line]
    }

    fn find_or_insert_slot(&mut self, account: AccountId, key: U256) -> SlotId {
        if let Some(&id) = self.tables.slot_index.get(&(account, key)) {
            return id;
        }
        let value = self.original_value(account, &key);
        let id = SlotId(self.tables.slots.len() as u32);
        self.tables.slots.push(Slot { account, key, original: value, current: value, warm: false });
        self.tables.slot_index.insert((account, key), id);
        id
    }

    /// Returns a slot's value from before the transaction. The value is zero for a contract that this
    /// transaction created.
    fn original_value(&self, account: AccountId, key: &U256) -> U256 {
        let entry = self.entry(account);
        if entry.created || entry.original.is_none() {
            return U256::ZERO;
        }
        self.host.storage(&entry.address, key)
    }

    pub(super) fn slot_mut(&mut self, id: SlotId) -> &mut Slot {
        &mut self.tables.slots[id.0 as usize]
    }

    /// Reads a transient storage slot, for `TLOAD` (EIP-1153).
    pub(crate) fn transient(&self, account: AccountId, key: U256) -> U256 {
        let slot = self.tables.transient_index.get(&(account, key));
        slot.map_or(U256::ZERO, |&slot| self.tables.transient[slot as usize])
    }

    /// Writes a transient storage slot, for `TSTORE` (EIP-1153).
    pub(crate) fn set_transient(&mut self, account: AccountId, key: U256, value: U256) {
        let next = self.tables.transient.len() as u32;
        let slot = *self.tables.transient_index.entry((account, key)).or_insert(next);
        if slot == next {
            self.tables.transient.push(U256::ZERO);
        }
        let before = std::mem::replace(&mut self.tables.transient[slot as usize], value);
        self.tables.undo.push(Undo::Transient(slot, before));
    }
}
