//! Selects the pending transactions that this node lists or sends to a peer.

use alloy_primitives::Bytes;
use synod_network::REQUEST_LIMIT;
use synod_pool::{Listed, Pool};
use synod_types::{TransactionId, UnixMillis, codec};

use super::messages::{ASKED, IdPage, LISTED, MempoolRequest, PIECE_BYTES, TransactionPiece};

/// The size of a page while this node has a long download. On a slow link, full pages for several peers would delay
/// this node's own request for so long that its receiver seems silent, and a second peer then sends the same piece.
pub(super) const LISTED_WHILE_DOWNLOADING: usize = 32;
/// The minimum age of a transaction before it is listed to peers, in milliseconds. The delay gives gossip
/// time to deliver it.
pub(super) const GRACE_MS: u64 = 1_000;

/// Responds to a peer's mempool synchronisation request. Returns `None` if the request is malformed.
pub(in crate::driver::intake) fn answer(
    pool: &Pool,
    query: &[u8],
    now: UnixMillis,
    is_downloading: bool,
) -> Option<Bytes> {
    let page_size = if is_downloading { LISTED_WHILE_DOWNLOADING } else { LISTED };
    match codec::decode::<MempoolRequest, REQUEST_LIMIT>(query).ok()? {
        MempoolRequest::List { after } => Some(codec::encode(&list(pool, after, now, page_size)).into()),
        MempoolRequest::Give(ids) => Some(codec::encode(&requested_transactions(pool, &ids)).into()),
    }
}

pub(super) fn list(pool: &Pool, after: u64, now: UnixMillis, page_size: usize) -> IdPage {
    let mut old = pool.arrivals(after).take_while(|(_, listed)| is_past_grace_period(listed, now));
    let entries: Vec<_> =
        old.by_ref().take(page_size).map(|(place, listed)| (place, listed.transaction.id())).collect();
    IdPage { entries, more: old.next().is_some() }
}

fn is_past_grace_period(listed: &Listed<'_>, now: UnixMillis) -> bool {
    listed.received.0.saturating_add(GRACE_MS) <= now.0
}

fn requested_transactions(pool: &Pool, ids: &[TransactionId]) -> TransactionPiece {
    let mut transactions = Vec::new();
    let mut room = PIECE_BYTES;
    let mut done = 0;
    for id in ids.iter().take(ASKED) {
        if let Some(listed) = pool.find(*id) {
            let Some(left) = room.checked_sub(listed.bytes) else { break };
            room = left;
            transactions.push(listed.transaction.transaction().to_bytes().into());
        }
        done += 1;
    }
    TransactionPiece { transactions, done }
}
