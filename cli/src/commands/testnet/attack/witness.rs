//! Collects what the honest members observe during an attack, from their RPC, metrics and logs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;
use synod_api::client::{RequestTimeout, http};
use synod_api::types::EvidenceView;
use synod_client::failure::Outcome;
use synod_node::test_network::attack::Attack;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_testnet::process::{ANSWER, log_file};
use synod_testnet::soak::leads;
use synod_types::B256;

use super::{client, to_failure};
use crate::client::Node;
use crate::output::count;

/// The metric that counts provably wrong messages from peers.
const INVALID: &str = "synod_network_demerits_total{reason=\"invalid\"} ";

/// The text that a node logs when two peers identify themselves as the same member.
const TWINS: &str = "TWO PEERS CLAIM TO BE ONE MEMBER";

/// Measures how the honest validators react to an attack, by comparing their status, metrics and logs with a
/// baseline from before the attack.
pub(super) struct Witness {
    liar: String,
    others: Vec<Endpoint>,
    before: Sample,
}

/// A sample of the honest nodes' status, metrics and logs at one moment, combined over all nodes that
/// respond.
#[derive(Default)]
struct Sample {
    /// A description of the misbehaviour that each piece of evidence proves, by evidence id.
    evidence: BTreeMap<B256, String>,
    /// The highest leader term (view, ballot or epoch) that any node reports.
    term: u64,
    /// The number of provably invalid messages that the nodes have received.
    refused: u64,
    /// The number of log entries about two peers that claim to be the same member.
    twins: usize,
    /// The greatest chain height among the nodes.
    height: u64,
    /// True if any node has a pending transaction.
    has_waiting: bool,
    /// True if the attacking validator may currently be able to propose blocks: it is the leader, the leader
    /// is unknown, or the protocol lets every validator propose.
    liar_leads: bool,
}

/// The honest members' observations since the attack began.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Observations {
    /// Descriptions of the misbehaviour for which there is signed evidence.
    evidence: BTreeSet<String>,
    /// The number of messages that honest members rejected as provably invalid or contradictory.
    refused_messages: u64,
    /// The number of leader changes during the attack.
    leader_changes: u64,
    /// True if two nodes used the Byzantine member's key at the same time.
    twins: bool,
    /// The number of blocks produced during the attack.
    blocks: u64,
    #[serde(skip)]
    has_waiting: bool,
    /// True if the Byzantine member was a proposer when the attack began.
    #[serde(skip)]
    liar_led: bool,
}

impl Witness {
    /// Records the honest validators' status and metrics before an attack, as a baseline for later
    /// comparison.
    ///
    /// # Errors
    /// Fails if there is no test network.
    pub(super) fn new(testnet: &Testnet, liar: &Endpoint) -> Outcome<Self> {
        let nodes = testnet.endpoints().map_err(to_failure)?.nodes;
        let others: Vec<Endpoint> = nodes.into_iter().filter(|node| node.name != liar.name).collect();
        Ok(Self { before: Sample::collect_from(&others, &liar.name), liar: liar.name.clone(), others })
    }

    /// Returns what the honest members have observed since the baseline was recorded.
    pub(super) fn observations(&self) -> Observations {
        let now = Sample::collect_from(&self.others, &self.liar);
        let fresh = now.evidence.into_iter().filter(|(id, _)| !self.before.evidence.contains_key(id));
        Observations {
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

impl Observations {
    /// Returns the reason why the Byzantine member had no opportunity for this attack, or `None` if it may
    /// have had one.
    pub(super) fn reason_for_no_opportunity(&self, kind: Attack) -> Option<&'static str> {
        let needs_lead = matches!(kind, Attack::Slow | Attack::Censor | Attack::Withhold);
        if !self.evidence.is_empty() || self.refused_messages > 0 || self.twins {
            None
        } else if self.blocks == 0 && !self.has_waiting {
            Some("no payment came, and an idle committee has no decisions to attack")
        } else if needs_lead && !self.liar_led && self.leader_changes == 0 {
            Some("only a leader can run this attack, and another member was the leader")
        } else {
            None
        }
    }
}

impl Sample {
    fn collect_from(nodes: &[Endpoint], liar: &str) -> Self {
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
            glance.refused += invalid_message_count(node).unwrap_or(0);
            let log = std::fs::read(log_file(node)).unwrap_or_default();
            glance.twins += String::from_utf8_lossy(&log).matches(TWINS).count();
        }
        glance
    }
}

/// Returns true if the validator at `index` is called `name`. Also returns true if the validator's name
/// cannot be looked up.
fn is_member(client: &Node, index: u64, name: &str) -> bool {
    let members = client.validators().map_or_default(|view| view.members);
    members.iter().find(|member| u64::from(member.index) == index).is_none_or(|member| member.name == name)
}

fn invalid_message_count(node: &Endpoint) -> Option<u64> {
    let metrics =
        http::get(&node.with_token(&format!("{}/metrics", node.web)).ok()?, RequestTimeout::of(ANSWER))
            .ok()?;
    metrics.lines().find_map(|line| line.strip_prefix(INVALID)?.trim().parse().ok())
}

impl fmt::Display for Observations {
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
    fn an_attack_counts_only_if_the_byzantine_member_had_an_opportunity() {
        let idle = Observations {
            evidence: BTreeSet::new(),
            refused_messages: 0,
            leader_changes: 0,
            twins: false,
            blocks: 0,
            has_waiting: false,
            liar_led: false,
        };
        let busy = Observations { blocks: 3, ..idle.clone() };
        for (seen, kind, had_chance) in [
            (idle.clone(), Attack::Equivocate, false),
            (Observations { twins: true, ..idle.clone() }, Attack::Twins, true),
            (Observations { has_waiting: true, ..idle }, Attack::Silent, true),
            (busy.clone(), Attack::Silent, true),
            (busy.clone(), Attack::Censor, false),
            (Observations { liar_led: true, ..busy }, Attack::Censor, true),
        ] {
            assert_eq!(seen.reason_for_no_opportunity(kind).is_none(), had_chance, "{kind}: {seen:?}");
        }
    }
}
