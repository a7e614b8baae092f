//! Finds the address at which a node's listener is reached from the same machine.

use std::net::{Ipv4Addr, SocketAddr};

/// Where this machine reaches its own server.
pub(super) fn local(listen: SocketAddr) -> SocketAddr {
    if listen.ip().is_unspecified() { (Ipv4Addr::LOCALHOST, listen.port()).into() } else { listen }
}

/// The same as a URL.
pub(super) fn local_url(listen: SocketAddr) -> String {
    format!("http://{}", local(listen))
}
