//! Selects the node to query.
//!
//! The order of precedence is `--rpc`, `SYNOD_RPC`, the local test network's gateway and nodes, and 127.0.0.1:8545. If
//! there are several nodes, the CLI queries the first one that is listening. A miner keeps the remaining
//! nodes as fallbacks.

use serde::Deserialize;
use synod_client::failure::{Failure, Outcome};
use synod_wallet::home::Home;

use super::access::Access;
use synod_api::client::Url;
use synod_api::codes;
pub(crate) use synod_client::node::Located;

/// The RPC address to use when no node is specified and there is no test network.
const DEFAULT_URL: &str = "http://127.0.0.1:8545";

/// The hint shown when no node is specified and nothing is listening at the default address.
pub(crate) const START_ANY_NODE: &str = "start a local network with `synod testnet up`, start one node with `synod node --config node.toml`, or name a running node with --rpc";
/// The hint shown when a local test network exists, but none of its nodes is listening.
pub(crate) const START_TESTNET: &str = "the local network is not running; start it with `synod testnet up`";

/// If the user names a node by a plain number, this is the smallest number that is read as a local port. A
/// smaller number is the index of a node in the test network.
const FIRST_PORT: u16 = 1024;

/// The fields of the test network's `endpoints.json` that are needed to locate its nodes.
#[derive(Debug, Deserialize)]
pub(crate) struct Endpoints {
    /// The network's genesis hash, as `0x`-prefixed hex.
    pub(crate) genesis_hash: String,
    nodes: Vec<Endpoint>,
    /// The URL of the gateway, if the network has test controls.
    gateway: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Endpoint {
    #[serde(default)]
    name: String,
    rpc: String,
}

impl Endpoints {
    /// Returns true if `url` is the RPC address of one of the test network's nodes, or of its gateway.
    pub(crate) fn has_node_at(&self, url: &Url) -> bool {
        let mut addresses = self.nodes.iter().map(|node| &node.rpc).chain(&self.gateway);
        addresses.any(|address| Url::parse(address).is_ok_and(|own| own.is_same_node(url)))
    }

    /// Returns the gateway, if the network has test controls.
    pub(crate) fn gateway(&self) -> Option<Located> {
        let url = Url::parse(self.gateway.as_ref()?).ok()?;
        Some(Located { url, how_to_start: START_TESTNET.to_owned() })
    }

    /// Returns the name and RPC address of each node.
    pub(crate) fn named_rpc_addresses(&self) -> impl Iterator<Item = (String, Located)> {
        self.nodes.iter().filter_map(|node| {
            let url = Url::parse(&node.rpc).ok()?;
            Some((
                node.name.clone(),
                Located { url, how_to_start: format!("synod testnet start {}", node.name) },
            ))
        })
    }
}

/// Returns the first of the candidates `all` that is listening, or the first candidate if none is.
pub(crate) fn first_listening(mut all: Vec<Located>) -> Located {
    let first = if all.len() > 1 { all.iter().position(|node| node.url.accepts_connections()) } else { None };
    all.swap_remove(first.unwrap_or(0))
}

/// Returns all candidate nodes in order of preference. The list is never empty.
///
/// # Errors
/// Fails if a given address is invalid, `endpoints.json` is damaged, or [`Access::apply`] fails.
pub(crate) fn locate_all(given: &[String], home: &Home, access: &Access) -> Outcome<Vec<Located>> {
    candidate_nodes(given, home)?.into_iter().map(|node| node.with_access(access)).collect()
}

fn candidate_nodes(given: &[String], home: &Home) -> Outcome<Vec<Located>> {
    let given: Vec<&String> = given.iter().filter(|text| !text.trim().is_empty()).collect();
    if !given.is_empty() {
        return given.into_iter().map(|text| parse_rpc_address(text)).collect();
    }
    let Some(endpoints) = read_testnet_endpoints(home)? else {
        let url = Url::parse(DEFAULT_URL).expect("the default is a URL");
        let how_to_start = START_ANY_NODE.to_owned();
        return Ok(vec![Located { url, how_to_start }]);
    };
    let urls = endpoints.nodes.iter().filter_map(|node| Url::parse(&node.rpc).ok());
    let all: Vec<_> = urls.map(|url| Located { url, how_to_start: START_TESTNET.to_owned() }).collect();
    if all.is_empty() { Err(damaged_endpoints_failure(home, "the file lists no nodes")) } else { Ok(all) }
}

fn parse_rpc_address(text: &str) -> Outcome<Located> {
    let url = Url::parse(text).map_err(|problem| {
        Failure::usage(
            codes::BAD_RPC,
            format!("--rpc or SYNOD_RPC says {:?}: {problem}", without_credentials(text)),
        )
    })?;
    let how_to_start =
        "check --rpc and SYNOD_RPC, and that the node is running; the node's log shows its RPC \
         address"
            .to_owned();
    Ok(Located { url, how_to_start })
}

/// Resolves the name of a test network node (`node2` or just `2`), or the address of any node. Returns a
/// display name and the node.
///
/// # Errors
/// Fails if `text` is neither a known name nor an address, or if `endpoints.json` is damaged.
pub(crate) fn locate_named(text: &str, home: &Home, access: &Access) -> Outcome<(String, Located)> {
    let full =
        if text.bytes().all(|byte| byte.is_ascii_digit()) { format!("node{text}") } else { text.to_owned() };
    let nodes = read_testnet_endpoints(home)?.map_or_default(|endpoints| endpoints.nodes);
    if let Some(node) = nodes.iter().find(|node| node.name == full) {
        let url =
            Url::parse(&node.rpc).map_err(|problem| damaged_endpoints_failure(home, &problem.to_string()))?;
        let how_to_start = format!("start it with `synod testnet start {full}`");
        return Ok((full, Located { url, how_to_start }.with_access(access)?));
    }
    let is_port = text.parse::<u16>().is_ok_and(|port| port >= FIRST_PORT);
    if !text.contains([':', '.', '@']) && !is_port {
        let known: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
        let known = if known.is_empty() { "there is no local network".to_owned() } else { known.join(", ") };
        return Err(Failure::usage(codes::NO_SUCH_NODE, format!("there is no node {text:?}"))
            .hint(format!("{known}; specify any other node as http://HOST:PORT")));
    }
    let url = Url::parse(text).map_err(|problem| {
        Failure::usage(codes::BAD_RPC, format!("{:?}: {problem}", without_credentials(text)))
    })?;
    let how_to_start = "check the address, and that the node is running".to_owned();
    let url = access.apply_to_argument(url)?;
    Ok((without_credentials(text), Located { url, how_to_start }))
}

/// Removes the `user:token@` part from an address, so that the address is safe to print.
fn without_credentials(text: &str) -> String {
    let Some((user, host)) = text.rsplit_once('@') else { return text.to_owned() };
    user.split_once("://").map_or_else(|| host.to_owned(), |(scheme, _)| format!("{scheme}://{host}"))
}

/// Reads the local test network's `endpoints.json`. Returns `None` if there is no test network.
///
/// # Errors
/// Fails if the file is unreadable or damaged.
pub(crate) fn read_testnet_endpoints(home: &Home) -> Outcome<Option<Endpoints>> {
    let path = home.testnet().join("endpoints.json");
    let text = match std::fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failure::file(&path, &error)),
    };
    serde_json::from_str(&text).map(Some).map_err(|error| damaged_endpoints_failure(home, &error.to_string()))
}

fn damaged_endpoints_failure(home: &Home, problem: &str) -> Failure {
    let path = home.testnet().join("endpoints.json");
    Failure::failed(codes::ENDPOINTS_DAMAGED, format!("{}: {problem}", path.display()))
        .hint("run `synod testnet up` to rewrite the file, or specify a node with --rpc")
}
