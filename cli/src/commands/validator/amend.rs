//! Implements `synod validator set`, `allow`, `deny` and `mint`, which amend the chain's rules without
//! changing the members.

use clap::{Args, Subcommand};
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::U256;
use synod_types::amount::parse_amount;
use synod_types::rules::{NodeId, Role, Setting};

use crate::committee::amend::Request;
use crate::committee::options::ChangeOptions;
use crate::context::Context;
use crate::paying::intent::Reference;
use crate::recipient::RecipientFlag;
use crate::rules::{parse_node_name, parse_peer, parse_setting, rules_help};

/// Change the chain's rules, starting with the next epoch
///
/// `synod chain rules` shows the current rules. Every member and follower must run a release that supports
/// the new rules. A node on an older release stops just before the change.
#[derive(Debug, Args)]
#[command(after_help = format!(
    "Rules:\n{}\n\nExamples:\n  synod validator set closed=true\n  synod validator set block_gas=30000000 base_fee_floor=2gwei\n  synod validator set fork=osaka --out change.json --member /srv/synod",
    rules_help()
))]
pub(crate) struct Set {
    /// Rules to change, with their new values
    #[arg(required = true, value_name = "KEY=VALUE", value_parser = parse_setting)]
    settings: Vec<Setting>,
    #[command(flatten)]
    options: ChangeOptions,
}

/// Add a node or accounts to the allowlist
#[derive(Debug, Subcommand)]
#[command(
    after_help = "Examples:\n  synod validator allow node auditor --peer 12D3KooW…\n  synod validator allow account alice --deploy"
)]
pub(crate) enum Allow {
    /// Allow a node to connect to a closed network
    #[command(after_help = "Example:\n  synod validator allow node auditor --peer 12D3KooW…")]
    Node {
        /// Name for the node in the allowlist; on a test network, a local node's name also supplies the peer
        /// id
        #[arg(value_parser = parse_node_name)]
        name: String,
        /// Peer id or peer address of the node, as printed by `synod init` and in the log of a rejected node
        #[arg(long, value_name = "ID", value_parser = parse_peer)]
        peer: Option<NodeId>,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Allow accounts to send transactions when senders are restricted
    #[command(
        after_help = "Examples:\n  synod validator allow account alice bob\n  synod validator allow account carol --deploy"
    )]
    Account {
        /// Accounts to allow (names or addresses)
        #[arg(required = true, value_name = "ACCOUNT")]
        accounts: Vec<String>,
        /// Also allow the accounts to deploy contracts; omitting this flag revokes that permission
        #[arg(long)]
        deploy: bool,
        #[command(flatten)]
        options: ChangeOptions,
    },
}

/// Remove a node or accounts from the allowlist
#[derive(Debug, Subcommand)]
#[command(
    after_help = "Examples:\n  synod validator deny node auditor\n  synod validator deny account alice"
)]
pub(crate) enum Deny {
    /// Remove a node from the allowlist, which disconnects it from a closed network
    #[command(after_help = "Example:\n  synod validator deny node auditor")]
    Node {
        /// Name of the node, as shown by `synod chain rules`
        #[arg(value_parser = parse_node_name)]
        name: String,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Remove accounts from the allowlist; they keep their balances and can still receive payments
    #[command(after_help = "Example:\n  synod validator deny account alice")]
    Account {
        /// Accounts to remove (names or addresses)
        #[arg(required = true, value_name = "ACCOUNT")]
        accounts: Vec<String>,
        #[command(flatten)]
        options: ChangeOptions,
    },
}

/// Issue new coins, on a network created with --mintable
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod validator mint 1000 --to alice")]
pub(crate) struct Mint {
    /// Amount to mint, in SYN unless a unit is given
    #[arg(value_parser = parse_amount)]
    amount: U256,
    /// Account that receives the new coins
    #[arg(long, value_name = "ACCOUNT")]
    to: String,
    #[command(flatten)]
    recipient_flag: RecipientFlag,
    #[command(flatten)]
    reference: Reference,
    #[command(flatten)]
    options: ChangeOptions,
}

impl Set {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        Request::Set(self.settings).run(context, self.options)
    }
}

impl Allow {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        match self {
            Self::Node { name, peer, options } => Request::AllowNode(name, peer).run(context, options),
            Self::Account { accounts, deploy, options } => {
                Request::Accounts(accounts, Some(if deploy { Role::Deploy } else { Role::Send }))
                    .run(context, options)
            }
        }
    }
}

impl Deny {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        match self {
            Self::Node { name, options } => Request::DenyNode(name).run(context, options),
            Self::Account { accounts, options } => Request::Accounts(accounts, None).run(context, options),
        }
    }
}

impl Mint {
    pub(super) fn run(mut self, context: &Context) -> Outcome<()> {
        if self.reference.name.is_some() && self.options.out.is_some() {
            return Err(Failure::usage(
                codes::USAGE,
                "--reference names a mint that this command sends, but --out only writes a file",
            )
            .hint(
                "omit --reference: a change file can take effect only once, however often it is submitted",
            ));
        }
        self.options.submission.reference = self.reference;
        Request::Mint(self.amount, self.to, self.recipient_flag).run(context, self.options)
    }
}
