//! Contains the drills for the settled heights of a miner that may be on its own branch (POW-20).

use synod_types::Height;

use crate::pow::settlement::{ReportedHeights, SettledHeights};

/// A miner loses its peers, mines on, and reconnects.
pub fn blocks_mined_in_isolation_settle_only_after_it() -> bool {
    let mut reported = ReportedHeights::new(heights(3), None);
    reported.hold();
    reported.commit(heights(9));
    reported.hold();
    let isolated = reported.get();
    reported.release();
    [isolated, reported.get()] == [heights(3), heights(9)]
}

/// A reorganisation replaces settled blocks, and the miner has not caught up with a peer yet.
pub fn a_reorganisation_lowers_the_held_heights() -> bool {
    let mut reported = ReportedHeights::new(heights(9), Some(heights(5)));
    reported.rewind(heights(2));
    reported.commit(heights(9));
    reported.get() == heights(2)
}

fn heights(settled: u64) -> SettledHeights {
    SettledHeights {
        safe: Height(settled + 2),
        settled: Height(settled),
        settled_by_work: Height(settled - 1),
    }
}
