//! Under load, sends locally submitted transactions only to the proposer instead of gossiping them.
//!
//! The other members then never add these transactions to their mempools. They verify each signature once, in
//! full batches, when the proposal arrives.
//!
//! Members detect censorship by watching their own mempools, so a censored transaction must eventually reach
//! all of them. A transaction is therefore gossiped if it is still pending after [`HOLD`], whatever has been
//! proposed in the meantime, or if the proposer changes or falls silent. It stays in this node's `pool.log`
//! until a block includes it.
//!
//! Gossip costs every member more, so an overloaded committee that falls back to it slows down further. Single late
//! batches therefore change nothing else. Only if all batches have been late for [`LATE_SPELL`] are the links or the
//! leader assumed to be slow, and all transactions are gossiped for a while. If this node has spent much of the time on
//! executing decided blocks, it waits for [`LONGEST_EXCUSE`] instead.
//!
//! Non-voting nodes always gossip, as do all nodes under proof of work, Fast Paxos and EPaxos. Gossiping
//! every transaction and proposing only the ids would save less work, and members would need a way to fetch
//! the transactions that they lack.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use synod_network::PeerName;
use synod_types::TransactionId;

/// How long a transaction that was sent only to the block proposer may stay pending before it is gossiped to
/// all nodes. Even under full load, an honest proposer normally includes it in half this time.
const HOLD: Duration = Duration::from_millis(1_500);
/// How long the proposer of the latest block is assumed to remain the leader. If no block arrives within this
/// time, transactions are gossiped instead of being sent directly to it.
const SILENCE: Duration = Duration::from_millis(400);
/// Under heavy load, blocks come in bursts that are far apart. The longest interval between two blocks within this
/// time is therefore added to [`SILENCE`].
const RECENT_BLOCKS: Duration = Duration::from_secs(3);
/// The most that is added to [`SILENCE`]. The sum is [`HOLD`].
const LONGEST_BLOCK_INTERVAL: Duration = HOLD.saturating_sub(SILENCE);
/// How long all batches must be late before the node distrusts the proposer.
const LATE_SPELL: Duration = Duration::from_secs(3);
/// If the block proposer fails to include directly sent transactions in time, the node gossips all
/// transactions for this long before it tries direct sending again.
const DISTRUST: Duration = Duration::from_secs(30);
/// How long this node's slow execution may excuse late batches, if no batch in between is included in time.
const LONGEST_EXCUSE: Duration = Duration::from_secs(10);
/// The load threshold for sending transactions directly to the proposer, as (transaction count, time window).
/// Under backpressure, transactions arrive in one burst per block, so the window must span several blocks.
const LOAD: (usize, Duration) = (512, Duration::from_secs(1));
/// While backpressure delays this node's clients, this fraction of [`LOAD`] is enough. On a starved machine,
/// backpressure itself holds the rate below the threshold.
const OVERLOAD_DIVISOR: usize = 4;
/// The maximum total size of the transactions sent only to the proposer. Further transactions are gossiped.
const HELD_BYTES: usize = 16 << 20;

/// A transaction's ID and its encoded bytes.
pub(super) type OutgoingTransaction = (TransactionId, Bytes);

/// The validator that currently proposes all blocks, that is, the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver) enum CurrentProposer {
    ThisNode,
    Peer(PeerName),
}

/// The members to which this node sends its clients' transactions directly.
#[derive(Debug, Default)]
pub(in crate::driver) struct ProposerRoute {
    /// The block that names the current proposer, if known. There is none under proof of work, or under protocols
    /// in which every member proposes.
    last_block: Mutex<Option<LastBlock>>,
    /// The member that proposes for this node, if every member proposes and this node has no vote.
    delegate: Mutex<Option<PeerName>>,
    /// The last time at which backpressure delayed a client's submission.
    overloaded_at: Mutex<Option<Instant>>,
}

#[derive(Debug, Clone, Copy)]
struct LastBlock {
    proposer: CurrentProposer,
    at: Instant,
    /// The longest recent interval between two blocks, at most [`LONGEST_BLOCK_INTERVAL`].
    interval: Duration,
    /// The time at which `interval` ended.
    interval_ended_at: Instant,
}

impl ProposerRoute {
    /// Records the proposer of the block that was just executed, or `None` if the proposer is unknown.
    pub(in crate::driver) fn set(&self, proposer: Option<CurrentProposer>) {
        self.set_at(proposer, Instant::now());
    }

    pub(in crate::driver) fn set_delegate(&self, member: Option<PeerName>) {
        *self.delegate.lock().unwrap_or_else(PoisonError::into_inner) = member;
    }

    pub(super) fn delegate(&self) -> Option<PeerName> {
        *self.delegate.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that backpressure delays a client's submission at `now`.
    pub(super) fn note_overload(&self, now: Instant) {
        *self.overloaded_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(now);
    }

    /// Returns the number of transactions within the [`LOAD`] window from which direct sending pays off.
    pub(super) fn load_threshold(&self, now: Instant) -> usize {
        let (threshold, _) = LOAD;
        let overloaded_at = *self.overloaded_at.lock().unwrap_or_else(PoisonError::into_inner);
        let is_overloaded = overloaded_at.is_some_and(|at| now < at + RECENT_BLOCKS);
        if is_overloaded { threshold / OVERLOAD_DIVISOR } else { threshold }
    }

    fn set_at(&self, proposer: Option<CurrentProposer>, at: Instant) {
        let mut last = self.last_block.lock().unwrap_or_else(PoisonError::into_inner);
        let interval = last.map_or(Duration::ZERO, |last| (at - last.at).min(LONGEST_BLOCK_INTERVAL));
        let longer =
            last.filter(|last| last.interval > interval && at < last.interval_ended_at + RECENT_BLOCKS);
        *last = proposer.map(|proposer| match longer {
            Some(longer) => LastBlock { proposer, at, ..longer },
            None => LastBlock { proposer, at, interval, interval_ended_at: at },
        });
    }

    pub(super) fn proposer(&self, now: Instant) -> Option<CurrentProposer> {
        let last = (*self.last_block.lock().unwrap_or_else(PoisonError::into_inner))?;
        (now < last.at + last.interval + SILENCE).then_some(last.proposer)
    }
}

/// Tracks the transaction batches that were sent only to the proposer, oldest first.
pub(super) struct DirectBatches {
    held: VecDeque<DirectBatch>,
    bytes: usize,
    /// The time and transaction count of each batch within the [`LOAD`] window.
    recent: VecDeque<(Instant, usize)>,
    distrusts_until: Instant,
    /// The total time that the node has spent on executing decided blocks.
    execution_time: Duration,
    /// The time since which all batches have been late.
    late_since: Option<Instant>,
}

struct DirectBatch {
    sent_at: Instant,
    /// The value of [`DirectBatches::execution_time`] when the batch was sent.
    execution_time: Duration,
    proposer: CurrentProposer,
    transactions: Vec<OutgoingTransaction>,
}

impl DirectBatches {
    pub(in crate::driver) fn new(now: Instant) -> Self {
        Self {
            held: VecDeque::new(),
            bytes: 0,
            recent: VecDeque::new(),
            distrusts_until: now,
            execution_time: Duration::ZERO,
            late_since: None,
        }
    }

    /// Records the total time that the node has spent on executing decided blocks.
    pub(super) fn note_execution_time(&mut self, total: Duration) {
        self.execution_time = total;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Returns true if a new batch of transactions should be sent only to the block proposer instead of being
    /// gossiped, which pays off under high load. Also adds the batch to the load measurement.
    pub(super) fn should_send_directly(
        &mut self,
        transactions: usize,
        threshold: usize,
        now: Instant,
    ) -> bool {
        let (_, within) = LOAD;
        self.recent.drain(..self.recent.partition_point(|(at, _)| *at + within <= now));
        let before: usize = self.recent.iter().map(|(_, count)| count).sum();
        self.recent.push_back((now, transactions));
        before >= threshold && self.distrusts_until <= now && self.bytes < HELD_BYTES
    }

    /// Records a batch that was sent only to `proposer`, so that it can be gossiped later if necessary.
    pub(super) fn record_sent(
        &mut self,
        batch: Vec<OutgoingTransaction>,
        proposer: CurrentProposer,
        now: Instant,
    ) {
        self.bytes += size(&batch);
        self.held.push_back(DirectBatch {
            sent_at: now,
            execution_time: self.execution_time,
            proposer,
            transactions: batch,
        });
    }

    /// Returns the next batch that was sent only to the block proposer and must now be gossiped, because it
    /// was not included in time or the proposer has changed. `keep_waiting` must remove the transactions that
    /// are no longer pending.
    pub(super) fn next_to_gossip(
        &mut self,
        proposer: Option<CurrentProposer>,
        now: Instant,
        keep_waiting: impl Fn(&mut Vec<OutgoingTransaction>),
    ) -> Option<Vec<OutgoingTransaction>> {
        // Execution time never postpones this. Only gossip shows the other members a withheld payment, and a
        // Byzantine leader could otherwise hide one behind heavy blocks.
        let is_due =
            |batch: &mut DirectBatch| batch.sent_at + HOLD <= now || Some(batch.proposer) != proposer;
        loop {
            let mut batch = self.held.pop_front_if(is_due)?;
            let sent = batch.transactions.len();
            self.bytes -= size(&batch.transactions);
            keep_waiting(&mut batch.transactions);
            if 2 * batch.transactions.len() <= sent {
                self.late_since = None;
            } else if batch.sent_at + HOLD <= now {
                self.note_late(&batch, now);
            }
            if !batch.transactions.is_empty() {
                return Some(batch.transactions);
            }
        }
    }

    /// Stops sending directly for a while, if the batches up to `batch` have been late for too long.
    fn note_late(&mut self, batch: &DirectBatch, now: Instant) {
        let was_executing = self.execution_time.saturating_sub(batch.execution_time) >= HOLD / 2;
        let late_since = *self.late_since.get_or_insert(now);
        let tolerated = if was_executing { LONGEST_EXCUSE } else { LATE_SPELL };
        if late_since + tolerated <= now {
            self.distrusts_until = now + DISTRUST;
            self.late_since = None;
        }
    }
}

fn size(batch: &[OutgoingTransaction]) -> usize {
    batch.iter().map(|(_, bytes)| bytes.len()).sum()
}

#[cfg(test)]
mod tests {
    use synod_types::B256;

    use super::*;

    const LEADER: Option<CurrentProposer> = Some(CurrentProposer::Peer(PeerName::from_bytes([1; 32])));

    fn batch(numbers: std::ops::Range<u8>) -> Vec<OutgoingTransaction> {
        numbers
            .map(|number| (TransactionId(B256::with_last_byte(number)), Bytes::from(vec![number])))
            .collect()
    }

    /// Returns a filter that treats all transactions numbered below `below` as included in a block.
    fn drop_included_below(below: u8) -> impl Fn(&mut Vec<OutgoingTransaction>) {
        move |batch| batch.retain(|(_, bytes)| bytes[0] >= below)
    }

    fn with_sent_batch(now: Instant) -> DirectBatches {
        let mut direct = DirectBatches::new(now);
        direct.record_sent(batch(0..10), CurrentProposer::Peer(PeerName::from_bytes([1; 32])), now);
        direct
    }

    fn is_used(direct: &mut DirectBatches, now: Instant) -> bool {
        direct.should_send_directly(LOAD.0, LOAD.0, now);
        direct.should_send_directly(1, LOAD.0, now)
    }

    #[test]
    fn light_load_and_a_lone_burst_are_gossiped() {
        let now = Instant::now();
        let mut direct = DirectBatches::new(now);
        assert!(!direct.should_send_directly(1_000, LOAD.0, now));
        assert!(direct.should_send_directly(1, LOAD.0, now));
        assert!((1..100).all(|step| !direct.should_send_directly(
            20,
            LOAD.0,
            now + LOAD.1 + step * LOAD.1 / 5
        )));
    }

    #[test]
    fn one_burst_per_slow_block_counts_as_load() {
        let start = Instant::now();
        let mut direct = DirectBatches::new(start);
        let bursts = (0..6).map(|block| direct.should_send_directly(400, LOAD.0, start + block * SILENCE));
        assert_eq!(bursts.collect::<Vec<_>>(), [false, false, true, true, true, true]);
    }

    #[test]
    fn a_censored_transaction_is_gossiped_although_the_others_were_executed() {
        let now = Instant::now();
        let mut direct = with_sent_batch(now);
        assert_eq!(direct.next_to_gossip(LEADER, now + HOLD / 2, drop_included_below(9)), None);
        assert_eq!(direct.next_to_gossip(LEADER, now + HOLD, drop_included_below(9)), Some(batch(9..10)));
        assert!(direct.is_empty() && direct.bytes == 0 && is_used(&mut direct, now + HOLD));
    }

    #[test]
    fn all_held_transactions_are_gossiped_when_the_proposer_changes() {
        let now = Instant::now();
        for next in [None, Some(CurrentProposer::ThisNode)] {
            let mut direct = with_sent_batch(now);
            assert_eq!(direct.next_to_gossip(next, now, drop_included_below(2)), Some(batch(2..10)));
            assert!(is_used(&mut direct, now));
        }
    }

    #[test]
    fn the_route_to_a_proposer_expires_when_it_stops_making_blocks() {
        let route = ProposerRoute::default();
        let before = Instant::now();
        route.set(LEADER);
        assert_eq!((route.proposer(before), route.proposer(Instant::now() + SILENCE)), (LEADER, None));
    }

    #[test]
    fn a_longer_block_interval_extends_the_wait_up_to_a_limit() {
        let route = ProposerRoute::default();
        let first = Instant::now();
        let second = first + 10 * LONGEST_BLOCK_INTERVAL;
        route.set_at(LEADER, first);
        route.set_at(LEADER, second);
        assert_eq!(route.proposer(second + SILENCE), LEADER);
        assert_eq!(route.proposer(second + SILENCE + LONGEST_BLOCK_INTERVAL), None);
    }

    #[test]
    fn a_burst_of_blocks_does_not_shorten_the_wait_until_the_long_interval_is_old() {
        let route = ProposerRoute::default();
        let start = Instant::now();
        let burst = start + 2 * SILENCE;
        for at in [start, burst, burst, burst] {
            route.set_at(LEADER, at);
        }
        assert_eq!(route.proposer(burst + 2 * SILENCE), LEADER);

        for step in 1..=100 {
            route.set_at(LEADER, burst + step * RECENT_BLOCKS / 100);
        }
        assert_eq!(route.proposer(burst + RECENT_BLOCKS + 2 * SILENCE), None);
    }

    #[test]
    fn a_lower_rate_counts_as_load_while_backpressure_delays_clients() {
        let now = Instant::now();
        let route = ProposerRoute::default();
        let mut direct = DirectBatches::new(now);
        assert!(!direct.should_send_directly(LOAD.0 / 2, route.load_threshold(now), now));
        assert!(!direct.should_send_directly(1, route.load_threshold(now), now));

        route.note_overload(now);
        assert!(direct.should_send_directly(1, route.load_threshold(now), now));
        assert_eq!(route.load_threshold(now + RECENT_BLOCKS), LOAD.0);
    }

    /// Sends a batch at `now`, and waits for [`HOLD`]. Blocks include the transactions numbered below `included`.
    fn wait_while_idle(direct: &mut DirectBatches, now: &mut Instant, included: u8) {
        direct.record_sent(batch(0..10), CurrentProposer::Peer(PeerName::from_bytes([1; 32])), *now);
        *now += HOLD;
        direct.next_to_gossip(LEADER, *now, drop_included_below(included));
    }

    #[test]
    fn a_slow_proposer_gets_no_direct_batches_for_a_while() {
        let mut now = Instant::now();
        let mut direct = DirectBatches::new(now);
        for _ in 0..3 {
            wait_while_idle(&mut direct, &mut now, 4);
        }
        assert!(!is_used(&mut direct, now));
        assert!(is_used(&mut direct, now + DISTRUST));
    }

    #[test]
    fn occasional_late_batches_do_not_end_direct_sending() {
        let mut now = Instant::now();
        let mut direct = DirectBatches::new(now);
        for included in [0, 0, 10].repeat(10) {
            wait_while_idle(&mut direct, &mut now, included);
            assert!(is_used(&mut direct, now));
        }
    }

    /// Sends a batch at `now`, and executes heavy blocks for all of [`HOLD`]. They include the transactions
    /// numbered below `included`. Returns what is gossiped then.
    fn wait_behind_heavy_blocks(
        direct: &mut DirectBatches,
        now: &mut Instant,
        included: u8,
    ) -> Option<Vec<OutgoingTransaction>> {
        direct.record_sent(batch(0..10), CurrentProposer::Peer(PeerName::from_bytes([1; 32])), *now);
        *now += HOLD;
        direct.note_execution_time(direct.execution_time + HOLD);
        direct.next_to_gossip(LEADER, *now, drop_included_below(included))
    }

    #[test]
    fn heavy_blocks_do_not_postpone_gossip_and_give_the_proposer_a_bounded_grace_period() {
        let begun = Instant::now();
        let mut now = begun;
        let mut direct = DirectBatches::new(now);
        while is_used(&mut direct, now) && now < begun + DISTRUST {
            assert_eq!(wait_behind_heavy_blocks(&mut direct, &mut now, 0), Some(batch(0..10)));
        }
        assert!((LONGEST_EXCUSE..=LONGEST_EXCUSE + 2 * HOLD).contains(&(now - begun)), "{:?}", now - begun);

        now += DISTRUST;
        wait_behind_heavy_blocks(&mut direct, &mut now, 0);
        assert!(is_used(&mut direct, now), "the next attempt has an excuse of its own");
    }

    #[test]
    fn a_batch_included_in_time_renews_the_proposers_grace_period() {
        let mut now = Instant::now();
        let mut direct = DirectBatches::new(now);
        for included in [0, 0, 0, 10].repeat(10) {
            wait_behind_heavy_blocks(&mut direct, &mut now, included);
            assert!(is_used(&mut direct, now));
        }
    }
}
