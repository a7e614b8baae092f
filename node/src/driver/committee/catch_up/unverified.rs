//! Holds the blocks that peers have sent before this node knew their hashes.
//!
//! Near the tip, a node requests blocks without their headers, and a response often reaches beyond the newest
//! certificate. A block leaves this buffer only if hashes link it to a certificate. A mismatch proves that the
//! block's sender is faulty, and says nothing about this node's own chain.

use std::collections::VecDeque;

use synod_network::PeerName;
use synod_types::{Block, BlockHash, Height};

/// The peer that has sent a block which contradicts a certificate.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct FalseBlock(pub(super) PeerName);

/// The blocks directly above this node's tip, in ascending order, each with its sender.
#[derive(Default)]
pub(super) struct UnverifiedBlocks {
    tip: Height,
    blocks: VecDeque<(PeerName, Block)>,
}

impl UnverifiedBlocks {
    /// Drops the blocks up to this node's new tip.
    pub(super) fn advance_to(&mut self, tip: Height) {
        let passed = tip.0.saturating_sub(self.tip.0) as usize;
        self.blocks.drain(..passed.min(self.blocks.len()));
        self.tip = tip;
    }

    /// Returns the first height that neither the chain nor this buffer has.
    pub(super) fn next_height(&self) -> Height {
        Height(self.tip.0 + self.blocks.len() as u64 + 1)
    }

    /// Adds a peer's response to a request for the blocks from [`Self::next_height`].
    pub(super) fn extend(&mut self, peer: PeerName, blocks: Vec<Block>) {
        self.blocks.extend(blocks.into_iter().map(|block| (peer, block)));
    }

    pub(super) fn clear(&mut self) {
        self.blocks.clear();
    }

    /// Follows the parent hashes down from the certified block, which must be below [`Self::next_height`]. Returns
    /// the hashes above the tip in ascending order, and the hash that the certified chain has at the tip's height.
    pub(super) fn verify_chain_down_from(
        &self,
        height: Height,
        hash: BlockHash,
    ) -> Result<(Vec<BlockHash>, BlockHash), FalseBlock> {
        let mut hashes = Vec::new();
        let mut expected = hash;
        for (peer, block) in self.blocks.range(..(height.0 - self.tip.0) as usize).rev() {
            if block.hash() != expected {
                return Err(FalseBlock(*peer));
            }
            hashes.push(expected);
            expected = block.header.parent;
        }
        hashes.reverse();
        Ok((hashes, expected))
    }

    /// Removes and returns the blocks that `certified`, the verified hashes above the tip, covers.
    pub(super) fn take_certified(&mut self, certified: &[BlockHash]) -> Result<Vec<Block>, FalseBlock> {
        for ((peer, block), hash) in self.blocks.iter().zip(certified) {
            if !matches_hash(block, *hash) {
                return Err(FalseBlock(*peer));
            }
        }
        let count = self.blocks.len().min(certified.len());
        self.tip.0 += count as u64;
        Ok(self.blocks.drain(..count).map(|(_, block)| block).collect())
    }
}

/// Returns true if `block` is the block with this hash.
pub(super) fn matches_hash(block: &Block, hash: BlockHash) -> bool {
    // The hash covers only the header. The ledger would reject a false body, which would stop this node.
    block.hash() == hash && block.check_body().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::committee::fixture::chain;

    fn peer(number: u8) -> PeerName {
        PeerName::from_bytes(synod_types::test_accounts::dev_key(number).public().0)
    }

    /// Returns a buffer in which the block at index `i` comes from peer `i`.
    fn buffer(blocks: &[Block]) -> UnverifiedBlocks {
        let mut unverified = UnverifiedBlocks::default();
        for (number, block) in (0..).zip(blocks) {
            unverified.extend(peer(number), vec![block.clone()]);
        }
        unverified
    }

    #[test]
    fn blocks_beyond_a_certificate_wait_for_the_next_one() {
        let blocks = chain(5);
        let mut unverified = buffer(&blocks);
        let (hashes, base) = unverified.verify_chain_down_from(Height(2), blocks[1].hash()).unwrap();
        assert_eq!(base, blocks[0].header.parent);
        assert_eq!(unverified.take_certified(&hashes).unwrap(), blocks[..2]);

        // Block 3 arrives through consensus.
        unverified.advance_to(Height(3));
        assert_eq!(unverified.next_height(), Height(6));
        let (hashes, base) = unverified.verify_chain_down_from(Height(5), blocks[4].hash()).unwrap();
        assert_eq!(base, blocks[2].hash());
        assert_eq!(unverified.take_certified(&hashes).unwrap(), blocks[3..]);
    }

    #[test]
    fn a_false_header_or_body_is_attributed_to_its_sender() {
        let blocks = chain(3);
        let hashes: Vec<_> = blocks.iter().map(Block::hash).collect();
        for number in 0..3 {
            let blamed = Some(FalseBlock(peer(number)));
            let mut other_parent = blocks.clone();
            other_parent[usize::from(number)].header.parent = BlockHash::default();
            assert_eq!(buffer(&other_parent).verify_chain_down_from(Height(3), hashes[2]).err(), blamed);
            assert_eq!(buffer(&other_parent).take_certified(&hashes).err(), blamed);

            let mut other_body = blocks.clone();
            other_body[usize::from(number)].commitment.gas_used = synod_types::Gas(1);
            assert_eq!(buffer(&other_body).take_certified(&hashes).err(), blamed);
        }
    }
}
