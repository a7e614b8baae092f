//! Queries all known nodes for their status in parallel, and compares the responses.
//!
//! The known nodes are those of the local test network and those given with `--rpc`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use synod_api::codes;
use synod_api::diagnosis::{Answer, Witness, of_network};
use synod_api::types::StatusView;
use synod_client::failure::Outcome;

use super::now_seconds;
use crate::client::locate::{Located, read_testnet_endpoints};
use crate::client::{CallError, Node};
use crate::context::{Context, RespondingNode};

/// The timeout for a node's status request. Without it, `synod doctor` would hang on a suspended node, which
/// accepts connections but never responds.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The grace period in which newly started nodes may connect before they are reported as disconnected.
const CONNECT_GRACE_PERIOD: Duration = Duration::from_secs(3);
/// The polling interval while waiting for nodes to connect to each other.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The responses of all known nodes.
pub(super) struct Survey {
    pub(super) witnesses: Vec<Witness>,
    /// The nodes of this network that have returned their status.
    pub(super) responding: Vec<(Node, StatusView)>,
    /// The nodes that run, but have rejected the request.
    pub(super) rejecting: Vec<String>,
}

/// Collects the status of every known node, retrying briefly while some nodes are disconnected from each
/// other.
///
/// `names` maps peer ids to member names. Each node that denies access adds an entry to `warnings`.
///
/// # Errors
/// Fails if a node's address is invalid, or if the user presses Ctrl-C.
pub(super) fn query_all(
    context: &Context,
    answering: &RespondingNode,
    names: &BTreeMap<String, String>,
    warnings: &mut Vec<String>,
) -> Outcome<Survey> {
    let nodes = nodes_to_query(context, answering)?;
    let begun = Instant::now();
    loop {
        let (survey, denials) = query_statuses(&nodes, &answering.status)?;
        let found = of_network(&survey.witnesses, names, now_seconds());
        let are_apart = found
            .iter()
            .any(|concern| matches!(concern.code.as_str(), codes::APART | codes::ONE_WAY | codes::SPLIT));
        if begun.elapsed() >= CONNECT_GRACE_PERIOD || !are_apart {
            warnings.extend(denials);
            return Ok(survey);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Returns the nodes to query, with their names where known. The node that has already responded comes first.
fn nodes_to_query(context: &Context, answering: &RespondingNode) -> Outcome<Vec<(Option<String>, Located)>> {
    let status = &answering.status;
    let here = Located { url: answering.node.url().clone(), how_to_start: String::new() };
    let mut nodes = vec![(Some(status.name.clone()), here)];
    let own = read_testnet_endpoints(&context.home()?)?
        .filter(|own| own.genesis_hash == status.genesis_hash.to_string());
    let own =
        own.iter().flat_map(|own| own.named_rpc_addresses()).map(|(name, located)| (Some(name), located));
    let named = context.nodes_from_rpc_option()?;
    let named = named.iter().map(|node| Located { url: node.url().clone(), how_to_start: String::new() });
    for (name, node) in own.chain(named.map(|located| (None, located))) {
        if !nodes.iter().any(|(_, known)| known.url.is_same_node(&node.url)) {
            nodes.push((name, node.with_access(&context.access)?));
        }
    }
    Ok(nodes)
}

fn query_statuses(nodes: &[(Option<String>, Located)], first: &StatusView) -> Outcome<(Survey, Vec<String>)> {
    let response = std::thread::scope(|scope| {
        let ask = |node: &Located| {
            let node = Node::new(node.clone());
            scope.spawn(move || node.status_within(TIMEOUT))
        };
        let asked: Vec<_> = nodes.iter().map(|(_, node)| ask(node)).collect();
        asked.into_iter().map(|thread| thread.join()).collect::<Vec<_>>()
    });
    let mut witnesses = Vec::with_capacity(nodes.len());
    let mut responding = Vec::new();
    let mut rejecting = Vec::new();
    let mut denials = Vec::new();
    for ((name, node), response) in nodes.iter().zip(response) {
        let answer = match response {
            Ok(Ok(status)) if status.genesis_hash == first.genesis_hash => {
                responding.push((Node::new(node.clone()), status.clone()));
                Answer::Status(Box::new(status))
            }
            Ok(Err(CallError::Silent(_))) => Answer::Silence,
            Ok(Err(CallError::Unreachable(_))) => Answer::Nobody,
            Ok(Err(error @ CallError::Interrupted)) => return Err(error.into()),
            Ok(Ok(status)) => {
                witnesses
                    .push(Witness { name: name.clone().unwrap_or(status.name), answer: Answer::Foreign });
                continue;
            }
            Ok(Err(CallError::Denied(failure))) => {
                denials.push(format!("{failure}; {}", failure.next_step().unwrap_or_default()));
                rejecting.push(node.url.to_string());
                continue;
            }
            // A node that rejects a status request is merely busy.
            Ok(Err(CallError::Refused(_))) | Err(_) => {
                rejecting.push(node.url.to_string());
                continue;
            }
        };
        let name = match &answer {
            Answer::Status(status) => status.name.clone(),
            _ => name.clone().unwrap_or_else(|| node.url.to_string()),
        };
        witnesses.push(Witness { name, answer });
    }
    Ok((Survey { witnesses, responding, rejecting }, denials))
}
