//! Acquires, renews and releases a port mapping on the gateway, using NAT-PMP (RFC 6886), UPnP IGD or PCP
//! (RFC 6887).
//!
//! PCP is tried last, against the advice of its RFC. A PCP mapping is tied to a nonce, so a node that has
//! crashed cannot reclaim its port until the old lease has expired.

use std::net::SocketAddr;
use std::num::NonZeroU16;
use std::time::Duration;

use crab_nat::{
    InternetProtocol, PortMapping, PortMappingOptions, PortMappingType, TimeoutConfig, natpmp, pcp,
};
use synod_api::types::NatView;

use super::error::{MappingError, require_public};
use super::route::Route;
use super::upnp;

/// The lifetime requested for a port mapping on the router, in seconds. If the node crashes, its mapping
/// expires within this time.
const LEASE_SECONDS: u32 = 600;
/// The time allowed for one attempt to map the port with one protocol (NAT-PMP, UPnP or PCP), including all
/// of its requests.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
const RETRANSMISSION: TimeoutConfig =
    TimeoutConfig { initial_timeout: Duration::from_millis(250), max_retries: 2, max_retry_timeout: None };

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
    /// True once the gateway has shown that it chooses ports itself. Each further attempt to move the mapping would
    /// only change the public port again.
    is_pinned: bool,
}

/// The protocol-specific state needed to renew or remove a port mapping.
enum Handle {
    NatPmp(PortMapping),
    Upnp(Box<upnp::Mapping>),
    Pcp(PortMapping),
}

#[derive(Clone, Copy)]
enum Protocol {
    NatPmp,
    Upnp,
    Pcp,
}

impl Lease {
    /// Requests a port mapping with each protocol in turn. The public port is `wanted`, unless that port is taken.
    pub(super) async fn acquire(target: Target, wanted: NonZeroU16) -> Result<Self, MappingError> {
        let mut reasons = Vec::new();
        for protocol in [Protocol::NatPmp, Protocol::Upnp, Protocol::Pcp] {
            match with_attempt_timeout(Self::request(protocol, target, wanted)).await {
                Err(MappingError::Other(reason)) => reasons.push(format!("{}: {reason}", protocol.name())),
                outcome => return outcome,
            }
        }
        Err(MappingError::Other(reasons.join("; ")))
    }

    async fn request(protocol: Protocol, target: Target, port: NonZeroU16) -> Result<Self, MappingError> {
        match protocol {
            Protocol::NatPmp => by_nat_pmp(target, port).await,
            Protocol::Upnp => {
                let local = SocketAddr::from((target.route.local, target.port.get()));
                let mapping = upnp::Mapping::acquire(target.route, local, port.get(), LEASE_SECONDS).await?;
                Ok(Self::of_upnp(target, mapping))
            }
            Protocol::Pcp => by_pcp(target, port).await,
        }
    }

    fn of_upnp(target: Target, mapping: upnp::Mapping) -> Self {
        Self { target, public: mapping.public(), handle: Handle::Upnp(Box::new(mapping)), is_pinned: false }
    }

    /// Renews the port mapping and refreshes the public address. If the public port is not `wanted`, moves the
    /// mapping to that port as soon as it is free.
    pub(super) async fn renew(&mut self, wanted: NonZeroU16) -> Result<(), MappingError> {
        let attempt = async {
            match &self.handle {
                Handle::Upnp(mapping) => Ok(Self::of_upnp(self.target, mapping.renew(wanted.get()).await?)),
                Handle::NatPmp(mapping) | Handle::Pcp(mapping)
                    if mapping.external_port() != wanted && !self.is_pinned =>
                {
                    self.move_to(wanted, mapping.external_port()).await
                }
                Handle::NatPmp(mapping) => by_nat_pmp(self.target, mapping.external_port()).await,
                Handle::Pcp(mapping) => {
                    let mut mapping = mapping.clone();
                    mapping.renew().await?;
                    accept_pcp(self.target, mapping).await
                }
            }
        };
        let renewed = with_attempt_timeout(attempt).await?;
        *self = Self { is_pinned: renewed.is_pinned || self.is_pinned, ..renewed };
        Ok(())
    }

    /// Requests the public port `wanted` over NAT-PMP or PCP, and otherwise keeps the port `current`.
    ///
    /// Both protocols ignore the requested port while the local port has a mapping, so the mapping is removed
    /// first. Established connections survive that.
    async fn move_to(&self, wanted: NonZeroU16, current: NonZeroU16) -> Result<Self, MappingError> {
        self.remove().await;
        let granted = Self::request(self.protocol(), self.target, wanted).await?;
        if [wanted.get(), current.get()].contains(&granted.public.port()) {
            return Ok(granted);
        }
        // Peers know the current port, so it must not change at every attempt.
        granted.remove().await;
        let restored = Self::request(self.protocol(), self.target, current).await?;
        Ok(Self { is_pinned: restored.public.port() != current.get(), ..restored })
    }

    /// Removes the mapping from the gateway.
    pub(super) async fn release(self) {
        if !self.remove().await {
            tracing::warn!(address = %self.public, "the router did not confirm the removal of the port mapping");
        }
    }

    /// Returns true if the gateway has confirmed the removal.
    async fn remove(&self) -> bool {
        match &self.handle {
            Handle::NatPmp(mapping) | Handle::Pcp(mapping) => mapping.clone().try_drop().await.is_ok(),
            Handle::Upnp(mapping) => mapping.remove().await,
        }
    }

    pub(super) fn public_port(&self) -> u16 {
        self.public.port()
    }

    fn protocol(&self) -> Protocol {
        match self.handle {
            Handle::NatPmp(_) => Protocol::NatPmp,
            Handle::Upnp(_) => Protocol::Upnp,
            Handle::Pcp(_) => Protocol::Pcp,
        }
    }

    pub(super) fn view(&self) -> NatView {
        NatView::Mapped { address: self.public, protocol: self.protocol().name().to_owned() }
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

async fn with_attempt_timeout(
    attempt: impl Future<Output = Result<Lease, MappingError>>,
) -> Result<Lease, MappingError> {
    tokio::time::timeout(ATTEMPT_TIMEOUT, attempt).await?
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
        is_pinned: false,
    })
}

async fn by_pcp(target: Target, public_port: NonZeroU16) -> Result<Lease, MappingError> {
    let Route { gateway, local } = target.route;
    let request = pcp::BaseMapRequest::new(gateway.into(), local.into(), InternetProtocol::Tcp, target.port);
    accept_pcp(target, pcp::port_mapping(request, None, None, options(public_port)).await?).await
}

/// Turns a PCP mapping into a lease, or removes the mapping if its external address is not public. PCP
/// reveals that address only after mapping.
async fn accept_pcp(target: Target, mapping: PortMapping) -> Result<Lease, MappingError> {
    let PortMappingType::Pcp { external_ip, .. } = mapping.mapping_type() else {
        return Err(MappingError::NoPublicAddress(None));
    };
    let public = SocketAddr::new(external_ip.to_canonical(), mapping.external_port().get());
    let lease = Lease { target, public, handle: Handle::Pcp(mapping), is_pinned: false };
    if let Err(error) = require_public(public.ip()) {
        lease.release().await;
        return Err(error);
    }
    Ok(lease)
}
