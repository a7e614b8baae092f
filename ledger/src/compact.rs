//! Compact encodings for the index files. Most stored numbers are small, so they are written without leading
//! zero bytes.

use synod_types::U256;

/// Writes a number as its length, then its bytes without leading zeros.
pub(crate) fn put_number(out: &mut Vec<u8>, number: U256) {
    let bytes = number.to_be_bytes::<32>();
    let length = number.byte_len();
    out.push(length as u8);
    out.extend_from_slice(&bytes[32 - length..]);
}

/// A cursor for decoding bytes. Each read returns `None` if the input is truncated or malformed.
pub(crate) struct Input<'a>(pub(crate) &'a [u8]);

impl<'a> Input<'a> {
    pub(crate) fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    pub(crate) fn byte(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    /// Reads a boolean, or the tag of an option, in the canonical encoding.
    pub(crate) fn flag(&mut self) -> Option<bool> {
        match self.byte()? {
            0 => Some(false),
            1 => Some(true),
            _ => None,
        }
    }

    /// Reads a list in the canonical encoding, and returns the bytes of its items, which have a fixed size.
    pub(crate) fn list(&mut self, item_bytes: usize) -> Option<&'a [u8]> {
        let count = usize::try_from(u64::from_be_bytes(self.array()?)).ok()?;
        self.take(count.checked_mul(item_bytes)?)
    }

    pub(crate) fn number<T: TryFrom<U256>>(&mut self) -> Option<T> {
        let length = self.byte()?;
        let bytes = self.take(usize::from(length)).filter(|bytes| bytes.first() != Some(&0))?;
        U256::try_from_be_slice(bytes)?.try_into().ok()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
