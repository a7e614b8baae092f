//! Computes the proposals that a new primary must repeat, as a pure function of a quorum's VIEW-CHANGEs
//! (PBFT-8, BPX-4).
//!
//! As in the PBFT paper, min-s is the highest stable checkpoint in these messages, and max-s is the highest
//! slot with a proof (a prepared certificate). Each slot between them gets the digest whose proof has the
//! highest view, or an empty payload if there is no proof (PBFT-9, PBFT-22). A decided value always has such
//! a proof: its commit quorum shares an honest member with the view-change quorum, and no later view can
//! prove a different value. Every member computes the same result, so the primary has no choice.

use std::collections::BTreeMap;

use alloy_primitives::B256;
use synod_types::{Slot, mutant};

use super::messages::{Carried, Choice, View, ViewChange};
use crate::committee::Certificate;

/// The values that a new primary must propose again, as computed from a quorum of VIEW-CHANGE messages.
#[derive(Debug, PartialEq)]
pub(crate) struct NewViewPlan {
    /// The certificate of the highest stable checkpoint in the view changes (the paper's min-s).
    pub(crate) stable: Option<Certificate>,
    /// The digest to propose for each slot above the stable checkpoint, up to the highest prepared slot (the
    /// paper's max-s).
    pub(crate) digests: Vec<(Slot, Option<B256>)>,
}

impl NewViewPlan {
    /// Returns the proposals that the primary of `view` must make.
    pub(crate) fn choices(&self, view: View) -> impl Iterator<Item = Choice> {
        self.digests.iter().map(move |(slot, digest)| Choice { view, slot: *slot, digest: *digest })
    }

    /// Returns the last slot that is proposed again, or the stable checkpoint's slot if there is none.
    pub(crate) fn last_slot(&self) -> Slot {
        let stable = self.stable.as_ref().map_or(Slot(0), Certificate::slot);
        self.digests.last().map_or(stable, |(slot, _)| *slot)
    }
}

/// Computes the proposals for a NEW-VIEW from a quorum of VIEW-CHANGEs.
///
/// The messages must have been validated. The plan has an entry for every slot up to the highest proof, and only
/// the validation keeps that slot within the window.
pub(crate) fn plan<C: Carried>(changes: &[ViewChange<C>]) -> NewViewPlan {
    let stable = if mutant!("pbft-8-min-s-own") {
        changes.first().and_then(|change| change.content.stable())
    } else {
        changes.iter().filter_map(|change| change.content.stable()).max_by_key(|it| it.slot())
    };
    let min = stable.map_or(Slot(0), Certificate::slot);
    let mut best: BTreeMap<Slot, Choice> = BTreeMap::new();
    for choice in changes.iter().flat_map(|change| change.content.proven()) {
        // A proof from a lower view may be for a value that a later view has replaced and decided.
        let is_better = best.get(&choice.slot).is_none_or(|known| {
            if mutant!("pbft-8-lower-view") { choice.view < known.view } else { choice.view > known.view }
        });
        if choice.slot > min && is_better {
            best.insert(choice.slot, choice);
        }
    }
    let max = best.last_key_value().map_or(min, |(slot, _)| *slot);
    let slots = (min.0..max.0).map(|previous| Slot(previous + 1));
    let digests = slots
        .filter(|slot| !mutant!("pbft-9-no-null") || best.contains_key(slot))
        .map(|slot| (slot, best.get(&slot).and_then(|choice| choice.digest)))
        .collect();
    NewViewPlan { stable: stable.cloned(), digests }
}
