//! Tests which sender is served next, including when a user has made the members' mempools differ. Each test
//! fails under the mutant of its rule.

use synod_types::{Gas, UnixMillis, VerifiedTransaction, mutant};

use crate::fixture::{Accounts, NOW, ROOM, TIP, Terms, pool, verified};
use crate::{BlockCapacity, Changed, NewTip, Offers, Origin, Pool, PoolLimits};

/// Room for one transfer.
const ONE: BlockCapacity = BlockCapacity { gas: Gas(21_000), ..ROOM };

struct Member {
    pool: Pool,
    accounts: Accounts,
}

fn at(ms: u64) -> UnixMillis {
    UnixMillis(NOW.0 + ms)
}

fn terms_of(sender: u8, nonce: u64) -> Terms {
    Terms { sender, nonce, ..Terms::default() }
}

fn heavy(sender: u8, nonce: u64) -> Terms {
    Terms { gas: 100_000, ..terms_of(sender, nonce) }
}

impl Member {
    fn with(limits: PoolLimits, waiting: impl IntoIterator<Item = Terms>) -> Self {
        let mut member = Self { pool: pool(limits), accounts: Accounts::funded() };
        waiting.into_iter().for_each(|terms| member.receive(&terms, 0));
        member
    }

    fn new(waiting: impl IntoIterator<Item = Terms>) -> Self {
        Self::with(PoolLimits::default(), waiting)
    }

    fn receive(&mut self, terms: &Terms, ms: u64) {
        self.pool.insert(verified(terms), Origin::Network, at(ms), &self.accounts).unwrap();
    }

    fn execute(&mut self, block: &[VerifiedTransaction], ms: u64) {
        let included: Vec<_> =
            block.iter().map(|transaction| (transaction.sender(), transaction.id())).collect();
        block
            .iter()
            .for_each(|transaction| self.accounts.0.get_mut(&transaction.sender()).unwrap().nonce += 1);
        let view = &self.accounts;
        let changed = Changed::Unknown;
        let reverted = Vec::new();
        self.pool.reset(NewTip { tip: TIP, view, changed, included: &included, reverted, now: at(ms) });
    }

    /// The next payloads, all in flight together. Each has gas for one [`heavy`] transaction.
    fn propose(&self, offers: &mut Offers, payloads: usize) -> Vec<VerifiedTransaction> {
        let room = BlockCapacity { gas: Gas(heavy(1, 0).gas), ..ROOM };
        let payload = |_| {
            let selected = self.pool.select_beyond(offers, room, TIP.base_fee);
            offers.begin(selected[0].id().0, selected.iter().map(|transaction| (transaction.id(), 0)));
            selected
        };
        (0..payloads).flat_map(payload).collect()
    }

    /// Whether the leader's next block serves the sender that this member waits for, once it was urged.
    fn is_served_by(&mut self, leader: &mut Self) -> bool {
        let first = self.pool.urge_with().unwrap();
        let _ = leader.pool.urged(1, &first, at(200), &leader.accounts);
        self.execute(&leader.pool.select(ONE, TIP.base_fee), 300);
        self.pool.turn_since().is_none_or(|since| since == at(300))
    }
}

fn holds_except_under(id: &str, rule: impl Fn() -> bool) {
    assert!(rule(), "{id}");
    assert!(!mutant::with(id, rule), "{id} lives");
}

#[test]
fn pbft_18_only_a_block_that_serves_the_first_sender_restarts_the_wait() {
    holds_except_under("pbft-18-any-block-serves", || {
        let mut member = Member::new([terms_of(1, 0), terms_of(1, 1), terms_of(2, 0), terms_of(3, 0)]);
        let mut after = |block: &[VerifiedTransaction], ms| {
            member.execute(block, ms);
            member.pool.turn_since()
        };
        let waits = [
            after(&[], 100),
            after(&[verified(&terms_of(3, 0))], 200),
            after(&[verified(&terms_of(1, 0))], 300),
        ];
        waits == [0, 0, 300].map(|ms| Some(at(ms)))
            && member.pool.urge_with() == Some(verified(&terms_of(2, 0)))
    });
}

#[test]
fn pbft_26_a_wait_counts_from_when_the_transaction_became_runnable() {
    holds_except_under("pbft-26-counts-from-arrival", || {
        let mut member = Member::new([terms_of(1, 1), terms_of(1, 2)]);
        let behind_a_gap = member.pool.oldest_executable();
        member.receive(&terms_of(1, 0), 60_000);
        member.execute(&[verified(&terms_of(1, 0))], 61_000);
        member.execute(&[verified(&terms_of(1, 1))], 62_000);
        (behind_a_gap, member.pool.oldest_executable()) == (None, Some(at(60_000)))
    });
}

#[test]
fn gen_16_a_leader_serves_the_urged_sender_next_even_if_it_is_last_in_its_rotation() {
    holds_except_under("gen-16-urge-ignored", || {
        let mut leader = Member::new((1..30).rev().map(|sender| terms_of(sender, 0)));
        Member::new((1..30).map(|sender| terms_of(sender, 0))).is_served_by(&mut leader)
    });
}

#[test]
fn gen_16_neither_a_rival_that_cannot_run_nor_a_full_pool_keeps_the_urged_transaction_out() {
    holds_except_under("gen-16-rival-stays", || {
        let priced_out = Terms { max_fee: 20, max_tip: 20, ..terms_of(1, 0) };
        Member::new([terms_of(1, 0)]).is_served_by(&mut Member::new([priced_out]))
    });
    holds_except_under("gen-16-rival-stays", || {
        let limits = PoolLimits {
            bytes: 3 * verified(&terms_of(1, 0)).transaction().encoded_length(),
            ..PoolLimits::default()
        };
        let dearer = (2..5).map(|sender| Terms { max_fee: 1_000, ..terms_of(sender, 0) });
        Member::new([terms_of(1, 0)]).is_served_by(&mut Member::with(limits, dearer))
    });
}

#[test]
fn gen_16_each_member_can_prioritise_only_one_sender_at_a_time() {
    let mut leader = Member::new((1..6).map(|sender| terms_of(sender, 0)));
    for (member, sender) in [(2, 5), (1, 4), (2, 3)] {
        leader.pool.urged(member, &verified(&terms_of(sender, 0)), NOW, &leader.accounts).unwrap();
    }
    assert_eq!(
        leader.pool.select(ROOM, TIP.base_fee),
        [4, 3, 1, 2, 5].map(|sender| verified(&terms_of(sender, 0)))
    );
}

#[test]
fn pbft_19_payments_are_proposed_within_two_payloads_despite_many_block_sized_transactions() {
    for earlier in 0..4 {
        holds_except_under("pbft-19-no-weight", || {
            let mut leader = Member::new((1..30).map(|sender| heavy(sender, 0)));
            let mut offers = Offers::default();
            leader.propose(&mut offers, earlier);
            (0..3).for_each(|nonce| leader.receive(&terms_of(30, nonce), 100));
            leader.propose(&mut offers, 2).contains(&verified(&terms_of(30, 2)))
        });
    }
}

#[test]
fn pbft_19_a_crowd_of_payments_does_not_starve_an_older_heavy_transaction() {
    holds_except_under("pbft-19-no-ageing", || {
        let leader = Member::new(
            [heavy(1, 0), heavy(2, 0)].into_iter().chain((3..30).map(|sender| terms_of(sender, 0))),
        );
        leader.propose(&mut Offers::default(), 3).contains(&verified(&heavy(2, 0)))
    });
}

#[test]
fn gen_16_fair_queueing_ignores_the_gas_of_an_urged_transaction_but_not_of_its_successors() {
    let mut leader = Member::new([heavy(1, 0), terms_of(2, 0), heavy(3, 0), heavy(3, 1), heavy(3, 2)]);
    let mut offers = Offers::default();
    leader.propose(&mut offers, 1);
    leader.pool.urged(1, &verified(&heavy(3, 0)), NOW, &leader.accounts).unwrap();
    assert_eq!(
        leader.propose(&mut offers, 3),
        [heavy(3, 0), heavy(3, 1), terms_of(2, 0)].map(|terms| verified(&terms))
    );
}

#[test]
fn pbft_19_heavy_transactions_fill_two_payloads_in_flight_and_hold_back_no_payment_or_urged_sender() {
    holds_except_under("pbft-19-heavy-in-flight", || {
        let whole = |sender| Terms { gas: 2_000_000, ..terms_of(sender, 0) };
        let mut leader = Member::new((1..30).map(whole));
        let mut offers = Offers::default();
        let mut in_flight = |leader: &Member| {
            let room = BlockCapacity { gas: Gas(2_000_000), ..ROOM };
            let payload = || {
                let only = leader.pool.select_beyond(&offers, room, TIP.base_fee).pop()?;
                offers.begin(only.id().0, [(only.id(), 0)]);
                Some(only)
            };
            std::iter::from_fn(payload).collect::<Vec<_>>()
        };
        let first = in_flight(&leader);
        leader.receive(&terms_of(30, 0), 100);
        leader.pool.urged(1, &verified(&whole(9)), NOW, &leader.accounts).unwrap();
        let second = in_flight(&leader);
        leader.execute(&first, 200);
        [first, second, in_flight(&leader)].concat()
            == [whole(1), whole(2), whole(9), terms_of(30, 0), whole(3)].map(|terms| verified(&terms))
    });
}
