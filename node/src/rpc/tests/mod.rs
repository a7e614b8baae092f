//! Tests of the RPC server. Each test starts a real server on its own port and connects to it over sockets.

mod abuse;
mod bursts;
mod client;
mod ethereum;
mod fuzz;
mod methods;
mod mock;
mod shares;
mod slots;
mod submissions;
mod subscriptions;
mod tokens;

use std::net::SocketAddr;
use std::sync::Arc;

use super::limits::{RpcConfig, RpcLimits};
use super::server::RpcServer;
use mock::Mock;
use synod_test_features::wait::DEADLINE;

/// A server over a mock backend. Its timeouts for slow clients never expire in a test, unless `change` shortens them.
async fn serve_with(mock: Mock, change: impl FnOnce(&mut RpcConfig)) -> (RpcServer, Arc<Mock>, SocketAddr) {
    let mut config = RpcConfig::new("127.0.0.1:0".parse().unwrap());
    config.limits.batch_time = 2 * DEADLINE;
    config.limits.head_timeout = 2 * DEADLINE;
    config.limits.body_timeout = 2 * DEADLINE;
    config.limits.stall_timeout = 2 * DEADLINE;
    change(&mut config);
    let mock = Arc::new(mock);
    let server = RpcServer::start(config, mock.clone()).await.unwrap();
    let address = server.address();
    (server, mock, address)
}

async fn serve() -> (RpcServer, Arc<Mock>, SocketAddr) {
    serve_with(Mock::new(), |_| {}).await
}

async fn serve_limited(change: impl FnOnce(&mut RpcLimits)) -> (RpcServer, Arc<Mock>, SocketAddr) {
    serve_with(Mock::new(), |config| change(&mut config.limits)).await
}
