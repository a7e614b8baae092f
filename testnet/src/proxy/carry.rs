//! Carries the connections between the nodes, under the conditions of their link.
//!
//! Each ordered pair of nodes has its own listener. Data keeps its order, as TCP guarantees it: whatever waits, all
//! data behind it waits, too.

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

/// The most bytes to read at a time from one direction of a link. Together with [`QUEUE`], it limits how much data a
/// delay can hold.
const CHUNK: usize = 64 * 1024;
const QUEUE: usize = 256;
/// The data in one packet.
const PACKET: usize = 1_448;
/// When TCP sends a lost packet again. The wait doubles each time.
const RETRANSMISSION: Duration = Duration::from_millis(200);
/// No packet is lost more often than this in a row.
const RETRIES: u32 = 8;
/// How many pieces a second a narrow link carries.
const PIECES: u64 = 20;
/// The smallest such piece.
const LEAST: usize = 256;

/// How much the system takes from a node before the proxy reads it. On loopback it would otherwise take megabytes, and
/// the node would not notice for a minute that a link is narrow.
const WINDOW: usize = 64 * 1024;

/// Makes a socket on loopback take data as one on an Ethernet does.
fn as_on_ethernet(socket: &SockRef<'_>) -> io::Result<()> {
    // The node's own buffer is as large as some packets.
    socket.set_tcp_mss(PACKET as u32)?;
    socket.set_recv_buffer_size(WINDOW)
}

/// Listens for the connections of one link.
pub(super) async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let listener = TcpListener::bind(address).await?;
    as_on_ethernet(&SockRef::from(&listener))?;
    Ok(listener)
}

async fn connect(target: SocketAddr) -> io::Result<TcpStream> {
    let socket = if target.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    as_on_ethernet(&SockRef::from(&socket))?;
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
        if both.iter().any(|one| one.cut) {
            continue;
        }
        let is_held = both.iter().any(|one| one.held);
        let link = Arc::clone(&link);
        let links = links.clone();
        tokio::spawn(async move {
            if is_held {
                starve(near, &link, links).await;
            } else {
                carry(near, link, links).await;
            }
        });
    }
}

/// Leaves a connection without an answer while the link is held in one direction: TCP needs both to connect.
async fn starve(mut near: TcpStream, link: &Link, mut links: watch::Receiver<Links>) {
    let is_held = |links: &Links, from, to| links.get(&(from, to)).is_some_and(|one| one.held);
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

/// Connects one accepted connection with its target, until either side ends or the link is cut.
async fn carry(near: TcpStream, link: Arc<Link>, links: watch::Receiver<Links>) {
    let Ok(far) = connect(link.target).await else { return };
    // Small consensus messages must not wait for more bytes.
    let _ = (near.set_nodelay(true), far.set_nodelay(true));
    let (near_read, near_write) = near.into_split();
    let (far_read, far_write) = far.into_split();
    let there = pump(near_read, far_write, link.from, link.to, links.clone());
    let back = pump(far_read, near_write, link.to, link.from, links);
    // When one direction ends, both sockets are closed.
    tokio::select! {
        () = there => {}
        () = back => {}
    }
}

/// Moves data in one direction. Reading continues during a delay, so that a delay adds latency but does not limit the
/// bandwidth.
async fn pump(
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
            // The link can become narrow while it is silent, so the size is chosen when data is there.
            if reader.readable().await.is_err() {
                return;
            }
            let room = piece(conditions(&read_links, from, to));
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
                // Not reading any further puts back-pressure on the sender, as a narrow link does.
                tokio::time::sleep(Duration::from_secs_f64(read as f64 / speed.get() as f64)).await;
            }
            let late = now.delay + rng.retransmissions(now.loss, read);
            if queue.send((Instant::now() + late, bytes)).await.is_err() {
                return;
            }
        }
    };
    let mut write_links = links.clone();
    let writing = async move {
        let is_open = |links: &Links| links.get(&(from, to)).is_none_or(|one| !one.held);
        while let Some((due, bytes)) = queued.recv().await {
            tokio::time::sleep_until(due).await;
            if write_links.wait_for(is_open).await.is_err() {
                return;
            }
            if writer.write_all(&bytes).await.is_err() {
                return;
            }
        }
        // The end of a connection is data, too: it does not pass while the link is held.
        let _ = write_links.wait_for(is_open).await;
    };
    let mut cut_links = links;
    let cut = cut_links.wait_for(|links| links.get(&(from, to)).is_some_and(|one| one.cut));
    tokio::select! {
        () = async { tokio::join!(reading, writing); } => {}
        _ = cut => {}
    }
}

/// How many bytes to read at a time.
fn piece(conditions: Conditions) -> usize {
    let narrow =
        conditions.bytes_per_second.map(|speed| usize::try_from(speed.get() / PIECES).unwrap_or(CHUNK));
    narrow.map_or(CHUNK, |narrow| narrow.clamp(LEAST, CHUNK))
}

/// Random numbers. They need not be secret.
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

    /// How much later data arrives because some of its packets are lost and sent again.
    pub(super) fn retransmissions(&mut self, loss: u8, bytes: usize) -> Duration {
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
