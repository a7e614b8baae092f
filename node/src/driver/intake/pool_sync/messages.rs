//! Defines the messages of mempool synchronisation, and their limits.

use alloy_primitives::Bytes;
use serde::{Deserialize, Serialize};
use synod_types::TransactionId;

/// The maximum size of the transactions in flight to or from one peer, in bytes.
pub(super) const PIECE_BYTES: usize = 1024 * 1024;
/// The maximum number of transaction IDs in one page of a mempool listing sent to a peer. `ASKED` is the
/// maximum number of transactions that can be requested at once.
pub(super) const LISTED: usize = 4_096;
pub(super) const ASKED: usize = 1_024;
/// The maximum size of a response: `PIECE_BYTES` of transactions, plus framing and one more transaction.
pub(in crate::driver::intake) const ANSWER_LIMIT: usize = 2 * PIECE_BYTES;

/// A mempool synchronisation request to a peer.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::driver::intake) enum MempoolRequest {
    /// Requests the IDs of the transactions whose arrival sequence number is greater than `after`. The
    /// response is a [`IdPage`].
    List { after: u64 },
    /// Requests as many of these transactions as fit into one response. The response is a
    /// [`TransactionPiece`].
    Give(Vec<TransactionId>),
}

/// One page of a peer's pending transaction IDs, in arrival order.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::driver::intake) struct IdPage {
    /// The arrival sequence number and ID of each transaction.
    pub(super) entries: Vec<(u64, TransactionId)>,
    /// True if more transactions follow this page.
    pub(super) more: bool,
}

/// A response that contains requested transactions.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::driver::intake) struct TransactionPiece {
    /// The requested transactions that are still pending, in encoded form.
    pub(super) transactions: Vec<Bytes>,
    /// The number of requested IDs that this response covers, counted from the start of the request.
    pub(super) done: u32,
}
