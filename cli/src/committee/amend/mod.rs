//! Turns a request to amend the chain's rules, allowlists or coin supply into a committee change.
//!
//! - [`descriptions`] describes amendments to the members that sign them.
//! - [`consequences`] rejects amendments that would disable the committee, and warns about lost access.

pub(super) mod consequences;
pub(super) mod descriptions;

use synod_api::codes;
use synod_api::types::RulesView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_types::committee::CHANGE_LIMIT;
use synod_types::rules::{Amendment, NodeId, Role, Setting, Terms, Who};
use synod_types::{Address, U256};

use super::change::{CurrentCommittee, expand_node_number};
use super::options::ChangeOptions;
use crate::context::Context;
use crate::output::escape_line;
use crate::recipient::RecipientFlag;
use crate::rules::parse_peer;

/// The encoded size of one member's approval of a committee change, in bytes.
const APPROVAL_BYTES: usize = 65;

/// The change to the chain's rules, allowlists or coin supply that the user requested on the command line.
#[derive(Debug)]
pub(crate) enum Request {
    Set(Vec<Setting>),
    AllowNode(String, Option<NodeId>),
    DenyNode(String),
    /// Sets the accounts' permission in the allowlist (send, or send and deploy). `None` removes the accounts
    /// from the allowlist.
    Accounts(Vec<String>, Option<Role>),
    Mint(U256, String, RecipientFlag),
}

/// Adds a node of the local test network to the node allowlist. Does nothing if the network lets any node
/// connect.
///
/// # Errors
/// Fails in the same cases as `synod validator allow node`.
pub(crate) fn add_local_node_to_allowlist(context: &Context, name: &str) -> Outcome<()> {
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
    pub(crate) fn run(self, context: &Context, mut options: ChangeOptions) -> Outcome<()> {
        if options.out.is_none() && options.submission.resume(context, self.canonical_arguments())? {
            return Ok(());
        }
        let current = CurrentCommittee::fetch(context)?;
        let rules = current.rules(None)?;
        let amendments = self.amendments(context, &current, &rules)?;
        let what = descriptions::of(&current, &rules, &amendments);
        let mut change = current.build_change(current.record.members.clone())?;
        change.ordering = Terms { ordering: change.ordering, amendments }.to_string();
        let approvals = APPROVAL_BYTES * change.members.len();
        if synod_types::committee::SignedChange::new(change.clone()).to_bytes().len() + approvals
            > CHANGE_LIMIT
        {
            let failure = Failure::usage(codes::TOO_LARGE, "too many accounts for one change");
            return Err(failure.hint("split the accounts into several changes; 100 always fit into one"));
        }
        options.sign_and_submit(context, current, change, &what)
    }

    /// Returns the command's arguments as a canonical string. The wallet stores it with the transaction, so
    /// that repeating an interrupted command resumes that transaction.
    fn canonical_arguments(&self) -> String {
        match self {
            Self::Set(settings) => {
                format!("set {}", settings.iter().map(Setting::to_string).collect::<Vec<_>>().join(" "))
            }
            Self::AllowNode(name, peer) => {
                format!("allow node {name} {}", peer.map_or_default(|id| id.to_string()))
            }
            Self::DenyNode(name) => format!("deny node {name}"),
            Self::Accounts(accounts, role) => {
                format!("list {} as {}", accounts.join(" "), role.map_or(0, |role| role as u8))
            }
            Self::Mint(wei, to, _) => format!("mint {wei} {to}"),
        }
    }

    fn amendments(
        self,
        context: &Context,
        current: &CurrentCommittee,
        rules: &RulesView,
    ) -> Outcome<Vec<Amendment>> {
        match self {
            Self::Set(settings) => amendments_for_settings(settings, rules),
            Self::AllowNode(name, peer) => {
                let name = if peer.is_some() { name } else { expand_node_number(&name) };
                let id = peer.map_or_else(|| peer_id_of_local_node(context, &name), Ok)?;
                match rules.nodes.iter().find(|node| node.name == name) {
                    Some(node) if node.peer_id == id => {
                        Err(no_change_failure(format!("{name} is listed already")))
                    }
                    // Reusing the name would replace the other node's entry and disconnect that node.
                    Some(other) => Err(Failure::usage(
                        codes::NAME_TAKEN,
                        format!("{name} is the name of {}", other.peer_id),
                    )
                    .hint(format!("choose another name, or first run: synod validator deny node {name}"))),
                    None => Ok(vec![Amendment::AllowNode(name, id)]),
                }
            }
            Self::DenyNode(name) => {
                let listed = |name: &String| rules.nodes.iter().any(|node| node.name == *name);
                let found = [name.clone(), expand_node_number(&name)].into_iter().find(listed);
                let hint = match current.member_index(&name) {
                    Ok(_) => {
                        "committee members may always connect; use `synod validator remove` to remove a \
                         member"
                    }
                    Err(_) => "`synod chain rules` shows the listed nodes",
                };
                let unknown = || {
                    Failure::usage(codes::NOT_LISTED, format!("no listed node is called {name}")).hint(hint)
                };
                Ok(vec![Amendment::DenyNode(found.ok_or_else(unknown)?)])
            }
            Self::Accounts(accounts, role) => amendments_for_accounts(current, rules, &accounts, role),
            Self::Mint(wei, ..) if wei.is_zero() => Err(no_change_failure("the amount is 0".to_owned())),
            Self::Mint(wei, ..) if wei.bit_len() > 128 => {
                Err(Failure::usage(codes::BAD_AMOUNT, "the amount is too large"))
            }
            Self::Mint(wei, to, recipient_flag) => {
                let to = current.session.names.account(&to)?.address;
                recipient_flag.check(to, current.session.network.testnet)?;
                Ok(vec![Amendment::Mint(to, wei)])
            }
        }
    }
}

/// Returns an amendment for each setting that differs from the current rules.
///
/// Restricting senders also restricts deployers, unless the command sets `deployers` explicitly. Otherwise
/// `allow account` without `--deploy` would let the account deploy.
fn amendments_for_settings(mut settings: Vec<Setting>, rules: &RulesView) -> Outcome<Vec<Amendment>> {
    let is_repeated =
        |(at, setting): &(usize, &Setting)| settings[..*at].iter().any(|other| other.key() == setting.key());
    if let Some((_, repeated)) = settings.iter().enumerate().find(is_repeated) {
        return Err(Failure::usage(codes::REPEATED_RULE, format!("{} is given twice", repeated.key())));
    }
    let present = rules.settings.all();
    let names_deployers = settings.iter().any(|setting| matches!(setting, Setting::Deployers(_)));
    settings.retain(|setting| !present.contains(setting));
    if settings.contains(&Setting::Senders(Who::Listed))
        && !names_deployers
        && rules.settings.deployers == Who::All
    {
        settings.push(Setting::Deployers(Who::Listed));
    }
    if settings.is_empty() {
        return Err(no_change_failure("these rules are already in force".to_owned()));
    }
    Ok(settings.into_iter().map(Amendment::Set).collect())
}

/// Returns the amendments that give `role` to the accounts, or that remove them from the allowlist if `role`
/// is `None`.
fn amendments_for_accounts(
    current: &CurrentCommittee,
    rules: &RulesView,
    accounts: &[String],
    role: Option<Role>,
) -> Outcome<Vec<Amendment>> {
    let mut changed: Vec<Address> = Vec::new();
    for text in accounts {
        let address = current.session.names.account(text)?.address;
        let present = current.rules(Some(address))?.accounts.first().map(|listed| listed.role);
        if present.is_none() && role.is_none() {
            let hint = match rules.settings.senders {
                Who::All => {
                    "every account may currently send: allow the other accounts, then run `synod \
                     validator set senders=listed`"
                }
                Who::Listed => "`synod chain rules` shows the listed accounts",
            };
            return Err(
                Failure::usage(codes::NOT_LISTED, format!("{} is not listed", escape_line(text))).hint(hint)
            );
        }
        if present != role && !changed.contains(&address) {
            changed.push(address);
        }
    }
    if changed.is_empty() {
        return Err(no_change_failure("each of these accounts already has that permission".to_owned()));
    }
    let amendment =
        |account| role.map_or(Amendment::DenyAccount(account), |role| Amendment::AllowAccount(account, role));
    Ok(changed.into_iter().map(amendment).collect())
}

fn peer_id_of_local_node(context: &Context, name: &str) -> Outcome<NodeId> {
    let endpoints = synod_testnet::folder::read_endpoints(&context.home()?.testnet()).ok();
    let node = endpoints.into_iter().flat_map(|endpoints| endpoints.nodes).find(|node| node.name == name);
    node.and_then(|node| parse_peer(&node.peer_id).ok()).ok_or_else(|| {
        Failure::usage(codes::PEER_NEEDED, format!("there is no node {name} in the local network")).hint(
            "pass the node's peer id with --peer; it appears in the output of `synod init` and in \
             the log of a rejected node",
        )
    })
}

fn no_change_failure(why: String) -> Failure {
    Failure::new(Exit::Refused, codes::NO_CHANGE, format!("nothing would change: {why}"))
        .hint("`synod chain rules` shows the rules")
}
