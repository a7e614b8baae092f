//! `synod chain validators` lists the members of the current committee.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::{CommitteeView, NoVote};
use synod_client::failure::Outcome;
use synod_types::address::format_address;
use synod_types::committee::fault_model;
use synod_types::genesis::Ordering;

use crate::context::Context;
use crate::output::{count, escape_line};

/// Show the committee (validator set) that orders this network's transactions
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod chain validators")]
pub(crate) struct Validators {}

/// The output of `synod chain validators`. The JSON form is the node's response, unchanged.
#[derive(Debug, Serialize)]
#[serde(transparent)]
struct CommitteeReport(CommitteeView);

impl Validators {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        context.output.result(&CommitteeReport(context.node_of_wallet_network()?.node.validators()?));
        Ok(())
    }
}

/// Returns the assumption about validator behaviour that the consensus protocol named `ordering` needs for
/// safety. Returns `None` if the protocol tolerates Byzantine validators.
fn safety_assumption(ordering: &str) -> Option<&'static str> {
    Ordering::from_name(ordering).and_then(fault_model)?.assumption()
}

impl fmt::Display for CommitteeReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let view = &self.0;
        write!(
            formatter,
            "epoch {}, ordered by {}: {}, {} needed for a decision; {} may {}",
            view.epoch,
            escape_line(&view.ordering),
            count(view.members.len() as u64, "member"),
            view.quorum,
            view.faults,
            match safety_assumption(&view.ordering) {
                None => "fail or be Byzantine".to_owned(),
                Some(assumption) => format!("fail; safe if {assumption}"),
            }
        )?;
        for member in &view.members {
            let height = member.height.map_or("-".to_owned(), |height| format!("block {height}"));
            let state = match (member.this_node, member.connected) {
                _ if member.stalled => "stalled",
                _ if member.no_vote == Some(NoVote::Copied) => "waiting",
                (true, _) => "this node",
                (false, true) if member.lagging => "lagging",
                (false, true) => "connected",
                (false, false) => "not heard",
            };
            let address = format_address(&member.address);
            let name = escape_line(&member.name);
            write!(formatter, "\n  {:<3} {name:<10} {address}  {state:<9}  {height}", member.index)?;
        }
        Ok(())
    }
}
