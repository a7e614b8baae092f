//! Tests `chain diff` on nodes that reorganise while the command reads them.

use std::sync::{Arc, Mutex};

use serde_json::json;
use synod_api::types::{ApiError, ErrorCode};
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::falsifying_proxy::{Answer, FalsifyingProxy};
use crate::support::net::Net;

/// A node behind a proxy. The proxy replays responses from before a reorganisation, so a test can choose the request
/// at which the reorganisation seems to happen.
struct ReorganisedNode {
    net: Net,
    proxy: FalsifyingProxy,
    /// The responses to one `chain diff` on the abandoned branch, in order.
    old_responses: Vec<Answer>,
}

impl ReorganisedNode {
    /// The abandoned branch has a payment, so the branches' accounts differ at equal heights.
    fn new() -> Self {
        let (net, _) = Net::up(&["--ordering", "pow", "--nodes", "1", "--mine", "0", "--no-sync"]);
        net.submit(json!({ "to": WELL_KNOWN[1], "value": "0x1" }));
        net.json(&["testnet", "mine"]);

        let proxy = FalsifyingProxy::in_front_of(net.rpc(0));
        let recorded = Arc::new(Mutex::new(Vec::new()));
        let recorder = Arc::clone(&recorded);
        proxy.respond_with(move |call| {
            let response = call.forward();
            recorder.lock().unwrap().push(response.clone());
            response
        });
        net.json(&["chain", "diff", &proxy.url, &proxy.url]);
        net.json(&["testnet", "reorg"]);
        let old_responses = recorded.lock().unwrap().clone();
        Self { net, proxy, old_responses }
    }

    /// Gives these responses first, and then the node's current ones.
    fn replay(&self, responses: Vec<Answer>) {
        let mut responses = responses.into_iter();
        self.proxy.respond_with(move |call| responses.next().unwrap_or_else(|| call.forward()));
    }

    fn diff_arguments(&self) -> [&str; 4] {
        ["chain", "diff", &self.proxy.url, &self.proxy.url]
    }

    #[track_caller]
    fn assert_diff_agrees_on_the_new_branch(&self) {
        let found = self.net.json(&self.diff_arguments());
        let (_, tip) = self.net.head(0);
        assert_eq!(found["agree"], true, "{found}");
        for part in ["common", "left", "right"] {
            assert_eq!(found[part]["hash"], tip, "{found}");
        }
    }
}

/// The response of a node that has undone its old branch, and has not executed the new one yet.
fn missing_block() -> Answer {
    Err(ApiError::new(ErrorCode::NotFound, "there is no block 1"))
}

/// The response of a node whose chain changes while it reads an old state from its index.
fn unreadable_state() -> Answer {
    Err(ApiError::new(ErrorCode::Internal, "the node cannot read the data for this request"))
}

fn is_status(response: &Answer) -> bool {
    response.as_ref().is_ok_and(|response| response.get("head").is_some())
}

#[test]
fn a_reorganisation_between_any_two_requests_is_not_reported_as_a_difference() {
    let node = ReorganisedNode::new();
    for request in 0..node.old_responses.len() {
        node.replay(node.old_responses[..request].to_vec());
        node.assert_diff_agrees_on_the_new_branch();
    }
}

#[test]
fn a_request_in_the_middle_of_a_reorganisation_does_not_fail_the_comparison() {
    let node = ReorganisedNode::new();
    for (request, response) in node.old_responses.iter().enumerate() {
        if is_status(response) {
            continue;
        }
        for refusal in [missing_block(), unreadable_state()] {
            node.replay([&node.old_responses[..request], &[refusal]].concat());
            node.assert_diff_agrees_on_the_new_branch();
        }
    }
}

#[test]
fn an_account_from_a_branch_that_the_node_has_left_again_is_not_compared() {
    let node = ReorganisedNode::new();
    let mut old_accounts = node.old_responses.iter().flatten();
    let mut old_account = old_accounts.find(|response| response["nonce"] == 1).cloned();
    assert!(old_account.is_some(), "the payer's account was compared");
    node.proxy.respond_with(move |call| {
        let replayed = old_account.take_if(|_| call.method == "synod_account");
        replayed.map_or_else(|| call.forward(), Ok)
    });
    node.assert_diff_agrees_on_the_new_branch();
}

#[test]
fn a_chain_that_changes_during_every_comparison_is_reported_as_busy() {
    let node = ReorganisedNode::new();
    node.proxy
        .respond_with(|call| if call.method == "synod_account" { missing_block() } else { call.forward() });
    let error = node.net.assert_fails_with(&["chain", "diff", "0", &node.proxy.url], "there is no block 1");
    assert_eq!(error["code"], "busy");
    let name = node.proxy.url.trim_start_matches("http://");
    assert!(error["message"].as_str().unwrap().contains(name), "{error}");
}

#[test]
fn different_accounts_after_equal_blocks_are_still_reported() {
    let node = ReorganisedNode::new();
    node.proxy.respond_with(|call| {
        if call.method == "synod_account" {
            call.forward_with_field("/nonce", json!(7))
        } else {
            call.forward()
        }
    });
    let error = node.net.error(&["chain", "diff", "0", &node.proxy.url]);
    assert_eq!((&error["code"], &error["exit"]), (&json!("state_differs"), &json!(6)));
}
