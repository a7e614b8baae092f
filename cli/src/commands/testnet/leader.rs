//! Resolves the node name `leader`. Elections depend on timing, so no node's number is certain to be the leader's.

use std::time::{Duration, Instant};

use synod_api::codes;
use synod_api::types::StatusView;
use synod_client::failure::{Failure, Outcome};
use synod_testnet::error::TestnetError;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_testnet::soak::leads;

use super::nodes::{TIMEOUT, query_all_statuses};
use super::to_failure;
use crate::client::CallError;
use crate::context::Context;

/// The word that stands for the current leader wherever a command takes a node.
pub(super) const LEADER: &str = "leader";
/// How long to wait for an election that is under way.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Looks up a node by its name, by its number, or as `leader`.
pub(super) fn find_node(name: &str, testnet: &Testnet, context: &Context) -> Outcome<Endpoint> {
    if name == LEADER {
        return testnet.find(&leader_number(testnet, context)?.to_string()).map_err(to_failure);
    }
    testnet.find(name).map_err(to_failure)
}

/// Returns the number of the running node that leads the newest view, ballot or epoch.
pub(super) fn leader_number(testnet: &Testnet, context: &Context) -> Outcome<usize> {
    let nodes = testnet.endpoints().map_err(to_failure)?.nodes;
    let deadline = Instant::now() + ELECTION_TIMEOUT;
    loop {
        let statuses = running_statuses(&nodes, context)?;
        if statuses.iter().all(|(_, status)| status.ready && claims_to_lead(status).is_none()) {
            return Err(Failure::usage(codes::NO_LEADER, "this network's consensus protocol has no leader")
                .hint("name a node by its number; `synod testnet status` lists the nodes"));
        }
        // A deposed leader that is cut off still claims to lead, so the newest term wins.
        let term = |status: &StatusView| {
            let epoch = status.facts.get("epoch").and_then(|epoch| epoch.parse::<u64>().ok());
            (epoch, leads(&status.facts))
        };
        let claimants = statuses.iter().filter(|(_, status)| claims_to_lead(status) == Some(true));
        if let Some((number, _)) = claimants.max_by_key(|(_, status)| term(status)) {
            context.output.note(format_args!("the leader is {}", nodes[*number].name));
            return Ok(*number);
        }
        if Instant::now() >= deadline {
            return Err(Failure::failed(codes::NO_LEADER, "no running node is the leader").hint(
                "an election needs a quorum, and under pbft and bpcon a pending payment; see `synod testnet status`",
            ));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Returns the number and status of each node that responds. Fails if none does.
fn running_statuses(nodes: &[Endpoint], context: &Context) -> Outcome<Vec<(usize, StatusView)>> {
    let mut statuses = Vec::new();
    for (number, response) in query_all_statuses(nodes, TIMEOUT, context)?.into_iter().enumerate() {
        match response {
            Ok(status) => statuses.push((number, status)),
            Err(CallError::Denied(denied)) => return Err(denied),
            Err(_) => {}
        }
    }
    if statuses.is_empty() {
        return Err(to_failure(TestnetError::NotRunning));
    }
    Ok(statuses)
}

/// Returns whether a node considers itself an established leader, or `None` if its protocol has no leader.
fn claims_to_lead(status: &StatusView) -> Option<bool> {
    let flag = |names: [&str; 2]| names.iter().find_map(|name| status.facts.get(*name)?.parse::<bool>().ok());
    Some(flag(["is_leader", "is_primary"])? && flag(["view_active", "ballot_active"]).unwrap_or(true))
}
