//! A running node, and how it stops: its parts end in the reverse order of their start.

use std::thread::JoinHandle;
use std::time::Duration;

use super::servers::Servers;
use crate::driver::stop::{Reason, Stop};
use crate::driver::storage::space;
use crate::home::Home;
use crate::network::Network;
use crate::port_mapping::PortMapper;
use crate::web::WebServer;

/// How long a failed node may take to stop: its other parts may wait for the broken one.
const FAILED_PATIENCE: Duration = Duration::from_secs(20);

/// A running node.
pub struct Node {
    pub(in crate::driver) stop: Stop,
    pub(super) home: Home,
    pub(in crate::driver) network: Network,
    pub(super) servers: Servers,
    pub(super) port_mapper: PortMapper,
    pub(super) web: WebServer,
    /// Ends when all of the node's threads have ended, and names those that panicked.
    pub(super) guard: JoinHandle<Vec<String>>,
}

impl Node {
    /// Asks the node to end.
    pub fn stopper(&self) -> impl Fn() + Send + 'static {
        let stop = self.stop.clone();
        move || stop.ask()
    }

    /// Runs until the node is asked to stop or must stop, then takes it down.
    pub async fn run(self) -> Reason {
        let reason = self.stop.stopped().await;
        tracing::info!(?reason, "stopping");
        let ending = self.end();
        let panicked = match &reason {
            Reason::Failed(_) | Reason::Forked(_) => tokio::time::timeout(FAILED_PATIENCE, ending).await.unwrap_or_else(|_| {
                tracing::error!(
                    "some parts did not stop after the failure: the process exits without waiting for them"
                );
                Vec::new()
            }),
            Reason::Asked | Reason::Again => ending.await,
        };
        tracing::info!("stopped");
        match panicked.into_iter().next() {
            // The thread may not have written everything, so this is no clean end.
            Some(panicked) if !matches!(reason, Reason::Failed(_) | Reason::Forked(_)) => {
                Reason::Failed(panicked)
            }
            _ => reason,
        }
    }

    /// Takes everything down, and returns which threads panicked.
    async fn end(self) -> Vec<String> {
        self.servers.stop().await;
        self.web.stop().await;
        let (panicked, ()) = tokio::join!(end_parts(&self.network, self.guard), self.port_mapper.stop());
        // With a full disk, the process goes on and waits. It could not write this file again.
        let goes_on = match self.stop.stopped().await {
            Reason::Again => true,
            Reason::Failed(_) => space::is_full(self.home.folder()),
            Reason::Asked | Reason::Forked(_) => false,
        };
        if !goes_on {
            self.home.remove_pid();
        }
        panicked
    }
}

/// Takes down the parts that a failed start has started. Their threads use the runtime, so they must end before it.
pub(super) async fn abandon(stop: &Stop, network: &Network, guard: JoinHandle<Vec<String>>) {
    stop.ask();
    // The start's own error is the one to report.
    let _ = tokio::time::timeout(FAILED_PATIENCE, end_parts(network, guard)).await;
}

/// Closes the network, waits for the threads, and returns which of them panicked.
async fn end_parts(network: &Network, guard: JoinHandle<Vec<String>>) -> Vec<String> {
    network.shutdown().await;
    let panicked = tokio::task::spawn_blocking(move || guard.join()).await;
    let panicked = panicked.ok().and_then(Result::ok).unwrap_or_default();
    for panicked in &panicked {
        tracing::error!("{panicked}");
    }
    panicked
}
