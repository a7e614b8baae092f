//! A node's settings: the flags that `synod node`, `synod init` and `synod join` share.

use std::net::SocketAddr;

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_network::PeerAddress;
use synod_node::config::{LogFormat, Settings, parse_threads};
use synod_types::{Address, test_accounts};
use synod_wallet::names::{Names, address_in};

use crate::choice::{Choice, one_of};
use crate::context::Context;
use crate::recipient::RecipientFlag;

/// The flags that override a node's configuration.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "The node")]
pub(crate) struct SettingsOptions {
    /// The node's name
    #[arg(long, value_parser = parse_new_name)]
    pub(crate) name: Option<String>,
    /// Address to serve JSON-RPC on
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) rpc_listen: Option<SocketAddr>,
    /// Web origin that may call the RPC (CORS); can be repeated
    #[arg(long, value_name = "ORIGIN")]
    rpc_cors: Vec<String>,
    /// Host name that clients may use to reach the RPC, such as a container's name; can be repeated
    #[arg(long = "rpc-host", value_name = "NAME")]
    rpc_hosts: Vec<String>,
    /// Address to accept peer connections on; can be repeated
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) p2p_listen: Vec<SocketAddr>,
    /// Peer to connect to, as /ip4/ADDRESS/tcp/PORT/p2p/PEER; can be repeated
    #[arg(long = "peer", visible_alias = "bootstrap", value_name = "ADDRESS")]
    pub(crate) peers: Vec<PeerAddress>,
    /// Address to advertise to other nodes, if it differs from the listen address; can be repeated
    #[arg(long, value_name = "HOST:PORT")]
    p2p_announce: Vec<String>,
    /// Ask the router to forward the peer port, using UPnP, NAT-PMP or PCP
    #[arg(long)]
    map_port: bool,
    /// Address to serve metrics and health checks on
    #[arg(long, value_name = "IP:PORT")]
    pub(crate) web_listen: Option<SocketAddr>,
    /// Number of cores to size the thread pools for, apart from mining [default: all available cores]
    #[arg(long, value_name = "COUNT", value_parser = parse_threads)]
    threads: Option<usize>,
    /// Number of mining threads; 0 turns mining off
    #[arg(long, value_name = "THREADS")]
    pub(crate) mine: Option<usize>,
    /// Name or address of the account that receives mining rewards, or tips under a committee
    #[arg(long, value_name = "ACCOUNT")]
    reward_to: Option<String>,
    #[command(flatten)]
    pub(crate) recipient_flag: RecipientFlag,
    /// Address to serve getwork miners on; set their password in SYNOD_GETWORK_PASSWORD or node.toml
    #[arg(long, value_name = "IP:PORT")]
    getwork_listen: Option<SocketAddr>,
    /// The format of log lines
    #[arg(long, value_name = "FORMAT", value_parser = log_format_parser())]
    log_format: Option<LogFormat>,
    /// The log level, such as info or info,synod_network=debug
    #[arg(long, value_name = "LEVEL")]
    log_level: Option<String>,
}

/// Validates a new name for a node or a member. Names that are already stored are not validated.
///
/// # Errors
/// Fails if the name contains a control character, or begins with `-` and would be mistaken for a flag.
pub(crate) fn parse_new_name(text: &str) -> Result<String, &'static str> {
    if text.contains(char::is_control) {
        return Err("a name cannot hold a line break or another control character");
    }
    if text.starts_with('-') {
        return Err("a name cannot begin with -, since commands would take it for a flag");
    }
    Ok(text.to_owned())
}

fn log_format_parser() -> Choice<LogFormat> {
    one_of(
        [LogFormat::Text, LogFormat::Json],
        |format| if format == LogFormat::Json { "json" } else { "text" },
    )
}

impl SettingsOptions {
    /// Returns the flags that apply only to proof-of-work networks, each with whether it was given.
    pub(crate) fn mining_flags(&self) -> [(&'static str, bool); 2] {
        [("--mine", self.mine.is_some()), ("--getwork-listen", self.getwork_listen.is_some())]
    }

    /// Converts the flags into node settings. Account names such as `dev0` are valid only if `testnet` is
    /// set.
    ///
    /// # Errors
    /// Fails if the reward account does not exist, or is not allowed on this network.
    pub(crate) fn resolve(self, context: &Context, testnet: bool) -> Outcome<Settings> {
        let reward_to =
            self.reward_to.as_deref().map(|text| self.reward_account(context, text, testnet)).transpose()?;
        Ok(Settings {
            name: self.name,
            threads: self.threads,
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
            allow_unsafe_recipient: self.recipient_flag.allow_unsafe_recipient,
            log_format: self.log_format,
            log_level: self.log_level,
        })
    }

    /// Returns the account in `SYNOD_REWARD_TO`, validated in the same way as `--reward-to`.
    pub(crate) fn reward_account_from_env(
        &self,
        context: &Context,
        testnet: bool,
    ) -> Outcome<Option<Address>> {
        let text = std::env::var("SYNOD_REWARD_TO").unwrap_or_default();
        Some(text.trim())
            .filter(|text| !text.is_empty())
            .map(|text| self.reward_account(context, text, testnet))
            .transpose()
    }

    fn reward_account(&self, context: &Context, text: &str, testnet: bool) -> Outcome<Address> {
        let address = resolve_account(context, text, testnet)?;
        self.recipient_flag.check(address, testnet)?;
        Ok(address)
    }
}

/// Resolves the name or address of an account that will receive funds.
///
/// # Errors
/// Fails if `text` names no account. Outside test networks, also fails for a test account whose private key
/// is publicly known.
pub(crate) fn resolve_recipient(context: &Context, text: &str, testnet: bool) -> Outcome<Address> {
    let address = resolve_account(context, text, testnet)?;
    if !testnet && test_accounts::is_public(&address) {
        return Err(Failure::usage(
            codes::DEV_ACCOUNT,
            format!("the key of {text} is public, and this is not a test network"),
        )
        .hint("create your own account with `synod wallet new NAME`"));
    }
    Ok(address)
}

fn resolve_account(context: &Context, text: &str, testnet: bool) -> Outcome<Address> {
    // A literal address must work even without a home directory.
    match address_in(text)? {
        Some(address) => Ok(address),
        None => Ok(Names::new(context.home()?, testnet).account(text)?.address),
    }
}
