//! The in-memory index of block locations. It uses 33 to 39 bytes per block, regardless of the block's size.
//!
//! Every block in the log can be found by hash, and blocks of the current chain also by height. An entry
//! holds an 8-byte fingerprint of the hash, the frame number and the offset in the frame (24 bytes with
//! padding). Entries are found through a hash table of entry numbers (4 bytes each, at most three quarters
//! full). The chain is a list of entry numbers (4 bytes each). A million blocks take about 37 MB and 10
//! million about 370 MB, plus the spare capacity of the vectors.
//!
//! If the log has sealed segments, this index covers only the segments after them (see `sealed.rs`).
//!
//! Readers compare the full hash stored in the log, so a fingerprint collision never returns the wrong block.

use synod_types::BlockHash;

use crate::FrameNumber;

/// The location of a block's record in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BlockPlace {
    pub(super) frame: FrameNumber,
    /// The byte offset of the record in the frame's payload.
    pub(super) at: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Entry {
    fingerprint: u64,
    place: BlockPlace,
}

/// An in-memory index that locates blocks by hash and by height.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct BlockIndex {
    /// One entry per stored block, in log order.
    entries: Vec<Entry>,
    /// An open-addressing hash table whose length is a power of two. A slot holds an entry number plus 1, or
    /// 0 if it is free.
    slots: Vec<u32>,
    /// The entry numbers of the current chain's blocks, starting at `first_height`.
    chain: Vec<u32>,
    first_height: u64,
}

impl BlockIndex {
    /// Returns the height of the first indexed block of the current chain.
    pub(super) fn first_height(&self) -> u64 {
        self.first_height
    }

    /// Returns the height that follows the current chain's last block.
    pub(super) fn next_height(&self) -> u64 {
        self.first_height + self.chain.len() as u64
    }

    /// Returns the number of indexed blocks, including those that a rewind removed from the chain.
    pub(super) fn block_count(&self) -> usize {
        self.entries.len()
    }

    /// Adds a block on top of the chain.
    pub(super) fn append(&mut self, hash: BlockHash, place: BlockPlace) {
        // The cast cannot overflow in practice: 2^32 blocks would need 300 GB of memory.
        let number = self.entries.len() as u32;
        self.entries.push(Entry { fingerprint: fingerprint(hash), place });
        if self.entries.len() * 4 > self.slots.len() * 3 {
            self.rebuild_slots();
        } else {
            self.insert_slot(number);
        }
        self.chain.push(number);
    }

    /// Removes the blocks at `next_height` and above from the chain. If `next_height` is outside the indexed
    /// range, the chain is cleared and restarts at that height.
    pub(super) fn rewind_to(&mut self, next_height: u64) {
        match next_height.checked_sub(self.first_height) {
            Some(kept) if kept <= self.chain.len() as u64 => self.chain.truncate(kept as usize),
            _ => {
                self.chain.clear();
                self.first_height = next_height;
            }
        }
    }

    /// Returns the location of the current chain's block at `height`.
    pub(super) fn at_height(&self, height: u64) -> Option<BlockPlace> {
        self.on_chain(height).map(|entry| entry.place)
    }

    /// Returns true if the chain's block at `height` matches `hash`. Only an 8-byte fingerprint of each hash
    /// is compared.
    pub(super) fn is_on_chain(&self, height: u64, hash: BlockHash) -> bool {
        self.on_chain(height).is_some_and(|entry| entry.fingerprint == fingerprint(hash))
    }

    /// Returns the log locations of the blocks that may have the hash `hash`. The index compares only 8-byte
    /// fingerprints, so the caller must check the full hash.
    pub(super) fn candidates_for_hash(&self, hash: BlockHash) -> impl Iterator<Item = BlockPlace> + '_ {
        let fingerprint = fingerprint(hash);
        let start = self.first_slot(fingerprint);
        (0..self.slots.len())
            .map(move |step| self.slots[(start + step) & (self.slots.len() - 1)])
            .take_while(|slot| *slot != 0)
            .map(|slot| self.entries[slot as usize - 1])
            .filter(move |entry| entry.fingerprint == fingerprint)
            .map(|entry| entry.place)
    }

    /// Returns the locations of the blocks that are no longer on the chain, in log order.
    ///
    /// The binary search is valid because every append creates a new entry, so the chain's entry numbers
    /// ascend.
    pub(super) fn off_chain(&self) -> impl Iterator<Item = BlockPlace> + '_ {
        let is_off = |number: &usize| self.chain.binary_search(&(*number as u32)).is_err();
        (0..self.entries.len()).filter(is_off).map(|number| self.entries[number].place)
    }

    /// Removes all blocks in frames before `frame` from the index.
    pub(super) fn trim_below(&mut self, frame: FrameNumber) {
        let dropped = self.entries.partition_point(|entry| entry.place.frame < frame);
        if dropped == 0 {
            return;
        }
        self.entries.drain(..dropped);
        let off_chain = self.chain.partition_point(|number| (*number as usize) < dropped);
        self.chain.drain(..off_chain);
        self.first_height += off_chain as u64;
        self.chain.iter_mut().for_each(|number| *number -= dropped as u32);
        self.rebuild_slots();
    }

    fn on_chain(&self, height: u64) -> Option<&Entry> {
        let number = self.chain.get(usize::try_from(height.checked_sub(self.first_height)?).ok()?)?;
        self.entries.get(*number as usize)
    }

    fn rebuild_slots(&mut self) {
        let wanted = (self.entries.len() * 2).next_power_of_two().max(16);
        self.slots.clear();
        self.slots.resize(wanted, 0);
        (0..self.entries.len() as u32).for_each(|number| self.insert_slot(number));
    }

    fn insert_slot(&mut self, number: u32) {
        let mask = self.slots.len() - 1;
        let mut at = self.first_slot(self.entries[number as usize].fingerprint);
        while self.slots[at] != 0 {
            at = (at + 1) & mask;
        }
        self.slots[at] = number + 1;
    }

    fn first_slot(&self, fingerprint: u64) -> usize {
        fingerprint as usize & self.slots.len().saturating_sub(1)
    }
}

/// Returns an 8-byte fingerprint of a block hash. All bytes are mixed in, because a proof-of-work hash has
/// zeros at one end.
pub(super) fn fingerprint(hash: BlockHash) -> u64 {
    let (words, _) = hash.0.as_slice().as_chunks::<8>();
    words.iter().fold(0, |mixed: u64, word| {
        (mixed.rotate_left(23) ^ u64::from_be_bytes(*word)).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_types::B256;

    fn hash(number: u64) -> BlockHash {
        BlockHash(B256::left_padding_from(&number.to_be_bytes()))
    }

    fn place(number: u64) -> BlockPlace {
        BlockPlace { frame: FrameNumber(number), at: 0 }
    }

    #[test]
    fn blocks_are_found_by_hash_on_and_off_the_chain_until_trimmed() {
        let mut index = BlockIndex::default();
        index.rewind_to(5);
        (1..=1000).for_each(|number| index.append(hash(number), place(number)));
        index.rewind_to(905);
        (2000..2100).for_each(|number| index.append(hash(number), place(number)));
        assert_eq!((index.first_height(), index.next_height(), index.block_count()), (5, 1005, 1100));
        assert_eq!(index.at_height(904), Some(place(900)));
        assert_eq!(index.at_height(905), Some(place(2000)));
        assert!(index.is_on_chain(904, hash(900)) && !index.is_on_chain(905, hash(901)));
        for number in (1..=1000).chain(2000..2100) {
            assert_eq!(index.candidates_for_hash(hash(number)).collect::<Vec<_>>(), [place(number)]);
        }
        assert_eq!(index.candidates_for_hash(hash(1500)).count(), 0);
        index.trim_below(FrameNumber(800));
        assert_eq!((index.first_height(), index.next_height(), index.block_count()), (804, 1005, 301));
        assert_eq!((index.at_height(803), index.at_height(804)), (None, Some(place(800))));
        assert_eq!(
            index.candidates_for_hash(hash(799)).count() + index.candidates_for_hash(hash(950)).count(),
            1
        );
    }

    #[test]
    fn a7_a_block_takes_at_most_48_bytes_of_memory() {
        let mut index = BlockIndex::default();
        (0..100_000).for_each(|number| index.append(hash(number), place(number)));
        let exact = index.entries.len() * 24 + index.slots.len() * 4 + index.chain.len() * 4;
        let allocated = index.entries.capacity() * size_of::<Entry>()
            + (index.slots.capacity() + index.chain.capacity()) * size_of::<u32>();
        assert!(exact <= 100_000 * 48 && allocated <= 100_000 * 72, "{exact} {allocated}");
    }
}
