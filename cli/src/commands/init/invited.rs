//! Gets the genesis that an invitation names.

use std::collections::BTreeMap;
use std::path::Path;

use synod_node::files;
use synod_node::home::GENESIS_LIMIT;
use synod_node::network::{FetchError, Invitation, NetworkKey, PeerName, PeerProblem, RequestError, Scope};
use synod_types::{Genesis, Height};

use crate::context::Context;
use crate::failure::{Exit, Failure, Outcome};
use crate::wallet::keystore::random_secret;

/// The genesis from `file`, or else from a peer, with the height that this peer claims.
///
/// # Errors
/// When there is none with the invitation's hash, or it is of a test network.
pub(crate) fn genesis(
    context: &Context,
    invitation: &Invitation,
    file: Option<&Path>,
) -> Outcome<(Genesis, Option<Height>)> {
    if let Some(path) = file {
        let genesis = super::joined_genesis(path)?;
        if genesis.hash() != invitation.genesis {
            let message = format!("{} is of another network than the invitation", path.display());
            return Err(Failure::new(Exit::Verification, "wrong_network", message)
                .hint("use the inviter's genesis.json, and a folder of its own for each network"));
        }
        return Ok((genesis, None));
    }
    let _progress = context.output.progress("asking the invitation's peers for the genesis");
    let check = |bytes: &[u8]| {
        let genesis = Genesis::from_json(&files::json(&files::decode(bytes).ok()?)).ok()?;
        (genesis.hash() == invitation.genesis).then_some(genesis)
    };
    let key = NetworkKey::from_bytes(*random_secret()?);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::failed("system", error.to_string()))?;
    let fetched = runtime.block_on(invitation.fetch_genesis(key, GENESIS_LIMIT, check));
    // A resolver that hangs must not hold the command up.
    runtime.shutdown_background();
    match fetched {
        Ok((genesis, height)) => refuse_testnet(&genesis).map(|()| (genesis, Some(height))),
        Err(FetchError::Peers(problems)) => Err(no_genesis(invitation, &problems)),
        Err(error) => Err(Failure::failed("system", error.to_string())),
    }
}

/// # Errors
/// For the genesis of a test network.
pub(crate) fn refuse_testnet(genesis: &Genesis) -> Outcome<()> {
    if !genesis.testnet {
        return Ok(());
    }
    Err(Failure::usage("genesis", "a test network takes no nodes by invitation: all its keys are public")
        .hint("`synod testnet join` adds a node to it; `synod init FOLDER` makes a network that others can join"))
}

/// Says what was tried, and what to check.
fn no_genesis(invitation: &Invitation, problems: &BTreeMap<PeerName, PeerProblem>) -> Failure {
    let tried = invitation
        .peers
        .iter()
        .filter_map(|peer| Some(format!("{}: {}", peer.endpoint, problems.get(&peer.name)?)));
    let tried: Vec<String> = tried.collect();
    let message = format!("no peer of the invitation gave the genesis:\n  {}", tried.join("\n  "));
    let has = |wanted: PeerProblem| problems.values().any(|problem| *problem == wanted);
    let by_file = "ask the inviter for a copy of genesis.json, and add --genesis genesis.json";
    let failure = if has(PeerProblem::Closed) {
        Failure::failed("closed_network", message).hint(by_file)
    } else if has(RequestError::Unsupported.into()) {
        Failure::failed("old_peer", message).hint(by_file)
    } else if has(PeerProblem::OtherGenesis) {
        Failure::new(Exit::Verification, "wrong_network", message).hint("ask for a new invitation")
    } else if problems.values().any(is_turned_away) {
        Failure::new(Exit::Unreachable, "unreachable", message).hint(
            "the inviter's node runs, but does not admit this connection. If many nodes share your public address, as a \
             class behind one router does, the inviter must raise p2p.max_per_subnet in its node.toml and restart. Any \
             other node of the network can invite, too")
    } else {
        let place = match invitation.peers.iter().filter_map(|peer| peer.endpoint.scope()).max() {
            Some(Scope::Loopback) => "on this machine, as these addresses demand",
            Some(Scope::Private) => "in this network segment, and that its firewall admits the port",
            _ => "and that its firewall admits the port, and its router forwards it",
        };
        Failure::new(Exit::Unreachable, "unreachable", message).hint(format!(
            "check that the inviter's node runs {place}; any other node of the network can invite, too"
        ))
    };
    failure.details(serde_json::json!({ "tried": tried }))
}

/// Whether a peer accepted the connection and closed it again, which is all that a node at one of its limits does.
fn is_turned_away(problem: &PeerProblem) -> bool {
    let PeerProblem::Unreachable(cause) = problem else { return false };
    cause.contains("closed the connection") || cause.contains("reset")
}
