//! Pairs of statements that prove that a member lied: those of [`crate::views::evidence`]. Votes of the last
//! phase are acceptances here.
//!
//! Echoes go only to the primary, so no member would see two proposals for one slot. But PREPARE contains the
//! primary's proposal, and reaches members that echoed another one. Promises contain the proposals that their
//! senders echoed. Some lies leave no evidence, because only the liar and its accomplices can show them: a
//! proposal that no honest member received, silence, a late answer, or a promise that omits an echo.

use super::messages::{CarriedOver, Phase};
use crate::committee::{Committee, Evidence};
use crate::views::evidence as shared;
pub use crate::views::evidence::{
    is_double, is_forgotten, of_forgotten, of_new_views, of_view_changes, of_votes,
};

/// The lie that the evidence proves, for anyone who knows the committee; `None` if it proves none.
pub fn proves(evidence: &Evidence, committee: &Committee) -> Option<String> {
    shared::proves::<Phase, CarriedOver>(evidence, committee)
}
