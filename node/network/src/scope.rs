//! Classifies IP addresses as loopback, private or public, and decides which addresses may be exchanged with
//! which peers.
//!
//! Private addresses are shared only among private peers, loopback addresses only on loopback, and link-local
//! addresses never. A public host name is not followed to a link-local address, even for a configured peer.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

/// The part of the network from which an address is reachable, ordered from narrowest to widest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, serde::Serialize, serde::Deserialize)]
pub enum Scope {
    /// Reachable only from the same machine.
    Loopback,
    /// Reachable only within a private network.
    Private,
    /// Reachable from the internet.
    Public,
}

impl Scope {
    /// Returns the scope of an IP address, or `None` for link-local, multicast and reserved addresses, which
    /// are not used for peers.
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

    /// Returns the scope of a connected peer's address. An unclassified address counts as public, the least
    /// trusted scope.
    pub(super) fn of_peer(ip: IpAddr) -> Self {
        Self::of(ip).unwrap_or(Self::Public)
    }

    /// Returns true if `address` may be accepted from, or sent to, a peer in this network scope. The address
    /// must be at least as widely reachable as the peer, so a public peer exchanges only public addresses.
    pub fn may_share(self, address: SocketAddr) -> bool {
        address.port() != 0 && Self::of(address.ip()).is_some_and(|scope| scope >= self)
    }
}

/// Returns this machine's addresses at which a listener is reachable, with physical interfaces before
/// bridges. Skips interfaces that are down, and container bridges.
pub fn interface_addresses(listen: SocketAddr) -> Vec<SocketAddr> {
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    let interfaces = interfaces.iter().map(|interface| Interface {
        name: &interface.name,
        ip: interface.ip(),
        is_up: interface.is_oper_up(),
    });
    listen_addresses_on(interfaces.collect(), listen)
}

/// One address of a network interface.
#[derive(Clone, Copy)]
struct Interface<'a> {
    name: &'a str,
    ip: IpAddr,
    is_up: bool,
}

impl Interface<'_> {
    fn is_for_containers(&self) -> bool {
        ["docker", "br-", "virbr", "podman"].iter().any(|prefix| self.name.starts_with(prefix))
    }

    fn is_bridge(&self) -> bool {
        let prefixes = ["br", "lxcbr", "lxdbr", "incusbr", "cni", "vmbr", "vmnet", "vboxnet"];
        prefixes.iter().any(|prefix| self.name.starts_with(prefix))
            || Path::new("/sys/class/net").join(self.name).join("bridge").exists()
    }
}

fn listen_addresses_on(mut interfaces: Vec<Interface<'_>>, listen: SocketAddr) -> Vec<SocketAddr> {
    if !listen.ip().is_unspecified() {
        interfaces.retain(|interface| interface.ip == listen.ip());
        let is_down = !interfaces.is_empty() && interfaces.iter().all(|interface| !interface.is_up);
        return if is_down { Vec::new() } else { vec![listen] };
    }
    interfaces.retain(|interface| {
        interface.is_up && interface.ip.is_ipv4() == listen.is_ipv4() && !interface.is_for_containers()
    });
    interfaces.sort_by_cached_key(Interface::is_bridge);
    interfaces.iter().map(|interface| SocketAddr::new(interface.ip, listen.port())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interfaces_that_are_down_are_left_out_and_bridges_come_last() {
        let socket = |last: u8| SocketAddr::from(([10, 0, 0, last], 7));
        let interfaces = [("lxdbr0", 1, true), ("eno1", 2, false), ("docker0", 3, true), ("wlan0", 4, true)]
            .map(|(name, last, is_up)| Interface { name, ip: socket(last).ip(), is_up });
        let addresses = |listen: &str| listen_addresses_on(interfaces.to_vec(), listen.parse().unwrap());
        assert_eq!(addresses("0.0.0.0:7"), [socket(4), socket(1)]);
        assert_eq!(addresses("10.0.0.3:7"), [socket(3)]);
        assert_eq!(addresses("10.0.0.2:7"), []);
        assert_eq!(addresses("[::]:7"), []);
    }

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
