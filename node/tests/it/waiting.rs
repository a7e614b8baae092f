//! A node collects more payments than fit into one message while no peer is connected. A peer that connects later gets
//! all of them, and mines them.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use jsonrpsee_core::client::ClientT;
use jsonrpsee_http_client::{HttpClient, HttpClientBuilder};
use serde_json::{Value, json};
use synod_node::config::{Config, MiningConfig, P2pConfig, RpcConfig, StorageConfig, WebConfig};
use synod_node::driver::{Node, Reason};
use synod_node::identity::write_plain;
use synod_node::network::{NetworkKey, PeerAddress};
use synod_types::address::address_of;
use synod_types::genesis::{Fees, Genesis, Limits, Ordering, ProofOfWork};
use synod_types::{Address, B256, Bytes, Gas, NativeTransaction, SecretKey, Transaction, U256, UnixMillis};

/// 4 MB in all: several pieces.
const PAYMENTS: u64 = 40;
const DATA: usize = 100_000;

fn key() -> SecretKey {
    SecretKey::from_seed(&[7; 32])
}

fn genesis() -> Genesis {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
    Genesis {
        chain_id: 79,
        salt: B256::repeat_byte(5),
        time: UnixMillis(now.as_millis() as u64),
        ordering: Ordering::Pow,
        ethereum_transactions: false,
        members: Vec::new(),
        alloc: [(address_of(&key().public()), U256::from(10).pow(U256::from(21)))].into(),
        fees: Fees::default(),
        limits: Limits::default(),
        pow: ProofOfWork {
            spacing_seconds: 1,
            half_life_seconds: 4,
            ..ProofOfWork::of_new_network(Ordering::Pow, 0x1f0f_ffff)
        },
        testnet: true,
        fork: Default::default(),
        unprotected_transactions: false,
        consortium: Default::default(),
        left_out: None,
        contracts: Default::default(),
    }
}

fn free() -> SocketAddr {
    synod_node::ports::unused().unwrap()
}

fn config(folder: &Path, mines: bool, peers: Vec<String>) -> Config {
    Config {
        name: if mines { "miner" } else { "shop" }.to_owned(),
        folder: folder.to_owned(),
        rpc: RpcConfig { listen: free(), ..RpcConfig::default() },
        p2p: P2pConfig { listen: vec![free()], peers, ..P2pConfig::default() },
        web: WebConfig { listen: free(), ..WebConfig::default() },
        mining: MiningConfig { enabled: mines, threads: 1, reward_to: Some(Address::repeat_byte(9)) },
        getwork: Default::default(),
        pool: Default::default(),
        committee: Default::default(),
        sync: Default::default(),
        storage: StorageConfig::default(),
        log: Default::default(),
    }
}

fn payment(genesis: &Genesis, nonce: u64) -> Transaction {
    let native = NativeTransaction {
        chain_id: genesis.chain_id,
        sender: key().public(),
        nonce,
        max_fee: 20_000_000_000,
        max_tip: 1_000_000_000,
        gas_limit: Gas(2_000_000),
        to: Some(Address::repeat_byte(8)),
        value: U256::from(1),
        data: Bytes::from(vec![0; DATA]),
        access_list: Vec::new(),
        valid_until: None,
    };
    Transaction::Native(native.sign(genesis.hash(), &key()))
}

async fn call(client: &HttpClient, method: &str, parameters: Vec<Value>) -> Value {
    client.request(method, parameters).await.unwrap()
}

async fn started(config: &Config) -> (HttpClient, Box<dyn Fn() + Send>, tokio::task::JoinHandle<Reason>) {
    let node = Node::start(config.clone(), None).await.unwrap();
    let client = HttpClientBuilder::default().build(format!("http://{}", config.rpc.listen)).unwrap();
    (client, Box::new(node.stopper()), tokio::spawn(node.run()))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_comes_late_hears_of_all_that_waits() {
    let (shop_folder, miner_folder) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let genesis = genesis();
    for folder in [&shop_folder, &miner_folder] {
        std::fs::write(folder.path().join("genesis.json"), genesis.to_json()).unwrap();
    }
    let seed = [6; 32];
    write_plain(&shop_folder.path().join("node.key"), &seed).unwrap();
    let shop_config = config(shop_folder.path(), false, Vec::new());
    let (shop, stop_shop, shop_ended) = started(&shop_config).await;
    for nonce in 0..PAYMENTS {
        let raw = alloy_primitives::hex::encode_prefixed(payment(&genesis, nonce).to_bytes());
        let taken = call(&shop, "synod_submit", vec![json!(raw)]).await;
        assert_eq!(taken["outcome"], "pending");
    }

    let address = PeerAddress::new(NetworkKey::from_bytes(seed).name(), shop_config.p2p.listen[0]);
    let miner_config = config(miner_folder.path(), true, vec![address.to_string()]);
    let (_miner, stop_miner, miner_ended) = started(&miner_config).await;
    // It ends when the payments are in blocks; nothing here depends on how fast.
    loop {
        let account =
            call(&shop, "synod_account", vec![json!(address_of(&key().public()).to_string())]).await;
        if account["nonce"] == PAYMENTS {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    stop_miner();
    stop_shop();
    assert_eq!((miner_ended.await.unwrap(), shop_ended.await.unwrap()), (Reason::Asked, Reason::Asked));
}
