//! Free ports on this machine for the short-lived nodes of a bench or a test.
//!
//! The system's own choice (port 0) is not safe here. Between closing the port and the node's listening on
//! it, the system may give it to another process's outgoing connection. A client that keeps connecting to a
//! node which does not listen yet can even connect to itself. The ports here are below the range that the
//! system uses for connections, and belong to one process until it ends.

use std::io::{Error, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::{Mutex, PoisonError};

/// The ports in a block, including its guard.
const BLOCK: u16 = 64;
/// The first port of the first block.
const FIRST: u16 = 10_000;
/// The number of blocks. They end at port 31,760.
const BLOCKS: u16 = 340;

/// The first of 63 free ports in a row. No other process gets them from this function: the 64th port is held
/// until this process ends.
///
/// # Errors
/// No block is free.
pub fn block() -> std::io::Result<u16> {
    let wanted = (std::process::id() % u32::from(BLOCKS)) as u16;
    for next in 0..BLOCKS {
        let first = FIRST + (wanted + next) % BLOCKS * BLOCK;
        // The guard comes first, because the owner of a block may be about to listen on one of its ports.
        let Ok(guard) = TcpListener::bind((Ipv4Addr::LOCALHOST, first + BLOCK - 1)) else { continue };
        let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
        if (first..first + BLOCK - 1).all(is_free) {
            std::mem::forget(guard);
            return Ok(first);
        }
    }
    Err(Error::new(ErrorKind::AddrNotAvailable, "no 64 ports in a row are free"))
}

/// A free loopback address. Each call returns another one.
///
/// # Errors
/// No block is free.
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
    use super::*;

    #[test]
    fn a_port_is_given_once() {
        let given: std::collections::BTreeSet<_> = (0..200).map(|_| unused().unwrap()).collect();
        assert_eq!(given.len(), 200);
        assert!(given.iter().all(|address| (FIRST..FIRST + BLOCKS * BLOCK).contains(&address.port())));
    }

    #[test]
    fn a_block_that_is_held_is_not_given_again() {
        let one = block().unwrap();
        let two = block().unwrap();
        assert_ne!(one, two);
        assert!(TcpListener::bind((Ipv4Addr::LOCALHOST, one + BLOCK - 1)).is_err());
        assert!(TcpListener::bind((Ipv4Addr::LOCALHOST, one)).is_ok());
    }
}
