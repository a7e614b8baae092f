//! Checks that the queried nodes hold the same final blocks, also if their chains differ in length.
//!
//! A block's hash covers all earlier blocks. Each node's last final block is therefore compared with one node that has
//! at least as many final blocks, and that still stores this block.

use synod_api::codes;
use synod_api::diagnosis::of_fork;
use synod_api::types::{Concern, StatusView};
use synod_types::{BlockHash, Header, Height};

use crate::client::Node;
use crate::context::has_committee;

/// The result of comparing the nodes' final blocks.
#[derive(Debug, PartialEq)]
pub(super) enum FinalBlocks {
    Agree,
    Differ(Concern),
    /// Some node could not be compared with the others.
    Unknown(Concern),
}

/// Compares the final blocks of nodes that have returned these statuses. The `rejecting` nodes have returned none.
pub(super) fn compare(nodes: &[(Node, StatusView)], rejecting: &[String]) -> FinalBlocks {
    // A node that waits for disk space or a repair serves no blocks, like a node that is down.
    let serves_chain =
        |status: &StatusView| status.facts.get("serves_chain").is_none_or(|fact| fact != "false");
    let chains = nodes.iter().filter(|(_, status)| serves_chain(status)).map(|(node, status)| FinalChain {
        name: &status.name,
        height: status.settled_height,
        hash_at: Box::new(move |height| hash_at(node, status, height)),
    });
    let compared = compare_chains(chains.collect(), nodes.iter().any(|(_, status)| has_committee(status)));
    match rejecting.first() {
        Some(address) if compared == FinalBlocks::Agree => {
            let sentence =
                format!("the final blocks of {address} cannot be compared, because it rejected the request");
            let hint = "try again if that node is busy, and otherwise give the CLI its token, or leave it out of --rpc";
            FinalBlocks::Unknown(Concern::new(codes::NOT_COMPARED, false, sentence, hint))
        }
        _ => compared,
    }
}

/// One node's final blocks.
struct FinalChain<'a> {
    name: &'a str,
    /// The height of the last final block.
    height: Height,
    /// Returns a block's hash, unless the node has pruned that block or does not respond.
    hash_at: Box<dyn Fn(Height) -> Option<BlockHash> + 'a>,
}

fn hash_at(node: &Node, status: &StatusView, height: Height) -> Option<BlockHash> {
    if height == status.head.height {
        return Some(status.head.hash);
    }
    node.headers(height, 1).ok()?.first().map(Header::hash)
}

fn compare_chains(mut chains: Vec<FinalChain<'_>>, has_committee: bool) -> FinalBlocks {
    // The nodes are known to share the genesis block.
    chains.retain(|chain| chain.height > Height(0));
    chains.sort_by_key(|chain| chain.height);
    let mut result = FinalBlocks::Agree;
    while chains.len() > 1 {
        let shortest = chains.remove(0);
        let height = shortest.height;
        let own_hash = (shortest.hash_at)(height);
        let other = chains.iter().rev().find_map(|other| Some((other.name, (other.hash_at)(height)?)));
        match own_hash.zip(other) {
            Some((own_hash, (_, other_hash))) if own_hash == other_hash => {}
            Some((_, (other_name, _))) => {
                return FinalBlocks::Differ(fork_concern(height, shortest.name, other_name, has_committee));
            }
            None => result = FinalBlocks::Unknown(uncompared_concern(height, shortest.name)),
        }
    }
    result
}

fn fork_concern(height: Height, name: &str, other_name: &str, has_committee: bool) -> Concern {
    let mut concern = of_fork(height.0, &format!("{name} and {other_name} have different blocks there"));
    if !has_committee {
        "connect the nodes, which then agree on the branch with more work; payments that are only on the other branch \
         return to the mempool"
            .clone_into(&mut concern.hint);
    }
    concern
}

fn uncompared_concern(height: Height, name: &str) -> Concern {
    let sentence = format!(
        "the final blocks of {name} cannot be compared with those of the other nodes, because block {height} is pruned or \
         was not returned"
    );
    let hint =
        format!("try again when {name} has caught up, or add a node that has the whole chain to --rpc");
    Concern::new(codes::NOT_COMPARED, false, sentence, hint)
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::ops::RangeInclusive;

    use synod_types::B256;

    use super::*;

    /// Returns a chain that stores the `blocks`, and has its own `branch` from block 5 on.
    fn chain(name: &str, blocks: RangeInclusive<u64>, branch: u8) -> FinalChain<'_> {
        let height = Height(*blocks.end());
        let hash_at = move |height: Height| {
            let mut hash = B256::with_last_byte(if height.0 >= 5 { branch } else { 0 });
            hash[..8].copy_from_slice(&height.0.to_be_bytes());
            blocks.contains(&height.0).then_some(BlockHash(hash))
        };
        FinalChain { name, height, hash_at: Box::new(hash_at) }
    }

    #[test]
    fn a_fork_is_found_at_different_heights_and_beside_nodes_that_cannot_show_it() {
        let chains = vec![
            chain("long", 1..=9, 1),
            chain("lagging", 1..=4, 1),
            chain("forked", 1..=6, 2),
            chain("pruned", 8..=20, 1),
        ];
        let FinalBlocks::Differ(concern) = compare_chains(chains, true) else { panic!("no fork was found") };
        assert!(concern.sentence.contains("block 6 or before: forked and long"), "{concern:?}");
    }

    #[test]
    fn a_lagging_node_is_compared_with_a_pruned_one_only_through_a_node_that_overlaps_both() {
        let apart = || vec![chain("lagging", 1..=6, 1), chain("pruned", 8..=20, 1), chain("new", 0..=0, 1)];
        assert_matches!(compare_chains(apart(), true), FinalBlocks::Unknown(_));
        let mut linked = apart();
        linked.push(chain("whole", 1..=9, 1));
        assert_eq!(compare_chains(linked, true), FinalBlocks::Agree);
    }
}
