//! Enforces the connection limits of a listener, in total and per address.
//!
//! At the limit, a new connection waits ([`super::admission`]). It evicts the longest-idle connection of the
//! address that has the most connections, once that connection has had time to send a request. A connection
//! is idle if it has no request in progress; WebSockets and long polls are never idle.
//!
//! If the server requires a password, unauthenticated connections are evicted first, so that third parties
//! cannot lock out miners. A connection that has presented an access token counts against its caller instead
//! of its address. If that caller is at its limit, the connection is *parked*: it gives up its slot and counts
//! against the queue, so that it does not block other callers behind the same proxy.
//!
//! One caller's parked connections may fill a quarter of the queue. Further requests, and those that wait
//! another 10 s, get HTTP 429. While connections wait, responses carry `Connection: close`. Loopback clients
//! without tokens are exempt from the limit for one caller.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hyper::header::{self, HeaderValue};
use hyper::{Response, StatusCode};
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use super::client::Client;
use super::proxies::TrustedProxies;

/// How many connections may be open beyond the server's limit while evicted connections are still closing. At
/// that number, new connections wait.
pub(crate) const LEAVING: usize = 4;
/// The default time for which a connection waits for a slot.
pub(crate) const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);
/// The default time that a connection has to send a request before it may be evicted.
const IDLE_GRACE: Duration = Duration::from_millis(500);
/// "Too many connections" is logged at most this often.
const LOG_PAUSE: Duration = Duration::from_mins(1);

/// The connection limits of one listener.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ConnectionLimits {
    pub(crate) total: usize,
    /// The limit for each client. Loopback and trusted proxies are exempt.
    pub(crate) per_client: usize,
    /// The maximum number of connections that wait for a slot.
    pub(crate) queue: usize,
    pub(crate) queue_timeout: Duration,
    pub(crate) idle_grace: Duration,
}

impl ConnectionLimits {
    pub(crate) fn new(total: usize, per_client: usize, queue: usize) -> Self {
        Self { total, per_client, queue, queue_timeout: QUEUE_TIMEOUT, idle_grace: IDLE_GRACE }
    }
}

/// Returns the capacity of the queue for a listener without a setting for it.
pub(crate) fn default_queue_capacity(connections: usize) -> usize {
    connections / 4
}

/// The limit that keeps a connection from getting a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Full {
    Client,
    Listener,
}

/// Tracks the open connections of one listener, and enforces their limits.
#[derive(Debug)]
pub(crate) struct Slots {
    /// The listener's name in the log.
    listener: &'static str,
    limits: ConnectionLimits,
    proxies: TrustedProxies,
    connections: Mutex<Connections>,
    /// Signals that a connection has closed, or counts against another client.
    changed: Notify,
}

#[derive(Debug, Default)]
struct Connections {
    next: u64,
    /// The open connections, keyed by a number that increases in order of arrival.
    open: BTreeMap<u64, Connection>,
    /// The clients that have new connections in the queue.
    queued: BTreeSet<Client>,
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
    /// While the connection is parked, the channel that resumes its request.
    parked: Option<oneshot::Sender<()>>,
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
        let limits = ConnectionLimits::new(most, most_of_one, default_queue_capacity(most));
        Self::with_limits(listener, limits, TrustedProxies::default())
    }

    pub(crate) fn with_limits(
        listener: &'static str,
        limits: ConnectionLimits,
        proxies: TrustedProxies,
    ) -> Arc<Self> {
        Arc::new(Self { listener, limits, proxies, connections: Mutex::default(), changed: Notify::new() })
    }

    pub(super) fn listener_name(&self) -> &'static str {
        self.listener
    }

    pub(super) fn limits(&self) -> ConnectionLimits {
        self.limits
    }

    /// Resolves when a slot may have become available.
    pub(super) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Gives a new connection a slot, closing an idle connection if necessary.
    pub(super) fn take(self: &Arc<Self>, address: IpAddr) -> Result<Slot, Full> {
        let client = Client::from(address);
        let mut connections = self.connections();
        let limited_client = if self.proxies.contains(address) { None } else { Some(&client) };
        self.evict_if_full(&mut connections, limited_client)?;
        let number = connections.next;
        let leave = Arc::new(Notify::new());
        connections.next += 1;
        let connection = Connection {
            client,
            trusted: false,
            requests: 0,
            unsent: Arc::default(),
            idle_since: Instant::now(),
            parked: None,
            leaving: false,
            leave: Arc::clone(&leave),
        };
        connections.open.insert(number, connection);
        Ok(Slot { slots: Arc::clone(self), number, leave })
    }

    /// Gives slots to parked connections, oldest first, and returns the number that stay parked.
    pub(super) fn resume_parked(&self) -> usize {
        let mut connections = self.connections();
        let parked: Vec<_> = connections.parked().map(|(number, client)| (number, client.clone())).collect();
        let mut blocked = BTreeSet::new();
        for (number, client) in parked {
            if blocked.contains(&client) || self.evict_if_full(&mut connections, Some(&client)).is_err() {
                blocked.insert(client);
            } else if let Some(resume) = connections.open.get_mut(&number).and_then(|open| open.parked.take())
            {
                // The request may have timed out, in which case its connection is about to close.
                let _ = resume.send(());
            }
        }
        connections.parked().count()
    }

    /// Records which clients have new connections in the queue.
    pub(super) fn set_queued(&self, clients: BTreeSet<Client>) {
        self.connections().queued = clients;
    }

    /// Returns the number of slots that each client holds.
    pub(super) fn count_by_client(&self) -> HashMap<Client, usize> {
        self.connections().count_by_client()
    }

    pub(super) fn count_refusal(&self) {
        let mut connections = self.connections();
        connections.unlogged.refused += 1;
        self.log_overload(&mut connections);
    }

    /// Frees a slot if necessary. `client` is `None` if only the total limit applies.
    fn evict_if_full(&self, connections: &mut Connections, client: Option<&Client>) -> Result<(), Full> {
        if connections.open.len() - connections.parked().count() >= self.limits.total + LEAVING {
            return Err(Full::Listener);
        }
        if let Some(client) = client {
            self.evict_if_client_at_limit(connections, client).ok_or(Full::Client)?;
        }
        if connections.holding_slots().count() >= self.limits.total {
            connections.evict(self.limits.idle_grace, |_| true).ok_or(Full::Listener)?;
        }
        self.log_overload(connections);
        Ok(())
    }

    /// Evicts one of the client's idle connections if the client is at its limit. Returns `None` if none of
    /// them is idle.
    fn evict_if_client_at_limit(&self, connections: &mut Connections, client: &Client) -> Option<()> {
        let of_one = connections.holding_slots().filter(|connection| connection.client == *client).count();
        if of_one >= self.limits.per_client && !client.is_local() {
            connections.evict(self.limits.idle_grace, |connection| connection.client == *client)?;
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
        let (address, most) = connections.busiest_client();
        tracing::warn!(
            listener = self.listener, connections = connections.open.len(), %address, of_this_address = most, closed, refused,
            "too many connections: idle ones are closed, and new ones are refused if they find no place in the \
             queue or wait too long"
        );
    }

    /// Returns the number of open connections.
    pub(crate) fn open_count(&self) -> usize {
        self.connections().open.len()
    }

    /// Returns the number of connections that have no request in progress.
    #[cfg(test)]
    pub(crate) fn idle_count(&self) -> usize {
        self.connections().open.values().filter(|connection| !connection.is_busy()).count()
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Connection {
    fn has_slot(&self) -> bool {
        !self.leaving && self.parked.is_none()
    }

    fn is_busy(&self) -> bool {
        self.requests > 0 || self.unsent.load(Ordering::Relaxed) > 0
    }
}

impl Connections {
    fn holding_slots(&self) -> impl Iterator<Item = &Connection> {
        self.open.values().filter(|connection| connection.has_slot())
    }

    fn parked(&self) -> impl Iterator<Item = (u64, &Client)> {
        let parked = self.open.iter().filter(|(_, connection)| connection.parked.is_some());
        parked.map(|(number, connection)| (*number, &connection.client))
    }

    fn count_by_client(&self) -> HashMap<Client, usize> {
        let mut held = HashMap::new();
        self.holding_slots().for_each(|connection| *held.entry(connection.client.clone()).or_insert(0) += 1);
        held
    }

    fn busiest_client(&self) -> (Client, usize) {
        let held = self.count_by_client().into_iter().max_by_key(|(client, held)| (*held, client.clone()));
        held.unwrap_or((IpAddr::from([0; 4]).into(), 0))
    }

    /// Tells one idle connection that satisfies `among` to close. Returns `None` if there is no such
    /// connection, or if the first choice has been idle for less than `grace`.
    fn evict(&mut self, grace: Duration, among: impl Fn(&Connection) -> bool) -> Option<()> {
        let held = self.count_by_client();
        let idle = self
            .open
            .values_mut()
            .filter(|connection| !connection.is_busy() && connection.has_slot() && among(connection));
        // On a tie, `min_by_key` picks the oldest connection.
        let connection = idle.min_by_key(|connection| {
            (connection.trusted, Reverse(held[&connection.client]), connection.idle_since)
        })?;
        // The connection's request may be on its way. Choosing another connection instead would let a stream
        // of new connections evict those of authenticated and modest clients.
        if connection.idle_since.elapsed() < grace {
            return None;
        }
        connection.leaving = true;
        connection.leave.notify_one();
        self.unlogged.closed += 1;
        Some(())
    }
}

impl Slot {
    /// Returns the proxies that the connection's listener trusts.
    pub(crate) fn proxies(&self) -> &TrustedProxies {
        &self.slots.proxies
    }

    /// Marks the connection as authenticated, so that it is evicted last.
    pub(crate) fn mark_authenticated(&self) {
        self.update_connection(|connection| connection.trusted = true);
    }

    /// Counts the connection against `client`, such as the holder of the access token in its request. Returns
    /// false if that client is at its connection limit and has no idle connection to close.
    pub(crate) fn claim(&self, client: &Client) -> bool {
        let mut connections = self.slots.connections();
        if connections.open.get(&self.number).is_some_and(|connection| connection.client == *client) {
            return true;
        }
        let has_room = self.slots.evict_if_client_at_limit(&mut connections, client).is_some();
        if has_room && let Some(connection) = connections.open.get_mut(&self.number) {
            connection.client = client.clone();
            connection.trusted = matches!(client, Client::Named(_));
            self.slots.changed.notify_one();
        }
        has_room
    }

    /// Like [`Self::claim`], but waits if `client` is at its limit. Returns false if the client has used its
    /// share of the queue or the wait times out, after which the connection must be closed.
    pub(crate) async fn claim_or_wait(&self, client: &Client) -> bool {
        if self.claim(client) {
            return true;
        }
        if let Some(resumed) = self.park(client)
            && tokio::time::timeout(self.slots.limits.queue_timeout, resumed).await.is_ok()
        {
            return true;
        }
        self.slots.count_refusal();
        false
    }

    fn park(&self, client: &Client) -> Option<oneshot::Receiver<()>> {
        let mut connections = self.slots.connections();
        // Half of the queue stays free for new connections, and a client gets at most half of the rest.
        let free = (self.slots.limits.queue / 2).saturating_sub(connections.parked().count());
        if connections.parked().filter(|(_, parked)| *parked == client).count() >= free {
            return None;
        }
        let (resume, resumed) = oneshot::channel();
        let connection = connections.open.get_mut(&self.number)?;
        connection.client = client.clone();
        connection.trusted = matches!(client, Client::Named(_));
        connection.parked = Some(resume);
        self.slots.changed.notify_one();
        Some(resumed)
    }

    /// Makes `response` the connection's last if another connection waits for its slot. Unlike an eviction,
    /// this cannot lose a request that the client is about to send.
    pub(crate) fn close_if_contended<B>(&self, response: &mut Response<B>) {
        if response.status() != StatusCode::SWITCHING_PROTOCOLS && self.is_contended() {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
    }

    /// Returns true if a waiting connection could use this connection's slot.
    pub(super) fn is_contended(&self) -> bool {
        let connections = self.slots.connections();
        let Some(own) = connections.open.get(&self.number) else { return false };
        let is_full = connections.holding_slots().count() >= self.slots.limits.total;
        let mut waiting = connections.queued.iter().chain(connections.parked().map(|(_, client)| client));
        waiting.any(|client| is_full || *client == own.client)
    }

    /// Returns true if the connection has authenticated.
    pub(crate) fn is_authenticated(&self) -> bool {
        self.slots.connections().open.get(&self.number).is_some_and(|connection| connection.trusted)
    }

    /// Sets the counter of unsent response bytes. The connection counts as busy while that counter is above
    /// zero.
    pub(crate) fn set_unsent_counter(&self, unsent: Arc<AtomicUsize>) {
        self.update_connection(|connection| connection.unsent = unsent);
    }

    /// Marks the connection as busy until the returned guard is dropped.
    pub(crate) fn busy_guard(&self) -> UnderWay<'_> {
        self.mark_busy();
        UnderWay(self)
    }

    /// Marks the connection as busy until [`Self::unmark_busy`], as for the lifetime of a WebSocket.
    pub(crate) fn mark_busy(&self) {
        self.update_connection(|connection| connection.requests += 1);
    }

    /// Records that a request has finished or a WebSocket has closed, which undoes one call of `mark_busy`. With
    /// nothing else in progress, the connection becomes idle and may be evicted.
    pub(crate) fn unmark_busy(&self) {
        self.update_connection(|connection| {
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

    fn update_connection(&self, change: impl FnOnce(&mut Connection)) {
        if let Some(connection) = self.slots.connections().open.get_mut(&self.number) {
            change(connection);
        }
    }
}

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.0.unmark_busy();
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.slots.connections().open.remove(&self.number);
        self.slots.changed.notify_one();
    }
}

#[cfg(test)]
mod tests;
