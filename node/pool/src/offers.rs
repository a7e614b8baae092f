//! This node's payloads that are in flight in a committee.
//!
//! Their transactions stay in the pool until a block contains them. Until then no other payload may take
//! them.

use std::collections::BTreeMap;

use foldhash::HashMap;
use synod_types::{B256, TransactionId};

/// The payloads, by digest.
#[derive(Debug, Default)]
pub struct Offers {
    offers: BTreeMap<B256, Vec<TransactionId>>,
    /// The size of each transaction in the pool, in bytes.
    taken: HashMap<TransactionId, usize>,
    /// The sum of these sizes. It is needed whenever transactions arrive.
    bytes: usize,
    /// How many payloads have begun so far.
    pub(super) begun: u64,
}

impl Offers {
    /// A payload of these transactions is in flight. With each comes its size in the pool.
    pub fn begin(&mut self, digest: B256, transactions: impl IntoIterator<Item = (TransactionId, usize)>) {
        let take = |(id, bytes)| {
            self.bytes += bytes;
            self.bytes -= self.taken.insert(id, bytes).unwrap_or(0);
            id
        };
        let ids = transactions.into_iter().map(take).collect();
        self.offers.insert(digest, ids);
        self.begun += 1;
    }

    /// A block contains this transaction, and the pool no longer does.
    pub fn included(&mut self, id: TransactionId) {
        self.bytes -= self.taken.remove(&id).unwrap_or(0);
    }

    /// A payload is in a block, or never will be.
    pub fn end(&mut self, digest: B256) {
        for id in self.offers.remove(&digest).unwrap_or_default() {
            self.included(id);
        }
    }

    /// Whether a transaction is in flight.
    pub fn has(&self, id: TransactionId) -> bool {
        self.taken.contains_key(&id)
    }

    /// How many bytes of the pool are in flight.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_on_its_way_is_counted_until_a_block_has_it_or_its_way_ends() {
        let (one, two) = (B256::repeat_byte(1), B256::repeat_byte(2));
        let id = |number| TransactionId(B256::repeat_byte(number));
        let mut offers = Offers::default();
        offers.begin(one, [(id(10), 100), (id(11), 50)]);
        offers.begin(two, [(id(12), 7)]);
        assert_eq!((offers.bytes(), offers.has(id(11)), offers.has(id(13))), (157, true, false));
        offers.included(id(10));
        offers.included(id(13));
        assert_eq!((offers.bytes(), offers.has(id(10))), (57, false));
        offers.end(one);
        offers.end(one);
        assert_eq!((offers.bytes(), offers.has(id(11))), (7, false));
        offers.begin(two, [(id(12), 9)]);
        assert_eq!(offers.bytes(), 9, "offered twice, but counted once");
        offers.end(two);
        assert_eq!(offers.bytes(), 0);
    }
}
