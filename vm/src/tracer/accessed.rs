//! Records the prior values of the accounts and slots that a transaction reads or writes (its prestate).
//!
//! This data is enough to re-execute the transaction, and to derive its access list.

use super::Tracer;
use crate::host::Account;
use alloy_primitives::{Address, Bytes, U256};
use std::collections::BTreeMap;

/// A [`Tracer`] that records the pre-transaction values of all state that a transaction accesses, even in
/// calls that revert.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Accessed {
    /// The accessed accounts, including the sender and the coinbase.
    pub accounts: BTreeMap<Address, AccessedAccount>,
}

/// An accessed account, as it was before the transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessedAccount {
    /// The account's balance, nonce and code hash, or `None` if it did not exist.
    pub account: Option<Account>,
    /// The account's code before the transaction. A [simulating VM](crate::Vm::for_simulation) reports
    /// 16 MiB of code in total, starting with the changed accounts, and leaves the rest empty.
    pub code: Bytes,
    /// The prior values of the accessed storage slots, including zero values.
    pub slots: BTreeMap<U256, U256>,
    /// True if the account is warm even without an access list, like the sender.
    pub is_warm: bool,
}

impl Accessed {
    /// Returns an EIP-2930 access list for the accessed state. Accounts that are warm anyway are listed only
    /// if their storage was accessed.
    pub fn access_list(&self) -> Vec<(Address, Vec<U256>)> {
        let needed =
            self.accounts.iter().filter(|(_, account)| !account.is_warm || !account.slots.is_empty());
        needed.map(|(address, account)| (*address, account.slots.keys().copied().collect())).collect()
    }
}

impl Tracer for Accessed {
    const STEPS: bool = false;
    const ACCESSES: bool = true;

    fn accessed(&mut self, accessed: Accessed) {
        *self = accessed;
    }
}
