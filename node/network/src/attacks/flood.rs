//! Sends hundreds of thousands of hostile inputs over real connections to a victim in its own process
//! (`victim_process`). The inputs are random or partly valid, and cover every layer and protocol. Several
//! attackers run at once, and each reconnects with a new identity after it is dropped (P2P-1 to P2P-8, S-N4,
//! R14).
//!
//! `SYNOD_HOSTILE_INPUTS` sets the number of inputs. The honest peer must keep its connection, nothing may
//! panic, and the victim's memory may grow by at most 64 MiB.

use super::gossip::{field, graft, ihave, iwant, number_field, prune, publish, subscribe, topic, varint};
use super::layers::{header, try_instead_of_yamux};
use super::victim_process::VictimProcess;
use super::*;
use crate::config::{MESSAGE_LIMIT, MIB, REQUEST_LIMIT};
use crate::frame;
use libp2p::futures::{AsyncWrite, AsyncWriteExt};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;
use synod_consensus_core::pow::{Body, Message, Work};
use synod_hostile::{inputs, seed};
use synod_pool::fixture::{Terms, signed};
use synod_types::hostile::Mutator;
use synod_types::{BlockHash, Height, U256, codec};
use tokio::net::TcpStream;

const MESHSUB: &str = "/meshsub/1.1.0";
/// How long an attacker waits for one step. After that, the step counts as refused.
const STEP: Duration = Duration::from_secs(5);
const ATTACKERS: u64 = 4;

/// The target of an attack, and its share of all inputs in percent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Front {
    Gossip,
    Direct,
    Requests,
    Socket,
    Hello,
    Yamux,
}

const FRONTS: [(Front, u64); 6] = [
    (Front::Gossip, 50),
    (Front::Direct, 22),
    (Front::Requests, 10),
    (Front::Socket, 13),
    (Front::Hello, 2),
    (Front::Yamux, 3),
];

/// How many inputs each front has seen.
#[derive(Default)]
struct Tally([AtomicU64; FRONTS.len()]);

impl Tally {
    fn count(&self, front: Front, inputs: u64) {
        let at = FRONTS.iter().position(|(known, _)| *known == front).unwrap();
        self.0[at].fetch_add(inputs, Ordering::Relaxed);
    }

    fn total(&self) -> u64 {
        self.0.iter().map(|count| count.load(Ordering::Relaxed)).sum()
    }

    /// The front that is furthest behind its share.
    fn next(&self) -> Front {
        let behind = |at: &usize| self.0[*at].load(Ordering::Relaxed) * 1_000 / FRONTS[*at].1;
        FRONTS[(0..FRONTS.len()).min_by_key(behind).unwrap()].0
    }
}

/// The samples that inputs are made from.
struct Samples {
    messages: Vec<Vec<u8>>,
    gossip: Vec<Vec<u8>>,
    queries: Vec<Vec<u8>>,
    hellos: Vec<Vec<u8>>,
    frames: Vec<Vec<u8>>,
    sockets: Vec<Vec<u8>>,
}

impl Samples {
    fn new() -> Self {
        let block = synod_ledger::execution::genesis_block(&synod_ledger::testing::genesis());
        let body = Body::from_block(&block);
        let hash = BlockHash::default();
        let messages: Vec<Vec<u8>> = [
            Message::AskTip,
            Message::Tip { block_hash: hash, height: Height(u64::MAX), work: Work(U256::MAX) },
            Message::AskHeaders { locator: vec![hash; 30] },
            Message::Headers { headers: vec![*body.header(); 20] },
            Message::AskBody { block_hash: hash },
            Message::Body(body.clone()),
            Message::NoBody { block_hash: hash },
            Message::NewBlock(body.clone()),
            Message::NewHeader(*body.header()),
        ]
        .iter()
        .map(Message::to_bytes)
        .collect();
        let transactions = (0..3).map(|nonce| signed(&Terms { nonce, ..Terms::default() }).to_bytes().into());
        let batch = codec::encode(&transactions.collect::<Vec<Bytes>>());
        let batches = topic(Topic::Transactions);
        let blocks = topic(Topic::Blocks);
        let mut gossip: Vec<Vec<u8>> = messages.iter().map(|message| publish(&blocks, message)).collect();
        gossip.extend([
            publish(&batches, &batch),
            publish("/nobody/listens", &batch),
            subscribe(&blocks, true),
            subscribe(&batches, false),
            subscribe("/nobody/listens", true),
            graft(&blocks),
            prune(&batches, u64::MAX),
            ihave(&blocks, &[[7; 32]; 20]),
            iwant(&[[7; 32]; 20]),
            // IDONTWANT, and a message with an author.
            field(3, &field(5, &field(1, &[9; 32]))),
            field(
                2,
                &[field(1, &[1; 38]), field(2, b"data"), field(3, &[0; 8]), field(4, blocks.as_bytes())]
                    .concat(),
            ),
            number_field(9, u64::MAX),
        ]);
        let hello = Hello::ours(GENESIS).encode();
        let frames = vec![
            [header(0, 1, 1, 4), vec![1, 2, 3, 4]].concat(),
            header(1, 1, 3, 0),
            header(1, 0, 1, u32::MAX),
            header(2, 1, 0, 99),
            header(3, 0, 0, 0),
            [header(0, 1, 5, 20), b"\x13/multistream/1.0.0\n".to_vec()].concat(),
        ];
        let sockets = vec![
            b"\x13/multistream/1.0.0\n\x07/noise\n".to_vec(),
            [&b"\x13/multistream/1.0.0\n\x07/noise\n\0\x20"[..], &[5; 32]].concat(),
            b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n".to_vec(),
        ];
        let queries = vec![b"question".to_vec(), messages[2].clone(), vec![0; 1000]];
        Self { messages, gossip, queries, hellos: vec![hello], frames, sockets }
    }
}

/// One hostile peer among several.
struct Flooder {
    addresses: Arc<Vec<PeerAddress>>,
    samples: Arc<Samples>,
    tally: Arc<Tally>,
    mutator: Mutator,
}

impl Flooder {
    fn random_victim_address(&mut self) -> PeerAddress {
        self.mutator.pick(&self.addresses).clone()
    }

    /// Runs until all inputs were sent.
    async fn run(mut self, total: u64) {
        let mut last_progress = Instant::now();
        while self.tally.total() < total {
            let sent_before = self.tally.total();
            match self.tally.next() {
                Front::Gossip => self.gossip().await,
                Front::Direct => self.direct().await,
                Front::Requests => self.requests().await,
                Front::Socket => self.socket().await,
                Front::Hello => self.hello().await,
                Front::Yamux => self.yamux().await,
            }
            if self.tally.total() > sent_before {
                last_progress = Instant::now();
            }
            assert!(last_progress.elapsed() < DEADLINE, "the victim accepts no more inputs");
        }
    }

    /// Connects and sends a valid hello. `None` when the victim has no room.
    async fn connect_with_hello(&mut self, second: &str) -> Option<(Attacker, Stream)> {
        let mut attacker = Attacker::try_connect(self.random_victim_address(), second).await?;
        let mut stream = attacker.direct_or_end().await?;
        attacker.drive_swarm_during(greet(&mut stream, STEP)).await.ok()?;
        Some((attacker, stream))
    }

    /// One session of gossip: valid protobuf with hostile content, and invalid protobuf.
    async fn gossip(&mut self) {
        let Some((mut attacker, _direct)) = self.connect_with_hello(MESHSUB).await else { return };
        let Some(mut stream) = attacker.open().await else { return };
        for _ in 0..64 {
            let mut buffer = Vec::new();
            let count = 32;
            for _ in 0..count {
                let content = self.gossip_content();
                varint(&mut buffer, content.len() as u64);
                buffer.extend_from_slice(&content);
            }
            if !try_write(&mut attacker, &mut stream, &buffer).await {
                // Bad framing costs the stream, and libp2p accepts a few more streams.
                match attacker.open().await {
                    Some(another) => stream = another,
                    None => return,
                }
            }
            self.tally.count(Front::Gossip, count);
            if attacker.dropped {
                return;
            }
        }
    }

    fn gossip_content(&mut self) -> Vec<u8> {
        let samples = Arc::clone(&self.samples);
        match self.mutator.below(8) {
            0 => self.mutator.bytes(&samples.gossip),
            1 => {
                let data = self.mutator.bytes(&samples.messages);
                publish(&topic(Topic::Blocks), &data)
            }
            2 => publish(&format!("/topic/{}", self.mutator.roll()), &self.mutator.noise(200)),
            3 => (0..8).flat_map(|_| graft(&format!("/topic/{}", self.mutator.roll()))).collect(),
            4 => prune(&topic(Topic::Transactions), self.mutator.roll()),
            5 => (0..8).flat_map(|_| subscribe(&format!("/topic/{}", self.mutator.roll()), true)).collect(),
            6 => {
                let ids: Vec<[u8; 32]> =
                    (0..16).map(|_| std::array::from_fn(|_| self.mutator.roll() as u8)).collect();
                if self.mutator.below(2) == 0 { ihave(&topic(Topic::Blocks), &ids) } else { iwant(&ids) }
            }
            _ => self.mutator.pick(&samples.gossip).clone(),
        }
    }

    /// A few direct frames. The second invalid one ends the session, and the rest is refused with it.
    async fn direct(&mut self) {
        let Some((mut attacker, mut stream)) = self.connect_with_hello("/nothing/1").await else { return };
        let mut buffer = Vec::new();
        let count = 6;
        for _ in 0..count {
            let body = self.mutator.bytes(&self.samples.messages);
            match self.mutator.below(10) {
                // A wrong length: too long, or more than follows.
                0 => buffer.extend_from_slice(&(MESSAGE_LIMIT as u32 + 1).to_be_bytes()),
                1 => buffer.extend_from_slice(&(body.len() as u32 * 2 + 1).to_be_bytes()),
                _ => frame::append(&mut buffer, &body),
            }
        }
        try_write(&mut attacker, &mut stream, &buffer).await;
        attacker.wait_briefly().await;
        self.tally.count(Front::Direct, count);
    }

    async fn requests(&mut self) {
        let Some((mut attacker, _direct)) = self.connect_with_hello(&wire_name(&GENESIS, "sync")).await
        else {
            return;
        };
        for _ in 0..32 {
            let Some(mut stream) = attacker.open().await else { return };
            let mut buffer = Vec::new();
            match self.mutator.below(8) {
                0 => buffer.extend_from_slice(&(REQUEST_LIMIT as u32 + 1).to_be_bytes()),
                1 => buffer = self.mutator.noise(100),
                _ => frame::append(&mut buffer, &self.mutator.bytes(&self.samples.queries)),
            }
            try_write(&mut attacker, &mut stream, &buffer).await;
            self.tally.count(Front::Requests, 1);
            if self.mutator.below(2) == 0 {
                let answer = frame::read_length(&mut stream, MIB, Duration::from_millis(200));
                let _ = attacker.drive_swarm_during(answer).await;
            }
        }
    }

    /// Bytes on the raw socket.
    async fn socket(&mut self) {
        let Ok(mut stream) =
            TcpStream::connect(self.random_victim_address().endpoint.socket().unwrap()).await
        else {
            return;
        };
        let bytes = self.mutator.bytes(&self.samples.sockets);
        let _ = tokio::io::AsyncWriteExt::write_all(&mut stream, &bytes).await;
        if self.mutator.below(4) > 0 {
            let _ = tokio::io::AsyncWriteExt::shutdown(&mut stream).await;
            let mut rest = Vec::new();
            let _ = timeout(STEP, tokio::io::AsyncReadExt::read_to_end(&mut stream, &mut rest)).await;
        }
        self.tally.count(Front::Socket, 1);
    }

    async fn hello(&mut self) {
        let Some(mut attacker) = Attacker::try_connect(self.random_victim_address(), "/nothing/1").await
        else {
            return;
        };
        let Some(mut stream) = attacker.direct_or_end().await else { return };
        let mut buffer = Vec::new();
        let hello = self.mutator.bytes(&self.samples.hellos);
        frame::append(&mut buffer, &hello);
        if self.mutator.below(8) == 0 {
            buffer[..4].copy_from_slice(&(self.mutator.roll() as u32).to_be_bytes());
        }
        try_write(&mut attacker, &mut stream, &buffer).await;
        attacker.wait_briefly().await;
        self.tally.count(Front::Hello, 1);
    }

    async fn yamux(&mut self) {
        let bytes: Vec<u8> = (0..4).flat_map(|_| self.mutator.bytes(&self.samples.frames)).collect();
        if try_instead_of_yamux(self.random_victim_address(), bytes, true).await {
            self.tally.count(Front::Yamux, 1);
        }
    }
}

/// Writes and flushes. Returns whether the victim accepted the bytes.
async fn try_write(attacker: &mut Attacker, stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> bool {
    let work = async { stream.write_all(bytes).await.is_ok() && stream.flush().await.is_ok() };
    timeout(STEP, attacker.drive_swarm_during(work)).await.unwrap_or(false)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a7_a8_and_s_n4_a_node_keeps_serving_in_bounded_memory_under_hostile_inputs() {
    let mut victim = VictimProcess::start().await;
    let total = inputs(3_000);
    let begun = Instant::now();
    let tally = Arc::new(Tally::default());
    let addresses = Arc::new(victim.addresses.clone());
    let samples = Arc::new(Samples::new());
    let mut flooders = tokio::task::JoinSet::new();
    for number in 0..ATTACKERS {
        let mutator = Mutator::new(seed().wrapping_mul(ATTACKERS).wrapping_add(number));
        let addresses = Arc::clone(&addresses);
        let samples = Arc::clone(&samples);
        flooders.spawn(Flooder { addresses, samples, tally: Arc::clone(&tally), mutator }.run(total));
    }
    while let Some(ended) = flooders.join_next().await {
        ended.unwrap();
        victim.assert_serves_honest_peer().await;
    }
    let counts = FRONTS
        .iter()
        .zip(&tally.0)
        .map(|((front, _), count)| format!("{front:?} {}", count.load(Ordering::Relaxed)));
    println!("{} in {:?}: {}", tally.total(), begun.elapsed(), counts.collect::<Vec<_>>().join(", "));
    victim.end(&format!("{total} hostile inputs over the network")).await;
}

/// Everything that would grow without limits: new messages without end, messages on topics without
/// subscribers, long frames that stall, streams full of unread data. Each is sent as fast as possible.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a7_and_p2p_7_floods_of_messages_frames_and_streams_use_bounded_memory() {
    let mut victim = VictimProcess::start().await;
    let to = victim.addresses[0].clone();
    let rounds = inputs(2_000).min(200_000);
    publish_distinct_messages(to.clone(), rounds).await;
    victim.assert_serves_honest_peer().await;
    long_messages_on_other_topics(to.clone()).await;
    victim.assert_serves_honest_peer().await;
    let held = stalled_frames(to.clone()).await;
    victim.assert_serves_honest_peer().await;
    streams_that_nobody_reads(to).await;
    victim.assert_serves_honest_peer().await;
    drop(held);
    victim.end(&format!("{rounds} new messages, other topics, stalled frames, unread streams")).await;
}

/// Opens a gossip stream, and tries again while the victim has no capacity for another peer.
async fn raw_gossip(to: &PeerAddress) -> (Attacker, Stream, Stream) {
    let begun = Instant::now();
    loop {
        if let Some(opened) = try_raw_gossip(to.clone()).await {
            return opened;
        }
        assert!(begun.elapsed() < DEADLINE, "the victim accepts no more peers");
    }
}

async fn try_raw_gossip(to: PeerAddress) -> Option<(Attacker, Stream, Stream)> {
    let mut attacker = Attacker::try_connect(to, MESHSUB).await?;
    let mut direct = attacker.direct_or_end().await?;
    attacker.drive_swarm_during(greet(&mut direct, STEP)).await.ok()?;
    let gossip = attacker.open().await?;
    Some((attacker, direct, gossip))
}

/// Small messages on one of our topics, each different.
async fn publish_distinct_messages(to: PeerAddress, count: u64) {
    let mut sent = 0;
    let name = topic(Topic::Blocks);
    while sent < count {
        let (mut attacker, _direct, mut stream) = raw_gossip(&to).await;
        while sent < count && !attacker.dropped {
            let mut buffer = Vec::new();
            for _ in 0..256 {
                sent += 1;
                let content = publish(&name, &sent.to_be_bytes());
                varint(&mut buffer, content.len() as u64);
                buffer.extend_from_slice(&content);
            }
            if !try_write(&mut attacker, &mut stream, &buffer).await {
                break;
            }
        }
    }
}

/// 256 MiB on topics without subscribers.
async fn long_messages_on_other_topics(to: PeerAddress) {
    let mut sent = 0;
    while sent < 64 {
        let (mut attacker, _direct, mut stream) = raw_gossip(&to).await;
        while sent < 64 {
            sent += 1;
            let content = publish(&format!("/nobody/{sent}"), &vec![sent; 4 * MIB]);
            let mut buffer = Vec::new();
            varint(&mut buffer, content.len() as u64);
            buffer.extend_from_slice(&content);
            if !try_write(&mut attacker, &mut stream, &buffer).await {
                break;
            }
        }
    }
}

/// The longest frames, announced but not sent.
async fn stalled_frames(to: PeerAddress) -> Vec<(Attacker, Stream)> {
    let mut held = Vec::new();
    for _ in 0..8 {
        let Some(mut attacker) = Attacker::try_connect(to.clone(), "/nothing/1").await else { continue };
        let Some(mut stream) = attacker.direct_or_end().await else { continue };
        if attacker.drive_swarm_during(greet(&mut stream, STEP)).await.is_ok() {
            try_write(&mut attacker, &mut stream, &(MESSAGE_LIMIT as u32).to_be_bytes()).await;
            held.push((attacker, stream));
        }
    }
    held
}

/// Several connections, each with as many streams as allowed. Each stream is filled as far as possible
/// without the victim reading it, until the victim closes the connection.
async fn streams_that_nobody_reads(to: PeerAddress) {
    const SYN: u16 = 1;
    const FULL: u32 = 255 * 1024;
    let open = |stream: u32| [header(0, SYN, 2 * stream + 1, FULL), vec![0x7f; FULL as usize]].concat();
    let mut attackers = tokio::task::JoinSet::new();
    for _ in 0..4 {
        let bytes: Vec<u8> = (0..30).flat_map(open).collect();
        let to = to.clone();
        attackers.spawn(async move { try_instead_of_yamux(to, bytes, false).await });
    }
    assert!(attackers.join_all().await.contains(&true));
}
