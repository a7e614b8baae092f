//! Runs the victim of the attack tests in its own process (`synod_hostile::apart`). The victim responds like
//! a node, with the real decoders, and the test tells it when to measure its memory and when to exit. An
//! honest peer checks that the victim still works.

use super::*;
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;
use synod_consensus_core::pow::{self, Message, ProofOfWork};
use synod_consensus_core::{Peer, Protocol};
use synod_types::transaction::{self, Chain};
use synod_types::{Transaction, codec};
use tokio::sync::mpsc;

use crate::{Demerit, Verdict};
use synod_hostile::victim_process;

/// The start of an honest message, which the victim sends back.
pub(super) const HONEST: &[u8] = b"honest ";

/// The victim, seen from outside, with its honest peer.
pub(super) struct VictimProcess {
    process: victim_process::VictimProcess,
    pub(super) addresses: Vec<PeerAddress>,
    friend: Network,
    friend_events: NetworkEvents,
    rounds: u32,
}

impl VictimProcess {
    pub(super) async fn start() -> Self {
        let (process, at) = victim_process::VictimProcess::start(
            "attacks::victim_process::runs_the_victim_node_for_the_flood_tests",
        );
        let addresses: Vec<PeerAddress> =
            at.split_whitespace().map(|address| address.parse().unwrap()).collect();
        let config = with_short_clocks(2, addresses[..1].to_vec());
        let (friend, mut friend_events) = start_for_test(config, &mut Registry::default()).await;
        connected(&mut friend_events).await;
        let mut victim = Self { process, addresses, friend, friend_events, rounds: 0 };
        victim.assert_serves_honest_peer().await;
        victim.process.send_command("measure");
        victim
    }

    /// The honest peer is still connected, and gets an answer.
    pub(super) async fn assert_serves_honest_peer(&mut self) {
        self.rounds += 1;
        let data = Bytes::from([HONEST, &self.rounds.to_be_bytes()].concat());
        assert!(self.friend.send(self.addresses[0].name, crate::Class::Vote, data.clone()));
        loop {
            match event(&mut self.friend_events).await {
                NetworkEvent::Message { data: heard, .. } if heard == data => return,
                NetworkEvent::Disconnected { .. } => panic!("the honest peer lost its connection"),
                NetworkEvent::Gossip { id, .. } => self.friend.report(id, Verdict::Ignore),
                _ => {}
            }
        }
    }

    /// Serves the honest peer once more, then lets the victim check its own memory.
    pub(super) async fn end(mut self, what: &str) {
        self.assert_serves_honest_peer().await;
        self.process.finish_with_command(&format!("end {what}"));
    }
}

/// Answers the network's events as a node would, with the real decoders and checks.
struct VictimNode {
    config: pow::Config,
    randomness: ChaCha20Rng,
}

impl VictimNode {
    fn new() -> Self {
        let genesis = synod_ledger::testing::genesis();
        let block = synod_ledger::execution::genesis_block(&genesis);
        let rules = pow::Rules::new(&genesis.pow, &block.header).unwrap();
        let config = pow::Config { rules, limits: pow::Limits::default(), mines: false };
        Self { config, randomness: ChaCha20Rng::seed_from_u64(7) }
    }

    fn answer(&mut self, network: &Network, event: NetworkEvent) {
        match event {
            NetworkEvent::Message { from, data } if data.starts_with(HONEST) => {
                network.send(from, crate::Class::Vote, data);
            }
            NetworkEvent::Message { from, data } if !self.is_valid_message(&data) => {
                network.demote(from, Demerit::Invalid);
            }
            NetworkEvent::Gossip { id, topic: Topic::Blocks, data, .. } => {
                let verdict = if self.is_valid_message(&data) { Verdict::Accept } else { Verdict::Reject };
                network.report(id, verdict);
            }
            NetworkEvent::Gossip { id, topic: Topic::Transactions, data, .. } => {
                let verdict = if self.is_valid_batch(&data) { Verdict::Accept } else { Verdict::Reject };
                network.report(id, verdict);
            }
            NetworkEvent::Request { data, reply, .. } if data.len() % 2 == 0 => reply.send(data),
            _ => {}
        }
    }

    fn is_valid_message(&self, data: &[u8]) -> bool {
        let message = Message::from_bytes(data);
        message.is_ok_and(|message| ProofOfWork::check(&self.config, Peer(1), message).is_ok())
    }

    fn is_valid_batch(&mut self, data: &[u8]) -> bool {
        let Ok(batch) = codec::decode::<Vec<Bytes>, { 256 * 1024 }>(data) else { return false };
        let read: Result<Vec<Transaction>, _> =
            batch.iter().map(|bytes| Transaction::from_bytes(bytes)).collect();
        let Ok(transactions) = read else { return false };
        let all: Vec<_> = transactions.iter().collect();
        let chain = Chain::native(7, GENESIS);
        let verdicts =
            transaction::verify_transactions(&all, &chain, &Default::default(), &mut self.randomness);
        verdicts.iter().all(Result::is_ok)
    }
}

#[test]
#[ignore = "the attacks start this test themselves, in a process of its own"]
fn runs_the_victim_node_for_the_flood_tests() {
    if !victim_process::is_victim() {
        return;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    runtime.block_on(async {
        // Eight addresses, so that a flood of short connections does not run out of ports. Only Linux has
        // several loopback addresses by default.
        let address_count = if cfg!(target_os = "linux") { 8 } else { 1 };
        let listen = (1..=address_count).map(|last| SocketAddr::from(([127, 0, 0, last], 0))).collect();
        let config = NetworkConfig { listen, ..with_short_clocks(1, Vec::new()) };
        let (network, mut events) = start_for_test(config, &mut Registry::default()).await;
        let addresses: Vec<String> = network.addresses().iter().map(ToString::to_string).collect();
        victim_process::announce_address(&addresses.join(" "));
        let (orders, mut ordered) = mpsc::channel(4);
        std::thread::spawn(move || {
            for line in std::io::stdin().lines() {
                if line.is_err() || orders.blocking_send(line.unwrap()).is_err() {
                    return;
                }
            }
        });
        let mut node = VictimNode::new();
        let mut memory = None;
        loop {
            tokio::select! {
                event = events.recv() => node.answer(&network, event.unwrap()),
                order = ordered.recv() => match order.as_deref() {
                    Some("measure") => memory = Some(Memory::start()),
                    Some(end) => return memory.unwrap().check(end),
                    None => panic!("the attacking process has gone"),
                },
            }
        }
    });
}
