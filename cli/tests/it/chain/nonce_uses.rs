//! Tests `synod_nonce_uses` through the client library.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;
use synod_api::client::Url;
use synod_api::types::{ApiError, ErrorCode, NonceUse, NonceUsesPage};
use synod_client::node::{Located, Node};
use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest};
use synod_types::{Address, Bytes, Gas, Transaction, TransactionId, U256};

use super::long_history::call;
use crate::support::contracts::ONE_NODE;
use crate::support::falsifying_proxy::FalsifyingProxy;
use crate::support::net::Net;

fn client(url: &str) -> Node {
    Node::new(Located { url: Url::parse(url).unwrap(), how_to_start: String::new() })
}

#[test]
fn transactions_and_authorisations_explain_the_nonces_that_they_have_used() {
    let (net, _) = Net::up(&ONE_NODE);
    let node = client(&net.rpc(0));
    let chain_id = node.status().unwrap().chain_id;
    let key = EthereumKey::from_bytes(&[8; 32]).unwrap();
    let stranger = EthereumKey::from_bytes(&[9; 32]).unwrap();
    let sender = key.address();
    let authorize = |chain_id, nonce, key| Authorization::signed(chain_id, Address::ZERO, nonce, key);
    let sponsor = |authorizations: &[Authorization]| -> TransactionId {
        let request =
            json!({ "to": sender, "value": "0xde0b6b3a7640000", "authorizationList": authorizations });
        net.transact(request).parse().unwrap()
    };

    // Execution skips all of these.
    sponsor(&[authorize(chain_id, 1, &key), authorize(chain_id + 1, 0, &key), authorize(0, 0, &stranger)]);
    let sponsored = sponsor(&[authorize(0, 0, &key)]);
    let request = EthereumRequest {
        kind: EthereumKind::SetCode,
        chain_id: Some(chain_id),
        nonce: 1,
        max_tip: 1_000_000_000,
        max_fee: 100_000_000_000,
        gas_limit: Gas(100_000),
        to: Some(stranger.address()),
        value: U256::ZERO,
        data: Bytes::new(),
        access_list: Vec::new(),
        authorizations: vec![authorize(chain_id, 2, &key)],
    };
    let own = node.submit(&Transaction::Ethereum(request.sign(&key)).to_bytes()).unwrap().id;
    net.until("the account's own transaction", || node.account(sender).unwrap().nonce == 3);

    let expected =
        [(0, sponsored, true), (1, own, false), (2, own, true)].map(|(nonce, id, is_authorization)| {
            let view = node.transaction(id).unwrap();
            NonceUse { nonce, id, height: view.height.unwrap(), index: view.index.unwrap(), is_authorization }
        });
    let nonces: Vec<u64> = (0..=NonceUsesPage::MAX_NONCES as u64).rev().collect();
    assert_eq!(node.nonce_uses(sender, &nonces).unwrap(), expected);
    assert_eq!(node.nonce_uses(sender, &[2]).unwrap(), expected[2..]);
    let error_code = |params| call(&net.rpc(0), "synod_nonce_uses", params)["data"]["code"].clone();
    assert_eq!(error_code(json!([sender, nonces])), "limit_exceeded");
    assert_eq!(error_code(json!([sender, [0], "next"])), "malformed");
}

#[test]
fn a_rejected_lookup_is_an_error_and_an_endless_response_is_cut_off() {
    let (net, _) = Net::up(&ONE_NODE);
    let proxy = FalsifyingProxy::in_front_of(net.rpc(0));
    let node = client(&proxy.url);
    proxy.respond_with(|_| Err(ApiError::new(ErrorCode::MethodNotFound, "Method not found")));
    node.nonce_uses(Address::ZERO, &[0]).unwrap_err();

    let items = [1, 1, 7].map(|nonce| NonceUse {
        nonce,
        id: TransactionId(Default::default()),
        height: synod_types::Height(1),
        index: 0,
        is_authorization: false,
    });
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&requests);
    proxy.respond_with(move |_| {
        let cursor = counter.fetch_add(1, Ordering::Relaxed).to_string();
        Ok(json!({ "items": items, "next_cursor": cursor, "height": 9, "base_height": 0 }))
    });
    assert_eq!(node.nonce_uses(Address::ZERO, &[0, 1]).unwrap(), items[..1]);
    assert!(requests.load(Ordering::Relaxed) < 1_000);
}
