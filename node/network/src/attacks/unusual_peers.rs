//! Tests with unusual but honest peers: a peer whose host name changes its address, and a peer that runs an
//! older release.

use super::*;
use crate::config::Timeouts;
use crate::lookup::Lookup;
use crate::start::start_with;
use crate::{RequestError, Subject};
use std::sync::{Arc, Mutex};

/// The resolver's answer changes while the peer is being redialled, and the new answer counts.
#[tokio::test]
async fn a_host_name_is_looked_up_again_at_each_dial() {
    let nowhere = crate::ports::unused().unwrap();
    let answer = Arc::new(Mutex::new(nowhere));
    let resolver_answer = Arc::clone(&answer);
    let asked = Arc::new(tokio::sync::Semaphore::new(0));
    let queries = Arc::clone(&asked);
    let lookup = Lookup::with(move |name, port| {
        assert_eq!((name.as_str(), port), ("paris.example", 30300));
        queries.add_permits(1);
        let socket = *resolver_answer.lock().unwrap();
        async move { Ok(vec![socket]) }
    });
    let name = NetworkKey::from_bytes([1; 32]).name();
    let address = format!("/dns4/paris.example/tcp/30300/p2p/{name}").parse().unwrap();
    let (_near, mut near_events) =
        start_with(configuration(2, vec![address]), &mut Registry::default(), lookup, Timeouts::of(false))
            .await
            .unwrap();
    let twice = timeout(DEADLINE, asked.acquire_many(2)).await.expect("it dials again").unwrap();
    drop(twice);

    let (far, _far_events) = start_for_test(configuration(1, Vec::new()), &mut Registry::default()).await;
    *answer.lock().unwrap() = far.listening()[0];
    assert_eq!(connected(&mut near_events).await, name);
}

/// A peer that offers only the old protocols is told apart from one that is busy or gone, and stays
/// connected.
#[tokio::test]
async fn a_request_that_an_older_peer_lacks_fails_as_unsupported_and_keeps_the_connection() {
    let mut victim = Victim::new().await;
    let (mut old, _direct) = Attacker::joined(&mut victim, &Subject::Sync.name(&GENESIS)).await;
    let name = PeerName::of(old.swarm.local_peer_id()).unwrap();
    for subject in [Subject::Pool, Subject::Members, Subject::Readiness, Subject::Probe] {
        let asked = victim.network.request_about(name, subject, Bytes::from_static(b"?"));
        assert_eq!(old.drive_swarm_during(asked).await, Err(RequestError::Unsupported));
    }
    assert!(victim.network.is_connected(name) && !old.dropped);
    victim.assert_serves_honest_peer().await;
}
