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
//! censoring. Only the mempool's own limits apply then. Time in which this node executes decided blocks does not
//! count, up to [`LONGEST_EXCUSE`]. Slow execution is a sign of load, and admitting everything would slow it further.
//! Quiet senders never wait for longer than [`STALL`], because heavy blocks may also be a censor's.
//!
//! Only this node's clients are delayed. Transactions from peers are limited by the gossip rate and the
//! mempool's capacity instead. Transactions with a high gas limit wait in a queue of their own, so that they
//! do not delay ordinary payments.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use foldhash::HashSet;
use synod_types::{Address, TransactionId};

/// The period over which throughput is measured for backpressure. The node lets as many of its clients'
/// transactions wait in the mempool as blocks included during this period. At that limit, a transaction
/// therefore waits about this long.
const HORIZON: Duration = Duration::from_millis(600);
/// The number of clients' transactions that may always wait in the mempool before backpressure applies,
/// however low the measured throughput is.
const MIN_BACKLOG: usize = 384;
/// Up to this many transactions from senders with no recent submissions may wait in the mempool despite
/// backpressure, so that a flood cannot lock out occasional users.
const RESERVE: usize = 64;
/// If no block includes any of the clients' waiting transactions for this long, backpressure is switched off.
/// The cause is then a stalled or censoring committee rather than overload.
const STALL: Duration = Duration::from_millis(1_500);
/// The most execution time that is added to [`STALL`]. A leader that censors with heavy blocks, or a hung ledger,
/// keeps backpressure on for no longer than the sum, which is shorter than [`STUCK`].
const LONGEST_EXCUSE: Duration = Duration::from_secs(3);
/// How long backpressure may delay a client's submission before it is rejected. If the chain stalls,
/// backpressure is switched off after the shorter time [`STALL`], so a stall causes rejections only for busy
/// senders, while slow execution excuses it.
const HOLD: Duration = Duration::from_secs(2);
/// The maximum number of submissions that backpressure delays in each of two queues. One queue is for senders
/// that have submitted recently, and the other is for all other senders.
const HELD_LIMIT: usize = 8_192;
/// A transaction that has been pending for this long no longer counts towards the backpressure limit. It is
/// assumed to be blocked by something other than load.
const STUCK: Duration = Duration::from_secs(5);
/// Under overload, senders that have submitted recently get lower priority. They are remembered for the
/// current and the previous period of this length, so a sender regains priority after one to two idle
/// periods.
const PERIOD: Duration = Duration::from_secs(10);
/// The maximum number of senders remembered as recently active in one `PERIOD`. When the limit is reached,
/// the next period starts early.
const SENDERS: usize = 65_536;
/// The maximum number of submissions that are released together.
const GROUP: usize = 1_024;
/// The longest time spent collecting submissions into one batch.
const LINGER: Duration = Duration::from_millis(25);
/// Submissions are collected for this multiple of the time that the node needs to admit a batch.
const LINGER_PER_ADMISSION: u32 = 4;

/// The priority class of a submission, based on its sender's recent activity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SenderActivity {
    /// The sender has not submitted an executable transaction recently, so it has priority under overload.
    Quiet,
    /// The sender has recently submitted an executable transaction, so it has lower priority under overload.
    Busy,
}

/// Applies backpressure to clients. Tracks their transactions that are waiting in the mempool (the backlog),
/// and delays further submissions, of type `T`, while there are too many. All queues are ordered oldest
/// first.
pub(super) struct Backlog<T> {
    quiet: VecDeque<(Instant, T)>,
    busy: VecDeque<(Instant, T)>,
    /// The priority of each submission that is being verified. These submissions are about to enter the
    /// mempool, so they already count towards the limit.
    verifying: VecDeque<SenderActivity>,
    entered: VecDeque<(Instant, SenderActivity, TransactionId)>,
    /// The throughput samples: for each recent block, when it arrived and how many transactions of this
    /// node's clients it included. The samples span at most [`HORIZON`].
    inclusions: VecDeque<(Instant, usize)>,
    /// The last time that a block included a transaction of this node's clients, or that such a transaction
    /// arrived while none was waiting. Used to detect a stalled chain.
    progress: Instant,
    /// The total time that the node has spent on executing decided blocks.
    execution_time: Duration,
    /// The value of `execution_time` at the time `progress`.
    execution_time_at_progress: Duration,
    /// The moving average of the time that verifying, inserting and syncing a batch takes.
    admission_time: Duration,
    /// The upper bound of [`Self::batching_delay`], which is low if the last block was small or came quickly.
    longest_linger: Duration,
    /// The senders that submitted transactions in the current and the previous tracking period.
    senders: [HashSet<Address>; 2],
    period: Instant,
}

impl<T> Backlog<T> {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            quiet: VecDeque::new(),
            busy: VecDeque::new(),
            verifying: VecDeque::new(),
            entered: VecDeque::new(),
            inclusions: VecDeque::new(),
            progress: now,
            execution_time: Duration::ZERO,
            execution_time_at_progress: Duration::ZERO,
            admission_time: Duration::ZERO,
            longest_linger: Duration::ZERO,
            senders: Default::default(),
            period: now,
        }
    }

    /// Returns true if no tracked transaction is waiting for a block.
    pub(super) fn is_empty(&self) -> bool {
        self.entered.is_empty()
    }

    /// Queues a client's submission until backpressure allows it into the mempool. `sender` selects the
    /// priority queue, and has not been verified yet.
    ///
    /// # Errors
    /// Returns the submission if its queue is full.
    pub(super) fn hold(&mut self, sender: Address, submission: T, now: Instant) -> Result<(), T> {
        let is_busy = self.senders.iter().any(|senders| senders.contains(&sender));
        let held = if is_busy { &mut self.busy } else { &mut self.quiet };
        if held.len() >= HELD_LIMIT {
            return Err(submission);
        }
        held.push_back((now, submission));
        Ok(())
    }

    /// Removes and returns the next batch of queued submissions that backpressure allows into the mempool.
    pub(super) fn release(&mut self, now: Instant) -> Vec<(SenderActivity, T)> {
        self.entered.drain(..self.entered.partition_point(|(at, ..)| *at + STUCK <= now));
        if self.period + PERIOD <= now || self.senders[0].len() >= SENDERS {
            self.senders = [HashSet::default(), std::mem::take(&mut self.senders[0])];
            self.period = now;
        }
        let (quiet, busy) = self.releasable_counts(now);
        let quiet = self.quiet.drain(..quiet).map(|(_, submission)| (SenderActivity::Quiet, submission));
        quiet
            .chain(self.busy.drain(..busy).map(|(_, submission)| (SenderActivity::Busy, submission)))
            .collect()
    }

    /// Counts released submissions towards the limit while their signatures are verified.
    pub(super) fn begin_verifying(&mut self, clients: impl Iterator<Item = SenderActivity>) {
        self.verifying.extend(clients);
    }

    /// Stops counting the oldest `count` submissions of [`Self::begin_verifying`].
    pub(super) fn end_verifying(&mut self, count: usize) {
        self.verifying.drain(..count);
    }

    /// Returns true if submissions are queued.
    pub(super) fn is_holding(&self) -> bool {
        !self.quiet.is_empty() || !self.busy.is_empty()
    }

    /// Returns true if backpressure allows more of the queued submissions into the mempool now.
    pub(super) fn can_release(&self, now: Instant) -> bool {
        self.releasable_counts(now) != (0, 0)
    }

    /// Returns how many queued submissions may enter the mempool next, as two counts: those from senders with
    /// no recent submissions, and those from recently active senders.
    fn releasable_counts(&self, now: Instant) -> (usize, usize) {
        let limit = self.inclusions.iter().map(|(_, count)| count).sum::<usize>().max(MIN_BACKLOG);
        let counted = self.entered.len() + self.verifying.len();
        let room = if self.is_stalled(now) { GROUP } else { limit.saturating_sub(counted).min(GROUP) };
        // Quiet senders leave half of the capacity to busy senders, which a flood of new accounts would
        // otherwise starve.
        let mut quiet = self.quiet.len().min(room - self.busy.len().min(room / 2));
        let busy = self.busy.len().min(room - quiet);
        // The first transactions of a flood may hold the whole reserve. A leader with heavy blocks could then
        // keep a lone payment out of the mempool, where no member would notice the censorship.
        if self.has_made_no_progress_for(STALL, now) {
            quiet = self.quiet.len().min(GROUP);
        } else if quiet < self.quiet.len() {
            let clients = self.entered.iter().map(|(_, client, _)| client).chain(&self.verifying);
            let used = clients.filter(|client| **client == SenderActivity::Quiet).take(RESERVE);
            quiet = quiet.max(RESERVE - used.count()).min(self.quiet.len());
        }
        (quiet, busy)
    }

    /// Returns true if clients' transactions have waited so long for a block that load is not the cause.
    fn is_stalled(&self, now: Instant) -> bool {
        let excuse = self.execution_time.saturating_sub(self.execution_time_at_progress).min(LONGEST_EXCUSE);
        self.has_made_no_progress_for(STALL + excuse, now)
    }

    /// Returns true if clients' transactions are waiting, and blocks have included none of them for `time`.
    fn has_made_no_progress_for(&self, time: Duration, now: Instant) -> bool {
        !self.is_empty() && self.progress + time <= now
    }

    fn note_progress(&mut self, now: Instant) {
        self.progress = now;
        self.execution_time_at_progress = self.execution_time;
    }

    /// Records the total time that the node has spent on executing decided blocks.
    pub(super) fn note_execution_time(&mut self, total: Duration) {
        self.execution_time = total;
    }

    /// Removes and returns the submissions that have timed out while waiting for capacity.
    pub(super) fn take_overdue(&mut self, now: Instant) -> Vec<T> {
        if self.is_empty() || self.is_stalled(now) {
            return Vec::new();
        }
        let overdue = [&mut self.quiet, &mut self.busy]
            .map(|held| held.drain(..held.partition_point(|(at, _)| *at + HOLD <= now)));
        overdue.into_iter().flatten().map(|(_, submission)| submission).collect()
    }

    /// Records that a client's transaction has entered the mempool, and marks its sender as recently active,
    /// which lowers the sender's priority. The signature has been verified by now, so nobody can lower
    /// another sender's priority with a forged transaction.
    pub(super) fn note_admitted(
        &mut self,
        client: SenderActivity,
        sender: Address,
        id: TransactionId,
        now: Instant,
    ) {
        if self.is_empty() {
            self.note_progress(now);
        }
        self.entered.push_back((now, client, id));
        self.senders[0].insert(sender);
    }

    /// Handles a new chain tip: stops tracking the transactions that have left the mempool, and updates the
    /// throughput estimate. `waits` tells whether a transaction is still pending.
    pub(super) fn on_new_tip(&mut self, waits: impl Fn(TransactionId) -> bool, now: Instant) {
        let Some((oldest, ..)) = self.entered.iter().find(|(.., id)| !waits(*id)).copied() else { return };
        let before = self.entered.len();
        self.entered.retain(|(.., id)| waits(*id));
        let count = before - self.entered.len();
        self.inclusions.drain(..self.inclusions.partition_point(|(at, _)| *at + HORIZON <= now));
        self.inclusions.push_back((now, count));
        self.note_progress(now);
        self.longest_linger = ((now - oldest) / 4).min(Duration::from_millis(count as u64 / 2)).min(LINGER);
    }

    /// Records how long the node has taken to verify, insert and sync a batch.
    pub(super) fn note_admission_time(&mut self, took: Duration) {
        self.admission_time = (3 * self.admission_time + took.min(LINGER)) / 4;
    }

    /// Returns how long to collect submissions for the next batch. Batching halves the cost of signature
    /// verification at every member. The delay follows this node's own work instead of the network's latency,
    /// and is zero while transactions arrive one at a time.
    pub(super) fn batching_delay(&self, now: Instant) -> Duration {
        if self.progress + HORIZON <= now {
            return Duration::ZERO;
        }
        self.longest_linger.min(LINGER_PER_ADMISSION * self.admission_time)
    }
}

#[cfg(test)]
#[path = "backlog_tests.rs"]
mod tests;
