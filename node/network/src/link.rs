//! The per-peer state that the `Network` handle, the driver and the peer's session share. Every connected or
//! configured peer has one `Link`.

use super::bucket::Bucket;
use super::config::{BYTES_PER_TOKEN, NetworkLimits, REQUEST_SLOTS};
use super::event::Waiting;
use super::health::{Health, LinkHealth};
use super::kind::Topic;
use super::lock::lock;
use super::name::PeerName;
use super::outbox::{Outbox, SharedQuota};
use super::pacing::Pacer;
use super::policy::{AdmissionPolicy, Outcome, SYNC_ONLY_TIMEOUT};
use super::stall_notice::StallNotice;
use super::transfer::LongDownloads;
use super::unsent_queries::UnsentQueries;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use synod_types::PublicKey;
use tokio::sync::{Notify, Semaphore, watch};

/// Information about a connected peer.
#[derive(Clone, Debug)]
pub struct PeerInfo {
    /// The peer's id.
    pub name: PeerName,
    /// The remote address of the connection, which may belong to a proxy.
    pub address: SocketAddr,
    /// True if this node dialled the connection.
    pub outbound: bool,
    /// True if the peer is a configured peer or a committee member.
    pub trusted: bool,
    /// The software name and version that the peer reported.
    pub agent: String,
    /// The time since the peer completed the handshake.
    pub connected_for: Duration,
    /// The peer's reputation score, which each fault that the node reports lowers. The best score is 0, and
    /// the peer is banned at −80.
    pub standing: f64,
    /// The peer's gossipsub score, which includes the score from reported faults.
    pub score: f64,
    /// The number of direct messages queued for the peer.
    pub queued: usize,
    /// The number of bytes that have arrived of a long direct message that is still incomplete, or 0.
    pub receiving_bytes: usize,
    /// The validator keys that the peer has proven to hold.
    pub keys: Vec<PublicKey>,
}

/// The status and recent statistics of the link to a peer that is connected or should be.
#[derive(Clone, Copy, Debug)]
pub struct LinkInfo {
    /// The peer's id.
    pub name: PeerName,
    /// True if the peer is connected.
    pub connected: bool,
    /// The link's recent round-trip times and failures.
    pub health: LinkHealth,
}

/// The state of one peer, shared by the network handle, the driver and the peer's session.
pub(super) struct Link {
    pub(super) name: PeerName,
    /// True if the peer is a configured peer or a committee member.
    trusted: AtomicBool,
    pub(super) outbox: Outbox,
    /// The number of the peer's events that the node has not finished handling.
    pub(super) waiting: Waiting,
    /// Limits the number of the peer's requests that are served concurrently.
    pub(super) serving: Arc<Semaphore>,
    /// Limits this node's requests to the peer.
    pub(super) pacer: Pacer,
    pub(super) unsent_queries: UnsentQueries,
    pub(super) health: Health,
    pub(super) long_downloads: LongDownloads,
    /// A human-readable reason why the last dial did not lead to a session.
    pub(super) dial_problem: watch::Sender<String>,
    receiving_bytes: AtomicUsize,
    bucket: Mutex<Bucket>,
    /// Counts the requests beyond the peer's limits that cost no penalty.
    tolerated_excess: Mutex<Bucket>,
    live: Mutex<Option<Live>>,
    went_down: Notify,
    scores: Mutex<Scores>,
    /// The topics that the peer is subscribed to, one bit each.
    topics: watch::Sender<u8>,
}

/// The details of a peer's connection, which exist only while the peer is connected.
struct Live {
    address: SocketAddr,
    outbound: bool,
    agent: String,
    since: Instant,
    outcome: Outcome,
    /// The time when the peer last responded to a request.
    answered_at: Instant,
    /// The peer's newest notice on this connection.
    stall: StallNotice,
}

#[derive(Clone, Copy, Default)]
struct Scores {
    standing: f64,
    score: f64,
}

impl Link {
    /// Creates the state for a peer. The send queue of an untrusted peer also counts against the shared
    /// `quota`.
    pub(super) fn new(
        name: PeerName,
        trusted: bool,
        limits: &NetworkLimits,
        quota: &Arc<SharedQuota>,
    ) -> Self {
        let quota = (!trusted).then(|| Arc::clone(quota));
        Self {
            name,
            trusted: AtomicBool::new(trusted),
            outbox: Outbox::new(limits.outbox_messages, limits.outbox_bytes, quota),
            waiting: Waiting::default(),
            serving: Arc::new(Semaphore::new(limits.serving.0)),
            pacer: Pacer::new(Instant::now()),
            unsent_queries: UnsentQueries::default(),
            health: Health::default(),
            long_downloads: LongDownloads::default(),
            dial_problem: watch::Sender::new("no answer".to_owned()),
            receiving_bytes: AtomicUsize::new(0),
            bucket: Mutex::new(Bucket::new(limits.request_burst, limits.requests_per_second, Instant::now())),
            tolerated_excess: Mutex::new(Bucket::new(2 * REQUEST_SLOTS as u32, 1, Instant::now())),
            live: Mutex::default(),
            went_down: Notify::new(),
            scores: Mutex::default(),
            topics: watch::Sender::new(0),
        }
    }

    pub(super) fn is_trusted(&self) -> bool {
        self.trusted.load(Ordering::Relaxed)
    }

    /// Marks the peer as trusted, after it has been identified as a committee member.
    pub(super) fn trust(&self) {
        self.trusted.store(true, Ordering::Relaxed);
        self.outbox.exempt_from_quota();
    }

    pub(super) fn mark_connected(
        &self,
        address: SocketAddr,
        outbound: bool,
        agent: String,
        outcome: Outcome,
    ) {
        let is_sync_only = outcome.sync_only_epoch.is_some();
        let since = Instant::now();
        *lock(&self.live) = Some(Live {
            address,
            outbound,
            agent,
            since,
            outcome,
            answered_at: since,
            stall: StallNotice::default(),
        });
        // Votes stay queued while a link is down. Discard them if the peer is no longer admitted.
        while is_sync_only && self.outbox.try_next().is_some() {}
        self.outbox.open();
        self.health.record_reconnection();
    }

    /// Returns true if the peer is not admitted, and is connected only so that this node can sync from it
    /// (see `handshake`).
    pub(super) fn is_sync_only(&self) -> bool {
        lock(&self.live).as_ref().is_some_and(|live| live.outcome.sync_only_epoch.is_some())
    }

    pub(super) fn record_stall_notice(&self, notice: StallNotice) {
        if let Some(live) = &mut *lock(&self.live) {
            live.stall.update(notice);
        }
    }

    pub(super) fn is_stalled(&self) -> bool {
        lock(&self.live).as_ref().is_some_and(|live| live.stall.is_stalled)
    }

    pub(super) fn record_response_time(&self, now: Instant) {
        lock(&self.live).iter_mut().for_each(|live| live.answered_at = now);
    }

    /// Returns true if the peer must be disconnected because `policy` changes its access rights. Also returns
    /// true if the peer is connected only so that this node can sync from it, and has not responded for too
    /// long.
    pub(super) fn must_disconnect_under(&self, policy: &AdmissionPolicy, now: Instant) -> bool {
        lock(&self.live).as_ref().is_some_and(|live| {
            let is_idle = now.saturating_duration_since(live.answered_at) > SYNC_ONLY_TIMEOUT;
            !policy.leaves_access_unchanged(self.name, &live.outcome)
                || (live.outcome.sync_only_epoch.is_some() && is_idle)
        })
    }

    pub(super) fn mark_disconnected(&self) {
        *lock(&self.live) = None;
        self.set_receiving_bytes(0);
        self.went_down.notify_waiters();
    }

    /// Runs `request`. Abandons it and returns `None` if the link goes down.
    ///
    /// A connection that this node closes does not wake its streams. Their requests would keep their slots until
    /// they time out, which would delay the requests on the next connection.
    pub(super) async fn run_until_disconnected<T>(&self, request: impl Future<Output = T>) -> Option<T> {
        let went_down = self.went_down.notified();
        if !self.is_up() {
            return None;
        }
        tokio::select! {
            biased;
            done = request => Some(done),
            () = went_down => None,
        }
    }

    /// Updates [`PeerInfo::receiving_bytes`].
    pub(super) fn set_receiving_bytes(&self, bytes: usize) {
        self.receiving_bytes.store(bytes, Ordering::Relaxed);
    }

    pub(super) fn is_up(&self) -> bool {
        lock(&self.live).is_some()
    }

    pub(super) fn is_loopback(&self) -> bool {
        lock(&self.live).as_ref().is_some_and(|live| live.address.ip().to_canonical().is_loopback())
    }

    /// Records that the peer has subscribed to a topic, or unsubscribed.
    pub(super) fn set_subscribed(&self, topic: Topic, now: bool) {
        let bit = 1 << topic as u8;
        self.topics.send_modify(|topics| if now { *topics |= bit } else { *topics &= !bit });
    }

    /// Forgets the subscriptions, after the peer's last connection has closed.
    pub(super) fn clear_subscriptions(&self) {
        self.topics.send_replace(0);
    }

    /// Returns true if the peer is connected and admitted, but gossip does not reach it.
    pub(super) fn lacks_gossip(&self) -> bool {
        self.is_up() && !self.is_sync_only() && *self.topics.borrow() != all_topics()
    }

    /// Resolves once the peer is subscribed to every topic, so that gossip reaches it.
    pub(super) async fn wait_until_subscribed(&self) {
        let reached = self.topics.subscribe().wait_for(|topics| *topics == all_topics()).await.is_ok();
        assert!(reached, "the sender lives as long as the link");
    }

    /// Takes a token from the peer's rate limiter. Returns false if the peer has exceeded its request rate.
    pub(super) fn take_request_token(&self) -> bool {
        lock(&self.bucket).take(Instant::now())
    }

    /// Counts a request beyond the peer's limits. Returns false if the peer sends too many to be honest.
    ///
    /// During a long pause of this node or of the link, an honest peer's requests time out, and it sends new ones.
    /// All of them then arrive together, and exceed its slots.
    pub(super) fn take_excess_request_token(&self) -> bool {
        lock(&self.tolerated_excess).take(Instant::now())
    }

    /// Returns how long to pause reading from the peer until it is back within its rate limit.
    pub(super) fn rate_limit_delay(&self) -> Duration {
        lock(&self.bucket).time_until_out_of_debt(Instant::now())
    }

    /// Deducts the cost of a request or a response from the peer's rate limiter.
    pub(super) fn charge(&self, tokens: u32) {
        lock(&self.bucket).charge(tokens);
    }

    /// Deducts the cost of `bytes` response bytes, which may be a fraction of a token, from the peer's rate
    /// limiter.
    pub(super) fn charge_bytes(&self, bytes: usize) {
        lock(&self.bucket).charge_fraction(bytes, BYTES_PER_TOKEN);
    }

    pub(super) fn set_scores(&self, standing: f64, score: f64) {
        *lock(&self.scores) = Scores { standing, score };
    }

    pub(super) fn info(&self) -> Option<PeerInfo> {
        let live = lock(&self.live);
        let live = live.as_ref()?;
        let scores = *lock(&self.scores);
        Some(PeerInfo {
            name: self.name,
            address: live.address,
            outbound: live.outbound,
            trusted: self.is_trusted(),
            agent: live.agent.clone(),
            connected_for: live.since.elapsed(),
            standing: scores.standing,
            score: scores.score,
            queued: self.outbox.len(),
            receiving_bytes: self.receiving_bytes.load(Ordering::Relaxed),
            keys: live.outcome.keys.clone(),
        })
    }
}

fn all_topics() -> u8 {
    Topic::ALL.iter().fold(0, |bits, topic| bits | 1 << *topic as u8)
}

/// The shared state of all peers, keyed by peer id.
#[derive(Default)]
pub(super) struct Links(Mutex<BTreeMap<PeerName, Arc<Link>>>);

impl Links {
    pub(super) fn find(&self, name: &PeerName) -> Option<Arc<Link>> {
        lock(&self.0).get(name).cloned()
    }

    pub(super) fn insert(&self, link: Arc<Link>) {
        lock(&self.0).insert(link.name, link);
    }

    pub(super) fn remove(&self, name: &PeerName) {
        lock(&self.0).remove(name);
    }

    /// Returns true if a long download or a long direct message from any peer is arriving.
    pub(super) fn has_long_download(&self) -> bool {
        lock(&self.0).values().any(|link| {
            link.long_downloads.is_any_running() || link.receiving_bytes.load(Ordering::Relaxed) > 0
        })
    }

    pub(super) fn has_recent_long_download(&self, now: Instant) -> bool {
        lock(&self.0).values().any(|link| link.long_downloads.is_any_recent(now))
    }

    pub(super) fn infos(&self) -> Vec<PeerInfo> {
        lock(&self.0).values().filter_map(|link| link.info()).collect()
    }

    /// Returns the link statistics of all connected or trusted peers.
    pub(super) fn link_statistics(&self) -> Vec<LinkInfo> {
        let now = Instant::now();
        let info = |link: &Arc<Link>| LinkInfo {
            name: link.name,
            connected: link.is_up(),
            health: link.health.summary(now),
        };
        lock(&self.0).values().filter(|link| link.is_trusted() || link.is_up()).map(info).collect()
    }

    /// Returns the committee members and configured peers, whether or not they are connected.
    pub(super) fn trusted(&self) -> std::collections::BTreeSet<PeerName> {
        lock(&self.0).values().filter(|link| link.is_trusted()).map(|link| link.name).collect()
    }
}
