//! Diagnoses the risks of a proof-of-work node: a clock that differs from its peers', a branch that the network
//! may not share, blocks with too little work, and a miner that gets no CPU time.
//!
//! All of these are warnings. The first two rest on what peers say, and an unproven claim must never stop a node.

use std::collections::BTreeMap;
use std::str::FromStr;

use super::{SET_CLOCK, duration};
use crate::codes;
use crate::types::{Concern, StatusView};

/// The code of the warning that most nodes' clocks differ from this node's.
pub const CLOCK: &str = codes::CLOCK;
/// The code of the warning that exactly half of the clocks differ from this node's.
pub const CLOCK_DISPUTED: &str = codes::CLOCK_DISPUTED;
/// The code of the warning that no peer has this node's newest blocks.
pub const PRIVATE_BRANCH: &str = codes::PRIVATE_BRANCH;
/// The code of the warning that a peer reports a chain with more work.
pub const PEER_AHEAD: &str = codes::PEER_AHEAD;
/// The code of the warning that blocks have the settled depth, but not the work.
pub const LOW_WORK: &str = codes::LOW_WORK;

/// A smaller lead of a peer is normal while new blocks are on their way.
const LEAD_BLOCKS: u64 = 3;

const LOW_WORK_SENTENCE: &str = "the difficulty is far below its recent level, so deep blocks have little work on \
                                 top, and a few blocks mined elsewhere could replace them";
const LOW_WORK_HINT: &str = "this is normal after a pause or after large miners have left. Keep mining, because \
                             waiting alone does not end this warning, and do not rely on recent payments until it \
                             has ended";

/// Returns a warning if the node's clock differs from its peers' by more than the genesis tolerates. `facts` is
/// the consensus protocol's state from the node's status.
pub fn of_peer_clocks(facts: &BTreeMap<String, String>, future_limit_seconds: u32) -> Option<Concern> {
    let offset = |name: &str| {
        let seconds: i64 = fact(facts, name)?;
        (seconds.unsigned_abs() > u64::from(future_limit_seconds)).then_some(seconds)
    };
    if let Some(seconds) = offset("clock_ahead_seconds") {
        let amount = duration(seconds.unsigned_abs());
        let sentence = if seconds > 0 {
            format!(
                "this node's clock is {amount} ahead of those of other nodes, so they accept its blocks only \
                 after that delay, and it mines a branch of its own"
            )
        } else {
            format!(
                "this node's clock is {amount} behind those of other nodes, so it cannot accept their blocks \
                 until its clock reaches their time"
            )
        };
        return Some(Concern::new(CLOCK, false, sentence, SET_CLOCK));
    }
    let amount = duration(offset("clock_disputed_seconds")?.unsigned_abs());
    let sentence = format!(
        "the connected nodes disagree about the time by {amount}, and neither side has a majority; the side \
         that is behind accepts the other side's blocks late"
    );
    let hint = "compare each machine's clock with a reliable one, and correct the clock that is wrong";
    Some(Concern::new(CLOCK_DISPUTED, false, sentence, hint))
}

/// Returns a warning if a peer reports several blocks' more work than the node has, or if none of the node's
/// peers has its newest blocks. A node with `p2p.solo` needs no peer to have its blocks.
pub fn of_branch(facts: &BTreeMap<String, String>) -> Option<Concern> {
    if fact::<u64>(facts, "peer_lead_blocks")? >= LEAD_BLOCKS {
        let sentence = "a peer reports a chain with more work, which may replace this node's newest blocks and \
                        their payments";
        let hint = "wait until the node has fetched that chain; `synod chain peers` shows each peer's height. If \
                    the chain never arrives, a clock or the claim is wrong, or the peer has pruned the blocks";
        return Some(Concern::new(PEER_AHEAD, false, sentence.to_owned(), hint));
    }
    if !fact::<bool>(facts, "private_branch")? || facts.contains_key(StatusView::SOLO) {
        return None;
    }
    let sentence = "no peer has this node's newest blocks, so the network may drop them and their payments";
    let hint = "check this machine's clock, because peers defer blocks from the future; `synod chain peers` shows \
                whether the peers are still catching up";
    Some(Concern::new(PRIVATE_BRANCH, false, sentence.to_owned(), hint))
}

/// Returns the warning that deep blocks have too little work on top, which will last for `seconds` of mining.
pub fn of_lasting_low_work(seconds: u64) -> Concern {
    let lasts = duration(seconds);
    let sentence =
        format!("{LOW_WORK_SENTENCE}; at the current hash rate, this lasts for about {lasts} of mining");
    Concern::new(LOW_WORK, false, sentence, LOW_WORK_HINT)
}

/// Returns the warning that `miner` reaches only `percent` of its possible hash rate at idle priority. `remedy`
/// says how to give that miner the normal priority.
pub fn of_starved_miner(miner: &str, percent: u64, remedy: &str) -> Concern {
    let share = if percent == 0 { "less than 1".to_owned() } else { format!("only {percent}") };
    let sentence = format!(
        "{miner} reaches {share} % of its hash rate, because it runs at idle priority and other programs keep the \
         CPU busy"
    );
    let hint = format!("close those programs, or let the miner share the CPU with them: {remedy}");
    Concern::new(codes::MINER_STARVED, false, sentence, hint)
}

fn fact<T: FromStr>(facts: &BTreeMap<String, String>, name: &str) -> Option<T> {
    facts.get(name)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    /// Returns the code of a concern, which must be only a warning.
    fn code(concern: Option<Concern>) -> Option<String> {
        concern.inspect(|concern| assert!(!concern.stops)).map(|concern| concern.code)
    }

    #[test]
    fn a_clock_is_reported_beyond_the_future_limit_and_blamed_only_by_a_majority() {
        let of = |majority, half, limit| {
            let facts = facts(&[("clock_ahead_seconds", majority), ("clock_disputed_seconds", half)]);
            code(of_peer_clocks(&facts, limit))
        };
        assert_eq!(of("15", "15", 15), None);
        assert_eq!(of("16", "16", 15).as_deref(), Some(CLOCK));
        assert_eq!(of("-16", "-16", 15).as_deref(), Some(CLOCK));
        assert_eq!(of("90", "90", 120), None);
        assert_eq!(of("0", "-90", 15).as_deref(), Some(CLOCK_DISPUTED));
    }

    #[test]
    fn a_solo_node_is_warned_of_a_heavier_chain_but_not_of_a_private_branch() {
        let of = |lead, private, solo: &[(&str, &str)]| {
            code(of_branch(&facts(
                &[&[("peer_lead_blocks", lead), ("private_branch", private)], solo].concat(),
            )))
        };
        let solo = [(StatusView::SOLO, "true")];
        assert_eq!(of("2", "false", &[]), None);
        assert_eq!(of("0", "true", &[]).as_deref(), Some(PRIVATE_BRANCH));
        assert_eq!(of("0", "true", &solo), None);
        assert_eq!(of("3", "false", &solo).as_deref(), Some(PEER_AHEAD));
    }
}
