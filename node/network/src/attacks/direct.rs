//! Tests attacks on the direct stream: invalid hellos, oversized frames, silence, and floods that are never
//! read.

use std::assert_matches;

use super::*;
use crate::config::{MESSAGE_LIMIT, MIB};
use crate::frame;
use libp2p::futures::AsyncWriteExt;

const OTHER: &str = "/nothing/1";

/// Sends these bytes instead of a hello, and waits to be dropped.
async fn send_instead_of_hello(victim: &Victim, bytes: &[u8]) {
    let mut attacker = Attacker::connect(victim.address(), OTHER).await;
    let mut stream = attacker.direct().await;
    // The victim may close the connection before all of it is written.
    let _ = attacker.drive_swarm_during(frame::write(&mut stream, bytes, DEADLINE)).await;
    attacker.wait_until_dropped().await;
}

#[tokio::test]
async fn gen_6_a_peer_of_another_genesis_is_dropped_at_its_hello() {
    let mut victim = Victim::new().await;
    let mut hello = Hello::ours(GENESIS);
    // The protocol's name holds only the first four bytes of the genesis. The hello has the rest.
    hello.genesis.0[31] ^= 1;
    let mut attacker = Attacker::connect(victim.address(), OTHER).await;
    let mut stream = attacker.direct().await;
    let error = attacker.drive_swarm_during(hello.exchange(&mut stream, DEADLINE)).await.unwrap_err();
    assert_matches!(error, frame::HelloError::Genesis { theirs: GENESIS, .. });
    attacker.wait_until_dropped().await;
    victim.assert_serves_honest_peer().await;
    assert_eq!(victim.metric_value("refused_total{reason=\"hello\"}"), 1);
}

#[tokio::test]
async fn gen_6_bad_hellos_end_the_connection() {
    let mut victim = Victim::new().await;
    let mut newer = Vec::new();
    frame::append(&mut newer, b"SYND\0\x63and whatever version 99 says");
    let mut nonsense = Vec::new();
    frame::append(&mut nonsense, b"GET / HTTP/1.1");
    for bytes in [&newer[..], &nonsense[..], &u32::MAX.to_be_bytes()[..]] {
        send_instead_of_hello(&victim, bytes).await;
    }
    victim.assert_serves_honest_peer().await;
}

#[tokio::test]
async fn r14_a_peer_that_sends_no_hello_is_dropped_after_a_timeout() {
    let mut victim = Victim::with_short_clocks().await;
    let mut attacker = Attacker::connect(victim.address(), OTHER).await;
    let _silent = attacker.direct().await;
    attacker.wait_until_dropped().await;
    victim.assert_serves_honest_peer().await;
}

#[tokio::test]
async fn s_n4_an_oversized_frame_drops_the_peer_and_keeps_it_out_for_a_while() {
    let Some(before) = measure_in_own_process() else { return };
    let mut victim = Victim::new().await;
    let (mut attacker, mut stream) = Attacker::joined(&mut victim, OTHER).await;
    let length = u32::try_from(MESSAGE_LIMIT + 1).unwrap().to_be_bytes();
    let _ = attacker.drive_swarm_during(frame::write(&mut stream, &length, DEADLINE)).await;
    attacker.wait_until_dropped().await;
    while !matches!(victim.event().await, NetworkEvent::Disconnected { .. }) {}
    assert_eq!(victim.metric_value("refused_total{reason=\"frame\"}"), 1);
    assert!(!attacker.try_reconnect(victim.address()).await, "the ban holds");
    victim.assert_serves_honest_peer().await;
    assert_memory_growth_at_most(before, 64 * MIB);
}

#[tokio::test]
async fn a_second_direct_stream_is_reset_and_the_first_lives_on() {
    let mut victim = Victim::new().await;
    let (mut attacker, mut stream) = Attacker::joined(&mut victim, Names::of(&GENESIS).direct.as_ref()).await;
    let mut second = attacker.open().await.unwrap();
    let exchanged = attacker.drive_swarm_during(Hello::ours(GENESIS).exchange(&mut second, DEADLINE)).await;
    assert_matches!(exchanged, Err(frame::HelloError::Missing(_)));
    let mut message = Vec::new();
    frame::append(&mut message, b"still here");
    attacker.drive_swarm_during(frame::write(&mut stream, &message, DEADLINE)).await.unwrap();
    loop {
        if let NetworkEvent::Message { data, .. } = attacker.drive_swarm_during(victim.event()).await {
            break assert_eq!(&data[..], b"still here");
        }
    }
}

/// The node reads nothing, and the attacker writes as much as it can. The queue between them is bounded. When
/// the node reads again, it finds everything that was accepted, in order.
#[tokio::test]
async fn p2p_8_backpressure_blocks_a_flooding_sender_while_the_node_does_not_read() {
    const FRAME: usize = 512 * 1024;
    let Some(before) = measure_in_own_process() else { return };
    let mut victim = Victim::new().await;
    let (mut attacker, mut stream) = Attacker::joined(&mut victim, OTHER).await;
    let mut body = vec![0; FRAME];
    let mut written = 0_u32;
    let waiting = NetworkLimits::default().waiting_bytes;
    // When a frame beyond the budget makes no progress for a while, the victim has stopped reading.
    loop {
        body[..4].copy_from_slice(&written.to_be_bytes());
        let mut framed = Vec::new();
        frame::append(&mut framed, &body);
        let time_limit =
            if written as usize * FRAME >= waiting { Duration::from_millis(500) } else { DEADLINE };
        if attacker.drive_swarm_during(frame::write(&mut stream, &framed, time_limit)).await.is_err() {
            break;
        }
        written += 1;
        assert!(written < 1024, "the victim accepted 512 MiB without reading them");
    }
    assert!(written as usize * FRAME >= waiting, "the budget of {waiting} bytes was there to be used");
    println!("{} MiB were taken before the sender had to stop", written as usize * FRAME / MIB);
    assert_memory_growth_at_most(before, 192 * MIB);
    for number in 0..(waiting / FRAME) as u32 {
        loop {
            if let NetworkEvent::Message { data, .. } = attacker.drive_swarm_during(victim.event()).await {
                break assert_eq!(data[..4], number.to_be_bytes());
            }
        }
    }
}

/// After a valid hello any bytes may follow. The victim keeps working, and serves the peer, drops it, or
/// waits for it.
#[tokio::test]
async fn s_n4_hostile_bytes_after_a_good_hello_do_no_harm() {
    let Some(before) = measure_in_own_process() else { return };
    let mut victim = Victim::new().await;
    let mut rng = Rng(0x5eed);
    for _ in 0..40 {
        let (mut attacker, mut stream) = Attacker::joined(&mut victim, OTHER).await;
        let bytes = rng.bytes(300);
        let _ = attacker.drive_swarm_during(frame::write(&mut stream, &bytes, DEADLINE)).await;
        let _ = attacker.drive_swarm_during(stream.close()).await;
        attacker
            .drive_swarm_during(async {
                while !matches!(victim.event().await, NetworkEvent::Disconnected { .. }) {}
            })
            .await;
    }
    victim.assert_serves_honest_peer().await;
    assert_memory_growth_at_most(before, 64 * MIB);
}

#[test]
fn s_n4_hellos_of_any_bytes_are_refused_or_read() {
    let mut rng = Rng(0xdecaf);
    for _ in 0..20_000 {
        let mut bytes = rng.bytes(130);
        if rng.roll().is_multiple_of(2) && bytes.len() > 6 {
            bytes[..6].copy_from_slice(b"SYND\0\x01");
        }
        if let Ok(hello) = Hello::decode(&bytes) {
            assert_eq!(hello.encode(), bytes);
        }
    }
}
