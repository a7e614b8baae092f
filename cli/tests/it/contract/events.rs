//! Tests that `synod contract events` searches the whole chain, or says which blocks it could not search.

use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};

use crate::support::contracts::{ONE_NODE, emit_event_assembly};
use crate::support::falsifying_proxy::FalsifyingProxy;
use crate::support::net::Net;

fn heights(stdout: &str) -> Vec<u64> {
    let height = |line| serde_json::from_str::<Value>(line).unwrap()["height"].as_u64().unwrap();
    stdout.lines().map(height).collect()
}

#[test]
fn events_are_shown_however_old_they_are() {
    let (net, _) = Net::up(&ONE_NODE);
    let contract = net.deploy(&emit_event_assembly("Sold()"));
    net.transact(json!({ "to": contract }));
    let proxy = FalsifyingProxy::in_front_of(net.rpc(0));
    proxy.respond_with(|call| match call.method {
        "synod_status" => call.forward_with_field("/head/height", json!(50_000)),
        _ => call.forward(),
    });
    let ran = net.run(&format!("contract events {contract} --json --rpc {}", proxy.url));
    assert_eq!((ran.code, heights(&ran.stdout)), (0, vec![2]), "{ran:?}");
}

#[test]
fn a_node_that_lacks_early_blocks_shows_the_later_events_and_names_the_gap() {
    let (net, _) = Net::up(&ONE_NODE);
    let old = net.deploy(&emit_event_assembly("Sold()"));
    net.transact(json!({ "to": old }));
    let new = net.deploy(&emit_event_assembly("Sold()"));
    net.transact(json!({ "to": old }));
    net.transact(json!({ "to": new }));
    let proxy = FalsifyingProxy::in_front_of(net.rpc(0));
    proxy.respond_with(|call| match call.method {
        "synod_status" => call.forward_with_field("/base_height", json!(2)),
        "synod_logs" if call.params[0]["from_height"].as_u64() <= Some(2) => {
            Err(ApiError::new(ErrorCode::Pruned, "pruned"))
        }
        _ => call.forward(),
    });
    let events =
        |arguments: &str| net.run(&format!("contract events {arguments} --json --rpc {}", proxy.url));

    let ran = events(&old);
    assert_eq!((ran.code, heights(&ran.stdout)), (5, vec![4]), "{ran:?}");
    assert!(ran.stderr.contains("blocks 1 to 2 were not searched") && ran.stderr.contains("--from-block 3"));
    let ran = events(&format!("{old} --from-block 3"));
    assert_eq!((ran.code, heights(&ran.stdout)), (0, vec![4]), "{ran:?}");
    let ran = events(&new);
    assert_eq!((ran.code, heights(&ran.stdout)), (0, vec![5]), "no missing block can hold its events");
}
