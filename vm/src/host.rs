//! Defines the interface through which the VM reads the state from before the transaction.
//!
//! The interface is read-only. A transaction's changes are returned as a [`crate::StateDiff`].

use alloy_primitives::{Address, B256, Bytes, KECCAK256_EMPTY, U256};

/// An account without its storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Account {
    /// The balance, in wei.
    pub balance: U256,
    /// The account's nonce, which counts its transactions or contract creations. A new contract starts at 1.
    pub nonce: u64,
    /// The Keccak-256 hash of the account's code, which is the hash of the empty string if there is no code.
    pub code_hash: B256,
}

impl Default for Account {
    fn default() -> Self {
        Self { balance: U256::ZERO, nonce: 0, code_hash: KECCAK256_EMPTY }
    }
}

impl Account {
    /// Returns whether the account is empty (EIP-161): no nonce, no balance, no code. An empty account
    /// behaves like an absent one.
    pub fn is_empty(&self) -> bool {
        self.nonce == 0 && self.balance.is_zero() && !self.has_code()
    }

    /// Returns true if the account has code.
    pub fn has_code(&self) -> bool {
        self.code_hash != KECCAK256_EMPTY
    }
}

/// The VM's read-only access to accounts, code, storage and block hashes. The data must not change while a
/// transaction runs.
///
/// Reads cannot return errors. An implementation whose disk fails must abort execution instead.
pub trait Host {
    /// Returns the account at `address`, or `None` if it does not exist.
    fn account(&self, address: &Address) -> Option<Account>;

    /// Returns the code with this hash. The VM requests only the code hashes of accounts that this host
    /// returned.
    fn code(&self, hash: &B256) -> Bytes;

    /// Returns the value of a storage slot, or zero if the slot is unset.
    fn storage(&self, address: &Address, slot: &U256) -> U256;

    /// Returns true if the account has any non-zero storage slot, which prevents creating a contract at its
    /// address (EVM-9).
    fn has_storage(&self, address: &Address) -> bool;

    /// Returns the hash of the block with this number. The VM requests only the last 256 blocks (EVM-15).
    fn block_hash(&self, number: u64) -> B256;

    /// Returns true if the network permits the account to send transactions. For an account without this
    /// permission, the VM ignores EIP-7702 authorizations and delegated code.
    fn may_send(&self, _account: &Address) -> bool {
        true
    }

    /// Returns true if this sender's transactions are permitted to create contracts, at any call depth.
    fn may_deploy(&self, _sender: &Address) -> bool {
        true
    }
}
