//! Tests the mempool from a sender's point of view.

use std::assert_matches;

use synod_types::fork::Forks;
use synod_types::{ForkName, Gas, Height, TransactionId, U256, UnixMillis, VerifiedTransaction};

use crate::fixture::{Accounts, FLOOR, GENESIS, NOW, ROOM, TIP, Terms, address, pool, rules, verified};
use crate::journal::PoolLog;
use crate::{
    BlockCapacity, ChainRules, Changed, Insertion, NewTip, Origin, Pool, PoolLimits, Rejection, ResetReport,
    Tip, Waiting,
};

fn insert(pool: &mut Pool, accounts: &Accounts, terms: Terms) -> Result<Insertion, Rejection> {
    pool.insert(verified(&terms), Origin::Network, NOW, accounts)
}

fn insert_new(pool: &mut Pool, accounts: &Accounts, terms: Terms) -> TransactionId {
    let transaction = verified(&terms);
    let id = transaction.id();
    let result = pool.insert(transaction, Origin::Network, NOW, accounts);
    assert_matches!(result, Ok(Insertion::Added { .. }));
    id
}

fn ids(transactions: &[VerifiedTransaction]) -> Vec<TransactionId> {
    transactions.iter().map(VerifiedTransaction::id).collect()
}

fn apply_block(pool: &mut Pool, accounts: &Accounts, included: &[VerifiedTransaction]) -> ResetReport {
    let included: Vec<_> =
        included.iter().map(|transaction| (transaction.sender(), transaction.id())).collect();
    let new = NewTip {
        tip: TIP,
        view: accounts,
        changed: Changed::Unknown,
        included: &included,
        reverted: Vec::new(),
        now: NOW,
    };
    pool.reset(new)
}

#[test]
fn senders_are_served_round_robin_and_fees_buy_no_turn() {
    let mut pool = pool(PoolLimits::default());
    let accounts = Accounts::funded();
    for nonce in 0..10 {
        insert_new(&mut pool, &accounts, Terms { sender: 1, nonce, max_fee: 1_000_000, ..Terms::default() });
    }
    insert_new(&mut pool, &accounts, Terms { sender: 2, ..Terms::default() });
    insert_new(&mut pool, &accounts, Terms { sender: 3, ..Terms::default() });
    let senders: Vec<_> = pool.select(ROOM, 50).iter().map(VerifiedTransaction::sender).collect();
    let one = address(1);
    let two = address(2);
    let three = address(3);
    assert_eq!(senders[..4], [one, two, three, one]);
    assert_eq!(senders.len(), 12);
}

#[test]
fn an_account_that_delegates_has_one_transaction_in_a_block() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    let waiting =
        [0, 1, 2].map(|nonce| insert_new(&mut pool, &accounts, Terms { nonce, ..Terms::default() }));
    assert_eq!(ids(&pool.select(ROOM, 50)), waiting);
    // Another account's transaction carries its authorization, which uses nonce 0.
    let account = accounts.0.get_mut(&address(1)).unwrap();
    account.nonce = 1;
    account.has_code = true;
    assert_eq!(apply_block(&mut pool, &accounts, &[]).conflicted, waiting[..1]);
    let selected = pool.select(ROOM, 50);
    assert_eq!(ids(&selected), waiting[1..2]);
    accounts.0.get_mut(&address(1)).unwrap().nonce = 2;
    apply_block(&mut pool, &accounts, &selected);
    assert_eq!(ids(&pool.select(ROOM, 50)), waiting[2..]);
}

#[test]
fn a_transaction_whose_nonce_an_authorization_used_is_dropped_without_a_recorded_replacement() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    let first = verified(&Terms::default());
    let second = insert_new(&mut pool, &accounts, Terms { nonce: 1, ..Terms::default() });
    accounts.set(1, 2, u128::MAX);
    assert_eq!(apply_block(&mut pool, &accounts, &[first]).conflicted, [second]);
    assert_eq!(pool.replaced_by(second), None);
}

#[test]
fn the_floor_for_data_and_the_cap_on_gas_are_checked_on_arrival() {
    let forks = Forks::beginning_with(ForkName::Osaka);
    let cap = Gas(1_000_000);
    let mut pool =
        Pool::new(PoolLimits::default(), ChainRules { forks, transaction_gas: Some(cap), ..rules() }, TIP);
    let mut offer = |nonce, gas| {
        insert(&mut pool, &Accounts::funded(), Terms { nonce, gas, data: 100, ..Terms::default() })
    };
    assert_eq!(offer(0, 21_999), Err(Rejection::GasTooLow { limit: Gas(21_999), needed: Gas(22_000) }));
    assert_eq!(offer(0, cap.0 + 1), Err(Rejection::GasAboveCap { limit: Gas(cap.0 + 1), cap }));
    assert!(offer(0, 22_000).is_ok() && offer(1, cap.0).is_ok());
}

/// Twenty senders, and five places in a block. After four blocks each sender had one place, however many
/// transactions the others added.
#[test]
fn a_served_sender_goes_to_the_end_of_the_queue() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    for sender in 0..20 {
        for nonce in 0..if sender < 5 { 20 } else { 1 } {
            insert_new(&mut pool, &accounts, Terms { sender, nonce, ..Terms::default() });
        }
    }
    let mut served = std::collections::BTreeMap::new();
    for _ in 0..4 {
        let block = pool.select(BlockCapacity { transactions: 5, ..ROOM }, 50);
        assert_eq!(block.len(), 5);
        for transaction in &block {
            *served.entry(transaction.sender()).or_insert(0) += 1;
            let account = accounts.0.get_mut(&transaction.sender()).unwrap();
            account.nonce += 1;
        }
        let report = apply_block(&mut pool, &accounts, &block);
        assert_eq!(report.included.len(), 5);
    }
    assert_eq!(served.len(), 20);
    assert!(served.values().all(|count| *count == 1));
}

/// A large transaction never fits behind others. In time its sender is first in line, and an empty block has
/// room.
#[test]
fn a_large_transaction_gets_its_turn() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    for nonce in 0..30 {
        for sender in 1..4 {
            insert_new(&mut pool, &accounts, Terms { sender, nonce, ..Terms::default() });
        }
    }
    let large = insert_new(&mut pool, &accounts, Terms { sender: 4, gas: 5 * 21_000, ..Terms::default() });
    let room = BlockCapacity { gas: synod_types::Gas(6 * 21_000), ..ROOM };
    for block in 0.. {
        assert!(block < 3, "three senders come before it");
        let selected = pool.select(room, 50);
        if ids(&selected).contains(&large) {
            break;
        }
        for transaction in &selected {
            accounts.0.get_mut(&transaction.sender()).unwrap().nonce += 1;
        }
        apply_block(&mut pool, &accounts, &selected);
    }
}

#[test]
fn cry_3_a_replacement_pays_ten_percent_more_fee_and_tip() {
    let mut pool = pool(PoolLimits::default());
    let accounts = Accounts::funded();
    let with = |max_fee, max_tip| Terms { max_fee, max_tip, ..Terms::default() };
    let first = insert_new(&mut pool, &accounts, with(101, 10));
    for (fee, tip) in [(101, 10), (111, 11), (112, 10), (1_000, 10), (111, 100), (90, 9)] {
        let different = Terms { value: 6, ..with(fee, tip) };
        let refused = insert(&mut pool, &accounts, different);
        let expected = Rejection::ReplacementUnderpriced { existing: first, fee_needed: 112, tip_needed: 11 };
        assert_eq!(refused, Err(expected), "{fee} {tip}");
    }
    let result = insert(&mut pool, &accounts, with(112, 11)).unwrap();
    assert_eq!(result, Insertion::Added { replaced: Some(first), evicted: Vec::new() });
    assert_eq!(pool.len(), 1);
    assert!(pool.find(first).is_none());
}

#[test]
fn replacing_a_transaction_with_a_zero_tip_requires_a_nonzero_tip() {
    let mut pool = pool(PoolLimits::default());
    let accounts = Accounts::funded();
    insert_new(&mut pool, &accounts, Terms { max_fee: 100, max_tip: 0, ..Terms::default() });
    assert!(insert(&mut pool, &accounts, Terms { max_fee: 110, max_tip: 0, ..Terms::default() }).is_err());
    insert_new(&mut pool, &accounts, Terms { max_fee: 110, max_tip: 1, ..Terms::default() });
}

#[test]
fn rpc_4_submitting_again_changes_nothing_but_may_make_it_local() {
    let mut pool = pool(PoolLimits::default());
    let accounts = Accounts::funded();
    let transaction = verified(&Terms::default());
    pool.insert(transaction.clone(), Origin::Network, NOW, &accounts).unwrap();
    for (origin, newly_local) in [(Origin::Network, false), (Origin::Local, true), (Origin::Local, false)] {
        let again = pool.insert(transaction.clone(), origin, NOW, &accounts).unwrap();
        assert_eq!(again, Insertion::Known { newly_local });
    }
    assert_eq!((pool.len(), pool.local_bytes()), (1, pool.bytes()));
    assert_eq!(pool.local().count(), 1);
}

#[test]
fn cry_5_only_the_next_1024_nonces_of_an_account_are_accepted() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    accounts.set(1, 7, u128::MAX);
    let at = |nonce| Terms { nonce, ..Terms::default() };
    insert_new(&mut pool, &accounts, at(1_030));
    let too_high = insert(&mut pool, &accounts, at(1_031));
    assert_eq!(too_high, Err(Rejection::NonceTooHigh { nonce: 1_031, expected: 7, highest: 1_030 }));
    let too_low = insert(&mut pool, &accounts, at(6));
    assert_eq!(too_low, Err(Rejection::NonceTooLow { nonce: 6, expected: 7 }));
    assert_matches!(insert(&mut pool, &accounts, at(u64::MAX)), Err(Rejection::NonceTooHigh { .. }));
}

#[test]
fn a_transaction_that_can_never_be_included_is_rejected_on_submission() {
    let mut pool = pool(PoolLimits::default());
    let accounts = Accounts::funded();
    let mut refused = |terms| insert(&mut pool, &accounts, terms).unwrap_err();
    let low = Terms { max_fee: FLOOR - 1, max_tip: 0, ..Terms::default() };
    assert_matches!(refused(low), Rejection::FeeTooLow { .. });
    assert_matches!(refused(Terms { gas: 20_999, ..Terms::default() }), Rejection::GasTooLow { .. });
    assert_matches!(refused(Terms { gas: 10_000_001, ..Terms::default() }), Rejection::GasTooHigh { .. });
    assert_matches!(refused(Terms { data: 128 * 1024, ..Terms::default() }), Rejection::TooLarge { .. });
    let past = Terms { valid_until: Some(TIP.height.0), ..Terms::default() };
    assert_matches!(refused(past), Rejection::Expired { next: Height(11), .. });
    let overflowing = Terms { max_fee: u128::MAX, gas: 10_000_000, ..Terms::default() };
    assert_matches!(refused(overflowing), Rejection::InsufficientFunds { .. });
    insert_new(&mut pool, &accounts, Terms { valid_until: Some(TIP.height.0 + 1), ..Terms::default() });
}

#[test]
fn a_transaction_is_rejected_if_pending_ones_already_use_the_balance() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::default();
    let one = 100 * 21_000 + 5;
    accounts.set(1, 0, 2 * one);
    insert_new(&mut pool, &accounts, Terms::default());
    insert_new(&mut pool, &accounts, Terms { nonce: 1, ..Terms::default() });
    let third = insert(&mut pool, &accounts, Terms { nonce: 2, ..Terms::default() });
    let cost = U256::from(one);
    let balance = U256::from(2 * one);
    assert_eq!(third, Err(Rejection::InsufficientFunds { cost, waiting: balance, balance }));
}

#[test]
fn a_full_pool_evicts_the_cheapest_tail_and_refuses_what_is_cheaper_still() {
    let size = verified(&Terms::default()).transaction().to_bytes().len();
    let limits = PoolLimits { bytes: 4 * size, ..PoolLimits::default() };
    let mut pool = pool(limits);
    let accounts = Accounts::funded();
    let of = |sender, nonce, max_fee| Terms { sender, nonce, max_fee, ..Terms::default() };
    // Sender 1's first transaction pays least of all, but one that pays more depends on it.
    insert_new(&mut pool, &accounts, of(1, 0, 20));
    let dear = insert_new(&mut pool, &accounts, of(1, 1, 500));
    let cheap = insert_new(&mut pool, &accounts, of(2, 0, 100));
    insert_new(&mut pool, &accounts, of(3, 0, 200));
    assert_eq!(pool.fee_to_enter(), 101);
    let refused = insert(&mut pool, &accounts, of(4, 0, 100)).unwrap_err();
    assert_eq!(refused, Rejection::PoolFull { cheapest: 100 });
    let entered = insert(&mut pool, &accounts, of(4, 0, 101)).unwrap();
    assert_eq!(entered, Insertion::Added { replaced: None, evicted: vec![cheap] });
    assert!(pool.find(dear).is_some());
}

/// The eviction index is dropped when the pool empties. A sender that stayed must be in the next one.
#[test]
fn a_pool_that_fills_for_the_second_time_evicts_what_stayed_from_the_first() {
    let size = verified(&Terms::default()).transaction().to_bytes().len();
    let limits = PoolLimits { bytes: 8 * size, ..PoolLimits::default() };
    let mut pool = pool(limits);
    let mut accounts = Accounts::funded();
    let of = |sender, nonce, max_fee| Terms { sender, nonce, max_fee, ..Terms::default() };
    let cheap = insert_new(&mut pool, &accounts, of(0, 0, 60));
    let crowd = |nonce| (1..8).map(move |sender| of(sender, nonce, 200));
    for terms in crowd(0) {
        insert_new(&mut pool, &accounts, terms);
    }
    assert_eq!(pool.fee_to_enter(), 61);

    let block: Vec<_> = crowd(0).map(|terms| verified(&terms)).collect();
    (1..8).for_each(|sender| accounts.set(sender, 1, u128::MAX));
    assert_eq!(apply_block(&mut pool, &accounts, &block).included.len(), 7);
    assert_eq!((pool.eviction_candidates().count(), pool.fee_to_enter()), (0, 0));

    for terms in crowd(1) {
        insert_new(&mut pool, &accounts, terms);
    }
    let entered = insert(&mut pool, &accounts, of(8, 0, 100)).unwrap();
    assert_eq!(entered, Insertion::Added { replaced: None, evicted: vec![cheap] });
}

#[test]
fn non_executable_transactions_are_evicted_first_whatever_their_fee() {
    let size = verified(&Terms::default()).transaction().to_bytes().len();
    let limits = PoolLimits { bytes: 3 * size, ..PoolLimits::default() };
    let mut pool = pool(limits);
    let accounts = Accounts::funded();
    let gapped = insert_new(&mut pool, &accounts, Terms { nonce: 5, max_fee: 1 << 60, ..Terms::default() });
    insert_new(&mut pool, &accounts, Terms { sender: 2, ..Terms::default() });
    insert_new(&mut pool, &accounts, Terms { sender: 3, ..Terms::default() });
    let entered = insert(&mut pool, &accounts, Terms { sender: 4, max_fee: 60, ..Terms::default() }).unwrap();
    assert_eq!(entered, Insertion::Added { replaced: None, evicted: vec![gapped] });
    let late = insert(&mut pool, &accounts, Terms { nonce: 5, max_fee: 1 << 60, ..Terms::default() });
    assert_matches!(late, Err(Rejection::PoolFull { .. }));
}

#[test]
fn each_pending_transaction_reports_why_it_is_not_yet_included() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    let turn = insert_new(&mut pool, &accounts, Terms::default());
    let cheap = insert_new(&mut pool, &accounts, Terms { nonce: 1, max_fee: 49, ..Terms::default() });
    let behind = insert_new(&mut pool, &accounts, Terms { nonce: 2, ..Terms::default() });
    let gap = insert_new(&mut pool, &accounts, Terms { sender: 2, nonce: 1, ..Terms::default() });
    let poor = insert_new(&mut pool, &accounts, Terms { sender: 3, ..Terms::default() });
    accounts.set(3, 0, 7);
    apply_block(&mut pool, &accounts, &[]);
    let low = Waiting::BaseFee { base_fee: 50, max_fee: 49 };
    assert_eq!(pool.waiting(turn, 50), Some(Waiting::Turn));
    assert_eq!(pool.waiting(cheap, 50), Some(low.clone()));
    assert_eq!(pool.waiting(behind, 50), Some(Waiting::Behind { nonce: 1, reason: Box::new(low) }));
    assert_eq!(pool.waiting(gap, 50), Some(Waiting::Gap { missing: 0 }));
    let needed = U256::from(100 * 21_000 + 5);
    let balance = U256::from(7);
    assert_eq!(pool.waiting(poor, 50), Some(Waiting::Funds { needed, balance }));
    assert_eq!(pool.waiting(TransactionId::default(), 50), None);
    // A lower base fee blocks no transaction, whatever the pool heard last.
    assert_eq!([turn, cheap, behind].map(|id| pool.waiting(id, 49)), [(); 3].map(|()| Some(Waiting::Turn)));
}

#[test]
fn waiting_time_counts_from_arrival_or_from_when_the_base_fee_became_affordable() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    let later = |seconds: u64| UnixMillis(NOW.0 + 1_000 * seconds);
    let came = |pool: &mut Pool, sender, max_fee, at| {
        let one = verified(&Terms { sender, max_fee, ..Terms::default() });
        let id = one.id();
        pool.insert(one, Origin::Network, later(at), &accounts).unwrap();
        id
    };
    // It arrived at 1 and could not pay until 5.
    came(&mut pool, 1, 45, 1);
    assert_eq!(pool.oldest_executable(), None);
    pool.ask(46, later(4));
    assert_eq!(pool.oldest_executable(), None);
    pool.ask(45, later(5));
    assert_eq!(pool.oldest_executable(), Some(later(5)));
    // One that arrives after that fall and pays as much does not count as waiting longer. One that could pay
    // when it arrived does.
    came(&mut pool, 2, 45, 7);
    assert_eq!(pool.oldest_executable(), Some(later(5)));
    let first = came(&mut pool, 3, 100, 3);
    assert_eq!(pool.oldest_executable(), Some(later(3)));
    // The fee rises above two of them, and falls below them again.
    pool.ask(60, later(8));
    pool.ask(40, later(9));
    assert_eq!(pool.oldest_executable(), Some(later(3)));
    accounts.set(3, 1, u128::MAX);
    pool.reset(NewTip {
        tip: Tip { base_fee: 40, ..TIP },
        view: &accounts,
        changed: Changed::Unknown,
        included: &[(address(3), first)],
        reverted: Vec::new(),
        now: later(10),
    });
    assert_eq!(pool.oldest_executable(), Some(later(9)));
}

#[test]
fn pow_9_a_reorg_returns_transactions_in_nonce_order_and_drops_what_conflicts() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    let chain: Vec<_> = (0..5).map(|nonce| verified(&Terms { nonce, ..Terms::default() })).collect();
    let waiting = verified(&Terms { nonce: 5, ..Terms::default() });
    accounts.set(1, 5, u128::MAX);
    pool.insert(waiting.clone(), Origin::Network, NOW, &accounts).unwrap();
    // The new branch has another transaction at nonce 0 and the same one at nonce 1.
    accounts.set(1, 2, u128::MAX);
    let rival = verified(&Terms { value: 77, ..Terms::default() });
    let included = [(rival.sender(), rival.id()), (chain[1].sender(), chain[1].id())];
    let reverted =
        vec![chain[3].clone(), chain[0].clone(), chain[1].clone(), chain[4].clone(), chain[2].clone()];
    let report = pool.reset(NewTip {
        tip: TIP,
        view: &accounts,
        changed: Changed::Accounts(&[address(1)]),
        included: &included,
        reverted,
        now: NOW,
    });
    assert_eq!(report.returned, ids(&chain[2..]));
    let lost = (chain[0].id(), Rejection::NonceTooLow { nonce: 0, expected: 2 });
    assert_eq!(report.not_returned, [lost]);
    let expected = [&ids(&chain[2..])[..], &[waiting.id()]].concat();
    assert_eq!(ids(&pool.select(ROOM, 50)), expected);
}

/// The losing branch held a payment, and a transaction that spends it. Both return, and the second waits for
/// the first.
#[test]
fn pow_9_a_transaction_funded_by_a_reverted_payment_is_reinserted_and_waits_for_the_funds() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    let payment = verified(&Terms { sender: 2, to: 1, value: 1 << 40, ..Terms::default() });
    let spending = verified(&Terms { sender: 1, to: 3, ..Terms::default() });
    accounts.set(1, 0, 0);
    let report = pool.reset(NewTip {
        tip: TIP,
        view: &accounts,
        changed: Changed::Unknown,
        included: &[],
        reverted: vec![payment.clone(), spending.clone()],
        now: NOW,
    });
    assert_eq!(report.returned, [payment.id(), spending.id()]);
    assert_eq!(ids(&pool.select(ROOM, 50)), [payment.id()]);
    assert_matches!(pool.waiting(spending.id(), TIP.base_fee), Some(Waiting::Funds { .. }));
    accounts.set(1, 0, 1 << 40);
    accounts.set(2, 1, u128::MAX);
    let report = apply_block(&mut pool, &accounts, std::slice::from_ref(&payment));
    assert_eq!(report.included, [payment.id()]);
    assert_eq!(ids(&pool.select(ROOM, 50)), [spending.id()]);
}

#[test]
fn pow_10_transactions_leave_when_their_last_height_has_passed() {
    let mut pool = pool(PoolLimits::default());
    let accounts = Accounts::funded();
    let until = |sender, height| Terms { sender, valid_until: Some(height), ..Terms::default() };
    let eleven = insert_new(&mut pool, &accounts, until(1, 11));
    let twelve = insert_new(&mut pool, &accounts, until(2, 12));
    let mut to = |height| {
        pool.reset(NewTip {
            tip: Tip { height: Height(height), base_fee: 50 },
            view: &accounts,
            changed: Changed::Accounts(&[]),
            included: &[],
            reverted: Vec::new(),
            now: NOW,
        })
        .expired
    };
    assert_eq!(to(10), []);
    assert_eq!(to(11), [eleven]);
    assert_eq!(to(12), [twelve]);
}

/// After a restart the journal returns the local submissions. The nonce check refuses those that were
/// included meanwhile, and the rest waits again.
#[test]
fn local_submissions_come_back_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pool.log");
    let mut accounts = Accounts::funded();
    let (mut log, _) = PoolLog::open(&path, GENESIS, true).unwrap();
    let mut before = pool(PoolLimits::default());
    for nonce in 0..4 {
        let transaction = verified(&Terms { nonce, ..Terms::default() });
        before.insert(transaction.clone(), Origin::Local, NOW, &accounts).unwrap();
        log.append(&[transaction.transaction().to_bytes()]).unwrap();
    }
    drop((log, before));
    accounts.set(1, 2, u128::MAX);
    let (mut log, recovered) = PoolLog::open(&path, GENESIS, true).unwrap();
    let mut after = pool(PoolLimits::default());
    let verdicts = recovered.transactions.into_iter().map(|transaction| {
        let transaction = transaction.verify(&crate::fixture::CHAIN).unwrap();
        after.insert(transaction, Origin::Local, NOW, &accounts).is_ok()
    });
    assert_eq!(verdicts.collect::<Vec<_>>(), [false, false, true, true]);
    log.compact(after.local().map(VerifiedTransaction::transaction)).unwrap();
    assert_eq!(PoolLog::open(&path, GENESIS, true).unwrap().1.transactions.len(), 2);
}

/// A sender may ask for a payment that another one has replaced. The pool names the replacement, whether it
/// paid a higher fee in the pool or came in a block without being seen here before.
#[test]
fn cry_3_the_replacement_of_a_transaction_is_recorded_whether_pending_or_included() {
    let mut pool = pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    let payments: Vec<_> = (0..3).map(|nonce| verified(&Terms { nonce, ..Terms::default() })).collect();
    for payment in &payments {
        pool.insert(payment.clone(), Origin::Network, NOW, &accounts).unwrap();
    }
    let Terms { max_fee, max_tip, .. } = Terms::default();
    let dearer = Terms { max_fee: 2 * max_fee, max_tip: 2 * max_tip, ..Terms::default() };
    let bumped = verified(&dearer);
    pool.insert(bumped.clone(), Origin::Network, NOW, &accounts).unwrap();
    assert_eq!(pool.replaced_by(payments[0].id()), Some(bumped.id()));
    assert_eq!(pool.replaced_by(bumped.id()), None);

    let unseen = verified(&Terms { nonce: 1, value: 77, ..Terms::default() });
    accounts.set(1, 2, u128::MAX);
    let sender = bumped.sender();
    pool.reset(NewTip {
        tip: TIP,
        view: &accounts,
        changed: Changed::Unknown,
        included: &[(sender, bumped.id()), (sender, unseen.id())],
        reverted: Vec::new(),
        now: NOW,
    });
    assert_eq!(pool.replaced_by(payments[1].id()), Some(unseen.id()));
    assert_eq!(pool.replaced_by(payments[0].id()), Some(bumped.id()), "still");
    assert_eq!((pool.replaced_by(bumped.id()), pool.replaced_by(payments[2].id())), (None, None));
}
