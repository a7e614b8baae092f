//! Tests the backpressure between clients and a simulated committee, in virtual time.

use synod_types::B256;

use super::*;

const TICK: Duration = Duration::from_millis(100);
const FLOODER: u64 = 0;
const LONE: u64 = 1;

/// A submission is the number of its sender.
struct Node {
    backlog: Backlog<u64>,
    pool: VecDeque<(TransactionId, u64)>,
    now: Instant,
    admitted: u64,
    refused: Vec<u64>,
}

fn address(sender: u64) -> Address {
    Address::left_padding_from(&sender.to_be_bytes())
}

impl Node {
    fn new() -> Self {
        let now = Instant::now();
        Self { backlog: Backlog::new(now), pool: VecDeque::new(), now, admitted: 0, refused: Vec::new() }
    }

    fn submit(&mut self, senders: impl IntoIterator<Item = u64>) {
        for sender in senders {
            self.refused.extend(self.backlog.hold(address(sender), sender, self.now).err());
        }
        loop {
            for (client, sender) in self.backlog.release(self.now) {
                self.admitted += 1;
                let id = TransactionId(B256::left_padding_from(&self.admitted.to_be_bytes()));
                self.pool.push_back((id, sender));
                self.backlog.note_admitted(client, address(sender), id, self.now);
            }
            self.refused.extend(self.backlog.take_overdue(self.now));
            if !self.backlog.can_release(self.now) {
                return;
            }
        }
    }

    /// After one tick, a block takes the oldest transactions. Returns their senders.
    fn block(&mut self, room: usize) -> Vec<u64> {
        self.now += TICK;
        let taken = self.pool.drain(..room.min(self.pool.len())).map(|(_, sender)| sender).collect();
        let first = self.pool.front().map(|(id, _)| *id);
        self.backlog.on_new_tip(|id| first.is_some_and(|first| first <= id), self.now);
        taken
    }

    /// Spends one tick on executing a decided block that includes none of the clients' transactions.
    fn execute_slowly(&mut self) {
        self.backlog.note_execution_time(self.backlog.execution_time + TICK);
        self.block(0);
    }

    /// Ten seconds in which twice as much is offered as blocks take.
    fn flooded(room: usize) -> Self {
        let mut node = Self::new();
        for tick in 0..100 {
            node.submit(vec![FLOODER; 2 * room]);
            assert!(node.pool.len() <= (6 * room).max(MIN_BACKLOG) + RESERVE, "{} wait", node.pool.len());
            assert!(node.block(room).len() == room || tick < 5, "block {tick} is not full");
        }
        node
    }
}

#[test]
fn at_twice_the_capacity_blocks_stay_full_and_the_rest_is_refused() {
    for room in [50, 300, 2_000] {
        let node = Node::flooded(room);
        let held = node.backlog.quiet.len() + node.backlog.busy.len();
        assert_eq!(node.admitted as usize + node.refused.len() + held, 200 * room);
        assert!(held <= HELD_LIMIT.min(40 * room), "{held} are held");
    }
}

#[test]
fn a_lone_payment_is_admitted_at_once_during_a_flood() {
    let mut node = Node::flooded(300);
    node.submit([FLOODER, FLOODER]);
    node.submit([FLOODER, LONE]);
    assert_eq!(node.pool.back().map(|(_, sender)| *sender), Some(LONE));
    assert!((0..7).any(|_| node.block(300).contains(&LONE)));
}

#[test]
fn a_flood_of_new_accounts_is_limited_too_and_starves_no_regular_sender() {
    let mut node = Node::new();
    for tick in 1..100 {
        node.submit([LONE].into_iter().chain(tick * 600..(tick + 1) * 600));
        assert!(node.pool.len() <= 1_800 + RESERVE);
        node.block(300);
    }
    assert!(!node.refused.is_empty() && !node.refused.contains(&LONE));
}

#[test]
fn backpressure_rejects_nothing_while_the_committee_is_stalled() {
    let mut node = Node::new();
    for _ in 0..100 {
        node.submit([FLOODER; 200]);
        node.block(0);
    }
    assert_eq!((node.admitted, node.refused.len()), (20_000, 0));
    assert!(node.backlog.entered.len() <= 10_000);
}

#[test]
fn slow_execution_keeps_backpressure_on_for_a_bounded_time() {
    let mut node = Node::flooded(300);
    node.submit([]);
    let begun = node.now;
    let admitted = node.admitted;
    while node.admitted == admitted {
        node.execute_slowly();
        node.submit([FLOODER; 200]);
    }
    let waited = node.now - begun;
    assert!((2 * STALL..=STALL + LONGEST_EXCUSE).contains(&waited), "{waited:?}");
}

#[test]
fn execution_time_before_the_last_block_does_not_delay_stall_detection() {
    let mut node = Node::flooded(300);
    node.backlog.note_execution_time(LONGEST_EXCUSE);
    node.block(300);
    node.now += STALL;
    node.submit([FLOODER; 200]);
    assert!(node.backlog.busy.is_empty());
}

#[test]
fn a_lone_payment_is_admitted_at_once_while_a_leader_censors_with_heavy_blocks() {
    let mut node = Node::flooded(300);
    for sender in LONE..LONE + 40 {
        node.execute_slowly();
        node.submit([sender]);
        assert!(node.pool.iter().any(|(_, pending)| *pending == sender), "sender {sender} waits");
    }
}

#[test]
fn a_lone_payment_is_admitted_during_heavy_blocks_although_a_flood_holds_the_reserve() {
    let mut node = Node::new();
    node.submit([FLOODER; 3_000]);
    node.submit([LONE]);
    let begun = node.now;
    while node.now < begun + STALL {
        node.execute_slowly();
        node.submit([FLOODER]);
    }
    assert!(node.pool.iter().any(|(_, sender)| *sender == LONE));
    assert!(!node.backlog.busy.is_empty(), "the flood's later transactions still wait");
}

#[test]
fn submissions_are_delayed_for_batching_only_under_load() {
    let mut node = Node::flooded(300);
    node.backlog.note_admission_time(Duration::from_micros(400));
    assert!(
        node.backlog.batching_delay(node.now) < Duration::from_millis(3),
        "slow blocks alone cause no wait"
    );
    node.backlog.note_admission_time(Duration::from_millis(25));
    assert_eq!(node.backlog.batching_delay(node.now), LINGER);
    assert_eq!(node.backlog.batching_delay(node.now + HORIZON), Duration::ZERO);
    node.block(1);
    assert_eq!(node.backlog.batching_delay(node.now), Duration::ZERO);
}

#[test]
fn submissions_count_towards_the_limit_while_they_are_verified() {
    let now = Instant::now();
    let mut backlog = Backlog::new(now);
    for sender in 0..3 * MIN_BACKLOG as u64 {
        assert!(backlog.hold(address(sender), sender, now).is_ok());
    }
    let group = backlog.release(now);
    backlog.begin_verifying(group.iter().map(|(client, _)| *client));
    assert_eq!(group.len(), MIN_BACKLOG);
    assert!(!backlog.can_release(now));

    // None of them entered the mempool, so their capacity is free again.
    backlog.end_verifying(group.len());
    assert_eq!(backlog.release(now).len(), MIN_BACKLOG);
}
