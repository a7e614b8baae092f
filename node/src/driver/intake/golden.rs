//! Pins the encodings of the mempool's peer messages. See [`crate::driver::golden`].

use serde_json::json;
use synod_types::{B256, Bytes, TransactionId};

use super::pool_sync::messages::{IdPage, MempoolRequest, TransactionPiece};
use crate::driver::golden::Samples;

#[test]
fn mempool_messages_keep_their_encoding() {
    let id = TransactionId(B256::repeat_byte(0x1d));
    let transactions = vec![Bytes::from_static(b"pay"), Bytes::from_static(b"call")];
    let mut samples = Samples::default();
    samples.add("mempool/request/List", &MempoolRequest::List { after: 7 });
    samples.add("mempool/request/Give", &MempoolRequest::Give(vec![id]));
    samples.add_fields::<IdPage>("mempool/ids", &json!({"entries": [[8, id]], "more": true}));
    let piece = json!({"transactions": transactions, "done": 3});
    samples.add_fields::<TransactionPiece>("mempool/transactions", &piece);
    samples.add("mempool/gossip", &transactions);
    samples.assert_matches(include_str!("golden.txt"));
}
