//! Tests which mined blocks a node relays (P2P-2). A miner, a forger and a listener are each connected only to that node.

use prometheus_client::registry::Registry;
use synod_consensus_core::pow::header::check_work;
use synod_consensus_core::pow::{Body, Message, Target};
use synod_network::{
    Network, NetworkConfig, NetworkEvent, NetworkEvents, NetworkKey, NetworkLimits, PeerAddress, Topic,
    Verdict,
};
use synod_test_features::async_wait::with_deadline;
use synod_types::{Block, Genesis, Height};

use crate::support::{RunningNode, folder_with, follower, free_port, genesis, miner, with_peer};

const BITS: u32 = 0x1f0f_ffff;

/// A peer that takes part in gossip, but has no chain.
struct GossipPeer {
    network: Network,
    events: NetworkEvents,
}

impl GossipPeer {
    async fn connect(seed: u8, genesis: &Genesis, peer: &PeerAddress) -> Self {
        let config = NetworkConfig {
            genesis: genesis.hash(),
            key: NetworkKey::from_bytes([seed; 32]),
            listen: vec![free_port()],
            peers: vec![peer.clone()],
            reserved: Vec::new(),
            door: Default::default(),
            limits: NetworkLimits::default(),
            testnet: true,
        };
        let (network, events) = synod_network::start(config, &mut Registry::default()).await.unwrap();
        Self { network, events }
    }

    async fn next_block(&mut self) -> Body {
        loop {
            let event = with_deadline("a relayed block", self.events.recv()).await.unwrap();
            let NetworkEvent::Gossip { id, topic: Topic::Blocks, data, .. } = event else { continue };
            self.network.report(id, Verdict::Ignore);
            if let Message::NewBlock(body) = Message::from_bytes(&data).unwrap() {
                return body;
            }
        }
    }

    async fn until_disconnected(&mut self) {
        loop {
            let event = with_deadline("the disconnection", self.events.recv()).await.unwrap();
            if matches!(event, NetworkEvent::Disconnected { .. }) {
                return;
            }
        }
    }
}

/// Returns the block with another timestamp, and a proof of work for it.
fn with_time(valid: &Body, time: u32) -> Body {
    let limit = Target::from_compact(BITS).unwrap();
    let mut block = Block::from_bytes(valid.bytes()).unwrap();
    block.header.time = time;
    let mut candidates = (0..u32::MAX).map(|nonce| {
        block.header.nonce = nonce;
        Body::from_block(&block)
    });
    candidates.find(|body| check_work(body.header(), limit).is_ok()).unwrap()
}

/// Returns a valid header with other content, which costs its forger no work.
fn with_wrong_content(valid: &Body) -> Body {
    let mut block = Block::from_bytes(valid.bytes()).unwrap();
    block.commitment.height = Height(0);
    Body::from_block(&block)
}

#[tokio::test(flavor = "multi_thread")]
async fn p2p_2_a_node_relays_valid_blocks_but_no_forged_ones() {
    let mut genesis = genesis(BITS);
    // The difficulty stays low, so that forging is quick.
    genesis.pow.half_life_seconds = 3_600;
    let relay_folder = folder_with(&genesis);
    let miner_folder = folder_with(&genesis);
    let relay = follower(relay_folder.path());
    let miner = with_peer(miner(miner_folder.path()), &relay);
    let address: PeerAddress = miner.p2p.peers[0].parse().unwrap();
    let relay = RunningNode::start(&relay).await;
    let mut listener = GossipPeer::connect(1, &genesis, &address).await;
    let mut forger = GossipPeer::connect(2, &genesis, &address).await;
    let miner = RunningNode::start(&miner).await;
    listener.next_block().await;
    let valid = forger.next_block().await;

    // Each of these passes the checks that need no chain. The two early timestamps get the forger banned.
    let forged = [with_wrong_content(&valid), with_time(&valid, 1), with_time(&valid, 2)];
    for body in &forged {
        let message = Message::NewBlock(body.clone());
        forger.network.gossip(Topic::Blocks, message.to_bytes().into()).unwrap();
    }
    forger.until_disconnected().await;
    let height = relay.status_until(|_| true).await["head"]["height"].as_u64().unwrap();
    loop {
        let relayed = listener.next_block().await;
        assert!(forged.iter().all(|body| body.bytes() != relayed.bytes()), "a forged block was relayed");
        if relayed.height() > Height(height) {
            break;
        }
    }
    miner.stop().await;
    relay.stop().await;
}
