//! Rejects attacks outside a local test network, and attacks that exceed the committee's fault tolerance.

use synod_api::codes;
use synod_api::types::CommitteeView;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::driver::is_lying;
use synod_node::home;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_testnet::process;
use synod_types::committee::fault_model;
use synod_types::genesis::Ordering;

use super::{client, to_failure};

/// Checks that a node may be made Byzantine, and returns the committee. `force` allows an attack that exceeds
/// the committee's fault tolerance, but never one outside a local test network.
///
/// # Errors
/// Fails if the attack is not allowed. Nothing has been changed in that case.
pub(super) fn check_attack_allowed(
    testnet: &Testnet,
    liar: &Endpoint,
    force: bool,
) -> Outcome<CommitteeView> {
    let damaged = |error: String| Failure::failed(codes::DAMAGED, error);
    let config = liar.settings().map_err(|error| damaged(error.to_string()))?;
    let genesis = home::read_genesis(&liar.folder).map_err(|error| damaged(error.to_string()))?;
    config
        .attack_permit(&genesis)
        .map_err(|refused| Failure::new(Exit::Refused, codes::NO_ATTACK, refused.to_string()))?;

    let nodes = testnet.endpoints().map_err(to_failure)?.nodes;
    let others: Vec<Endpoint> = nodes.into_iter().filter(|node| node.name != liar.name).collect();
    let ask = |node: &Endpoint| client(node).ok()?.validators().ok();
    let Some(committee) = others.iter().find_map(ask) else {
        return Err(Failure::failed(
            codes::NOT_RUNNING,
            "no other node answers, so the network could not continue during an attack",
        )
        .hint("start the network with `synod testnet up`"));
    };
    match fault_tolerance_problem(&committee, &others) {
        Some(problem) if !force => Err(Failure::new(Exit::Refused, codes::NOT_TOLERATED, problem).hint(
            "the attack may halt or break the chain, so save it with `synod testnet snapshot NAME` before you add --force",
        )),
        _ => Ok(committee),
    }
}

/// Returns the reason why the committee cannot tolerate one more Byzantine member, or `None` if it can.
fn fault_tolerance_problem(committee: &CommitteeView, others: &[Endpoint]) -> Option<String> {
    let CommitteeView { ordering, faults, members, .. } = committee;
    let model = Ordering::from_name(ordering).and_then(fault_model)?;
    if let Some(assumption) = model.assumption() {
        return Some(format!(
            "{ordering} assumes that {assumption}: a single Byzantine member can make the other \
             members disagree permanently"
        ));
    }
    let is_faulty = |node: &&Endpoint| {
        let member = members.iter().find(|member| member.name == node.name);
        let is_honest = |node: &Endpoint| !is_lying(&node.folder) && process::running_pid(node).is_some();
        member.is_some_and(|member| member.votes == Some(false) || !is_honest(node))
    };
    let faulty: Vec<&str> = others.iter().filter(is_faulty).map(|node| node.name.as_str()).collect();
    (faulty.len() >= *faults as usize).then(|| match &faulty[..] {
        [] => format!("a committee of {} tolerates no Byzantine member", members.len()),
        faulty => format!(
            "{} is already Byzantine, is stopped or has no vote, and {} members tolerate {faults}",
            faulty.join(" and "),
            members.len()
        ),
    })
}
