//! The state changes of a transaction in Parity's `stateDiff` format.
//!
//! The changes are the ones that the `prestateTracer` shows in diff mode. As in anvil, only a new contract counts as
//! added, and only a contract creation changes `code`; an EIP-7702 delegation does not.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, Bytes, U64, U256};
use serde::Serialize;
use synod_vm::AccountDiff;

/// The accounts that a transaction changed.
#[derive(Serialize)]
pub(super) struct StateDiff(BTreeMap<Address, AccountChange>);

#[derive(Serialize)]
struct AccountChange {
    balance: Change<U256>,
    code: Change<Bytes>,
    nonce: Change<U64>,
    storage: BTreeMap<B256, Change<B256>>,
}

#[derive(Serialize)]
enum Change<T> {
    #[serde(rename = "=")]
    Same,
    #[serde(rename = "+")]
    Added(T),
    #[serde(rename = "*")]
    Replaced { from: T, to: T },
}

impl StateDiff {
    /// Converts the state changes that the VM recorded for a transaction into Parity's `stateDiff` format.
    pub(super) fn new(diff: &synod_vm::StateDiff) -> Self {
        // A contract that was created and destroyed in the same transaction leaves no change behind.
        let changed =
            diff.accounts.iter().filter(|(_, account)| account.before.is_some() || account.after.is_some());
        Self(changed.map(|(address, account)| (*address, AccountChange::new(account, &diff.code))).collect())
    }
}

impl AccountChange {
    fn new(account: &AccountDiff, new_code: &BTreeMap<B256, Bytes>) -> Self {
        let is_added = account.created && account.before.is_none();
        let before = account.before.unwrap_or_default();
        let after = account.after.unwrap_or_default();
        let code = if account.created {
            Change::new(is_added, Bytes::new(), new_code.get(&after.code_hash).cloned().unwrap_or_default())
        } else {
            Change::Same
        };
        let mut storage = BTreeMap::new();
        for (&slot, &(from, to)) in &account.storage {
            storage.insert(B256::from(slot), Change::new(is_added, B256::from(from), B256::from(to)));
        }
        Self {
            balance: Change::new(is_added, before.balance, after.balance),
            code,
            nonce: Change::new(is_added, U64::from(before.nonce), U64::from(after.nonce)),
            storage,
        }
    }
}

impl<T: PartialEq> Change<T> {
    fn new(is_added: bool, from: T, to: T) -> Self {
        if is_added {
            Self::Added(to)
        } else if from == to {
            Self::Same
        } else {
            Self::Replaced { from, to }
        }
    }
}
