//! A node's settings: the flags that `synod node` and `synod init` share.

use std::net::SocketAddr;

use clap::Args;
use synod_node::config::{LogFormat, Settings};
use synod_node::network::PeerAddress;
use synod_testnet::accounts;
use synod_types::Address;

use crate::choice::{Choice, one_of};
use crate::context::Context;
use crate::failure::{Failure, Outcome};
use crate::wallet::names::{Names, address_in};

/// The settings of one node.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "The node")]
pub(crate) struct SettingsOptions {
    /// The node's name
    #[arg(long, value_parser = new_name)]
    pub(crate) name: Option<String>,
    /// The address to serve JSON-RPC on
    #[arg(long, value_name = "IP:PORT")]
    rpc_listen: Option<SocketAddr>,
    /// A web origin whose pages may call the RPC; may be given again
    #[arg(long, value_name = "ORIGIN")]
    rpc_cors: Vec<String>,
    /// A host name that clients may use to call the RPC, such as a container's; may be given again
    #[arg(long = "rpc-host", value_name = "NAME")]
    rpc_hosts: Vec<String>,
    /// The address to accept peers on; may be given again
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) p2p_listen: Vec<SocketAddr>,
    /// A peer to connect to: /ip4/ADDRESS/tcp/PORT/p2p/PEER; may be given again
    #[arg(long = "peer", visible_alias = "bootstrap", value_name = "ADDRESS")]
    pub(crate) peers: Vec<PeerAddress>,
    /// The address at which other nodes reach this node, if it differs from the one where it listens; may be given
    /// again
    #[arg(long, value_name = "HOST:PORT")]
    p2p_announce: Vec<String>,
    /// Have the router forward the peer port, by UPnP, NAT-PMP or PCP
    #[arg(long)]
    map_port: bool,
    /// The address to serve metrics and health checks on
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) web_listen: Option<SocketAddr>,
    /// Number of mining threads; 0 turns mining off
    #[arg(long, value_name = "THREADS")]
    pub(crate) mine: Option<usize>,
    /// The account that gets the mining rewards or, under a committee, the tips: a name or an address
    #[arg(long, value_name = "ACCOUNT")]
    reward_to: Option<String>,
    /// The address to serve getwork miners on; their password is in SYNOD_GETWORK_PASSWORD or node.toml
    #[arg(long, value_name = "IP:PORT")]
    getwork_listen: Option<SocketAddr>,
    /// The format of log lines
    #[arg(long, value_name = "FORMAT", value_parser = log_format())]
    log_format: Option<LogFormat>,
    /// The log level, such as info or info,synod_node::network=debug
    #[arg(long, value_name = "LEVEL")]
    log_level: Option<String>,
}

/// Checks a new name for a node or a member. Stored names are not checked.
///
/// # Errors
/// When it has a control character, or would be a flag in a printed command.
pub(crate) fn new_name(text: &str) -> Result<String, &'static str> {
    if text.contains(char::is_control) {
        return Err("a name cannot hold a line break or another control character");
    }
    if text.starts_with('-') {
        return Err("a name cannot begin with -, since commands would take it for a flag");
    }
    Ok(text.to_owned())
}

fn log_format() -> Choice<LogFormat> {
    one_of(
        [LogFormat::Text, LogFormat::Json],
        |format| if format == LogFormat::Json { "json" } else { "text" },
    )
}

impl SettingsOptions {
    /// The flags for mined networks only, and whether they were given.
    pub(crate) fn of_mining(&self) -> [(&'static str, bool); 2] {
        [("--mine", self.mine.is_some()), ("--getwork-listen", self.getwork_listen.is_some())]
    }

    /// Resolves the flags to settings. Names like `dev0` are valid only if `testnet` is set.
    ///
    /// # Errors
    /// For an account that does not exist, or that must not get rewards.
    pub(crate) fn resolve(self, context: &Context, testnet: bool) -> Outcome<Settings> {
        let reward_to = self.reward_to.map(|text| recipient(context, &text, testnet)).transpose()?;
        Ok(Settings {
            name: self.name,
            rpc: self.rpc_listen,
            cors: self.rpc_cors,
            hosts: self.rpc_hosts,
            p2p: self.p2p_listen,
            peers: self.peers.iter().map(ToString::to_string).collect(),
            announce: self.p2p_announce,
            map_port: self.map_port,
            web: self.web_listen,
            getwork: self.getwork_listen,
            mine: self.mine,
            reward_to,
            log_format: self.log_format,
            log_level: self.log_level,
        })
    }
}

/// The address of an account that will get money. Outside test networks, accounts with public keys are refused.
///
/// # Errors
/// When `text` names no account, or one with a public key.
pub(crate) fn recipient(context: &Context, text: &str, testnet: bool) -> Outcome<Address> {
    // An address is valid without a home folder.
    let address = match address_in(text)? {
        Some(address) => address,
        None => Names::new(context.home()?, testnet).account(text)?.address,
    };
    if !testnet && accounts::is_public(&address) {
        return Err(Failure::usage(
            "dev_account",
            format!("the key of {text} is public, and this is not a test network"),
        )
        .hint("make an account of your own with `synod wallet new NAME`"));
    }
    Ok(address)
}

/// The account of `SYNOD_REWARD_TO`, held to the same rule as `--reward-to`.
pub(super) fn reward_variable(context: &Context, testnet: bool) -> Outcome<Option<Address>> {
    let text = std::env::var("SYNOD_REWARD_TO").unwrap_or_default();
    Some(text.trim())
        .filter(|text| !text.is_empty())
        .map(|text| recipient(context, text, testnet))
        .transpose()
}
