//! Checks that honest nodes have not harmed each other during a soak test.
//!
//! No node may ban or penalise a peer, or lose the gossip stream of a working connection. The exception is a penalty
//! for a timeout, because the soak test kills and suspends nodes. A node's counters end with its process, so they are
//! read after every fault.

use std::time::Duration;

use synod_api::client::{RequestTimeout, http};
use synod_node::driver::is_lying;

use crate::error::TestnetError;
use crate::folder::Endpoint;

const TIMEOUT: Duration = Duration::from_secs(30);
/// The counters that must stay at zero, each with what it counts.
const HARMFUL: [(&str, &str); 3] = [
    ("synod_network_demerits_total{", "has penalised a peer"),
    ("synod_network_refused_total{", "has banned a peer"),
    (r#"synod_network_dropped_total{class="gossip",reason="stream_failed""#, "has lost a gossip stream"),
];
/// The series of those counters that an honest network may raise.
const HARMLESS: [&str; 4] = [
    r#"synod_network_demerits_total{reason="slow"}"#,
    r#"synod_network_refused_total{reason="incoming"}"#,
    r#"synod_network_refused_total{reason="silent"}"#,
    r#"synod_network_refused_total{reason="closed"}"#,
];

pub(super) struct LinkCheck {
    /// The harm that was counted before the soak test, for example during an attack.
    earlier: Vec<String>,
}

impl LinkCheck {
    /// Returns `None` if a node is Byzantine, and so deserves its penalties.
    pub(super) async fn begin(nodes: &[Endpoint]) -> Result<Option<Self>, TestnetError> {
        if nodes.iter().any(|node| is_lying(&node.folder)) {
            return Ok(None);
        }
        let earlier = Self { earlier: Vec::new() }.violations(nodes).await?;
        Ok(Some(Self { earlier }))
    }

    pub(super) async fn violations(&self, nodes: &[Endpoint]) -> Result<Vec<String>, TestnetError> {
        let mut violations = Vec::new();
        for node in nodes {
            violations.extend(fetch_link_violations(node).await?);
        }
        violations.retain(|harm| !self.earlier.contains(harm));
        Ok(violations)
    }
}

/// Returns a description of each kind of harm that a running node has counted.
async fn fetch_link_violations(node: &Endpoint) -> Result<Vec<String>, TestnetError> {
    let failure = |problem: String| TestnetError::Rpc { node: node.name.clone(), problem };
    let url =
        node.with_token(&format!("{}/metrics", node.web)).map_err(|error| failure(error.to_string()))?;
    let response = tokio::task::spawn_blocking(move || http::get(&url, RequestTimeout::of(TIMEOUT))).await;
    let response = response.map_err(|error| failure(error.to_string()))?;
    Ok(violations_in_metrics(&node.name, &response.map_err(|error| failure(error.to_string()))?))
}

fn violations_in_metrics(node: &str, metrics: &str) -> Vec<String> {
    let mut violations = Vec::new();
    for line in metrics.lines().filter(|line| !HARMLESS.iter().any(|series| line.starts_with(series))) {
        if let Some((_, harm)) = HARMFUL.iter().find(|(counter, _)| line.starts_with(counter)) {
            violations.push(format!("{node} {harm}, although all nodes are honest: {line}"));
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_timeouts_and_failed_handshakes_are_harmless() {
        for (line, is_harm) in [
            (r#"synod_network_demerits_total{reason="slow"} 3"#, false),
            (r#"synod_network_refused_total{reason="incoming"} 3"#, false),
            (r#"synod_network_dropped_total{class="vote",reason="disconnected"} 3"#, false),
            (r#"synod_network_demerits_total{reason="eager"} 1"#, true),
            (r#"synod_network_refused_total{reason="slow"} 1"#, true),
            (r#"synod_network_dropped_total{class="gossip",reason="stream_failed"} 1"#, true),
        ] {
            assert_eq!(violations_in_metrics("node0", line).len(), usize::from(is_harm), "{line}");
        }
    }
}
