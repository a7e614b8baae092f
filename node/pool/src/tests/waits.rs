//! Tests that the mempool knows its longest waits without scanning all senders for each report.

use std::cell::Cell;

use synod_types::UnixMillis;

use crate::fixture::{Accounts, NOW, Terms, pool, verified};
use crate::{Origin, Pool, PoolLimits};

thread_local! {
    static SCANS: Cell<usize> = const { Cell::new(0) };
}

pub(crate) fn count_scan() {
    SCANS.set(SCANS.get() + 1);
}

/// Asserts that the remembered waits equal those of a new scan.
pub(super) fn assert_waits_are_current(pool: &mut Pool) {
    let waits = |pool: &Pool| (pool.oldest_executable(), pool.longest_waiting_sender());
    let remembered = waits(pool);
    pool.turns.forget_waits();
    assert_eq!(remembered, waits(pool));
}

#[test]
fn a_new_base_fee_changes_who_is_waiting() {
    let mut pool = pool(PoolLimits::default());
    let terms = Terms::default();
    pool.insert(verified(&terms), Origin::Local, NOW, &Accounts::funded()).unwrap();
    assert_eq!(pool.oldest_executable(), Some(NOW));

    let later = UnixMillis(NOW.0 + 5);
    pool.ask(terms.max_fee + 1, NOW);
    assert_eq!(pool.oldest_executable(), None);
    pool.ask(terms.max_fee, later);
    assert_eq!(pool.oldest_executable(), Some(later));
}

#[test]
fn reports_after_arrivals_scan_the_senders_once() {
    let mut pool = pool(PoolLimits::default());
    let accounts = Accounts::funded();
    SCANS.set(0);
    for (nonce, sender) in (0..3).flat_map(|nonce| (1..=5).map(move |sender| (nonce, sender))) {
        let now = UnixMillis(NOW.0 + pool.len() as u64);
        let transaction = verified(&Terms { sender, nonce, ..Terms::default() });
        pool.insert(transaction, Origin::Local, now, &accounts).unwrap();
        pool.ask(pool.base_fee(), now);
        assert_eq!((pool.oldest_executable(), pool.turn_since()), (Some(NOW), Some(NOW)));
    }
    assert_eq!(SCANS.get(), 1);
}
