//! Allocates free local ports for the short-lived nodes of benchmarks and tests.
//!
//! Binding to port 0 is not safe for this purpose. Between releasing the port and the node binding it, the
//! kernel may give it to another process's outgoing connection. A client that retries a node that is not
//! listening yet can even connect to itself. This module therefore uses ports below the ephemeral range, and
//! reserves them for one process until it exits.

use std::io::{Error, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Mutex, PoisonError};

use crate::listen::bind;

/// The number of ports in a reserved range, including the last port, which is held open as a lock.
const BLOCK: u16 = 64;
/// The lowest port that this module allocates.
const FIRST: u16 = 10_000;
/// The number of port ranges that can be reserved. They end at port 31,760.
const BLOCKS: u16 = 340;

/// Reserves 63 consecutive free ports and returns the first. The 64th port is held until the process exits,
/// so that this function gives the range to no other process.
///
/// # Errors
/// Fails if no range of ports is free.
pub fn block() -> std::io::Result<u16> {
    let wanted = (std::process::id() % u32::from(BLOCKS)) as u16;
    for next in 0..BLOCKS {
        let first = FIRST + (wanted + next) % BLOCKS * BLOCK;
        // The guard comes first, because the owner of a block may be about to listen on one of its ports.
        let Ok(guard) = bind((Ipv4Addr::LOCALHOST, first + BLOCK - 1).into()) else { continue };
        let is_free = |port| bind((Ipv4Addr::LOCALHOST, port).into()).is_ok();
        if (first..first + BLOCK - 1).all(is_free) {
            std::mem::forget(guard);
            return Ok(first);
        }
    }
    Err(Error::new(ErrorKind::AddrNotAvailable, "no 64 ports in a row are free"))
}

/// Returns a loopback address with a free port, which is different for each call.
///
/// # Errors
/// Fails if no range of ports is free.
pub fn unused() -> std::io::Result<SocketAddr> {
    static LEFT: Mutex<std::ops::Range<u16>> = Mutex::new(0..0);
    let mut left = LEFT.lock().unwrap_or_else(PoisonError::into_inner);
    if left.is_empty() {
        let first = block()?;
        *left = first..first + BLOCK - 1;
    }
    let port = left.next().unwrap_or(FIRST);
    Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn the_same_port_is_never_allocated_twice() {
        let given: std::collections::BTreeSet<_> = (0..200).map(|_| unused().unwrap()).collect();
        assert_eq!(given.len(), 200);
        assert!(given.iter().all(|address| (FIRST..FIRST + BLOCKS * BLOCK).contains(&address.port())));
    }

    #[test]
    fn a_reserved_port_range_is_not_allocated_again() {
        let one = block().unwrap();
        let two = block().unwrap();
        assert_ne!(one, two);
        assert!(TcpListener::bind((Ipv4Addr::LOCALHOST, one + BLOCK - 1)).is_err());
        assert!(TcpListener::bind((Ipv4Addr::LOCALHOST, one)).is_ok());
    }
}
