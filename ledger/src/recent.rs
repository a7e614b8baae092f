//! Keeps the most recent blocks in memory with their state changes. Blocks in this *window* can be rewound
//! without replaying the log.
//!
//! `BLOCKHASH` reads from memory and not from the state, so the hashes of the 256 blocks before the window
//! are kept too.

use std::collections::VecDeque;
use std::sync::Arc;

use foldhash::HashMap;
use synod_types::{
    Address, Block, BlockHash, Commitment, Header, Height, Receipt, TransactionId, UnixMillis,
};

use crate::execution::{Ancestors, BLOCK_HASHES, Outcome, Payment};
use crate::state::{Diff, Record, RecordChange, View};

/// The gas by which filling an empty storage slot costs more than changing a filled one.
const NEW_SLOT_SURCHARGE_GAS: u64 = 20_000 - 2_900;

/// A block's header and execution results, without the transaction bodies.
///
/// If the block's state was loaded from a checkpoint, its transactions and receipts are empty here and must
/// be read from the index.
#[derive(Debug)]
pub struct Executed {
    /// The block's hash.
    pub hash: BlockHash,
    /// The block's header.
    pub header: Header,
    /// The block fields that the header covers only by hash, such as the height and the state root.
    pub commitment: Commitment,
    /// The ids, senders and recipients of the block's transactions, in order.
    pub transactions: Vec<Included>,
    /// The receipts of the block's transactions, in order.
    pub receipts: Vec<Receipt>,
    /// The internal value transfers made by contract code or by minting.
    pub payments: Vec<Payment>,
    /// The block's state changes. This is `None` if the block was not executed, because its state was loaded
    /// from a checkpoint or snapshot.
    pub diff: Option<Arc<Diff>>,
    /// The state after the block.
    pub view: View,
    pub(crate) transaction_count: usize,
}

/// A summary of an included transaction, with the fields that the index needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Included {
    /// The transaction's id.
    pub id: TransactionId,
    /// The account that sent the transaction.
    pub sender: Address,
    /// The transaction's recipient, or the contract that it created.
    pub recipient: Option<Address>,
}

/// A limit on a group of blocks, by count and by total weight (estimated memory use and replay cost).
#[derive(Debug, Clone, Copy)]
pub(crate) struct Extent {
    pub(crate) blocks: usize,
    pub(crate) weight: usize,
}

impl Executed {
    /// Describes a block that was not executed, because the state after it (`view`) was loaded from storage.
    /// The transactions, receipts and state changes are left empty.
    pub(crate) fn from_stored_state(block: &Block, view: View) -> Self {
        let hash = block.hash();
        let transaction_count = block.transactions.len();
        let (transactions, receipts, payments) = Default::default();
        Self {
            hash,
            header: block.header,
            commitment: block.commitment.clone(),
            transactions,
            receipts,
            payments,
            diff: None,
            view,
            transaction_count,
        }
    }

    /// Estimates the cost of keeping this block in memory and replaying it at startup. The result is the
    /// block's approximate memory use in bytes, plus about one unit for every 8 ns of replay work.
    /// `key_bytes` is added for each state entry that the block changed.
    pub(crate) fn weight(&self, key_bytes: usize) -> usize {
        let logs = self.receipts.iter().flat_map(|receipt| &receipt.logs);
        let changes =
            |diff: &Diff| diff.memory_bytes() + key_bytes * (diff.accounts.len() + diff.records.len());
        2_000
            + self.receipts.iter().map(|receipt| 300 + receipt.output.len()).sum::<usize>()
            + logs.map(|log| 200 + log.data.len()).sum::<usize>()
            + self.diff.as_deref().map_or(0, changes)
            + (self.computation_gas() / 16) as usize
    }

    /// Returns the part of the block's gas that stands for replay work. The surcharge for a new storage slot pays for
    /// its space, and a replay is not slower for it.
    fn computation_gas(&self) -> u64 {
        let records = self.diff.iter().flat_map(|diff| &diff.records);
        let is_new_slot =
            |change: &&RecordChange| matches!((change.before, change.after), (None, Some(Record::Slot(_))));
        let surcharges = NEW_SLOT_SURCHARGE_GAS * records.filter(is_new_slot).count() as u64;
        self.commitment.gas_used.0.saturating_sub(21_000 * self.receipts.len() as u64 + surcharges)
    }

    /// Returns the number of transactions in the block, even if its state was loaded from a checkpoint. The result
    /// is 0 for the block of a snapshot at which the log begins, because the node never had that block's body.
    pub fn transaction_count(&self) -> usize {
        self.transaction_count
    }

    /// Returns the block without its transactions.
    pub fn without_transactions(&self) -> Block {
        Block { header: self.header, commitment: self.commitment.clone(), transactions: Vec::new() }
    }

    /// Returns the block's height.
    pub fn height(&self) -> Height {
        self.commitment.height
    }

    /// Returns true if the block's receipts are in memory, and false if they must be read from the index.
    pub fn has_receipts(&self) -> bool {
        self.diff.is_some() || self.height() == Height(0)
    }

    /// Returns the block's timestamp.
    pub fn time(&self) -> UnixMillis {
        UnixMillis(u64::from(self.header.time) * 1000 + u64::from(self.commitment.millis))
    }
}

/// Returns the id, sender and recipient of each transaction included in `outcome`.
pub(crate) fn included(outcome: &Outcome) -> Vec<Included> {
    let entry = |(transaction, receipt): (&synod_types::VerifiedTransaction, &Receipt)| Included {
        id: transaction.id(),
        sender: transaction.sender(),
        recipient: transaction.body().to.or(receipt.created),
    };
    outcome.included.iter().zip(&outcome.receipts).map(entry).collect()
}

/// The most recent blocks and their execution results, held in memory.
///
/// The newest blocks can be undone in memory during a reorganisation. The oldest block that such a rewind can
/// return to is called the *floor*. Blocks below the floor are kept only until they are written to the
/// on-disk index.
#[derive(Debug)]
pub(crate) struct Recent {
    room: Extent,
    /// The weight (estimated replay cost) of each rewindable block, and the sum of these weights.
    weights: (VecDeque<usize>, usize),
    blocks: VecDeque<Arc<Executed>>,
    /// The index in `blocks` of the oldest block that the chain can be rewound to in memory.
    floor: usize,
    /// The hashes of the blocks that precede `blocks`, oldest first, kept for the `BLOCKHASH` opcode.
    older: VecDeque<BlockHash>,
    heights: HashMap<BlockHash, Height>,
    places: HashMap<TransactionId, (Height, u32)>,
}

impl Recent {
    /// Creates a list of recent blocks that holds only the block `floor`. `room` limits how many blocks stay
    /// rewindable in memory. `older` holds the hashes of the ancestors of `floor`, oldest first.
    pub(crate) fn new(room: Extent, floor: Arc<Executed>, older: Vec<BlockHash>) -> Self {
        let heights = HashMap::default();
        let places = HashMap::default();
        let blocks = VecDeque::new();
        let older = older.into();
        let mut window = Self { room, weights: Default::default(), blocks, floor: 0, older, heights, places };
        window.add_to_lookup_maps(&floor);
        window.blocks.push_back(floor);
        window
    }

    pub(crate) fn head(&self) -> &Arc<Executed> {
        self.blocks.back().expect("a window has a floor")
    }

    pub(crate) fn floor(&self) -> &Arc<Executed> {
        &self.blocks[self.floor]
    }

    /// Adds a new head block. `weight` is its estimated memory use and replay cost, which counts towards the
    /// limit on blocks in memory.
    pub(crate) fn push(&mut self, block: Arc<Executed>, weight: usize) {
        self.add_to_lookup_maps(&block);
        self.blocks.push_back(block);
        self.weights.0.push_back(weight);
        self.weights.1 += weight;
    }

    /// Enforces the limit on blocks that can be undone in memory. If the limit is exceeded, the oldest such
    /// block stops being undoable, and is returned with its weight (estimated replay cost).
    pub(crate) fn raise_floor(&mut self) -> Option<(Arc<Executed>, usize)> {
        let (weights, sum) = &mut self.weights;
        let is_heavy = *sum > self.room.weight && weights.len() > 1;
        if weights.len() <= self.room.blocks && !is_heavy {
            return None;
        }
        let weight = weights.pop_front()?;
        *sum -= weight;
        self.floor += 1;
        Some((self.floor().clone(), weight))
    }

    /// Returns the blocks that can be undone in memory, oldest first, and the sum of their weights.
    pub(crate) fn undoable_blocks(&self) -> (Vec<Arc<Executed>>, usize) {
        (self.blocks.range(self.floor + 1..).cloned().collect(), self.weights.1)
    }

    /// Returns the state diffs of the blocks above `height`, newest first.
    pub(crate) fn diffs_above(&self, height: Height) -> Vec<Arc<Diff>> {
        let above = self.newest_first().take_while(|block| block.height() > height);
        above.filter_map(|block| block.diff.clone()).collect()
    }

    /// Drops the blocks below height `below` from memory, except those that an in-memory rewind of the chain
    /// may still need.
    pub(crate) fn evict_below(&mut self, below: Height) {
        while self.floor > 0 && self.blocks[0].height() < below {
            let oldest = self.blocks.pop_front().expect("it is below the floor");
            self.floor -= 1;
            self.remove_from_lookup_maps(&oldest);
            self.older.push_back(oldest.hash);
            if self.older.len() as u64 > BLOCK_HASHES {
                self.older.pop_front();
            }
        }
    }

    /// Removes and returns the head block, or returns `None` if no rewindable block is left.
    pub(crate) fn pop(&mut self) -> Option<Arc<Executed>> {
        if self.blocks.len() - self.floor == 1 {
            return None;
        }
        let top = self.blocks.pop_back()?;
        self.weights.1 -= self.weights.0.pop_back()?;
        self.remove_from_lookup_maps(&top);
        Some(top)
    }

    /// Returns the height of the oldest block in memory.
    pub(crate) fn oldest(&self) -> Height {
        self.blocks[0].height()
    }

    pub(crate) fn at(&self, height: Height) -> Option<&Arc<Executed>> {
        let index = height.0.checked_sub(self.oldest().0)?;
        self.blocks.get(usize::try_from(index).ok()?)
    }

    /// Returns the hash at `height`, for the blocks in memory and up to 256 blocks before them.
    pub(crate) fn hash_at(&self, height: Height) -> Option<BlockHash> {
        let Some(below) = self.oldest().0.checked_sub(height.0).filter(|below| *below > 0) else {
            return self.at(height).map(|block| block.hash);
        };
        let index = self.older.len().checked_sub(usize::try_from(below).ok()?)?;
        self.older.get(index).copied()
    }

    pub(crate) fn by_hash(&self, hash: &BlockHash) -> Option<&Arc<Executed>> {
        self.at(*self.heights.get(hash)?)
    }

    pub(crate) fn transaction_position(&self, id: &TransactionId) -> Option<(Height, u32)> {
        self.places.get(id).copied()
    }

    /// Iterates over the blocks in memory, newest first.
    pub(crate) fn newest_first(&self) -> impl Iterator<Item = &Arc<Executed>> {
        self.blocks.iter().rev()
    }

    fn add_to_lookup_maps(&mut self, block: &Executed) {
        self.heights.insert(block.hash, block.height());
        for (index, transaction) in (0..).zip(&block.transactions) {
            self.places.insert(transaction.id, (block.height(), index));
        }
    }

    fn remove_from_lookup_maps(&mut self, block: &Executed) {
        self.heights.remove(&block.hash);
        for transaction in &block.transactions {
            self.places.remove(&transaction.id);
        }
    }
}

/// Supplies the hashes for `BLOCKHASH` while the next block is executed.
impl Ancestors for Recent {
    fn block_hash(&self, height: Height) -> Option<BlockHash> {
        self.hash_at(height)
    }
}

/// The position of a transaction in the chain, and its receipt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located {
    /// The block's height.
    pub height: Height,
    /// The transaction's index in its block.
    pub index: u32,
    /// The transaction's receipt.
    pub receipt: Receipt,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::execution::Proposal;
    use crate::testing::{account, deploying, genesis, key, running, signed};
    use crate::{Ledger, MemoryHistory, Options};

    #[test]
    fn a_new_storage_slot_weighs_as_much_as_a_changed_one() {
        let (mut ledger, _) =
            Ledger::open(genesis(), MemoryHistory::default(), Options::new([1; 32])).unwrap();
        let rules = ledger.rules().clone();
        let mut weight_of_block = |nonce, to, data| {
            let transaction = signed(&rules, &key(0), running(&rules, key(0).public(), nonce, to, data));
            let proposal = Proposal {
                time: UnixMillis(ledger.head().time().0 + 2_000),
                proposer: account(3),
                fee_recipient: account(3),
                transactions: vec![transaction],
            };
            let executed = ledger.extend(proposal).unwrap().executed;
            (executed.weight(0), executed.commitment.gas_used.0)
        };
        // NUMBER, PUSH0, SSTORE
        weight_of_block(0, None, deploying(&[0x43, 0x5f, 0x55]));
        let contract = Some(synod_vm::create_address(&account(0), 0));
        let (filling_weight, filling_gas) = weight_of_block(1, contract, Default::default());
        let (changing_weight, changing_gas) = weight_of_block(2, contract, Default::default());
        assert_eq!(filling_gas - changing_gas, NEW_SLOT_SURCHARGE_GAS);
        assert_eq!(filling_weight, changing_weight);
    }
}
