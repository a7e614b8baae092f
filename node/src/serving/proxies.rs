//! Identifies the callers behind trusted reverse proxies.
//!
//! Each proxy appends the address of its own client to `X-Forwarded-For`. The caller can forge everything
//! before that, so the header is read from the end, and only as far as trusted proxies wrote it.
//!
//! If a request has no such header, or the header names a loopback address, the proxy counts as the caller.
//! With tokens, the caller is always the token's holder. A trusted proxy may have `rpc.max_connections` new
//! connections read at once, instead of one caller's share.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use hyper::HeaderMap;

/// The addresses of the reverse proxies that may name their callers. By default, no proxy is trusted.
#[derive(Debug, Clone, Default)]
pub struct TrustedProxies(Arc<[Subnet]>);

/// The error for an entry that is neither an IP address nor a subnet.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} must be an IP address or a subnet, such as 10.0.0.5 or 10.0.0.0/24; write IPv4 without ::ffff:"
)]
pub struct InvalidProxy(String);

#[derive(Debug, Clone, Copy)]
struct Subnet {
    address: IpAddr,
    host_bits: u32,
}

impl TrustedProxies {
    /// Parses IP addresses and subnets in CIDR notation.
    ///
    /// # Errors
    /// Fails with the first invalid entry.
    pub fn parse(entries: &[String]) -> Result<Self, InvalidProxy> {
        let parse = |entry: &String| Subnet::parse(entry).ok_or_else(|| InvalidProxy(entry.clone()));
        entries.iter().map(parse).collect::<Result<_, _>>().map(Self)
    }

    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|subnet| subnet.contains(address))
    }

    /// Returns the address of the caller whose request arrived on a connection from `peer`.
    pub(crate) fn resolve_client_ip(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let lines = headers.get_all("x-forwarded-for").iter().rev();
        let mut hops = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
        let mut caller = peer;
        while self.contains(caller) {
            match hops.next().and_then(parse_hop) {
                // Loopback means the proxy's machine here, which must not get the limits of the node's own.
                Some(address) if !address.is_loopback() => caller = address,
                _ => break,
            }
        }
        caller
    }
}

/// Parses one entry of `X-Forwarded-For`. Some load balancers include the port.
fn parse_hop(bytes: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(bytes).ok()?.trim();
    let address = text.parse().or_else(|_| text.parse::<SocketAddr>().map(|socket| socket.ip())).ok()?;
    Some(address.to_canonical())
}

impl Subnet {
    fn parse(text: &str) -> Option<Self> {
        let (address, prefix) = match text.split_once('/') {
            Some((address, prefix)) => (address, Some(prefix.parse().ok()?)),
            None => (text, None),
        };
        let address: IpAddr = address.parse().ok()?;
        let width: u32 = if address.is_ipv4() { 32 } else { 128 };
        let host_bits = width.checked_sub(prefix.unwrap_or(width))?;
        let address = address.to_canonical();
        // The prefix of an IPv4-mapped address counts IPv6's bits. Without this check, `::ffff:10.0.0.0/24` would
        // leave 104 host bits, and match every IPv4 address.
        if address.is_ipv4() && host_bits > Ipv4Addr::BITS {
            return None;
        }
        Some(Self { address, host_bits })
    }

    fn contains(self, address: IpAddr) -> bool {
        let differing_bits = match (self.address, address) {
            (IpAddr::V4(own), IpAddr::V4(other)) => u128::from(own.to_bits() ^ other.to_bits()),
            (IpAddr::V6(own), IpAddr::V6(other)) => own.to_bits() ^ other.to_bits(),
            _ => return false,
        };
        differing_bits.unbounded_shr(self.host_bits) == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mapped_subnet_is_accepted_only_if_it_lies_within_ipv4() {
        let parse = |entry: &str| TrustedProxies::parse(&[entry.to_owned()]);
        for entry in ["::ffff:10.0.0.0/24", "::ffff:a00:0/32", "::ffff:10.0.0.0/95", "::ffff:10.0.0.0/0"] {
            assert!(parse(entry).is_err(), "{entry}");
        }
        let proxies = parse("::ffff:10.0.0.0/120").unwrap();
        assert!(proxies.contains([10, 0, 0, 5].into()));
        assert!(!proxies.contains([10, 0, 1, 5].into()));
    }

    #[test]
    fn only_forwarded_addresses_added_by_trusted_proxies_are_used() {
        let proxies = TrustedProxies::parse(&["10.0.0.0/24".to_owned(), "2001:db8::1".to_owned()]).unwrap();
        let cases: [(&str, &[&str], &str); 9] = [
            ("10.0.1.5", &["192.0.2.1"], "10.0.1.5"),
            ("2001:db8::2", &["192.0.2.1"], "2001:db8::2"),
            ("2001:db8::1", &["192.0.2.1:4711"], "192.0.2.1"),
            ("10.0.0.5", &[], "10.0.0.5"),
            ("10.0.0.5", &["192.0.2.9, 192.0.2.1, 10.0.0.255"], "192.0.2.1"),
            ("10.0.0.5", &["192.0.2.9", "192.0.2.1"], "192.0.2.1"),
            ("10.0.0.5", &["ü, 192.0.2.1"], "192.0.2.1"),
            ("10.0.0.5", &["192.0.2.9, unknown"], "10.0.0.5"),
            ("10.0.0.5", &["::ffff:127.0.0.1"], "10.0.0.5"),
        ];
        for (peer, lines, caller) in cases {
            let mut headers = HeaderMap::new();
            for line in lines {
                headers.append("x-forwarded-for", line.as_bytes().try_into().unwrap());
            }
            assert_eq!(
                proxies.resolve_client_ip(peer.parse().unwrap(), &headers).to_string(),
                caller,
                "{lines:?}"
            );
        }
    }
}
