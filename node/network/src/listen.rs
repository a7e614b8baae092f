//! Opens TCP listeners, for peer connections and for the node's other servers.
//!
//! As in most programs, `[::]` also accepts IPv4. If the IPv4 port is already taken, the listener accepts
//! only IPv6. `0.0.0.0` and `[::]` can therefore share a port, whichever is opened first.
//!
//! A listener never takes a port on which another program already accepts this machine's connections. Linux
//! enforces that by itself. On macOS, `SO_REUSEADDR` lets `127.0.0.1` bind beside another program's `0.0.0.0`.
//!
//! If the machine lacks one address family, the node logs a warning and uses the other. A node that cannot
//! listen on any of its addresses does not start.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use socket2::{Domain, Protocol, Socket, Type};

/// The listen backlog: the number of connections that the kernel queues until the node accepts them.
const BACKLOG: i32 = 1024;
/// The timeout of the local connection that checks for another program's listener.
const PROBE_TIMEOUT: Duration = Duration::from_millis(200);

/// Opens a TCP listener. For `[::]`, the listener also accepts IPv4 if that port is free.
///
/// # Errors
/// Fails if the address is in use or does not belong to this machine.
pub fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let everywhere = address.is_ipv6() && address.ip().is_unspecified();
    match socket(address, false) {
        Err(error) if everywhere && error.kind() == ErrorKind::AddrInUse => {
            // The caller gets the error for the address that it asked for.
            let listener = socket(address, true).map_err(|_| error)?;
            tracing::warn!(%address, "another program uses this port for IPv4, so this node accepts only \
                                      IPv6 here");
            Ok(listener)
        }
        listened => listened,
    }
}

/// Opens a TCP listener for only the address's own IP family, as the p2p listener does.
///
/// # Errors
/// Fails if the address is in use or does not belong to this machine.
pub fn bind_single_family(address: SocketAddr) -> io::Result<TcpListener> {
    socket(address, true)
}

/// Returns true if this machine does not support the address's IP family, for example because IPv6 is
/// disabled.
pub fn is_family_missing(address: SocketAddr) -> bool {
    match if_addrs::get_if_addrs() {
        Ok(interfaces) => interfaces.iter().all(|interface| interface.ip().is_ipv4() != address.is_ipv4()),
        Err(_) => Socket::new(Domain::for_address(address), Type::STREAM, None).is_err(),
    }
}

/// Returns the addresses whose IP family this machine supports.
///
/// # Errors
/// Fails with the first address if none of the addresses can be used.
pub fn filter_supported_families(addresses: &[SocketAddr]) -> Result<Vec<SocketAddr>, SocketAddr> {
    let usable: Vec<_> = addresses.iter().copied().filter(|address| !is_family_missing(*address)).collect();
    match addresses.first() {
        Some(first) if usable.is_empty() => Err(*first),
        _ => Ok(usable),
    }
}

/// Returns the name of the address's family, `IPv4` or `IPv6`.
pub fn family_name(address: SocketAddr) -> &'static str {
    if address.is_ipv4() { "IPv4" } else { "IPv6" }
}

fn socket(address: SocketAddr, only_v6: bool) -> io::Result<TcpListener> {
    open_listener(address, only_v6, |socket| socket.set_reuse_address(true))
}

/// Opens a listener. `allow_reuse` sets the socket option with which a restarted node gets its port while old
/// connections are still closing.
fn open_listener(
    address: SocketAddr,
    only_v6: bool,
    allow_reuse: fn(&Socket) -> io::Result<()>,
) -> io::Result<TcpListener> {
    let bind = |reuse: bool| -> io::Result<Socket> {
        let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
        if address.is_ipv6() {
            socket.set_only_v6(only_v6)?;
        }
        if reuse {
            allow_reuse(&socket)?;
        }
        socket.bind(&address.into())?;
        Ok(socket)
    };
    let socket = match bind(false) {
        Err(in_use) if in_use.kind() == ErrorKind::AddrInUse => {
            // Connect to the other program only if the system cannot tell its listener from closing connections.
            drop(bind(true)?);
            if accepts_connections(address, only_v6) {
                return Err(in_use);
            }
            bind(true)?
        }
        bound => bound?,
    };
    // Linux allows the next start to reuse the port only if this socket has the option too.
    allow_reuse(&socket)?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Returns true if a program accepts the local connections that a listener on `address` would expect.
fn accepts_connections(address: SocketAddr, only_v6: bool) -> bool {
    let accepts = |ip: IpAddr| {
        let mut target = address;
        target.set_ip(ip);
        TcpStream::connect_timeout(&target, PROBE_TIMEOUT).is_ok()
    };
    match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => accepts(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => {
            accepts(Ipv6Addr::LOCALHOST.into()) || (!only_v6 && accepts(Ipv4Addr::LOCALHOST.into()))
        }
        ip => accepts(ip),
    }
}

#[cfg(test)]
mod tests {
    use synod_test_features::async_wait::{until, until_some};

    use super::*;

    fn answers(ip: impl Into<IpAddr>, port: u16) -> bool {
        TcpStream::connect(SocketAddr::new(ip.into(), port)).is_ok()
    }

    #[test]
    fn the_ipv6_wildcard_listener_also_accepts_ipv4() {
        let Ok(listener) = bind("[::]:0".parse().unwrap()) else {
            return; /* a machine without IPv6 */
        };
        let port = listener.local_addr().unwrap().port();
        assert!(answers(Ipv4Addr::LOCALHOST, port) && answers(Ipv6Addr::LOCALHOST, port));
        // Peers use a separate listener for each protocol.
        let taken = bind_single_family(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))).unwrap_err();
        assert_eq!(taken.kind(), ErrorKind::AddrInUse);
    }

    #[test]
    fn ipv4_and_ipv6_share_a_port_in_either_order() {
        if bind("[::]:0".parse().unwrap()).is_err() {
            return; // A machine without IPv6.
        }
        let v4 = bind("0.0.0.0:0".parse().unwrap()).unwrap();
        let port = v4.local_addr().unwrap().port();
        let v6 = SocketAddr::from((Ipv6Addr::UNSPECIFIED, port));
        let second = bind(v6).unwrap();
        assert!(answers(Ipv6Addr::LOCALHOST, port) && answers(Ipv4Addr::LOCALHOST, port));
        assert_eq!(bind(v6).unwrap_err().kind(), ErrorKind::AddrInUse);
        drop((v4, second));
        let _v6 = bind_single_family(v6).unwrap();
        let _v4 = bind_single_family(SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))).unwrap();
    }

    #[test]
    fn a_port_is_not_shared_with_a_wildcard_listener_even_if_the_system_allows_it() {
        // With this option, Linux allows the overlap that macOS allows with `SO_REUSEADDR`.
        let lenient = |socket: &Socket| socket.set_reuse_port(true);
        for (first, second) in
            [(Ipv4Addr::UNSPECIFIED, Ipv4Addr::LOCALHOST), (Ipv4Addr::LOCALHOST, Ipv4Addr::UNSPECIFIED)]
        {
            let other = open_listener((first, 0).into(), true, lenient).unwrap();
            let address = (second, other.local_addr().unwrap().port()).into();
            assert_eq!(open_listener(address, true, lenient).unwrap_err().kind(), ErrorKind::AddrInUse);
        }
    }

    #[tokio::test]
    async fn closing_connections_do_not_keep_a_port_taken() {
        let address = crate::ports::unused().unwrap();
        // A process that another test is starting holds copies of closed listeners for a moment.
        let listener = until_some("a free port", async || bind(address).ok()).await;
        let _client = TcpStream::connect(address).unwrap();
        let _accepted = listener.accept().unwrap();
        drop(listener);
        until("the port to be reusable", async || bind(address).is_ok()).await;
    }
}
