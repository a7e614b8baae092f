//! `synod validator set`, `allow`, `deny` and `mint`: changes that keep the members and amend the rules.
//!
//! - [`words`]: amendments as their signers read them.
//! - [`consequences`]: refuses amendments that a committee could not survive, and names whom they shut out.

pub(super) mod consequences;
pub(super) mod words;

use clap::{Args, Subcommand};
use synod_api::types::RulesView;
use synod_types::amount::parse_amount;
use synod_types::committee::CHANGE_LIMIT;
use synod_types::rules::{Amendment, NodeId, Role, Setting, Terms, Who};
use synod_types::{Address, U256};

use super::ChangeOptions;
use super::change::{Standing, full_name};
use crate::commands::wallet::intent::Reference;
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::output::shown;
use crate::rules::{RULES, parse_node_name, parse_peer, parse_setting};

/// The bytes of one approval in a change.
const APPROVAL_BYTES: usize = 65;

/// Change rules of the chain, from the next epoch on
///
/// `synod chain rules` shows the present ones. All members and all nodes that follow need a release that knows these
/// rules; any other stops before the change.
#[derive(Debug, Args)]
#[command(after_help = format!(
    "Rules:\n  {RULES}\n\nExamples:\n  synod validator set closed=true\n  synod validator set block_gas=30000000 base_fee_floor=2gwei\n  synod validator set fork=osaka --out change.json --member /srv/synod"
))]
pub(crate) struct Set {
    /// The rules and their new values
    #[arg(required = true, value_name = "KEY=VALUE", value_parser = parse_setting)]
    settings: Vec<Setting>,
    #[command(flatten)]
    options: ChangeOptions,
}

/// List a node that may connect, or accounts that may send
#[derive(Debug, Subcommand)]
#[command(
    after_help = "Examples:\n  synod validator allow node auditor --peer 12D3KooW…\n  synod validator allow account alice --deploy"
)]
pub(crate) enum Allow {
    /// List a node, so that it may connect while the network is closed
    #[command(after_help = "Example:\n  synod validator allow node auditor --peer 12D3KooW…")]
    Node {
        /// Its name in the list; on a test network, the name of a local node, whose peer id is used
        #[arg(value_parser = parse_node_name)]
        name: String,
        /// Its peer id or peer address, as `synod init` and the log of a refused node print it
        #[arg(long, value_name = "ID", value_parser = parse_peer)]
        peer: Option<NodeId>,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// List accounts, so that they may send while only listed ones may
    #[command(
        after_help = "Examples:\n  synod validator allow account alice bob\n  synod validator allow account carol --deploy"
    )]
    Account {
        /// Names or addresses
        #[arg(required = true, value_name = "ACCOUNT")]
        accounts: Vec<String>,
        /// Let them create contracts, too; without it, an account that could do so no longer can
        #[arg(long)]
        deploy: bool,
        #[command(flatten)]
        options: ChangeOptions,
    },
}

/// Take a node or accounts off their list
#[derive(Debug, Subcommand)]
#[command(
    after_help = "Examples:\n  synod validator deny node auditor\n  synod validator deny account alice"
)]
pub(crate) enum Deny {
    /// Take a node off the list; in a closed network its connections end
    #[command(after_help = "Example:\n  synod validator deny node auditor")]
    Node {
        /// Its name, as `synod chain rules` shows it
        #[arg(value_parser = parse_node_name)]
        name: String,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Take accounts off the list; they keep their money, and can still be paid
    #[command(after_help = "Example:\n  synod validator deny account alice")]
    Account {
        /// Names or addresses
        #[arg(required = true, value_name = "ACCOUNT")]
        accounts: Vec<String>,
        #[command(flatten)]
        options: ChangeOptions,
    },
}

/// Make new money, on a network that was made with --mintable
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod validator mint 1000 --to alice")]
pub(crate) struct Mint {
    /// The amount, in SYN unless it has a unit
    #[arg(value_parser = parse_amount)]
    amount: U256,
    /// The account that gets it
    #[arg(long, value_name = "ACCOUNT")]
    to: String,
    #[command(flatten)]
    reference: Reference,
    #[command(flatten)]
    options: ChangeOptions,
}

/// What a command asks for.
#[derive(Debug)]
enum Request {
    Set(Vec<Setting>),
    AllowNode(String, Option<NodeId>),
    DenyNode(String),
    /// The accounts' new role; `None` takes them off the list.
    Accounts(Vec<String>, Option<Role>),
    Mint(U256, String),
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
                "usage",
                "--reference names a mint that this command sends, but --out only writes a file",
            )
            .hint("leave out --reference: a file can take effect only once, however often it is submitted"));
        }
        self.options.carry.reference = self.reference;
        Request::Mint(self.amount, self.to).run(context, self.options)
    }
}

/// Lists a node of the local network, if that is closed.
///
/// # Errors
/// As `synod validator allow node`.
pub(crate) fn admit_local_node(context: &Context, name: &str) -> Outcome<()> {
    #[derive(clap::Parser)]
    struct Usual {
        #[command(flatten)]
        options: ChangeOptions,
    }
    if !context.node()?.rules(None, None).is_ok_and(|rules| rules.settings.closed) {
        return Ok(());
    }
    let Usual { options } = clap::Parser::parse_from(["allow", "--yes"]);
    Request::AllowNode(name.to_owned(), None).run(context, options)
}

impl Request {
    fn run(self, context: &Context, mut options: ChangeOptions) -> Outcome<()> {
        if options.out.is_none() && options.carry.resume(context, self.request())? {
            return Ok(());
        }
        let standing = Standing::ask(context)?;
        let rules = standing.rules(None)?;
        let amendments = self.amendments(context, &standing, &rules)?;
        let what = words::of(&standing, &rules, &amendments);
        let mut change = standing.change(standing.record.members.clone())?;
        change.ordering = Terms { ordering: change.ordering, amendments }.to_string();
        let approvals = APPROVAL_BYTES * change.members.len();
        if synod_types::committee::SignedChange::new(change.clone()).to_bytes().len() + approvals
            > CHANGE_LIMIT
        {
            let failure = Failure::usage("too_large", "so many accounts do not fit into one change");
            return Err(failure.hint("100 always fit: make several changes, one after the other"));
        }
        options.pursue(context, standing, change, &what)
    }

    /// The arguments that determine the change.
    fn request(&self) -> String {
        match self {
            Self::Set(settings) => {
                format!("set {}", settings.iter().map(Setting::to_string).collect::<Vec<_>>().join(" "))
            }
            Self::AllowNode(name, peer) => {
                format!("allow node {name} {}", peer.map(|id| id.to_string()).unwrap_or_default())
            }
            Self::DenyNode(name) => format!("deny node {name}"),
            Self::Accounts(accounts, role) => {
                format!("list {} as {}", accounts.join(" "), role.map_or(0, |role| role as u8))
            }
            Self::Mint(wei, to) => format!("mint {wei} {to}"),
        }
    }

    fn amendments(
        self,
        context: &Context,
        standing: &Standing,
        rules: &RulesView,
    ) -> Outcome<Vec<Amendment>> {
        match self {
            Self::Set(settings) => news(settings, rules),
            Self::AllowNode(name, peer) => {
                let name = if peer.is_some() { name } else { full_name(&name) };
                let id = peer.map_or_else(|| peer_of_local_node(context, &name), Ok)?;
                match rules.nodes.iter().find(|node| node.name == name) {
                    Some(node) if node.peer_id == id => Err(nothing(format!("{name} is listed already"))),
                    // The ledger would replace the other node, and so cut it off.
                    Some(other) => {
                        Err(Failure::usage("name_taken", format!("{name} is the name of {}", other.peer_id))
                            .hint(format!(
                                "choose another name, or first run: synod validator deny node {name}"
                            )))
                    }
                    None => Ok(vec![Amendment::AllowNode(name, id)]),
                }
            }
            Self::DenyNode(name) => {
                let listed = |name: &String| rules.nodes.iter().any(|node| node.name == *name);
                let found = [name.clone(), full_name(&name)].into_iter().find(listed);
                let hint = match standing.find(&name) {
                    Ok(_) => "a member may connect as long as it is one; `synod validator remove` ends that",
                    Err(_) => "`synod chain rules` shows the listed nodes",
                };
                let unknown =
                    || Failure::usage("not_listed", format!("no listed node is called {name}")).hint(hint);
                Ok(vec![Amendment::DenyNode(found.ok_or_else(unknown)?)])
            }
            Self::Accounts(accounts, role) => relisted(standing, rules, &accounts, role),
            Self::Mint(wei, _) if wei.is_zero() => Err(nothing("the amount is 0".to_owned())),
            Self::Mint(wei, _) if wei.bit_len() > 128 => {
                Err(Failure::usage("bad_amount", "the amount is too large"))
            }
            Self::Mint(wei, to) => {
                Ok(vec![Amendment::Mint(standing.session.names.account(&to)?.address, wei)])
            }
        }
    }
}

/// The settings that differ from the present ones. Listing the senders lists the deployers, too, unless the command says
/// otherwise: `allow account` without `--deploy` must not let an account deploy.
fn news(mut settings: Vec<Setting>, rules: &RulesView) -> Outcome<Vec<Amendment>> {
    let is_repeated =
        |(at, one): &(usize, &Setting)| settings[..*at].iter().any(|other| other.key() == one.key());
    if let Some((_, repeated)) = settings.iter().enumerate().find(is_repeated) {
        return Err(Failure::usage("repeated_rule", format!("{} is given twice", repeated.key())));
    }
    let present = rules.settings.each();
    let names_deployers = settings.iter().any(|setting| matches!(setting, Setting::Deployers(_)));
    settings.retain(|setting| !present.contains(setting));
    if settings.contains(&Setting::Senders(Who::Listed))
        && !names_deployers
        && rules.settings.deployers == Who::All
    {
        settings.push(Setting::Deployers(Who::Listed));
    }
    if settings.is_empty() {
        return Err(nothing("these rules hold already".to_owned()));
    }
    Ok(settings.into_iter().map(Amendment::Set).collect())
}

/// The amendments that give these accounts a role, or take it.
fn relisted(
    standing: &Standing,
    rules: &RulesView,
    accounts: &[String],
    role: Option<Role>,
) -> Outcome<Vec<Amendment>> {
    let mut changed: Vec<Address> = Vec::new();
    for text in accounts {
        let address = standing.session.names.account(text)?.address;
        let present = standing.rules(Some(address))?.accounts.first().map(|listed| listed.role);
        if present.is_none() && role.is_none() {
            let hint = match rules.settings.senders {
                Who::All => {
                    "everybody may send now: list the others, then run `synod validator set senders=listed`"
                }
                Who::Listed => "`synod chain rules` shows the listed accounts",
            };
            return Err(Failure::usage("not_listed", format!("{} is not listed", shown(text))).hint(hint));
        }
        if present != role && !changed.contains(&address) {
            changed.push(address);
        }
    }
    if changed.is_empty() {
        return Err(nothing("each of these accounts is listed so already".to_owned()));
    }
    let amendment =
        |account| role.map_or(Amendment::DenyAccount(account), |role| Amendment::AllowAccount(account, role));
    Ok(changed.into_iter().map(amendment).collect())
}

fn peer_of_local_node(context: &Context, name: &str) -> Outcome<NodeId> {
    let endpoints = synod_testnet::folder::read_endpoints(&context.home()?.testnet()).ok();
    let node = endpoints.into_iter().flat_map(|endpoints| endpoints.nodes).find(|node| node.name == name);
    node.and_then(|node| parse_peer(&node.peer_id).ok()).ok_or_else(|| {
        Failure::usage("peer_needed", format!("there is no node {name} in the local network")).hint(
            "give its peer id with --peer; `synod init` prints it, and so does the log of a refused node",
        )
    })
}

fn nothing(why: String) -> Failure {
    Failure::new(Exit::Refused, "no_change", format!("nothing would change: {why}"))
        .hint("`synod chain rules` shows the rules")
}
