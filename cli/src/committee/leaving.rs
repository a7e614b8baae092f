//! Ends the access of the nodes whose members leave the committee of a closed network.
//!
//! A member that joined a closed network has an entry in the node allowlist, and the ledger keeps that entry when the
//! member leaves. The change that removes the member therefore also denies the node, in an amendment that its signers see.
//! A founding member has no entry, so it gets one if its node is to stay as a follower.

use std::time::{Duration, Instant};

use clap::Args;
use synod_api::codes;
use synod_api::types::{ListedNodeView, MemberView};
use synod_client::failure::{Failure, Outcome};
use synod_types::PublicKey;
use synod_types::committee::{COMMITTEE_ADDRESS, CommitteeChange};
use synod_types::rules::{Amendment, NodeId, Terms};

use super::amend::descriptions;
use super::change::CurrentCommittee;
use crate::context::Context;
use crate::output::{escape_line, shell_quote};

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

    /// Adds a `deny_node` amendment to `change` for each listed node of a member that leaves or, with `--keep-follower`,
    /// an `allow_node` amendment for each unlisted one. Appends those amendments to the description `what`. Does nothing
    /// on an open network.
    pub(crate) fn deny(
        self,
        context: &Context,
        current: &CurrentCommittee,
        change: &mut CommitteeChange,
        what: &mut String,
    ) -> Outcome<()> {
        let rules = current.rules(Some(COMMITTEE_ADDRESS))?;
        if !rules.settings.closed {
            return Ok(());
        }
        let mut amendments = Vec::new();
        for member in current.session.node.validators()?.members {
            if change.members.iter().any(|staying| staying.key == member.key) {
                continue;
            }
            if self.keep_follower {
                amendments.extend(entry_for_follower(&member, &rules.nodes)?);
                continue;
            }
            let successor = change.members.iter().find(|next| next.name == member.name);
            let entries = entries_of(&member.name, member.peer_id.as_deref(), &rules.nodes);
            if entries.is_empty() {
                warn_if_node_is_unknown(context, &member, &rules.nodes);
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

/// Returns the names of the allowlist's entries that have a leaving member's peer id or its name. The peer id alone is
/// not enough, because the member announces it, and may still hold the key of an earlier one.
fn entries_of<'a>(name: &str, peer_id: Option<&str>, listed: &'a [ListedNodeView]) -> Vec<&'a str> {
    let is_own = |entry: &&ListedNodeView| peer_id == Some(&entry.peer_id.to_string()) || entry.name == name;
    listed.iter().filter(is_own).map(|entry| entry.name.as_str()).collect()
}

/// Returns the amendment that lists a leaving member's node, unless the node is listed already.
fn entry_for_follower(member: &MemberView, listed: &[ListedNodeView]) -> Outcome<Option<Amendment>> {
    let name = &member.name;
    match member.peer_id.as_deref().and_then(|id| id.parse::<NodeId>().ok()) {
        Some(id) if listed.iter().any(|entry| entry.peer_id == id) => Ok(None),
        Some(id) => Ok(Some(Amendment::AllowNode(name.clone(), id))),
        None if listed.iter().any(|entry| entry.name == *name) => Ok(None),
        None => {
            let message =
                format!("{} has not announced its peer id, so its node cannot be kept", escape_line(name));
            Err(Failure::failed(codes::NOT_READY, message)
                .hint(format!("first run `synod validator allow node {} --peer ID`", shell_quote(name))))
        }
    }
}

fn warn_if_node_is_unknown(context: &Context, member: &MemberView, listed: &[ListedNodeView]) {
    if member.peer_id.is_none() && !listed.is_empty() {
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
        let candidates = current.session.node.readiness().map_or_default(|view| view.candidates);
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

    use super::*;

    #[test]
    fn a_leaving_member_loses_the_entries_with_its_peer_id_or_name() {
        let listed = [("auditor", 1), ("lyon", 2), ("office", 3)].map(|(name, id)| ListedNodeView {
            name: name.to_owned(),
            peer_id: NodeId([id; 32]),
            since: Height(1),
        });
        let office = NodeId([3; 32]).to_string();
        assert_eq!(entries_of("lyon", Some(&office), &listed), ["lyon", "office"]);
        assert_eq!(entries_of("lyon", None, &listed), ["lyon"]);
        assert!(entries_of("oslo", None, &listed).is_empty());
    }
}
