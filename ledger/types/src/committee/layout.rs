//! Finds out why bytes are not an encoded [`SignedChange`](super::SignedChange).
//!
//! The result is stored in a receipt, so it must not depend on which error a decoding library reports first.
//! This module therefore walks the encoding itself. **The order and sizes of its reads must never change.**
//! They are those of bincode 2.0.1 on a 64-bit machine, which made the receipts of existing chains.

use super::CHANGE_LIMIT;

/// The first defect in the encoding of a committee change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    /// The data has this many bytes, which is more than [`CHANGE_LIMIT`].
    TooLong(usize),
    /// A field would end beyond [`CHANGE_LIMIT`].
    ExceedsLimit,
    /// A field would end beyond the data.
    EndsEarly,
    /// A text is not UTF-8.
    InvalidText {
        /// The length of the text's valid prefix, in bytes.
        valid_bytes: usize,
        /// The length of the invalid sequence, or `None` if the text ends within a character.
        invalid_bytes: Option<usize>,
    },
    /// This many bytes follow the change.
    Trailing(usize),
    /// The data has the layout of a change, but is not that change's canonical encoding.
    NotCanonical,
}

/// Checks that `data` has the layout of a signed committee change.
pub(super) fn check(data: &[u8]) -> Result<(), Defect> {
    if data.len() > CHANGE_LIMIT {
        return Err(Defect::TooLong(data.len()));
    }
    let mut cursor = Cursor { data, position: 0 };
    cursor.read_u64()?; // epoch
    cursor.skip_string()?; // ordering
    for _member in 0..cursor.read_u64()? {
        cursor.skip_string()?; // name
        cursor.skip_words(2)?; // key
        cursor.take(4)?; // incarnation
    }
    for _approval in 0..cursor.read_u64()? {
        cursor.take(1)?; // member
        cursor.skip_words(4)?; // signature
    }
    match data.len() - cursor.position {
        0 => Ok(()),
        count => Err(Defect::Trailing(count)),
    }
}

struct Cursor<'a> {
    data: &'a [u8],
    position: usize,
}

impl Cursor<'_> {
    fn take(&mut self, length: u64) -> Result<&[u8], Defect> {
        if length > (CHANGE_LIMIT - self.position) as u64 {
            return Err(Defect::ExceedsLimit);
        }
        let start = self.position;
        self.position += length as usize;
        self.data.get(start..self.position).ok_or(Defect::EndsEarly)
    }

    fn read_u64(&mut self) -> Result<u64, Defect> {
        let bytes = self.take(8)?.try_into().expect("eight bytes were taken");
        Ok(u64::from_be_bytes(bytes))
    }

    fn skip_string(&mut self) -> Result<(), Defect> {
        let length = self.read_u64()?;
        std::str::from_utf8(self.take(length)?).map_err(|error| Defect::InvalidText {
            valid_bytes: error.valid_up_to(),
            invalid_bytes: error.error_len(),
        })?;
        Ok(())
    }

    /// Skips `count` words of 16 bytes. Reading them all at once would report another defect for data that
    /// ends shortly before the limit.
    fn skip_words(&mut self, count: usize) -> Result<(), Defect> {
        for _ in 0..count {
            self.take(16)?;
        }
        Ok(())
    }
}
