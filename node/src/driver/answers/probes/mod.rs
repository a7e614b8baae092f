//! Decides `/ready` and the probes below it for a node that has finished starting.
//!
//! A rollout waits for `/ready/to-stop`, restarts the member, and waits for `/ready/voting`. It then never takes
//! away a member that the quorum needs, and halts at the first member that returns without its vote.
//!
//! `/ready/voting` also fails during the check for a restored copy, and while the member is more than six
//! blocks behind a certificate or behind the height that several members report. Being alone in a later view
//! is only a warning. A node without its key counts as a follower if both its name and its peer id differ
//! from the member's.
//!
//! For `/ready/to-stop`, another member counts if it is not stalled, responds within 1 s, votes in this epoch, is at most six
//! blocks behind the last final block, and is connected to enough of the other counted members. The probe
//! also fails during a hash split, and between two epochs.

use synod_api::codes;
use synod_api::diagnosis::{HASH_SPLIT, ISOLATED};
use synod_api::types::{CommitteeView, Concern, MemberView, NoVote};
use synod_consensus_core::committee::MemberIndex;
use synod_types::Height;

use super::NodeBackend;
use crate::driver::committee::behind::is_far_behind;
use crate::driver::committee::roll_call::{Presence, Presences};
use crate::rpc::backend::StatusApi;
use crate::web::{Probe, ReadyView};

impl NodeBackend {
    /// Returns the response to `/ready`.
    pub(in crate::driver) fn ready_view(&self) -> ReadyView {
        let status = self.status();
        let is_omitted =
            |concern: &Concern| [ISOLATED, codes::MEMBER_LAGGING].contains(&concern.code.as_str());
        let others = status.concerns.iter().filter(|concern| !concern.stops && !is_omitted(concern));
        let warnings = others.map(|concern| format!("{}; {}", concern.sentence, concern.hint)).collect();
        ReadyView { reason: status.reason, warnings }
    }

    /// Returns the response to a probe.
    pub(in crate::driver) async fn probe(&self, probe: Probe) -> ReadyView {
        match probe {
            Probe::Started => ReadyView::default(),
            Probe::Voting => {
                let ReadyView { reason, warnings } = self.ready_view();
                ReadyView { reason: reason.or_else(|| self.reason_not_voting()), warnings }
            }
            Probe::ToStop => ReadyView { reason: self.reason_not_to_stop().await, warnings: Vec::new() },
        }
    }

    /// Returns why this member does not vote, or `None` if it votes or the node is not a member.
    fn reason_not_voting(&self) -> Option<String> {
        let committee = self.rpc_backend.committee()?;
        let view = committee.view(&self.peers, &self.chain.reader().head());
        let name = &own_member(&view, &self.config.name, &self.network.name().to_string())?.name;
        if let Some(reason) = committee.no_vote() {
            return Some(format!("this node is member {name} and does not vote: {reason}"));
        }
        if !committee.inquiry_latch.is_open() {
            return Some(format!("{name} is still checking with its peers that its vote journal is current"));
        }
        let target = sync_target(&view)?;
        Some(format!("{name} is catching up, at block {} of {target}", view.height))
    }

    /// Returns why the other members would have no voting quorum without this node.
    async fn reason_not_to_stop(&self) -> Option<String> {
        let committee = self.rpc_backend.committee()?;
        // A follower is part of no quorum.
        if committee.no_vote() == Some(NoVote::NoMember) {
            return None;
        }
        let status = self.status();
        if let Some(split) = status.concerns.into_iter().find(|concern| concern.code == HASH_SPLIT) {
            return Some(split.sentence);
        }
        // Only a certified height is a safe yardstick: one inflated claim would make all others look behind.
        let final_height = status.syncing.map_or(status.settled_height, |sync| sync.target_height);
        let current = committee.shared_epoch.current();
        let presences = committee.roll_call.run(&self.network, &current).await;
        let view = committee.view(&self.peers, &self.chain.reader().head());
        if view.ends || view.epoch != current.epoch().0 {
            return Some("the committee is changing: try again when the next epoch has begun".to_owned());
        }
        missing_quorum(&view, &presences, final_height)
    }
}

/// Returns the member that this node is meant to be. A node that lacks the member's key is recognised by its
/// name, or by the peer id that the member announced earlier.
fn own_member<'a>(view: &'a CommitteeView, name: &str, peer_id: &str) -> Option<&'a MemberView> {
    let by_key = view.members.iter().find(|member| member.this_node);
    // A member that is connected to this node runs elsewhere.
    let mut absent = view.members.iter().filter(|member| !member.connected && !member.stalled);
    by_key.or_else(|| absent.find(|member| member.name == name || member.peer_id.as_deref() == Some(peer_id)))
}

/// Returns the height that other members have reached, if this node is far behind it. One member's claim is
/// never enough, even in a committee that tolerates no fault.
fn sync_target(view: &CommitteeView) -> Option<Height> {
    let mut heights: Vec<Height> = view.members.iter().filter_map(|member| member.height).collect();
    heights.sort_unstable();
    let corroborated = heights.into_iter().nth_back(view.faults.max(1) as usize);
    corroborated.filter(|target| is_far_behind(view.height, *target))
}

/// Describes why the other members form no voting quorum, or returns `None` if they form one.
fn missing_quorum(view: &CommitteeView, presences: &Presences, final_height: Height) -> Option<String> {
    let quorum = view.quorum as usize;
    let mut voters = Vec::new();
    let mut problems = String::new();
    for member in view.members.iter().filter(|member| !member.this_node) {
        match reason_member_cannot_vote(member, presences.get(&MemberIndex(member.index)), final_height) {
            Some(problem) => problems.push_str(&format!("; {} {problem}", member.name)),
            None => voters.push(member),
        }
    }
    while let Some(index) = find_poorly_connected_voter(&voters, quorum) {
        problems.push_str(&format!("; {} is connected to too few other members", voters.remove(index).name));
    }
    (voters.len() < quorum).then(|| {
        let count = voters.len();
        let members = view.members.len();
        format!(
            "without this node, {count} of {members} members can vote, but a quorum is {quorum}{problems}"
        )
    })
}

fn reason_member_cannot_vote(
    member: &MemberView,
    presence: Option<&Presence>,
    final_height: Height,
) -> Option<String> {
    match presence {
        _ if member.stalled => Some("is stalled".to_owned()),
        Some(Presence::Voting(height)) => {
            is_far_behind(*height, final_height).then(|| format!("is at block {height} of {final_height}"))
        }
        Some(Presence::Silent) => Some("does not respond".to_owned()),
        None if member.votes.is_none() => Some("is not connected".to_owned()),
        Some(Presence::NotVoting) | None => Some("does not vote".to_owned()),
    }
}

/// Returns the position of a voter that cannot reach a quorum of `voters`, although there are enough of them.
fn find_poorly_connected_voter(voters: &[&MemberView], quorum: usize) -> Option<usize> {
    if voters.len() < quorum {
        return None;
    }
    voters.iter().position(|voter| voters.iter().filter(|other| are_linked(voter, other)).count() < quorum)
}

/// Returns false only if both members report that they are not connected. The reports lag by a few seconds,
/// and a new epoch starts without any.
fn are_linked(one: &MemberView, other: &MemberView) -> bool {
    let lists = |from: &MemberView, to: &MemberView| {
        from.connected_to.as_ref().is_none_or(|links| links.contains(&to.index))
    };
    one.index == other.index || lists(one, other) || lists(other, one)
}

#[cfg(test)]
mod tests;
