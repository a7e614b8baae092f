//! Opens the peer port on a home router (`p2p.map_port`).
//!
//! Only the peer port is mapped, and only by the default gateway. If the setting is off, nothing is
//! sent: the node only reads its routing table, so that `invite` and `doctor` can suggest the setting.
//!
//! `route` finds the default gateway, and `lease` manages one mapping over NAT-PMP, UPnP or PCP.
//! `published` remembers the public port that invitations name.
//!
//! Every 30 seconds, the node renews the mapping and reads the public address again. It announces a new
//! address to its peers, and removes the mapping when it stops. After a crash, the mapping expires within ten
//! minutes, unless the router supports only permanent mappings. With the setting off, carrier-grade NAT is
//! recognised only if the machine's own address is in 100.64.0.0/10.

mod error;
mod lease;
mod published;
mod route;
#[cfg(test)]
mod router_tests;
mod upnp;

use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZeroU16;
use std::path::Path;
use std::time::Duration;

use synod_api::types::NatView;
use synod_network::{Network, Scope};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::{MissedTickBehavior, timeout};

use self::error::MappingError;
use self::lease::{Lease, Target};
pub use self::published::PUBLISHED_PORT_FILE;
use self::published::PublishedPort;
use self::route::Route;
use crate::blocking;

/// How often the router's port mapping is renewed. Each renewal also detects a restarted router, a new public
/// address and a new gateway.
const RECHECK_INTERVAL: Duration = Duration::from_secs(30);
/// How long a stopping node waits for the removal of its mapping.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(3);

/// Infers from the routing table whether a node with these listen addresses is behind NAT. No packets are
/// sent.
pub fn detect_nat(listening: &[SocketAddr]) -> Option<NatView> {
    if listening.iter().all(|socket| socket.ip().is_loopback()) {
        return None;
    }
    nat_of(Route::find()?.local)
}

/// The latest NAT and port mapping status. Clones share the same value.
#[derive(Clone, Default)]
pub(crate) struct NatStatus(watch::Sender<Status>);

#[derive(Clone, Default, PartialEq, Eq)]
struct Status {
    view: Option<NatView>,
    lost_port: Option<u16>,
}

impl NatStatus {
    pub(crate) fn new(maps_port: bool) -> Self {
        Self(watch::Sender::new(Status { view: maps_port.then_some(NatView::Pending), lost_port: None }))
    }

    pub(crate) fn view(&self) -> Option<NatView> {
        self.0.borrow().view.clone()
    }

    /// Returns the public address that the router forwards to this node, if a port is mapped.
    pub(crate) fn mapped_address(&self) -> Option<SocketAddr> {
        match self.0.borrow().view {
            Some(NatView::Mapped { address, .. }) => Some(address),
            _ => None,
        }
    }

    /// Returns the public port that earlier invitations name, if the router has granted a different one.
    pub(crate) fn lost_port(&self) -> Option<u16> {
        self.0.borrow().lost_port
    }
}

/// The task that keeps the mapping and the [`NatStatus`] up to date.
pub(crate) struct PortMapper {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl PortMapper {
    pub(crate) fn start(maps_port: bool, folder: &Path, network: Network, status: NatStatus) -> Self {
        let (stop, stopped) = oneshot::channel();
        let mapper = Mapper { maps_port, network, status, forwarding: Forwarding::new(folder) };
        Self { stop, task: crate::tasks::spawn(mapper.run(stopped)) }
    }

    /// Stops the task and removes the port mapping. If the router does not respond, the mapping expires with
    /// its lease.
    pub(crate) async fn stop(mut self) {
        drop(self.stop);
        if timeout(REMOVAL_TIMEOUT, &mut self.task).await.is_err() {
            self.task.abort();
        }
    }
}

struct Mapper {
    maps_port: bool,
    network: Network,
    status: NatStatus,
    forwarding: Forwarding,
}

/// The current mapping, and the public port that it should have.
struct Forwarding {
    lease: Option<Lease>,
    published: PublishedPort,
}

impl Mapper {
    async fn run(mut self, mut stopped: oneshot::Receiver<()>) {
        let mut rechecks = tokio::time::interval(RECHECK_INTERVAL);
        rechecks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                _ = &mut stopped => break,
                _ = rechecks.tick() => {}
            }
            // Do not cancel a request on shutdown, because its mapping could then never be removed.
            let view = if self.maps_port {
                self.recheck().await
            } else {
                let listening = self.network.listening().to_vec();
                blocking::run(move || detect_nat(&listening)).await
            };
            self.publish(view).await;
        }
        if let Some(lease) = self.forwarding.lease
            && blocking::run(Route::find).await == Some(lease.target.route)
        {
            lease.release().await;
        }
    }

    async fn recheck(&mut self) -> Option<NatView> {
        let failed = |reason: &str| Some(NatView::Failed { reason: reason.to_owned() });
        let Some(route) = blocking::run(Route::find).await else {
            return failed("this machine has no IPv4 default gateway");
        };
        // A machine with a public address needs no mapping.
        let unmapped = nat_of(route.local)?;
        let Some(port) = peer_port(self.network.listening(), route.local) else {
            return failed("p2p.listen has no address in the router's network");
        };
        Some(match Box::pin(self.forwarding.map(Target { route, port })).await {
            Ok(mapped) => mapped,
            Err(MappingError::NoPublicAddress(outer)) => NatView::NoPublicAddress { outer },
            Err(MappingError::Other(reason)) if unmapped == NatView::BehindRouter => {
                NatView::Failed { reason }
            }
            Err(MappingError::Other(_)) => unmapped,
        })
    }

    async fn publish(&self, view: Option<NatView>) {
        let lost_port = self.forwarding.lost_port().await;
        let lost_port = if matches!(view, Some(NatView::Mapped { .. })) { lost_port } else { None };
        let status = Status { view: view.clone(), lost_port };
        if self.status.0.send_replace(status.clone()) == status {
            return;
        }
        self.network.set_mapped_address(self.status.mapped_address());
        if let Some(port) = lost_port {
            tracing::warn!(
                "the router has not granted public port {port}, which earlier invitations name; the node keeps \
                 requesting it"
            );
        }
        match view {
            Some(NatView::Mapped { address, protocol }) => {
                tracing::info!(%address, protocol, "the router forwards the peer port");
            }
            Some(NatView::Failed { reason }) => tracing::warn!(reason, "the peer port is not mapped"),
            Some(NatView::NoPublicAddress { outer }) => {
                tracing::warn!(
                    outer = outer.map(tracing::field::display),
                    "the connection has no public IPv4 address, as behind carrier-grade NAT"
                );
            }
            _ => {}
        }
    }
}

impl Forwarding {
    fn new(folder: &Path) -> Self {
        Self { lease: None, published: PublishedPort::in_folder(folder) }
    }

    /// Renews the router's port mapping, or requests a new mapping if renewal fails. If both fail, the old
    /// mapping is remembered, so that the next attempt asks for the same public port.
    async fn map(&mut self, target: Target) -> Result<NatView, MappingError> {
        self.lease.take_if(|lease| lease.target != target);
        let published = self.published.read().await;
        let current = self.lease.as_ref().and_then(|lease| NonZeroU16::new(lease.public_port()));
        let wanted = published.or(current).unwrap_or(target.port);
        let lease = match &mut self.lease {
            Some(lease) => {
                if lease.renew(wanted).await.is_err() {
                    *lease = Lease::acquire(target, wanted).await?;
                }
                lease
            }
            none => none.insert(Lease::acquire(target, wanted).await?),
        };
        if published.is_none() {
            self.published.save(lease.public_port()).await;
        }
        Ok(lease.view())
    }

    /// Returns the published port if the mapping has a different one.
    async fn lost_port(&self) -> Option<u16> {
        let current = self.lease.as_ref()?.public_port();
        Some(self.published.read().await?.get()).filter(|published| *published != current)
    }
}

/// Infers the kind of NAT from this machine's own address. Returns `None` for a public address.
fn nat_of(local: Ipv4Addr) -> Option<NatView> {
    match local.octets() {
        // RFC 6598 reserves this range for carrier-grade NAT.
        [100, 64..=127, ..] => Some(NatView::NoPublicAddress { outer: Some(local.into()) }),
        _ if Scope::of(local.into()) == Some(Scope::Public) => None,
        _ => Some(NatView::BehindRouter),
    }
}

/// Returns the port of the first peer listener that accepts connections to `local`.
fn peer_port(listening: &[SocketAddr], local: Ipv4Addr) -> Option<NonZeroU16> {
    let listener =
        listening.iter().find(|socket| socket.ip() == local || socket.ip() == Ipv4Addr::UNSPECIFIED)?;
    NonZeroU16::new(listener.port())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn only_a_port_that_the_router_can_reach_is_mapped() {
        let listening =
            ["127.0.0.1:1", "[::]:2", "10.8.0.2:3", "0.0.0.0:4"].map(|text| text.parse().unwrap());
        let local = Ipv4Addr::new(192, 168, 1, 7);
        assert_eq!(peer_port(&listening, local), NonZeroU16::new(4));
        assert_eq!(peer_port(&listening[..3], local), None);
    }

    #[test]
    fn the_local_address_distinguishes_a_home_router_from_carrier_grade_nat() {
        assert_eq!(nat_of(Ipv4Addr::new(192, 168, 1, 7)), Some(NatView::BehindRouter));
        assert_matches!(nat_of(Ipv4Addr::new(100, 72, 0, 9)), Some(NatView::NoPublicAddress { .. }));
        assert_eq!(nat_of(Ipv4Addr::new(203, 0, 113, 5)), None);
    }
}
