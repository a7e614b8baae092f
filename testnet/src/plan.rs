//! Plans a local network: its genesis, and each node's keys, ports and configuration. Nothing is written or started
//! here.
//!
//! The same `--seed` reproduces a network's keys, salt and chain id. The genesis hash still differs, because
//! the genesis contains its creation time.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use alloy_primitives::{Address, B256, U256};
use synod_consensus_core::pow::Target;
use synod_network::PeerName;
use synod_node::config::{
    CommitteeConfig, Config, LogConfig, MiningConfig, P2pConfig, PoolConfig, RpcConfig, Span, StorageConfig,
    SyncConfig, WebConfig,
};
use synod_node::getwork::{GetworkConfig, Password};
use synod_node::rpc::ethereum::hardhat_keys;
use synod_types::amount::SYN;
use synod_types::committee::{Quorums, fault_model, usual_members};
use synod_types::ethereum::EthereumKey;
use synod_types::genesis::{
    CHAIN_ID_LIMIT, CREATE2_DEPLOYER, Contract, Fees, Genesis, Limits, Member, Ordering, ProofOfWork,
};
use synod_types::hash::sha256;
use synod_types::rules::Consortium;
use synod_types::{ForkName, SecretKey, UnixMillis, test_accounts};

use crate::error::TestnetError;
use crate::ports::Ports;

/// The maximum number of nodes in a test network.
pub const MOST_NODES: usize = 16;
/// The block gas limit, and the gas target per second, of a network with [`Options::roomy`].
pub const ROOMY_GAS: u64 = 1_000_000_000;
/// The initial balance of each of Hardhat's accounts, in SYN. Hardhat Network has the same.
pub const HARDHAT_FUNDS_SYN: u128 = 10_000;

/// The options for creating a test network.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
pub struct Options {
    /// The number of nodes.
    pub nodes: usize,
    /// The ordering (consensus protocol) set in the genesis.
    #[serde(default = "default_ordering")]
    pub ordering: Ordering,
    /// The number of mining threads per node, or 0 to disable mining.
    pub mining_threads: usize,
    /// The seed from which the keys and the genesis salt are derived. If `None`, they are random.
    pub seed: Option<u64>,
    /// The first RPC port to try. Further nodes use the following ports.
    pub rpc_port: u16,
    /// The first peer port to try.
    pub p2p_port: u16,
    /// The first web port to try.
    pub web_port: u16,
    /// The first port to try for `getwork` miners.
    #[serde(default = "default_getwork_port")]
    pub getwork_port: u16,
    /// Whether writes are synced to disk.
    pub sync: bool,
    /// Whether links between nodes go through a proxy that can delay and cut them.
    pub faults: bool,
    /// The measured hash rate of one thread on this machine, in hashes per second.
    pub hash_rate: f64,
    /// The target time between blocks under proof of work, in seconds.
    pub spacing_seconds: u32,
    /// True to raise the block gas limit and the gas target far above any load, for soak tests and
    /// benchmarks.
    pub roomy: bool,
    /// The idle time after which a committee produces an empty block, or zero for never.
    #[serde(default)]
    pub heartbeat: Span,
    /// The chain id. If `None`, it is derived from the genesis salt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chain_id: Option<u64>,
    /// The EVM hard fork, or `None` for the newest. Choosing Cancun also leaves payment names and the CREATE2
    /// deployer out of the genesis.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fork: Option<ForkName>,
    /// The chain rule `code_bytes`: the maximum size of a contract's code. `None` means 24 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code_bytes: Option<u32>,
    /// True if the genesis lacks the chain rule `payment_names`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_payment_names: bool,
    /// True if the nodes present native transactions to Ethereum tools as type 2 (`rpc.native_as_type_2`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub native_as_type_2: bool,
    /// The rules of a permissioned network: who may take part, whether fees are charged, and whether coins
    /// can be minted. They apply only under a committee.
    #[serde(default, skip_serializing_if = "Consortium::is_default")]
    pub consortium: Consortium,
    /// True if a gateway serves the test methods of Hardhat Network and anvil at [`Self::rpc_port`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub test_controls: bool,
    /// The balances and contracts that the genesis has besides the usual ones. They can be many, so they are stored only
    /// in the genesis, from which [`ImportedAccounts::of_genesis`] recovers them.
    #[serde(skip)]
    pub imported: Arc<ImportedAccounts>,
}

/// The accounts of `--alloc-file`. They take precedence over the usual balance or contract at the same address.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImportedAccounts {
    /// The balances, in wei.
    pub balances: BTreeMap<Address, U256>,
    /// The accounts with code, storage or a nonce.
    pub contracts: BTreeMap<Address, Contract>,
}

impl ImportedAccounts {
    /// Returns the accounts that were imported into `genesis`, which was created with `options`.
    pub fn of_genesis(genesis: Genesis, options: &Options) -> Self {
        Self { balances: genesis.alloc, contracts: genesis.contracts }.without_usual(options)
    }

    /// Returns true if importing `self` or `other` gives a network with `options` the same initial state.
    pub fn is_equivalent(&self, other: &Self, options: &Options) -> bool {
        self.clone().without_usual(options) == other.clone().without_usual(options)
    }

    /// Removes the entries that a network with `options` has anyway.
    fn without_usual(mut self, options: &Options) -> Self {
        let usual = genesis(options, B256::ZERO);
        for (address, balance) in usual.alloc {
            if self.balances.get(&address) == Some(&balance) {
                self.balances.remove(&address);
            }
        }
        for (address, contract) in usual.contracts {
            if self.contracts.get(&address) == Some(&contract) {
                self.contracts.remove(&address);
            }
        }
        self
    }

    fn is_empty(&self) -> bool {
        self.balances.is_empty() && self.contracts.is_empty()
    }
}

impl Options {
    /// Returns the default options for a network with the consensus protocol `ordering`.
    pub fn new(ordering: Ordering) -> Self {
        Self {
            nodes: usual_members(ordering),
            ordering,
            mining_threads: 1,
            seed: None,
            rpc_port: 8545,
            p2p_port: 30300,
            web_port: 9100,
            getwork_port: default_getwork_port(),
            sync: true,
            faults: false,
            hash_rate: 1e6,
            spacing_seconds: 2,
            roomy: false,
            heartbeat: Span::default(),
            chain_id: None,
            fork: None,
            code_bytes: None,
            no_payment_names: false,
            native_as_type_2: false,
            consortium: Consortium::default(),
            test_controls: false,
            imported: Arc::default(),
        }
    }

    /// Returns the first RPC port to try for a node, which follows the gateway's port if there is a gateway.
    pub(crate) fn first_node_rpc_port(&self) -> u16 {
        self.rpc_port.saturating_add(self.test_controls.into())
    }
}

/// Returns the consensus protocol to assume if a test network's stored options name none. Such options come
/// from releases that supported only proof of work.
fn default_ordering() -> Ordering {
    Ordering::Pow
}

/// Returns the port to which `minerd` connects by default.
fn default_getwork_port() -> u16 {
    9332
}

/// The user name and password for getwork miners. Fixed values are acceptable, because a test network serves
/// miners only on loopback.
pub const MINERS: (&str, &str) = ("synod", "synod");

/// The planned keys, addresses and configuration of one node.
#[derive(Debug, Clone)]
pub struct NodePlan {
    /// The node's name, such as `node0`.
    pub name: String,
    /// The seed of the key that authenticates the node's peer connections.
    pub key_seed: [u8; 32],
    /// The seed of the node's validator key, or `None` under proof of work.
    pub validator_seed: Option<[u8; 32]>,
    /// The secret with which the gateway steers the node, if the network has test controls.
    pub test_secret: Option<B256>,
    /// The node's peer id.
    pub peer: PeerName,
    /// The address on which the node listens for peers.
    pub p2p: SocketAddr,
    /// The node's configuration, including the addresses of its peers.
    pub config: Config,
}

/// A directed peer link through the fault proxy, which forwards connections from `listen` to `target`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Link {
    /// The number of the node that dials.
    pub from: usize,
    /// The number of the node that is dialled.
    pub to: usize,
    /// The address on which the proxy accepts the dialling node's connections.
    pub listen: SocketAddr,
    /// The real peer address of the node that is dialled.
    pub target: SocketAddr,
}

/// The plan of a whole test network, ready to be written to disk.
#[derive(Debug, Clone)]
pub struct Plan {
    /// The network's genesis.
    pub genesis: Genesis,
    /// The plan of each node.
    pub nodes: Vec<NodePlan>,
    /// The links through the fault proxy. The list is empty unless `Options::faults` is set.
    pub links: Vec<Link>,
}

impl Plan {
    /// Plans a network: generates the genesis and the keys, and finds free ports.
    ///
    /// # Errors
    /// Fails if the number of nodes is out of range, the imported accounts are invalid, no ports are free, or no
    /// random bytes are available.
    pub fn new(options: &Options) -> Result<Self, TestnetError> {
        if !(1..=MOST_NODES).contains(&options.nodes) {
            return Err(TestnetError::NodeCount { wanted: options.nodes, most: MOST_NODES });
        }
        if let Some(model) = fault_model(options.ordering) {
            Quorums::new(options.nodes, model)?;
        }
        let salt = salt(options.seed)?;
        let mut genesis = genesis(options, salt);
        if !options.imported.is_empty() {
            genesis.alloc = with_defaults(options.imported.balances.clone(), genesis.alloc);
            genesis.contracts = with_defaults(options.imported.contracts.clone(), genesis.contracts);
            genesis.check().map_err(|error| TestnetError::ImportedAccounts(error.to_string()))?;
        }
        let mut ports = Ports::default();
        let mut nodes = Vec::with_capacity(options.nodes);
        for index in 0..options.nodes {
            nodes.push(plan_node(options, salt, index, &mut ports)?);
        }
        let links = if options.faults { plan_proxy_links(options, &nodes, &mut ports)? } else { Vec::new() };
        configure_peers(&mut nodes, &links);
        Ok(Self { genesis, nodes, links })
    }
}

impl NodePlan {
    /// Plans an additional node with the number `index` for the network of `genesis`. The node dials `peers`,
    /// and does not vote until the committee adds it.
    ///
    /// # Errors
    /// Fails if the network has too many nodes, or if no ports are free.
    pub fn joining(
        options: &Options,
        genesis: &Genesis,
        index: usize,
        peers: Vec<String>,
    ) -> Result<Self, TestnetError> {
        if index >= MOST_NODES {
            return Err(TestnetError::NodeCount { wanted: index + 1, most: MOST_NODES });
        }
        let mut node = plan_node(options, genesis.salt, index, &mut Ports::default())?;
        node.config.p2p.peers = peers;
        Ok(node)
    }
}

/// Adds the entries of `usual` whose addresses `imported` lacks. Inserting the many imported entries instead would be slow.
fn with_defaults<T>(mut imported: BTreeMap<Address, T>, usual: BTreeMap<Address, T>) -> BTreeMap<Address, T> {
    for (address, value) in usual {
        imported.entry(address).or_insert(value);
    }
    imported
}

fn salt(seed: Option<u64>) -> Result<B256, TestnetError> {
    if let Some(seed) = seed {
        return Ok(sha256(&[b"synod/testnet/salt/v1", &seed.to_be_bytes()]));
    }
    random_bytes()
}

pub(crate) fn random_bytes() -> Result<B256, TestnetError> {
    let mut bytes = [0; 32];
    getrandom::fill(&mut bytes).map_err(|error| TestnetError::Entropy(error.to_string()))?;
    Ok(B256::new(bytes))
}

/// Derives a chain id from random bytes. The few highest valid ids are excluded, because MetaMask rejects
/// them.
pub fn random_chain_id(bytes: [u8; 8]) -> u64 {
    const HIGHEST: u64 = 4_503_599_627_370_476;
    u64::from_be_bytes(bytes) % (CHAIN_ID_LIMIT - 1) % HIGHEST + 1
}

fn genesis(options: &Options, salt: B256) -> Genesis {
    let id_bytes: [u8; 8] = sha256(&[b"synod/testnet/chain-id/v1", salt.as_slice()])[..8]
        .try_into()
        .expect("a hash has 32 bytes");
    let chain_id = options.chain_id.unwrap_or_else(|| random_chain_id(id_bytes));
    let fork = options.fork.unwrap_or(ForkName::NEWEST);
    let has_new_rules = fork != ForkName::Cancun;
    let mut limits = Limits::default();
    if let Some(bytes) = options.code_bytes {
        limits.set_code_limit_bytes(bytes);
    }
    let mut fees = Fees::default();
    if options.roomy {
        fees.target_gas_per_second = ROOMY_GAS;
        limits.block_gas.0 = ROOMY_GAS;
    }
    let (bits, limit_bits) = mining_targets(options);
    let mut pow = ProofOfWork { limit_bits, ..ProofOfWork::of_new_network(options.ordering, bits) };
    pow.spacing_seconds = options.spacing_seconds;
    pow.half_life_seconds = options.spacing_seconds.saturating_mul(4);
    let mut alloc = test_accounts::funded();
    if options.test_controls {
        alloc.extend(test_control_accounts());
    }
    Genesis {
        chain_id,
        salt,
        time: now(),
        ordering: options.ordering,
        ethereum_transactions: true,
        members: members(options, salt),
        alloc,
        fees,
        limits,
        pow,
        testnet: true,
        fork,
        unprotected_transactions: true,
        consortium: options.consortium.clone(),
        payment_names: has_new_rules && !options.no_payment_names,
        left_out: None,
        contracts: has_new_rules
            .then(|| (CREATE2_DEPLOYER, Contract::create2_deployer()))
            .into_iter()
            .collect(),
    }
}

/// Returns the accounts that a network with test controls funds: Hardhat's, and the reserve.
fn test_control_accounts() -> BTreeMap<Address, U256> {
    let mut funded: BTreeMap<_, _> =
        hardhat_keys().map(|key| (key.address(), U256::from(HARDHAT_FUNDS_SYN * SYN))).collect();
    // This is half of the highest supply that a genesis may have.
    funded.insert(reserve_key().address(), U256::ONE << 127);
    funded
}

/// Returns the key of the account that pays when a test raises a balance.
pub fn reserve_key() -> EthereumKey {
    EthereumKey::from_bytes(&sha256(&[b"synod/testnet/reserve/v1"]).0).expect("this hash is a valid key")
}

/// Returns the genesis committee: all initial nodes, or nobody under proof of work.
fn members(options: &Options, salt: B256) -> Vec<Member> {
    let member = |index| Member {
        name: format!("node{index}"),
        key: SecretKey::from_seed(&derive_key_seed(b"synod/testnet/validator/v1", salt, index)).public(),
    };
    let count = if options.ordering.has_committee() { options.nodes } else { 0 };
    (0..count).map(member).collect()
}

/// Derives the seed of a node's key from the key's kind, the network's salt and the node's index.
fn derive_key_seed(kind: &[u8], salt: B256, index: usize) -> [u8; 32] {
    let number = u16::try_from(index).expect("at most 16 nodes");
    sha256(&[kind, salt.as_slice(), &number.to_be_bytes()]).0
}

/// The maximum factor by which mining can become easier than at the genesis. Under the ASERT difficulty
/// algorithm, a network that was down overnight mines faster until it is back on schedule, and this factor
/// limits that speed.
const EASIEST: u64 = 32;

/// Returns the initial mining target and the easiest allowed target, both in compact form. The initial target
/// yields one block per `spacing_seconds`, counting at most one mining thread per core.
fn mining_targets(options: &Options) -> (u32, u32) {
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let threads = (options.nodes * options.mining_threads).clamp(1, cores);
    let rate = options.hash_rate.max(1.0) * threads as f64;
    let hashes = (rate * f64::from(options.spacing_seconds)).clamp(2.0, 1e18);
    let compact = |hashes: u64| Target::at_least_one(U256::MAX / U256::from(hashes.max(2))).to_compact();
    (compact(hashes as u64), compact(hashes as u64 / EASIEST))
}

/// Returns the time on this machine's clock.
pub fn now() -> UnixMillis {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UnixMillis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

fn plan_node(
    options: &Options,
    salt: B256,
    index: usize,
    ports: &mut Ports,
) -> Result<NodePlan, TestnetError> {
    let number = u16::try_from(index).expect("at most 16 nodes");
    let key_seed = derive_key_seed(b"synod/testnet/node/v1", salt, index);
    let is_member = options.ordering.has_committee();
    let validator_seed = is_member.then(|| derive_key_seed(b"synod/testnet/validator/v1", salt, index));
    let peer = PeerName::from_bytes(SecretKey::from_seed(&key_seed).public().0);
    let p2p = ports.reserve_next_free(options.p2p_port, number)?;
    let reward_to = reward_address(index);
    let config = Config {
        name: format!("node{index}"),
        folder: PathBuf::from("."),
        threads: None,
        keys: Default::default(),
        rpc: RpcConfig {
            listen: ports.reserve_next_free(options.first_node_rpc_port(), number)?,
            native_as_type_2: options.native_as_type_2,
            ..RpcConfig::default()
        },
        // With faults, members must not learn each other's real addresses, which would bypass the proxy.
        pool: PoolConfig::default(),
        p2p: P2pConfig { listen: vec![p2p], learn: !options.faults, ..P2pConfig::default() },
        web: WebConfig { listen: ports.reserve_next_free(options.web_port, number)?, ..WebConfig::default() },
        mining: MiningConfig {
            enabled: options.mining_threads > 0 && !is_member,
            threads: options.mining_threads,
            reward_to: Some(reward_to),
            ..MiningConfig::default()
        },
        getwork: GetworkConfig {
            enabled: !is_member,
            listen: ports.reserve_next_free(options.getwork_port, number)?,
            user: MINERS.0.to_owned(),
            password: Password::new(MINERS.1),
            reward_to: None,
        },
        committee: CommitteeConfig { heartbeat: options.heartbeat, ..CommitteeConfig::default() },
        sync: SyncConfig::default(),
        storage: StorageConfig { sync: options.sync, ..StorageConfig::default() },
        log: LogConfig::default(),
    };
    // The salt is public, so the secret must not be derived from it.
    let test_secret = options.test_controls.then(random_bytes).transpose()?;
    Ok(NodePlan { name: config.name.clone(), key_seed, validator_seed, test_secret, peer, p2p, config })
}

/// Returns the address of `dev<i>`, which receives the rewards of node `i`.
fn reward_address(index: usize) -> Address {
    let mut accounts = test_accounts::dev_accounts();
    let index = index % accounts.len();
    accounts.swap_remove(index).1
}

/// Plans the fault proxy's links. Their ports follow the nodes' peer ports, outside the ephemeral range, so
/// that outgoing connections do not take them while the network is down.
fn plan_proxy_links(
    options: &Options,
    nodes: &[NodePlan],
    ports: &mut Ports,
) -> Result<Vec<Link>, TestnetError> {
    let mut links = Vec::new();
    let mut number = u16::try_from(nodes.len()).unwrap_or(u16::MAX);
    for from in 0..nodes.len() {
        for (to, node) in nodes.iter().enumerate().filter(|(to, _)| *to != from) {
            links.push(Link {
                from,
                to,
                listen: ports.reserve_next_free(options.p2p_port, number)?,
                target: node.p2p,
            });
            number = number.saturating_add(1);
        }
    }
    Ok(links)
}

/// Configures every node with the addresses of all other nodes, through the fault proxy if there is one.
fn configure_peers(nodes: &mut [NodePlan], links: &[Link]) {
    let peers: Vec<(PeerName, SocketAddr)> = nodes.iter().map(|node| (node.peer, node.p2p)).collect();
    for (from, node) in nodes.iter_mut().enumerate() {
        for (to, (peer, direct)) in peers.iter().enumerate().filter(|(to, _)| *to != from) {
            let proxied = links.iter().find(|link| link.from == from && link.to == to);
            let address = proxied.map_or(*direct, |link| link.listen);
            node.config.p2p.peers.push(peer_address(address, &peer.to_string()));
        }
    }
}

/// Formats a peer's address as the multiaddress that `node.toml` expects.
pub fn peer_address(address: SocketAddr, peer: &str) -> String {
    format!("/ip4/{}/tcp/{}/p2p/{peer}", address.ip(), address.port())
}

#[cfg(test)]
pub(crate) mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn random_chain_ids_are_in_the_range_that_metamask_accepts() {
        let id = |random: u64| random_chain_id(random.to_be_bytes());
        assert_eq!([id(0), id(4_503_599_627_370_475)], [1, 4_503_599_627_370_476]);
        assert_eq!([id(4_503_599_627_370_476), id(CHAIN_ID_LIMIT - 2)], [1, 19]);
    }

    pub(crate) fn options() -> Options {
        Options {
            nodes: 4,
            seed: Some(1),
            rpc_port: 38_545,
            p2p_port: 40_300,
            web_port: 39_100,
            getwork_port: 39_332,
            ..Options::new(Ordering::Pow)
        }
    }

    #[test]
    fn every_node_has_all_others_as_peers_and_unique_ports() {
        let plan = Plan::new(&options()).expect("free ports");
        let mut ports: Vec<u16> = plan
            .nodes
            .iter()
            .flat_map(|node| {
                [node.p2p, node.config.rpc.listen, node.config.web.listen, node.config.getwork.listen]
            })
            .map(|address| address.port())
            .collect();
        ports.sort_unstable();
        ports.dedup();
        assert_eq!(ports.len(), 16);
        for (index, node) in plan.nodes.iter().enumerate() {
            assert_eq!(node.config.p2p.peers.len(), 3);
            assert!(
                !node.config.p2p.peers.iter().any(|peer| peer.contains(&plan.nodes[index].peer.to_string()))
            );
            assert_eq!(node.config.check().map_err(|error| error.to_string()), Ok(()));
        }
        assert_eq!(plan.genesis.check(), Ok(()));
    }

    #[test]
    fn keys_and_chain_id_are_deterministic_only_with_a_seed() {
        let first = Plan::new(&options()).expect("free ports");
        let second = Plan::new(&options()).expect("free ports");
        assert_eq!(first.genesis.chain_id, second.genesis.chain_id);
        assert_eq!(first.nodes[2].key_seed, second.nodes[2].key_seed);
        let unseeded = || Plan::new(&Options { seed: None, ..options() }).expect("free ports").genesis.salt;
        assert_ne!(unseeded(), unseeded());
    }

    #[test]
    fn a_cancun_network_accepts_transactions_without_a_chain_id() {
        let options = Options { fork: Some(ForkName::Cancun), ..options() };
        assert!(genesis(&options, B256::ZERO).unprotected_transactions);
    }

    #[test]
    fn imported_accounts_are_recovered_from_the_genesis() {
        let [(_, unchanged), (_, changed), ..] = test_accounts::dev_accounts()[..] else { panic!("too few") };
        let differing = ImportedAccounts {
            balances: [(changed, U256::ZERO), (Address::repeat_byte(1), U256::ONE)].into(),
            contracts: [(Address::repeat_byte(2), Contract::create2_deployer())].into(),
        };
        let mut imported = differing.clone();
        imported.balances.insert(unchanged, test_accounts::funded()[&unchanged]);
        let options = Options { imported: Arc::new(imported), test_controls: true, ..options() };

        let recovered =
            ImportedAccounts::of_genesis(Plan::new(&options).expect("free ports").genesis, &options);
        assert_eq!(recovered, differing);
        assert!(recovered.is_equivalent(&options.imported, &options));
        assert!(!recovered.is_equivalent(&ImportedAccounts::default(), &options));
    }

    #[test]
    fn with_faults_every_link_goes_through_the_proxy() {
        let plan = Plan::new(&Options { faults: true, ..options() }).expect("free ports");
        assert_eq!(plan.links.len(), 12);
        for link in &plan.links {
            let port = format!("/tcp/{}/", link.listen.port());
            assert!(plan.nodes[link.from].config.p2p.peers.iter().any(|peer| peer.contains(&port)));
            assert_eq!(link.target, plan.nodes[link.to].p2p);
        }
    }

    #[test]
    fn the_initial_difficulty_scales_with_the_measured_hash_rate() {
        let at = |hash_rate| mining_targets(&Options { hash_rate, ..options() });
        let work = |bits| Target::from_compact(bits).unwrap().work().0;
        assert!(work(at(1e8).0) > work(at(1e6).0) * U256::from(50));
        assert!(work(at(1e6).0) > work(at(1e6).1) * U256::from(EASIEST / 2));
    }

    #[test]
    fn node_counts_out_of_range_are_rejected() {
        for nodes in [0, 17] {
            assert_matches!(
                Plan::new(&Options { nodes, ..options() }),
                Err(TestnetError::NodeCount { most: 16, .. })
            );
        }
    }
}
