//! Finds the IPv4 default gateway, without sending anything.

use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::process::Command;

/// The default route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) gateway: Ipv4Addr,
    /// This machine's address in the gateway's network.
    pub(super) local: Ipv4Addr,
}

impl Route {
    pub(super) fn find() -> Option<Self> {
        let gateway = default_gateway()?;
        // Connecting a UDP socket only selects its source address.
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
        socket.connect((gateway, crab_nat::GATEWAY_PORT)).ok()?;
        let IpAddr::V4(local) = socket.local_addr().ok()?.ip() else { return None };
        Some(Self { gateway, local })
    }
}

fn default_gateway() -> Option<Ipv4Addr> {
    if cfg!(target_os = "linux") {
        return parse_linux_table(&std::fs::read_to_string("/proc/net/route").ok()?);
    }
    let output = Command::new("/sbin/route").args(["-n", "get", "default"]).output().ok()?;
    parse_bsd_route(&String::from_utf8_lossy(&output.stdout))
}

/// Parses `/proc/net/route`, and returns the gateway of the default route with the lowest metric. A
/// point-to-point route, such as a VPN's, has no gateway.
fn parse_linux_table(table: &str) -> Option<Ipv4Addr> {
    let default_routes = table.lines().filter_map(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let [_interface, "00000000", gateway, _flags, _references, _uses, metric, "00000000", ..] =
            columns[..]
        else {
            return None;
        };
        let gateway = Ipv4Addr::from(u32::from_str_radix(gateway, 16).ok()?.to_ne_bytes());
        Some((metric.parse::<u32>().ok()?, gateway))
    });
    let (_, gateway) = default_routes.min_by_key(|(metric, _)| *metric)?;
    Some(gateway).filter(|gateway| !gateway.is_unspecified())
}

fn parse_bsd_route(output: &str) -> Option<Ipv4Addr> {
    output.lines().find_map(|line| line.trim().strip_prefix("gateway:")?.trim().parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(target_endian = "little")]
    #[test]
    fn the_default_route_with_the_lowest_metric_wins() {
        let table = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n\
                     wlan0 00000000 0102A8C0 0003 0 0 600 00000000 0 0 0\n\
                     tun0 00000000 0100080A 0003 0 0 0 00000080 0 0 0\n\
                     eth0 00000000 0101A8C0 0003 0 0 100 00000000 0 0 0\n";
        assert_eq!(parse_linux_table(table), Some(Ipv4Addr::new(192, 168, 1, 1)));
        assert_eq!(
            parse_linux_table(&format!("{table}wg0 00000000 00000000 0001 0 0 50 00000000 0 0 0")),
            None
        );
    }

    #[test]
    fn the_route_command_of_macos_names_the_gateway() {
        let output = "   route to: default\n    gateway: 192.168.1.1\n  interface: en0\n";
        assert_eq!(parse_bsd_route(output), Some(Ipv4Addr::new(192, 168, 1, 1)));
    }
}
