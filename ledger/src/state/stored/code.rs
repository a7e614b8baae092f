//! Stores contract code under its hash.
//!
//! Code of up to [`VALUE_LIMIT`] bytes is a single value. Longer code, which the chain rule `code_bytes` allows, is split
//! into parts whose keys end with the part's number. The last part is always shorter than the limit, even if that leaves
//! it empty, so a lost part cannot be mistaken for the end of the code.
//!
//! Code is never removed, because it is small, and may be needed again when blocks are rolled back.

use synod_types::{B256, Bytes};

use crate::store::{CODE_PREFIX, Pages, StoreError, VALUE_LIMIT};

/// Returns the keys and values that store `code`, in the order in which they must be written.
pub(super) fn entries(hash: &B256, code: &[u8]) -> Vec<(Vec<u8>, Vec<u8>)> {
    if code.len() <= VALUE_LIMIT {
        return vec![(key(hash, &[]), code.to_vec())];
    }
    let (full_parts, last_part) = code.as_chunks::<VALUE_LIMIT>();
    let parts = (0..=u8::MAX).zip(full_parts.iter().map(|part| part.as_slice()).chain([last_part]));
    let mut entries: Vec<_> = parts.map(|(number, part)| (key(hash, &[number]), part.to_vec())).collect();
    // Part 0 is written last, so an interrupted write leaves the code absent and not incomplete.
    entries.reverse();
    entries
}

/// Reads the code with this hash.
pub(super) fn read(pages: &dyn Pages, hash: &B256) -> Result<Option<Bytes>, StoreError> {
    if let Some(code) = pages.page(&key(hash, &[]))? {
        return Ok(Some(code.into()));
    }
    let Some(mut code) = pages.page(&key(hash, &[0]))? else { return Ok(None) };
    for number in 1..=u8::MAX {
        let Some(part) = pages.page(&key(hash, &[number]))? else { break };
        code.extend_from_slice(&part);
        if part.len() < VALUE_LIMIT {
            return Ok(Some(code.into()));
        }
    }
    Err(pages.fail(StoreError::Damaged("a part of a contract's code is missing")))
}

/// Lists the hashes of all stored code.
pub(super) fn hashes(pages: &dyn Pages) -> Result<Vec<B256>, StoreError> {
    let mut hashes = Vec::new();
    for key in pages.keys(&[CODE_PREFIX])? {
        if let Some((hash, [] | [0])) = key[1..].split_first_chunk::<32>() {
            hashes.push(B256::new(*hash));
        }
    }
    Ok(hashes)
}

fn key(hash: &B256, suffix: &[u8]) -> Vec<u8> {
    [&[CODE_PREFIX], hash.as_slice(), suffix].concat()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use synod_log::disk::SimDisk;

    use super::*;
    use crate::store::memory::MemoryPages;

    const HASH: B256 = B256::repeat_byte(7);

    fn stored(entries: &[(Vec<u8>, Vec<u8>)]) -> MemoryPages {
        let pages = MemoryPages::open(&SimDisk::new(0)).unwrap();
        pages.write(entries.iter().cloned().map(|(key, value)| (key, Some(value))).collect()).unwrap();
        pages
    }

    #[test]
    fn code_of_any_allowed_length_is_read_back_and_listed_once() {
        for length in [1, 24_576, 24_577, 49_151, 49_152, 49_153, 65_536] {
            let code: Bytes = (0..length).map(|index| (index % 251) as u8).collect();
            let pages = stored(&entries(&HASH, &code));
            assert_eq!(read(&pages, &HASH).unwrap(), Some(code));
            assert_eq!(hashes(&pages).unwrap(), [HASH]);
        }
    }

    #[test]
    fn an_interrupted_write_leaves_no_code() {
        let pages = stored(&entries(&HASH, &vec![1; 65_536])[..2]);
        assert_eq!(read(&pages, &HASH).unwrap(), None);
        assert!(hashes(&pages).unwrap().is_empty());
    }

    #[test]
    fn a_lost_part_is_reported_as_damage() {
        let pages = stored(&entries(&HASH, &vec![1; 65_536])[1..]);
        assert_matches!(read(&pages, &HASH), Err(StoreError::Damaged(_)));
    }
}
