//! `synod node --probe`: checks the readiness of the node that runs in a data directory.
//!
//! Another node or another program may listen at the configured address. A response therefore counts only if the
//! directory is locked, and if the response states the instance id in the lock file, or none. Releases up to 0.6.0
//! state none. The check needs neither a password nor a token.

use std::net::SocketAddr;
use std::path::Path;

use clap::ValueEnum;
use synod_api::codes;
use synod_node::home;
use synod_node::web::{INSTANCE_HEADER, Probe};
use synod_testnet::process::http_get;

use crate::client::local_address::{local, local_url};
use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::output::shown;

/// The values of `--probe`.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(super) enum ProbeKind {
    /// The node has finished starting; needs no quorum
    Started,
    /// The node serves clients and, if it is a committee member, votes
    Voting,
    /// The other members form a voting quorum without this node
    ToStop,
}

/// Queries `/ready`, or one of the probes below it, of the node whose data directory is `folder`.
pub(super) fn probe(
    context: &Context,
    folder: &Path,
    web: SocketAddr,
    kind: Option<ProbeKind>,
) -> Outcome<()> {
    let (path, state) = match kind {
        None => ("/ready", "ready"),
        Some(ProbeKind::Started) => (Probe::Started.path(), "started"),
        Some(ProbeKind::Voting) => (Probe::Voting.path(), "ready"),
        Some(ProbeKind::ToStop) => (Probe::ToStop.path(), "ready to stop"),
    };
    let response = http_get(local(web), path)
        .map_err(|error| unreachable(format!("no node answers at {}: {error}", local_url(web))))?;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or((&response, ""));
    check_responder(context, folder, web, stated_instance(head))?;
    if kind.is_some() && head.starts_with("HTTP/1.1 404") {
        let message = format!("the running node's release does not serve {path}");
        return Err(Failure::failed(codes::OLD_RELEASE, message)
            .hint("check with `synod doctor` that all members take part"));
    }
    if !head.starts_with("HTTP/1.1 200") {
        let message = format!("the node is not {state}: {}", shown(body.trim()));
        return Err(Failure::failed(codes::NOT_READY, message));
    }
    let passed = format!("✓ {state}");
    context.output.text(if context.output.is_json() { r#"{"ready":true}"# } else { &passed });
    Ok(())
}

/// Returns the instance id in the head of an HTTP response.
fn stated_instance(head: &str) -> Option<&str> {
    let mut headers = head.lines().filter_map(|line| line.split_once(':'));
    headers.find(|(name, _)| name.eq_ignore_ascii_case(INSTANCE_HEADER)).map(|(_, id)| id.trim())
}

/// Fails if the responder at `web`, which `stated` an instance id or none, is not the node in `folder`.
fn check_responder(context: &Context, folder: &Path, web: SocketAddr, stated: Option<&str>) -> Outcome<()> {
    let url = local_url(web);
    let directory = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
    let directory = directory.display();
    // A monitor may have the configuration file, but no access to the data directory.
    let running = match std::fs::metadata(folder).and_then(|_| home::running_instance(folder)) {
        Ok(running) => running,
        Err(error) => {
            context.output.warning(format_args!(
                "cannot check which node responds at {url}, because {directory} cannot be read: {error}"
            ));
            return Ok(());
        }
    };
    let Some(running) = running else {
        let message = format!("no node runs in {directory}; another node or program responds at {url}");
        return Err(unreachable(message).hint("start the node, and give it a web.listen of its own"));
    };
    if stated.is_some_and(|stated| stated != running) {
        let message = format!("the node that responds at {url} is not the node that runs in {directory}");
        return Err(unreachable(message).hint(
            "if the node was started with --web-listen or SYNOD_WEB_LISTEN, give the probe the same address",
        ));
    }
    Ok(())
}

fn unreachable(message: String) -> Failure {
    Failure::new(Exit::Unreachable, codes::UNREACHABLE, message)
}
