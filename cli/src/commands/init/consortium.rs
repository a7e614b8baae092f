//! Sets the rules of a new network that need a committee: allowlists, free transactions and minting.

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::Genesis;
use synod_types::rules::{Consortium, NodeId, Role, Who};

use crate::context::Context;
use crate::output::count;
use crate::rules::{parse_node_name, parse_peer};
use crate::settings::resolve_recipient;

/// The group and the help heading of all flags that set a rule.
pub(super) const RULES_GROUP: &str = "rules";
pub(super) const RULES_HEADING: &str =
    "Rules of a new network (change them later with `synod validator set`)";

/// The `synod init` flags for allowlists, free transactions and minting.
#[derive(Debug, Default, PartialEq, Args)]
#[command(next_help_heading = RULES_HEADING)]
#[group(id = RULES_GROUP, multiple = true)]
pub(super) struct RuleOptions {
    /// Allow only members and allowlisted nodes to connect
    #[arg(long)]
    closed: bool,
    /// Allow a non-member node to connect to a closed network; can be repeated
    #[arg(long, value_name = "NAME=PEER_ID", requires = "closed", value_parser = parse_listed_node)]
    allow_node: Vec<(String, NodeId)>,
    /// Restrict sending to allowlisted accounts, and allow this account; can be repeated
    #[arg(long, value_name = "ACCOUNT")]
    allow_account: Vec<String>,
    /// Restrict contract creation to allowlisted deployers, and allow this account to deploy and send; can be
    /// repeated
    #[arg(long, value_name = "ACCOUNT")]
    allow_deployer: Vec<String>,
    /// Charge no fees, and restrict sending to allowlisted accounts
    #[arg(long, conflicts_with_all = ["base_fee_floor", "target_gas_per_second", "fee_period_ms"])]
    free: bool,
    /// Allow a quorum to issue new coins with `synod validator mint`; this cannot be changed later
    #[arg(long)]
    mintable: bool,
}

fn parse_listed_node(text: &str) -> Result<(String, NodeId), String> {
    let (name, peer) = text.split_once('=').ok_or("write NAME=PEER_ID")?;
    Ok((parse_node_name(name)?, parse_peer(peer)?))
}

impl RuleOptions {
    /// Applies the flags to a new genesis. The genesis must already specify its consensus protocol.
    ///
    /// # Errors
    /// Fails if an account is unknown, or if the consensus protocol does not support a requested rule.
    pub(super) fn apply(&self, context: &Context, genesis: &mut Genesis) -> Outcome<()> {
        genesis.consortium = self.consortium(context)?;
        if !genesis.consortium.is_default() && !genesis.ordering.has_committee() {
            let message = "--closed, --free, --mintable and lists of accounts need a committee";
            return Err(Failure::usage(codes::NO_COMMITTEE, message).hint("add --ordering pbft"));
        }
        Ok(())
    }

    fn consortium(&self, context: &Context) -> Outcome<Consortium> {
        let mut consortium = Consortium {
            closed: self.closed,
            free: self.free,
            mintable: self.mintable,
            ..Consortium::default()
        };
        for (name, id) in &self.allow_node {
            if consortium.nodes.insert(name.clone(), *id).is_some() {
                return Err(Failure::usage(codes::REPEATED_NODE, format!("--allow-node names {name} twice")));
            }
        }
        for (accounts, role) in [(&self.allow_account, Role::Send), (&self.allow_deployer, Role::Deploy)] {
            for account in accounts {
                consortium.accounts.insert(resolve_recipient(context, account, false)?, role);
            }
        }
        if self.free && consortium.accounts.is_empty() {
            let message =
                "--free needs a list of senders, because otherwise anyone could spam the chain at no cost";
            return Err(Failure::usage(codes::SENDERS_NEEDED, message)
                .hint("add --allow-account ACCOUNT or --allow-deployer ACCOUNT"));
        }
        let who = |is_listed| if is_listed { Who::Listed } else { Who::All };
        consortium.senders = who(self.free || !self.allow_account.is_empty());
        consortium.deployers = who(!consortium.accounts.is_empty());
        Ok(consortium)
    }
}

/// Returns warnings about easily missed effects of the genesis allowlists. A funded account may lack
/// permission to send, and restricting which nodes may connect does not restrict RPC access.
pub(super) fn warnings(genesis: &Genesis) -> Vec<String> {
    let consortium = &genesis.consortium;
    let is_stuck =
        |owner: &&_| consortium.senders == Who::Listed && !consortium.accounts.contains_key(*owner);
    let stuck = genesis.alloc.keys().filter(is_stuck).count() as u64;
    let money = (stuck > 0).then(|| {
        format!(
            "{} with a balance may not send: use `synod validator allow account` to permit sending",
            count(stuck, "account")
        )
    });
    let tokens = "a closed network's RPC and explorer still show the chain to anyone who can reach them; see \
         `synod node token --help` to restrict access";
    money.into_iter().chain(consortium.closed.then(|| tokens.to_owned())).collect()
}

/// Summarises the consortium rules in one line. Returns `None` for an open network with fees and a fixed
/// supply.
pub(super) fn summary(consortium: &Consortium) -> Option<String> {
    let parts = [
        (consortium.closed, "closed"),
        (consortium.senders == Who::Listed, "listed senders"),
        (consortium.deployers == Who::Listed, "listed deployers"),
        (consortium.free, "no fees"),
        (consortium.mintable, "mintable"),
    ];
    let words: Vec<&str> = parts.into_iter().filter_map(|(holds, word)| holds.then_some(word)).collect();
    (!words.is_empty()).then(|| words.join(", "))
}
