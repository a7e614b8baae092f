//! Enforces the connection limits of a listener, in total and per address.
//!
//! At the limit, a new connection evicts the longest-idle connection of the address that has the most
//! connections. A connection is idle if it has no request in progress; WebSockets and long polls are never
//! idle.
//!
//! If the server requires a password, unauthenticated connections are evicted first, so that third parties
//! cannot lock out miners. A connection that has presented an access token counts against its caller instead
//! of its address.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use super::client::Client;

/// How many connections may be open beyond the server's limit while evicted connections are still closing. At
/// that number, new connections wait.
pub(crate) const LEAVING: usize = 4;
/// The longest time that a new connection waits for evicted connections to close, which is normally
/// immediate.
const CLOSING: Duration = Duration::from_millis(200);
/// "Too many connections" is logged at most this often.
const LOG_PAUSE: Duration = Duration::from_secs(60);

/// Tracks the open connections of one listener, and enforces their limits.
#[derive(Debug)]
pub(crate) struct Slots {
    /// The listener's name in the log.
    listener: &'static str,
    most: usize,
    most_of_one: usize,
    connections: Mutex<Connections>,
    /// Signals that a connection has closed.
    gone: Notify,
}

#[derive(Debug, Default)]
struct Connections {
    next: u64,
    /// The open connections, keyed by a number that increases in order of arrival.
    open: BTreeMap<u64, Connection>,
    unlogged: Unlogged,
}

#[derive(Debug)]
struct Connection {
    client: Client,
    trusted: bool,
    /// How many requests are in progress. A WebSocket counts as one that never ends.
    requests: usize,
    /// The number of response bytes that have not been sent yet.
    unsent: Arc<AtomicUsize>,
    idle_since: Instant,
    leaving: bool,
    leave: Arc<Notify>,
}

/// The counts of evicted and rejected connections since the last warning was logged.
#[derive(Debug, Clone, Copy, Default)]
struct Unlogged {
    logged_at: Option<Instant>,
    closed: u64,
    refused: u64,
}

/// A guard that counts one connection against its server's connection limit until it is dropped.
#[derive(Debug)]
pub(crate) struct Slot {
    slots: Arc<Slots>,
    number: u64,
    leave: Arc<Notify>,
}

/// A guard that marks a connection as having a request in progress until it is dropped.
#[derive(Debug)]
pub(crate) struct UnderWay<'a>(&'a Slot);

impl Slots {
    /// Creates a connection table with the limits `most` in total and `most_of_one` per client. Loopback is
    /// exempt from the per-client limit.
    pub(crate) fn new(listener: &'static str, most: usize, most_of_one: usize) -> Arc<Self> {
        Arc::new(Self { listener, most, most_of_one, connections: Mutex::default(), gone: Notify::new() })
    }

    /// Admits a new connection under the server's connection limits, closing an idle connection if necessary.
    /// Returns `None` if a limit is reached and no connection can be closed.
    pub(crate) async fn enter(self: &Arc<Self>, address: IpAddr) -> Option<Slot> {
        let closing = async {
            while self.taken() >= self.most + LEAVING {
                self.gone.notified().await;
            }
        };
        // Ignore the timeout: `take` rejects the connection if there is still no slot.
        let _ = tokio::time::timeout(CLOSING, closing).await;
        self.take(address)
    }

    fn take(self: &Arc<Self>, address: IpAddr) -> Option<Slot> {
        let client = Client::from(address);
        let mut connections = self.connections();
        let has_room = self.make_room(&mut connections, &client);
        if has_room.is_none() {
            connections.unlogged.refused += 1;
        }
        self.log_overload(&mut connections);
        has_room?;
        let number = connections.next;
        let leave = Arc::new(Notify::new());
        connections.next += 1;
        let connection = Connection {
            client,
            trusted: false,
            requests: 0,
            unsent: Arc::default(),
            idle_since: Instant::now(),
            leaving: false,
            leave: Arc::clone(&leave),
        };
        connections.open.insert(number, connection);
        Some(Slot { slots: Arc::clone(self), number, leave })
    }

    fn make_room(&self, connections: &mut Connections, client: &Client) -> Option<()> {
        if connections.open.len() >= self.most + LEAVING {
            return None;
        }
        self.make_room_for_one(connections, client)?;
        if connections.staying().count() >= self.most {
            connections.evict(|_| true)?;
        }
        Some(())
    }

    /// Evicts one of the client's idle connections if the client is at its limit. Returns `None` if none of
    /// them is idle.
    fn make_room_for_one(&self, connections: &mut Connections, client: &Client) -> Option<()> {
        let of_one = connections.staying().filter(|connection| connection.client == *client).count();
        if of_one >= self.most_of_one && !client.is_local() {
            connections.evict(|connection| connection.client == *client)?;
        }
        Some(())
    }

    /// Logs a rate-limited summary of evicted and rejected connections.
    fn log_overload(&self, connections: &mut Connections) {
        let Unlogged { logged_at, closed, refused } = connections.unlogged;
        if closed + refused == 0 || logged_at.is_some_and(|at| at.elapsed() < LOG_PAUSE) {
            return;
        }
        connections.unlogged = Unlogged { logged_at: Some(Instant::now()), ..Unlogged::default() };
        let (address, most) = connections.most_of_one();
        tracing::warn!(
            listener = self.listener, connections = connections.open.len(), %address, of_this_address = most, closed, refused,
            "too many connections: idle ones are closed for new ones, and without an idle one new ones are \
             refused"
        );
    }

    /// Returns the number of open connections.
    pub(crate) fn taken(&self) -> usize {
        self.connections().open.len()
    }

    /// Returns the number of connections that have no request in progress.
    #[cfg(test)]
    pub(crate) fn idle(&self) -> usize {
        self.connections().open.values().filter(|connection| !connection.is_busy()).count()
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Connection {
    fn is_busy(&self) -> bool {
        self.requests > 0 || self.unsent.load(Ordering::Relaxed) > 0
    }
}

impl Connections {
    fn staying(&self) -> impl Iterator<Item = &Connection> {
        self.open.values().filter(|connection| !connection.leaving)
    }

    fn by_client(&self) -> HashMap<Client, usize> {
        let mut held = HashMap::new();
        self.staying().for_each(|connection| *held.entry(connection.client.clone()).or_insert(0) += 1);
        held
    }

    fn most_of_one(&self) -> (Client, usize) {
        let held = self.by_client().into_iter().max_by_key(|(client, held)| (*held, client.clone()));
        held.unwrap_or((IpAddr::from([0; 4]).into(), 0))
    }

    /// Tells one idle connection that satisfies `among` to close. Returns `None` if there is no such
    /// connection.
    fn evict(&mut self, among: impl Fn(&Connection) -> bool) -> Option<()> {
        let held = self.by_client();
        let idle = self
            .open
            .values_mut()
            .filter(|connection| !connection.is_busy() && !connection.leaving && among(connection));
        // On a tie, `min_by_key` picks the oldest connection.
        let connection = idle.min_by_key(|connection| {
            (connection.trusted, Reverse(held[&connection.client]), connection.idle_since)
        })?;
        connection.leaving = true;
        connection.leave.notify_one();
        self.unlogged.closed += 1;
        Some(())
    }
}

impl Slot {
    /// Marks the connection as authenticated, so that it is evicted last.
    pub(crate) fn trust(&self) {
        self.change(|connection| connection.trusted = true);
    }

    /// Counts the connection against `client`, such as the holder of the access token in its request. Returns
    /// false if that client is at its connection limit and has no idle connection to close.
    pub(crate) fn claim(&self, client: &Client) -> bool {
        let mut connections = self.slots.connections();
        if connections.open.get(&self.number).is_some_and(|connection| connection.client == *client) {
            return true;
        }
        let has_room = self.slots.make_room_for_one(&mut connections, client).is_some();
        if let Some(connection) = connections.open.get_mut(&self.number).filter(|_| has_room) {
            connection.client = client.clone();
            connection.trusted = true;
        }
        has_room
    }

    /// Returns true if the connection has authenticated.
    pub(crate) fn is_trusted(&self) -> bool {
        self.slots.connections().open.get(&self.number).is_some_and(|connection| connection.trusted)
    }

    /// Sets the counter of unsent response bytes. The connection counts as busy while that counter is above
    /// zero.
    pub(crate) fn count_unsent(&self, unsent: Arc<AtomicUsize>) {
        self.change(|connection| connection.unsent = unsent);
    }

    /// Marks the connection as busy until the returned guard is dropped.
    pub(crate) fn request(&self) -> UnderWay<'_> {
        self.keep();
        UnderWay(self)
    }

    /// Marks the connection as busy until [`Self::release`], as for the lifetime of a WebSocket.
    pub(crate) fn keep(&self) {
        self.change(|connection| connection.requests += 1);
    }

    /// Records that a request has finished or a WebSocket has closed, which undoes one call of `keep`. With
    /// nothing else in progress, the connection becomes idle and may be evicted.
    pub(crate) fn release(&self) {
        self.change(|connection| {
            connection.requests -= 1;
            connection.idle_since = Instant::now();
        });
    }

    /// Returns true if the connection has a request in progress or unsent response bytes.
    pub(crate) fn is_busy(&self) -> bool {
        self.slots.connections().open.get(&self.number).is_some_and(Connection::is_busy)
    }

    /// Resolves when the connection is evicted in favour of a new connection.
    pub(crate) async fn evicted(&self) {
        self.leave.notified().await;
    }

    fn change(&self, change: impl FnOnce(&mut Connection)) {
        if let Some(connection) = self.slots.connections().open.get_mut(&self.number) {
            change(connection);
        }
    }
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.0.release();
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.slots.connections().open.remove(&self.number);
        self.slots.gone.notify_one();
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn stranger(number: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, number])
    }

    fn home() -> IpAddr {
        IpAddr::from([127, 0, 0, 1])
    }

    /// Whether this connection was told to close.
    fn leaves(slot: &Slot) -> bool {
        slot.slots.connections().open[&slot.number].leaving
    }

    #[test]
    fn the_longest_idle_connection_of_the_address_that_holds_most_gives_way() {
        let slots = Slots::new("a test", 5, 5);
        let single = slots.take(stranger(1)).unwrap();
        let proxy: Vec<Slot> = (0..4).map(|_| slots.take(home()).unwrap()).collect();
        // The first one was the last to answer a request, and the second is answering one.
        drop(proxy[0].request());
        let _under_way = proxy[1].request();
        let newcomer = slots.take(stranger(2)).unwrap();
        let left: Vec<bool> = proxy.iter().map(leaves).collect();
        assert_eq!(left, [false, false, true, false]);
        assert!(!leaves(&single) && !leaves(&newcomer));
    }

    #[tokio::test]
    async fn requests_long_polls_and_websockets_stay_and_then_newcomers_are_refused() {
        let slots = Slots::new("a test", 3, 3);
        let poll = slots.take(home()).unwrap();
        let socket = slots.take(home()).unwrap();
        let idle = slots.take(home()).unwrap();
        let under_way = poll.request();
        drop(socket.request());
        socket.keep();
        let fourth = slots.take(home()).unwrap();
        idle.evicted().await;
        drop(idle);
        let _answering = fourth.request();
        assert!(slots.take(home()).is_none());
        drop(under_way);
        assert!(slots.take(home()).is_some());
        assert!(leaves(&poll) && !leaves(&socket));
    }

    #[tokio::test]
    async fn connections_without_a_password_are_evicted_first() {
        let slots = Slots::new("a test", 3, 3);
        let miner = slots.take(home()).unwrap();
        miner.trust();
        let first = slots.take(home()).unwrap();
        let second = slots.take(home()).unwrap();
        let _third = slots.take(home()).unwrap();
        first.evicted().await;
        assert!(miner.is_trusted() && !first.is_trusted() && !leaves(&miner) && !leaves(&second));
        drop(first);
        assert_eq!(slots.taken(), 3, "a slot is freed only once");
    }

    #[test]
    fn one_address_cannot_take_every_place() {
        let slots = Slots::new("a test", 10, 2);
        let held: Vec<Slot> = (0..5).map(|_| slots.take(stranger(1)).unwrap()).collect();
        assert_eq!(held.iter().filter(|slot| !leaves(slot)).count(), 2);
        let _one = held[3].request();
        let _other = held[4].request();
        assert!(slots.take(stranger(1)).is_none());
        assert!(slots.take(stranger(2)).is_some());
    }

    #[tokio::test]
    async fn connections_that_do_not_close_are_bounded_and_newcomers_wait_for_those_that_do() {
        let slots = Slots::new("a test", 2, 2);
        let mut held = Vec::new();
        while let Some(slot) = slots.enter(home()).await {
            held.push(slot);
        }
        assert_eq!(held.len(), 2 + LEAVING);
        // However many arrive at once: each idle one closes, and the next gets its slot.
        for slot in held {
            tokio::spawn(async move { slot.evicted().await });
        }
        for _ in 0..1000 {
            let slot = slots.enter(home()).await.unwrap();
            tokio::spawn(async move { slot.evicted().await });
        }
    }

    #[test]
    fn an_answer_that_is_being_sent_keeps_its_connection() {
        let slots = Slots::new("a test", 1, 1);
        let reading = slots.take(home()).unwrap();
        let unsent = Arc::new(AtomicUsize::new(5));
        reading.count_unsent(Arc::clone(&unsent));
        assert!(slots.take(home()).is_none());
        unsent.store(0, Ordering::Relaxed);
        assert!(slots.take(home()).is_some());
    }
}
