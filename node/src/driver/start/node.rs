//! Defines a running node and its shutdown, which stops the components in the reverse order of their startup.

use std::thread::JoinHandle;
use std::time::Duration;

use synod_network::Network;

use super::servers::NodeServers;
use crate::driver::stop::{Reason, StopHandle};
use crate::driver::storage::space;
use crate::home::Home;
use crate::port_mapping::PortMapper;
use crate::web::WebServer;

/// The maximum time to wait for shutdown after a fatal error. Without a limit, shutdown could hang on a
/// thread that is waiting for the failed component.
const FAILED_TIMEOUT: Duration = Duration::from_secs(20);
/// The maximum time to wait for clients' running requests. A slow client must not use up the time that the
/// other components need before the process's shutdown deadline.
const REQUESTS_TIMEOUT: Duration = Duration::from_secs(2);

/// A running node.
pub struct Node {
    pub(in crate::driver) stop: StopHandle,
    pub(super) home: Home,
    pub(in crate::driver) network: Network,
    pub(super) servers: NodeServers,
    pub(super) port_mapper: PortMapper,
    pub(super) web: WebServer,
    /// The supervisor thread, which exits after all other threads and reports those that panicked.
    pub(super) supervisor: JoinHandle<Vec<String>>,
}

impl Node {
    /// Returns a function that asks the node to shut down.
    pub fn stopper(&self) -> impl Fn() + Send + 'static {
        let stop = self.stop.clone();
        move || stop.request()
    }

    /// Runs until the node fails or is asked to stop, and then shuts it down.
    pub async fn run(self) -> Reason {
        let reason = self.stop.stopped().await;
        match &reason {
            Reason::Asked => tracing::info!("stopping"),
            Reason::Again => tracing::info!("stopping for a restart"),
            Reason::Failed(reason) | Reason::Forked(reason) => tracing::info!(reason, "stopping"),
        }
        let ending = self.shut_down();
        let panicked = match &reason {
            Reason::Failed(_) | Reason::Forked(_) => {
                tokio::time::timeout(FAILED_TIMEOUT, ending).await.unwrap_or_else(|_| {
                    tracing::error!(
                        "some components did not stop after the failure: the process exits without \
                     waiting for them"
                    );
                    Vec::new()
                })
            }
            Reason::Asked | Reason::Again => ending.await,
        };
        tracing::info!("stopped");
        match panicked.into_iter().next() {
            // The thread that panicked may not have written all its data, so this is not a clean shutdown.
            Some(panicked) if !matches!(reason, Reason::Failed(_) | Reason::Forked(_)) => {
                Reason::Failed(panicked)
            }
            _ => reason,
        }
    }

    /// Shuts down all components, and returns a message for each thread that panicked.
    async fn shut_down(self) -> Vec<String> {
        let requests = async { tokio::join!(self.servers.stop(), self.web.stop()) };
        if tokio::time::timeout(REQUESTS_TIMEOUT, requests).await.is_err() {
            tracing::info!("the shutdown continues although some requests have not finished");
        }
        let (panicked, ()) =
            tokio::join!(stop_components(&self.network, self.supervisor), self.port_mapper.stop());
        // If the disk is full, the process stays alive and waits for space. Keep the PID file, since it could
        // not be written again.
        let keep_running = match self.stop.stopped().await {
            Reason::Again => true,
            Reason::Failed(_) => space::is_full(self.home.folder()),
            Reason::Asked | Reason::Forked(_) => false,
        };
        if !keep_running {
            self.home.remove_pid();
        }
        panicked
    }
}

/// Shuts down the components of a failed startup. Their threads use the tokio runtime, so they must exit
/// before it does.
pub(super) async fn abandon(stop: &StopHandle, network: &Network, supervisor: JoinHandle<Vec<String>>) {
    stop.abandon_startup();
    // Ignore shutdown problems, because the startup error is the one to report.
    let _ = tokio::time::timeout(FAILED_TIMEOUT, stop_components(network, supervisor)).await;
}

/// Shuts down the network, waits for the node's threads, and returns a message for each thread that panicked.
async fn stop_components(network: &Network, supervisor: JoinHandle<Vec<String>>) -> Vec<String> {
    network.shutdown().await;
    let panicked = tokio::task::spawn_blocking(move || supervisor.join()).await;
    let panicked = panicked.ok().and_then(Result::ok).unwrap_or_default();
    for panicked in &panicked {
        tracing::error!("{panicked}");
    }
    panicked
}
