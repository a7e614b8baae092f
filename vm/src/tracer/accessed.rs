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
}

impl Tracer for Accessed {
    const STEPS: bool = false;
    const ACCESSES: bool = true;

    fn accessed(&mut self, accessed: Accessed) {
        *self = accessed;
    }
}
