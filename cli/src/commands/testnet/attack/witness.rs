//! What the other members see of an attack.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;
use synod_api::client::{Patience, http};
use synod_api::types::EvidenceView;
use synod_node::attack::Attack;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_testnet::process::{ANSWER, log_file};
use synod_testnet::soak::leads;
use synod_types::B256;

use super::{client, failure};
use crate::client::Node;
use crate::failure::Outcome;
use crate::output::count;

/// The metric that counts provably wrong messages from peers.
const INVALID: &str = "synod_network_demerits_total{reason=\"invalid\"} ";

/// The alarm in a node's log when two peers introduce themselves as one member.
const TWINS: &str = "TWO PEERS CLAIM TO BE ONE MEMBER";

/// The other members, and what they had seen before the attack.
pub(super) struct Witness {
    liar: String,
    others: Vec<Endpoint>,
    before: Glance,
}

/// What some nodes know at one moment. Nodes that do not answer know nothing.
#[derive(Default)]
struct Glance {
    /// What each piece of evidence proves.
    evidence: BTreeMap<B256, String>,
    /// The highest view, ballot or epoch of a leader.
    term: u64,
    /// How many messages were provably wrong.
    refused: u64,
    /// How often a member introduced itself a second time.
    twins: usize,
    /// The highest block.
    height: u64,
    /// Whether a transaction waits for a block.
    has_waiting: bool,
    /// Whether the liar may be the one who proposes.
    liar_leads: bool,
}

/// What the others saw since then.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Seen {
    /// The proven lies.
    evidence: BTreeSet<String>,
    /// How many messages they refused, because these were provably wrong or contradicted others.
    refused_messages: u64,
    /// How often they changed the leader.
    leader_changes: u64,
    /// Whether two nodes had its key at the same time.
    twins: bool,
    /// How many blocks they made.
    blocks: u64,
    #[serde(skip)]
    has_waiting: bool,
    /// Whether the liar led at the beginning.
    #[serde(skip)]
    liar_led: bool,
}

impl Witness {
    /// Begins to watch.
    ///
    /// # Errors
    /// When there is no network.
    pub(super) fn new(testnet: &Testnet, liar: &Endpoint) -> Outcome<Self> {
        let nodes = testnet.endpoints().map_err(failure)?.nodes;
        let others: Vec<Endpoint> = nodes.into_iter().filter(|node| node.name != liar.name).collect();
        Ok(Self { before: Glance::at(&others, &liar.name), liar: liar.name.clone(), others })
    }

    /// What the others saw so far.
    pub(super) fn seen(&self) -> Seen {
        let now = Glance::at(&self.others, &self.liar);
        let fresh = now.evidence.into_iter().filter(|(id, _)| !self.before.evidence.contains_key(id));
        Seen {
            evidence: fresh.map(|(_, proves)| proves).collect(),
            refused_messages: now.refused.saturating_sub(self.before.refused),
            leader_changes: now.term.saturating_sub(self.before.term),
            twins: now.twins > self.before.twins,
            blocks: now.height.saturating_sub(self.before.height),
            has_waiting: now.has_waiting,
            liar_led: self.before.liar_leads,
        }
    }
}

impl Seen {
    /// Why the liar had no chance to lie in this way, if that is certain.
    pub(super) fn no_chance(&self, kind: Attack) -> Option<&'static str> {
        let needs_lead = matches!(kind, Attack::Slow | Attack::Censor | Attack::Withhold);
        if !self.evidence.is_empty() || self.refused_messages > 0 || self.twins {
            None
        } else if self.blocks == 0 && !self.has_waiting {
            Some("no payment came, and an idle committee has nothing to lie about")
        } else if needs_lead && !self.liar_led && self.leader_changes == 0 {
            Some("only a leader can lie in this way, and another member led")
        } else {
            None
        }
    }
}

impl Glance {
    fn at(nodes: &[Endpoint], liar: &str) -> Self {
        let mut glance = Self::default();
        for node in nodes {
            let Ok(client) = client(node) else { continue };
            for found in client.evidence().unwrap_or_default() {
                if let EvidenceView::Contradiction(found) = found {
                    glance.evidence.insert(found.id, format!("{} {}", found.name, found.proves));
                }
            }
            if let Ok(status) = client.status() {
                glance.height = glance.height.max(status.head.height.0);
                glance.has_waiting |= status.mempool.transactions > 0;
                let lead = leads(&status.facts);
                glance.term = glance.term.max(lead.map_or(0, |(term, _)| term));
                // Under Fast Paxos and EPaxos every member proposes.
                glance.liar_leads |= status.ordering == "fast-paxos"
                    || lead.is_none_or(|(_, leader)| is_member(&client, leader, liar));
            }
            glance.refused += refused(node).unwrap_or(0);
            let log = std::fs::read(log_file(node)).unwrap_or_default();
            glance.twins += String::from_utf8_lossy(&log).matches(TWINS).count();
        }
        glance
    }
}

/// Whether the member with this index may be the one called `name`.
fn is_member(client: &Node, index: u64, name: &str) -> bool {
    let members = client.validators().map(|view| view.members).unwrap_or_default();
    members.iter().find(|member| u64::from(member.index) == index).is_none_or(|member| member.name == name)
}

fn refused(node: &Endpoint) -> Option<u64> {
    let metrics =
        http::get(&node.with_token(&format!("{}/metrics", node.web)).ok()?, Patience::of(ANSWER)).ok()?;
    metrics.lines().find_map(|line| line.strip_prefix(INVALID)?.trim().parse().ok())
}

impl fmt::Display for Seen {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut seen = Vec::new();
        if let Some(first) = self.evidence.first() {
            let more = match self.evidence.len() - 1 {
                0 => String::new(),
                more => format!(", and {more} more"),
            };
            seen.push(format!("have proof ({first}{more})"));
        }
        if self.refused_messages > 0 {
            seen.push(format!("refused {}", count(self.refused_messages, "message")));
        }
        if self.twins {
            seen.push("heard two nodes with one key, and listened to one of them".to_owned());
        }
        if self.leader_changes > 0 {
            seen.push(format!("changed the leader {}", count(self.leader_changes, "time")));
        }
        match &seen[..] {
            [] => formatter.write_str("noticed nothing wrong"),
            seen => formatter.write_str(&seen.join("; ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_has_lied_only_if_it_had_a_chance() {
        let idle = Seen {
            evidence: BTreeSet::new(),
            refused_messages: 0,
            leader_changes: 0,
            twins: false,
            blocks: 0,
            has_waiting: false,
            liar_led: false,
        };
        let busy = Seen { blocks: 3, ..idle.clone() };
        for (seen, kind, had_chance) in [
            (idle.clone(), Attack::Equivocate, false),
            (Seen { twins: true, ..idle.clone() }, Attack::Twins, true),
            (Seen { has_waiting: true, ..idle }, Attack::Silent, true),
            (busy.clone(), Attack::Silent, true),
            (busy.clone(), Attack::Censor, false),
            (Seen { liar_led: true, ..busy }, Attack::Censor, true),
        ] {
            assert_eq!(seen.no_chance(kind).is_none(), had_chance, "{kind}: {seen:?}");
        }
    }
}
