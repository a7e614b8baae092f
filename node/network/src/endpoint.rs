//! Peer endpoints, which consist of an IP address or a host name, and a port.
//!
//! A host name is resolved again for each dial, because containers and cloud machines keep their names but
//! change their addresses. The peer must authenticate with its key, so a wrong DNS response only costs a
//! failed dial.

use super::error::AddressError;
use libp2p::Multiaddr;
use libp2p::multiaddr::Protocol;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

/// The maximum length of a host name.
const NAME_LIMIT: usize = 253;

/// An address to dial. It is written as `/ip4/192.0.2.7/tcp/30300` or `/dns4/paris.example/tcp/30300`.
/// `192.0.2.7:30300` and `paris.example:30300` are also read.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Endpoint {
    host: Host,
    port: u16,
}

/// An IP address or a host name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum Host {
    Ip(IpAddr),
    Name(String, Family),
}

/// The IP address families that may be used when a host name is resolved.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum Family {
    Any,
    V4,
    V6,
}

impl Endpoint {
    /// Returns the socket address, or `None` if the endpoint has a host name.
    pub fn socket(&self) -> Option<SocketAddr> {
        match self.host {
            Host::Ip(ip) => Some(SocketAddr::new(ip, self.port)),
            Host::Name(..) => None,
        }
    }

    /// Returns the host name, or `None` if the endpoint has an IP address.
    pub fn host_name(&self) -> Option<&str> {
        match &self.host {
            Host::Ip(_) => None,
            Host::Name(name, _) => Some(name),
        }
    }

    /// Returns the TCP port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns true if `ip` is the endpoint's IP address, or is in an address family that its host name
    /// allows.
    pub(super) fn allows_ip(&self, ip: IpAddr) -> bool {
        match &self.host {
            Host::Ip(own) => *own == ip,
            Host::Name(_, Family::Any) => true,
            Host::Name(_, Family::V4) => ip.is_ipv4(),
            Host::Name(_, Family::V6) => ip.is_ipv6(),
        }
    }

    /// Parses an endpoint from a multiaddress. Returns `None` unless the multiaddress consists of exactly a
    /// host and a TCP port.
    pub(super) fn of(address: &Multiaddr) -> Option<Self> {
        let mut parts = address.iter();
        let host = match parts.next()? {
            Protocol::Ip4(ip) => Host::Ip(ip.into()),
            Protocol::Ip6(ip) => Host::Ip(ip.into()),
            Protocol::Dns(name) => Host::Name(normalise_host_name(&name)?, Family::Any),
            Protocol::Dns4(name) => Host::Name(normalise_host_name(&name)?, Family::V4),
            Protocol::Dns6(name) => Host::Name(normalise_host_name(&name)?, Family::V6),
            _ => return None,
        };
        let Some(Protocol::Tcp(port)) = parts.next() else { return None };
        parts.next().is_none().then_some(Self { host, port })
    }

    pub(super) fn multiaddr(&self) -> Multiaddr {
        let host = match &self.host {
            Host::Ip(ip) => Multiaddr::from(*ip),
            Host::Name(name, family) => Multiaddr::empty().with(match family {
                Family::Any => Protocol::Dns(name.into()),
                Family::V4 => Protocol::Dns4(name.into()),
                Family::V6 => Protocol::Dns6(name.into()),
            }),
        };
        host.with(Protocol::Tcp(self.port))
    }
}

/// Validates a host name and converts it to lower case. A name that ends in a number is rejected as a
/// mistyped IP address, which resolvers would read as a different address (`10.1` as `10.0.0.1`).
fn normalise_host_name(text: &str) -> Option<String> {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };
    let name = text.strip_suffix('.').unwrap_or(text);
    let last = name.rsplit('.').next()?;
    let is_number = last.bytes().all(|byte| byte.is_ascii_digit()) || last.starts_with("0x");
    let is_name = name.len() <= NAME_LIMIT && !is_number && name.split('.').all(is_label);
    is_name.then(|| text.to_ascii_lowercase())
}

impl From<SocketAddr> for Endpoint {
    fn from(socket: SocketAddr) -> Self {
        Self { host: Host::Ip(socket.ip()), port: socket.port() }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.multiaddr().fmt(formatter)
    }
}

impl FromStr for Endpoint {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let refused = || AddressError::NotAnEndpoint(text.to_owned());
        let text = text.trim();
        if text.starts_with('/') {
            let address = Multiaddr::from_str(text).map_err(|_| refused())?;
            return Self::of(&address).ok_or_else(refused);
        }
        if let Ok(socket) = text.parse::<SocketAddr>() {
            return Ok(socket.into());
        }
        let (host, port) = text.rsplit_once(':').ok_or_else(refused)?;
        let (host, port) = normalise_host_name(host).zip(port.parse().ok()).ok_or_else(refused)?;
        Ok(Self { host: Host::Name(host, Family::Any), port })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Option<String> {
        text.parse::<Endpoint>().ok().map(|endpoint| endpoint.to_string())
    }

    #[test]
    fn an_endpoint_parses_from_host_port_or_multiaddr_and_prints_as_multiaddr() {
        let same = [
            ("192.0.2.7:30300", "/ip4/192.0.2.7/tcp/30300"),
            ("[2001:db8::7]:30300", "/ip6/2001:db8::7/tcp/30300"),
            ("paris.example:30300", "/dns/paris.example/tcp/30300"),
            ("synod_node-1:30300", "/dns/synod_node-1/tcp/30300"),
            ("/dns4/Paris.Example/tcp/1", "/dns4/paris.example/tcp/1"),
            ("/dns6/paris.example./tcp/1", "/dns6/paris.example./tcp/1"),
        ];
        for (text, written) in same {
            assert_eq!(read(text).as_deref(), Some(written), "{text}");
            assert_eq!(read(written).as_deref(), Some(written));
        }
    }

    #[test]
    fn malformed_endpoints_are_rejected() {
        let long = format!("{}.example:1", "a".repeat(64));
        let bad = [
            "",
            "paris",
            ":30300",
            "paris:",
            "paris:70000",
            "10.1:30300",
            "1.2.3.400:30300",
            "0x7f000001:1",
            "a b:1",
            "a..b:1",
            "user@host:1",
            "http://paris:1",
            "/dns4/paris/udp/1",
            "/dns4/paris/tcp/1/ws",
            "/dnsaddr/paris/tcp/1",
            "/ip4/1.2.3.4",
            long.as_str(),
        ];
        for text in bad {
            assert_eq!(read(text), None, "{text:?}");
        }
    }

    #[test]
    fn a_dns4_or_dns6_name_allows_only_addresses_of_its_ip_family() {
        let takes = |text: &str, ip: &str| text.parse::<Endpoint>().unwrap().allows_ip(ip.parse().unwrap());
        assert!(takes("/dns/a/tcp/1", "::1") && takes("/dns/a/tcp/1", "127.0.0.1"));
        assert!(takes("/dns4/a/tcp/1", "127.0.0.1") && !takes("/dns4/a/tcp/1", "::1"));
        assert!(takes("/dns6/a/tcp/1", "::1") && !takes("/dns6/a/tcp/1", "127.0.0.1"));
    }
}
