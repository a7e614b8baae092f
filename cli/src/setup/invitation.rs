//! Obtains the genesis that an invitation identifies by its hash, from a file or from the invitation's peers.

use std::collections::BTreeMap;
use std::path::Path;

use synod_api::codes;
use synod_client::failure::{Exit, Failure, Outcome};
use synod_files::read;
use synod_network::{FetchError, Invitation, NetworkKey, PeerName, PeerProblem, RequestError, Scope};
use synod_node::home::GENESIS_LIMIT;
use synod_types::{Genesis, Height};
use synod_wallet::keys::keystore::random_secret;

use super::checks::read_genesis_to_join;
use crate::context::Context;

/// Reads the invitation's genesis from `file`, or downloads it from a peer if no file is given. A download
/// also returns the chain height that the peer reports.
///
/// # Errors
/// Fails if no genesis matches the invitation's hash, or if the genesis belongs to a test network.
pub(crate) fn read_or_download_genesis(
    context: &Context,
    invitation: &Invitation,
    file: Option<&Path>,
) -> Outcome<(Genesis, Option<Height>)> {
    if let Some(path) = file {
        let genesis = read_genesis_to_join(path)?;
        if genesis.hash() != invitation.genesis {
            let message = format!("{} belongs to another network than the invitation", path.display());
            return Err(Failure::new(Exit::Verification, codes::WRONG_NETWORK, message)
                .hint("use the inviter's genesis.json, and a separate data directory for each network"));
        }
        return Ok((genesis, None));
    }
    let _progress = context.output.progress("requesting the genesis from the invitation's peers");
    let check = |bytes: &[u8]| {
        let genesis =
            Genesis::from_json(&read::json(&read::decode(bytes, read::OtherEncoding::Reject).ok()?)).ok()?;
        (genesis.hash() == invitation.genesis).then_some(genesis)
    };
    let key = NetworkKey::from_bytes(*random_secret()?);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::failed(codes::SYSTEM, error.to_string()))?;
    let fetched = runtime.block_on(invitation.fetch_genesis(key, GENESIS_LIMIT, check));
    // Dropping the runtime would block on a hanging DNS lookup.
    runtime.shutdown_background();
    match fetched {
        Ok((genesis, height)) => refuse_testnet(&genesis).map(|()| (genesis, Some(height))),
        Err(FetchError::Peers(problems)) => Err(download_failure(invitation, &problems)),
        Err(error) => Err(Failure::failed(codes::SYSTEM, error.to_string())),
    }
}

/// Saves the host names of the invitation's third parties in the address book of the node in `folder`. A failure is
/// only a warning, because the node still has the inviter's address.
pub(crate) fn save_host_names(context: &Context, invitation: &Invitation, folder: &Path) {
    if let Err(error) = synod_node::discovery::save_host_names(folder, invitation) {
        context.output.warning(format_args!("the host names in the invitation were not saved: {error}"));
    }
}

/// Checks that the network can be joined by invitation.
///
/// # Errors
/// Fails if `genesis` belongs to a test network.
pub(crate) fn refuse_testnet(genesis: &Genesis) -> Outcome<()> {
    if !genesis.testnet {
        return Ok(());
    }
    Err(Failure::usage(
        codes::GENESIS,
        "a test network cannot be joined by invitation, because all its keys are public",
    )
    .hint(
        "`synod testnet join` adds a node to it; `synod init FOLDER` creates a network that others \
             can join",
    ))
}

/// Builds the error for a failed genesis download, with each peer's problem and a hint on what to check.
fn download_failure(invitation: &Invitation, problems: &BTreeMap<PeerName, PeerProblem>) -> Failure {
    let tried = invitation
        .peers
        .iter()
        .filter_map(|peer| Some(format!("{}: {}", peer.endpoint, problems.get(&peer.name)?)));
    let tried: Vec<String> = tried.collect();
    let message =
        format!("could not get the genesis from any of the invitation's peers:\n  {}", tried.join("\n  "));
    let has = |wanted: PeerProblem| problems.values().any(|problem| *problem == wanted);
    let by_file = "ask the inviter for a copy of genesis.json, and add --genesis genesis.json";
    let failure = if has(PeerProblem::Closed) {
        Failure::failed(codes::CLOSED_NETWORK, message).hint(by_file)
    } else if has(RequestError::Unsupported.into()) {
        Failure::failed(codes::OLD_PEER, message).hint(by_file)
    } else if has(PeerProblem::OtherGenesis) {
        Failure::new(Exit::Verification, codes::WRONG_NETWORK, message).hint("ask for a new invitation")
    } else if problems.values().any(PeerProblem::is_turned_away) {
        Failure::new(Exit::Unreachable, codes::UNREACHABLE, message).hint(
            "the inviter's node is running, but rejected this connection. If many nodes share your \
             public address, such as a class behind one router, the inviter must raise \
             p2p.max_per_subnet in its node.toml and restart. You can also use an invitation from \
             any other node of the network",
        )
    } else {
        let place = match invitation.peers.iter().filter_map(|peer| peer.endpoint.scope()).max() {
            Some(Scope::Loopback) => "on this machine, since the invitation has only loopback addresses",
            Some(Scope::Private) => "in this network segment, and that its firewall allows the port",
            _ => "and that its firewall allows the port and its router forwards it",
        };
        Failure::new(Exit::Unreachable, codes::UNREACHABLE, message).hint(format!(
            "check that the inviter's node runs {place}; you can also use an invitation from any \
             other node of the network"
        ))
    };
    failure.details(serde_json::json!({ "tried": tried }))
}
