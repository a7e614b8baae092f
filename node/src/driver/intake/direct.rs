//! Under load, sends this node's clients' transactions to the proposer alone.
//!
//! The other members then never pool them. They check each signature once, in the proposal, in full batches.
//!
//! The members' timers read their own pools, so a leader that censors must be seen by all. Hence each such transaction is
//! gossiped after all if it still waits after [`HOLD`], whatever is proposed meanwhile, or when the proposer changes or falls
//! silent. Until a block has it, it is in the pool log here. If most of a batch had to be gossiped for its age, the links are
//! slow or the leader is, and everything is gossiped for a while.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use synod_types::TransactionId;

use crate::network::PeerName;

/// How long only the proposer may have a transaction. A full backlog is through in half of this.
const HOLD: Duration = Duration::from_millis(1_500);
/// How long after its last block a member still counts as the proposer.
const SILENCE: Duration = Duration::from_millis(400);
/// How long everything is gossiped after the proposer was too slow.
const DISTRUST: Duration = Duration::from_secs(30);
/// The node is under load while its clients submit so many transactions within this time.
const LOAD: (usize, Duration) = (128, Duration::from_millis(250));
/// The most bytes that only the proposer has. More are gossiped.
const HELD_BYTES: usize = 16 << 20;

/// A transaction with its encoding.
pub(super) type Outgoing = (TransactionId, Bytes);

/// The one member that proposes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver) enum Proposer {
    ThisNode,
    Peer(PeerName),
}

/// The present proposer, as far as it is known. There is none under proof of work, and where every member proposes.
#[derive(Debug, Default)]
pub(in crate::driver) struct Route(Mutex<Option<(Proposer, Instant)>>);

impl Route {
    /// Notes who made the block that was just executed, or that the proposer is unknown.
    pub(in crate::driver) fn set(&self, proposer: Option<Proposer>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = proposer.zip(Some(Instant::now()));
    }

    pub(super) fn proposer(&self, now: Instant) -> Option<Proposer> {
        let (proposer, at) = (*self.0.lock().unwrap_or_else(PoisonError::into_inner))?;
        (now < at + SILENCE).then_some(proposer)
    }
}

/// The batches that only the proposer has, the oldest first.
pub(super) struct Direct {
    held: VecDeque<(Instant, Proposer, Vec<Outgoing>)>,
    bytes: usize,
    /// The times and lengths of the batches within [`LOAD`]'s time.
    recent: VecDeque<(Instant, usize)>,
    distrusts_until: Instant,
}

impl Direct {
    pub(in crate::driver) fn new(now: Instant) -> Self {
        Self { held: VecDeque::new(), bytes: 0, recent: VecDeque::new(), distrusts_until: now }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Counts a new batch, and returns whether it should go to the proposer alone.
    pub(super) fn is_worthwhile(&mut self, transactions: usize, now: Instant) -> bool {
        let (enough, within) = LOAD;
        self.recent.drain(..self.recent.partition_point(|(at, _)| *at + within <= now));
        let before: usize = self.recent.iter().map(|(_, count)| count).sum();
        self.recent.push_back((now, transactions));
        before >= enough && self.distrusts_until <= now && self.bytes < HELD_BYTES
    }

    /// Remembers a batch that only `proposer` has.
    pub(super) fn hold(&mut self, batch: Vec<Outgoing>, proposer: Proposer, now: Instant) {
        self.bytes += size(&batch);
        self.held.push_back((now, proposer, batch));
    }

    /// The next batch to gossip after all. `keep_waiting` removes the transactions that have left the pool.
    pub(super) fn next_due(
        &mut self,
        proposer: Option<Proposer>,
        now: Instant,
        keep_waiting: impl Fn(&mut Vec<Outgoing>),
    ) -> Option<Vec<Outgoing>> {
        loop {
            let (at, _, mut batch) =
                self.held.pop_front_if(|(at, to, _)| *at + HOLD <= now || Some(*to) != proposer)?;
            let sent = batch.len();
            self.bytes -= size(&batch);
            keep_waiting(&mut batch);
            if at + HOLD <= now && 2 * batch.len() > sent {
                self.distrusts_until = now + DISTRUST;
            }
            if !batch.is_empty() {
                return Some(batch);
            }
        }
    }
}

fn size(batch: &[Outgoing]) -> usize {
    batch.iter().map(|(_, bytes)| bytes.len()).sum()
}

#[cfg(test)]
mod tests {
    use synod_types::B256;

    use super::*;

    const LEADER: Option<Proposer> = Some(Proposer::Peer(PeerName::from_bytes([1; 32])));

    fn batch(numbers: std::ops::Range<u8>) -> Vec<Outgoing> {
        numbers
            .map(|number| (TransactionId(B256::with_last_byte(number)), Bytes::from(vec![number])))
            .collect()
    }

    /// Blocks have taken all transactions below this number.
    fn executed(below: u8) -> impl Fn(&mut Vec<Outgoing>) {
        move |batch| batch.retain(|(_, bytes)| bytes[0] >= below)
    }

    fn holding(now: Instant) -> Direct {
        let mut direct = Direct::new(now);
        direct.hold(batch(0..10), Proposer::Peer(PeerName::from_bytes([1; 32])), now);
        direct
    }

    fn is_used(direct: &mut Direct, now: Instant) -> bool {
        direct.is_worthwhile(LOAD.0, now);
        direct.is_worthwhile(1, now)
    }

    #[test]
    fn light_load_and_a_lone_burst_are_gossiped() {
        let now = Instant::now();
        let mut direct = Direct::new(now);
        assert!(!direct.is_worthwhile(1_000, now));
        assert!(direct.is_worthwhile(1, now));
        assert!((1..100).all(|step| !direct.is_worthwhile(20, now + LOAD.1 + step * LOAD.1 / 5)));
    }

    #[test]
    fn a_censored_transaction_is_gossiped_although_the_others_were_executed() {
        let now = Instant::now();
        let mut direct = holding(now);
        assert_eq!(direct.next_due(LEADER, now + HOLD / 2, executed(9)), None);
        assert_eq!(direct.next_due(LEADER, now + HOLD, executed(9)), Some(batch(9..10)));
        assert!(direct.is_empty() && direct.bytes == 0 && is_used(&mut direct, now + HOLD));
    }

    #[test]
    fn all_that_waits_is_gossiped_when_the_proposer_changes() {
        let now = Instant::now();
        for next in [None, Some(Proposer::ThisNode)] {
            let mut direct = holding(now);
            assert_eq!(direct.next_due(next, now, executed(2)), Some(batch(2..10)));
            assert!(is_used(&mut direct, now));
        }
    }

    #[test]
    fn a_member_that_makes_no_more_blocks_is_not_the_proposer() {
        let route = Route::default();
        let before = Instant::now();
        route.set(LEADER);
        assert_eq!((route.proposer(before), route.proposer(Instant::now() + SILENCE)), (LEADER, None));
    }

    #[test]
    fn a_slow_proposer_is_not_relied_on_for_a_while() {
        let now = Instant::now();
        let mut direct = holding(now);
        assert_eq!(direct.next_due(LEADER, now + HOLD, executed(4)), Some(batch(4..10)));
        assert!(!is_used(&mut direct, now + HOLD));
        assert!(is_used(&mut direct, now + HOLD + DISTRUST));
    }
}
