//! Keeps a node responsive while its startup waits for lost data from peers, or for free disk space.
//!
//! During the wait, the RPC responds with `not_ready` and `/ready` with status 503, both giving the reason. A
//! running node whose disk fills up also enters this state instead of exiting. Everything that it has
//! acknowledged is already on disk, and it restarts as after any other failure.

use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;
use synod_api::diagnosis;
use synod_files::password::Password;
use synod_network::{Network, NetworkConfig, NetworkEvent, NetworkEvents, PeerName, Verdict};
use synod_types::SecretKey;
use tokio::sync::watch;

use super::opening::StartupContext;
use crate::config::Config;
use crate::driver::answers::not_ready::WaitingNode;
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::maintenance::peers::RepairClient;
use crate::driver::peers::PeerTable;
use crate::driver::stop::StopHandle;
use crate::driver::storage::jobs::{FETCH_OR_IMPORT, JobError};
use crate::driver::storage::open::last_stored_block;
use crate::driver::storage::space::is_full;
use crate::home::Home;
use crate::identity::KeyPaths;
use crate::rpc::RpcServer;
use crate::test_network::faults;
use crate::test_network::permit::LoopbackPermit;
use crate::web::{Readiness, ReadyView, WebServer};

const RETRY: Duration = Duration::from_secs(1);

type RepairAttempt = dyn Fn(&RepairClient) -> Result<(), JobError> + Send + Sync;

/// Runs a repair that needs data from peers before the node can start. Connects to peers without serving them
/// any data, and retries the repair, `attempt`, until it succeeds.
///
/// # Errors
/// Fails if the network or the RPC server cannot be started.
pub(in crate::driver) async fn repair_before_start(
    opening: StartupContext<'_>,
    settings: NetworkConfig,
    attempt: Arc<RepairAttempt>,
) -> Result<(), NodeError> {
    let StartupContext { config, home, genesis, web, .. } = opening;
    home.write_pid()?;
    let (sentence, status_text) =
        watch::channel("the block log is damaged, and is being repaired from peers".to_owned());
    let mut registry = Registry::default();
    let table = PeerTable::default();
    let (network, events) = synod_network::start(settings, &mut registry).await?;
    crate::tasks::spawn(route_repair_responses(events, network.clone(), table.clone()));
    let waiting =
        WaitingNode::new(config, genesis, network.name(), Some(network.clone()), status_text.clone());
    let rpc = RpcServer::start_not_ready(opening.rpc(), Box::new(waiting)).await?;
    web.show(Arc::new(registry), Arc::new(move || ReadyView::not_yet(status_text.borrow().clone())));
    loop {
        let attempt = Arc::clone(&attempt);
        let peers = RepairClient::new(&network, &table, &StopHandle::new());
        // Sleep on the blocking thread, because a tokio timer would panic if the node were stopped during the
        // wait.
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

async fn route_repair_responses(mut events: NetworkEvents, network: Network, table: PeerTable) {
    while let Some(event) = events.recv().await {
        match event {
            NetworkEvent::Message { from, data } => drop(table.intercept_reply(from, &data)),
            // Gossip cannot be validated without the chain.
            NetworkEvent::Gossip { id, .. } => network.report(id, Verdict::Ignore),
            NetworkEvent::Request { reply, .. } => reply.refuse(),
            NetworkEvent::Connected { .. } | NetworkEvent::Disconnected { .. } => {}
        }
    }
}

/// How often a node with a full disk checks for free space.
const PAUSE: Duration = Duration::from_millis(500);

/// Waits until the disk has enough free space. `reason` describes the failure that stopped the node.
///
/// # Errors
/// Fails if the data directory cannot be used, or a server cannot be started.
pub(crate) async fn wait_for_capacity(
    config: &Config,
    password: Option<&Password>,
    reason: &str,
) -> Result<(), NodeError> {
    match serve_while_disk_full(config, password, reason).await {
        // A node that has never run cannot even create its lock file, so it waits without its servers.
        Err(error) if error.may_be_disk_full() => {
            tracing::error!(%error, "the disk is full: the node waits for free space");
            wait_for_free_space(config, None).await;
            Ok(())
        }
        waited => waited,
    }
}

async fn wait_for_free_space(config: &Config, fault_permit: Option<LoopbackPermit>) {
    while is_full(&config.folder) {
        tokio::time::sleep(PAUSE).await;
        if let Some(permit) = fault_permit {
            faults::refresh(permit, &config.folder);
        }
    }
    tracing::info!("the disk has free space again: the node starts");
}

/// Reports the full disk through the RPC and `/ready` until space is available.
async fn serve_while_disk_full(
    config: &Config,
    password: Option<&Password>,
    reason: &str,
) -> Result<(), NodeError> {
    let home = Home::open(&config.folder)?;
    let genesis = home.genesis();
    // The PID file is needed to find and stop this process. A node that was already running has left its file
    // in place.
    if !home.has_own_pid()
        && let Err(error) = home.write_pid()
    {
        tracing::warn!(%error, "the process id cannot be written");
    }
    let key: SecretKey =
        KeyPaths::of(config).open_identity_key(genesis.testnet, &random_bytes()?, password)?;
    let concern = diagnosis::of_full_disk(&config.name, reason);
    tracing::error!("{}; {}", concern.sentence, concern.hint);
    let status_text = watch::channel(concern.sentence.clone()).1;
    let readiness: Readiness = {
        let status_text = status_text.clone();
        Arc::new(move || ReadyView::not_yet(status_text.borrow().clone()))
    };
    let shares = config.connection_limits();
    let web = WebServer::of_node(config, genesis.testnet, shares, home.create_instance_id(), readiness)?;
    let opening = StartupContext { config, home: &home, genesis, key: &key, web: &web, shares };
    let peer = PeerName::from_bytes(key.public().0);
    let waiting = WaitingNode::new(config, genesis, peer, None, status_text)
        .with_concern(concern)
        .with_head(last_stored_block(&config.folder));
    let rpc = RpcServer::start_not_ready(opening.rpc(), Box::new(waiting)).await?;
    wait_for_free_space(config, config.loopback_permit(genesis)).await;
    rpc.stop().await;
    web.stop().await;
    Ok(())
}
