//! Queues new connections until their listener has a slot for them.
//!
//! The listener keeps accepting while connections wait, because the kernel's backlog cannot tell clients
//! apart. Each client has its own queue, and the client with the fewest open connections goes first. If the
//! queues are full, the longest one loses a connection. One client therefore cannot starve the others.

use std::collections::{BTreeMap, VecDeque};
use std::io::{Read, Write};
use std::net::IpAddr;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::io::ReadBuf;
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::client::Client;
use super::listen::Listener;
use super::slots::{Full, Slot, Slots};

/// The interval at which timeouts and idle connections are checked while connections wait.
const RECHECK: Duration = Duration::from_millis(20);
const REFUSAL: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";

/// A listener that yields only connections within its limits.
#[derive(Debug)]
pub(crate) struct Admission {
    listener: Listener,
    slots: Arc<Slots>,
    /// Each client's waiting connections, oldest first.
    queues: BTreeMap<Client, VecDeque<Waiting>>,
}

#[derive(Debug)]
struct Waiting {
    socket: TcpStream,
    address: IpAddr,
    since: Instant,
    /// True once the client is known to have sent something.
    has_sent: bool,
}

impl Admission {
    pub(crate) fn new(listener: Listener, slots: Arc<Slots>) -> Self {
        Self { listener, slots, queues: BTreeMap::new() }
    }

    /// Waits for the next connection that may be served. Cancelling the wait loses no connection.
    pub(crate) async fn accept(&mut self) -> (TcpStream, IpAddr, Slot) {
        loop {
            let parked = self.slots.resume_parked();
            if let Some((waiting, slot)) = self.admit_one() {
                return (waiting.socket, waiting.address, slot);
            }
            self.shed(self.slots.limits().queue.saturating_sub(parked));
            let is_anyone_waiting = parked > 0 || !self.queues.is_empty();
            tokio::select! {
                (socket, address) = self.listener.accept() => self.enqueue(socket, address),
                () = self.slots.changed() => {}
                () = tokio::time::sleep(RECHECK), if is_anyone_waiting => {}
            }
            if is_anyone_waiting {
                // Let the open connections make progress, or a burst could fill the queue before any is read.
                tokio::task::yield_now().await;
            }
        }
    }

    fn enqueue(&mut self, socket: TcpStream, address: IpAddr) {
        let waiting = Waiting { socket, address, since: Instant::now(), has_sent: false };
        self.queues.entry(address.into()).or_default().push_back(waiting);
    }

    fn admit_one(&mut self) -> Option<(Waiting, Slot)> {
        self.queues.retain(|_, queue| !queue.is_empty());
        self.slots.set_queued(self.queues.keys().cloned().collect());
        let mut queues: Vec<_> = self.queues.iter_mut().collect();
        if queues.len() > 1 {
            let held = self.slots.count_by_client();
            queues.sort_by_cached_key(|(client, queue)| (held.get(*client).copied(), queue[0].since));
        }
        for (_, queue) in queues {
            // A request goes before the connections that the same client has only opened.
            let next = queue.iter_mut().position(Waiting::has_data).unwrap_or(0);
            match self.slots.take(queue[next].address) {
                Ok(slot) => return Some((queue.remove(next)?, slot)),
                Err(Full::Client) => {}
                Err(Full::Listener) => break,
            }
        }
        None
    }

    /// Refuses the connections that have waited too long, and those beyond `capacity`.
    fn shed(&mut self, capacity: usize) {
        let timeout = self.slots.limits().queue_timeout;
        let mut refused = Vec::new();
        for queue in self.queues.values_mut() {
            let expired = queue.partition_point(|waiting| waiting.since.elapsed() >= timeout);
            refused.extend(queue.drain(..expired));
        }
        let queued: usize = self.queues.values().map(VecDeque::len).sum();
        for _ in capacity..queued {
            let Some(longest) = self.queues.values_mut().max_by_key(|queue| queue.len()) else { break };
            refused.extend(match longest.iter_mut().position(|waiting| !waiting.has_data()) {
                Some(silent) => longest.remove(silent),
                None => longest.pop_back(),
            });
        }
        for waiting in refused {
            self.slots.count_refusal();
            waiting.refuse();
        }
    }
}

impl Waiting {
    fn has_data(&mut self) -> bool {
        if !self.has_sent {
            let mut context = Context::from_waker(Waker::noop());
            let peeked = self.socket.poll_peek(&mut context, &mut ReadBuf::new(&mut [0]));
            self.has_sent = matches!(peeked, Poll::Ready(Ok(1)));
        }
        self.has_sent
    }

    /// Sends HTTP 503 if that is possible without waiting, and closes the connection.
    fn refuse(self) {
        let Ok(mut socket) = self.socket.into_std() else { return };
        // Closing a socket with unread data resets it, which could hide the response from the client.
        let _ = socket.read(&mut [0; 16 * 1024]);
        let _ = socket.write_all(REFUSAL);
    }
}

#[cfg(test)]
mod tests {
    use synod_test_features::wait::DEADLINE;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;
    use crate::serving::proxies::TrustedProxies;
    use crate::serving::slots::ConnectionLimits;

    fn admission(total: usize, per_client: usize) -> Admission {
        let listener = Listener::open("a test", ([127, 0, 0, 1], 0).into()).unwrap();
        let limits =
            ConnectionLimits { queue_timeout: DEADLINE, ..ConnectionLimits::new(total, per_client, 8) };
        Admission::new(listener, Slots::with_limits("a test", limits, TrustedProxies::default()))
    }

    fn host(number: u8) -> IpAddr {
        [192, 0, 2, number].into()
    }

    /// Queues a loopback connection as if it came from another host, and returns the client's end.
    async fn arrive(admission: &mut Admission, number: u8, request: &[u8]) -> TcpStream {
        let mut client = TcpStream::connect(admission.listener.address()).await.unwrap();
        let (socket, _) = admission.listener.accept().await;
        if !request.is_empty() {
            client.write_all(request).await.unwrap();
            socket.peek(&mut [0]).await.unwrap();
        }
        admission.enqueue(socket, host(number));
        client
    }

    #[tokio::test]
    async fn a_client_at_its_limit_waits_and_others_pass_it() {
        let mut admission = admission(4, 1);
        let busy = admission.slots.take(host(1)).unwrap();
        busy.mark_busy();
        let _clients = [arrive(&mut admission, 1, b"POST").await, arrive(&mut admission, 2, b"POST").await];
        assert_eq!(admission.accept().await.1, host(2));
        assert!(admission.admit_one().is_none() && busy.is_contended());
        drop(busy);
        assert_eq!(admission.accept().await.1, host(1));
    }

    #[tokio::test]
    async fn the_last_slot_goes_to_a_request_of_the_client_that_holds_least() {
        let mut admission = admission(2, 2);
        let _held = admission.slots.take(host(1)).unwrap();
        let _greedy = arrive(&mut admission, 1, b"POST").await;
        let _silent = arrive(&mut admission, 2, b"").await;
        let calling = arrive(&mut admission, 2, b"POST").await;
        assert_eq!(admission.accept().await.0.peer_addr().unwrap(), calling.local_addr().unwrap());
    }

    #[tokio::test]
    async fn a_full_queue_refuses_the_client_that_has_queued_most() {
        let mut admission = admission(1, 1);
        let _first = arrive(&mut admission, 1, b"POST").await;
        let mut second = arrive(&mut admission, 1, b"POST").await;
        let _other = arrive(&mut admission, 2, b"POST").await;
        admission.shed(2);
        assert!(admission.queues.values().all(|queue| queue.len() == 1));
        let mut response = Vec::new();
        second.read_to_end(&mut response).await.unwrap();
        assert_eq!(response, REFUSAL);
    }
}
