//! Forwards the TCP connections between nodes, and applies each link's faults to them.
//!
//! Each ordered pair of nodes has its own listener. As in TCP, data is never reordered, so delayed data also
//! holds up everything behind it.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::table::{Conditions, Links};
use crate::plan::Link;

/// The maximum number of bytes per read from one direction of a link. Together with [`QUEUE`], this limits
/// how much data a delayed link buffers.
const CHUNK: usize = 64 * 1024;
const QUEUE: usize = 256;
/// The payload size of a TCP packet on Ethernet, in bytes.
const PACKET: usize = 1_448;
/// TCP's initial retransmission timeout, which doubles with each further loss of the packet.
const RETRANSMISSION: Duration = Duration::from_millis(200);
/// The maximum number of consecutive simulated losses of one packet.
const RETRIES: u32 = 8;
/// A bandwidth-limited link forwards its data in this many pieces per second, so that the data flows evenly.
const PIECES: u64 = 20;
/// The minimum chunk size on a bandwidth-limited link, in bytes.
const LEAST: usize = 256;

/// The receive buffer size of the proxy's sockets. By default, loopback buffers megabytes, so a node would
/// not notice a bandwidth limit for a minute.
const WINDOW: usize = 64 * 1024;

/// Sets a loopback socket's segment size and receive buffer to values typical of Ethernet.
///
/// The settings only make a bandwidth limit take effect sooner, so failures are ignored. For example, macOS
/// accepts this segment size only on a connected socket.
fn set_ethernet_buffer_sizes(socket: &SockRef<'_>) {
    // The kernel sizes the node's send buffer in segments, so smaller segments keep that buffer small too.
    let _ = socket.set_tcp_mss(PACKET as u32);
    let _ = socket.set_recv_buffer_size(WINDOW);
}

/// Listens for the connections of one link.
pub(super) async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address)
        .await
        .map_err(|error| io::Error::new(error.kind(), format!("cannot listen on {address}: {error}")))?;
    set_ethernet_buffer_sizes(&SockRef::from(&listener));
    Ok(listener)
}

async fn connect(target: SocketAddr) -> io::Result<TcpStream> {
    let socket = if target.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    set_ethernet_buffer_sizes(&SockRef::from(&socket));
    socket.connect(target).await
}

fn conditions(links: &watch::Receiver<Links>, from: usize, to: usize) -> Conditions {
    links.borrow().get(&(from, to)).copied().unwrap_or_default()
}

/// Accepts the connections of one link.
pub(super) async fn accept(listener: TcpListener, link: Link, links: watch::Receiver<Links>) {
    let link = Arc::new(link);
    loop {
        let Ok((near, _)) = listener.accept().await else { continue };
        let both =
            [(link.from, link.to), (link.to, link.from)].map(|(from, to)| conditions(&links, from, to));
        if both.iter().any(|direction| direction.cut) {
            continue;
        }
        let is_held = both.iter().any(|direction| direction.held);
        let link = Arc::clone(&link);
        let links = links.clone();
        tokio::spawn(async move {
            if is_held {
                stall_connection(near, &link, links).await;
            } else {
                forward_connection(near, link, links).await;
            }
        });
    }
}

/// Leaves a new connection unanswered while a fault blocks the data in either direction between the two
/// nodes. A real TCP handshake could not complete then, because it needs both directions.
async fn stall_connection(mut near: TcpStream, link: &Link, mut links: watch::Receiver<Links>) {
    let is_held = |links: &Links, from, to| links.get(&(from, to)).is_some_and(|direction| direction.held);
    let works =
        links.wait_for(|links| !is_held(links, link.from, link.to) && !is_held(links, link.to, link.from));
    let gone = async {
        let mut buffer = [0; 1_024];
        while matches!(near.read(&mut buffer).await, Ok(1..)) {}
    };
    tokio::select! {
        _ = works => {}
        () = gone => {}
    }
}

/// Forwards an accepted connection to its target, until either end closes it or the link is cut.
async fn forward_connection(near: TcpStream, link: Arc<Link>, links: watch::Receiver<Links>) {
    let Ok(far) = connect(link.target).await else { return };
    // Disable Nagle's algorithm, so that small consensus messages are not delayed.
    let _ = (near.set_nodelay(true), far.set_nodelay(true));
    let (near_read, near_write) = near.into_split();
    let (far_read, far_write) = far.into_split();
    let there = forward_one_direction(near_read, far_write, link.from, link.to, links.clone());
    let back = forward_one_direction(far_read, near_write, link.to, link.from, links);
    // When one direction ends, both sockets are closed.
    tokio::select! {
        () = there => {}
        () = back => {}
    }
}

/// Forwards data in one direction. Reading continues during a delay, so that the delay adds latency without
/// limiting the bandwidth.
async fn forward_one_direction(
    reader: OwnedReadHalf,
    mut writer: OwnedWriteHalf,
    from: usize,
    to: usize,
    links: watch::Receiver<Links>,
) {
    let (queue, mut queued) = mpsc::channel::<(Instant, Vec<u8>)>(QUEUE);
    let read_links = links.clone();
    let reading = async move {
        let mut buffer = vec![0; CHUNK];
        let mut rng = Rng::default();
        loop {
            // A bandwidth limit may start while the link is idle, so choose the read size only once data has
            // arrived.
            if reader.readable().await.is_err() {
                return;
            }
            let room = read_size(conditions(&read_links, from, to));
            let read = match reader.try_read(&mut buffer[..room]) {
                Ok(read @ 1..) => read,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
                Ok(0) | Err(_) => return,
            };
            let now = conditions(&read_links, from, to);
            let mut bytes = buffer[..read].to_vec();
            if rng.chance(now.damage) {
                let place = rng.below(read);
                bytes[place] ^= 1 << rng.below(8);
            }
            if let Some(speed) = now.bytes_per_second {
                // Pausing the reads puts back-pressure on the sender, as a slow link does.
                tokio::time::sleep(Duration::from_secs_f64(read as f64 / speed.get() as f64)).await;
            }
            let late = now.delay + rng.retransmission_delay(now.loss, read);
            if queue.send((Instant::now() + late, bytes)).await.is_err() {
                return;
            }
        }
    };
    let mut write_links = links.clone();
    let writing = async move {
        let is_open = |links: &Links| links.get(&(from, to)).is_none_or(|direction| !direction.held);
        while let Some((due, bytes)) = queued.recv().await {
            tokio::time::sleep_until(due).await;
            if write_links.wait_for(is_open).await.is_err() {
                return;
            }
            if writer.write_all(&bytes).await.is_err() {
                return;
            }
        }
        // A held link also holds back the connection's close.
        let _ = write_links.wait_for(is_open).await;
    };
    let mut cut_links = links;
    let cut = cut_links.wait_for(|links| links.get(&(from, to)).is_some_and(|direction| direction.cut));
    tokio::select! {
        () = async { tokio::join!(reading, writing); } => {}
        _ = cut => {}
    }
}

/// Returns the number of bytes to read at a time, which is smaller under a bandwidth limit.
fn read_size(conditions: Conditions) -> usize {
    let narrow =
        conditions.bytes_per_second.map(|speed| usize::try_from(speed.get() / PIECES).unwrap_or(CHUNK));
    narrow.map_or(CHUNK, |narrow| narrow.clamp(LEAST, CHUNK))
}

/// A non-cryptographic random number generator for packet loss and corruption.
#[derive(Default)]
pub(super) struct Rng {
    seed: RandomState,
    draws: u64,
}

impl Rng {
    fn draw(&mut self) -> u64 {
        self.draws += 1;
        self.seed.hash_one(self.draws)
    }

    fn below(&mut self, limit: usize) -> usize {
        usize::try_from(self.draw() % limit.max(1) as u64).unwrap_or_default()
    }

    fn chance(&mut self, percent: u8) -> bool {
        self.draw() % 100 < u64::from(percent)
    }

    /// Draws the delay that retransmissions add to `bytes` of data when `loss` percent of packets are lost.
    pub(super) fn retransmission_delay(&mut self, loss: u8, bytes: usize) -> Duration {
        if loss == 0 {
            return Duration::ZERO;
        }
        let packet = |rng: &mut Self| {
            let times = (0..RETRIES).take_while(|_| rng.chance(loss)).count();
            // 200 ms, then 400 ms more, then 800 ms more, …
            RETRANSMISSION * ((1 << times) - 1)
        };
        (0..bytes.div_ceil(PACKET)).map(|_| packet(self)).max().unwrap_or_default()
    }
}
