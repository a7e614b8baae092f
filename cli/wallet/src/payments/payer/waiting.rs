//! Decides when a payment that makes no progress is given up, and keeps the user informed meanwhile.
//!
//! A timeout that the user has chosen, and any timeout under a committee, ends the wait. Under proof of work, the
//! default timeout only starts a diagnosis. An obstacle such as a low fee then ends the wait, but a mere lack of
//! blocks does so only after the much longer [`BlockPace::timeout`].

use std::fmt::Display;
use std::time::{Duration, Instant};

use synod_api::codes;
use synod_api::diagnosis::duration;
use synod_client::observer::{Observer, Progress};
use synod_types::Height;

use super::Payer;
use super::pace::BlockPace;
use crate::payments::diagnosis::DelayDiagnosis;
use crate::payments::engine::Wait;
use crate::payments::record::{Inclusion, Status};
use crate::text::progress_bar;

/// A miner may have begun one block before the payment arrived. This many blocks without progress are no chance.
const PASSED_OVER_BLOCKS: u64 = 2;
/// An obstacle ends the wait if it is still there after this time. A node that is just executing a peer's block looks
/// like one that has not caught up.
const OBSTACLE_RECHECK: Duration = Duration::from_millis(900);
/// If the user sees no progress line, a wait that is expected to take this many seconds is reported in notes.
const NOTED_WAIT_SECONDS: u64 = 20;
/// A fetch of this many transactions is reported in such notes, too.
const NOTED_FETCH_COUNT: u64 = 1_000;
/// The minimum interval between those notes.
const NOTE_INTERVAL: Duration = Duration::from_mins(1);
/// A gap is explained again when it is this many times longer than the last explained gap.
const EXPLAINED_GAP_FACTOR: u32 = 4;
/// The timeout for the status request of a diagnosis.
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for that request after a failed poll, when the node probably hangs.
const STATUS_TIMEOUT_AFTER_FAILURE: Duration = Duration::from_secs(2);

/// The highest values that the engine's progress counters have reached. The last counter is the chain's height.
#[derive(Default)]
pub(super) struct ProgressRecord {
    best: [u64; 3],
    /// The index of the node whose response last counted as progress.
    node: usize,
}

impl ProgressRecord {
    /// Returns true if the `counters`, which rest on the response of `node`, show progress.
    pub(super) fn update(&mut self, counters: [u64; 3], node: usize, is_mined: bool) -> bool {
        let [.., height] = counters;
        let [.., best_height] = self.best;
        // A shorter branch with more work has won, so its blocks count although the old one was longer. A lower
        // height from another node only shows that this node lags.
        if is_mined && node == self.node && (1..best_height).contains(&height) {
            self.best = counters;
            return true;
        }
        let has_progressed = counters.iter().zip(self.best).any(|(now, best)| *now > best);
        if has_progressed {
            self.best = std::array::from_fn(|index| counters[index].max(self.best[index]));
            self.node = node;
        }
        has_progressed
    }
}

/// A period in which the payments have made no progress.
pub(super) struct StallPeriod {
    pub(super) since: Instant,
    /// The chain's height at the first poll of this period.
    height: Option<Height>,
    /// The length of the period at which it is examined next.
    timeout: Duration,
    /// True if the last diagnosis found an obstacle.
    has_obstacle: bool,
}

impl StallPeriod {
    pub(super) fn begin(timeout: Duration) -> Self {
        Self { since: Instant::now(), height: None, timeout, has_obstacle: false }
    }
}

/// The progress report of one wait.
pub(super) struct WaitReport<'a> {
    output: &'a dyn Observer,
    line: Option<Box<dyn Progress>>,
    noted_at: Option<Instant>,
    /// The length of the last gap that was explained.
    explained_gap: Duration,
}

impl<'a> WaitReport<'a> {
    pub(super) fn new(output: &'a dyn Observer) -> Self {
        Self { output, line: None, noted_at: None, explained_gap: Duration::ZERO }
    }

    /// Shows the state of the wait, which is expected to take another `expected_seconds`.
    pub(super) fn show(&mut self, message: &str, expected_seconds: Option<u64>, has_progressed: bool) {
        let line = self.line.get_or_insert_with(|| self.output.progress(message));
        line.say(message);
        let is_long = expected_seconds.is_some_and(|seconds| seconds >= NOTED_WAIT_SECONDS);
        let is_due = self.noted_at.is_none_or(|at| has_progressed && at.elapsed() >= NOTE_INTERVAL);
        if is_long && is_due && !line.is_visible() {
            self.noted_at = Some(Instant::now());
            self.output.note(&message);
        }
    }

    /// Shows how many of the account's transactions have been fetched from the nodes.
    pub(super) fn show_fetch(&mut self, done: u64, total: u64) {
        let message =
            format!("fetching what was sent from elsewhere {}", progress_bar(done, total, "transaction"));
        let line = self.line.get_or_insert_with(|| self.output.progress(&message));
        line.say(&message);
        let is_due = self.noted_at.is_none_or(|at| at.elapsed() >= NOTE_INTERVAL);
        if total >= NOTED_FETCH_COUNT && is_due && !line.is_visible() {
            self.noted_at = Some(Instant::now());
            self.output.note(&message);
        }
    }

    fn note(&mut self, note: &dyn Display) {
        // The progress line would overwrite the note. The next poll starts a new one.
        self.line = None;
        self.output.note(note);
    }

    /// Explains the first long gap between blocks, and each later one that is much longer.
    fn explain_gap(&mut self, waited: Duration, pace: BlockPace) {
        if waited < self.explained_gap * EXPLAINED_GAP_FACTOR {
            return;
        }
        self.explained_gap = waited;
        self.note(&format_args!(
            "no progress for {}, because a block is missing; blocks come at random, lately about every {}. Waiting \
             for up to {}; `synod doctor` shows whether there is enough hash power",
            duration(waited.as_secs()),
            duration(pace.gap_seconds.into()),
            duration(pace.timeout().as_secs()),
        ));
    }
}

impl Payer<'_> {
    /// Sets the time without progress after which a wait ends. With `None`, that time is 60 s, but a wait for a
    /// mined block follows the network's pace.
    pub fn set_timeout(&mut self, timeout: Option<Duration>) {
        self.timeout = timeout.unwrap_or(super::DEFAULT_TIMEOUT);
        self.follows_pace = timeout.is_none() && !self.session.network_has_committee();
    }

    /// Returns the other transaction that has used the nonce of a single payment, in a block that is not settled.
    pub(super) fn displacing_inclusion(&self) -> Option<Inclusion> {
        let key = self.engine.payment(0)?;
        if self.is_list() {
            return None;
        }
        let inclusion = self.journal().slot_of(key).inclusion?;
        if self.journal().status(key) == Status::Pending { Some(inclusion) } else { None }
    }

    /// Returns true if the wait must end. `waited` is the length of the stall at the last poll, and
    /// `waits_for_depth` is true if each new block counts as progress.
    pub(super) fn should_stop_waiting(
        &mut self,
        stall: &mut StallPeriod,
        waited: Duration,
        waits_for_depth: bool,
        report: &mut WaitReport<'_>,
    ) -> bool {
        let height = self.latest.height.max(self.session.status.head.height);
        let new_blocks = height.0.saturating_sub(stall.height.get_or_insert(height).0);
        self.expired_timeout = stall.timeout;
        if waited < stall.timeout {
            return false;
        }
        if !self.follows_pace || new_blocks >= PASSED_OVER_BLOCKS {
            return true;
        }
        let pace = self.refresh_pace();
        if pace.is_some_and(|pace| waited >= pace.timeout()) {
            return true;
        }
        let had_obstacle = stall.has_obstacle;
        stall.has_obstacle = pace.is_none() || !self.lacks_only_blocks(waits_for_depth);
        if stall.has_obstacle {
            stall.timeout = waited + OBSTACLE_RECHECK;
            return had_obstacle;
        }
        let Some(pace) = pace else { return true };
        stall.timeout = (waited + self.timeout).min(pace.timeout());
        report.explain_gap(waited, pace);
        false
    }

    /// Returns the number of confirmations at which the wait ends.
    pub(super) fn target_depth(&self) -> u64 {
        match self.pace {
            Some(pace) if self.engine.settings.wait == Wait::Final => pace.settled_depth,
            _ => self.wanted_depth,
        }
    }

    /// Returns the expected time until the first unfinished payment has its confirmations, under proof of work.
    pub(super) fn expected_seconds(&self) -> Option<u64> {
        if self.engine.settings.wait == Wait::Submitted {
            return None;
        }
        let key = self.engine.payment(self.engine.first_unfinished(self.journal())?)?;
        let depth =
            self.journal().slot_of(key).inclusion.map_or(0, |inclusion| self.confirmations(inclusion));
        let blocks = self.target_depth().checked_sub(depth).filter(|blocks| *blocks > 0)?;
        Some(self.pace?.seconds_for(blocks))
    }

    /// Returns the timeout for the status request of a diagnosis. It is short only after a failed poll, so that a slow
    /// node is not reported as unreachable.
    pub(super) fn status_timeout(&self) -> Duration {
        if self.latest.has_poll_failed { STATUS_TIMEOUT_AFTER_FAILURE } else { STATUS_TIMEOUT }
    }

    fn refresh_pace(&mut self) -> Option<BlockPace> {
        let status = self.peers[self.latest.best_node].node.status_within(self.status_timeout()).ok()?;
        let of_genesis = || Some(BlockPace::of_genesis(self.session.genesis().as_deref().ok()?));
        self.pace = BlockPace::of_status(&status).or_else(of_genesis);
        self.pace
    }

    /// Returns true if nothing but the next block is missing.
    fn lacks_only_blocks(&self, waits_for_depth: bool) -> bool {
        let is_rejected = !waits_for_depth && self.latest.refusals.iter().any(Option::is_some);
        if self.latest.problem.is_some() || is_rejected {
            return false;
        }
        let node = &self.peers[self.latest.best_node].node;
        let is_network_sound =
            || DelayDiagnosis::query_network_problem(node, self.status_timeout()).is_none();
        let request = self.engine.first_unfinished(self.journal());
        // A request without a payment waits until the account's earlier transactions are in blocks.
        let Some(key) = request.and_then(|request| self.engine.payment(request)) else {
            return is_network_sound();
        };
        match self.diagnose(key, self.journal().status(key).inclusion().is_some()).code.as_str() {
            codes::NO_BLOCK | codes::PASSED_OVER => true,
            // A list waits until the other transaction is settled, and then pays the row with a new nonce.
            codes::DISPLACED => waits_for_depth && is_network_sound(),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_blocks_of_a_shorter_branch_are_progress_but_those_of_a_lagging_node_are_not() {
        let mut record = ProgressRecord::default();
        let mut has_progressed = |height, node| record.update([0, 0, height], node, true);
        assert!(has_progressed(66, 0));
        assert!(!has_progressed(60, 1) && !has_progressed(66, 0) && !has_progressed(0, 0));
        assert!(has_progressed(6, 0) && has_progressed(7, 0));
        assert!(!has_progressed(7, 0));
    }
}
