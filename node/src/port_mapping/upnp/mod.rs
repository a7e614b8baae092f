//! Maps a port with UPnP IGD.
//!
//! `igd_next` sends the standard requests. Its own search is not used, because it takes a router's first
//! connection even if that is idle, and because routers built on libupnp ignore its unicast request.

mod search;
mod xml;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use igd_next::PortMappingProtocol::TCP;
use igd_next::aio::tokio::Tokio;
use igd_next::aio::{Gateway, Provider};
use igd_next::{AddPortError, GetExternalIpError, RequestError};
use tokio::time::timeout;

use self::search::Service;
use self::xml::Elements;
use super::error::{MappingError, require_public};
use super::route::Route;

/// The lease duration that UPnP treats as unlimited.
const PERMANENT: u32 = 0;
/// The label under which the router lists this node's port mapping.
const DESCRIPTION: &str = "synod";
/// The timeout of a query whose result the mapping can do without.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);
/// The arguments of `AddPortMapping`. The first three identify a mapping.
const ARGUMENTS: [&str; 8] = [
    "NewRemoteHost",
    "NewExternalPort",
    "NewProtocol",
    "NewInternalPort",
    "NewInternalClient",
    "NewEnabled",
    "NewPortMappingDescription",
    "NewLeaseDuration",
];

/// A mapping that the router has granted.
#[derive(Clone)]
pub(super) struct Mapping {
    connection: Connection,
    public: SocketAddr,
    /// The end of the lease, or `None` if the mapping is permanent.
    expires: Option<Instant>,
}

/// One of the router's internet connections, with the settings of the mappings requested from it.
#[derive(Clone)]
struct Connection {
    gateway: Gateway<Tokio>,
    local: SocketAddr,
    lease_seconds: u32,
}

/// The result of requesting a particular public port.
enum Claim {
    /// The port is mapped to this node, with this lease duration.
    Granted(u32),
    /// The port is mapped to another machine.
    Taken,
    /// The port is mapped, and the router does not say to whom.
    UnknownOwner,
}

impl Mapping {
    /// Maps `local` on the first of the router's connections that works. The public port is `wanted`, unless that
    /// port is taken.
    pub(super) async fn acquire(
        route: Route,
        local: SocketAddr,
        wanted: u16,
        lease_seconds: u32,
    ) -> Result<Self, MappingError> {
        let services = search::find_services(route).await?;
        let has_choice = services.len() > 1;
        let mut connections = Vec::new();
        for service in services {
            let connection = Connection { gateway: gateway_of(service, route.gateway), local, lease_seconds };
            let is_idle = has_choice && connection.is_down().await;
            connections.push((is_idle, connection));
        }
        // An idle connection may still report its last address, and accept mappings that lead nowhere.
        if connections.iter().any(|(is_idle, _)| !is_idle) {
            connections.retain(|(is_idle, _)| !is_idle);
        }
        let mut failure = MappingError::NoPublicAddress(None);
        for (_, connection) in connections {
            match connection.map(wanted, None).await {
                Ok(mapping) => return Ok(mapping),
                Err(MappingError::NoPublicAddress(None)) => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Renews the mapping, and moves it to the public port `wanted` if that port has become free.
    pub(super) async fn renew(&self, wanted: u16) -> Result<Self, MappingError> {
        let renewed = self.connection.map(wanted, Some(self)).await?;
        if renewed.public.port() == wanted && self.public.port() != wanted {
            self.remove().await;
        }
        Ok(renewed)
    }

    /// Removes the mapping. Returns true if the router has confirmed that.
    pub(super) async fn remove(&self) -> bool {
        self.connection.gateway.remove_port(TCP, self.public.port()).await.is_ok()
    }

    pub(super) fn public(&self) -> SocketAddr {
        self.public
    }
}

impl Connection {
    /// Maps the port `wanted`, or else the port of the mapping `held`, or else any port.
    async fn map(&self, wanted: u16, held: Option<&Mapping>) -> Result<Mapping, MappingError> {
        let ip = self.public_ip().await?;
        let mapping =
            |port, expires| Mapping { connection: self.clone(), public: SocketAddr::new(ip, port), expires };
        let held_port = held.map(|held| held.public.port());
        for port in [wanted].into_iter().chain(held_port.filter(|port| *port != wanted)) {
            match (self.claim(port).await?, held) {
                (Claim::Granted(seconds), _) => return Ok(mapping(port, expiry(seconds))),
                // The conflict is most likely with this node's own lease, while that lasts.
                (Claim::UnknownOwner, Some(held)) if held_port == Some(port) && !has_long_expired(held) => {
                    return Ok(mapping(port, held.expires));
                }
                (Claim::Taken | Claim::UnknownOwner, _) => {}
            }
        }
        let add_any = |seconds| self.gateway.add_any_port(TCP, self.local, seconds, DESCRIPTION);
        match add_any(self.lease_seconds).await {
            Err(igd_next::AddAnyPortError::OnlyPermanentLeasesSupported) => {
                Ok(mapping(add_any(PERMANENT).await?, None))
            }
            port => Ok(mapping(port?, expiry(self.lease_seconds))),
        }
    }

    async fn public_ip(&self) -> Result<IpAddr, MappingError> {
        match self.gateway.get_external_ip().await {
            // miniupnpd sends an empty address instead of a private one.
            Err(GetExternalIpError::RequestError(RequestError::InvalidResponse(body)))
                if body.contains("NewExternalIPAddress") =>
            {
                Err(MappingError::NoPublicAddress(None))
            }
            outer => require_public(outer?),
        }
    }

    async fn claim(&self, port: u16) -> Result<Claim, MappingError> {
        if let Some(seconds) = self.add(port).await? {
            return Ok(Claim::Granted(seconds));
        }
        match self.owner_of(port).await {
            None => Ok(Claim::UnknownOwner),
            Some(owner) if owner != self.local => Ok(Claim::Taken),
            // Some routers report a conflict even with the client's own mapping. Such a lease can be extended only
            // by replacing it. If the removal fails, the old lease still applies.
            Some(_) => {
                let _ = self.gateway.remove_port(TCP, port).await;
                Ok(Claim::Granted(self.add(port).await?.unwrap_or(self.lease_seconds)))
            }
        }
    }

    /// Adds a mapping, and returns its lease duration. Returns `None` if the router reports a conflict (error 718).
    async fn add(&self, port: u16) -> Result<Option<u32>, MappingError> {
        let mut seconds = self.lease_seconds;
        loop {
            match self.gateway.add_port(TCP, port, self.local, seconds, DESCRIPTION).await {
                Ok(()) => return Ok(Some(seconds)),
                Err(AddPortError::PortInUse) => return Ok(None),
                Err(AddPortError::OnlyPermanentLeasesSupported) if seconds != PERMANENT => {
                    seconds = PERMANENT;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Returns the local address to which the router forwards a public port.
    async fn owner_of(&self, port: u16) -> Option<SocketAddr> {
        let arguments = format!(
            "<NewRemoteHost></NewRemoteHost><NewExternalPort>{port}</NewExternalPort><NewProtocol>TCP</NewProtocol>"
        );
        let entry = self.query("GetSpecificPortMappingEntry", &arguments).await?;
        let ip = entry.text("NewInternalClient")?.parse().ok()?;
        Some(SocketAddr::new(ip, entry.text("NewInternalPort")?.parse().ok()?))
    }

    /// Returns true if the router reports that this connection is not up.
    async fn is_down(&self) -> bool {
        let Some(status) = self.query("GetStatusInfo", "").await else { return false };
        status.text("NewConnectionStatus").is_some_and(|status| !["Connected", "Up"].contains(&status))
    }

    /// Sends a request that `igd_next` does not offer.
    async fn query(&self, action: &str, arguments: &str) -> Option<Elements> {
        let service = &self.gateway.service_type;
        let body = format!(
            "<?xml version=\"1.0\"?>\n\
             <s:Envelope xmlns:s=\"http://schemas.xmlsoap.org/soap/envelope/\" \
             s:encodingStyle=\"http://schemas.xmlsoap.org/soap/encoding/\">\
             <s:Body><u:{action} xmlns:u=\"{service}\">{arguments}</u:{action}></s:Body></s:Envelope>"
        );
        let header = format!("\"{service}#{action}\"");
        let sending = Tokio::send_async(&self.gateway.control_url, &header, &body);
        Some(Elements::parse(timeout(QUERY_TIMEOUT, sending).await.ok()?.ok()?.as_bytes()))
    }
}

fn gateway_of(Service { service_type, control_url }: Service, address: Ipv4Addr) -> Gateway<Tokio> {
    let action = |name: &str, arguments: &[&str]| {
        (name.to_owned(), arguments.iter().map(ToString::to_string).collect())
    };
    Gateway {
        addr: (address, control_url.port().unwrap_or(80)).into(),
        root_url: String::new(),
        control_url: control_url.into(),
        control_schema_url: String::new(),
        control_schema: [action("AddPortMapping", &ARGUMENTS), action("DeletePortMapping", &ARGUMENTS[..3])]
            .into(),
        service_type,
        provider: Tokio,
    }
}

fn expiry(lease_seconds: u32) -> Option<Instant> {
    (lease_seconds != PERMANENT).then(|| Instant::now() + Duration::from_secs(lease_seconds.into()))
}

/// Returns true if the lease has ended so long ago that even a lax router must have removed it.
fn has_long_expired(mapping: &Mapping) -> bool {
    let grace = Duration::from_secs(mapping.connection.lease_seconds.into());
    mapping.expires.is_some_and(|expires| Instant::now() > expires + grace)
}
