//! `synod chain status` prints a summary of the node's chain, consensus state, peers and mempool.

use std::collections::BTreeMap;
use std::fmt;

use clap::Args;
use serde::Serialize;
use synod_api::types::StatusView;
use synod_client::failure::Outcome;
use synod_types::amount::format_gwei;
use synod_types::{U256, UnixMillis};
use synod_wallet::home::network::Network;

use crate::context::Context;
use crate::formats::{ago, hash_rate};
use crate::output::{count, escape_line, row};
use crate::reachability;

/// Show the status of the node's chain, peers, mempool and miner
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  synod chain status --json | jq .head.height")]
pub(crate) struct Status {}

/// The output of `synod chain status`. The JSON form is the node's response, with the wallet's warnings.
#[derive(Debug, Serialize)]
struct StatusReport {
    #[serde(flatten)]
    status: StatusView,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
}

impl Status {
    pub(super) fn run(self, context: &Context) -> Outcome<()> {
        let responding = context.responding_node()?;
        let warnings = Vec::from_iter(context.other_network_warning(&responding));
        let report = StatusReport { status: responding.status, warnings };
        context.output.result(&report);
        for warning in &report.warnings {
            context.output.warning(warning);
        }
        Ok(())
    }
}

impl fmt::Display for StatusReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let status = &self.status;
        let head = &status.head;
        let ready = match (&status.syncing, status.ready) {
            (Some(sync), _) => format!(
                "catching up: {} of {}, {}",
                sync.current_height, sync.target_height, sync.waiting_for
            ),
            (None, true) => "ready".to_owned(),
            (None, false) if !status.concerns.is_empty() => "not ready".to_owned(),
            (None, false) => status.reason.clone().unwrap_or_else(|| "starting".to_owned()),
        };
        row!(formatter, "{} on {}, {}", status.name, Network::from(status).title(), ready)?;
        if !status.serves_chain() {
            match head.height.0 {
                0 => row!(formatter, "  head     unknown until the node has opened its chain")?,
                height => row!(
                    formatter,
                    "  head     block {height} on disk; the node serves no blocks at present"
                )?,
            }
            return write_warnings_and_version(formatter, status);
        }
        row!(formatter, "  head     block {}, {}", head.height, block_age(head.time, status.ahead_ms()))?;
        row!(formatter, "           {}", head.hash)?;
        if status.ordering == "pow" {
            let safe = status.safe_height;
            let settled = status.settled_height;
            row!(formatter, "  depth    safe at {safe}, settled at {settled}")?;
        } else {
            write_committee_rows(formatter, status)?;
        }
        if status.base_height.0 > 0 {
            let first = status.base_height.0.saturating_add(1);
            row!(formatter, "  blocks   from {first} on; this node has pruned the earlier ones")?;
        }
        if let Some(first) = status.state_height.filter(|first| *first > status.base_height) {
            row!(
                formatter,
                "  state    from block {first} on; this node has pruned earlier balances and storage"
            )?;
        }
        if let Some(height) = status.snapshot_height {
            row!(formatter, "  snapshot of block {height}, for nodes that join")?;
        }
        row!(formatter, "  fees     base fee {} gwei", format_gwei(U256::from(status.base_fee)))?;
        row!(formatter, "  peers    {}", status.peers)?;
        if let Some(reach) = reachability::describe_reachability(status) {
            row!(formatter, "           {reach}")?;
        }
        let pool = &status.mempool;
        let transactions = count(pool.transactions, "transaction");
        row!(formatter, "  mempool  {transactions}, {} bytes", pool.bytes)?;
        match &status.mining {
            Some(mining) if mining.enabled => {
                let rate = hash_rate(mining.hash_rate);
                let found = mining.blocks_found;
                row!(
                    formatter,
                    "  mining   {rate} on {} ({}), {} found",
                    count(mining.threads as u64, "thread"),
                    mining.kernel,
                    count(found, "block")
                )?;
                if mining.hash_rates.len() > 1 {
                    let each: Vec<String> = mining.hash_rates.iter().copied().map(hash_rate).collect();
                    row!(formatter, "           {}", each.join(", "))?;
                }
            }
            Some(mining) => {
                row!(
                    formatter,
                    "  mining   waiting for work, {} found",
                    count(mining.blocks_found, "block")
                )?;
            }
            _ if status.ordering == "pow" => row!(formatter, "  mining   off")?,
            _ => {}
        }
        if status.settled_reversals > 0 {
            row!(
                formatter,
                "  WARNING  settled blocks were reversed {} since the node started",
                count(status.settled_reversals, "time")
            )?;
        }
        if let Some(warning) = status.reach.as_ref().and_then(reachability::lost_port_warning) {
            row!(formatter, "  WARNING  {warning}")?;
        }
        if let Some(warning) = reachability::connectivity_warning(status) {
            row!(formatter, "  WARNING  {warning}")?;
        }
        write_warnings_and_version(formatter, status)
    }
}

fn write_warnings_and_version(formatter: &mut fmt::Formatter<'_>, status: &StatusView) -> fmt::Result {
    for concern in &status.concerns {
        row!(formatter, "  WARNING  {}", concern.sentence)?;
    }
    write!(formatter, "  version  {}", escape_line(&status.full_version()))
}

/// Writes the consensus rows of the status: the final height, the leader, the quorum size, and what the
/// protocol is waiting for.
fn write_committee_rows(formatter: &mut fmt::Formatter<'_>, status: &StatusView) -> fmt::Result {
    let fact = |name: &str| status.facts.get(name).map_or("?", String::as_str);
    let behind = status.head.height.0.saturating_sub(status.settled_height.0);
    match behind {
        0 => row!(formatter, "  final    all blocks")?,
        _ => row!(formatter, "  final    up to block {}", status.settled_height)?,
    }
    let own = |is: &str| if fact(is) == "true" { ", which is this node" } else { "" };
    let order = match status.ordering.as_str() {
        ordering @ ("paxos" | "fast-paxos" | "zab") => {
            let place = match ordering {
                "zab" => format!("epoch {}, zxid {}", fact("current_epoch"), fact("zxid")),
                _ => format!("ballot {}", fact("ballot")),
            };
            let leader = match fact("leader") {
                "none" => "no leader yet".to_owned(),
                leader => format!("leader member {leader}{}", own("is_leader")),
            };
            format!("{place}, {leader}; {}", fact("phase"))
        }
        "epaxos" => match fact("uncut") {
            "0" => "no leader".to_owned(),
            "1" => format!("no leader; 1 open payload, for {} ms", fact("oldest_uncut_ms")),
            open => format!("no leader; {open} open payloads, the oldest for {} ms", fact("oldest_uncut_ms")),
        },
        "bpcon" => {
            let began = if fact("ballot_active") == "true" { "" } else { " (not started yet)" };
            format!(
                "ballot {}{began}, primary member {}{}",
                fact("ballot"),
                fact("primary"),
                own("is_primary")
            )
        }
        _ => {
            let began = if fact("view_active") == "true" { "" } else { " (not started yet)" };
            format!("view {}{began}, primary member {}{}", fact("view"), fact("primary"), own("is_primary"))
        }
    };
    row!(formatter, "  order    {}: {order}", status.ordering)?;
    if status.ordering == "fast-paxos" {
        row!(
            formatter,
            "           {} decided in one exchange of messages; this node began a second one for {}, for {} after a collision",
            fact("fast_decisions"),
            fact("recoveries"),
            fact("collisions")
        )?;
    }
    if status.ordering == "epaxos" {
        row!(formatter, "           {}", fast_path_summary(&status.facts))?;
    }
    let votes = if fact("votes") == "true" { "" } else { "; this node only follows and does not vote" };
    row!(
        formatter,
        "           {}, {} needed for a decision{votes}",
        fact("members").parse::<u64>().map_or_else(|_| "? members".to_owned(), |all| count(all, "member")),
        fact("quorum")
    )?;
    row!(formatter, "  waits    for {}", status.waits_for)
}

/// Summarises the transaction batches that this node has proposed under EPaxos. Reports the percentage
/// decided on the fast path, and the percentage that touched the same accounts as another member's undecided
/// batch.
fn fast_path_summary(facts: &BTreeMap<String, String>) -> String {
    let number = |name: &str| facts.get(name).and_then(|text| text.parse::<u64>().ok()).unwrap_or(0);
    let fast = number("fast_commits");
    let all = number("fast_commits") + number("slow_commits");
    if all == 0 {
        return "this node has proposed nothing since it started".to_owned();
    }
    format!(
        "{} proposed by this node, {} % decided in one exchange of messages; {} % touched accounts \
         of another payload",
        count(all, "payload"),
        fast * 100 / all,
        number("interfering") * 100 / all
    )
}

/// Formats the age of a block, such as `5 min ago`. A development network's clock can be moved forward, so
/// its offset `ahead_ms` is first subtracted from the block's timestamp.
pub(super) fn block_age(time: UnixMillis, ahead_ms: u64) -> String {
    ago(UnixMillis(time.0.saturating_sub(ahead_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_path_and_interference_percentages_are_relative_to_the_nodes_own_payloads() {
        let facts = |numbers: [(&str, u64); 3]| {
            fast_path_summary(&numbers.map(|(name, number)| (name.to_owned(), number.to_string())).into())
        };
        let summary = facts([("fast_commits", 19), ("slow_commits", 1), ("interfering", 2)]);
        assert!(
            summary.contains("20 payloads") && summary.contains("95 %") && summary.contains("10 %"),
            "{summary}"
        );
        assert!(facts([("fast_commits", 0), ("slow_commits", 0), ("interfering", 0)]).contains("nothing"));
    }
}
