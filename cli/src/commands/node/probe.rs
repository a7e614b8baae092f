//! `synod node --probe`: checks the readiness of the node that runs in a data directory.
//!
//! Another node or another program may listen at the configured address. The probe therefore accepts a response only
//! if a running node holds the directory's lock, and the instance id in the response's header matches the id in the
//! lock file. A response without that header is also accepted, because a node omits the header if it could not store
//! its id, for example on a full disk. The check needs neither a password nor an access token.
//!
//! A node that requires access tokens reveals why it is not ready only to an authenticated caller. The token does not
//! affect whether the probe passes, so a token that cannot be read or sent safely causes only a warning.

use std::net::SocketAddr;
use std::path::Path;

use clap::ValueEnum;
use synod_api::client::{Credentials, RequestTimeout, Url, http};
use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_node::config::Config;
use synod_node::home;
use synod_node::web::{INSTANCE_HEADER, Probe, WITHHELD_REASON};
use synod_testnet::process::ANSWER;

use crate::client::local_address::{local_url, reachable_address};
use crate::context::Context;
use crate::output::escape_line;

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

/// Queries `/ready`, or one of the probes below it, of the node with this configuration.
pub(super) fn probe(context: &Context, config: &Config, kind: Option<ProbeKind>) -> Outcome<()> {
    let (path, state) = match kind {
        None => ("/ready", "ready"),
        Some(ProbeKind::Started) => (Probe::Started.path(), "started"),
        Some(ProbeKind::Voting) => (Probe::Voting.path(), "ready"),
        Some(ProbeKind::ToStop) => (Probe::ToStop.path(), "ready to stop"),
    };
    let web = config.web.listen;
    let url = Url::at(reachable_address(web), path);
    let checked_get = |url: &Url| {
        let (head, body) = http_get(url, web)?;
        check_responder(context, &config.folder, web, instance_id_in(&head)).map(|()| (head, body))
    };
    let (head, body) = match access_token(context, config) {
        Some(token) => {
            // Identify the responder first, so that another node at this address does not get the token.
            checked_get(&Url::at(reachable_address(web), Probe::Started.path()))?;
            http_get(&url.with_credentials(token), web)?
        }
        None => checked_get(&url)?,
    };
    if body.trim() == WITHHELD_REASON {
        let hint = if reachable_address(web).ip().is_loopback() {
            "to see the reason, set --rpc-token-file or SYNOD_RPC_TOKEN_FILE to a file with a valid token, \
             and unset SYNOD_RPC if it names another address"
        } else {
            "the reason needs a token, which is sent only over loopback: run `synod doctor` instead"
        };
        return Err(Failure::failed(codes::NOT_READY, format!("the node is not {state}")).hint(hint));
    }
    if !head.starts_with("HTTP/1.1 200") {
        let message = format!("the node is not {state}: {}", escape_line(body.trim()));
        return Err(Failure::failed(codes::NOT_READY, message));
    }
    let passed = format!("✓ {state}");
    context.output.text(if context.output.is_json() { r#"{"ready":true}"# } else { &passed });
    Ok(())
}

/// Returns the token to send, if the node requires tokens and the user has one for its RPC or its web address.
fn access_token(context: &Context, config: &Config) -> Option<Credentials> {
    config.rpc.find_tokens_file()?;
    let web = reachable_address(config.web.listen);
    let own_urls = [reachable_address(config.rpc.listen), web].map(|address| Url::at(address, "/"));
    let token = match context.token_for(|url| own_urls.iter().any(|own| own.is_same_node(url))) {
        Ok(token) => token?,
        Err(failure) => {
            context.output.warning(format_args!("the probe sends no token: {failure}"));
            return None;
        }
    };
    if !web.ip().is_loopback() {
        context
            .output
            .warning(format_args!("the probe sends no token, because {web} is not a loopback address"));
        return None;
    }
    Some(token)
}

/// Returns the head and the body of the response from `url`, which belongs to the listener `web`.
fn http_get(url: &Url, web: SocketAddr) -> Outcome<(String, String)> {
    let response = http::get(url, RequestTimeout::of(ANSWER))
        .map_err(|error| unreachable_failure(format!("no node answers at {}: {error}", local_url(web))))?;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or((&response, ""));
    Ok((head.to_owned(), body.to_owned()))
}

/// Returns the instance id in the head of an HTTP response.
fn instance_id_in(head: &str) -> Option<&str> {
    let mut headers = head.lines().filter_map(|line| line.split_once(':'));
    headers.find(|(name, _)| name.eq_ignore_ascii_case(INSTANCE_HEADER)).map(|(_, id)| id.trim())
}

/// Fails if the responder at `web` is not the node in `folder`. `stated` is the instance id in its response, if any.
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
        return Err(unreachable_failure(message).hint("start the node, and give it a web.listen of its own"));
    };
    if stated.is_some_and(|stated| stated != running) {
        let message = format!("the node that responds at {url} is not the node that runs in {directory}");
        return Err(unreachable_failure(message).hint(
            "if the node was started with --web-listen or SYNOD_WEB_LISTEN, give the probe the same address",
        ));
    }
    Ok(())
}

fn unreachable_failure(message: String) -> Failure {
    Failure::new(Exit::Unreachable, codes::UNREACHABLE, message)
}
