//! Loads the code of accounts, and decides how long the code stays in memory.
//!
//! A warm call costs 100 gas, which does not pay for loading and analysing a contract again. A transaction in
//! a block therefore holds all code that it calls or copies, and only its gas bounds that memory. A
//! simulation holds no code beyond the cache and the running frames, and is stopped if it reloads too often.
//! Reading a contract's size or hash never holds its code.

use super::{AccountId, Journal};
use crate::code::Code;
use crate::halt::Halt;
use alloy_primitives::{B256, Bytes, KECCAK256_EMPTY};
use std::sync::Arc;

/// What a VM does with code that a transaction has used and that no longer fits into the cache.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum CodePolicy {
    /// The code stays in memory until the transaction ends.
    #[default]
    Hold,
    /// The code is dropped, and loaded again when it is needed.
    Reload { reloads_left: u64 },
    /// A reload was refused, so the VM's results are meaningless.
    Stopped,
}

impl Journal<'_> {
    /// Returns the account's analysed code, loading it if necessary.
    ///
    /// # Errors
    /// Fails with [`Halt::Stopped`] if a simulation has used up its reloads. Never fails under
    /// [`CodePolicy::Hold`].
    pub(crate) fn code(&mut self, id: AccountId) -> Result<Arc<Code>, Halt> {
        let entry = self.entry(id);
        if let Some(code) = &entry.code {
            return Ok(code.clone());
        }
        if !entry.current.has_code() {
            return Ok(Arc::default());
        }
        let hash = entry.current.code_hash;
        if entry.was_code_loaded && self.code_cache.peek(&hash).is_none() {
            self.tables.code_policy.count_reload()?;
        }
        let host = self.host;
        let code = self.code_cache.code(&hash, || host.code(&hash));
        let holds_code = self.tables.code_policy == CodePolicy::Hold;
        let entry = self.entry_mut(id);
        entry.was_code_loaded = true;
        if holds_code {
            entry.code = Some(code.clone());
        }
        Ok(code)
    }

    /// Returns the length of the account's code, without analysing or holding the code.
    pub(crate) fn code_size(&mut self, id: AccountId) -> usize {
        let entry = self.entry(id);
        if let Some(code) = &entry.code {
            return code.bytes().len();
        }
        if let Some(size) = entry.original_code_size {
            return size;
        }
        let size = self.bytecode(&entry.current.code_hash).len();
        self.entry_mut(id).original_code_size = Some(size);
        size
    }

    /// Returns the bytecode with this hash, without adding it to the cache.
    pub(super) fn bytecode(&self, hash: &B256) -> Bytes {
        if *hash == KECCAK256_EMPTY {
            return Bytes::new();
        }
        match self.code_cache.peek(hash) {
            Some(code) => code.bytes().clone(),
            None => self.host.code(hash),
        }
    }
}

impl CodePolicy {
    fn count_reload(&mut self) -> Result<(), Halt> {
        match self {
            Self::Hold => {}
            Self::Reload { reloads_left: 0 } | Self::Stopped => {
                *self = Self::Stopped;
                return Err(Halt::Stopped);
            }
            Self::Reload { reloads_left } => *reloads_left -= 1,
        }
        Ok(())
    }
}
