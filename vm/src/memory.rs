//! Implements EVM memory as one buffer that all frames of a transaction share. Each frame owns a window of
//! the buffer, and the running frame's window is at the end.
//!
//! A callee's window begins where its caller's ends, so a call needs no allocation. The callee reads its call
//! data directly from the caller's window, which cannot change during the call. Gas is always charged before
//! memory is allocated (EVM-1).

use crate::gas;
use crate::halt::Halt;
use alloy_primitives::U256;

/// The memory size beyond which expansion always runs out of gas. 4 GiB would cost 2⁴⁵ gas, far above any
/// block's limit.
const LIMIT_BYTES: usize = 0xffff_ffe0;

/// The capacity, in bytes, that the memory buffer retains between transactions.
const KEPT_BYTES: usize = 1 << 20;

/// The memory of all active frames in one buffer. The running frame's memory starts at `base`.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    buffer: Vec<u8>,
    base: usize,
}

impl Memory {
    /// Clears the memory before a transaction.
    pub(crate) fn reset(&mut self) {
        self.buffer.clear();
        self.buffer.shrink_to(KEPT_BYTES);
        self.base = 0;
    }

    /// Starts an empty memory for a new frame. Returns the caller's base offset, to be passed to
    /// [`Self::leave`].
    pub(crate) fn enter(&mut self) -> usize {
        std::mem::replace(&mut self.base, self.buffer.len())
    }

    /// Discards the finished frame's memory, and switches back to its caller's memory.
    pub(crate) fn leave(&mut self, caller_base: usize) {
        self.buffer.truncate(self.base);
        self.base = caller_base;
    }

    /// Returns the size of the current frame's memory in bytes, which is always a multiple of 32.
    #[inline(always)]
    pub(crate) fn len(&self) -> usize {
        self.buffer.len() - self.base
    }

    /// Returns the combined memory size of all active frames, in bytes.
    pub(crate) fn total_len(&self) -> usize {
        self.buffer.len()
    }

    /// Returns the current frame's whole memory.
    pub(crate) fn frame_bytes(&self) -> &[u8] {
        &self.buffer[self.base..]
    }

    /// Returns the offset of the current frame's memory in the shared buffer. Call data is passed to callees
    /// as a range of that buffer.
    pub(crate) fn base(&self) -> usize {
        self.base
    }

    /// Returns a range of the shared buffer, which may lie in any frame's memory.
    #[inline(always)]
    pub(crate) fn absolute_slice(&self, start: usize, len: usize) -> &[u8] {
        &self.buffer[start..start + len]
    }

    /// Expands the current frame's memory to cover `len` bytes at `offset`, and charges for the growth.
    /// Returns the remaining gas.
    #[inline(always)]
    pub(crate) fn expand(&mut self, gas: u64, offset: usize, len: usize) -> Result<u64, Halt> {
        match offset.checked_add(len) {
            Some(end) if end <= self.len() => Ok(gas),
            _ => self.grow(gas, offset, len),
        }
    }

    #[cold]
    #[inline(never)]
    fn grow(&mut self, gas: u64, offset: usize, len: usize) -> Result<u64, Halt> {
        let end = offset.saturating_add(len);
        if end > LIMIT_BYTES {
            return Err(Halt::OutOfGas);
        }
        let old_words = gas::words(self.len());
        let new_words = gas::words(end);
        let left = gas::charge(gas, gas::memory_cost(new_words) - gas::memory_cost(old_words))?;
        self.buffer.resize(self.base + new_words as usize * 32, 0);
        Ok(left)
    }

    /// Reads the 32-byte word at `offset`. Memory must already be expanded to cover it.
    #[inline(always)]
    pub(crate) fn word(&self, offset: usize) -> U256 {
        let start = self.base + offset;
        let bytes: &[u8; 32] = self.buffer[start..].first_chunk().expect("the range was expanded");
        U256::from_be_bytes(*bytes)
    }

    /// Writes a 32-byte word at `offset`. Memory must already be expanded to cover it.
    #[inline(always)]
    pub(crate) fn set_word(&mut self, offset: usize, value: &U256) {
        let start = self.base + offset;
        let bytes: &mut [u8; 32] = self.buffer[start..].first_chunk_mut().expect("the range was expanded");
        *bytes = value.to_be_bytes();
    }

    /// Writes one byte at `offset`. Memory must already be expanded to cover it.
    #[inline(always)]
    pub(crate) fn set_byte(&mut self, offset: usize, value: u8) {
        let at = self.base + offset;
        self.buffer[at] = value;
    }

    /// Returns `len` bytes at `offset` of the current frame's memory, which must already be expanded to cover
    /// them.
    #[inline(always)]
    pub(crate) fn slice(&self, offset: usize, len: usize) -> &[u8] {
        // An empty range may have any offset, even beyond the window.
        if len == 0 {
            return &[];
        }
        self.absolute_slice(self.base + offset, len)
    }

    /// Copies `len` bytes from `source[from..]` into memory at `offset`, padding with zeros past the end of
    /// `source` (EVM-8).
    pub(crate) fn copy_padded(&mut self, offset: usize, len: usize, source: &[u8], from: usize) {
        if len == 0 {
            return;
        }
        let start = self.base + offset;
        copy_padded(&mut self.buffer[start..start + len], source, from);
    }

    /// Copies call data from a caller's memory into the current frame's memory, padding with zeros. `source`
    /// is the call data's (start, length) in the shared buffer.
    pub(crate) fn copy_from_callers(
        &mut self,
        offset: usize,
        len: usize,
        source: (usize, usize),
        from: usize,
    ) {
        if len == 0 {
            return;
        }
        let (start, source_len) = source;
        let (callers, window) = self.buffer.split_at_mut(self.base);
        copy_padded(&mut window[offset..offset + len], &callers[start..start + source_len], from);
    }

    /// Copies bytes within the current frame's memory, for `MCOPY`. Both ranges must already be expanded, and
    /// may overlap (EVM-11).
    pub(crate) fn copy_within(&mut self, to: usize, from: usize, len: usize) {
        if len == 0 {
            return;
        }
        let source = self.base + from;
        self.buffer.copy_within(source..source + len, self.base + to);
    }
}

/// Fills `target` from `source[from..]`, with zeros past its end.
fn copy_padded(target: &mut [u8], source: &[u8], from: usize) {
    let source = source.get(from..).unwrap_or_default();
    let copied = source.len().min(target.len());
    target[..copied].copy_from_slice(&source[..copied]);
    target[copied..].fill(0);
}

/// Converts a stack item to an offset or length, or returns `None` if it does not fit in a `usize`.
#[inline(always)]
pub(crate) fn checked_usize(value: &U256) -> Option<usize> {
    match value.as_limbs() {
        [low, 0, 0, 0] => usize::try_from(*low).ok(),
        _ => None,
    }
}

/// Converts a stack item to an offset, saturating at `usize::MAX`. Saturating does not change any result,
/// because that offset is already beyond all memory and data.
#[inline(always)]
pub(crate) fn saturating_usize(value: &U256) -> usize {
    checked_usize(value).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// EVM-1: only growth is charged, in whole words, and only once.
    #[test]
    fn evm_1_only_growth_is_charged() {
        let mut memory = Memory::default();
        assert_eq!(memory.expand(100, 0, 1), Ok(97));
        assert_eq!(memory.len(), 32);
        assert_eq!(memory.expand(97, 31, 1), Ok(97));
        assert_eq!(memory.expand(97, 31, 2), Ok(94));
        assert_eq!(memory.expand(94, 0, 64), Ok(94));
    }

    /// EVM-1: an offset that nobody could pay for is out of gas before anything is allocated.
    #[test]
    fn evm_1_a_huge_offset_is_out_of_gas_before_allocation() {
        let mut memory = Memory::default();
        for (offset, len) in [(usize::MAX, 1), (usize::MAX - 31, 32), (1 << 40, 32), (1 << 30, 1)] {
            assert_eq!(memory.expand(1_000_000, offset, len), Err(Halt::OutOfGas));
        }
        assert_eq!(memory.buffer.capacity(), 0);
    }

    /// Checks that a callee starts with zeroed memory, and cannot change its caller's memory.
    #[test]
    fn a_callee_starts_with_zeroed_memory_and_cannot_change_its_callers() {
        let mut memory = Memory::default();
        memory.expand(1000, 0, 32).unwrap();
        memory.set_byte(5, 7);
        let caller = memory.enter();
        memory.expand(1000, 0, 64).unwrap();
        assert_eq!(memory.slice(0, 64), [0; 64]);
        memory.set_byte(5, 9);
        memory.leave(caller);
        assert_eq!((memory.len(), memory.slice(5, 1)), (32, &[7][..]));
    }
}
