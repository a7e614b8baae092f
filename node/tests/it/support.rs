//! Provides a proof-of-work test network whose nodes run in-process.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use jsonrpsee_core::client::ClientT;
use jsonrpsee_http_client::{HttpClient, HttpClientBuilder};
use serde_json::Value;
use synod_api::client::RequestTimeout;
use synod_network::{NetworkKey, PeerAddress};
use synod_node::config::{Config, MiningConfig, MiningPriority, threads_from_environment};
use synod_node::driver::{Node, Reason};
use synod_node::identity::write_plain;
use synod_test_features::async_wait::{until_some, with_deadline};
use synod_test_features::wait::DEADLINE;
use synod_types::address::address_of;
use synod_types::amount::{GWEI, SYN};
use synod_types::genesis::{Genesis, ProofOfWork};
use synod_types::{Address, Bytes, Gas, NativeTransaction, SecretKey, Transaction, U256, UnixMillis};
use tempfile::TempDir;

/// Returns the timeout for an HTTP request or a WebSocket message.
pub(crate) fn request_timeout() -> RequestTimeout<'static> {
    RequestTimeout::of(DEADLINE)
}

/// The key of the only account with money.
pub(crate) fn key() -> SecretKey {
    SecretKey::from_seed(&[7; 32])
}

/// A network that begins now, at this difficulty.
pub(crate) fn genesis(bits: u32) -> Genesis {
    Genesis {
        chain_id: 77,
        time: UnixMillis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64),
        alloc: [(address_of(&key().public()), U256::from(1_000 * SYN))].into(),
        pow: ProofOfWork { spacing_seconds: 1, half_life_seconds: 4, ..ProofOfWork::testnet(bits) },
        payment_names: true,
        ..Genesis::for_tests()
    }
}

/// A transfer of 12,500 wei from [`key`].
pub(crate) fn transfer(nonce: u64, to: Address) -> NativeTransaction {
    NativeTransaction {
        chain_id: 77,
        sender: key().public(),
        nonce,
        max_fee: 20 * GWEI,
        max_tip: GWEI,
        gas_limit: Gas(21_000),
        to: Some(to),
        value: U256::from(12_500),
        data: Bytes::new(),
        access_list: Vec::new(),
        valid_until: None,
    }
}

/// The argument of `synod_submit`.
pub(crate) fn signed(genesis: &Genesis, transaction: NativeTransaction) -> Value {
    let bytes = Transaction::Native(transaction.sign(genesis.hash(), &key())).to_bytes();
    alloy_primitives::hex::encode_prefixed(bytes).into()
}

pub(crate) fn folder_with(genesis: &Genesis) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("genesis.json"), genesis.to_json()).unwrap();
    folder
}

pub(crate) fn free_port() -> SocketAddr {
    synod_network::ports::unused().unwrap()
}

pub(crate) fn follower(folder: &Path) -> Config {
    let mut config = Config { name: "solo".to_owned(), folder: folder.to_owned(), ..Config::default() };
    config.rpc.listen = free_port();
    config.web.listen = free_port();
    config.p2p.listen = vec![free_port()];
    // At idle priority, a miner finds no blocks beside a busy process.
    config.mining = MiningConfig {
        enabled: false,
        threads: 1,
        priority: MiningPriority::Normal,
        reward_to: Some(Address::repeat_byte(9)),
        ..MiningConfig::default()
    };
    config
}

pub(crate) fn miner(folder: &Path) -> Config {
    let mut config = follower(folder);
    config.mining.enabled = true;
    config
}

/// Makes `node` dial `peer`, which gets a known key and must not have run yet.
pub(crate) fn with_peer(mut node: Config, peer: &Config) -> Config {
    write_plain(&peer.folder.join("node.key"), &[6; 32]).unwrap();
    let name = NetworkKey::from_bytes([6; 32]).name();
    node.p2p.peers.push(PeerAddress::new(name, peer.p2p.listen[0]).to_string());
    node
}

pub(crate) struct RunningNode {
    pub(crate) rpc: HttpClient,
    stop: Box<dyn Fn() + Send + Sync>,
    ended: tokio::task::JoinHandle<Reason>,
}

impl RunningNode {
    pub(crate) async fn start(config: &Config) -> Self {
        let threads = config.threads.or(threads_from_environment().unwrap());
        let node = with_deadline(
            "the node to start",
            Box::pin(Node::start(Config { threads, ..config.clone() }, None)),
        )
        .await
        .unwrap();
        let url = format!("http://127.0.0.1:{}", config.rpc.listen.port());
        let rpc = HttpClientBuilder::default()
            .max_request_size(64 << 20)
            .request_timeout(DEADLINE)
            .build(url)
            .unwrap();
        Self { rpc, stop: Box::new(node.stopper()), ended: tokio::spawn(node.run()) }
    }

    pub(crate) async fn try_call(&self, method: &str, parameters: Vec<Value>) -> Result<Value, String> {
        self.rpc.request(method, parameters).await.map_err(|error| error.to_string())
    }

    pub(crate) async fn call(&self, method: &str, parameters: Vec<Value>) -> Value {
        self.try_call(method, parameters).await.unwrap()
    }

    /// Polls until `holds`, so that the speed of the chain does not matter.
    pub(crate) async fn until(
        &self,
        method: &str,
        parameters: Vec<Value>,
        holds: impl Fn(&Value) -> bool,
    ) -> Value {
        let what = format!("the expected result of {method}");
        until_some(&what, async || Some(self.call(method, parameters.clone()).await).filter(&holds)).await
    }

    pub(crate) async fn status_until(&self, holds: impl Fn(&Value) -> bool) -> Value {
        self.until("synod_status", Vec::new(), holds).await
    }

    pub(crate) async fn stop(self) {
        (self.stop)();
        assert_eq!(with_deadline("the node to stop", self.ended).await.unwrap(), Reason::Asked);
    }
}
