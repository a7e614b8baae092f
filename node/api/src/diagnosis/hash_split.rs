//! Diagnoses a *hash split*: members have computed different blocks from the same decisions, and no side can
//! certify its block. Unlike a fork, a hash split is repaired with the members' existing vote journals.

use std::collections::BTreeMap;

use super::names;
use crate::codes;
use crate::types::{CommitteeView, Concern, StatusView};

/// The code of the concern about a hash split.
pub const HASH_SPLIT: &str = codes::HASH_SPLIT;

const HINT: &str = "compare `synod --version` on all members, and follow \"Members compute different hashes\" in \
                    docs/recovery.md. Keep every member's votes/";

/// Returns the height of the hash split that a member's status `facts` report, if any.
pub fn hash_split_height(facts: &BTreeMap<String, String>) -> Option<u64> {
    facts.get("hash_split_height")?.parse().ok()
}

/// Returns the concern of the node `name` if its status `facts` report a hash split.
pub fn of_hash_split(name: &str, facts: &BTreeMap<String, String>, view: &CommitteeView) -> Option<Concern> {
    let height = hash_split_height(facts)?;
    let indexes = facts.get("hash_split_members")?.split(',');
    let members: Vec<_> =
        indexes.filter_map(|index| view.members.get(index.parse::<usize>().ok()?)).collect();
    let sentence = format!(
        "{} attested another hash for block {height} than {name} computed, so its block cannot become final",
        names(&members)
    );
    Some(Concern::new(HASH_SPLIT, true, sentence, HINT))
}

/// Returns the concern about two nodes whose tips differ at one height, and are both uncertified.
pub(super) fn uncertified_tips_warning(one: &StatusView, other: &StatusView) -> Concern {
    let sentence = format!(
        "{} and {} have different blocks at height {}, and neither block is final",
        one.name, other.name, one.head.height
    );
    Concern::new(HASH_SPLIT, true, sentence, HINT)
}
