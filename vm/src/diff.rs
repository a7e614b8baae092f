//! Represents a transaction's state changes as a value, with old and new values, so that they can be applied
//! or undone.

use crate::host::Account;
use alloy_primitives::{Address, B256, Bytes, U256};
use std::collections::BTreeMap;

/// All changes of one transaction to the state. It lists only values that really differ.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StateDiff {
    /// The changed accounts, by address.
    pub accounts: BTreeMap<Address, AccountDiff>,
    /// The code that the transaction deployed, by hash.
    pub code: BTreeMap<B256, Bytes>,
}

/// A transaction's changes to one account and its storage.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccountDiff {
    /// The account before the transaction, or `None` if it did not exist.
    pub before: Option<Account>,
    /// The account after the transaction, or `None` if it was removed.
    pub after: Option<Account>,
    /// The slots that changed, as (before, after).
    pub storage: BTreeMap<U256, (U256, U256)>,
    /// True if the transaction deployed a contract at this address.
    pub created: bool,
    /// True if the contract self-destructed in the transaction that created it (EIP-6780), which removes all
    /// of its storage.
    pub destroyed: bool,
}
