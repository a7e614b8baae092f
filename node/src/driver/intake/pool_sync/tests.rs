//! Tests both sides of mempool synchronisation together, without a network.

use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use synod_pool::fixture::{Accounts, CHAIN, NOW, Terms, pool, verified};
use synod_pool::{Origin, Pool, PoolLimits};
use synod_types::{Transaction, UnixMillis, codec};

use super::messages::{ANSWER_LIMIT, ASKED, IdPage, LISTED, MempoolRequest, PIECE_BYTES, TransactionPiece};
use super::schedule::{LONGEST_ROUND, PAUSE, PeerSync, ROUND, finish_step};
use super::serving::{GRACE_MS, LISTED_WHILE_DOWNLOADING, answer, list};
use super::step::{RequestedIds, SyncStepResult};

const LATER: UnixMillis = UnixMillis(NOW.0 + GRACE_MS);

/// Returns a mempool with `count` transactions of `data` bytes each, from 30 senders.
fn pool_with(count: u64, data: usize) -> Pool {
    let mut pool = pool(PoolLimits::default());
    for number in 0..count {
        let terms = Terms { sender: (number % 30) as u8, nonce: number / 30, data, ..Terms::default() };
        pool.insert(verified(&terms), Origin::Local, NOW, &Accounts::funded()).unwrap();
    }
    pool
}

fn response_to<T: Serialize + DeserializeOwned>(there: &Pool, query: &MempoolRequest) -> T {
    let answer = answer(there, &codec::encode(query), LATER, false).unwrap();
    codec::decode::<T, ANSWER_LIMIT>(&answer).unwrap()
}

/// Runs one list-and-fetch exchange like `SyncStep::run`, but without a network.
fn fetch(here: &mut Pool, there: &Pool, after: u64) -> SyncStepResult {
    let listing: IdPage = response_to(there, &MempoolRequest::List { after });
    let lacking: Vec<_> =
        listing.entries.iter().filter(|(_, id)| here.find(*id).is_none()).copied().collect();
    if lacking.is_empty() {
        return SyncStepResult::all_known(&listing, after);
    }
    let ids = lacking.iter().take(ASKED).map(|(_, id)| *id).collect();
    let piece: TransactionPiece = response_to(there, &MempoolRequest::Give(ids));
    assert!(piece.transactions.iter().map(|encoded| encoded.len()).sum::<usize>() <= PIECE_BYTES);
    for bytes in &piece.transactions {
        let verified = Transaction::from_bytes(bytes).unwrap().verify(&CHAIN).unwrap();
        here.insert(verified, Origin::Network, LATER, &Accounts::funded()).unwrap();
    }
    let turn = SyncStepResult::from_response(&listing, &lacking, ASKED, &piece).unwrap();
    SyncStepResult { admitted: turn.fetched, ..turn }
}

#[test]
fn sync_fetches_all_missing_transactions_in_pieces_and_skips_known_ones() {
    // 9 MB of large transactions, then more small ones than one listing holds.
    for (count, data) in [(100, 90_000), (LISTED as u64 / 3 + 300, 0)] {
        let there = pool_with(count, data);
        let mut here = pool_with(count / 3, data);
        let mut after = 0;
        let mut turns = 0;
        let mut fetched = 0;
        loop {
            let turn = fetch(&mut here, &there, after);
            assert!(turn.cursor > after || turn.reached_end, "it makes progress: {turn:?}");
            after = turn.cursor;
            turns += 1;
            fetched += turn.fetched;
            if turn.reached_end {
                break;
            }
        }
        assert_eq!((here.len(), fetched as u64), (there.len(), count - count / 3));
        assert!(turns > 1);
        assert_eq!(fetch(&mut here, &there, 0).fetched, 0);
    }
}

#[test]
fn a_transaction_is_requested_from_one_peer_at_a_time() {
    let there = pool_with(5, 0);
    let under_way = RequestedIds::default();
    let lacking = list(&there, 0, LATER, LISTED).entries;
    let first = under_way.claim(&lacking[2..4]);
    assert_eq!(first.ids.len(), 2);
    let second = under_way.claim(&lacking);
    assert_eq!(second.ids.len(), 2, "the two before them");
    assert!(under_way.claim(&lacking).ids.is_empty());
    drop((first, second));
    assert_eq!(under_way.claim(&lacking).ids.len(), 5);
    assert!(under_way.lock().is_empty());
}

#[test]
fn a_page_of_ids_is_kept_until_it_is_used_up() {
    let there = pool_with(5, 0);
    let places: Vec<u64> = list(&there, 0, LATER, LISTED).entries.iter().map(|(cursor, _)| *cursor).collect();
    let unread_after = |cursor, reached_end| {
        let mut sync = PeerSync::new(Duration::ZERO, Instant::now());
        finish_step(
            &mut sync,
            Ok((
                SyncStepResult { cursor, fetched: 0, admitted: 0, reached_end },
                list(&there, 0, LATER, LISTED),
            )),
        );
        sync.unread.map(|listing| listing.entries.len())
    };
    assert_eq!(unread_after(0, false), Some(5));
    assert_eq!(unread_after(places[1], false), Some(3));
    assert_eq!(unread_after(places[4], false), None);
    assert_eq!(unread_after(places[1], true), None);
}

#[test]
fn a_node_with_a_long_download_lists_its_mempool_in_short_pages() {
    let there = pool_with(100, 0);
    let query = codec::encode(&MempoolRequest::List { after: 0 });
    for (is_downloading, length, more) in [(false, 100, false), (true, LISTED_WHILE_DOWNLOADING, true)] {
        let response = answer(&there, &query, LATER, is_downloading).unwrap();
        let page = codec::decode::<IdPage, ANSWER_LIMIT>(&response).unwrap();
        assert_eq!((page.entries.len(), page.more), (length, more));
    }
}

#[test]
fn a_new_transaction_is_listed_only_after_the_gossip_delay() {
    let there = pool_with(1, 0);
    assert_eq!(list(&there, 0, NOW, LISTED).entries, []);
    assert_eq!(list(&there, 0, LATER, LISTED).entries.len(), 1);
    assert!(answer(&there, b"no question", LATER, false).is_none());
}

#[test]
fn a_response_that_does_not_match_the_request_is_rejected() {
    let there = pool_with(3, 0);
    let listing = list(&there, 0, LATER, LISTED);
    let lacking = &listing.entries[1..];
    let of_piece = |transactions: usize, done| {
        let piece = TransactionPiece { transactions: vec![Bytes::new(); transactions], done };
        SyncStepResult::from_response(&listing, lacking, ASKED, &piece)
            .map(|turn| (turn.cursor, turn.reached_end))
    };
    assert_eq!(of_piece(1, 1), Some((lacking[0].0, false)));
    assert_eq!(of_piece(0, 2), Some((lacking[1].0, true)), "they are in a block by now");
    for (transactions, done) in [(0, 0), (2, 1), (0, 3), (0, u32::MAX)] {
        assert_eq!(of_piece(transactions, done), None);
    }
}

#[test]
fn sync_backs_off_while_a_peer_has_no_new_transactions() {
    let start = Instant::now();
    let mut sync = PeerSync::new(Duration::ZERO, start);
    let through = |admitted| SyncStepResult { cursor: 7, fetched: admitted, admitted, reached_end: true };
    sync.advance(&through(3), start);
    assert_eq!((sync.cursor, sync.next), (7, start + PAUSE));
    sync.advance(&through(0), start + ROUND);
    assert_eq!((sync.cursor, sync.round), (0, ROUND), "this round brought something");
    let mut now = start + ROUND;
    for _ in 0..9 {
        now = sync.round_ends;
        sync.advance(&through(0), now);
    }
    assert_eq!(sync.round, LONGEST_ROUND);
    let piece = |admitted| SyncStepResult { cursor: 9, fetched: 2, admitted, reached_end: false };
    sync.advance(&piece(2), now);
    assert!(sync.is_due(now), "the next piece is asked for at once");
    sync.advance(&piece(0), now);
    assert!(!sync.is_due(now), "after a piece that was refused here there is a pause");
}
