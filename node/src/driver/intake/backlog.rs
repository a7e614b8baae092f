//! Slows this node's clients down to the speed of the committee.
//!
//! Every member checks each transaction that enters a pool. If clients could submit at any rate, these checks would
//! take the processors from ordering, and the more was offered, the less would become final.
//!
//! The *backlog* is the clients' transactions that wait in the pool only for their turn. It may be as long as what
//! blocks took of it in the last [`HORIZON`]. Further submissions are held before their signatures are checked, and
//! refused after [`HOLD`]. Senders that have been quiet go first and have some room of their own, so a flood does
//! not keep a lone payment out.
//!
//! If blocks take nothing for [`STALL`], the cause is not load: members are missing, or the leader censors. Then
//! only the pool's own limits apply.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use foldhash::HashSet;
use synod_types::{Address, TransactionId};

/// About how long a transaction waits in a full backlog.
const HORIZON: Duration = Duration::from_millis(600);
/// The backlog may always be this long.
const SHORTEST: usize = 384;
/// The places that quiet senders have even in a full backlog.
const RESERVE: usize = 64;
/// After this long without progress, the backlog has no limit.
const STALL: Duration = Duration::from_millis(1_500);
/// How long a submission is held. It is longer than [`STALL`], so that a stall refuses nothing.
const HOLD: Duration = Duration::from_secs(2);
/// How many submissions of each kind of client are held.
const HELD: usize = 8_192;
/// After this long, a transaction waits for more than its turn, and no longer counts.
const STUCK: Duration = Duration::from_secs(5);
/// A sender is quiet again after one or two of these periods.
const PERIOD: Duration = Duration::from_secs(10);
/// A period also ends after this many senders.
const SENDERS: usize = 65_536;
/// The most submissions that share one sync.
const GROUP: usize = 1_024;
/// The longest pause between two groups.
const LINGER: Duration = Duration::from_millis(25);

/// The kind of a client, by the sender of its transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Client {
    /// The sender has added nothing to the backlog for a while.
    Quiet,
    /// It has.
    Busy,
}

/// The backlog, and the submissions of type `T` that are held before it. All queues have their oldest entry first.
pub(super) struct Backlog<T> {
    quiet: VecDeque<(Instant, T)>,
    busy: VecDeque<(Instant, T)>,
    entered: VecDeque<(Instant, Client, TransactionId)>,
    /// How many transactions blocks took, within [`HORIZON`] of the last ones.
    taken: VecDeque<(Instant, usize)>,
    /// When blocks last took something, or the backlog began.
    progress: Instant,
    linger: Duration,
    /// The senders of this period and of the one before.
    senders: [HashSet<Address>; 2],
    period: Instant,
}

impl<T> Backlog<T> {
    pub(super) fn new(now: Instant) -> Self {
        let (quiet, busy, entered, taken, linger, senders) = Default::default();
        Self { quiet, busy, entered, taken, progress: now, linger, senders, period: now }
    }

    /// Whether no transaction waits for a block.
    pub(super) fn is_empty(&self) -> bool {
        self.entered.is_empty()
    }

    /// Holds a submission that claims to be from `sender`.
    ///
    /// # Errors
    /// Returns it if too many are held.
    pub(super) fn hold(&mut self, sender: Address, submission: T, now: Instant) -> Result<(), T> {
        let is_busy = self.senders.iter().any(|senders| senders.contains(&sender));
        let held = if is_busy { &mut self.busy } else { &mut self.quiet };
        if held.len() >= HELD {
            return Err(submission);
        }
        held.push_back((now, submission));
        Ok(())
    }

    /// The next group of submissions for which there is room.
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

    /// Whether another group can be released.
    pub(super) fn has_more(&self, now: Instant) -> bool {
        self.next_group(now) != (0, 0)
    }

    /// How many submissions of quiet and of busy senders the next group has.
    fn next_group(&self, now: Instant) -> (usize, usize) {
        let limit = self.taken.iter().map(|(_, count)| count).sum::<usize>().max(SHORTEST);
        let is_stalled = !self.is_empty() && self.progress + STALL <= now;
        let room = if is_stalled { GROUP } else { limit.saturating_sub(self.entered.len()).min(GROUP) };
        // Quiet senders leave half of the room to busy ones, or a flood of new accounts would starve those.
        let mut quiet = self.quiet.len().min(room - self.busy.len().min(room / 2));
        let busy = self.busy.len().min(room - quiet);
        if quiet < self.quiet.len() {
            let used = self.entered.iter().filter(|(_, client, _)| *client == Client::Quiet).take(RESERVE);
            quiet = quiet.max(RESERVE - used.count()).min(self.quiet.len());
        }
        (quiet, busy)
    }

    /// Gives up the submissions that were held for too long while there is no room.
    pub(super) fn overdue(&mut self, now: Instant) -> Vec<T> {
        if self.is_empty() || self.progress + STALL <= now {
            return Vec::new();
        }
        let overdue = [&mut self.quiet, &mut self.busy]
            .map(|held| held.drain(..held.partition_point(|(at, _)| *at + HOLD <= now)));
        overdue.into_iter().flatten().map(|(_, one)| one).collect()
    }

    /// Adds a checked transaction. Only this makes its sender busy, so a forger cannot.
    pub(super) fn entered(&mut self, client: Client, sender: Address, id: TransactionId, now: Instant) {
        if self.is_empty() {
            self.progress = now;
        }
        self.entered.push_back((now, client, id));
        self.senders[0].insert(sender);
    }

    /// Removes the transactions that left the pool with a new tip.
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

    /// How long to collect submissions for the next group. Signatures in a group cost half as much, at every member.
    /// The pause is a small part of what transactions wait anyway, and none while they come one by one.
    pub(super) fn linger(&self, now: Instant) -> Duration {
        if self.progress + HORIZON <= now { Duration::ZERO } else { self.linger }
    }
}

#[cfg(test)]
#[path = "backlog_tests.rs"]
mod tests;
