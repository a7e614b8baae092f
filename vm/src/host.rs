//! The VM's read-only view of the state before the transaction.
//!
//! The VM never writes through it. A transaction's changes are returned as a [`crate::StateDiff`].

use alloy_primitives::{Address, B256, Bytes, KECCAK256_EMPTY, U256};

/// An account without its storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Account {
    /// The balance, in wei.
    pub balance: U256,
    /// The number of transactions sent, or of contracts created. A new contract has 1.
    pub nonce: u64,
    /// The Keccak-256 hash of the code. Without code, the hash of no bytes.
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

    /// Whether there is code.
    pub fn has_code(&self) -> bool {
        self.code_hash != KECCAK256_EMPTY
    }
}

/// A view of accounts, code, storage and block hashes, which does not change while a transaction runs.
///
/// Reads cannot fail: the state is in memory, and a failed disk stops the node elsewhere.
pub trait Host {
    /// The account, or `None` if it does not exist.
    fn account(&self, address: &Address) -> Option<Account>;

    /// The code with this hash. Called only with hashes of accounts in this view.
    fn code(&self, hash: &B256) -> Bytes;

    /// The value of a storage slot, or zero if nothing was stored.
    fn storage(&self, address: &Address, slot: &U256) -> U256;

    /// Returns whether the account has any filled slot. If so, no contract can be created at its address
    /// (EVM-9).
    fn has_storage(&self, address: &Address) -> bool;

    /// The hash of a block of this chain. Called only for the last 256 blocks (EVM-15).
    fn block_hash(&self, number: u64) -> B256;

    /// Whether the account may send transactions. If not, its authorizations and its delegated code have no effect.
    fn may_send(&self, _account: &Address) -> bool {
        true
    }

    /// Whether the transactions of this sender may create contracts, at any depth.
    fn may_deploy(&self, _sender: &Address) -> bool {
        true
    }
}
