//! Implements the journal's account operations: loading, warming, balances, nonces, code, creation and
//! self-destruction.

use super::undo::Undo;
use super::{AccountId, Entry, Journal};
use crate::code::{Code, code_hash};
use crate::host::Account;
use crate::transaction::Transfer;
use alloy_primitives::{Address, KECCAK256_EMPTY, U256};
use std::sync::Arc;

impl Journal<'_> {
    /// Returns the account's index. Loads the account from the host at the first use.
    pub(crate) fn load(&mut self, address: &Address) -> AccountId {
        if let Some(&id) = self.tables.account_index.get(address) {
            return id;
        }
        let original = self.host.account(address);
        let id = AccountId(self.tables.accounts.len() as u32);
        self.tables.accounts.push(Entry {
            address: *address,
            original,
            current: original.unwrap_or_default(),
            code: None,
            original_code_size: None,
            was_code_loaded: false,
            // Precompiled contracts are always warm (EVM-5).
            warm: self.fork.precompile(address).is_some(),
            touched: false,
            created: false,
            destroyed: false,
        });
        self.tables.account_index.insert(*address, id);
        id
    }

    /// Loads and warms an account. Returns its index, and whether it was cold (EIP-2929).
    pub(crate) fn access(&mut self, address: &Address) -> (AccountId, bool) {
        let id = self.load(address);
        (id, self.warm(id))
    }

    /// Warms an account. Returns whether it was cold.
    pub(crate) fn warm(&mut self, id: AccountId) -> bool {
        let entry = self.entry_mut(id);
        let was_cold = !std::mem::replace(&mut entry.warm, true);
        if was_cold {
            self.tables.undo.push(Undo::Warmed(id));
        }
        was_cold
    }

    /// Returns the account's current state.
    pub(crate) fn account(&self, id: AccountId) -> &Account {
        &self.entry(id).current
    }

    /// Returns the account's address.
    pub(crate) fn address(&self, id: AccountId) -> Address {
        self.entry(id).address
    }

    /// Marks an account as touched: if it is empty at the end, it is removed (EIP-161).
    pub(crate) fn touch(&mut self, id: AccountId) {
        if !std::mem::replace(&mut self.entry_mut(id).touched, true) {
            self.tables.undo.push(Undo::Touched(id));
        }
    }

    /// Sets an account's balance in wei, and marks the account as touched.
    pub(crate) fn set_balance(&mut self, id: AccountId, balance: U256) {
        self.touch(id);
        let before = std::mem::replace(&mut self.entry_mut(id).current.balance, balance);
        self.tables.undo.push(Undo::Balance(id, before));
    }

    /// Transfers `value` wei between two accounts.
    ///
    /// # Panics
    ///
    /// Panics if the balance of `from` is too low, which the caller must check first.
    pub(crate) fn transfer(&mut self, from: AccountId, to: AccountId, value: U256) {
        if value.is_zero() || from == to {
            return self.touch(to);
        }
        let left = self.account(from).balance.checked_sub(value).expect("the balance was checked");
        self.set_balance(from, left);
        self.credit(to, value);
        let from = self.address(from);
        let to = Some(self.address(to));
        self.tables.transfers.push(Transfer { from, to, value });
    }

    /// Adds `value` wei to a balance. The balance saturates at 2^256 − 1, and the excess is counted as burnt.
    /// This can happen only in a simulated call that overrides balances, because a real chain's supply is far
    /// smaller.
    pub(crate) fn credit(&mut self, id: AccountId, value: U256) {
        let before = self.account(id).balance;
        let sum = before.saturating_add(value);
        let lost = value - (sum - before);
        self.tables.burnt = self.tables.burnt.saturating_add(lost);
        self.set_balance(id, sum);
    }

    /// Increments an account's nonce. The caller must check that the nonce is not at its maximum.
    pub(crate) fn increment_nonce(&mut self, id: AccountId) {
        let nonce = self.account(id).nonce.checked_add(1).expect("the nonce was checked");
        self.set_nonce(id, nonce);
    }

    /// Sets an account's nonce, and marks the account as touched.
    pub(crate) fn set_nonce(&mut self, id: AccountId, nonce: u64) {
        self.touch(id);
        let before = std::mem::replace(&mut self.entry_mut(id).current.nonce, nonce);
        self.tables.undo.push(Undo::Nonce(id, before));
    }

    /// Returns true if a contract may be created at this account, which requires a zero nonce, no code and no
    /// storage (EVM-9).
    pub(crate) fn can_create_contract_at(&self, id: AccountId) -> bool {
        let entry = self.entry(id);
        let used = entry.current.nonce != 0 || entry.current.has_code();
        !used && (entry.original.is_none() || !self.host.has_storage(&entry.address))
    }

    /// Marks an unused account as a newly created contract, and sets its nonce to 1 (EIP-161).
    pub(crate) fn mark_created(&mut self, id: AccountId) {
        self.entry_mut(id).created = true;
        self.tables.undo.push(Undo::Created(id));
        self.set_nonce(id, 1);
    }

    /// Returns whether this transaction created the contract.
    pub(super) fn is_newly_created(&self, id: AccountId) -> bool {
        self.entry(id).created
    }

    /// Sets the code of a contract that is being created.
    pub(crate) fn set_code(&mut self, id: AccountId, code: &[u8]) {
        let entry = self.entry_mut(id);
        assert!(!entry.current.has_code(), "code is set once");
        entry.current.code_hash = code_hash(code);
        entry.code = Some(Arc::new(Code::new(code)));
        self.tables.undo.push(Undo::Code(id));
    }

    pub(super) fn remove_code(&mut self, id: AccountId) {
        let entry = self.entry_mut(id);
        entry.current.code_hash = KECCAK256_EMPTY;
        entry.code = None;
    }

    /// Applies `SELFDESTRUCT` under EIP-6780 (EVM-10). The balance is always transferred, but the contract is
    /// deleted only if this transaction created it. In that case, a balance sent to the contract itself is
    /// burnt.
    pub(crate) fn self_destruct(&mut self, id: AccountId, beneficiary: AccountId) {
        let goes = self.is_newly_created(id) || synod_types::mutant!("evm-selfdestruct-always-deletes");
        let balance = self.account(id).balance;
        self.transfer(id, beneficiary, balance);
        if !goes {
            return;
        }
        if id == beneficiary {
            self.burn_balance(id);
        }
        if !std::mem::replace(&mut self.entry_mut(id).destroyed, true) {
            self.tables.undo.push(Undo::Destroyed(id));
        }
    }

    /// Sets an account's balance to zero, and adds the amount to the burnt total.
    pub(super) fn burn_balance(&mut self, id: AccountId) {
        let balance = self.account(id).balance;
        self.tables.burnt = self.tables.burnt.saturating_add(balance);
        self.set_balance(id, U256::ZERO);
        if !balance.is_zero() {
            let from = self.address(id);
            self.tables.transfers.push(Transfer { from, to: None, value: balance });
        }
    }

    pub(super) fn entry(&self, id: AccountId) -> &Entry {
        &self.tables.accounts[id.0 as usize]
    }

    pub(super) fn entry_mut(&mut self, id: AccountId) -> &mut Entry {
        &mut self.tables.accounts[id.0 as usize]
    }
}
