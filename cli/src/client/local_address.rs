//! Finds the address at which a node's listener is reached from the same machine.

use std::net::{Ipv4Addr, SocketAddr};

/// Returns the address at which a local client reaches a server that listens on `listen`.
pub(crate) fn reachable_address(listen: SocketAddr) -> SocketAddr {
    if listen.ip().is_unspecified() { (Ipv4Addr::LOCALHOST, listen.port()).into() } else { listen }
}

/// Returns the HTTP URL at which a local client reaches a server that listens on `listen`.
pub(crate) fn local_url(listen: SocketAddr) -> String {
    format!("http://{}", reachable_address(listen))
}
