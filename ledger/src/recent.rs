//! The recent blocks in memory: the tip and a window below it, which can be rewound without a replay.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use synod_types::{
    Address, Block, BlockHash, Commitment, Header, Height, Receipt, TransactionId, UnixMillis,
};

use crate::execution::{Ancestors, BLOCK_HASHES, Outcome, Payment};
use crate::state::{Diff, View};

/// An executed block, without its body. After a start from a checkpoint, the oldest one has neither
/// transactions nor receipts: these are in the index.
#[derive(Debug)]
pub struct Executed {
    /// Its hash.
    pub hash: BlockHash,
    /// Its header.
    pub header: Header,
    /// The fields that the header commits to.
    pub commitment: Commitment,
    /// Its transactions, in order.
    pub transactions: Vec<Included>,
    /// One for each transaction.
    pub receipts: Vec<Receipt>,
    /// The payments that their code made.
    pub payments: Vec<Payment>,
    /// Its changes. `None` for a block whose state was loaded.
    pub diff: Option<Arc<Diff>>,
    /// The state after it.
    pub view: View,
}

/// A transaction, as the indexes store it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Included {
    /// Its id.
    pub id: TransactionId,
    /// The account that paid.
    pub sender: Address,
    /// The receiver, or the created contract.
    pub recipient: Option<Address>,
}

/// A limit for some blocks: their number, and their weight together.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Extent {
    pub(crate) blocks: usize,
    pub(crate) weight: usize,
}

impl Executed {
    /// A block whose state was loaded.
    pub(crate) fn loaded(block: Block, view: View) -> Self {
        let hash = block.hash();
        let Block { header, commitment, .. } = block;
        let (transactions, receipts, payments) = Default::default();
        Self { hash, header, commitment, transactions, receipts, payments, diff: None, view }
    }

    /// Its memory in bytes, and more for the work of executing it again at a start: about 8 ns for each byte. Each changed
    /// entry adds `key_bytes`.
    pub(crate) fn weight(&self, key_bytes: usize) -> usize {
        let logs = self.receipts.iter().flat_map(|receipt| &receipt.logs);
        let changes =
            |diff: &Diff| diff.memory_bytes() + key_bytes * (diff.accounts.len() + diff.records.len());
        2_000
            + self.receipts.iter().map(|receipt| 300 + receipt.output.len()).sum::<usize>()
            + logs.map(|log| 200 + log.data.len()).sum::<usize>()
            + self.diff.as_deref().map_or(0, changes)
            + (self.commitment.gas_used.0.saturating_sub(21_000 * self.receipts.len() as u64) / 16) as usize
    }
    /// Its height.
    pub fn height(&self) -> Height {
        self.commitment.height
    }

    /// Whether its receipts are in memory, and not only in the index.
    pub fn has_receipts(&self) -> bool {
        self.diff.is_some() || self.height() == Height(0)
    }

    /// Its time.
    pub fn time(&self) -> UnixMillis {
        UnixMillis(u64::from(self.header.time) * 1000 + u64::from(self.commitment.millis))
    }
}

/// An outcome's transactions, as the indexes store them.
pub(crate) fn included(outcome: &Outcome) -> Vec<Included> {
    let entry = |(transaction, receipt): (&synod_types::VerifiedTransaction, &Receipt)| Included {
        id: transaction.id(),
        sender: transaction.sender(),
        recipient: transaction.body().to.or(receipt.created),
    };
    outcome.included.iter().zip(&outcome.receipts).map(entry).collect()
}

/// The window, and below it the blocks that wait for a checkpoint. The window's oldest block is the floor. It
/// and all blocks below it cannot be rewound in memory.
#[derive(Debug)]
pub(crate) struct Recent {
    room: Extent,
    /// The weights of the blocks above the floor, and their sum.
    weights: (VecDeque<usize>, usize),
    blocks: VecDeque<Arc<Executed>>,
    /// The floor's index in `blocks`.
    floor: usize,
    /// The hashes of the blocks just below `blocks`, newest last. Contracts may ask for them.
    older: VecDeque<BlockHash>,
    heights: HashMap<BlockHash, Height>,
    places: HashMap<TransactionId, (Height, u32)>,
}

impl Recent {
    /// A window with this room above its floor. `older` are the hashes below it, newest last.
    pub(crate) fn new(room: Extent, floor: Arc<Executed>, older: Vec<BlockHash>) -> Self {
        let heights = HashMap::new();
        let places = HashMap::new();
        let blocks = VecDeque::new();
        let older = older.into();
        let mut window = Self { room, weights: Default::default(), blocks, floor: 0, older, heights, places };
        window.index(&floor);
        window.blocks.push_back(floor);
        window
    }

    pub(crate) fn head(&self) -> &Arc<Executed> {
        self.blocks.back().expect("a window has a floor")
    }

    pub(crate) fn floor(&self) -> &Arc<Executed> {
        &self.blocks[self.floor]
    }

    /// Adds a block on top.
    pub(crate) fn push(&mut self, block: Arc<Executed>, weight: usize) {
        self.index(&block);
        self.blocks.push_back(block);
        self.weights.0.push_back(weight);
        self.weights.1 += weight;
    }

    /// If the window is too full, raises its floor by one block. Returns that block and its weight.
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

    /// The changes of the blocks above a height, newest first.
    pub(crate) fn diffs_above(&self, height: Height) -> Vec<Arc<Diff>> {
        let above = self.newest_first().take_while(|block| block.height() > height);
        above.filter_map(|block| block.diff.clone()).collect()
    }

    /// Releases the blocks below a height, as far as they are below the floor.
    pub(crate) fn release(&mut self, below: Height) {
        while self.floor > 0 && self.blocks[0].height() < below {
            let oldest = self.blocks.pop_front().expect("it is below the floor");
            self.floor -= 1;
            self.forget(&oldest);
            self.older.push_back(oldest.hash);
            if self.older.len() as u64 > BLOCK_HASHES {
                self.older.pop_front();
            }
        }
    }

    /// Removes the top block, unless it is the floor.
    pub(crate) fn pop(&mut self) -> Option<Arc<Executed>> {
        if self.blocks.len() - self.floor == 1 {
            return None;
        }
        let top = self.blocks.pop_back()?;
        self.weights.1 -= self.weights.0.pop_back()?;
        self.forget(&top);
        Some(top)
    }

    /// The oldest height that is kept.
    pub(crate) fn oldest(&self) -> Height {
        self.blocks[0].height()
    }

    pub(crate) fn at(&self, height: Height) -> Option<&Arc<Executed>> {
        let index = height.0.checked_sub(self.oldest().0)?;
        self.blocks.get(usize::try_from(index).ok()?)
    }

    /// The hash of a block in memory, or of one just below.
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

    pub(crate) fn place(&self, id: &TransactionId) -> Option<(Height, u32)> {
        self.places.get(id).copied()
    }

    /// The blocks in memory, newest first.
    pub(crate) fn newest_first(&self) -> impl Iterator<Item = &Arc<Executed>> {
        self.blocks.iter().rev()
    }

    fn index(&mut self, block: &Executed) {
        self.heights.insert(block.hash, block.height());
        for (index, transaction) in (0..).zip(&block.transactions) {
            self.places.insert(transaction.id, (block.height(), index));
        }
    }

    fn forget(&mut self, block: &Executed) {
        self.heights.remove(&block.hash);
        for transaction in &block.transactions {
            self.places.remove(&transaction.id);
        }
    }
}

/// While the next block is executed on the head, contracts ask the window for hashes.
impl Ancestors for Recent {
    fn block_hash(&self, height: Height) -> Option<BlockHash> {
        self.hash_at(height)
    }
}

/// Where a transaction is, and its receipt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located {
    /// The block's height.
    pub height: Height,
    /// The transaction's index in it.
    pub index: u32,
    /// Its receipt.
    pub receipt: Receipt,
}
