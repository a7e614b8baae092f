//! Evidence of Byzantine behaviour under PBFT. It uses the pairs of conflicting statements defined in
//! [`crate::views::evidence`], with COMMIT as the vote of the last phase.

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

/// True if the evidence proves that the accused member is Byzantine.
pub fn is_proof(evidence: &Evidence, committee: &Committee) -> bool {
    proves(evidence, committee).is_some()
}
