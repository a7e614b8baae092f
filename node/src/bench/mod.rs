//! A committee member that orders opaque bytes without executing them, used to benchmark consensus alone.
//!
//! Consensus works exactly as in a real node: direct streams, verification off the consensus thread, the vote
//! journal, payloads stored before votes, attestations and certificates. Only the ledger is missing. A
//! decided payload is appended to a separate log and synced, and members attest its hash in a hash chain.
//!
//! Under a Byzantine fault model, a request completes when its certificate exists. Under a crash fault model,
//! it completes once its payloads are decided and durable at the responding member. Members do not serve old
//! payloads: a member that falls far behind skips to a certificate, and logs how many slots it missed. This
//! mode is unsuitable for real funds, and starts only on test networks that listen only on loopback.
//!
//! - [`calls`] tracks the clients' requests.
//! - [`log`] is the thread that appends decided payloads.
//! - [`outlet`] performs the protocol's effects.
//! - [`wiring`] starts the threads.

mod calls;
pub mod growth;
mod log;
mod outlet;
mod wiring;

use std::sync::Arc;
use std::thread::JoinHandle;

use prometheus_client::registry::Registry;
use synod_network::Network;
use synod_types::Genesis;

pub use self::log::{OrderedLogError, ordered_log};
use self::wiring::BenchWiring;
use crate::config::Config;
use crate::driver::clock::Clock;
use crate::driver::committee::proofs::epoch_ends::first_committee;
use crate::driver::error::{NodeError, random_bytes};
use crate::driver::start::network_config;
use crate::driver::stop::{Reason, StopHandle};
use crate::home::Home;
use crate::identity;
use crate::rpc::limits::Rate;
use crate::rpc::{RpcConfig, RpcLimits, RpcServer};
use crate::test_network::permit::LoopbackPermit;

/// The maximum total size of the requests in progress, in bytes. A request stays in progress until its
/// payloads are final.
const BODIES: usize = 128 << 20;
/// The RPC rate limit for loopback clients (RPC-1). It is effectively unlimited, because the benchmark
/// measures the response rate.
const RATE: Rate = Rate { per_second: u32::MAX, burst: u32::MAX };

/// Returns the default RPC limits, with the loopback rate and the total request size raised for the
/// benchmark.
fn rpc_limits() -> RpcLimits {
    RpcLimits { bodies_bytes: BODIES, loopback_rate: RATE, ..RpcLimits::default() }
}

/// A running committee member for benchmarks, which orders opaque bytes without executing them.
pub struct BenchMember {
    stop: StopHandle,
    home: Home,
    network: Network,
    rpc: RpcServer,
    threads: Vec<JoinHandle<()>>,
}

impl BenchMember {
    /// Starts the member in the current tokio runtime.
    pub async fn start(config: Config) -> Result<Self, NodeError> {
        config.check()?;
        let home = Home::open(&config.folder)?;
        let genesis = home.genesis();
        check_is_local(&config, genesis)?;

        let clock = Clock::start();
        let stop = StopHandle::new();
        let key = identity::open(&config.folder, genesis.testnet, &random_bytes()?, None)?;
        let validator = identity::open_validator(&config.folder, genesis.testnet, None)?;
        let committee = first_committee(genesis)?.ok_or(NodeError::Ordering(genesis.ordering))?;
        let (network, events) =
            synod_network::start(network_config(&config, genesis, &key)?, &mut Registry::default()).await?;

        let wiring = BenchWiring { config: &config, genesis, network: &network, clock, stop: &stop };
        let (front, threads) = wiring.start(committee, validator.as_ref(), events)?;

        let rpc = RpcConfig { limits: rpc_limits(), ..RpcConfig::new(config.rpc.listen) };
        let rpc = RpcServer::start_for_consensus_benchmark(rpc, Arc::new(front)).await?;
        home.write_pid()?;
        Ok(Self { stop, home, network, rpc, threads })
    }

    /// Returns a function that asks the member to stop.
    pub fn stopper(&self) -> impl Fn() + Send + 'static {
        let stop = self.stop.clone();
        move || stop.request()
    }

    /// Runs until the member fails or is asked to stop, and then shuts it down.
    pub async fn run(self) -> Reason {
        let reason = self.stop.stopped().await;
        // Requests that are waiting for payloads which will never be decided must not delay the shutdown.
        drop(self.rpc);
        self.network.shutdown().await;
        let threads = self.threads;
        // A thread that panicked has printed the reason.
        let _ =
            tokio::task::spawn_blocking(move || threads.into_iter().for_each(|thread| drop(thread.join())))
                .await;
        self.home.remove_pid();
        reason
    }
}

/// Fails unless the member is on a test network and listens only on loopback addresses.
fn check_is_local(config: &Config, genesis: &Genesis) -> Result<(), NodeError> {
    let listeners = config.p2p.listen.iter().copied().chain([config.rpc.listen]);
    if LoopbackPermit::new(genesis, listeners).is_some() {
        return Ok(());
    }
    let problem = "opaque bytes are ordered only on a test network that listens on loopback alone".to_owned();
    Err(NodeError::Folder { path: config.folder.clone(), problem })
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::rpc_limits;
    use crate::rpc::rate::Rates;

    /// The benchmark's RPC server must not rate-limit its client. On a fast machine, three validators can
    /// handle more requests per second than the default limit per IP address allows.
    #[test]
    fn rpc_1_a_benchmark_client_on_loopback_is_never_rate_limited() {
        let limits = rpc_limits();
        let rates = Rates::new(limits.rate, limits.loopback_rate);
        assert!((0..2_000_000).all(|_| rates.try_take_token(IpAddr::V4(Ipv4Addr::LOCALHOST))));
        let elsewhere = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
        assert!(
            !(0..2_000_000).all(|_| rates.try_take_token(elsewhere)),
            "the usual limit holds for other machines"
        );
    }
}
