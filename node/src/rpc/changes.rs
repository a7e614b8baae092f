//! Computes the path between two blocks in the block tree: down to the fork point, then up.
//!
//! A subscription advances from its cursor along this path. The server queues no events for a subscriber, so
//! nothing can overflow, and a slow subscriber simply gets its steps later.

use std::collections::BTreeMap;

use synod_api::types::{ApiError, Cursor, ErrorCode};
use synod_types::{BlockHash, Height};

/// A tree of blocks with one best chain.
pub trait BlockTree {
    /// Returns the height and the parent hash of a block on any stored branch.
    fn parent(&self, hash: BlockHash) -> Option<(Height, BlockHash)>;
    /// Returns the hash of the best chain's block at `height`.
    fn best_at(&self, height: Height) -> Option<BlockHash>;
}

/// One step: a block joins or leaves the subscriber's view of the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// True if the block is added to the subscriber's chain, and false if it is reverted.
    pub joins: bool,
    /// The hash of the added or reverted block.
    pub block: BlockHash,
    /// The subscriber's cursor after this step.
    pub cursor: Cursor,
}

/// Returns up to `limit` block reversions and additions that move a subscriber from the block `after` to the
/// best chain's block at height `end`.
///
/// Blocks above `end` are reverted even if they are on the best chain. That happens to subscribers of deeply
/// confirmed blocks, whose target height falls when a shorter branch with more work wins.
///
/// # Errors
/// Fails with `cursor_too_old` if the cursor's block, or a block on the way to the fork point, is not stored.
pub fn steps(tree: &impl BlockTree, after: Cursor, end: Height, limit: usize) -> Result<Vec<Step>, ApiError> {
    let mut steps = Vec::new();
    let mut view = after;
    while steps.len() < limit && (view.height > end || tree.best_at(view.height) != Some(view.hash)) {
        let below = step_down(tree, view)?;
        steps.push(Step { joins: false, block: view.hash, cursor: below });
        view = below;
    }
    while steps.len() < limit && view.height < end {
        let Some(above) = view.height.next() else { break };
        let Some(hash) = tree.best_at(above) else { break };
        // Checked after the read, so that a concurrent reorganisation cannot join a block of the new branch to
        // the old branch.
        if tree.best_at(view.height) != Some(view.hash) {
            break;
        }
        view = Cursor { height: above, hash };
        steps.push(Step { joins: true, block: hash, cursor: view });
    }
    Ok(steps)
}

/// Returns steps like [`steps`], but towards a `tip` that is up to `max_depth` blocks off the best chain.
pub(crate) fn steps_to(
    tree: &impl BlockTree,
    after: Cursor,
    tip: Cursor,
    max_depth: usize,
    limit: usize,
) -> Result<Vec<Step>, ApiError> {
    let mut blocks = BTreeMap::new();
    let mut block = tip;
    while tree.best_at(block.height) != Some(block.hash) {
        if blocks.len() == max_depth {
            return Err(cursor_too_old_error());
        }
        blocks.insert(block.height, block.hash);
        block = step_down(tree, block)?;
    }
    let steps = steps(&SideBranch { tree, blocks }, after, tip.height, limit)?;
    if tree.best_at(block.height) != Some(block.hash) {
        return Err(chain_changed_error());
    }
    Ok(steps)
}

/// A block tree in which a side branch takes the place of the best chain.
struct SideBranch<'a, T> {
    tree: &'a T,
    blocks: BTreeMap<Height, BlockHash>,
}

impl<T: BlockTree> BlockTree for SideBranch<'_, T> {
    fn parent(&self, hash: BlockHash) -> Option<(Height, BlockHash)> {
        self.tree.parent(hash)
    }

    fn best_at(&self, height: Height) -> Option<BlockHash> {
        self.blocks.get(&height).copied().or_else(|| self.tree.best_at(height))
    }
}

fn step_down(tree: &impl BlockTree, view: Cursor) -> Result<Cursor, ApiError> {
    let (height, parent) = tree
        .parent(view.hash)
        .filter(|(height, _)| *height == view.height)
        .ok_or_else(cursor_too_old_error)?;
    let below = height.0.checked_sub(1).ok_or_else(cursor_too_old_error)?;
    Ok(Cursor { height: Height(below), hash: parent })
}

/// Returns the error for a request that a concurrent reorganisation has invalidated.
pub(crate) fn chain_changed_error() -> ApiError {
    ApiError::new(ErrorCode::Busy, "the chain changed during the request").hint("try again")
}

fn cursor_too_old_error() -> ApiError {
    ApiError::new(
        ErrorCode::CursorTooOld,
        "this node does not know the cursor's block, or no longer keeps it",
    )
    .hint("subscribe without a cursor, and read the blocks between by height")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;
    use synod_types::B256;

    /// A block tree for tests, which maps each block's hash to its height and parent. The best chain ends at
    /// `tip`.
    #[derive(Default)]
    struct Tree {
        parents: BTreeMap<BlockHash, (Height, BlockHash)>,
        tip: BlockHash,
    }

    fn hash(number: u16) -> BlockHash {
        let mut bytes = B256::ZERO;
        bytes[..2].copy_from_slice(&number.to_be_bytes());
        bytes[2] = 1;
        BlockHash(bytes)
    }

    impl BlockTree for Tree {
        fn parent(&self, hash: BlockHash) -> Option<(Height, BlockHash)> {
            self.parents.get(&hash).copied()
        }

        fn best_at(&self, height: Height) -> Option<BlockHash> {
            let mut at = self.tip;
            loop {
                let (here, parent) = self.parents[&at];
                if here == height {
                    return Some(at);
                }
                if here < height || here.0 == 0 {
                    return None;
                }
                at = parent;
            }
        }
    }

    /// Builds a block tree in which block 0 is the genesis, and `choices` selects an earlier block as each
    /// further block's parent.
    fn tree(choices: &[u16]) -> Tree {
        let mut tree = Tree { tip: hash(0), ..Tree::default() };
        tree.parents.insert(hash(0), (Height(0), BlockHash::default()));
        for (index, choice) in choices.iter().enumerate() {
            let parent = hash(choice % (index as u16 + 1));
            let height = Height(tree.parents[&parent].0.0 + 1);
            tree.parents.insert(hash(index as u16 + 1), (height, parent));
        }
        tree
    }

    fn ancestors(tree: &Tree, mut at: BlockHash) -> Vec<BlockHash> {
        let mut path = vec![at];
        while tree.parents[&at].0.0 > 0 {
            at = tree.parents[&at].1;
            path.push(at);
        }
        path.reverse();
        path
    }

    proptest! {
        /// A subscriber that applies all reported block reversions and additions ends up with the best chain,
        /// whatever the page size.
        #[test]
        fn applying_the_steps_gives_the_best_chain(
            choices in prop::collection::vec(any::<u16>(), 1..40), from in any::<u16>(), tip in any::<u16>(),
            below in 0u64..4, page in 1usize..5,
        ) {
            let mut tree = tree(&choices);
            let count = choices.len() as u16 + 1;
            let from = hash(from % count);
            let tip = hash(tip % count);
            tree.tip = tip;
            let best = ancestors(&tree, tip);
            let end = Height((best.len() as u64 - 1).saturating_sub(below));
            let mut view = ancestors(&tree, from);
            let mut cursor = Cursor { height: Height(view.len() as u64 - 1), hash: from };
            loop {
                let steps = steps(&tree, cursor, end, page).unwrap();
                for step in &steps {
                    if step.joins { view.push(step.block) } else { prop_assert_eq!(view.pop(), Some(step.block)) }
                    prop_assert_eq!(view.last(), Some(&step.cursor.hash));
                    prop_assert_eq!(view.len() as u64 - 1, step.cursor.height.0);
                    cursor = step.cursor;
                }
                if steps.is_empty() { break }
            }
            prop_assert_eq!(&view[..], &best[..=end.0 as usize]);
        }
    }

    #[test]
    fn a_cursor_with_an_unknown_block_or_wrong_height_is_rejected_as_too_old() {
        let mut tree = tree(&[0, 1]);
        tree.tip = hash(2);
        for cursor in [
            Cursor { height: Height(1), hash: hash(77) },
            Cursor { height: Height(2), hash: hash(1) },
            Cursor { height: Height(u64::MAX), hash: hash(1) },
        ] {
            assert_eq!(steps(&tree, cursor, Height(2), 10).unwrap_err().code, ErrorCode::CursorTooOld);
        }
    }
}
