//! Tests which transactions a proposer holds back while payloads are in flight. Each scenario fails under the
//! mutant of its rule.

use synod_consensus_core::committee::Pickup;
use synod_types::{B256, Height, U256, UnixMillis, VerifiedTransaction, mutant};
use synod_vm::inclusion::LeftOut;

use crate::fixture::{Accounts, NOW, ROOM, TIP, Terms, pool, verified};
use crate::{Changed, NewTip, Offers, Origin, Pool, PoolLimits, Selection, Tip, Waits};

const NEXT_HEIGHT: u64 = TIP.height.0 + 1;
const EXPIRED: LeftOut = LeftOut::Expired { valid_until: Height(11), height: Height(12) };

struct Leader {
    pool: Pool,
    offers: Offers,
    accounts: Accounts,
}

impl Leader {
    fn new() -> Self {
        Self { pool: pool(PoolLimits::default()), offers: Offers::default(), accounts: Accounts::funded() }
    }

    fn submit(&mut self, terms: Terms) -> VerifiedTransaction {
        let transaction = verified(&terms);
        self.pool.insert(transaction.clone(), Origin::Local, NOW, &self.accounts).unwrap();
        transaction
    }

    fn select(&self) -> Vec<VerifiedTransaction> {
        self.pool.select_beyond(&self.offers, ROOM, 0)
    }

    fn propose(&mut self) -> B256 {
        let digest = B256::from(U256::from(self.offers.begun + 1));
        self.offers.propose(digest, &Selection::new(self.select(), 7));
        digest
    }

    fn move_tip(&mut self, now: UnixMillis) {
        self.pool.reset(NewTip {
            tip: Tip { height: Height(NEXT_HEIGHT), ..TIP },
            view: &self.accounts,
            changed: Changed::Unknown,
            included: &[],
            reverted: Vec::new(),
            now,
        });
    }

    /// A leader with three pending transactions of one sender, after a block left out one of them.
    fn after_left_out(left_out_nonce: u64, reason: LeftOut, is_own_payload: bool) -> Self {
        let mut leader = Self::new();
        for number in 0..3 {
            leader.submit(nonce(number));
        }
        let own = leader.propose();
        let digest = if is_own_payload { own } else { B256::ZERO };
        leader.pool.left_out(&leader.offers, digest, &[(verified(&nonce(left_out_nonce)), reason)], |_| 0);
        leader.offers.end(own);
        leader.submit(nonce(left_out_nonce));
        leader
    }
}

fn nonce(nonce: u64) -> Terms {
    Terms { nonce, ..Terms::default() }
}

fn replacement(valid_until: Option<u64>) -> Terms {
    Terms { max_fee: 200, max_tip: 20, valid_until, ..nonce(0) }
}

fn holds_except_under(mutant_id: &'static str, scenario: impl Fn() -> bool) {
    assert!(scenario());
    assert!(!mutant::with(mutant_id, &scenario), "the mutant {mutant_id} survives");
}

#[test]
fn a_transaction_that_would_expire_behind_the_payloads_in_flight_is_not_proposed() {
    holds_except_under("hold-no-deadline", || {
        let mut leader = Leader::new();
        leader.propose();
        leader.submit(Terms { valid_until: Some(NEXT_HEIGHT), ..nonce(0) });
        leader.submit(nonce(1));
        let in_time = leader.submit(Terms { sender: 2, valid_until: Some(NEXT_HEIGHT + 1), ..nonce(0) });
        leader.select() == [in_time]
    });
}

#[test]
fn a_replacement_waits_for_the_transaction_in_flight() {
    holds_except_under("hold-no-broken-queue", || {
        let mut leader = Leader::new();
        leader.submit(nonce(0));
        let digest = leader.propose();
        leader.submit(replacement(None));
        leader.submit(nonce(1));
        let is_held = leader.select().is_empty();
        leader.offers.end(digest);
        is_held && leader.select().len() == 2
    });
}

#[test]
fn a_throttled_sender_has_one_transaction_in_flight_until_one_has_executed() {
    holds_except_under("hold-no-throttle", || {
        let mut leader = Leader::after_left_out(0, EXPIRED, true);
        let first_count = leader.select().len();
        let digest = leader.propose();
        let second_count = leader.select().len();
        leader.accounts.set(1, 1, u128::MAX);
        leader.move_tip(NOW);
        leader.offers.end(digest);
        [first_count, second_count, leader.select().len()] == [1, 0, 2]
    });
}

#[test]
fn only_the_senders_own_fault_in_this_nodes_payload_throttles() {
    holds_except_under("throttle-for-any-payload", || {
        Leader::after_left_out(0, EXPIRED, false).select().len() == 3
    });
    assert_eq!(Leader::after_left_out(1, EXPIRED, true).select().len(), 3);
    assert_eq!(Leader::after_left_out(0, LeftOut::BlockCount(1), true).select().len(), 3);
}

#[test]
fn with_several_proposers_a_throttled_senders_expiring_transaction_waits_until_the_chain_is_idle() {
    let mut leader = Leader::after_left_out(0, EXPIRED, true);
    leader.submit(replacement(Some(NEXT_HEIGHT + 1)));
    leader.move_tip(NOW);
    let waits = Waits { pickup: Pickup::Late, ..Waits::default() };
    let count_at = |now| leader.pool.select_due(&leader.offers, waits, now, ROOM, 0).len();
    let quiet_at = leader.pool.due(&leader.offers, waits, NOW, usize::MAX).next_at.unwrap();
    assert_eq!([count_at(NOW), count_at(quiet_at)], [0, 1]);
}

#[test]
fn an_urged_transaction_displaces_a_rival_that_is_held_back() {
    holds_except_under("held-rival-stays", || {
        let mut leader = Leader::new();
        leader.propose();
        let rival = leader.submit(replacement(Some(NEXT_HEIGHT)));
        let urged = verified(&nonce(0));
        leader.pool.urged(1, &urged, NOW, &leader.accounts).unwrap();
        let again = leader.pool.insert(rival, Origin::Local, NOW, &leader.accounts);
        again.is_err() && leader.select() == [urged]
    });
}

#[test]
fn the_turn_of_an_expired_transaction_does_not_count_against_the_leader() {
    holds_except_under("expiry-keeps-turn", || {
        let mut member = Leader::new();
        member.submit(Terms { valid_until: Some(NEXT_HEIGHT), ..nonce(0) });
        member.submit(Terms { sender: 2, ..nonce(0) });
        let later = UnixMillis(NOW.0 + 500);
        member.move_tip(later);
        member.pool.turn_since() == Some(later)
    });
}
