//! Ends the access of the nodes whose members leave the committee of a closed network.
//!
//! A member that joined a closed network has an entry in the node allowlist, and the ledger keeps that entry when the
//! member leaves. The change that removes the member therefore also denies the node, in an amendment that its signers see.

use std::time::{Duration, Instant};

use clap::Args;
use synod_api::codes;
use synod_api::types::{ListedNodeView, MemberView};
use synod_types::PublicKey;
use synod_types::committee::{COMMITTEE_ADDRESS, CommitteeChange};
use synod_types::rules::{Amendment, Terms};

use super::amend::descriptions;
use super::change::CurrentCommittee;
use crate::context::Context;
use crate::failure::Outcome;
use crate::output::escape_line;

/// The time allowed for a running node to load and announce its next key.
const NEXT_KEY_TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(100);

/// The flag of the commands that take a member's node out of the committee.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct LeavingNodes {
    /// On a closed network, keep the former member's node on the allowlist, so that it can still read the chain
    #[arg(long)]
    keep_follower: bool,
}

impl LeavingNodes {
    /// Returns the flag as it is appended to a command's canonical arguments.
    pub(crate) fn canonical_argument(self) -> &'static str {
        if self.keep_follower { " --keep-follower" } else { "" }
    }

    /// Adds a `deny_node` amendment to `change` for each listed node of a member that leaves, and appends those
    /// amendments to the description `what`. Does nothing on an open network, or with `--keep-follower`.
    pub(crate) fn deny(
        self,
        context: &Context,
        current: &CurrentCommittee,
        change: &mut CommitteeChange,
        what: &mut String,
    ) -> Outcome<()> {
        let rules = match current.rules(Some(COMMITTEE_ADDRESS)) {
            // A release without rules has no closed networks.
            Err(failure) if failure.code() == codes::OLD_RELEASE => return Ok(()),
            rules => rules?,
        };
        if self.keep_follower || !rules.settings.closed || rules.nodes.is_empty() {
            return Ok(());
        }
        let mut amendments = Vec::new();
        for member in current.session.node.validators()?.members {
            if change.members.iter().any(|staying| staying.key == member.key) {
                continue;
            }
            let successor = change.members.iter().find(|next| next.name == member.name);
            let entries =
                entries_of(&member.name, member.peer_id.as_deref(), successor.is_some(), &rules.nodes);
            if entries.is_empty() {
                warn_if_node_is_unknown(context, &member);
            } else if !successor.is_some_and(|next| is_next_key_of_same_node(current, &member, next.key)) {
                amendments.extend(entries.into_iter().map(|name| Amendment::DenyNode(name.to_owned())));
            }
        }
        if !amendments.is_empty() {
            *what = format!("{what}, {}", descriptions::of(current, &rules, &amendments));
            change.ordering = Terms { ordering: change.ordering.clone(), amendments }.to_string();
        }
        Ok(())
    }
}

/// Returns the names of the allowlist's entries that have a leaving member's peer id or its name. If the member
/// `is_replaced`, an entry with its name and another peer id belongs to its new node.
fn entries_of<'a>(
    name: &str,
    peer_id: Option<&str>,
    is_replaced: bool,
    listed: &'a [ListedNodeView],
) -> Vec<&'a str> {
    let name_decides = !is_replaced || peer_id.is_none();
    let is_own = |entry: &&ListedNodeView| {
        peer_id == Some(&entry.peer_id.to_string()) || (name_decides && entry.name == name)
    };
    listed.iter().filter(is_own).map(|entry| entry.name.as_str()).collect()
}

fn warn_if_node_is_unknown(context: &Context, member: &MemberView) {
    if member.peer_id.is_none() {
        context.output.warning(format_args!(
            "{} has not announced its peer id; if `synod chain rules` lists its node under another name, deny that \
             node too",
            escape_line(&member.name)
        ));
    }
}

/// Returns true if the member's present node proves that it holds `key`. Denying that node by mistake would do no
/// harm, because a member connects without an entry.
fn is_next_key_of_same_node(current: &CurrentCommittee, member: &MemberView, key: PublicKey) -> bool {
    let begun = Instant::now();
    loop {
        let candidates = current.session.node.readiness().map(|view| view.candidates).unwrap_or_default();
        if let Some(holder) = candidates.iter().find(|candidate| candidate.key == key) {
            return holder.replaces == Some(member.key);
        }
        if begun.elapsed() >= NEXT_KEY_TIMEOUT {
            return false;
        }
        std::thread::sleep(PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use synod_types::Height;
    use synod_types::rules::NodeId;

    use super::*;

    #[test]
    fn a_leaving_member_loses_the_entries_with_its_peer_id_or_name_but_its_successor_keeps_the_name() {
        let listed = [("auditor", 1), ("lyon", 2), ("office", 3)].map(|(name, id)| ListedNodeView {
            name: name.to_owned(),
            peer_id: NodeId([id; 32]),
            since: Height(1),
        });
        let office = NodeId([3; 32]).to_string();
        assert_eq!(entries_of("lyon", Some(&office), false, &listed), ["lyon", "office"]);
        assert_eq!(entries_of("lyon", Some(&office), true, &listed), ["office"]);
        assert_eq!(entries_of("lyon", None, true, &listed), ["lyon"]);
        assert!(entries_of("oslo", None, false, &listed).is_empty());
    }
}
