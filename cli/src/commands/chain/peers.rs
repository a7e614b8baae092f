//! `synod chain peers` shows the connections between the committee members.
//!
//! Each member signs a list of the members that it is connected to, and the members relay these lists. A
//! single node therefore knows every member's connections, even for members that it cannot reach directly.

use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::{CommitteeView, MemberView, PeerView};
use synod_client::failure::Outcome;

use super::connections::{Connections, describe_clock_offset};
use crate::context::{Context, RespondingNode, has_committee};
use crate::members::connections::{disconnection_warnings, running_members};
use crate::output::{count, escape_line};

/// Show the node's peers, or the connections between committee members
///
/// On a proof-of-work network, lists each peer with its address, height, version and clock offset.
///
/// In a committee, all members (validators) must be able to reach each other. Each pair that is not connected
/// is reported, with advice on how to connect it.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  synod chain peers\n  synod chain peers --json | jq -r '.apart[]'")]
pub(crate) struct Peers {}

/// The output of `synod chain peers` on a committee network.
#[derive(Debug, Serialize)]
struct PeersReport {
    epoch: u64,
    members: Vec<Connected>,
    /// A message for each pair of running members that are not connected to each other.
    apart: Vec<String>,
}

/// A committee member and its connections to other members.
#[derive(Debug, Serialize)]
struct Connected {
    index: u8,
    name: String,
    state: State,
    /// The names of the members that this member is connected to. `None` until it has reported its
    /// connections.
    connected_to: Option<Vec<String>>,
    /// The peer-to-peer addresses that the member announces.
    addresses: Vec<String>,
    peer_id: Option<String>,
    /// The member's software version, which is known only for the queried node and its direct peers.
    version: Option<String>,
    /// The number of seconds by which the member's clock is ahead of the queried node's, if that is known.
    clock_ahead_seconds: Option<i64>,
}

/// A member's connection state, as seen by the queried node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    ThisNode,
    /// The member is directly connected to the queried node.
    Connected,
    /// The member is directly connected to the queried node, but announces a stall.
    Stalled,
    /// The member is reachable only through other members.
    Elsewhere,
    /// The member appears to be offline: neither the queried node nor any member that it can reach reports a
    /// connection to this member.
    NotHeard,
}

impl Peers {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let RespondingNode { node, status, .. } = context.node_of_wallet_network()?;
        let peers = node.peers()?;
        if !has_committee(&status) {
            context.output.result(&Connections::new(&status, peers));
            return Ok(());
        }
        let view = node.validators()?;
        context.output.result(&PeersReport::of(&view).with_versions(&status.full_version(), &peers));
        Ok(())
    }
}

impl PeersReport {
    fn of(view: &CommitteeView) -> Self {
        let running = running_members(view);
        let name = |index: &u8| view.members.get(usize::from(*index)).map(|member| member.name.clone());
        let member = |member: &MemberView| Connected {
            index: member.index,
            name: member.name.clone(),
            state: match (member.this_node, member.connected, running.contains(&member.index)) {
                (true, ..) => State::ThisNode,
                _ if member.stalled => State::Stalled,
                (_, true, _) => State::Connected,
                (_, _, true) => State::Elsewhere,
                _ => State::NotHeard,
            },
            connected_to: if running.contains(&member.index) {
                member.connected_to.as_ref().map(|others| others.iter().filter_map(name).collect())
            } else {
                None
            },
            addresses: member.addresses.clone(),
            peer_id: member.peer_id.clone(),
            version: None,
            clock_ahead_seconds: member.clock_ahead_seconds,
        };
        Self {
            epoch: view.epoch,
            members: view.members.iter().map(member).collect(),
            apart: disconnection_warnings(view),
        }
    }

    /// Fills in the software versions of the queried node and its direct peers.
    fn with_versions(mut self, own: &str, peers: &[PeerView]) -> Self {
        for member in &mut self.members {
            let peer = peers.iter().find(|peer| Some(&peer.peer_id) == member.peer_id.as_ref());
            let agent = if member.state == State::ThisNode {
                Some(own)
            } else {
                peer.and_then(|peer| peer.agent.as_deref())
            };
            member.version = agent.map(|agent| agent.strip_prefix("synod/").unwrap_or(agent).to_owned());
        }
        self
    }
}

impl fmt::Display for PeersReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "epoch {}: {}", self.epoch, count(self.members.len() as u64, "member"))?;
        for member in &self.members {
            let state = match member.state {
                State::ThisNode => "this node",
                State::Connected => "connected",
                State::Stalled => "stalled",
                State::Elsewhere => "elsewhere",
                State::NotHeard => "not heard",
            };
            let others = match &member.connected_to {
                Some(others) if others.is_empty() => "reaches nobody".to_owned(),
                Some(others) => format!("reaches {}", escape_line(&others.join(", "))),
                None if member.state == State::NotHeard => "-".to_owned(),
                // A report from the previous epoch is ignored, because member indexes change between epochs.
                None if member.peer_id.is_some() => "has not reported its connections yet".to_owned(),
                None => "has not reported its connections (a new member)".to_owned(),
            };
            let name = escape_line(&member.name);
            let version = escape_line(member.version.as_deref().unwrap_or("-"));
            write!(formatter, "\n  {:<3} {name:<10} {state:<9}  {version:<13}  {others}", member.index)?;
            if member.state != State::ThisNode && member.clock_ahead_seconds.is_some() {
                write!(formatter, "; {}", describe_clock_offset(member.clock_ahead_seconds))?;
            }
        }
        for sentence in &self.apart {
            write!(formatter, "\n✗ {}", escape_line(sentence))?;
        }
        if self.apart.is_empty() {
            write!(
                formatter,
                "\n✓ all running members are connected to each other, as far as they report it"
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::members::fixture::{committee, member};

    #[test]
    fn each_pair_of_running_but_disconnected_members_is_reported() {
        let mut late = member(3, "lyon", Some(&[0]));
        late.addresses = vec!["/ip4/192.0.2.7/tcp/1".to_owned()];
        let view = committee(vec![
            member(0, "paris", Some(&[1, 2, 3])),
            member(1, "oslo", Some(&[0, 2])),
            member(2, "rome", Some(&[0, 1])),
            late,
        ]);
        let apart = disconnection_warnings(&view);
        assert_eq!(apart.len(), 2, "{apart:?}");
        assert!(
            apart[0].starts_with(
                "oslo and lyon are not connected to each other; lyon announces the address /ip4"
            )
        );
        assert!(apart[1].starts_with("rome and lyon are not connected to each other"));
        let shown = PeersReport::of(&view).to_string();
        assert!(shown.contains("lyon") && shown.contains("✗ rome and lyon"), "{shown}");
    }

    #[test]
    fn a_member_that_is_down_causes_no_disconnected_pair_despite_its_stale_report() {
        let mut gone = member(3, "lyon", Some(&[0, 1]));
        gone.connected = false;
        let view = committee(vec![
            member(0, "paris", Some(&[1, 2])),
            member(1, "oslo", Some(&[0, 2])),
            member(2, "rome", Some(&[0, 1])),
            gone,
        ]);
        assert_eq!(disconnection_warnings(&view), Vec::<String>::new());
        assert_eq!(PeersReport::of(&view).members[3].state, State::NotHeard);
    }

    #[test]
    fn each_member_is_shown_with_the_version_that_it_reports() {
        let mut oslo = member(1, "oslo", Some(&[0]));
        oslo.peer_id = Some("of oslo".to_owned());
        let peer = |peer_id: &str, agent: &str| PeerView {
            peer_id: peer_id.to_owned(),
            address: String::new(),
            outbound: true,
            height: None,
            connected_ms: 0,
            agent: Some(agent.to_owned()),
            clock_ahead_seconds: None,
        };
        let peers = [peer("of a follower", "synod/9"), peer("of oslo", "synod/0.1.0")];
        let view = committee(vec![member(0, "paris", Some(&[1])), oslo, member(2, "rome", None)]);
        let shown = PeersReport::of(&view).with_versions("0.3.0+728a9f0", &peers);
        let versions: Vec<_> = shown.members.iter().map(|member| member.version.as_deref()).collect();
        assert_eq!(versions, [Some("0.3.0+728a9f0"), Some("0.1.0"), None]);
        assert!(shown.to_string().contains("connected  0.1.0  "), "{shown}");
    }

    #[test]
    fn control_characters_in_a_member_name_are_not_printed() {
        let view = committee(vec![member(0, "a\u{1b}[2K\u{202e}b", Some(&[]))]);
        assert!(!PeersReport::of(&view).to_string().contains(['\u{1b}', '\u{202e}']));
    }
}
