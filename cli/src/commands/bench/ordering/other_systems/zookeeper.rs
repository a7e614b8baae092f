//! A minimal ZooKeeper client for write load. Each connection opens a session, creates a znode, and pipelines
//! `setData` requests to it. Responses arrive in order.
//!
//! Records use the jute encoding: integers in network byte order, and a length before each string, buffer and
//! packet.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Instant;

use synod_client::failure::Outcome;

use super::{TIMEOUT, Window, WriteStats, system_failure, written_value};
use crate::commands::bench::load::network::check_not_interrupted;
use crate::commands::bench::load::step::sleep_until;

/// The ZooKeeper opcode that creates a znode.
const CREATE: i32 = 1;
const SET_DATA: i32 = 5;
/// The error code for a znode that already exists.
const NODE_EXISTS: i32 = -110;
/// The ACL bit mask that grants all permissions.
const ALL: i32 = 31;
const SESSION_MS: i32 = 30_000;
/// The maximum size of a response, in bytes.
const ANSWER_LIMIT: usize = 64 * 1024;

/// A connection to a ZooKeeper server, with an open session.
struct Session {
    stream: TcpStream,
    number: i32,
}

/// A builder for an outgoing jute-encoded packet.
#[derive(Default)]
struct Packet(Vec<u8>);

impl Packet {
    fn int(mut self, number: i32) -> Self {
        self.0.extend(number.to_be_bytes());
        self
    }

    fn long(mut self, number: i64) -> Self {
        self.0.extend(number.to_be_bytes());
        self
    }

    fn buffer(self, bytes: &[u8]) -> Self {
        let mut packet = self.int(i32::try_from(bytes.len()).unwrap_or(i32::MAX));
        packet.0.extend(bytes);
        packet
    }
}

impl Session {
    fn open(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let mut session = Self { stream, number: 0 };
        // The fields: version, last zxid seen, timeout, session, password.
        session.write(Packet::default().int(0).long(0).int(SESSION_MS).long(0).buffer(&[0; 16]))?;
        session.read()?;
        Ok(session)
    }

    fn write(&mut self, packet: Packet) -> io::Result<()> {
        let framed = Packet::default().buffer(&packet.0);
        self.stream.write_all(&framed.0)
    }

    fn read(&mut self) -> io::Result<Vec<u8>> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length) as usize;
        if length > ANSWER_LIMIT {
            return Err(io::Error::other(format!("a response of {length} bytes is too large")));
        }
        let mut bytes = vec![0; length];
        self.stream.read_exact(&mut bytes).map(|()| bytes)
    }

    fn next_request_header(&mut self, operation: i32) -> Packet {
        self.number = self.number.wrapping_add(1);
        Packet::default().int(self.number).int(operation)
    }

    /// Reads the next response and returns its error code, which is 0 on success.
    fn read_error_code(&mut self) -> io::Result<i32> {
        let bytes = self.read()?;
        // A response begins with the request's number, the zxid and the error code.
        let code = bytes.get(12..16).and_then(|code| code.try_into().ok());
        code.map(i32::from_be_bytes).ok_or_else(|| io::Error::other("a response has no error code"))
    }

    fn create(&mut self, path: &str) -> io::Result<()> {
        let packet = self.next_request_header(CREATE).buffer(path.as_bytes()).buffer(&written_value());
        // One ACL entry that gives everybody all permissions, and then flags 0 for a persistent znode.
        self.write(packet.int(1).int(ALL).buffer(b"world").buffer(b"anyone").int(0))?;
        match self.read_error_code()? {
            0 | NODE_EXISTS => Ok(()),
            code => Err(io::Error::other(format!("cannot create {path}: error {code}"))),
        }
    }

    fn set(&mut self, path: &str) -> io::Result<()> {
        let packet =
            self.next_request_header(SET_DATA).buffer(path.as_bytes()).buffer(&written_value()).int(-1);
        self.write(packet)
    }
}

/// Sends writes to ZooKeeper until the measurement period ends. `shares` gives the number of writes to keep
/// in flight on each connection.
pub(super) fn run_write_load(
    address: SocketAddr,
    shares: &[u32],
    window: Window,
) -> Outcome<Vec<WriteStats>> {
    std::thread::scope(|scope| {
        let lanes: Vec<_> = shares
            .iter()
            .zip(0_u32..)
            .map(|(share, lane)| scope.spawn(move || write_on_one_connection(address, lane, *share, window)))
            .collect();
        lanes.into_iter().map(|lane| lane.join().expect("a lane does not panic")).collect()
    })
}

fn write_on_one_connection(
    address: SocketAddr,
    lane: u32,
    share: u32,
    window: Window,
) -> Outcome<WriteStats> {
    let broken = |error: io::Error| system_failure("zookeeper", address, error);
    let path = format!("/synod-bench-{lane}");
    let mut session = Session::open(address).map_err(broken)?;
    session.create(&path).map_err(broken)?;
    sleep_until(window.begun)?;
    let mut written = WriteStats::default();
    let mut sent = VecDeque::new();
    loop {
        check_not_interrupted()?;
        while sent.len() < share as usize && Instant::now() < window.to {
            sent.push_back(Instant::now());
            session.set(&path).map_err(broken)?;
        }
        let Some(first) = sent.pop_front() else { return Ok(written) };
        match session.read_error_code().map_err(broken)? {
            0 => written.record_response(first, window),
            code => {
                return Err(system_failure(
                    "zookeeper",
                    address,
                    format!("the server rejected a write: error {code}"),
                ));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_use_zookeepers_jute_encoding() {
        let packet = Packet::default().int(1).long(-2).buffer(b"ab");
        assert_eq!(packet.0, [0, 0, 0, 1, 255, 255, 255, 255, 255, 255, 255, 254, 0, 0, 0, 2, b'a', b'b']);
    }
}
