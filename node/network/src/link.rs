//! The state of one peer that the handle, the driver and the peer's session share. Each connected or
//! configured peer has one.

use super::bucket::Bucket;
use super::config::{KIB, NetworkLimits};
use super::event::Waiting;
use super::health::{Health, LinkHealth};
use super::kind::Topic;
use super::name::PeerName;
use super::outbox::{Outbox, SharedQuota};
use super::policy::{AdmissionPolicy, Outcome, SYNC_ONLY_TIMEOUT};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use synod_types::PublicKey;
use tokio::sync::{Semaphore, watch};

/// An answer of this many bytes costs as much as one request.
pub(super) const BYTES_PER_TOKEN: usize = 32 * KIB;

/// A connected peer, as the node sees it.
#[derive(Clone, Debug)]
pub struct PeerInfo {
    /// The peer.
    pub name: PeerName,
    /// The socket on its side of the connection (or a proxy's).
    pub address: SocketAddr,
    /// Whether we dialled.
    pub outbound: bool,
    /// Whether it is configured, reserved, or a learnt member.
    pub trusted: bool,
    /// The program and version that it sent.
    pub agent: String,
    /// How long ago it sent its hello.
    pub connected_for: Duration,
    /// Its score from the node's demerits: 0 is good, and at −80 it is dropped.
    pub standing: f64,
    /// Its gossip score, which includes `standing`.
    pub score: f64,
    /// How many direct messages wait to be sent to it.
    pub queued: usize,
    /// The validator keys that it has proved to have. An older release proves none.
    pub keys: Vec<PublicKey>,
}

/// A peer that is connected or should be, and how its link behaved lately.
#[derive(Clone, Copy, Debug)]
pub struct LinkInfo {
    /// The peer.
    pub name: PeerName,
    /// Whether it is connected.
    pub connected: bool,
    /// Whether it is connected, and its release reads nothing of [`Network::send_new`](super::Network::send_new).
    pub is_old: bool,
    /// The evidence.
    pub health: LinkHealth,
}

/// The shared state of one peer.
pub(super) struct Link {
    pub(super) name: PeerName,
    /// Whether it is configured, reserved, or a learnt member.
    trusted: AtomicBool,
    pub(super) outbox: Outbox,
    /// How many of its events wait for the node.
    pub(super) waiting: Waiting,
    /// How many of its requests may be served at a time.
    pub(super) serving: Arc<Semaphore>,
    pub(super) health: Health,
    /// Why the last dial led to no session, for people.
    pub(super) dial_problem: watch::Sender<String>,
    bucket: Mutex<Bucket>,
    live: Mutex<Option<Live>>,
    scores: Mutex<Scores>,
    /// The topics that the peer is subscribed to, one bit each.
    topics: watch::Sender<u8>,
}

/// Known only while the link is up.
struct Live {
    address: SocketAddr,
    outbound: bool,
    agent: String,
    since: Instant,
    is_old: bool,
    outcome: Outcome,
    /// When it last answered a question.
    answered_at: Instant,
}

#[derive(Clone, Copy, Default)]
struct Scores {
    standing: f64,
    score: f64,
}

impl Link {
    /// A peer's link. A stranger's queue also counts towards the limit of `quota`.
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
            health: Health::default(),
            dial_problem: watch::Sender::new("no answer".to_owned()),
            bucket: Mutex::new(Bucket::new(limits.request_burst, limits.requests_per_second, Instant::now())),
            live: Mutex::default(),
            scores: Mutex::default(),
            topics: watch::Sender::new(0),
        }
    }

    pub(super) fn is_trusted(&self) -> bool {
        self.trusted.load(Ordering::Relaxed)
    }

    /// Trusts the peer from now on, because it turned out to be a member.
    pub(super) fn trust(&self) {
        self.trusted.store(true, Ordering::Relaxed);
        self.outbox.leave_quota();
    }

    pub(super) fn up(
        &self,
        address: SocketAddr,
        outbound: bool,
        agent: String,
        is_old: bool,
        outcome: Outcome,
    ) {
        let is_sync_only = outcome.sync_only_epoch.is_some();
        let since = Instant::now();
        *lock(&self.live) =
            Some(Live { address, outbound, agent, since, is_old, outcome, answered_at: since });
        // Votes wait while a link is down, and the peer may have lost its place since.
        while is_sync_only && self.outbox.try_next().is_some() {}
        self.outbox.open();
        self.health.is_back();
    }

    /// Whether the peer is connected only to help this node catch up (`handshake`).
    pub(super) fn is_sync_only(&self) -> bool {
        lock(&self.live).as_ref().is_some_and(|live| live.outcome.sync_only_epoch.is_some())
    }

    pub(super) fn answered(&self, now: Instant) {
        lock(&self.live).iter_mut().for_each(|live| live.answered_at = now);
    }

    /// Whether the peer is connected, and would not get its present role under this policy.
    pub(super) fn has_lost_role(&self, policy: &AdmissionPolicy, now: Instant) -> bool {
        lock(&self.live).as_ref().is_some_and(|live| {
            let is_idle = now.saturating_duration_since(live.answered_at) > SYNC_ONLY_TIMEOUT;
            !policy.keeps_role(self.name, &live.outcome)
                || (live.outcome.sync_only_epoch.is_some() && is_idle)
        })
    }

    pub(super) fn down(&self) {
        *lock(&self.live) = None;
    }

    pub(super) fn is_up(&self) -> bool {
        lock(&self.live).is_some()
    }

    /// Whether the peer's release is an older one; `None` while the link is down.
    pub(super) fn is_old(&self) -> Option<bool> {
        lock(&self.live).as_ref().map(|live| live.is_old)
    }

    pub(super) fn is_near(&self) -> bool {
        lock(&self.live).as_ref().is_some_and(|live| live.address.ip().to_canonical().is_loopback())
    }

    /// Records that the peer has subscribed to a topic, or unsubscribed.
    pub(super) fn subscribed(&self, topic: Topic, now: bool) {
        let bit = 1 << topic as u8;
        self.topics.send_modify(|topics| if now { *topics |= bit } else { *topics &= !bit });
    }

    /// Forgets the subscriptions, after the peer's last connection has closed.
    pub(super) fn unsubscribe(&self) {
        self.topics.send_replace(0);
    }

    /// Resolves once the peer is subscribed to every topic, so that gossip reaches it.
    pub(super) async fn reachable_by_gossip(&self) {
        let all = Topic::ALL.iter().fold(0, |bits, topic| bits | 1 << *topic as u8);
        let reached = self.topics.subscribe().wait_for(|topics| *topics == all).await.is_ok();
        assert!(reached, "the sender lives as long as the link");
    }

    /// Takes one token for a request.
    pub(super) fn may_ask(&self) -> bool {
        lock(&self.bucket).take(Instant::now())
    }

    /// How long to pause reading from the peer, because it asked for more than its share.
    pub(super) fn debt(&self) -> Duration {
        lock(&self.bucket).debt(Instant::now())
    }

    /// Charges a question, or an answer's size.
    pub(super) fn charge(&self, tokens: u32) {
        lock(&self.bucket).charge(tokens);
    }

    /// Takes the cost of so many bytes, which may be less than a token.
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
            keys: live.outcome.keys.clone(),
        })
    }
}

/// All links, by name.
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

    pub(super) fn infos(&self) -> Vec<PeerInfo> {
        lock(&self.0).values().filter_map(|link| link.info()).collect()
    }

    /// The links to peers that are connected or should be.
    pub(super) fn healths(&self) -> Vec<LinkInfo> {
        let now = Instant::now();
        let info = |link: &Arc<Link>| LinkInfo {
            name: link.name,
            connected: link.is_up(),
            is_old: link.is_old() == Some(true),
            health: link.health.summary(now),
        };
        lock(&self.0).values().filter(|link| link.is_trusted() || link.is_up()).map(info).collect()
    }

    /// The members and the configured peers, connected or not.
    pub(super) fn trusted(&self) -> std::collections::BTreeSet<PeerName> {
        lock(&self.0).values().filter(|link| link.is_trusted()).map(|link| link.name).collect()
    }
}

/// No code that holds these locks can fail half-way, so the value is intact even if a lock is poisoned.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
