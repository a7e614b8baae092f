//! Refuses attacks outside a local test network, and those that the committee does not tolerate.

use synod_api::types::CommitteeView;
use synod_node::attack::Attack;
use synod_node::driver::is_lying;
use synod_node::home;
use synod_testnet::folder::Endpoint;
use synod_testnet::network::Testnet;
use synod_testnet::process;
use synod_types::committee::fault_model;
use synod_types::genesis::Ordering;

use super::{client, failure};
use crate::failure::{Exit, Failure, Outcome};

/// Checks that a node may lie. `force` allows an attack that the others may not survive, but never one outside a local
/// test network. Returns the committee.
///
/// # Errors
/// The reason, before anything has changed.
pub(super) fn check(testnet: &Testnet, liar: &Endpoint, force: bool) -> Outcome<CommitteeView> {
    let damaged = |error: String| Failure::failed("damaged", error);
    let config = liar.settings().map_err(|error| damaged(error.to_string()))?;
    let genesis = home::read_genesis(&liar.folder).map_err(|error| damaged(error.to_string()))?;
    Attack::check(&config, &genesis)
        .map_err(|refused| Failure::new(Exit::Refused, "no_attack", refused.to_string()))?;

    let nodes = testnet.endpoints().map_err(failure)?.nodes;
    let others: Vec<Endpoint> = nodes.into_iter().filter(|node| node.name != liar.name).collect();
    let ask = |node: &Endpoint| client(node).ok()?.validators().ok();
    let Some(committee) = others.iter().find_map(ask) else {
        return Err(Failure::failed("not_running", "no other node answers, so nobody could go on")
            .hint("start the network with `synod testnet up`"));
    };
    match untolerated(&committee, &others) {
        Some(problem) if !force => Err(Failure::new(Exit::Refused, "not_tolerated", problem).hint(
            "--force lies all the same; if the members disagree afterwards, `synod testnet reset` makes a new network",
        )),
        _ => Ok(committee),
    }
}

/// Why the committee does not tolerate one more liar.
fn untolerated(committee: &CommitteeView, others: &[Endpoint]) -> Option<String> {
    let CommitteeView { ordering, faults, members, .. } = committee;
    let model = Ordering::from_name(ordering).and_then(fault_model)?;
    if let Some(assumption) = model.assumption() {
        return Some(format!(
            "{ordering} assumes that {assumption}: a single member that lies can make the others disagree for good"
        ));
    }
    let is_faulty = |node: &&Endpoint| {
        let member = members.iter().find(|member| member.name == node.name);
        let is_honest = |node: &Endpoint| !is_lying(&node.folder) && process::running_pid(node).is_some();
        member.is_some_and(|member| member.votes == Some(false) || !is_honest(node))
    };
    let faulty: Vec<&str> = others.iter().filter(is_faulty).map(|node| node.name.as_str()).collect();
    (faulty.len() >= *faults as usize).then(|| match &faulty[..] {
        [] => format!("a committee of {} tolerates no liar", members.len()),
        faulty => format!(
            "{} already lies, is stopped or has no vote, and {} members tolerate {faults}",
            faulty.join(" and "),
            members.len()
        ),
    })
}
