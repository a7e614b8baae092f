//! Holds the observer's record of every block mined in a run.
//!
//! Work, median times and ancestry are computed independently. The observer shares only the header's bytes
//! with the protocol under test.

use std::collections::BTreeMap;

use alloy_primitives::{U256, aliases::U512};
use synod_types::{BlockHash, Header};

use synod_consensus_core::pow::Body;

/// The data about one mined block that the simulator's invariant checker computes independently of the code
/// under test.
pub(super) struct Fact {
    /// The block's header.
    pub(super) header: Header,
    /// The block's height.
    pub(super) height: u64,
    /// The cumulative work up to the block, excluding the genesis block.
    pub(super) work: U512,
    /// True if the block is valid, so that execution must accept it.
    pub(super) valid: bool,
    /// The body that belongs to the header.
    pub(super) body: Option<Body>,
}

/// The invariant checker's own record of all blocks mined in a simulation.
pub(super) struct Facts {
    blocks: BTreeMap<BlockHash, Fact>,
    genesis: BlockHash,
}

impl Facts {
    /// Creates a record that contains only the genesis block.
    pub(super) fn new(genesis: Header) -> Self {
        let hash = genesis.hash();
        let fact = Fact { header: genesis, height: 0, work: U512::ZERO, valid: true, body: None };
        Self { blocks: [(hash, fact)].into(), genesis: hash }
    }

    /// Returns the hash of the genesis block.
    pub(super) fn genesis(&self) -> BlockHash {
        self.genesis
    }

    /// Returns the recorded data about a block.
    pub(super) fn get(&self, hash: BlockHash) -> Option<&Fact> {
        self.blocks.get(&hash)
    }

    /// Adds a mined block, whose parent must be known.
    pub(super) fn add(&mut self, body: &Body, valid: bool) {
        let header = *body.header().header();
        let Some(parent) = self.blocks.get(&header.parent) else { return };
        let fact = Fact {
            header,
            height: parent.height + 1,
            work: parent.work + work(header.bits),
            valid: valid && parent.valid,
            body: Some(body.clone()),
        };
        self.blocks.insert(body.hash(), fact);
    }

    /// Returns the cumulative work up to a block, or zero if the block is unknown.
    pub(super) fn work(&self, hash: BlockHash) -> U512 {
        self.blocks.get(&hash).map_or(U512::ZERO, |fact| fact.work)
    }

    /// Returns a block's height, or zero if the block is unknown.
    pub(super) fn height(&self, hash: BlockHash) -> u64 {
        self.blocks.get(&hash).map_or(0, |fact| fact.height)
    }

    /// Returns the hash of a block's parent. The genesis block counts as its own parent.
    pub(super) fn parent(&self, hash: BlockHash) -> BlockHash {
        let fact = self.blocks.get(&hash).filter(|fact| fact.height > 0);
        fact.map_or(self.genesis, |fact| fact.header.parent)
    }

    /// Returns the highest common ancestor of two blocks.
    pub(super) fn common_ancestor(&self, left: BlockHash, right: BlockHash) -> BlockHash {
        let mut left = left;
        let mut right = right;
        while left != right {
            if self.height(left) >= self.height(right) {
                left = self.parent(left);
            } else {
                right = self.parent(right);
            }
        }
        left
    }

    /// Returns the latest header timestamp in the chain that ends at `hash`.
    pub(super) fn latest_time(&self, hash: BlockHash) -> u32 {
        let mut latest = 0;
        let mut at = hash;
        while let Some(fact) = self.blocks.get(&at).filter(|fact| fact.height > 0) {
            latest = latest.max(fact.header.time);
            at = fact.header.parent;
        }
        latest
    }

    /// True if `ancestor` is the block `hash` or one of its ancestors.
    pub(super) fn is_ancestor_or_self(&self, ancestor: BlockHash, hash: BlockHash) -> bool {
        self.common_ancestor(ancestor, hash) == ancestor
    }

    /// Describes the rule that a block's header violates, if any. Checks the proof of work, the median time
    /// past and, if time must be monotonic, the parent's timestamp.
    pub(super) fn header_fault(&self, hash: BlockHash, monotonic_time: bool) -> Option<String> {
        let fact = self.blocks.get(&hash)?;
        let number = U256::from_le_bytes(hash.0.0);
        if U512::from(number) > target(fact.header.bits) {
            return Some(format!("block {hash} has no work"));
        }
        let time = fact.header.time;
        let before = self.blocks[&self.parent(hash)].header.time;
        if monotonic_time && time < before {
            return Some(format!("block {hash} has time {time}, its parent has {before}"));
        }
        let mut times = Vec::new();
        let mut at = hash;
        while at != self.genesis && times.len() < 11 {
            at = self.parent(at);
            times.push(self.blocks[&at].header.time);
        }
        times.sort_unstable();
        let median = times[times.len() / 2];
        (time <= median).then(|| format!("block {hash} has time {time}, its ancestors' median is {median}"))
    }
}

/// Decodes a compact target independently of the production code.
pub(super) fn target(bits: u32) -> U512 {
    let mantissa = U512::from(bits & 0x00ff_ffff);
    let length = (bits >> 24) as usize;
    if length >= 3 { mantissa << (8 * (length - 3)) } else { mantissa >> (8 * (3 - length)) }
}

fn work(bits: u32) -> U512 {
    (U512::from(1) << 256) / (target(bits) + U512::from(1))
}
