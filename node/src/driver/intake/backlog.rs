//! Applies backpressure to this node's clients, limiting their submissions to the committee's throughput.
//!
//! Every member verifies each transaction that enters a mempool. If clients could submit at any rate,
//! verification would take CPU time away from consensus, and throughput would fall as the load rose.
//!
//! The *backlog* consists of the clients' executable transactions that are waiting in the mempool. Its limit
//! is the number of them that blocks included during the last [`HORIZON`]. Further submissions are held
//! before their signatures are verified, and are rejected after [`HOLD`]. Senders with no recent submissions
//! (*quiet* senders) go first and have reserved capacity, so that a flood cannot lock out a single payment.
//!
//! If blocks include nothing for [`STALL`], the cause is not load: members are missing, or the leader is
//! censoring. Only the mempool's own limits apply then.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use foldhash::HashSet;
use synod_types::{Address, TransactionId};

/// The window over which throughput is measured to size the backlog, which is also roughly how long a
/// transaction waits in a full backlog.
const HORIZON: Duration = Duration::from_millis(600);
/// The lower bound on the backlog's capacity, in transactions.
const SHORTEST: usize = 384;
/// The number of backlog entries reserved for senders with no recent submissions, even when the backlog is
/// full.
const RESERVE: usize = 64;
/// The time without any inclusion in a block after which the backlog's limit is lifted.
const STALL: Duration = Duration::from_millis(1_500);
/// How long a submission is held before it is rejected. This exceeds [`STALL`], so that a stalled committee
/// causes no rejections.
const HOLD: Duration = Duration::from_secs(2);
/// The maximum number of held submissions in each of the two queues (quiet and busy senders).
const HELD: usize = 8_192;
/// The age at which a pending transaction is assumed to be blocked by something other than load, and stops
/// counting towards the backlog.
const STUCK: Duration = Duration::from_secs(5);
/// The length of a sender-tracking period. A sender regains priority after one to two periods without
/// submissions.
const PERIOD: Duration = Duration::from_secs(10);
/// The maximum number of senders tracked in one period. Reaching it ends the period early.
const SENDERS: usize = 65_536;
/// The maximum number of submissions that share one disk sync.
const GROUP: usize = 1_024;
/// The longest time spent collecting submissions into one batch.
const LINGER: Duration = Duration::from_millis(25);

/// The priority class of a submission, based on its sender's recent activity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Client {
    /// The sender has not added a transaction to the backlog recently.
    Quiet,
    /// The sender has recently added a transaction to the backlog.
    Busy,
}

/// Tracks the clients' transactions that are waiting for a block, and holds further submissions of type `T`
/// until there is capacity. All queues are ordered oldest first.
pub(super) struct Backlog<T> {
    quiet: VecDeque<(Instant, T)>,
    busy: VecDeque<(Instant, T)>,
    entered: VecDeque<(Instant, Client, TransactionId)>,
    /// The number of backlog transactions that each recent block included, covering [`HORIZON`] up to the
    /// latest inclusion.
    taken: VecDeque<(Instant, usize)>,
    /// The last time at which a block included a backlog transaction, or the backlog became non-empty.
    progress: Instant,
    linger: Duration,
    /// The senders that submitted transactions in the current and the previous tracking period.
    senders: [HashSet<Address>; 2],
    period: Instant,
}

impl<T> Backlog<T> {
    pub(super) fn new(now: Instant) -> Self {
        let (quiet, busy, entered, taken, linger, senders) = Default::default();
        Self { quiet, busy, entered, taken, progress: now, linger, senders, period: now }
    }

    /// Returns true if no tracked transaction is waiting for a block.
    pub(super) fn is_empty(&self) -> bool {
        self.entered.is_empty()
    }

    /// Queues a submission that claims to be from `sender`.
    ///
    /// # Errors
    /// Returns the submission if its queue is full.
    pub(super) fn hold(&mut self, sender: Address, submission: T, now: Instant) -> Result<(), T> {
        let is_busy = self.senders.iter().any(|senders| senders.contains(&sender));
        let held = if is_busy { &mut self.busy } else { &mut self.quiet };
        if held.len() >= HELD {
            return Err(submission);
        }
        held.push_back((now, submission));
        Ok(())
    }

    /// Removes and returns the next batch of held submissions for which the backlog has capacity.
    pub(super) fn release(&mut self, now: Instant) -> Vec<(Client, T)> {
        self.entered.drain(..self.entered.partition_point(|(at, ..)| *at + STUCK <= now));
        if self.period + PERIOD <= now || self.senders[0].len() >= SENDERS {
            self.senders = [HashSet::default(), std::mem::take(&mut self.senders[0])];
            self.period = now;
        }
        let (quiet, busy) = self.next_group(now);
        let quiet = self.quiet.drain(..quiet).map(|(_, one)| (Client::Quiet, one));
        quiet.chain(self.busy.drain(..busy).map(|(_, one)| (Client::Busy, one))).collect()
    }

    /// Returns true if more held submissions can be released now.
    pub(super) fn has_more(&self, now: Instant) -> bool {
        self.next_group(now) != (0, 0)
    }

    /// Returns how many submissions the next batch takes from the queues of quiet (recently inactive) and
    /// busy senders.
    fn next_group(&self, now: Instant) -> (usize, usize) {
        let limit = self.taken.iter().map(|(_, count)| count).sum::<usize>().max(SHORTEST);
        let is_stalled = !self.is_empty() && self.progress + STALL <= now;
        let room = if is_stalled { GROUP } else { limit.saturating_sub(self.entered.len()).min(GROUP) };
        // Quiet senders leave half of the capacity to busy senders, which a flood of new accounts would
        // otherwise starve.
        let mut quiet = self.quiet.len().min(room - self.busy.len().min(room / 2));
        let busy = self.busy.len().min(room - quiet);
        if quiet < self.quiet.len() {
            let used = self.entered.iter().filter(|(_, client, _)| *client == Client::Quiet).take(RESERVE);
            quiet = quiet.max(RESERVE - used.count()).min(self.quiet.len());
        }
        (quiet, busy)
    }

    /// Removes and returns the submissions that have timed out while waiting for capacity.
    pub(super) fn overdue(&mut self, now: Instant) -> Vec<T> {
        if self.is_empty() || self.progress + STALL <= now {
            return Vec::new();
        }
        let overdue = [&mut self.quiet, &mut self.busy]
            .map(|held| held.drain(..held.partition_point(|(at, _)| *at + HOLD <= now)));
        overdue.into_iter().flatten().map(|(_, one)| one).collect()
    }

    /// Adds a verified transaction to the backlog and marks its sender as busy. Forged submissions never get
    /// this far, so they cannot lower a sender's priority.
    pub(super) fn entered(&mut self, client: Client, sender: Address, id: TransactionId, now: Instant) {
        if self.is_empty() {
            self.progress = now;
        }
        self.entered.push_back((now, client, id));
        self.senders[0].insert(sender);
    }

    /// Removes the transactions that left the mempool with a new tip, and updates the throughput estimate.
    pub(super) fn moved(&mut self, waits: impl Fn(TransactionId) -> bool, now: Instant) {
        let Some((oldest, ..)) = self.entered.iter().find(|(.., id)| !waits(*id)).copied() else { return };
        let before = self.entered.len();
        self.entered.retain(|(.., id)| waits(*id));
        let count = before - self.entered.len();
        self.taken.drain(..self.taken.partition_point(|(at, _)| *at + HORIZON <= now));
        self.taken.push_back((now, count));
        self.progress = now;
        self.linger = ((now - oldest) / 4).min(Duration::from_millis(count as u64 / 2)).min(LINGER);
    }

    /// Returns how long to collect submissions for the next batch. Batching halves the cost of signature
    /// verification at every member. The delay is a small fraction of the current inclusion latency, and is
    /// zero while transactions arrive one at a time.
    pub(super) fn linger(&self, now: Instant) -> Duration {
        if self.progress + HORIZON <= now { Duration::ZERO } else { self.linger }
    }
}

#[cfg(test)]
#[path = "backlog_tests.rs"]
mod tests;
