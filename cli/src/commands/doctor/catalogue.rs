//! Checks that the catalogues of ABIs are loaded: those of the nodes, and the user's own.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_api::diagnosis::{Answer, Witness};
use synod_wallet::contracts::catalogue_file;

use crate::client::Node;
use crate::context::{Context, RespondingNode};

/// The timeout for a node's response. The request makes the node read the file if it has changed.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns a warning for each problem.
pub(super) fn warnings(context: &Context, answering: &RespondingNode, witnesses: &[Witness]) -> Vec<String> {
    // A node that hangs would cost another timeout.
    let any_hangs = witnesses.iter().any(|witness| matches!(witness.answer, Answer::Silence));
    let mut nodes = if any_hangs { Vec::new() } else { context.nodes().unwrap_or_default() };
    nodes.retain(|node| node.url() != answering.node.url());
    nodes.insert(0, answering.node.fork());

    let mut nodes_by_problem = BTreeMap::<String, Vec<String>>::new();
    for (node, problem) in nodes.iter().zip(query_catalogue_problems(&nodes)) {
        if let Some(problem) = problem {
            nodes_by_problem.entry(problem).or_default().push(node.url().to_string());
        }
    }
    let of_nodes = nodes_by_problem.into_iter().map(|(problem, urls)| {
        format!(
            "the catalogue of ABIs failed to load at {}: {problem}; the node's log names the file, and the node loads \
             it as soon as it is corrected",
            urls.join(", ")
        )
    });
    of_nodes.chain(own_catalogue_warning(context)).collect()
}

fn query_catalogue_problems(nodes: &[Node]) -> Vec<Option<String>> {
    std::thread::scope(|scope| {
        let requests: Vec<_> =
            nodes.iter().map(|node| scope.spawn(|| node.catalogue_status(TIMEOUT))).collect();
        requests.into_iter().map(|request| request.join().ok()?.ok()?.problem).collect()
    })
}

fn own_catalogue_warning(context: &Context) -> Option<String> {
    let failure = catalogue_file::read(&context.home().ok()?.catalogue()).err()?;
    Some(format!(
        "your own catalogue of ABIs failed to load: {failure}; `synod contract import FOLDER --replace` writes a new one"
    ))
}
