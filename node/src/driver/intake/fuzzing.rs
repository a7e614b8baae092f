//! Gives the fuzz targets in `testnet/fuzz` access to the messages of mempool synchronisation. Each function
//! decodes and re-encodes one kind of message.

use synod_network::REQUEST_LIMIT;
use synod_types::codec;

use super::pool_sync::messages::{ANSWER_LIMIT, IdPage, MempoolRequest, TransactionPiece};

/// Reads a request for transaction IDs or transactions.
#[inline]
pub fn mempool_request(bytes: &[u8]) -> Option<Vec<u8>> {
    codec::decode::<MempoolRequest, REQUEST_LIMIT>(bytes).ok().map(|query| codec::encode(&query))
}

/// Reads a response with transaction IDs.
#[inline]
pub fn mempool_listing(bytes: &[u8]) -> Option<Vec<u8>> {
    codec::decode::<IdPage, ANSWER_LIMIT>(bytes).ok().map(|listing| codec::encode(&listing))
}

/// Reads a response with transactions.
#[inline]
pub fn mempool_transactions(bytes: &[u8]) -> Option<Vec<u8>> {
    codec::decode::<TransactionPiece, ANSWER_LIMIT>(bytes).ok().map(|piece| codec::encode(&piece))
}
