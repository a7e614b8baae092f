//! Connects peer exchange to the node: persists the address book, and reports reachability for the status.

use std::path::Path;

use synod_api::types::{ReachView, ReachedFrom};
use synod_files::read;
use synod_network::{AddressBook, Invitation, Network, Scope};
use synod_types::{B256, Genesis};
use tokio::sync::watch;

use crate::config::{Config, P2pConfig};
use crate::port_mapping::NatStatus;

/// The name of the address book's file in the data directory.
pub const BOOK_FILE: &str = "peers.dat";

/// Reads a node's address book. Returns an empty book if the file is missing or corrupt.
pub fn read_book(folder: &Path, genesis: B256) -> AddressBook {
    let path = folder.join(BOOK_FILE);
    let bytes = read::read_bytes(&path, AddressBook::LIMIT).ok();
    let book = bytes.and_then(|bytes| AddressBook::from_bytes(&bytes, genesis));
    if book.is_none() && path.exists() {
        tracing::warn!("{BOOK_FILE} is damaged: the node learns the addresses again from its peers");
    }
    book.unwrap_or_default()
}

/// Adds the host names of an invitation's third parties to the address book of a node that is not running.
///
/// # Errors
/// Fails if the address book cannot be written.
pub fn save_host_names(folder: &Path, invitation: &Invitation) -> std::io::Result<()> {
    if invitation.third_party_names().next().is_none() {
        return Ok(());
    }
    let mut book = read_book(folder, invitation.genesis);
    book.add_invitation(invitation);
    synod_files::write::replace(&folder.join(BOOK_FILE), &book.to_bytes(invitation.genesis))
}

/// Returns the task that runs peer exchange and saves the address book, or `None` if the configuration
/// disables peer exchange.
pub(crate) fn peer_exchange_task(
    config: &Config,
    genesis: &Genesis,
    network: &Network,
) -> Option<impl Future<Output = ()> + use<>> {
    if !config.p2p.learn || config.p2p.attack.is_some() {
        return None;
    }
    // Under a committee, the task that tracks members' addresses enables discovery while this node is a
    // follower.
    if !genesis.ordering.has_committee() {
        network.allow_discovery(true);
    }
    let (stored, mut changes) = watch::channel(Vec::new());
    let book = read_book(&config.folder, genesis.hash());
    let path = config.folder.join(BOOK_FILE);
    let discovering = network.clone().discover(book, config.p2p.announced(), stored);
    let storing = async move {
        while changes.changed().await.is_ok() {
            let path = path.clone();
            let bytes = changes.borrow_and_update().clone();
            let written = tokio::task::spawn_blocking(move || synod_files::write::replace(&path, &bytes));
            if let Ok(Err(error)) = written.await {
                tracing::warn!(%error, "{BOOK_FILE} was not written: the node tries again at the next change");
            }
        }
    };
    Some(async {
        tokio::join!(discovering, storing);
    })
}

pub(crate) fn reachability_view(config: &P2pConfig, network: &Network, nat: &NatStatus) -> ReachView {
    ReachView {
        listen: network.listening().to_vec(),
        announce: nat
            .mapped_address()
            .iter()
            .map(ToString::to_string)
            .chain(config.announce.clone())
            .collect(),
        nat: nat.view(),
        lost_port: nat.lost_port(),
        reached_from: network.reached_from().map(|scope| match scope {
            Scope::Loopback => ReachedFrom::Loopback,
            Scope::Private => ReachedFrom::Private,
            Scope::Public => ReachedFrom::Public,
        }),
        reachable_peers: network.reachable_peers(),
        public_inbound_peers: Some(
            network
                .peers()
                .iter()
                .filter(|peer| !peer.outbound && Scope::of(peer.address.ip()) == Some(Scope::Public))
                .count(),
        ),
        outbound_peers: network.peers().iter().filter(|peer| peer.outbound).count(),
    }
}
