//! A start that waits: for peers to send what the folder has lost, or for room on a full disk.
//!
//! Meanwhile the RPC answers `not_ready`, and `/ready` 503, with the reason. A node whose disk fills up comes here instead of
//! ending. Everything that it has acknowledged is on disk by then, and it starts again as after any other failure.

use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;
use synod_types::SecretKey;
use tokio::sync::watch;

use super::opening::Opening;
use crate::config::Config;
use crate::driver::answers::not_ready::RepairBackend;
use crate::driver::error::{NodeError, random};
use crate::driver::maintenance::peers::Peers;
use crate::driver::peers::PeerTable;
use crate::driver::stop::Stop;
use crate::driver::storage::jobs::{FETCH_OR_IMPORT, Failed};
use crate::driver::storage::open::last_stored_block;
use crate::driver::storage::space::is_full;
use crate::home::Home;
use crate::identity::{self, Password};
use crate::network::{self, Network, NetworkConfig, NetworkEvent, NetworkEvents, PeerName, Verdict};
use crate::rpc::RpcServer;
use crate::serving::descriptors::Shares;
use crate::web::{Readiness, ReadyView, WebServer};
use crate::{diagnosis, faults};

const RETRY: Duration = Duration::from_secs(1);

type Attempt = dyn Fn(&Peers) -> Result<(), Failed> + Send + Sync;

/// Connects to peers, serves them nothing, and calls `attempt` until it succeeds.
///
/// # Errors
/// A listener failed.
pub(in crate::driver) async fn before_start(
    opening: Opening<'_>,
    settings: NetworkConfig,
    attempt: Arc<Attempt>,
) -> Result<(), NodeError> {
    let Opening { config, home, genesis, web, .. } = opening;
    home.write_pid()?;
    let (sentence, said) =
        watch::channel("the block log is damaged, and is being repaired from peers".to_owned());
    let mut registry = Registry::default();
    let table = PeerTable::default();
    let (network, events) = network::start(settings, &mut registry).await?;
    tokio::spawn(read(events, network.clone(), table.clone()));
    let backend = RepairBackend::new(config, genesis, network.name(), Some(network.clone()), said.clone());
    let rpc = RpcServer::start(opening.rpc(), Arc::new(backend)).await?;
    web.show(Arc::new(registry), Arc::new(move || ReadyView::not_yet(said.borrow().clone())));
    loop {
        let attempt = Arc::clone(&attempt);
        let peers = Peers::new(&network, &table, &Stop::new());
        // A timer would panic if the node is asked to stop meanwhile.
        let tried =
            tokio::task::spawn_blocking(move || attempt(&peers).inspect_err(|_| std::thread::sleep(RETRY)))
                .await;
        let Err(error) = tried.map_err(|error| NodeError::Damaged(error.to_string()))? else { break };
        let now = format!("the node cannot start yet: {error}; {FETCH_OR_IMPORT}");
        if sentence.send_replace(now.clone()) != now {
            tracing::error!("{now}");
        }
    }
    network.shutdown().await;
    rpc.stop().await;
    Ok(())
}

async fn read(mut events: NetworkEvents, network: Network, table: PeerTable) {
    while let Some(event) = events.recv().await {
        match event {
            NetworkEvent::Message { from, data } => drop(table.takes_reply(from, &data)),
            // Without the chain nothing can be judged.
            NetworkEvent::Gossip { id, .. } => network.report(id, Verdict::Ignore),
            NetworkEvent::Request { reply, .. } => reply.refuse(),
            NetworkEvent::Connected { .. } | NetworkEvent::Disconnected { .. } => {}
        }
    }
}

/// How often a waiting node looks for room.
const PAUSE: Duration = Duration::from_millis(500);

/// Returns once the disk has room. `reason` is the failure that ended the node.
///
/// # Errors
/// The folder cannot be used, or a listener failed.
pub(crate) async fn wait_for_room(
    config: &Config,
    password: Option<&Password>,
    reason: &str,
) -> Result<(), NodeError> {
    match serve_until_room(config, password, reason).await {
        // A node that has never run cannot even create its lock file, so it waits without its servers.
        Err(error) if error.is_of_a_disk() => {
            tracing::error!(%error, "the disk is full: the node waits for free space");
            until_room(config, false).await;
            Ok(())
        }
        waited => waited,
    }
}

async fn until_room(config: &Config, has_test_faults: bool) {
    while is_full(&config.folder) {
        tokio::time::sleep(PAUSE).await;
        if has_test_faults {
            faults::refresh(&config.folder);
        }
    }
    tracing::info!("the disk has room again: the node starts");
}

/// Reports the full disk through the RPC and `/ready` for as long as it lasts.
async fn serve_until_room(
    config: &Config,
    password: Option<&Password>,
    reason: &str,
) -> Result<(), NodeError> {
    let home = Home::open(&config.folder)?;
    let genesis = home.genesis();
    // Without this file nobody could find the process and end it. A node that has run left it for this.
    if !home.has_own_pid()
        && let Err(error) = home.write_pid()
    {
        tracing::warn!(%error, "the process id cannot be written");
    }
    let key: SecretKey = identity::open(&config.folder, genesis.testnet, &random()?, password)?;
    let concern = diagnosis::of_full_disk(&config.name, reason);
    tracing::error!("{}; {}", concern.sentence, concern.hint);
    let said = watch::channel(concern.sentence.clone()).1;
    let readiness: Readiness = {
        let said = said.clone();
        Arc::new(move || ReadyView::not_yet(said.borrow().clone()))
    };
    let shares = Shares::now(config.getwork.enabled);
    let web = WebServer::of_node(config, genesis.testnet, shares.web, readiness)?;
    let opening = Opening { config, home: &home, genesis, key: &key, web: &web, shares };
    let peer = PeerName::from_bytes(key.public().0);
    let backend = RepairBackend::new(config, genesis, peer, None, said)
        .concerned_by(concern)
        .with_head(last_stored_block(&config.folder));
    let rpc = RpcServer::start(opening.rpc(), Arc::new(backend)).await?;
    until_room(config, faults::are_possible(config, genesis)).await;
    rpc.stop().await;
    web.stop().await;
    Ok(())
}
