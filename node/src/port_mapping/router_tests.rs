//! Tests port mapping against mock routers. Each router has a loopback address of its own, because the protocols
//! use fixed ports.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZeroU16;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::http::{HeaderMap, StatusCode, Uri};
use axum::routing::{get, post};
use tokio::net::{TcpListener, UdpSocket};

use super::{Forwarding, NatView, PUBLISHED_PORT_FILE, Route, Target};

const PORT: u16 = 30300;
const OWN: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), PORT);
const NEIGHBOUR: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2)), PORT);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Follows RFC 6886, and picks a new port at each conflict.
    NatPmp,
    Upnp,
    /// Lists an idle connection first, which still reports an address and accepts mappings.
    IdleConnectionFirst,
    /// Responds with error 718 to every request for a mapped port.
    ConflictOnRenewal,
    /// The same, and does not tell who has a port.
    ConflictWithoutOwner,
    /// Ignores a search whose HOST is not the multicast group.
    Libupnp,
    /// The response to a search comes from another device.
    OtherSender,
    /// The description names a control URL on another device.
    OtherControlUrl,
}

#[derive(Default)]
struct Table {
    owners: BTreeMap<u16, SocketAddr>,
    /// The number of leases that were granted or extended.
    grants: u16,
}

#[derive(Clone)]
struct Router {
    kind: Kind,
    address: Ipv4Addr,
    table: Arc<Mutex<Table>>,
}

impl Router {
    async fn start(kind: Kind) -> Self {
        let mut random = [0; 2];
        getrandom::fill(&mut random).unwrap();
        let address = Ipv4Addr::new(127, 100 + kind as u8, random[0], random[1] & 0xfe | 2);
        let router = Self { kind, address, table: Arc::default() };
        let nat_pmp = UdpSocket::bind((address, crab_nat::GATEWAY_PORT)).await.unwrap();
        tokio::spawn(router.clone().serve_nat_pmp(nat_pmp));
        // It listens on a second address too, which stands for another device.
        let listener = TcpListener::bind((address, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let other_listener = TcpListener::bind((router.other_device(), port)).await.unwrap();
        let description = router.description(port);
        let controlled = router.clone();
        let control = async move |uri: Uri, headers: HeaderMap, body: String| {
            let action = headers["soapaction"].to_str().unwrap().trim_matches('"').split_once('#').unwrap().1;
            soap_response(action, controlled.control(uri.path(), action, &body))
        };
        let web = axum::Router::new().route("/root", get(async move || description)).fallback(post(control));
        for listener in [listener, other_listener] {
            tokio::spawn(axum::serve(listener, web.clone()).into_future());
        }
        tokio::spawn(router.clone().serve_ssdp(UdpSocket::bind((address, 1900)).await.unwrap(), port));
        router
    }

    fn other_device(&self) -> Ipv4Addr {
        Ipv4Addr::from_bits(self.address.to_bits() - 1)
    }

    fn target(&self) -> Target {
        let route = Route { gateway: self.address, local: Ipv4Addr::LOCALHOST };
        Target { route, port: NonZeroU16::new(PORT).unwrap() }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap()
    }

    /// Maps or renews, and returns the public port after checking that the router forwards only that port.
    async fn mapped_port(&self, forwarding: &mut Forwarding) -> u16 {
        let view = Box::pin(forwarding.map(self.target())).await.unwrap();
        let NatView::Mapped { address, .. } = view else { panic!("{view:?}") };
        assert_eq!(address.ip(), Ipv4Addr::new(203, 0, 113, 5));
        let table = self.table();
        let own: Vec<_> =
            table.owners.iter().filter(|(_, owner)| **owner == OWN).map(|(port, _)| *port).collect();
        assert_eq!(own, [address.port()], "{:?}", self.kind);
        address.port()
    }

    async fn serve_nat_pmp(self, socket: UdpSocket) {
        let mut request = vec![0; 1100];
        while let Ok((_, client)) = socket.recv_from(&mut request).await {
            let response = match request[..2] {
                [0, 0] if self.kind == Kind::NatPmp => vec![0, 128, 0, 0, 0, 0, 0, 1, 203, 0, 113, 5],
                [0, 2] if self.kind == Kind::NatPmp => {
                    let wanted = u16::from_be_bytes([request[6], request[7]]);
                    let port = self.grant_by_nat_pmp(wanted, request[8..12] == [0; 4]).to_be_bytes();
                    [&[0, 130, 0, 0, 0, 0, 0, 1], &request[4..6], &port, &request[8..12]].concat()
                }
                // The result code 2 means that the protocol is turned off.
                _ => vec![0, 128 + request[1], 0, 2, 0, 0, 0, 1, 0, 0, 0, 0],
            };
            socket.send_to(&response, client).await.unwrap();
        }
    }

    fn grant_by_nat_pmp(&self, wanted: u16, is_removal: bool) -> u16 {
        let mut table = self.table();
        if is_removal {
            table.owners.retain(|_, owner| *owner != OWN);
            return 0;
        }
        table.grants += 1;
        let existing = table.owners.iter().find(|(_, owner)| **owner == OWN).map(|(port, _)| *port);
        let port = existing.unwrap_or(if table.owners.contains_key(&wanted) {
            40_000 + table.grants
        } else {
            wanted
        });
        table.owners.insert(port, OWN);
        port
    }

    async fn serve_ssdp(self, socket: UdpSocket, web_port: u16) {
        let sender = if self.kind == Kind::OtherSender { self.other_device() } else { self.address };
        let sender = UdpSocket::bind((sender, 0)).await.unwrap();
        let response =
            format!("HTTP/1.1 200 OK\r\nLocation: http://{}:{web_port}/root\r\n\r\n", self.address);
        let mut request = vec![0; 2048];
        while let Ok((length, client)) = socket.recv_from(&mut request).await {
            let names_group = String::from_utf8_lossy(&request[..length]).contains("239.255.255.250:1900");
            if self.kind != Kind::NatPmp && (self.kind != Kind::Libupnp || names_group) {
                sender.send_to(response.as_bytes(), client).await.unwrap();
            }
        }
    }

    fn description(&self, web_port: u16) -> String {
        let service = |kind: &str, url: &str| {
            format!(
                "<service><serviceType>urn:schemas-upnp-org:service:WAN{kind}Connection:1</serviceType>\
                 <controlURL>{url}</controlURL></service>"
            )
        };
        let services = match self.kind {
            Kind::IdleConnectionFirst => service("IP", "/idle") + &service("PPP", "up"),
            Kind::OtherControlUrl => service("IP", &format!("http://{}:{web_port}/up", self.other_device())),
            _ => service("IP", "/up"),
        };
        format!("<root><device><serviceList>{services}</serviceList></device></root>")
    }

    /// Handles a SOAP request. Returns the response's values, or an error code.
    fn control(&self, path: &str, action: &str, body: &str) -> Result<String, u16> {
        let element = |name: &str, value: &dyn std::fmt::Display| format!("<New{name}>{value}</New{name}>");
        let port =
            body.split_once("<NewExternalPort>").and_then(|(_, rest)| rest.split('<').next()?.parse().ok());
        let is_idle = path == "/idle";
        let mut table = self.table();
        let owner = port.and_then(|port| table.owners.get(&port).copied());
        let renews = !matches!(self.kind, Kind::ConflictOnRenewal | Kind::ConflictWithoutOwner);
        match action {
            "GetStatusInfo" => {
                Ok(element("ConnectionStatus", &if is_idle { "Disconnected" } else { "Connected" }))
            }
            "GetExternalIPAddress" => {
                Ok(element("ExternalIPAddress", &if is_idle { "192.0.2.1" } else { "203.0.113.5" }))
            }
            "AddPortMapping" if is_idle => Ok(String::new()),
            "AddPortMapping" if owner.is_some_and(|owner| owner != OWN || !renews) => Err(718),
            "AddPortMapping" => {
                table.owners.insert(port.unwrap(), OWN);
                table.grants += 1;
                Ok(String::new())
            }
            "DeletePortMapping" => table.owners.remove(&port.unwrap()).map(|_| String::new()).ok_or(714),
            "GetSpecificPortMappingEntry" if self.kind != Kind::ConflictWithoutOwner => {
                let owner = owner.ok_or(714_u16)?;
                Ok(element("InternalClient", &owner.ip()) + &element("InternalPort", &owner.port()))
            }
            _ => Err(401),
        }
    }
}

fn soap_response(action: &str, result: Result<String, u16>) -> (StatusCode, String) {
    let (status, body) = match result {
        Ok(values) => (StatusCode::OK, format!("<{action}Response>{values}</{action}Response>")),
        Err(code) => {
            let error = format!("<errorCode>{code}</errorCode><errorDescription>refused</errorDescription>");
            (
                StatusCode::INTERNAL_SERVER_ERROR,
                format!("<Fault><detail><UPnPError>{error}</UPnPError></detail></Fault>"),
            )
        }
    };
    (status, format!("<Envelope><Body>{body}</Body></Envelope>"))
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn each_kind_of_router_maps_the_port_and_keeps_it_at_renewals() {
    let kinds = [
        Kind::NatPmp,
        Kind::Upnp,
        Kind::IdleConnectionFirst,
        Kind::ConflictOnRenewal,
        Kind::ConflictWithoutOwner,
        Kind::Libupnp,
    ];
    for kind in kinds {
        let router = Router::start(kind).await;
        let folder = tempfile::tempdir().unwrap();
        let mut forwarding = Forwarding::new(folder.path());
        for _ in 0..3 {
            assert_eq!(router.mapped_port(&mut forwarding).await, PORT, "{kind:?}");
        }
        let grants = if kind == Kind::ConflictWithoutOwner { 1 } else { 3 };
        assert_eq!(router.table().grants, grants, "{kind:?} extends the lease");
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn a_lost_port_is_reported_and_regained_once_it_is_free() {
    for kind in [Kind::NatPmp, Kind::Upnp, Kind::ConflictOnRenewal, Kind::ConflictWithoutOwner] {
        let router = Router::start(kind).await;
        let folder = tempfile::tempdir().unwrap();
        // The published port differs from the local one, so only the file can tell it after a restart.
        router.table().owners.insert(PORT, NEIGHBOUR);
        let published = router.mapped_port(&mut Forwarding::new(folder.path())).await;
        router.table().owners = [(published, NEIGHBOUR)].into();

        let mut restarted = Forwarding::new(folder.path());
        let substitute = router.mapped_port(&mut restarted).await;
        assert_eq!(router.mapped_port(&mut restarted).await, substitute, "{kind:?}");
        assert_eq!(restarted.lost_port().await, Some(published));

        assert_eq!(router.table().owners.remove(&published), Some(NEIGHBOUR));
        assert_eq!(router.mapped_port(&mut restarted).await, published, "{kind:?}");
        assert_eq!(restarted.lost_port().await, None);
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn deleting_the_saved_port_accepts_the_current_one() {
    let router = Router::start(Kind::NatPmp).await;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(PUBLISHED_PORT_FILE);
    std::fs::write(&file, "4000\n").unwrap();
    router.table().owners.insert(4000, NEIGHBOUR);
    let mut forwarding = Forwarding::new(folder.path());
    let substitute = router.mapped_port(&mut forwarding).await;
    std::fs::remove_file(&file).unwrap();
    assert_eq!(router.mapped_port(&mut forwarding).await, substitute);
    assert_eq!(std::fs::read_to_string(&file).unwrap(), format!("{substitute}\n"));
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn a_device_other_than_the_gateway_is_never_used() {
    let is_refused = async |kind| {
        let router = Router::start(kind).await;
        let folder = tempfile::tempdir().unwrap();
        let result = Box::pin(Forwarding::new(folder.path()).map(router.target())).await;
        result.is_err() && router.table().owners.is_empty()
    };
    assert_eq!(tokio::join!(is_refused(Kind::OtherSender), is_refused(Kind::OtherControlUrl)), (true, true));
}
