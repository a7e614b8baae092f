//! Tests the mempool on a network without fees, and across changes of the chain rules.

use synod_types::{Address, Gas, UnixMillis, VerifiedTransaction};

use crate::fixture::{Accounts, NOW, ROOM, TIP, Terms, address, rules, verified};
use crate::{
    AccountState, AccountView, ChainRules, Changed, NewTip, Origin, Pool, PoolLimits, Rejection, Tip,
};

fn free_rules() -> ChainRules {
    ChainRules { free: true, fee_floor: 0, ..rules() }
}

fn free_pool(limits: PoolLimits) -> Pool {
    Pool::new(limits, free_rules(), Tip { base_fee: 0, ..TIP })
}

fn zero_fee_terms() -> Terms {
    Terms { max_fee: 0, max_tip: 0, value: 0, ..Terms::default() }
}

#[test]
fn a_sender_cannot_crowd_out_the_others_whatever_it_offers() {
    let bytes = verified(&zero_fee_terms()).transaction().encoded_length();
    let mut pool = free_pool(PoolLimits { bytes: 30 * bytes, ..PoolLimits::default() });
    let nobody = Accounts::default();
    let mut insert = |terms| pool.insert(verified(&terms), Origin::Network, NOW, &nobody);
    let greedy = |nonce| Terms { nonce, max_fee: 1 << 60, max_tip: 1 << 60, ..zero_fee_terms() };
    (0..30).for_each(|nonce| drop(insert(greedy(nonce)).unwrap()));
    assert_eq!(insert(greedy(30)), Err(Rejection::ShareUsed));
    for (sender, nonce) in (0..10).flat_map(|nonce| [(2, nonce), (3, nonce)]) {
        insert(Terms { sender, nonce, ..zero_fee_terms() }).unwrap();
    }
    let selected = pool.select(ROOM, 0);
    let shares = [1, 2, 3]
        .map(|sender| selected.iter().filter(|transaction| transaction.sender() == address(sender)).count());
    assert_eq!((shares, pool.fee_to_enter()), ([10, 10, 10], 0));
}

#[test]
fn replacements_at_price_0_are_limited_in_rate_and_never_undone() {
    let mut pool = free_pool(PoolLimits::default());
    let nobody = Accounts::default();
    let version = |data| verified(&Terms { data, ..zero_fee_terms() });
    let mut insert =
        |data, after_ms| pool.insert(version(data), Origin::Local, UnixMillis(NOW.0 + after_ms), &nobody);
    (0..=16).for_each(|data| drop(insert(data, 0).unwrap()));
    assert_eq!(insert(17, 999), Err(Rejection::ReplacedTooOften { existing: version(16).id() }));
    assert!(insert(17, 1_000).is_ok());
    assert_eq!(insert(18, 1_000), Err(Rejection::ReplacedTooOften { existing: version(17).id() }));
    // A peer may still have the original.
    assert_eq!(insert(0, 60_000), Err(Rejection::WasReplaced { by: version(17).id() }));
}

/// A user could otherwise have an honest leader deposed, with a version that only the leader cannot run (GEN-16).
#[test]
fn a_leader_takes_an_urged_transaction_that_it_has_seen_replaced() {
    let mut pool = free_pool(PoolLimits::default());
    let mut accounts = Accounts::funded();
    let original = verified(&zero_fee_terms());
    let dear = verified(&Terms { value: 9, ..zero_fee_terms() });
    for transaction in [&original, &dear] {
        pool.insert(transaction.clone(), Origin::Network, NOW, &accounts).unwrap();
    }
    accounts.set(1, 0, 0);
    let tip = Tip { base_fee: 0, ..TIP };
    pool.reset(NewTip {
        tip,
        view: &accounts,
        changed: Changed::Unknown,
        included: &[],
        reverted: Vec::new(),
        now: NOW,
    });
    assert!(pool.select(ROOM, 0).is_empty());
    pool.urged(2, &original, NOW, &accounts).unwrap();
    assert_eq!(pool.select(ROOM, 0), [original]);
}

/// Sender 2 may not send.
struct Listed;

impl AccountView for Listed {
    fn account(&self, _: &Address) -> AccountState {
        AccountState::default()
    }

    fn permits(&self, transaction: &VerifiedTransaction) -> Result<(), Rejection> {
        if transaction.sender() != address(2) { Ok(()) } else { Err(Rejection::MayNotSend(address(2))) }
    }
}

#[test]
fn a_rule_change_removes_invalid_transactions_and_reprices_the_rest() {
    let mut pool = free_pool(PoolLimits::default());
    let priced = |sender, gas| verified(&Terms { sender, gas, value: 0, ..Terms::default() });
    let [stays, denied, heavy] = [priced(1, 21_000), priced(2, 21_000), priced(3, 2_000_000)];
    let cheap = verified(&Terms { sender: 4, ..zero_fee_terms() });
    for transaction in [&stays, &denied, &heavy, &cheap] {
        pool.insert(transaction.clone(), Origin::Network, NOW, &Accounts::default()).unwrap();
    }
    assert_eq!(pool.select(ROOM, 0).len(), 4);
    assert_eq!(pool.amend(ChainRules { block_gas: Gas(1_000_000), ..rules() }, &Listed).len(), 3);
    assert!(pool.has(stays.id()) && pool.select(ROOM, 0).is_empty(), "its sender has no money for the fee");
    assert_eq!(pool.insert(denied, Origin::Local, NOW, &Listed), Err(Rejection::MayNotSend(address(2))));
}

#[test]
fn after_a_restart_all_replacements_stand_and_no_peer_undoes_them() {
    let mut pool = free_pool(PoolLimits::default());
    let nobody = Accounts::default();
    let [old, new] = [0, 1].map(|data| {
        (0..40).map(|nonce| verified(&Terms { nonce, data, ..zero_fee_terms() })).collect::<Vec<_>>()
    });
    for kept in pool.without_replaced([old.clone(), new.clone()].concat()) {
        pool.insert(kept, Origin::Local, NOW, &nobody).unwrap();
    }
    assert_eq!(pool.select(ROOM, 0), new);
    let again = pool.insert(old[39].clone(), Origin::Network, NOW, &nobody);
    assert_eq!(again, Err(Rejection::WasReplaced { by: new[39].id() }));
}
