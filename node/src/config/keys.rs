//! The table of the keys of `node.toml`, from which `docs/configuration.md` is made.

use super::Config;

/// A key of `node.toml`, as the manual shows it.
#[derive(Debug, Clone, Copy)]
pub struct Key {
    /// The key with its section, such as `rpc.listen`.
    pub name: &'static str,
    /// The key's meaning, in a few words.
    pub meaning: &'static str,
    /// The flag of `synod node` that overrides the key; empty if there is none.
    pub flag: &'static str,
    /// The environment variable that overrides the file; empty if there is none.
    pub variable: &'static str,
    value: fn(&Config) -> Result<toml::Value, toml::ser::Error>,
}

impl Key {
    /// The default value in TOML; `None` for a key that has none.
    pub fn default_value(&self) -> Option<String> {
        // TOML has no form for an absent value: that is an error here.
        (self.value)(&Config::with_usual_limits()).ok().map(|value| value.to_string())
    }
}

macro_rules! keys {
    ($($part:ident $(.$key:ident)?: $meaning:literal, $flag:literal, $variable:literal;)*) => {
        /// All keys, in the order of the manual.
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
    name: "the name of this node, for people", "--name", "";
    folder: "the folder with the genesis, the keys and the data", "", "";
    rpc.listen: "where JSON-RPC is answered, over HTTP and WebSocket", "--rpc-listen", "SYNOD_RPC_LISTEN";
    rpc.cors: "web origins whose pages may call the RPC, such as `http://localhost:3000`; `*` for all", "--rpc-cors", "";
    rpc.hosts: "host names under which the RPC may be called, beside `localhost` and IP addresses",
        "--rpc-host", "SYNOD_RPC_HOSTS";
    rpc.tokens_file: "the file of the callers that [are admitted](access.md); without it, everybody is", "", "";
    rpc.max_batch: "the most calls in a batch", "", "";
    rpc.max_calls: "the most calls of one WebSocket in progress; further ones wait", "", "";
    rpc.max_subscriptions: "the most subscriptions of one WebSocket", "", "";
    rpc.max_filter_values: "the most contracts in a filter, and the most values of each topic", "", "";
    rpc.calls_per_second: "the rate of each other machine or, with tokens, of each caller, which may make twice as many at once; further calls wait", "", "";
    rpc.native_as_type_2: "show native transactions to Ethereum's tools as unsigned ones of type 2, which all of them can read", "", "";
    pool.max_per_account: "the most waiting transactions of one account, at least 64", "", "";
    p2p.listen: "where peers connect, at most 8 addresses", "--p2p-listen", "SYNOD_P2P_LISTEN";
    p2p.peers:
        "peers to connect to, such as `/ip4/203.0.113.5/tcp/30300/p2p/12D3KooW…` or `/dns4/paris.example/…`",
        "--peer", "SYNOD_PEERS";
    p2p.announce:
        "where other nodes reach this node, if that is not where it listens: `HOST:PORT`, at most 4",
        "--p2p-announce", "SYNOD_P2P_ANNOUNCE";
    p2p.learn: "whether this node [learns the addresses](join.md#how-peers-find-each-other) of others, and tells its own", "", "";
    p2p.max_per_subnet: "the most strangers that may connect from one public /24 or /48", "", "";
    p2p.map_port: "have the router [forward the peer port](join.md#open-the-port-automatically), by UPnP, NAT-PMP or PCP", "--map-port", "";
    p2p.solo: "this node is deliberately alone, so it never reports that it is [isolated](monitoring.md#an-isolated-node)", "", "";
    web.listen:
        "where the page, `/metrics`, `/health` and `/ready` are served", "--web-listen", "SYNOD_WEB_LISTEN";
    web.page:
        "serve the page that shows the chain; if not given, only where `web.listen` is loopback", "", "";
    mining.enabled: "mine with this node (proof of work)", "--mine", "SYNOD_MINE";
    mining.threads: "how many threads mine; 0 means one", "--mine", "SYNOD_MINE";
    mining.reward_to: "the account that gets the rewards and, under a committee, the tips", "--reward-to", "SYNOD_REWARD_TO";
    getwork.enabled: "serve miners that speak `getwork`", "--getwork-listen", "";
    getwork.listen: "where those miners connect", "--getwork-listen", "SYNOD_GETWORK_LISTEN";
    getwork.user: "the user name whose rewards go to `getwork.reward_to`", "", "";
    getwork.password:
        "every user's password, at least 12 characters outside test networks", "", "SYNOD_GETWORK_PASSWORD";
    getwork.reward_to: "the account that gets these rewards; `mining.reward_to` if it is not given", "", "";
    committee.timeout:
        "the least time for which a member waits for its leader, from `100ms` to `10s`; slow links and disks \
        [lengthen it](timeouts.md)", "", "";
    committee.heartbeat:
        "as the proposer, make an empty block when none came for so long; `0s` makes none, and `synod init` writes \
        `30s`", "", "";
    committee.block_interval:
        "the least time between this member's proposals; half of the shortest timeout among the members caps it",
        "", "";
    sync.snapshot_every:
        "make a snapshot of the state every so many blocks; 0 makes none", "", "";
    sync.snapshot_beyond: "an empty node begins at a peer's snapshot when the chain has so many blocks", "", "";
    sync.full_history: "fetch and keep the whole chain instead", "", "";
    storage.sync: "sync to disk before anything depends on it; only test networks may say `false`", "", "";
    storage.cache: "the memory for accounts, slots, code and the state tree", "", "";
    storage.keep:
        "how much of the past to keep: `\"everything\"`, a time such as `\"30 days\"`, or a number of blocks", "", "";
    storage.keep_state: "the same for old balances and storage alone", "", "";
    log.format: "`text` or `json`", "--log-format", "";
    log.level:
        "`error`, `warn`, `info`, `debug`, `trace`, or a filter such as `info,synod_node::network=debug`",
        "--log-level", "SYNOD_LOG";
}
