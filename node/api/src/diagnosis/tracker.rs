//! Decides which of a node's warnings a terminal shows, and when a running command reports their beginning and end.
//!
//! The warnings are the concerns of the node's status, which the explorer shows as well. `synod node`, `join` and
//! `mine` each feed a [`WarningTracker`], and `synod doctor` prints [`terminal_warnings`].

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use synod_types::genesis::Ordering;

use crate::codes;
use crate::types::{Concern, StatusView};

/// How long a warning must last before it is reported. A node that has just started has no peer yet, for example.
const MINED_ONSET: Duration = Duration::from_secs(3);
/// A committee also needs time to connect its members, and to change its leader.
const COMMITTEE_ONSET: Duration = Duration::from_secs(10);
/// How long a warning must be absent before its end is reported. It exceeds the interval at which a node reads its
/// peers' clocks, because the warning about a clock is absent between a jump and the next reading.
const QUIET_TIME: Duration = Duration::from_secs(12);
/// The maximum number of warnings that are tracked. An honest node never has this many.
const WARNING_LIMIT: usize = 64;
/// The warnings that rest on what peers say. Without a peer, their absence proves nothing.
const OF_PEERS: [&str; 4] = [codes::CLOCK, codes::CLOCK_DISPUTED, codes::PEER_AHEAD, codes::PRIVATE_BRANCH];

/// A change that a running command reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WarningChange {
    /// A warning has begun, or its advice has changed.
    Began(Concern),
    /// A reported warning has ended.
    Ended {
        /// The warning's code.
        code: String,
        /// A sentence that says so.
        sentence: String,
    },
}

/// Compares a node's successive statuses, so that each warning is reported when it begins and when it ends.
#[derive(Debug, Default)]
pub struct WarningTracker {
    is_immediate: bool,
    warnings: BTreeMap<String, Tracked>,
}

#[derive(Debug)]
struct Tracked {
    first_seen: Instant,
    last_seen: Instant,
    report: Option<Report>,
}

#[derive(Debug)]
struct Report {
    at: Instant,
    /// The hint without its digits, so that a changing number is no new advice.
    advice: String,
}

/// Returns the warnings that a terminal shows for this status.
///
/// During the first download, `low_work` describes the chain's past, and `peer_ahead` only repeats that the node is
/// downloading. Both are held back, but `peer_ahead` only if the node has mined nothing that it could lose.
pub fn terminal_warnings(status: &StatusView) -> Vec<Concern> {
    let mut warnings = status.concerns.clone();
    if !warnings.iter().any(|warning| warning.code == codes::ISOLATED) {
        warnings.extend(status.isolation());
    }
    if status.facts.contains_key(StatusView::FIRST_DOWNLOAD) {
        let has_mined = status.has_external_miner()
            || status.mining.as_ref().is_some_and(|mining| mining.blocks_found > 0);
        warnings.retain(|warning| match warning.code.as_str() {
            codes::LOW_WORK => false,
            codes::PEER_AHEAD => has_mined,
            _ => true,
        });
    }
    warnings
}

impl WarningTracker {
    /// Creates a tracker that reports a warning as soon as it sees it. That suits a command that may end soon, and
    /// whose node has been running for a while.
    pub fn immediate() -> Self {
        Self { is_immediate: true, ..Self::default() }
    }

    /// Returns what has changed since the earlier statuses.
    pub fn update(&mut self, status: &StatusView, now: Instant) -> Vec<WarningChange> {
        let mut current = terminal_warnings(status);
        current.truncate(WARNING_LIMIT);
        let mut changes = self.remove_ended(status, &current, now);
        let onset = if self.is_immediate {
            Duration::ZERO
        } else if status.ordering == Ordering::Pow.name() {
            MINED_ONSET
        } else {
            COMMITTEE_ONSET
        };
        for (index, warning) in current.iter().enumerate() {
            let is_repeated = current[..index].iter().any(|earlier| earlier.code == warning.code);
            let is_full = self.warnings.len() >= WARNING_LIMIT && !self.warnings.contains_key(&warning.code);
            if is_repeated || is_full {
                continue;
            }
            let new = Tracked { first_seen: now, last_seen: now, report: None };
            let tracked = self.warnings.entry(warning.code.clone()).or_insert(new);
            tracked.last_seen = now;
            let advice = warning.hint.replace(|letter: char| letter.is_ascii_digit(), "");
            let is_due = match &tracked.report {
                None => now.duration_since(tracked.first_seen) >= onset,
                Some(report) => report.advice != advice && now.duration_since(report.at) >= QUIET_TIME,
            };
            if is_due {
                tracked.report = Some(Report { at: now, advice });
                changes.push(WarningChange::Began(warning.clone()));
            }
        }
        changes
    }

    fn remove_ended(&mut self, status: &StatusView, current: &[Concern], now: Instant) -> Vec<WarningChange> {
        let mut changes = Vec::new();
        self.warnings.retain(|code, tracked| {
            if current.iter().any(|warning| warning.code == *code) {
                return true;
            }
            if tracked.report.is_none() {
                return false;
            }
            if !absence_proves_recovery(status, code) {
                tracked.last_seen = now;
                return true;
            }
            if code != codes::ISOLATED && now.duration_since(tracked.last_seen) < QUIET_TIME {
                return true;
            }
            changes
                .push(WarningChange::Ended { code: code.clone(), sentence: recovery_message(status, code) });
            false
        });
        changes
    }
}

/// Returns true if the absence of the warning `code` from this status shows that its cause is gone.
fn absence_proves_recovery(status: &StatusView, code: &str) -> bool {
    if !status.serves_chain() {
        return false;
    }
    if code == codes::ISOLATED {
        return true;
    }
    // A node that is catching up skips part of its diagnosis.
    let is_catching_up = status.syncing.is_some() || status.facts.contains_key(StatusView::FIRST_DOWNLOAD);
    let lacks_peers = status.peers == 0 && OF_PEERS.contains(&code);
    !is_catching_up && !lacks_peers
}

fn recovery_message(status: &StatusView, code: &str) -> String {
    let subject = match code {
        codes::ISOLATED => {
            let noun = if status.peers == 1 { "peer" } else { "peers" };
            return format!("the node is no longer isolated, and has {} {noun}", status.peers);
        }
        codes::CLOCK => "this node's clock",
        codes::CLOCK_DISPUTED => "the nodes' clocks",
        codes::CHAIN_TIME => "the chain's time",
        codes::PRIVATE_BRANCH => "blocks that no peer has",
        codes::PEER_AHEAD => "a peer's heavier chain",
        codes::LOW_WORK => "the low difficulty",
        codes::MINER_STARVED => "the miner's priority",
        _ => return format!("the warning `{code}` has ended"),
    };
    format!("the warning about {subject} (`{code}`) has ended")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::network::tests::node;

    /// A running command that reads one status a second.
    struct Terminal {
        tracker: WarningTracker,
        now: Instant,
    }

    impl Terminal {
        fn new() -> Self {
            Self { tracker: WarningTracker::default(), now: Instant::now() }
        }

        /// Returns the changes of some seconds, as `+CODE` and `-CODE`.
        fn watch(&mut self, seconds: u32, status: &StatusView) -> Vec<String> {
            let mut printed = Vec::new();
            for _ in 0..seconds {
                self.now += Duration::from_secs(1);
                printed.extend(self.tracker.update(status, self.now).into_iter().map(
                    |change| match change {
                        WarningChange::Began(warning) => format!("+{}", warning.code),
                        WarningChange::Ended { code, .. } => format!("-{code}"),
                    },
                ));
            }
            printed
        }
    }

    fn pow_status(warnings: &[&str]) -> StatusView {
        let concerns =
            warnings.iter().map(|code| Concern::new(code, false, String::new(), "wait 5 s")).collect();
        StatusView { ordering: "pow".to_owned(), concerns, ..node(0) }
    }

    #[test]
    fn a_lasting_warning_of_any_kind_is_reported_once_and_so_is_its_end() {
        let mut terminal = Terminal::new();
        assert!(terminal.watch(2, &pow_status(&["clock"])).is_empty());
        assert!(terminal.watch(20, &pow_status(&[])).is_empty());
        assert_eq!(terminal.watch(20, &pow_status(&["clock", "disk_low"])), ["+clock", "+disk_low"]);
        assert!(terminal.watch(10, &pow_status(&["disk_low"])).is_empty());
        assert!(terminal.watch(20, &pow_status(&["clock", "disk_low"])).is_empty());
        assert_eq!(terminal.watch(20, &pow_status(&[])), ["-clock", "-disk_low"]);
        assert_eq!(terminal.watch(20, &pow_status(&["clock"])), ["+clock"]);
    }

    #[test]
    fn a_warning_is_repeated_when_its_hint_changes_but_not_when_only_a_number_does() {
        let mut terminal = Terminal::new();
        let mut status = pow_status(&["chain_time"]);
        assert_eq!(terminal.watch(20, &status), ["+chain_time"]);
        status.concerns[0].hint = "wait 40 s".to_owned();
        assert!(terminal.watch(20, &status).is_empty());
        status.concerns[0].hint = "set the clock".to_owned();
        assert_eq!(terminal.watch(20, &status), ["+chain_time"]);
    }

    #[test]
    fn a_clock_warning_is_not_cleared_while_the_node_has_no_peers() {
        let mut terminal = Terminal::new();
        assert_eq!(terminal.watch(20, &pow_status(&["clock"])), ["+clock"]);
        assert_eq!(terminal.watch(60, &StatusView { peers: 0, ..pow_status(&[]) }), ["+isolated"]);
        assert_eq!(terminal.watch(20, &pow_status(&[])), ["-isolated", "-clock"]);
    }

    #[test]
    fn the_low_work_warning_is_suppressed_only_during_the_initial_download() {
        let mut terminal = Terminal::new();
        let later = pow_status(&["low_work", "peer_ahead", "clock"]);
        let facts = [(StatusView::FIRST_DOWNLOAD.to_owned(), "true".to_owned())].into();
        assert_eq!(terminal.watch(60, &StatusView { facts, ..later.clone() }), ["+clock"]);
        assert_eq!(terminal.watch(20, &later), ["+low_work", "+peer_ahead"]);
    }

    #[test]
    fn the_number_of_tracked_warnings_is_bounded() {
        let mut tracker = WarningTracker::immediate();
        let now = Instant::now();
        for number in 0..1_000 {
            tracker.update(&pow_status(&[&number.to_string()]), now);
        }
        assert_eq!(tracker.warnings.len(), WARNING_LIMIT);
    }
}
