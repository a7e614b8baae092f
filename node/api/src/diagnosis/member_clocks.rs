//! Diagnoses wrong clocks in a committee. Members report their own clocks, so the results are only warnings.

use super::{SET_CLOCK, duration};
use crate::codes;
use crate::types::{CommitteeView, Concern};

/// The smallest difference between two members' clocks that is reported.
const LIMIT_SECONDS: i64 = 60;

const CONSEQUENCE: &str = "a leader with a wrong clock gives its blocks wrong timestamps";

/// Returns a warning about this node's clock if most known clocks differ from it in the same direction. Otherwise
/// returns a warning for each member whose clock differs from this node's.
pub(super) fn diagnose_member_clocks(view: &CommitteeView) -> Vec<Concern> {
    let mut offsets: Vec<i64> = view.members.iter().filter_map(|member| member.clock_ahead_seconds).collect();
    // This node's own clock counts too.
    offsets.push(0);
    offsets.sort_unstable();
    // With an even number of clocks, there are two medians, and a majority lies beyond the nearer one.
    let lower_median = offsets[(offsets.len() - 1) / 2];
    let upper_median = offsets[offsets.len() / 2];
    let majority = 0.clamp(lower_median, upper_median);
    if exceeds_offset_limit(majority) {
        let offset = describe_offset(majority.saturating_neg());
        let sentence = format!("this node's clock is {offset} those of most members; {CONSEQUENCE}");
        return vec![Concern::new(codes::CLOCK, false, sentence, SET_CLOCK)];
    }
    let mut concerns = Vec::new();
    for member in &view.members {
        let Some(seconds) = member.clock_ahead_seconds.filter(|seconds| exceeds_offset_limit(*seconds))
        else {
            continue;
        };
        let sentence = format!(
            "the clock of {} is {} this node's; {CONSEQUENCE}",
            member.name,
            describe_offset(seconds)
        );
        let hint =
            format!("compare both clocks with a reliable one. On the machine that is wrong, {SET_CLOCK}");
        concerns.push(Concern::new(codes::CLOCK, false, sentence, hint));
    }
    concerns
}

fn exceeds_offset_limit(ahead_seconds: i64) -> bool {
    ahead_seconds.saturating_abs() >= LIMIT_SECONDS
}

fn describe_offset(ahead_seconds: i64) -> String {
    let side = if ahead_seconds > 0 { "ahead of" } else { "behind" };
    format!("{} {side}", duration(ahead_seconds.unsigned_abs()))
}
