//! Describes all keys of `node.toml`. The table in `docs/configuration.md` is generated from these
//! descriptions.

use super::Config;

/// A key of `node.toml`, as the manual shows it.
#[derive(Debug, Clone, Copy)]
pub struct Key {
    /// The key with its section, such as `rpc.listen`.
    pub name: &'static str,
    /// A short description of the key, for the manual.
    pub meaning: &'static str,
    /// The flag of `synod node` that overrides the key; empty if there is none.
    pub flag: &'static str,
    /// The environment variable that overrides the file; empty if there is none.
    pub variable: &'static str,
    value: fn(&Config) -> Result<toml::Value, toml::ser::Error>,
}

impl Key {
    /// Returns the key's default value in TOML syntax, or `None` if the key has no default.
    pub fn default_value(&self) -> Option<String> {
        // TOML cannot represent an absent value, so serialisation fails for a key without a default.
        (self.value)(&Config::with_explicit_default_limits()).ok().map(|value| value.to_string())
    }
}

macro_rules! keys {
    ($($part:ident $(.$key:ident)?: $meaning:literal, $flag:literal, $variable:literal;)*) => {
        /// All keys of `node.toml`, in the order in which the manual lists them.
        pub const KEYS: &[Key] = &[$(Key {
            name: concat!(stringify!($part) $(, ".", stringify!($key))?),
            meaning: $meaning,
            flag: $flag,
            variable: $variable,
            value: |config| toml::Value::try_from(&config.$part$(.$key)?),
        }),*];
    };
}

keys! {
    name: "the node's display name", "--name", "";
    folder: "the data directory, which holds the genesis, the keys and the chain", "", "";
    threads: "the number of cores for which the [thread pools](sizing.md#threads) are sized; if unset, all available cores",
        "--threads", "SYNOD_THREADS";
    keys.node: "a [read-only file](#keys) to use instead of `node.key`", "", "";
    keys.validator: "a read-only file to use instead of `validator.key`", "", "";
    keys.next_validator: "a read-only file in which a replacement for the validator key may appear", "", "";
    rpc.listen: "the listen address of the JSON-RPC server, for HTTP and WebSocket", "--rpc-listen", "SYNOD_RPC_LISTEN";
    rpc.cors: "the web origins that may call the RPC from a browser (CORS), such as `http://localhost:3000`; \
         `*` allows all", "--rpc-cors", "";
    rpc.hosts: "the host names under which the RPC may be called, in addition to `localhost` and IP addresses",
        "--rpc-host", "SYNOD_RPC_HOSTS";
    rpc.tokens_file: "the file that lists the callers with an [access token](access.md); if unset, a `tokens.txt` \
         beside `node.toml` applies once it appears", "", "";
    rpc.catalogue: "the file with a team's [catalogue of ABIs](contracts.md#share-a-catalogue-with-a-team), \
         which the explorer and the CLI then use", "", "";
    rpc.trusted_proxies: "the IP addresses or subnets of [reverse proxies](access.md#a-proxy-on-another-machine) that \
         name their callers in `X-Forwarded-For`", "", "";
    rpc.max_connections: "the maximum number of connections that are served at once, from 8 to 2,048; a quarter may be \
         WebSockets", "", "";
    rpc.max_connections_per_caller: "the maximum number of one caller's connections that are served at once; at most \
         half of `rpc.max_connections`", "", "";
    rpc.max_queued_connections: "the maximum number of [connections that wait](rpc.md#connections) to be served; at \
         most 4,096", "", "";
    rpc.max_batch: "the maximum number of calls in a batch request", "", "";
    rpc.max_calls: "the maximum number of concurrent calls per WebSocket connection; further calls are queued", "", "";
    rpc.max_subscriptions: "the maximum number of subscriptions per WebSocket connection", "", "";
    rpc.max_filter_values: "the maximum number of contract addresses in a log filter, and of values for each topic", "", "";
    rpc.max_response_size: "the maximum size of a response, such as a block's traces, up to 1 GiB; a quarter of it over \
         WebSocket; each running call may need several times as much memory", "", "";
    rpc.calls_per_second: "the rate limit per remote machine, or per caller if tokens are required; bursts may be twice as \
         large, and further calls are delayed; a value above 20,000 also raises the limit for the same machine", "", "";
    rpc.native_as_type_2: "present native transactions as unsigned type 2 transactions, which all Ethereum tools can parse", "", "";
    pool.max_per_account: "the maximum number of pending transactions per account in the mempool; at least 64", "", "";
    p2p.listen: "the addresses on which the node listens for peers; at most 8", "--p2p-listen", "SYNOD_P2P_LISTEN";
    p2p.peers:
        "peers to connect to, such as `/ip4/203.0.113.5/tcp/30300/p2p/12D3KooW…` or `/dns4/paris.example/…`",
        "--peer", "SYNOD_PEERS";
    p2p.announce:
        "the addresses (`HOST:PORT`) to advertise to other nodes, if they differ from the listen \
         addresses; at most 4",
        "--p2p-announce", "SYNOD_P2P_ANNOUNCE";
    p2p.learn: "whether the node [discovers other nodes](join.md#peer-discovery) and advertises its \
         own addresses", "", "";
    p2p.max_per_subnet: "the maximum number of untrusted peers that may connect from one public /24 (IPv4) or /48 (IPv6) \
         subnet", "", "";
    p2p.map_port: "ask the router to [forward the peer port](join.md#open-the-port-automatically), using UPnP, \
         NAT-PMP or PCP", "--map-port", "";
    p2p.solo: "declare that the node is meant to run without peers, so that it never reports being \
         [isolated](monitoring.md#an-isolated-node)", "", "";
    web.listen:
        "the listen address for the explorer, `/metrics`, `/health` and `/ready`", "--web-listen", "SYNOD_WEB_LISTEN";
    web.page:
        "serve the block explorer; if unset, the explorer is served only if `web.listen` is a \
         loopback address", "", "";
    mining.enabled: "run the built-in miner (proof of work only)", "--mine", "SYNOD_MINE";
    mining.threads: "the number of mining threads; 0 is treated as 1", "--mine", "SYNOD_MINE";
    mining.priority:
        "`idle` mines only with the CPU time that other programs leave; `normal` shares the CPU with them", "", "SYNOD_MINE_PRIORITY";
    mining.reward_to: "the account that receives the mining rewards or, under a committee, the tips", "--reward-to", "SYNOD_REWARD_TO";
    mining.allow_unsafe_recipient:
        "outside test networks, accept the zero address or a public test account for mining rewards", "--allow-unsafe-recipient", "";
    getwork.enabled: "serve external miners over the `getwork` protocol", "--getwork-listen", "";
    getwork.listen: "the listen address for `getwork` miners", "--getwork-listen", "SYNOD_GETWORK_LISTEN";
    getwork.user: "the user name whose rewards go to `getwork.reward_to`", "", "";
    getwork.password:
        "the password for all `getwork` users; at least 12 characters, except on test networks", "", "SYNOD_GETWORK_PASSWORD";
    getwork.reward_to: "the account that receives the rewards of `getwork.user`; defaults to `mining.reward_to`", "", "";
    committee.timeout:
        "the minimum time that a member waits for the leader, from `100ms` to `10s`; the timeout \
         [grows on slow links and disks](sizing.md#leader-timeout)", "", "";
    committee.heartbeat:
        "the idle time after which this member, as leader, proposes an empty block; `0s` disables \
         empty blocks, and `synod init` writes `30s`", "", "";
    committee.block_interval:
        "the minimum time between this member's proposals; capped at half of the shortest timeout \
         among the members",
        "", "";
    sync.snapshot_every:
        "the number of blocks between state snapshots; 0 disables snapshots", "", "";
    sync.snapshot_beyond: "the chain length, in blocks, from which a new node that prunes starts from a peer's snapshot", "", "";
    sync.full_history: "never start from a snapshot, even if no peer has the missing blocks", "", "";
    storage.sync: "sync each write to disk before relying on it; `false` is allowed only on test networks", "", "";
    storage.cache: "the size of the in-memory cache for accounts, storage slots, code, the state tree and decoded blocks", "", "";
    storage.keep:
        "how much chain history to keep: `\"everything\"`, a duration such as `\"30 days\"`, or a \
         number of blocks", "", "";
    storage.keep_state: "how much historical state (old balances and contract storage) to keep, in the same format as \
         `storage.keep`", "", "";
    log.format: "`text` or `json`", "--log-format", "";
    log.level:
        "`error`, `warn`, `info`, `debug`, `trace`, or a filter such as `info,synod_network=debug`",
        "--log-level", "SYNOD_LOG";
}
