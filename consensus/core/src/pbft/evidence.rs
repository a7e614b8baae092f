//! The statements that prove that a member lied, as in [`crate::views::evidence`]. The votes of the last
//! phase are COMMITs.

use super::messages::{CarriedOver, Phase};
use crate::committee::{Committee, Evidence};
use crate::views::evidence as shared;
pub use crate::views::evidence::{
    is_double, is_forgotten, of_forgotten, of_new_views, of_view_changes, of_votes,
};

/// The misbehaviour that the evidence proves; `None` if it proves none. Anyone who knows the committee can
/// check this.
pub fn proves(evidence: &Evidence, committee: &Committee) -> Option<String> {
    shared::proves::<Phase, CarriedOver>(evidence, committee)
}

/// Whether the evidence proves that its member lied.
pub fn is_proof(evidence: &Evidence, committee: &Committee) -> bool {
    proves(evidence, committee).is_some()
}
