//! Tests attacks on the request protocols: floods, oversized requests, and streams on which no request is
//! ever sent (P2P-5).

use super::*;
use crate::config::{KIB, MIB, REQUEST_LIMIT};
use crate::frame::{self, Status};

fn sync_name() -> String {
    wire_name(&GENESIS, "sync")
}

/// Asks on a new stream and reads the answer's status. `None` if the stream or the connection ended.
async fn ask(attacker: &mut Attacker, query: &[u8]) -> Option<u8> {
    let mut stream = attacker.open().await?;
    let mut framed = Vec::new();
    frame::append(&mut framed, query);
    let work = async {
        frame::write(&mut stream, &framed, DEADLINE).await.ok()?;
        let length = frame::read_length(&mut stream, MIB, DEADLINE).await.ok()?;
        frame::read_body(&mut stream, length, DEADLINE).await.ok()?.first().copied()
    };
    attacker.drive_swarm_during(work).await
}

#[tokio::test]
async fn p2p_5_a_flood_of_requests_is_limited_and_then_ends_the_connection() {
    let Some(before) = measure_in_own_process() else { return };
    let begun = std::time::Instant::now();
    let limits = NetworkLimits { request_burst: 20, requests_per_second: 1, ..NetworkLimits::default() };
    let mut victim = Victim::with(limits).await;
    let (mut attacker, _direct) = Attacker::joined(&mut victim, &sync_name()).await;
    let culprit = PeerName::of(attacker.swarm.local_peer_id()).unwrap();
    let (counted, mut count) = oneshot::channel();
    let Victim { mut events, network, friend, friend_events, registry, rounds } = victim;
    let serving = tokio::spawn(async move {
        let mut served = 0;
        let mut gone = false;
        while !gone {
            match event(&mut events).await {
                NetworkEvent::Request { reply, .. } => {
                    served += 1;
                    reply.send(Bytes::from_static(b"answer"));
                }
                NetworkEvent::Disconnected { peer } => gone = peer == culprit,
                _ => {}
            }
        }
        counted.send(served).unwrap();
        events
    });
    let mut statuses = Vec::new();
    while let Some(status) = ask(&mut attacker, b"question").await {
        statuses.push(status);
        assert!(statuses.len() < 10_000, "the flood goes on");
    }
    let with = |wanted: Status| statuses.iter().filter(|status| **status == wanted as u8).count();
    let served = with(Status::Here);
    let busy = with(Status::Busy);
    assert!(busy > 50, "{busy} were limited");
    let events = timeout(DEADLINE, serving).await.unwrap().unwrap();
    assert_eq!(count.try_recv().unwrap(), served);
    // The burst, and what grew back during the test.
    assert!((20..=21 + begun.elapsed().as_secs() as usize).contains(&served), "{served} were served");
    assert_memory_growth_at_most(before, 64 * MIB);
    Victim { network, events, registry, friend, friend_events, rounds }.assert_serves_honest_peer().await;
}

#[tokio::test]
async fn p2p_5_an_oversized_request_is_not_read() {
    let mut victim = Victim::new().await;
    let (mut attacker, _direct) = Attacker::joined(&mut victim, &sync_name()).await;
    assert_eq!(ask(&mut attacker, &vec![0; REQUEST_LIMIT + 1]).await, None);
    assert_eq!(ask(&mut attacker, &vec![0; REQUEST_LIMIT + 1]).await, None);
    attacker.wait_until_dropped().await;
    victim.assert_serves_honest_peer().await;
}

#[tokio::test]
async fn p2p_5_idle_request_streams_occupy_only_their_own_peers_slots() {
    let mut victim = Victim::new().await;
    let (mut attacker, _direct) = Attacker::joined(&mut victim, &sync_name()).await;
    let mut held = Vec::new();
    for _ in 0..NetworkLimits::default().serving.0 {
        held.push(attacker.open().await.unwrap());
    }
    assert_eq!(ask(&mut attacker, b"one more").await, Some(Status::Busy as u8));
    let friend = victim.friend.clone();
    let name = victim.network.name();
    let asking = tokio::spawn(async move { friend.request(name, Bytes::from_static(b"honest")).await });
    loop {
        if let NetworkEvent::Request { data, reply, .. } = victim.event().await {
            assert_eq!(&data[..], b"honest");
            break reply.send(Bytes::from_static(b"here"));
        }
    }
    assert_eq!(asking.await.unwrap().unwrap(), Bytes::from_static(b"here"));
}

/// Questions in direct messages use the same allowance, and answers cost by their size. Messages of a peer
/// that asks for more are read more slowly. Nothing is lost and nobody is blamed, because a new node fetches
/// a long chain in this way.
#[tokio::test]
async fn p2p_5_direct_requests_above_the_rate_limit_are_delayed_and_none_is_lost() {
    const QUERIES: u32 = 100;
    let limits =
        NetworkLimits { request_burst: 20, requests_per_second: 200, events: 8, ..Default::default() };
    let mut victim = Victim::with(limits).await;
    let asker = victim.friend.name();
    let begun = std::time::Instant::now();
    for number in 0..QUERIES {
        let query = Bytes::from(number.to_be_bytes().to_vec());
        assert!(victim.friend.send(victim.network.name(), crate::Class::Vote, query));
    }
    for number in 0..QUERIES {
        loop {
            if let NetworkEvent::Message { data, .. } = victim.event().await {
                break assert_eq!(data[..], number.to_be_bytes());
            }
        }
        victim.network.charge_question(asker);
        victim.network.charge_answer(asker, 32 * KIB);
    }
    // One token for each question and each answer, less the burst and what was in flight before it was
    // charged.
    let least = Duration::from_secs(1) * (2 * QUERIES - 20 - 2 * 16) / 200;
    assert!(begun.elapsed() >= least, "{:?}", begun.elapsed());
    assert!(victim.metric_value("paused_total") > 0);
    assert_eq!(victim.metric_value("demerits_total{reason=\"eager\"}"), 0);
    victim.assert_serves_honest_peer().await;
}
