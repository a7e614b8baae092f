//! What `synod testnet up` and `reset` print once the network is ready. Every hash and command has a line of at
//! most 80 columns.

use std::fmt;
use std::path::Path;

use serde::Serialize;
use synod_testnet::folder::{Endpoint, Endpoints};
use synod_testnet::network::Started;
use synod_testnet::plan::{HARDHAT_FUNDS_SYN, MINERS};
use synod_types::address::format_address;
use synod_types::test_accounts::WELL_KNOWN;

use super::flags::HARDHAT_CHAIN_ID;
use crate::output::{count, shell_quote};

/// The output of `synod testnet up`.
#[derive(Serialize)]
pub(super) struct Ready {
    #[serde(flatten)]
    pub(super) started: Started,
}

/// The output of `synod testnet reset`. The text has only what differs from the old network.
#[derive(Serialize)]
pub(super) struct Renewed {
    #[serde(flatten)]
    pub(super) started: Started,
    /// The old network, unless its description was unreadable.
    #[serde(skip)]
    pub(super) before: Option<Endpoints>,
    /// The flags whose values differ from the old network's options.
    #[serde(skip)]
    pub(super) changed_flags: Vec<String>,
}

impl fmt::Display for Ready {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Started { endpoints, started, created, ready_ms, .. } = &self.started;
        let what = match (created, started.len()) {
            (true, nodes) => {
                format!("ready: a new network of {}, up in {ready_ms} ms", count(nodes as u64, "node"))
            }
            (false, 0) => "ready: all nodes were already running".to_owned(),
            (false, nodes) => format!("ready: {} started in {ready_ms} ms", count(nodes as u64, "node")),
        };
        writeln!(formatter, "{what}")?;
        write_chain(formatter, endpoints)?;
        for node in &endpoints.nodes {
            write_addresses(formatter, endpoints, node)?;
        }
        if endpoints.has_miners() {
            write_mining_instructions(formatter, endpoints)?;
        }
        write_funded_accounts(formatter, endpoints)?;
        writeln!(formatter, "Try: synod wallet send --from dev0 --to dev1 12.5")?;
        writeln!(formatter, "Follow transactions and console.log: synod chain watch")?;
        if !is_first_on_path() {
            writeln!(formatter, "export PATH=\"{}:$PATH\"", binary_folder())?;
        }
        Ok(())
    }
}

impl fmt::Display for Renewed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Started { endpoints, ready_ms, .. } = &self.started;
        let nodes = count(endpoints.nodes.len() as u64, "node");
        writeln!(formatter, "ready: a new chain on {nodes}, up in {ready_ms} ms")?;
        write_chain(formatter, endpoints)?;
        if !self.changed_flags.is_empty() {
            writeln!(formatter, "  changed: {}", self.changed_flags.join(" "))?;
        }
        for node in &endpoints.nodes {
            let mut old_nodes = self.before.iter().flat_map(|before| &before.nodes);
            if !old_nodes.any(|old| old.name == node.name && old.rpc == node.rpc && old.web == node.web) {
                write_addresses(formatter, endpoints, node)?;
            }
        }
        if endpoints.has_miners() && !self.before.as_ref().is_some_and(Endpoints::has_miners) {
            write_mining_instructions(formatter, endpoints)?;
        }
        write!(formatter, "Balances and contracts are reset. The wallet keeps its keys.")
    }
}

fn write_chain(formatter: &mut fmt::Formatter<'_>, endpoints: &Endpoints) -> fmt::Result {
    writeln!(formatter, "  ordering (consensus protocol): {}", endpoints.ordering)?;
    writeln!(formatter, "  chain {}", endpoints.chain_id)?;
    writeln!(formatter, "  genesis {}", endpoints.genesis_hash)?;
    if let Some(gateway) = &endpoints.gateway {
        writeln!(formatter, "  gateway {gateway:<24} for all tools, also over WebSocket")?;
    }
    Ok(())
}

fn write_addresses(
    formatter: &mut fmt::Formatter<'_>,
    endpoints: &Endpoints,
    node: &Endpoint,
) -> fmt::Result {
    // A tool at a node's own RPC port would bypass the test controls.
    let rpc = endpoints.gateway.as_ref().unwrap_or(&node.rpc);
    writeln!(formatter, "  {:<7} {rpc:<24} explorer {}", node.name, node.web)
}

fn write_mining_instructions(formatter: &mut fmt::Formatter<'_>, endpoints: &Endpoints) -> fmt::Result {
    let Some(url) = endpoints.nodes.iter().find_map(|node| node.getwork.as_ref()) else { return Ok(()) };
    let (user, password) = MINERS;
    writeln!(formatter, "Mine with `synod mine --to dev0`.")?;
    writeln!(formatter, "Or use another miner, where -u ADDRESS redirects the rewards:")?;
    writeln!(formatter, "  minerd -a sha256d -o {url} -u {user} -p {password}")
}

fn write_funded_accounts(formatter: &mut fmt::Formatter<'_>, endpoints: &Endpoints) -> fmt::Result {
    writeln!(formatter, "Funded accounts with 1,000,000 SYN each; their keys are public:")?;
    for account in &endpoints.accounts {
        writeln!(formatter, "  {:<5} {}", account.name, account.address)?;
    }
    writeln!(formatter, "These do not work in MetaMask. The default accounts of Hardhat and anvil do,")?;
    writeln!(formatter, "and are funded too. For their private keys: synod testnet status --keys")?;
    if endpoints.gateway.is_some() {
        return writeln!(
            formatter,
            "The gateway signs for twenty of them, with {HARDHAT_FUNDS_SYN} SYN each."
        );
    }
    if endpoints.chain_id == HARDHAT_CHAIN_ID {
        for (index, address) in WELL_KNOWN.iter().enumerate() {
            writeln!(formatter, "  {index:<5} {}", format_address(address))?;
        }
    }
    Ok(())
}

/// Returns true if the first `synod` on the `PATH` is this executable.
fn is_first_on_path() -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|folder| folder.join("synod")).find(|file| file.is_file());
    match (found.map(std::fs::canonicalize), std::env::current_exe().and_then(std::fs::canonicalize)) {
        (Some(Ok(found)), Ok(own)) => found == own,
        _ => false,
    }
}

/// Returns this executable's directory for an `export PATH=...` line. A directory below the current one is
/// written like `$PWD/target/release`.
fn binary_folder() -> String {
    let folder = std::env::current_exe().ok().and_then(|exe| exe.parent().map(Path::to_owned));
    let folder = folder.unwrap_or_default();
    let here = std::env::current_dir().unwrap_or_default();
    // The result is printed inside double quotes, so close and reopen them around a single-quoted path.
    let word = |path: &Path| match shell_quote(path.display()) {
        quoted if quoted.ends_with('\'') => format!("\"{quoted}\""),
        plain => plain,
    };
    match folder.strip_prefix(&here) {
        Ok(relative) if !relative.as_os_str().is_empty() => format!("$PWD/{}", word(relative)),
        _ => word(&folder),
    }
}
