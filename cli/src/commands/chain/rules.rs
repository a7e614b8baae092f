//! `synod chain rules` shows the chain's rules, the block at which each took effect, and the allowlists.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::{BlockReference, RulesView};
use synod_client::failure::Outcome;
use synod_types::Height;
use synod_types::address::format_address;
use synod_types::amount::format_syn;
use synod_types::rules::Role;

use crate::context::Context;
use crate::output::escape_line;
use crate::rules::format_value;

/// Show the chain's rules, the allowlisted nodes and accounts, and the coin supply
///
/// Each rule is shown with the block at which it took effect. To make changes, use `synod validator set`,
/// `allow`, `deny` and `mint`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod chain rules\n  synod chain rules --account alice\n  synod chain rules --at 1200"
)]
pub(crate) struct Rules {
    /// Show only this account's allowlist entry
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
    /// Show the rules that applied to this block [default: the next block]
    #[arg(long, value_name = "HEIGHT")]
    at: Option<u64>,
}

/// The output of `synod chain rules`. The JSON form is the node's response, unchanged.
#[derive(Debug, Serialize)]
struct RulesReport {
    #[serde(flatten)]
    view: RulesView,
    /// The wallet's names for the allowlisted accounts.
    #[serde(skip)]
    names: Vec<String>,
    /// The account given with `--account`.
    #[serde(skip)]
    asked: Option<String>,
}

impl Rules {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let session = context.read_only_session()?;
        let only = self.account.as_deref().map(|account| session.names.account(account)).transpose()?;
        let parent = self.at.map(|height| BlockReference::Height(Height(height.saturating_sub(1))));
        let view = session.node.rules(only.map(|account| account.address), parent)?;
        let name = |address| Ok(session.names.title(address)?.map_or_default(|name| name.to_string()));
        let names = view.accounts.iter().map(|listed| name(listed.address)).collect::<Outcome<_>>()?;
        context.output.result(&RulesReport { view, names, asked: self.account });
        Ok(())
    }
}

fn format_since(height: Height) -> String {
    if height == Height(0) { "since the genesis".to_owned() } else { format!("since block {height}") }
}

impl fmt::Display for RulesReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let view = &self.view;
        writeln!(formatter, "rules of block {}", view.height.0.saturating_add(1))?;
        for setting in view.settings.all() {
            let height = view.since.get(setting.key()).copied().unwrap_or_default();
            writeln!(
                formatter,
                "  {:<22} {:<11} {}",
                setting.key(),
                format_value(setting),
                format_since(height)
            )?;
        }
        writeln!(formatter, "listed nodes: {}", view.nodes.len())?;
        for node in &view.nodes {
            writeln!(
                formatter,
                "  {:<12} {}  {}",
                escape_line(&node.name),
                node.peer_id,
                format_since(node.since)
            )?;
        }
        writeln!(formatter, "listed accounts: {}", view.listed_accounts)?;
        for (account, name) in view.accounts.iter().zip(&self.names) {
            let may = if account.role == Role::Deploy { "sends, deploys" } else { "sends" };
            writeln!(
                formatter,
                "  {name:<12} {}  {may:<14}  {}",
                format_address(&account.address),
                format_since(account.since)
            )?;
        }
        match &self.asked {
            Some(asked) if view.accounts.is_empty() => {
                writeln!(formatter, "  {} is not listed", escape_line(asked))?;
            }
            None if (view.accounts.len() as u64) < view.listed_accounts => {
                writeln!(formatter, "  and more; use --account to look up a specific account")?;
            }
            _ => {}
        }
        write!(
            formatter,
            "supply: {} SYN, after {} were issued and {} burnt; {}",
            format_syn(view.supply),
            format_syn(view.issued),
            format_syn(view.burnt),
            if view.mintable { "a quorum can mint" } else { "nobody can mint" }
        )
    }
}
