//! Acquires, renews and releases a port mapping on the gateway, using NAT-PMP (RFC 6886), UPnP IGD or PCP
//! (RFC 6887).
//!
//! PCP is tried last, against the advice of its RFC. A PCP mapping is tied to a nonce, so a node that has
//! crashed cannot reclaim its port until the old lease has expired.

use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU16;
use std::time::Duration;

use crab_nat::{
    InternetProtocol, PortMapping, PortMappingOptions, PortMappingType, TimeoutConfig, natpmp, pcp,
};
use igd_next::aio::Gateway;
use igd_next::aio::tokio::{Tokio, search_gateway};
use igd_next::{AddPortError, GetExternalIpError, PortMappingProtocol, RequestError, SearchOptions};

use super::route::Route;
use crate::network::Scope;
use crate::rpc::types::NatView;

/// The lifetime requested for a port mapping on the router, in seconds. If the node crashes, its mapping
/// expires within this time.
const LEASE_SECONDS: u32 = 600;
/// The lease duration that UPnP treats as unlimited.
const PERMANENT: u32 = 0;
const SSDP_PORT: u16 = 1900;
const SEARCH_TIMEOUT: Duration = Duration::from_secs(4);
/// The time allowed for one attempt to map the port with one protocol (NAT-PMP, UPnP or PCP), including all
/// of its requests.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(8);
const RETRANSMISSION: TimeoutConfig =
    TimeoutConfig { initial_timeout: Duration::from_millis(250), max_retries: 2, max_retry_timeout: None };
/// The label under which the router lists this node's port mapping.
const DESCRIPTION: &str = "synod";
/// The maximum length of a stored port mapping error, in characters. The limit is needed because the error
/// may quote the router's response.
const REASON_LIMIT: usize = 120;

/// The local port to map, and the gateway that maps it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) route: Route,
    pub(super) port: NonZeroU16,
}

/// A mapping that the gateway has granted.
pub(super) struct Lease {
    pub(super) target: Target,
    public: SocketAddr,
    handle: Handle,
}

/// The protocol-specific state needed to renew or remove a port mapping.
enum Handle {
    NatPmp(PortMapping),
    Upnp(Box<Gateway<Tokio>>),
    Pcp(PortMapping),
}

#[derive(Clone, Copy)]
enum Protocol {
    NatPmp,
    Upnp,
    Pcp,
}

pub(super) enum MappingError {
    /// The gateway's external address is not public, or the gateway reports no external address.
    NoPublicAddress(Option<IpAddr>),
    Other(String),
}

impl Lease {
    /// Requests a port mapping with each protocol in turn. The public port equals the local port, unless that
    /// port is taken.
    pub(super) async fn acquire(target: Target) -> Result<Self, MappingError> {
        let mut reasons = Vec::new();
        for protocol in [Protocol::NatPmp, Protocol::Upnp, Protocol::Pcp] {
            let attempt = async {
                match protocol {
                    Protocol::NatPmp => by_nat_pmp(target, target.port).await,
                    Protocol::Upnp => {
                        by_upnp(target, find_upnp(target.route).await?, target.port.get()).await
                    }
                    Protocol::Pcp => by_pcp(target).await,
                }
            };
            match in_time(attempt).await {
                Err(MappingError::Other(reason)) => reasons.push(format!("{}: {reason}", protocol.name())),
                outcome => return outcome,
            }
        }
        Err(MappingError::Other(reasons.join("; ")))
    }

    /// Renews the port mapping and refreshes the public address.
    pub(super) async fn renew(&mut self) -> Result<(), MappingError> {
        let attempt = async {
            match &self.handle {
                Handle::NatPmp(mapping) => by_nat_pmp(self.target, mapping.external_port()).await,
                Handle::Upnp(gateway) => by_upnp(self.target, gateway.clone(), self.public.port()).await,
                Handle::Pcp(mapping) => {
                    let mut mapping = mapping.clone();
                    mapping.renew().await?;
                    accept_pcp(self.target, mapping).await
                }
            }
        };
        *self = in_time(attempt).await?;
        Ok(())
    }

    /// Removes the mapping from the gateway.
    pub(super) async fn release(self) {
        let is_removed = match self.handle {
            Handle::NatPmp(mapping) | Handle::Pcp(mapping) => mapping.try_drop().await.is_ok(),
            Handle::Upnp(gateway) => {
                gateway.remove_port(PortMappingProtocol::TCP, self.public.port()).await.is_ok()
            }
        };
        if !is_removed {
            tracing::warn!(address = %self.public, "the router did not confirm the removal of the port mapping");
        }
    }

    pub(super) fn view(&self) -> NatView {
        let protocol = match self.handle {
            Handle::NatPmp(_) => Protocol::NatPmp,
            Handle::Upnp(_) => Protocol::Upnp,
            Handle::Pcp(_) => Protocol::Pcp,
        };
        NatView::Mapped { address: self.public, protocol: protocol.name().to_owned() }
    }
}

impl Protocol {
    fn name(self) -> &'static str {
        match self {
            Self::NatPmp => "NAT-PMP",
            Self::Upnp => "UPnP",
            Self::Pcp => "PCP",
        }
    }
}

impl<E: std::error::Error> From<E> for MappingError {
    fn from(error: E) -> Self {
        Self::Other(error.to_string().chars().take(REASON_LIMIT).collect())
    }
}

async fn in_time(attempt: impl Future<Output = Result<Lease, MappingError>>) -> Result<Lease, MappingError> {
    tokio::time::timeout(ATTEMPT_TIMEOUT, attempt).await?
}

fn require_public(outer: IpAddr) -> Result<IpAddr, MappingError> {
    if Scope::of(outer) == Some(Scope::Public) {
        return Ok(outer.to_canonical());
    }
    Err(MappingError::NoPublicAddress(Some(outer).filter(|outer| !outer.is_unspecified())))
}

fn options(public_port: NonZeroU16) -> PortMappingOptions {
    PortMappingOptions {
        external_port: Some(public_port),
        lifetime_seconds: Some(LEASE_SECONDS),
        timeout_config: Some(RETRANSMISSION),
    }
}

async fn by_nat_pmp(target: Target, public_port: NonZeroU16) -> Result<Lease, MappingError> {
    let gateway = target.route.gateway.into();
    let ip = match natpmp::external_address(gateway, Some(RETRANSMISSION)).await {
        Err(natpmp::Failure::NetworkFailure) => return Err(MappingError::NoPublicAddress(None)),
        outer => require_public(outer?.into())?,
    };
    let mapping =
        natpmp::port_mapping(gateway, InternetProtocol::Tcp, target.port, options(public_port)).await?;
    Ok(Lease {
        target,
        public: SocketAddr::new(ip, mapping.external_port().get()),
        handle: Handle::NatPmp(mapping),
    })
}

async fn by_pcp(target: Target) -> Result<Lease, MappingError> {
    let Route { gateway, local } = target.route;
    let request = pcp::BaseMapRequest::new(gateway.into(), local.into(), InternetProtocol::Tcp, target.port);
    accept_pcp(target, pcp::port_mapping(request, None, None, options(target.port)).await?).await
}

/// Turns a PCP mapping into a lease, or removes the mapping if its external address is not public. PCP
/// reveals that address only after mapping.
async fn accept_pcp(target: Target, mapping: PortMapping) -> Result<Lease, MappingError> {
    let PortMappingType::Pcp { external_ip, .. } = mapping.mapping_type() else {
        return Err(MappingError::NoPublicAddress(None));
    };
    let public = SocketAddr::new(external_ip.to_canonical(), mapping.external_port().get());
    let lease = Lease { target, public, handle: Handle::Pcp(mapping) };
    if let Err(error) = require_public(public.ip()) {
        lease.release().await;
        return Err(error);
    }
    Ok(lease)
}

/// Finds the gateway's UPnP service by unicast, because any device on the network could respond to the usual
/// multicast search.
async fn find_upnp(route: Route) -> Result<Box<Gateway<Tokio>>, MappingError> {
    let mut search = SearchOptions::default();
    search.bind_addr = (route.local, 0).into();
    search.broadcast_address = (route.gateway, SSDP_PORT).into();
    search.timeout = Some(SEARCH_TIMEOUT);
    let gateway = search_gateway(search).await?;
    if gateway.addr.ip() != route.gateway {
        return Err(MappingError::Other("a device other than the default gateway responded".to_owned()));
    }
    Ok(Box::new(gateway))
}

async fn by_upnp(
    target: Target,
    gateway: Box<Gateway<Tokio>>,
    public_port: u16,
) -> Result<Lease, MappingError> {
    let ip = match gateway.get_external_ip().await {
        // miniupnpd sends an empty address instead of a private one.
        Err(GetExternalIpError::RequestError(RequestError::InvalidResponse(body)))
            if body.contains("NewExternalIPAddress") =>
        {
            return Err(MappingError::NoPublicAddress(None));
        }
        outer => require_public(outer?)?,
    };
    let local = SocketAddr::from((target.route.local, target.port.get()));
    let add = |seconds| gateway.add_port(PortMappingProtocol::TCP, public_port, local, seconds, DESCRIPTION);
    let mut seconds = LEASE_SECONDS;
    let mut added = add(seconds).await;
    if matches!(added, Err(AddPortError::OnlyPermanentLeasesSupported)) {
        seconds = PERMANENT;
        added = add(seconds).await;
    }
    let port = match added {
        Ok(()) => public_port,
        Err(AddPortError::PortInUse) => {
            gateway.add_any_port(PortMappingProtocol::TCP, local, seconds, DESCRIPTION).await?
        }
        Err(error) => return Err(error.into()),
    };
    Ok(Lease { target, public: SocketAddr::new(ip, port), handle: Handle::Upnp(gateway) })
}
