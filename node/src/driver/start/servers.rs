//! Starts the servers through which clients, external miners and monitors reach a running node.

use std::sync::Arc;

use prometheus_client::registry::Registry;

use super::opening::StartupContext;
use crate::config::Config;
use crate::driver::answers::{HealthFigures, MinersFigures, NodeBackend, NodeFigures};
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::supervisor::Supervisor;
use crate::getwork::GetworkServer;
use crate::rpc::RpcServer;
use crate::rpc::backend::MiningApi;
use crate::serving::descriptors::Shares;
use crate::web::{Probes, Readiness};

/// The RPC and `getwork` servers, which need a running node. The web server is started earlier.
pub(super) struct NodeServers {
    pub(super) rpc: RpcServer,
    pub(super) getwork: Option<GetworkServer>,
}

impl NodeServers {
    /// Starts the servers, and switches the web server from reporting startup progress to reporting the
    /// node's state.
    pub(super) async fn start(
        opening: StartupContext<'_>,
        backend: Arc<NodeBackend>,
        mut registry: Registry,
    ) -> Result<Self, NodeError> {
        let rpc = RpcServer::start(opening.rpc(), backend.clone()).await?;
        let getwork =
            serve_getwork(opening.config, opening.genesis.testnet, opening.shares, backend.clone())?;
        registry.register_collector(Box::new(NodeFigures(Arc::clone(&backend))));
        registry.register_collector(Box::new(HealthFigures(Arc::clone(&backend))));
        if let Some(getwork) = &getwork {
            registry.register_collector(Box::new(MinersFigures(getwork.figures())));
        }
        opening.web.attach_running_node(Arc::new(registry), readiness(Arc::clone(&backend)), probes(backend));
        opening.web.connect_explorer(rpc.explorer_endpoint());
        Ok(Self { rpc, getwork })
    }

    pub(super) fn supervise(&self, supervisor: &mut Supervisor) {
        supervisor.add_task("the RPC server", self.rpc.accept_task_handle());
        if let Some(getwork) = &self.getwork {
            supervisor.add_task("the server for miners", getwork.accept_task_handle());
        }
    }

    pub(in crate::driver) async fn stop(self) {
        self.rpc.stop().await;
        if let Some(getwork) = self.getwork {
            getwork.stop().await;
        }
    }
}

fn readiness(backend: Arc<NodeBackend>) -> Readiness {
    Arc::new(move || backend.ready_view())
}

fn probes(backend: Arc<NodeBackend>) -> Probes {
    Arc::new(move |probe| {
        let backend = Arc::clone(&backend);
        Box::pin(async move { backend.probe(probe).await })
    })
}

fn serve_getwork(
    config: &Config,
    is_testnet: bool,
    shares: Shares,
    backend: Arc<dyn MiningApi>,
) -> Result<Option<GetworkServer>, NodeError> {
    if !config.getwork.enabled {
        return Ok(None);
    }
    let reward_to = config.getwork.reward_to.or(config.mining.reward_to);
    let allows_unsafe_recipient = is_testnet || config.mining.allow_unsafe_recipient;
    let first_extra_nonce = u64::from_be_bytes(random_bytes::<8>()?);
    let config = &config.getwork;
    let connections = shares.getwork;
    let server = GetworkServer::start(
        config,
        reward_to,
        allows_unsafe_recipient,
        first_extra_nonce,
        connections,
        backend,
    )?;
    tracing::info!(address = %server.address(), user = %config.user, "getwork: ready for miners");
    Ok(Some(server))
}
