//! Queries the index tables for receipts, account histories, events and historical state.

use alloy_primitives::Bloom;
use synod_types::{Address, B256, BlockHash, Bytes, Height, Receipt, TransactionId};

use super::Index;
use super::keys::{
    BEFORE, BLOCK, BLOOM, CODE, EVENTS, HASH, ID, MONEY, NAMED, RECEIPT, SYSTEM, TOKENS, height_bytes,
    height_of, place_bytes, read_movement, read_previous_value, read_receipt, short_hash,
};
use super::sorted_tables::{Part, Parts};
use crate::account_history::{Movement, MovementPlace, Movements};
use crate::compact::Input;
use crate::recent::Located;
use crate::state::HistoricalValues;
use crate::state::System;
use crate::state::item::{Item, Name};
use crate::store::StoreError;

const UNREADABLE: StoreError = StoreError::Damaged("an entry of a table");

/// Decodes up to `limit` entries whose keys start with `prefix`. In each table, reading starts at the key
/// formed by `prefix` followed by `from`.
fn read_with_prefix<'a, T>(
    parts: impl Iterator<Item = &'a Part>,
    prefix: &[u8],
    from: &[u8],
    limit: usize,
    read: impl Fn(&[u8], &[u8]) -> Option<T>,
) -> Result<Vec<T>, StoreError> {
    let mut found = Vec::new();
    let start = [prefix, from].concat();
    for part in parts {
        if found.len() == limit {
            break;
        }
        let mut entries = part.seek_within(&start, prefix)?;
        while let Some((key, value)) = entries.entry() {
            found.push(read(key, value).ok_or(UNREADABLE)?);
            if found.len() == limit {
                break;
            }
            entries.advance()?;
        }
    }
    Ok(found)
}

/// Returns the tables whose height ranges overlap `from..=to`.
fn tables_overlapping(parts: &Parts, from: Height, to: Height) -> impl DoubleEndedIterator<Item = &Part> {
    parts.iter().filter(move |part| part.last >= from.0 && part.first <= to.0)
}

/// Finds a table's last block with receipts at or below `high`. Tables are read only forwards, so this is a
/// binary search over heights.
fn last_with_receipts(part: &Part, mut high: u64) -> Result<Option<u64>, StoreError> {
    let mut last = None;
    let mut low = part.first;
    let mut probe = low;
    while low <= high {
        let next = read_with_prefix([part].into_iter(), &[RECEIPT], &height_bytes(probe), 1, |key, _| {
            height_of(key)
        })?
        .pop();
        match next {
            Some(height) if height <= high => {
                last = Some(height);
                low = height + 1;
            }
            _ if probe == low => break,
            _ => high = probe - 1,
        }
        probe = low.midpoint(high).max(low);
    }
    Ok(last)
}

fn key(kind: u8, parts: &[&[u8]]) -> Vec<u8> {
    [&[kind][..], &parts.concat()].concat()
}

const LAST: Height = Height(u64::MAX);

impl Index {
    /// Looks up a transaction's position and receipt by id. Returns `None` if the tables do not contain the
    /// transaction.
    pub(crate) fn transaction(&self, id: &TransactionId) -> Result<Option<Located>, StoreError> {
        let place =
            |key: &[u8], _: &[u8]| Some((Height(height_of(key)?), u32::from_be_bytes(*key.last_chunk()?)));
        // Report a damaged table only if the transaction is not found in another table.
        let mut absent = Ok(None);
        for part in self.receipts.parts().iter().rev() {
            let places =
                read_with_prefix([part].into_iter(), &key(ID, &[short_hash(&id.0)]), &[], usize::MAX, place);
            for (height, index) in places.map_err(|error| absent = Err(error)).unwrap_or_default() {
                if let Some(receipt) =
                    self.receipt(height, index)?.filter(|receipt| receipt.transaction == *id)
                {
                    return Ok(Some(Located { height, index, receipt }));
                }
            }
        }
        absent
    }

    pub(crate) fn receipt(&self, height: Height, index: u32) -> Result<Option<Receipt>, StoreError> {
        let prefix = key(RECEIPT, &[&height_bytes(height.0), &index.to_be_bytes()]);
        Ok(self.read_block_entries(height, &prefix, read_receipt)?.pop())
    }

    pub(crate) fn receipts(&self, height: Height) -> Result<Vec<Receipt>, StoreError> {
        self.read_block_entries(height, &key(RECEIPT, &[&height_bytes(height.0)]), read_receipt)
    }

    /// Returns the height of the last block at or below `to` that has a transaction.
    pub(crate) fn last_block_with_transactions(&self, to: Height) -> Result<Option<Height>, StoreError> {
        let parts = self.receipts.parts();
        for part in tables_overlapping(&parts, Height(0), to).rev() {
            if let Some(height) = last_with_receipts(part, to.0.min(part.last))? {
                return Ok(Some(Height(height)));
            }
        }
        Ok(None)
    }

    /// Returns true if the indexed block at `height` matches `hash`. Only eight bytes of the hash are stored
    /// and compared.
    pub(crate) fn has_block(&self, height: Height, hash: &BlockHash) -> Result<bool, StoreError> {
        let same = |value: &[u8]| Some(value == short_hash(&hash.0));
        Ok(self.read_block_entries(height, &key(BLOCK, &[&height_bytes(height.0)]), same)? == [true])
    }

    /// Returns the heights at which the block with this hash may be. The index stores only eight bytes of
    /// each hash, so the caller must check the candidates. Unreadable index tables are skipped.
    pub(crate) fn candidate_heights_of(&self, hash: &BlockHash) -> Vec<Height> {
        let parts = self.receipts.parts();
        let prefix = key(HASH, &[short_hash(&hash.0)]);
        let within = |part| {
            read_with_prefix([part].into_iter(), &prefix, &[], usize::MAX, |key, _| {
                height_of(key).map(Height)
            })
        };
        parts.iter().flat_map(within).flatten().collect()
    }

    fn read_block_entries<T>(
        &self,
        height: Height,
        prefix: &[u8],
        read: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<Vec<T>, StoreError> {
        let parts = self.receipts.parts();
        read_with_prefix(tables_overlapping(&parts, height, height), prefix, &[], usize::MAX, |_, value| {
            read(value)
        })
    }

    /// Returns the heights of the blocks in `from..=to` that have events, and whose bloom filters pass `may_match`.
    pub(crate) fn blocks_with_bloom(
        &self,
        from: Height,
        to: Height,
        may_match: impl Fn(&Bloom) -> bool,
    ) -> Result<Vec<Height>, StoreError> {
        let parts = self.receipts.parts();
        let mut found = Vec::new();
        for part in tables_overlapping(&parts, from, to) {
            let mut entries = part.seek_within(&key(BLOOM, &[&height_bytes(from.0)]), &[BLOOM])?;
            while let Some((key, value)) = entries.entry() {
                let height = Height(height_of(key).ok_or(UNREADABLE)?);
                if height <= to && may_match(value.try_into().map_err(|_| UNREADABLE)?) {
                    found.push(height);
                }
                if height >= to {
                    break;
                }
                entries.advance()?;
            }
        }
        Ok(found)
    }

    /// Returns the heights of the first `limit` blocks in `from..=to` in which `contract` emitted events.
    pub(crate) fn blocks_with_events(
        &self,
        contract: &Address,
        from: Height,
        to: Height,
        limit: usize,
    ) -> Result<Vec<Height>, StoreError> {
        let parts = self.receipts.parts();
        let prefix = key(EVENTS, &[contract.as_slice()]);
        let found = read_with_prefix(
            tables_overlapping(&parts, from, to),
            &prefix,
            &height_bytes(from.0),
            limit,
            |key, _| height_of(key).map(Height),
        );
        Ok(found?.into_iter().filter(|height| *height <= to).collect())
    }

    /// Returns up to `limit` entries of an account's history, newest first, starting at position `last`.
    pub(crate) fn movements(
        &self,
        account: &Address,
        wanted: Movements,
        last: MovementPlace,
        limit: usize,
    ) -> Result<Vec<Movement>, StoreError> {
        let parts = self.receipts.parts();
        let from = place_bytes(last);
        let mut found = Vec::new();
        let kinds =
            [(wanted.transactions, NAMED, 10), (wanted.money, MONEY, 14), (wanted.tokens, TOKENS, 14)];
        for (_, kind, length) in kinds.into_iter().filter(|(is_wanted, ..)| *is_wanted) {
            let older = tables_overlapping(&parts, Height(0), last.height).rev();
            let prefix = key(kind, &[account.as_slice()]);
            found.extend(read_with_prefix(older, &prefix, &from[..length], limit, read_movement)?);
        }
        found.sort_unstable_by_key(|movement| std::cmp::Reverse(movement.place));
        found.truncate(limit);
        Ok(found)
    }

    /// Returns a reader for the values that state entries had at `height`, before later blocks overwrote
    /// them. Returns `None` unless the index covers all blocks from `height` to `through`.
    pub(crate) fn historical_state_reader(
        &self,
        height: Height,
        through: Height,
    ) -> Result<Option<Earlier>, StoreError> {
        let parts = self.state.parts();
        if parts.last().is_none_or(|last| last.last < through.0) {
            return Ok(None);
        }
        let read = |_: &[u8], value: &[u8]| match Name::System.read_value(&mut Input(value))? {
            Item::System(system) => Some(system),
            _ => None,
        };
        let system = read_with_prefix(
            tables_overlapping(&parts, height, height),
            &key(SYSTEM, &[&height_bytes(height.0)]),
            &[],
            1,
            read,
        );
        Ok(system?.pop().map(|system| Earlier { parts, height, system }))
    }
}

/// Reads historical state: the values that entries had at a given block, for the entries that later blocks
/// changed.
pub(crate) struct Earlier {
    parts: Parts,
    height: Height,
    system: System,
}

impl std::fmt::Debug for Earlier {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Earlier({})", self.height)
    }
}

impl Earlier {
    fn released_code(&self, prefix: &[u8], limit: usize) -> Result<Vec<(B256, Bytes)>, StoreError> {
        let read = |key: &[u8], code: &[u8]| Some((B256::from_slice(key.get(1..33)?), code.to_vec().into()));
        read_with_prefix(
            tables_overlapping(&self.parts, Height(self.height.0 + 1), LAST),
            &key(CODE, &[prefix]),
            &[],
            limit,
            read,
        )
    }
}

impl HistoricalValues for Earlier {
    fn system(&self) -> System {
        self.system
    }

    fn value(&self, name: Name) -> Result<Option<Option<Item>>, StoreError> {
        let mut prefix = vec![BEFORE];
        let next = Height(self.height.0 + 1);
        name.write(&mut prefix);
        let found = read_with_prefix(
            tables_overlapping(&self.parts, next, LAST),
            &prefix,
            &height_bytes(next.0),
            1,
            read_previous_value,
        );
        Ok(found?.pop().map(|(_, item)| item))
    }

    fn code(&self, hash: &B256) -> Result<Option<Bytes>, StoreError> {
        Ok(self.released_code(hash.as_slice(), 1)?.pop().map(|(_, code)| code))
    }

    fn all_code(&self) -> Result<Vec<(B256, Bytes)>, StoreError> {
        self.released_code(&[], usize::MAX)
    }

    fn each(&self, each: &mut dyn FnMut((Name, Option<Item>))) -> Result<(), StoreError> {
        let mut read = |part: &Part| {
            let mut entries = part.seek_within(&[BEFORE], &[BEFORE])?;
            while let Some((key, value)) = entries.entry() {
                if height_of(key) > Some(self.height.0) {
                    each(read_previous_value(key, value).ok_or(UNREADABLE)?);
                }
                entries.advance()?;
            }
            Ok(())
        };
        tables_overlapping(&self.parts, Height(self.height.0 + 1), LAST).try_for_each(&mut read)
    }
}
