//! The rules for addresses: how far one reaches, and between which peers it may travel.

use std::net::{IpAddr, SocketAddr};

/// From where an address can be reached, the narrowest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Scope {
    /// From one machine.
    Loopback,
    /// From one private network.
    Private,
    /// From the internet.
    Public,
}

impl Scope {
    /// The scope of an address. `None` for those where no peer is looked for: link-local, multicast and reserved ones.
    pub fn of(ip: IpAddr) -> Option<Self> {
        match ip.to_canonical() {
            ip if ip.is_loopback() => Some(Self::Loopback),
            IpAddr::V4(ip) => match ip.octets() {
                [0 | 224.., ..] | [169, 254, ..] | [192, 0, 0, _] => None,
                // Carrier-grade NAT and the range for benchmarks. VPNs use both.
                [100, 64..=127, ..] | [198, 18..=19, ..] => Some(Self::Private),
                _ => Some(if ip.is_private() { Self::Private } else { Self::Public }),
            },
            IpAddr::V6(ip) => match ip.segments() {
                [0xfc00..=0xfdff, ..] => Some(Self::Private),
                // Teredo and 6to4 can wrap any IPv4 address. So can NAT64, which is outside the global range.
                [0x2001, 0, ..] | [0x2002, ..] => None,
                [0x2000..=0x3fff, ..] => Some(Self::Public),
                _ => None,
            },
        }
    }

    /// The scope of a connected peer. One at an unusual address has no more rights than a public one.
    pub(super) fn of_peer(ip: IpAddr) -> Self {
        Self::of(ip).unwrap_or(Self::Public)
    }

    /// Whether an address may be taken from a peer of this scope, or be told to it.
    pub fn may_share(self, address: SocketAddr) -> bool {
        address.port() != 0 && Self::of(address.ip()).is_some_and(|scope| scope >= self)
    }
}

/// The addresses of this machine at which a listener can be reached. Bridges for containers are left out.
pub fn interface_addresses(listen: SocketAddr) -> Vec<SocketAddr> {
    if !listen.ip().is_unspecified() {
        return vec![listen];
    }
    let is_bridge =
        |name: &str| ["docker", "br-", "virbr", "podman"].iter().any(|kind| name.starts_with(kind));
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let ips = interfaces.iter().filter(|one| !is_bridge(&one.name)).map(if_addrs::Interface::ip);
    ips.filter(|ip| ip.is_ipv4() == listen.is_ipv4()).map(|ip| SocketAddr::new(ip, listen.port())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn p2p_11_an_address_travels_only_within_its_scope() {
        for (addresses, expected) in [
            ("203.0.113.5:1 172.32.0.1:1 100.128.0.1:1 [2001:db8::1]:1", [true, true, true]),
            (
                "10.0.0.5:1 172.31.0.1:1 192.168.1.1:1 100.64.0.1:1 [fd00::1]:1 [::ffff:10.0.0.5]:1",
                [true, true, false],
            ),
            ("127.0.0.1:1 127.9.9.9:1 [::1]:1 [::ffff:127.0.0.1]:1", [true, false, false]),
            ("169.254.1.1:1 [fe80::1]:1 [::ffff:169.254.1.1]:1 0.0.0.0:1 0.1.2.3:1 [::]:1", [false; 3]),
            ("224.0.0.1:1 255.255.255.255:1 [ff02::1]:1 203.0.113.5:0", [false; 3]),
            ("[64:ff9b::10.0.0.5]:1 [2002:a00:5::1]:1 [2001::1]:1 [::10.0.0.5]:1", [false; 3]),
        ] {
            for address in addresses.split(' ') {
                let peers = [Scope::Loopback, Scope::Private, Scope::Public];
                assert_eq!(peers.map(|peer| peer.may_share(address.parse().unwrap())), expected, "{address}");
            }
        }
    }
}
