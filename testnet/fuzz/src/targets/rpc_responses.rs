//! Fuzzes what clients parse: JSON-RPC responses and their results, and node URLs. No connection is opened.

use std::hint::black_box;

use serde_json::{Value, json};
use synod_api::client::{Url, decode_batch_response, decode_response};
use synod_api::types::{ApiError, BlockView, ErrorCode, Event, TransactionView, revert_reason};
use synod_hostile::Decoder;
use synod_ledger::testing;
use synod_types::{Address, B256, BlockHash, U256};

use crate::chain;
use crate::oracles::{json_round_trip, parser};

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    let mut decoders = vec![response(), batch_response(), revert_data(), url()];
    decoders.extend(results());
    decoders
}

fn response() -> Decoder {
    let samples = [json!({"jsonrpc": "2.0", "id": 0, "result": [1]}), error_response()];
    parser("JSON-RPC response", samples.map(|sample| sample.to_string().into_bytes()).into(), |bytes| {
        let Ok(result) = decode_response::<Value>(bytes) else { return false };
        black_box(result.map_err(|refusal| refusal.to_string())).ok();
        true
    })
}

fn batch_response() -> Decoder {
    const CALLS: usize = 2;
    let sample = json!([error_response(), {"jsonrpc": "2.0", "id": 0, "result": 5}]);
    parser("JSON-RPC batch response", vec![sample.to_string().into_bytes()], |bytes| {
        let Ok(Ok(results)) = decode_batch_response::<u64>(bytes, CALLS) else { return false };
        assert_eq!(results.len(), CALLS);
        true
    })
}

fn error_response() -> Value {
    let refusal =
        ApiError::new(ErrorCode::Busy, "the node is busy").hint("try again").details(json!({"limit": 1}));
    let error = json!({"code": refusal.code.number(), "message": refusal.message, "data": refusal.to_data()});
    json!({"jsonrpc": "2.0", "id": 1, "error": error})
}

fn results() -> [Decoder; 3] {
    let genesis = testing::genesis();
    let block = chain::blocks(&genesis).remove(0);
    let blocks = [true, false].map(|is_full| json!(BlockView::new(&block, is_full, genesis.hash())));
    let views = block.transactions.iter().map(|transaction| {
        TransactionView::new(transaction, transaction.id(genesis.hash()), transaction.sender())
    });
    let transactions: Vec<_> = views.map(|view| json!(view)).collect();
    [
        json_round_trip::<BlockView>("block", &blocks),
        json_round_trip::<TransactionView>("transaction", &transactions),
        json_round_trip::<Event>("event", &[event()]),
    ]
}

fn event() -> Value {
    let hash = BlockHash(B256::repeat_byte(5)).to_string();
    let block = json!({
        "hash": hash, "height": 12, "parent": hash, "time": 1_700_000_000_000_u64, "transactions": 1,
        "gas_used": 21_000, "fee_recipient": Address::repeat_byte(1),
    });
    json!({"kind": "block", "cursor": format!("12:{hash}"), "block": block})
}

/// A contract writes this data, and the CLI prints the reason.
fn revert_data() -> Decoder {
    const ERROR_SELECTOR: [u8; 4] = [0x08, 0xc3, 0x79, 0xa0];
    const PANIC_SELECTOR: [u8; 4] = [0x4e, 0x48, 0x7b, 0x71];
    let word = |number: u8| U256::from(number).to_be_bytes::<32>();
    let error = [&ERROR_SELECTOR[..], &word(32), &word(32), &[b'a'; 32]].concat();
    let panic = [&PANIC_SELECTOR[..], &word(0x11)].concat();
    parser("revert data", vec![error, panic], |bytes| {
        let Some(reason) = revert_reason(bytes) else { return false };
        assert!(!reason.contains(char::is_control), "the reason could control a terminal: {reason:?}");
        true
    })
}

fn url() -> Decoder {
    let samples = ["8545", "https://al:token@node.example/paris/", "http://[::1]:8545"];
    Decoder::text("node URL", &samples, |text| Url::parse(text).ok().map(|url| url.to_string()))
}
