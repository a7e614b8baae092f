//! Evidence of Byzantine behaviour under BPCon. It uses the pairs of conflicting statements defined in
//! [`crate::views::evidence`], with ACCEPTED as the vote of the last phase.
//!
//! Echoes go only to the primary, so they do not reveal two proposals for one slot. However, PREPARE contains
//! the primary's proposal and reaches members that echoed a different proposal. Promises also contain the
//! proposals that their senders echoed.
//!
//! Some misbehaviour leaves no evidence, because only Byzantine members could prove it: a proposal that no
//! honest member received, silence, a late response, or a promise that omits an echo.

use super::messages::{CarriedOver, Phase};
use crate::committee::{Committee, Evidence};
use crate::views::evidence as shared;
pub use crate::views::evidence::{
    is_double, is_forgotten, of_forgotten, of_new_views, of_view_changes, of_votes,
};

/// Describes the misbehaviour that the evidence proves, or returns `None` if the evidence is invalid.
/// Verification needs only the committee.
pub fn proves(evidence: &Evidence, committee: &Committee) -> Option<String> {
    shared::proves::<Phase, CarriedOver>(evidence, committee)
}
