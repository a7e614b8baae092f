//! The peer table, which tracks each peer's connections, dial schedule and score.
//!
//! The libp2p swarm never redials on its own, so this table schedules the dials. The back-off doubles, has
//! jitter, and is reset by a valid hello. The table dials configured addresses, and addresses that committee
//! members have signed ([`Peers::replace_learnt_members`]). A configured address is tried first, so that a proxy between two
//! nodes stays in use. If that address fails, every second attempt uses the signed address, in case the
//! member has moved.
//!
//! If there are two connections to one peer, [`connection_to_keep`] picks the connection to keep, and both
//! sides make the same choice. The redundant connection stays open until the other side is certain to have
//! the surviving connection. A side that lost its first connection before it had the second would treat the
//! peer as disconnected.

use super::config::{LearntPeer, NetworkLimits, REDIAL_MEMBER, REDIAL_RESERVED, Timeouts};
use super::endpoint::Endpoint;
use super::link::{Link, Links};
use super::lookup::Source;
use super::name::{PeerAddress, PeerName};
use super::outbox::SharedQuota;
use libp2p::swarm::ConnectionId;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// A live connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Connection {
    pub(super) id: ConnectionId,
    pub(super) outbound: bool,
    pub(super) address: SocketAddr,
    pub(super) since: Instant,
}

/// How long a duplicate connection to a peer stays open, unused, before it is closed. The delay gives the
/// peer time to establish the connection that both sides keep.
const LINGERING: Duration = Duration::from_secs(1);
/// The initial and the maximum back-off for redialling a peer after one side rejected the other as not
/// allowlisted. A node that has just been added to the allowlist may therefore wait up to the maximum to
/// connect.
const REFUSED_PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(5));

/// The maximum number of wrong addresses that are remembered per peer. An address is wrong if dialling it
/// reached a node with a different peer id.
const MAX_WRONG_SOCKETS: usize = 16;

/// A handle to a peer's running session task.
pub(super) struct Running {
    pub(super) connection: ConnectionId,
    /// Cancels the session when dropped.
    pub(super) cancel: Option<oneshot::Sender<()>>,
    /// True if the connection has closed. The session then reads the data that has already arrived, and ends
    /// on its own.
    pub(super) draining: bool,
    /// Resolves when the session has ended. The peer's next session waits for it.
    pub(super) over: oneshot::Receiver<()>,
}

/// The addresses at which to dial a peer, and who supplied them, such as the operator or the peer itself.
type DialTarget = (Vec<Endpoint>, Source);

/// The redial state of a peer that this node keeps a connection to.
pub(super) struct Dialling {
    endpoints: Vec<Endpoint>,
    source: Source,
    /// The addresses that a configured peer has announced for itself, if it is a committee member.
    announced: Option<DialTarget>,
    /// The addresses at which a different node responded in the latest attempts. The next attempt skips them.
    wrong_sockets: Vec<SocketAddr>,
    /// The number of dial attempts since the last successful handshake.
    failures: u32,
    /// The current redial back-off after one side rejected the other as not allowlisted. A successful
    /// handshake resets it.
    refused_pause: Duration,
    /// When to dial. `None` while a dial is in flight or a connection is open.
    due: Option<Instant>,
    cap: Duration,
    /// True if the peer is a committee member, whose back-off stays short.
    is_member: bool,
    /// An extra dial delay for the node with the larger peer id, so that two nodes rarely dial each other
    /// simultaneously.
    stagger: Duration,
}

/// A peer that is due to be dialled, with its endpoints.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Due {
    pub(super) name: PeerName,
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) source: Source,
}

/// One peer's entry in the peer table.
pub(super) struct Peer {
    pub(super) link: Arc<Link>,
    /// The active connection to the peer, if any.
    pub(super) connection: Option<Connection>,
    /// The redundant connections that will be closed shortly, each with the time at which it became
    /// redundant.
    leaving: Vec<(ConnectionId, Instant)>,
    pub(super) running: Option<Running>,
    pub(super) dialling: Option<Dialling>,
    pub(super) standing: f64,
}

/// The table of all connected and configured peers.
pub(super) struct Peers {
    local: PeerName,
    rows: BTreeMap<PeerName, Peer>,
    reserved: BTreeSet<PeerName>,
    links: Arc<Links>,
    limits: NetworkLimits,
    clocks: Timeouts,
    jitter: Jitter,
    quota: Arc<SharedQuota>,
}

impl Peers {
    /// Creates a table with an entry for each configured peer, and schedules their first dials.
    pub(super) fn new(
        local: PeerName,
        configured: &[PeerAddress],
        reserved: &[PeerName],
        links: Arc<Links>,
        limits: &NetworkLimits,
        clocks: Timeouts,
    ) -> Self {
        let reserved = reserved.iter().copied().collect();
        let rows = BTreeMap::new();
        let limits = limits.clone();
        let quota = Arc::new(SharedQuota::new(limits.outbox_bytes_of_strangers));
        let mut peers =
            Self { local, rows, reserved, links, limits, clocks, jitter: Jitter::default(), quota };
        for address in configured {
            let fresh = peers.initial_dial_state(address.name, Source::Configuration);
            let dialling = peers.peer_entry(address.name, true).dialling.get_or_insert(fresh);
            if !dialling.endpoints.contains(&address.endpoint) {
                dialling.endpoints.push(address.endpoint.clone());
            }
        }
        peers
    }

    /// Creates a peer's initial redial state, with the first dial scheduled.
    fn initial_dial_state(&self, name: PeerName, source: Source) -> Dialling {
        let stagger = if self.local < name { Duration::ZERO } else { 2 * self.clocks.redial_first };
        let due = Some(Instant::now() + stagger);
        let cap = self.redial_cap(&name);
        Dialling {
            endpoints: Vec::new(),
            source,
            announced: None,
            wrong_sockets: Vec::new(),
            failures: 0,
            refused_pause: Duration::ZERO,
            due,
            cap,
            is_member: false,
            stagger,
        }
    }

    /// Replaces the set of committee members that are dialled at their announced addresses. Returns the
    /// members that were added (`true`) and removed (`false`).
    pub(super) fn replace_learnt_members(&mut self, members: Vec<LearntPeer>) -> Vec<(PeerName, bool)> {
        let is_named = |name: &PeerName| members.iter().any(|member| member.name == *name);
        let former = self.rows.iter_mut().filter(|(name, _)| !is_named(name));
        for dialling in former.filter_map(|(_, peer)| peer.dialling.as_mut()) {
            dialling.announced = None;
            dialling.is_member = false;
        }
        let learnt = self.rows.iter().filter(|(_, peer)| peer.is_learnt());
        let gone: Vec<PeerName> = learnt.map(|(name, _)| *name).filter(|name| !is_named(name)).collect();
        let mut changed = Vec::new();
        for name in gone {
            if let Some(peer) = self.rows.get_mut(&name) {
                peer.dialling = None;
            }
            self.redial_or_remove(&name);
            changed.push((name, false));
        }
        changed.extend(members.into_iter().filter_map(|member| self.update_learnt_member(member)));
        changed
    }

    fn update_learnt_member(&mut self, member: LearntPeer) -> Option<(PeerName, bool)> {
        let LearntPeer { name, endpoints, is_near } = member;
        let source = Source::Member { is_near };
        let fresh = self.initial_dial_state(name, source);
        let peer = self.peer_entry(name, true);
        peer.link.trust();
        let is_new = peer.dialling.is_none();
        let soon = fresh.due;
        let due = if peer.connection.is_none() { soon } else { None };
        let dialling = peer.dialling.get_or_insert(Dialling { due, ..fresh });
        dialling.is_member = true;
        if dialling.source == Source::Configuration {
            dialling.announced = Some((endpoints, source)).filter(|(endpoints, _)| !endpoints.is_empty());
            return None;
        }
        let has_moved = dialling.endpoints != endpoints || dialling.source != source;
        if has_moved && dialling.due.is_some() {
            // The failures at the old address say nothing about the new one.
            dialling.due = soon;
            dialling.failures = 0;
        }
        dialling.endpoints = endpoints;
        dialling.source = source;
        is_new.then_some((name, true))
    }

    fn redial_cap(&self, name: &PeerName) -> Duration {
        let member = if self.reserved.contains(name) { REDIAL_RESERVED } else { self.clocks.redial_cap };
        member.min(self.clocks.redial_cap)
    }

    fn peer_entry(&mut self, name: PeerName, configured: bool) -> &mut Peer {
        let trusted = configured || self.reserved.contains(&name);
        self.rows.entry(name).or_insert_with(|| {
            let link = Arc::new(Link::new(name, trusted, &self.limits, &self.quota));
            self.links.insert(Arc::clone(&link));
            Peer { link, connection: None, leaving: Vec::new(), running: None, dialling: None, standing: 0.0 }
        })
    }

    /// Returns the peer's entry, if there is one.
    pub(super) fn find(&mut self, name: &PeerName) -> Option<&mut Peer> {
        self.rows.get_mut(name)
    }

    /// Returns true if the peer is a committee member. Members are dialled only at configured addresses and
    /// at addresses that they have signed.
    pub(super) fn is_member(&self, name: &PeerName) -> bool {
        let dialling = self.rows.get(name).and_then(|peer| peer.dialling.as_ref());
        self.reserved.contains(name) || dialling.is_some_and(|dialling| dialling.is_member)
    }

    /// Iterates over all peers in the table.
    pub(super) fn all(&mut self) -> impl Iterator<Item = (&PeerName, &mut Peer)> {
        self.rows.iter_mut()
    }

    /// Records a new connection. Returns the connections that must be closed because of it.
    pub(super) fn record_connection(
        &mut self,
        local: PeerName,
        name: PeerName,
        new: Connection,
    ) -> Vec<ConnectionId> {
        let window = self.clocks.simultaneous;
        let peer = self.peer_entry(name, false);
        if let Some(dialling) = &mut peer.dialling {
            dialling.due = None;
        }
        let Some(old) = peer.connection else {
            peer.connection = Some(new);
            return Vec::new();
        };
        match connection_to_keep(local, name, &old, &new, window) {
            Some(staying) => {
                let going = if staying == old.id { new.id } else { old.id };
                peer.leaving.push((going, new.since));
                peer.connection = Some(if staying == old.id { old } else { new });
                Vec::new()
            }
            None => {
                peer.connection = None;
                let leaving = peer.leaving.drain(..).map(|(id, _)| id);
                leaving.chain([old.id, new.id]).collect()
            }
        }
    }

    /// Records that a connection has closed. If it was the peer's active connection, schedules a redial or
    /// removes the peer's entry. Returns further connections that the caller must close.
    pub(super) fn record_disconnection(&mut self, name: &PeerName, id: ConnectionId) -> Vec<ConnectionId> {
        let mut closing = Vec::new();
        if let Some(peer) = self.rows.get_mut(name) {
            peer.leaving.retain(|(leaving, _)| *leaving != id);
            if peer.connection.take_if(|connection| connection.id == id).is_some() {
                closing.extend(peer.leaving.drain(..).map(|(id, _)| id));
            }
            if let Some(running) = peer.running.as_mut().filter(|running| running.connection == id) {
                running.draining = true;
            }
        }
        self.redial_or_remove(name);
        closing
    }

    /// Removes and returns the redundant connections whose grace period has ended.
    pub(super) fn take_expired_redundant(&mut self, now: Instant) -> Vec<ConnectionId> {
        let is_over =
            |(_, since): &mut (ConnectionId, Instant)| now.saturating_duration_since(*since) >= LINGERING;
        let leaving = self.rows.values_mut().flat_map(|peer| peer.leaving.extract_if(.., is_over));
        leaving.map(|(id, _)| id).collect()
    }

    /// Records that dialling the peer at `socket` reached a different node, so that the next dial skips that
    /// address. Pass `None` after any other dial failure, to make all of the peer's addresses eligible again.
    pub(super) fn note_wrong_socket(&mut self, name: &PeerName, socket: Option<SocketAddr>) {
        let Some(dialling) = self.rows.get_mut(name).and_then(|peer| peer.dialling.as_mut()) else { return };
        match socket {
            Some(socket) if dialling.wrong_sockets.len() < MAX_WRONG_SOCKETS => {
                dialling.wrong_sockets.push(socket);
            }
            _ => dialling.wrong_sockets.clear(),
        }
    }

    /// Returns `sockets` without the addresses at which an earlier dial reached a different node, unless none
    /// would remain.
    ///
    /// libp2p dials all addresses at once and stops at the first completed handshake. A wrong node that
    /// responds faster than the peer would otherwise make every dial fail.
    pub(super) fn without_wrong_sockets(&self, name: &PeerName, sockets: &[SocketAddr]) -> Vec<SocketAddr> {
        let mut remaining = sockets.to_vec();
        if let Some(dialling) = self.rows.get(name).and_then(|peer| peer.dialling.as_ref()) {
            remaining.retain(|socket| !dialling.wrong_sockets.contains(socket));
        }
        if remaining.is_empty() { sockets.to_vec() } else { remaining }
    }

    /// Records that a dial failed.
    pub(super) fn dial_failed(&mut self, name: &PeerName) {
        self.redial_or_remove(name);
    }

    /// Updates the table for a peer that has no connection. A configured peer or committee member is
    /// scheduled for redialling. Any other peer is removed once its session has ended.
    pub(super) fn redial_or_remove(&mut self, name: &PeerName) {
        let Some(peer) = self.rows.get_mut(name) else { return };
        if peer.connection.is_some() {
            return;
        }
        peer.link.clear_subscriptions();
        let first = self.clocks.redial_first;
        let unit = self.jitter.next();
        match &mut peer.dialling {
            Some(dialling) if dialling.due.is_none() => dialling.schedule(Instant::now(), first, unit),
            Some(_) => {}
            None if peer.running.is_none() => {
                self.links.remove(name);
                self.rows.remove(name);
            }
            None => {}
        }
    }

    /// Postpones the next dial of a peer to the time `until`.
    pub(super) fn postpone(&mut self, name: &PeerName, until: Instant) {
        if let Some(dialling) = self.rows.get_mut(name).and_then(|peer| peer.dialling.as_mut()) {
            dialling.due = Some(until);
        }
    }

    /// Records that either side denied admission to the other, and doubles the back-off.
    pub(super) fn back_off_after_refusal(&mut self, name: &PeerName, now: Instant) {
        if let Some(dialling) = self.rows.get_mut(name).and_then(|peer| peer.dialling.as_mut()) {
            let (first, longest) = REFUSED_PAUSES;
            dialling.refused_pause = (2 * dialling.refused_pause).min(dialling.cap).clamp(first, longest);
            dialling.due = Some(now + dialling.refused_pause);
        }
    }

    /// Resets a peer's dial back-off after a successful handshake.
    pub(super) fn reset_back_off(&mut self, name: &PeerName) {
        if let Some(dialling) = self.rows.get_mut(name).and_then(|peer| peer.dialling.as_mut()) {
            dialling.failures = 0;
            dialling.refused_pause = Duration::ZERO;
        }
    }

    /// Returns the time of the earliest scheduled dial.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.rows.values().filter_map(|peer| peer.dialling.as_ref()?.due).min()
    }

    /// Returns the dials that are due, and removes them from the schedule.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<Due> {
        let mut taken = Vec::new();
        for (name, peer) in &mut self.rows {
            let Some(dialling) = &mut peer.dialling else { continue };
            if dialling.due.is_some_and(|due| due <= now) {
                dialling.due = None;
                if peer.connection.is_none() {
                    let (endpoints, source) = dialling.next_target();
                    taken.push(Due { name: *name, endpoints, source });
                }
            }
        }
        taken
    }
}

impl Peer {
    /// Returns true if the peer's address comes from its own announcement rather than from the configuration.
    fn is_learnt(&self) -> bool {
        self.dialling.as_ref().is_some_and(|dialling| dialling.source != Source::Configuration)
    }

    /// Returns true if the connection is the one that the peer's session uses.
    pub(super) fn is_active(&self, id: ConnectionId) -> bool {
        self.connection.is_some_and(|connection| connection.id == id)
    }

    /// Returns true if the connection is redundant and will be closed shortly.
    pub(super) fn is_redundant(&self, id: ConnectionId) -> bool {
        self.leaving.iter().any(|(leaving, _)| *leaving == id)
    }

    /// Cancels the peer's session task, unless the task is only reading the last data of a closed connection.
    /// The task's completion signal is kept, so that the peer's next session can wait for it.
    pub(super) fn end_session(&mut self) {
        if let Some(running) = self.running.as_mut().filter(|running| !running.draining) {
            running.cancel = None;
        }
    }
}

impl Dialling {
    /// Returns the endpoints for the next dial, alternating between the configured and the announced
    /// addresses.
    fn next_target(&self) -> DialTarget {
        if self.failures % 2 == 1
            && let Some(announced) = &self.announced
        {
            return announced.clone();
        }
        (self.endpoints.clone(), self.source)
    }

    fn schedule(&mut self, now: Instant, first: Duration, unit: f64) {
        let cap = if self.is_member { self.cap.min(REDIAL_MEMBER) } else { self.cap };
        let doubled = first.saturating_mul(1 << self.failures.min(16)).min(cap);
        self.failures = self.failures.saturating_add(1);
        // Between half and the whole wait, so that two nodes that lost each other do not keep dialling at the
        // same moments.
        self.due = Some(now + self.stagger + doubled.mul_f64(0.5 + unit / 2.0));
    }
}

/// Decides which of two connections to one peer to keep.
///
/// If both sides dialled simultaneously, both keep the connection that the node with the smaller peer id
/// dialled. Otherwise the other side must have lost the older connection and everything sent over it, because
/// a node dials only when it has no connection. In that case neither is kept, and the next connection starts
/// from a clean state.
fn connection_to_keep(
    local: PeerName,
    remote: PeerName,
    old: &Connection,
    new: &Connection,
    window: Duration,
) -> Option<ConnectionId> {
    let opposite = old.outbound != new.outbound;
    let simultaneous = new.since.saturating_duration_since(old.since) < window;
    let of_smaller = if old.outbound == (local < remote) { old } else { new };
    (opposite && simultaneous).then_some(of_smaller.id)
}

/// A source of random numbers in [0, 1) for back-off jitter. The numbers need only differ between nodes, and
/// are not secret.
#[derive(Default)]
struct Jitter {
    seed: RandomState,
    count: u64,
}

impl Jitter {
    fn next(&mut self) -> f64 {
        self.count += 1;
        (self.seed.hash_one(self.count) >> 11) as f64 / (1_u64 << 53) as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALL: PeerName = PeerName::from_bytes([1; 32]);
    const LARGE: PeerName = PeerName::from_bytes([2; 32]);
    const WINDOW: Duration = Duration::from_secs(1);

    fn connection(id: usize, outbound: bool, since: Instant) -> Connection {
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        Connection { id: ConnectionId::new_unchecked(id), outbound, address, since }
    }

    fn table(configured: &[PeerAddress]) -> Peers {
        let limits = NetworkLimits::default();
        Peers::new(SMALL, configured, &[], Arc::default(), &limits, Timeouts::of(true))
    }

    /// When two nodes dial each other simultaneously, both keep the same connection, whichever of the two
    /// they see first.
    #[test]
    fn after_simultaneous_dials_both_sides_keep_the_connection_dialled_by_the_smaller_peer_id() {
        let now = Instant::now();
        for (local, remote) in [(SMALL, LARGE), (LARGE, SMALL)] {
            let of_small = connection(1, local == SMALL, now);
            let of_large = connection(2, local == LARGE, now);
            for (first, second) in [(of_small, of_large), (of_large, of_small)] {
                let mut peers = table(&[]);
                assert!(peers.record_connection(local, remote, first).is_empty());
                assert!(peers.record_connection(local, remote, second).is_empty());
                let peer = peers.find(&remote).unwrap();
                assert_eq!(peer.connection, Some(of_small));
                assert!(peer.is_redundant(of_large.id) && !peer.is_redundant(of_small.id));
            }
        }
    }

    #[test]
    fn a_redundant_connection_is_closed_after_a_grace_period_or_with_the_kept_one() {
        let now = Instant::now();
        let staying = connection(1, true, now);
        let leaving = connection(2, false, now);
        let mut peers = table(&[]);
        peers.record_connection(SMALL, LARGE, leaving);
        peers.record_connection(SMALL, LARGE, staying);
        assert!(peers.take_expired_redundant(now + LINGERING / 2).is_empty());
        assert_eq!(peers.take_expired_redundant(now + LINGERING), [leaving.id]);
        assert!(peers.take_expired_redundant(now + LINGERING).is_empty());

        // Without the connection that stays, it must be closed.
        peers.record_connection(SMALL, LARGE, leaving);
        assert!(peers.record_disconnection(&LARGE, leaving.id).is_empty());
        peers.record_connection(SMALL, LARGE, leaving);
        assert_eq!(peers.record_disconnection(&LARGE, staying.id), [leaving.id]);
        assert!(peers.find(&LARGE).is_none());
    }

    #[test]
    fn a_peer_that_reconnects_beside_a_stale_connection_has_both_closed() {
        let now = Instant::now();
        let dead = connection(1, true, now);
        let back = connection(2, false, now + WINDOW * 3);
        let mut peers = table(&[]);
        peers.record_connection(SMALL, LARGE, dead);
        assert_eq!(peers.record_connection(SMALL, LARGE, back), [dead.id, back.id]);
        assert_eq!(peers.find(&LARGE).unwrap().connection, None);
        // Two connections from the same side are never a simultaneous dial, however close in time.
        peers.record_connection(SMALL, LARGE, back);
        let again = connection(3, false, back.since);
        assert_eq!(peers.record_connection(SMALL, LARGE, again), [back.id, again.id]);
    }

    #[test]
    fn a_configured_peer_is_dialled_again_with_growing_capped_waits() {
        let address = PeerAddress::new(LARGE, SocketAddr::from(([127, 0, 0, 1], 9)));
        let mut peers = table(std::slice::from_ref(&address));
        let mut waits = Vec::new();
        let mut failed_at = Instant::now();
        let mut last_wait = Duration::ZERO;
        for _ in 0..12 {
            let due = peers.next_due().expect("a dial is due");
            waits.push(due.saturating_duration_since(Instant::now()));
            last_wait = due.saturating_duration_since(failed_at);
            let endpoints = vec![address.endpoint.clone()];
            let expected = Due { name: LARGE, endpoints, source: Source::Configuration };
            assert_eq!(peers.take_due(due), [expected]);
            assert_eq!(peers.next_due(), None);
            failed_at = Instant::now();
            peers.dial_failed(&LARGE);
        }
        let cap = Timeouts::of(true).redial_cap;
        assert!(waits[1] <= Timeouts::of(true).redial_first);
        assert!(waits.iter().all(|wait| *wait <= cap));
        assert!(last_wait >= cap / 4, "{last_wait:?}");
    }

    #[test]
    fn a_member_is_redialled_soon_however_long_it_has_been_unreachable() {
        let address = PeerAddress::new(LARGE, SocketAddr::from(([127, 0, 0, 1], 9)));
        let member = LearntPeer { name: LARGE, endpoints: vec![address.endpoint.clone()], is_near: true };
        for configured in [vec![address], Vec::new()] {
            let limits = NetworkLimits::default();
            let mut peers = Peers::new(SMALL, &configured, &[], Arc::default(), &limits, Timeouts::of(false));
            peers.replace_learnt_members(vec![member.clone()]);
            for _ in 0..20 {
                let due = peers.next_due().unwrap();
                assert!(due <= Instant::now() + REDIAL_MEMBER);
                peers.take_due(due);
                peers.dial_failed(&LARGE);
            }
        }
    }

    #[test]
    fn a_peer_that_refuses_is_dialled_less_often_until_it_admits_this_node() {
        let address = PeerAddress::new(LARGE, SocketAddr::from(([127, 0, 0, 1], 9)));
        let limits = NetworkLimits::default();
        let now = Instant::now();
        let mut peers = Peers::new(SMALL, &[address], &[], Arc::default(), &limits, Timeouts::of(false));
        let pause = |peers: &mut Peers| {
            peers.back_off_after_refusal(&LARGE, now);
            (peers.next_due().unwrap() - now).as_secs()
        };
        assert_eq!([(); 5].map(|()| pause(&mut peers)), [1, 2, 4, 5, 5]);
        peers.reset_back_off(&LARGE);
        assert_eq!(pause(&mut peers), 1);
    }

    #[test]
    fn members_are_dialled_at_their_announced_address_unless_one_is_configured() {
        let place = |port: u16| Endpoint::from(SocketAddr::from(([127, 0, 0, 1], port)));
        let member = |name, port| LearntPeer { name, endpoints: vec![place(port)], is_near: true };
        let source = Source::Member { is_near: true };
        let other = PeerName::from_bytes([3; 32]);
        let mut peers = table(&[PeerAddress::new(LARGE, place(9))]);
        assert_eq!(peers.replace_learnt_members(vec![member(LARGE, 7), member(other, 8)]), [(other, true)]);
        let later = Instant::now() + Duration::from_mins(1);
        let configured = Due { name: LARGE, endpoints: vec![place(9)], source: Source::Configuration };
        let learnt = Due { name: other, endpoints: vec![place(8)], source };
        assert_eq!(peers.take_due(later), [configured, learnt]);

        // The member moved while its old address did not answer.
        peers.dial_failed(&other);
        assert!(peers.replace_learnt_members(vec![member(other, 10)]).is_empty());
        assert_eq!(peers.take_due(later), [Due { name: other, endpoints: vec![place(10)], source }]);

        assert_eq!(peers.replace_learnt_members(Vec::new()), [(other, false)]);
        assert!(peers.find(&other).is_none(), "it is no longer a member, and not connected");
        assert!(peers.find(&LARGE).is_some(), "configured peers stay");
    }

    #[test]
    fn a_configured_member_that_moved_is_also_dialled_at_its_announced_address() {
        let place = |port: u16| Endpoint::from(SocketAddr::from(([127, 0, 0, 1], port)));
        let member = |port| LearntPeer { name: LARGE, endpoints: vec![place(port)], is_near: true };
        let mut peers = table(&[PeerAddress::new(LARGE, place(9))]);
        peers.replace_learnt_members(vec![member(7)]);
        let dialled = |peers: &mut Peers| {
            let due = peers.take_due(Instant::now() + Duration::from_mins(10));
            peers.dial_failed(&LARGE);
            due[0].endpoints.clone()
        };
        let attempts = [(); 4].map(|()| dialled(&mut peers));
        assert_eq!(attempts, [9, 7, 9, 7].map(|port| vec![place(port)]));
        // It is no longer a member, so its word does not count.
        peers.replace_learnt_members(Vec::new());
        assert_eq!([(); 2].map(|()| dialled(&mut peers)), [9, 9].map(|port| vec![place(port)]));
    }

    #[test]
    fn a_connected_peer_is_not_dialled_and_a_disconnected_untrusted_peer_is_forgotten() {
        let address = PeerAddress::new(LARGE, SocketAddr::from(([127, 0, 0, 1], 9)));
        let mut peers = table(&[address]);
        let now = Instant::now();
        let inbound = connection(1, false, now);
        peers.record_connection(SMALL, LARGE, inbound);
        assert_eq!(peers.next_due(), None);
        peers.record_disconnection(&LARGE, inbound.id);
        assert!(peers.next_due().is_some());

        let stranger = PeerName::from_bytes([3; 32]);
        peers.record_connection(SMALL, stranger, inbound);
        assert!(peers.links.find(&stranger).is_some());
        peers.record_disconnection(&stranger, inbound.id);
        assert!(peers.find(&stranger).is_none());
        assert!(peers.links.find(&stranger).is_none());
    }
}
