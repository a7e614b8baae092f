//! Validates the name given to `--mutant`. An unknown name would enable no bug, and the clean run would suggest
//! that the rule is not needed.

use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_sim::HAS_MUTANTS;

use super::no_mutants_failure;
use crate::output::escape_and_truncate;

/// The names in all `mutant!` calls, one per line. A test in `cli/tests/it/sim/mutants.rs` generates the file.
const NAMES: &str = if HAS_MUTANTS { include_str!("mutant_names.txt") } else { "" };

pub(super) fn check(name: Option<&str>) -> Outcome<()> {
    let Some(name) = name else { return Ok(()) };
    if !HAS_MUTANTS {
        return Err(no_mutants_failure());
    }
    if NAMES.lines().any(|known| known == name) {
        return Ok(());
    }
    let common_prefix = |known: &str| known.bytes().zip(name.bytes()).take_while(|(a, b)| a == b).count();
    let mut similar: Vec<&str> = NAMES.lines().collect();
    similar.sort_by_key(|known| std::cmp::Reverse(common_prefix(known)));
    similar.truncate(3);
    Err(Failure::usage(codes::UNKNOWN_MUTANT, format!("there is no mutant {}", escape_and_truncate(name)))
        .hint(format!("the closest names are {}", similar.join(", "))))
}
