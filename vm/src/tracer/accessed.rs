//! The accounts and slots that a transaction reads or writes, as they were before it.
//!
//! They are enough to run the transaction again, and they give its access list.

use super::Tracer;
use crate::host::Account;
use alloy_primitives::{Address, Bytes, U256};
use std::collections::BTreeMap;

/// The part of the state that a transaction accessed, also in frames that failed. As a [`Tracer`], it records itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Accessed {
    /// The accounts, with the sender and the coinbase.
    pub accounts: BTreeMap<Address, AccessedAccount>,
}

/// An account before the transaction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessedAccount {
    /// `None` if it did not exist.
    pub account: Option<Account>,
    /// Its code.
    pub code: Bytes,
    /// The accessed slots, also the empty ones.
    pub slots: BTreeMap<U256, U256>,
    /// Whether it is warm without an access list, as the sender is.
    pub is_warm: bool,
}

impl Accessed {
    /// The access list that declares all of it (EIP-2930). Warm accounts are listed only for their slots.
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
