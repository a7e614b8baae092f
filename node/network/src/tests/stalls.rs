//! Tests stall notices between real nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;

/// Starts a stalled node, and returns it with the switch that ends the stall.
async fn launch_stalled() -> (Node, Arc<AtomicBool>) {
    let node = launch(configuration(1, Vec::new())).await;
    let is_stalled = Arc::new(AtomicBool::new(true));
    let switch = Arc::clone(&is_stalled);
    tokio::spawn(node.network.clone().announce_stalls(move || is_stalled.load(Ordering::Relaxed)));
    (node, switch)
}

/// Starts a peer of `stalled`, and waits until the notice has arrived.
async fn launch_witness(stalled: &Node) -> Node {
    let witness = launch(configuration(2, stalled.network.addresses())).await;
    until("the notice", async || witness.network.is_stalled(stalled.network.name())).await;
    witness
}

#[tokio::test]
async fn every_change_of_stall_status_reaches_a_peer_and_applies_only_to_its_sender() {
    let (node, switch) = launch_stalled().await;
    let witness = launch_witness(&node).await;
    for is_stalled in [false, true, false] {
        switch.store(is_stalled, Ordering::Relaxed);
        until("the change", async || witness.network.is_stalled(node.network.name()) == is_stalled).await;
        assert!(witness.network.is_connected(node.network.name()));
        assert!(!witness.network.is_stalled(witness.network.name()));
        assert!(!node.network.is_stalled(witness.network.name()));
    }
}

#[tokio::test]
async fn a_notice_is_repeated_on_a_new_connection_and_ends_with_it() {
    let (node, _switch) = launch_stalled().await;
    launch_witness(&node).await.network.shutdown().await;
    let restarted = launch_witness(&node).await;
    node.network.shutdown().await;
    until("the end of the notice", async || !restarted.network.is_stalled(node.network.name())).await;
}

#[tokio::test]
async fn a_stalled_node_refuses_only_seat_and_readiness_requests() {
    let (mut node, _switch) = launch_stalled().await;
    let witness = launch_witness(&node).await;
    let name = node.network.name();
    tokio::spawn(async move {
        while let Some(event) = node.events.recv().await {
            if let NetworkEvent::Request { reply, .. } = event {
                reply.send(Bytes::new());
            }
        }
    });
    let request = |subject| witness.network.request_about(name, subject, Bytes::new());
    for subject in [Subject::Seats, Subject::Readiness] {
        assert_eq!(request(subject).await, Err(RequestError::Refused));
    }
    for subject in [Subject::Sync, Subject::Pool, Subject::Members, Subject::Membership] {
        assert_eq!(request(subject).await, Ok(Bytes::new()));
    }
}

#[tokio::test]
async fn a_malformed_notice_is_refused() {
    let (node, _switch) = launch_stalled().await;
    let sender = launch_witness(&node).await;
    for bytes in [Vec::new(), vec![1; 8], vec![2; 9], vec![1; 10], vec![1; REQUEST_LIMIT]] {
        let response = sender.network.request_about(node.network.name(), Subject::Stall, bytes.into()).await;
        assert_eq!(response, Err(RequestError::Refused));
        assert!(!node.network.is_stalled(sender.network.name()));
    }
}
