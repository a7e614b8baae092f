//! `synod validator order` switches the network to another consensus protocol, starting with the next epoch.

use std::collections::BTreeSet;

use clap::Args;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_types::committee::Member;
use synod_types::genesis::Ordering;

use crate::committee::change::{self, CurrentCommittee};

use crate::choice::committee_ordering_parser;
use crate::committee::leaving::LeavingNodes;
use crate::committee::options::ChangeOptions;
use crate::committee::ready;
use crate::context::Context;
use crate::members::parse_key;
use crate::output::escape_line;

/// Switch the ordering (consensus protocol)
///
/// The chain, its accounts and its members are kept. You can add and remove members in the same change. Every
/// member and follower must run a release that supports the new protocol.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  synod validator order zab\n  synod validator order pbft --add node3\n  synod validator order paxos --out change.json --member /srv/synod"
)]
pub(crate) struct Order {
    /// Consensus protocol to switch to
    #[arg(value_parser = committee_ordering_parser())]
    ordering: Ordering,
    /// Also add a member, as NAME=KEY or as the NAME of a local test node; can be repeated
    #[arg(long, value_name = "NAME[=KEY]")]
    add: Vec<String>,
    /// Also remove this member; can be repeated
    #[arg(long, value_name = "NAME")]
    remove: Vec<String>,
    #[command(flatten)]
    leaving: LeavingNodes,
    #[command(flatten)]
    options: ChangeOptions,
}

impl Order {
    /// Returns the command's arguments as a canonical string, together with its `ChangeOptions`. The wallet
    /// uses the string to recognise and resume an interrupted command.
    pub(super) fn canonical_arguments_and_options(&mut self) -> (String, &mut ChangeOptions) {
        let add = self.add.join(",");
        let remove = self.remove.join(",");
        let keep = self.leaving.canonical_argument();
        (format!("order {} --add {add} --remove {remove}{keep}", self.ordering.name()), &mut self.options)
    }

    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let current = CurrentCommittee::fetch(context)?;
        let name = self.ordering.name();
        if current.record.ordering == name {
            let failure = Failure::usage(codes::SAME_ORDERING, format!("{name} orders this network already"));
            let hint = "to change only the members, use `synod validator add` or `synod validator remove`";
            let has_members = !(self.add.is_empty() && self.remove.is_empty());
            return Err(if has_members { failure.hint(hint) } else { failure });
        }
        let mut members = current.record.members.clone();
        let mut what = format!("order by {name}");
        let leaving: Outcome<BTreeSet<usize>> =
            self.remove.iter().map(|name| current.member_index(name)).collect();
        for gone in leaving?.into_iter().map(|at| &current.record.members[at]) {
            members.retain(|member| member.key != gone.key);
            what += &format!(", remove {}", escape_line(&gone.name));
        }
        for new in &self.add {
            let new = parse_joining_member(context, &current, new)?;
            change::require_unused_key(&members, &new.key)?;
            what += &format!(", add {}", escape_line(&new.name));
            members.push(new);
        }
        let mut change = current.build_change_with_ordering(name, members)?;
        self.leaving.deny(context, &current, &mut change, &mut what)?;
        self.options.sign_and_submit(context, current, change, &what)
    }
}

fn parse_joining_member(context: &Context, current: &CurrentCommittee, text: &str) -> Outcome<Member> {
    let (name, key) = match text.split_once('=') {
        Some((name, key)) => (name, parse_key(key).map_err(|problem| Failure::usage(codes::KEY, problem))?),
        None => (text, change::key_of_node(context, text, "as --add NAME=KEY")?),
    };
    ready::joining_member_entry(context, current, &change::expand_node_number(name), key)
}
