//! Repairs the block log, in the same two ways under every ordering.
//!
//! - [`cut`]: a damaged tail is set aside and cut, and the node syncs as usual.
//! - [`segment`]: a sealed segment is fetched again from [`peers`], while the node runs.
//!
//! If the start itself needs what is lost, it waits for it here. The RPC then answers `not_ready`, and `/ready` 503, with a
//! sentence that says what it waits for.

mod backend;
pub(in crate::driver) mod cut;
mod peers;
pub(in crate::driver) mod segment;

use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;
use tokio::sync::watch;

pub(in crate::driver) use self::backend::RepairBackend;
pub(in crate::driver) use self::peers::Peers;
use super::jobs::{FETCH_OR_IMPORT, Failed};
use crate::driver::peers::PeerTable;
use crate::driver::start::{NodeError, Opening};
use crate::driver::stop::Stop;
use crate::network::{self, Network, NetworkConfig, NetworkEvent, NetworkEvents, Verdict};
use crate::rpc::RpcServer;
use crate::web::ReadyView;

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
    let (mut registry, table) = (Registry::default(), PeerTable::default());
    let (network, events) = network::start(settings, &mut registry).await?;
    tokio::spawn(read(events, network.clone(), table.clone()));
    let backend = RepairBackend::new(config, genesis, network.name(), Some(network.clone()), said.clone());
    let rpc = RpcServer::start(opening.rpc(), Arc::new(backend)).await?;
    web.show(Arc::new(registry), Arc::new(move || ReadyView::not_yet(said.borrow().clone())));
    loop {
        let (attempt, peers) = (Arc::clone(&attempt), Peers::new(&network, &table, &Stop::new()));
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
