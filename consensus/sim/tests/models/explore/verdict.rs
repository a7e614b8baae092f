//! Defines the properties that the model checker verifies, and the history that it records for each member.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::Bytes;

use super::explored::{Explored, Vote};
use super::system::Bounds;

pub(crate) const AGREEMENT: &str = "no two members apply different payloads";
pub(crate) const ONE_DECISION: &str = "no slot is decided twice";
pub(crate) const VALIDITY: &str = "only what was proposed is applied";
pub(crate) const MEMORY: &str = "what was applied stays, over power cuts";
pub(crate) const PROMISES: &str = "every member keeps its word, over power cuts";
pub(crate) const DECISION: &str = "a value is applied";
pub(crate) const ALL_APPLY: &str = "all members apply all slots";
pub(crate) const LATER_SAME: &str = "a later ballot decides what an earlier one proposed";
pub(crate) const LATER_OTHER: &str = "a later ballot decides another value than an earlier one proposed";
pub(crate) const GAP: &str = "a gap below a later slot is filled with the no-op";

/// All properties, each with whether some state within these bounds should show it. Violations of a rule
/// should not occur, and expected events should.
pub(crate) fn properties<P: Explored>(bounds: Bounds) -> [(&'static str, bool); 10] {
    let is_again = P::HAS_FAST_ROUNDS || (bounds.timeouts > 1 && bounds.candidates > 1);
    [
        (AGREEMENT, false),
        (ONE_DECISION, false),
        (VALIDITY, false),
        (MEMORY, false),
        (PROMISES, false),
        (DECISION, true),
        (ALL_APPLY, true),
        (LATER_SAME, is_again),
        (LATER_OTHER, is_again),
        (GAP, P::FILLS_GAPS && is_again && bounds.slots > 1),
    ]
}

/// The history of one member, as far as it is checked.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Record {
    /// All payloads that it ever passed to the ledger, by slot, across power cuts.
    pub(crate) applied: BTreeMap<u64, Bytes>,
    /// All its votes that were ever durable.
    pub(crate) votes: BTreeSet<Vote>,
    /// The promise that it broke, if any.
    pub(crate) broken: Option<String>,
    /// How it changed a slot that it had applied, or diverged from the others, if it did.
    pub(crate) reversed: Option<String>,
}

/// The verdict on one state of the committee.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Verdict {
    pub(crate) agree: bool,
    pub(crate) decides_once: bool,
    pub(crate) is_valid: bool,
    pub(crate) stays: bool,
    pub(crate) keeps_word: bool,
    pub(crate) applies: bool,
    pub(crate) all_apply: bool,
    pub(crate) later_same: bool,
    pub(crate) later_other: bool,
    pub(crate) fills_gap: bool,
}

impl Verdict {
    /// The verdict on these members, which may propose these payloads.
    pub(crate) fn of(
        members: &[Record],
        proposals: &BTreeSet<Bytes>,
        slots: u64,
        quorum: impl Fn(&Vote) -> usize,
    ) -> Self {
        let mut applied: BTreeMap<u64, BTreeSet<&Bytes>> = BTreeMap::new();
        for (slot, body) in members.iter().flat_map(|member| &member.applied) {
            applied.entry(*slot).or_default().insert(body);
        }
        let votes: BTreeSet<Vote> = members.iter().flat_map(|member| &member.votes).copied().collect();
        let has_quorum =
            |vote: &&Vote| members.iter().filter(|it| it.votes.contains(vote)).count() >= quorum(vote);
        let decided: Vec<&Vote> = votes.iter().filter(has_quorum).collect();
        let decided_beside = |is_same: bool| {
            let is_beside = |earlier: &Vote, later: &Vote| {
                earlier.slot == later.slot
                    && earlier.ballot < later.ballot
                    && (earlier.value == later.value) == is_same
            };
            decided.iter().any(|later| votes.iter().any(|earlier| is_beside(earlier, later)))
        };
        Self {
            agree: applied.values().all(|bodies| bodies.len() == 1),
            // The safety theorem: all decisions of a slot, in all ballots, have the same value.
            decides_once: decided
                .iter()
                .all(|vote| decided.iter().all(|other| vote.slot != other.slot || vote.value == other.value)),
            // The no-op only fills gaps, so a later slot must exist.
            is_valid: applied.iter().all(|(slot, bodies)| {
                bodies.iter().all(|body| proposals.contains(*body) || (body.is_empty() && *slot < slots))
            }),
            stays: members.iter().all(|member| member.reversed.is_none()),
            keeps_word: members.iter().all(|member| member.broken.is_none()),
            applies: !applied.is_empty(),
            all_apply: members.iter().all(|member| member.applied.len() as u64 >= slots),
            later_same: decided_beside(true),
            later_other: decided_beside(false),
            fills_gap: applied.values().flatten().any(|body| body.is_empty()),
        }
    }
}
