//! What the other members see of an attack.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::Serialize;
use synod_api::types::EvidenceView;
use synod_testnet::folder::{Endpoint, read_endpoints};
use synod_testnet::network::Testnet;
use synod_testnet::process::{http_get, log_file};
use synod_testnet::soak::leads;
use synod_types::B256;

use super::{client, failure};
use crate::failure::Outcome;
use crate::output::count;

/// The metric that counts provably wrong messages from peers.
const INVALID: &str = "synod_network_demerits_total{reason=\"invalid\"} ";

/// The alarm in a node's log when two peers introduce themselves as one member.
const TWINS: &str = "TWO PEERS CLAIM TO BE ONE MEMBER";

/// The other members, and what they had seen before the attack.
pub(super) struct Witness {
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
}

impl Witness {
    /// Begins to watch.
    ///
    /// # Errors
    /// When there is no network.
    pub(super) fn new(testnet: &Testnet, liar: &Endpoint) -> Outcome<Self> {
        let nodes = read_endpoints(testnet.root()).map_err(failure)?.nodes;
        let others: Vec<Endpoint> = nodes.into_iter().filter(|node| node.name != liar.name).collect();
        Ok(Self { before: Glance::at(&others), others })
    }

    /// What the others saw so far.
    pub(super) fn seen(&self) -> Seen {
        let now = Glance::at(&self.others);
        let fresh = now.evidence.into_iter().filter(|(id, _)| !self.before.evidence.contains_key(id));
        Seen {
            evidence: fresh.map(|(_, proves)| proves).collect(),
            refused_messages: now.refused.saturating_sub(self.before.refused),
            leader_changes: now.term.saturating_sub(self.before.term),
            twins: now.twins > self.before.twins,
        }
    }
}

impl Glance {
    fn at(nodes: &[Endpoint]) -> Self {
        let mut glance = Self::default();
        for node in nodes {
            let Ok(client) = client(node) else { continue };
            for found in client.evidence().unwrap_or_default() {
                if let EvidenceView::Contradiction(found) = found {
                    glance.evidence.insert(found.id, format!("{} {}", found.name, found.proves));
                }
            }
            let term = client.status().ok().and_then(|status| leads(&status.facts)).map(|(term, _)| term);
            glance.term = glance.term.max(term.unwrap_or(0));
            glance.refused += refused(node).unwrap_or(0);
            let log = std::fs::read(log_file(node)).unwrap_or_default();
            glance.twins += String::from_utf8_lossy(&log).matches(TWINS).count();
        }
        glance
    }
}

fn refused(node: &Endpoint) -> Option<u64> {
    let metrics = http_get(node.web.strip_prefix("http://")?.parse().ok()?, "/metrics").ok()?;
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
