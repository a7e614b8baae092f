//! Finds the WAN connection services of the default gateway, with SSDP and the gateway's device description.
//!
//! Any device on the network can respond to a search. A response therefore counts only if it comes from the
//! gateway's address, and only URLs at that address are followed.
//!
//! If the gateway does not respond to a direct search, the search is repeated by multicast.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use http_body_util::{BodyExt, Empty, Limited};
use hyper::body::Bytes;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout, timeout_at};
use url::{Host, Url};

use super::xml::Elements;
use crate::port_mapping::error::MappingError;
use crate::port_mapping::route::Route;

const SSDP_PORT: u16 = 1900;
const SSDP_GROUP: Ipv4Addr = Ipv4Addr::new(239, 255, 255, 250);
const SEARCH_TARGETS: [&str; 3] = [
    "urn:schemas-upnp-org:device:InternetGatewayDevice:1",
    "urn:schemas-upnp-org:service:WANIPConnection:1",
    "urn:schemas-upnp-org:service:WANPPPConnection:1",
];
const SERVICE_PREFIXES: [&str; 2] =
    ["urn:schemas-upnp-org:service:WANIPConnection:", "urn:schemas-upnp-org:service:WANPPPConnection:"];
/// How long each of the two rounds of the search waits. A device may delay its response by one second.
const ROUND_TIMEOUT: Duration = Duration::from_secs(2);
const DESCRIPTION_TIMEOUT: Duration = Duration::from_secs(4);
/// The maximum size of a device description, in bytes.
const DESCRIPTION_LIMIT: usize = 1024 * 1024;
/// The maximum number of device descriptions that are fetched, and of services taken from one of them.
const CANDIDATES: usize = 8;

/// A WAN connection service.
pub(super) struct Service {
    pub(super) service_type: String,
    pub(super) control_url: Url,
}

/// Returns the gateway's WAN connection services, of which there is at least one.
pub(super) async fn find_services(route: Route) -> Result<Vec<Service>, MappingError> {
    let socket = UdpSocket::bind((route.local, 0)).await?;
    let gateway = SocketAddr::from((route.gateway, SSDP_PORT));
    let group = SocketAddr::from((SSDP_GROUP, SSDP_PORT));
    let mut locations = Vec::new();
    // Some routers listen only for multicast, but the other devices are not disturbed unless that is necessary.
    for destination in [gateway, group] {
        // UPnP 1.1 names the recipient in HOST, whereas libupnp insists on the multicast group.
        send_search(&socket, gateway, gateway).await;
        send_search(&socket, destination, group).await;
        let deadline = Instant::now() + ROUND_TIMEOUT;
        while locations.len() < CANDIDATES
            && let Ok(location) = timeout_at(deadline, receive_location(&socket, route.gateway)).await
        {
            let location = location?;
            if locations.contains(&location) {
                continue;
            }
            // A router may describe several devices, such as a media server, at different locations.
            if let Ok(Some(description)) = timeout(DESCRIPTION_TIMEOUT, fetch(&location)).await {
                let services = services_in(&Elements::parse(&description), &location, route.gateway);
                if !services.is_empty() {
                    return Ok(services);
                }
            }
            locations.push(location);
        }
    }
    let reason =
        if locations.is_empty() { "no response" } else { "the gateway describes no internet connection" };
    Err(MappingError::Other(reason.to_owned()))
}

async fn send_search(socket: &UdpSocket, destination: SocketAddr, host: SocketAddr) {
    for target in SEARCH_TARGETS {
        let request = format!(
            "M-SEARCH * HTTP/1.1\r\nHOST: {host}\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\nST: {target}\r\n\r\n"
        );
        if let Err(error) = socket.send_to(request.as_bytes(), destination).await {
            tracing::debug!(%destination, %error, "a UPnP search was not sent");
        }
    }
}

/// Waits for a search response from the gateway, and returns the URL of its device description.
async fn receive_location(socket: &UdpSocket, gateway: Ipv4Addr) -> std::io::Result<Url> {
    let mut buffer = vec![0; 2048];
    loop {
        let (length, sender) = socket.recv_from(&mut buffer).await?;
        let response = String::from_utf8_lossy(&buffer[..length]);
        let mut headers = response.lines().filter_map(|line| line.split_once(':'));
        if sender.ip() == gateway
            && let Some((_, location)) =
                headers.find(|(name, _)| name.trim().eq_ignore_ascii_case("location"))
            && let Ok(location) = Url::parse(location.trim())
            && is_gateway_url(&location, gateway)
        {
            return Ok(location);
        }
    }
}

async fn fetch(url: &Url) -> Option<Bytes> {
    let client: Client<_, Empty<Bytes>> = Client::builder(TokioExecutor::new()).build_http();
    let response = client.get(url.as_str().parse().ok()?).await.ok()?;
    Some(Limited::new(response.into_body(), DESCRIPTION_LIMIT).collect().await.ok()?.to_bytes())
}

fn services_in(description: &Elements, location: &Url, gateway: Ipv4Addr) -> Vec<Service> {
    let base = description.text("URLBase").and_then(|base| location.join(base).ok());
    let base = base.as_ref().unwrap_or(location);
    let services = description.services().filter_map(|(service_type, control_url)| {
        let version = SERVICE_PREFIXES.iter().find_map(|prefix| service_type.strip_prefix(prefix))?;
        version.parse::<u8>().ok()?;
        let control_url = base.join(control_url).ok().filter(|url| is_gateway_url(url, gateway))?;
        Some(Service { service_type: service_type.to_owned(), control_url })
    });
    services.take(CANDIDATES).collect()
}

fn is_gateway_url(url: &Url, gateway: Ipv4Addr) -> bool {
    url.scheme() == "http" && url.host() == Some(Host::Ipv4(gateway))
}
