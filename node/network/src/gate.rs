//! The connection gate, which decides which peers may connect beyond libp2p's own connection limits (P2P-6).
//!
//! - A peer may hold two connections, because a restarted peer may reconnect before its old connection is
//!   known to be dead.
//! - Only a few untrusted peers may connect from one public /24 or /48 subnet. They are counted after the
//!   handshake, so that they cannot lock out a reserved peer in the same subnet.
//! - New connections from each public subnet are rate-limited.
//! - A banned peer may not connect. Peer ids cost nothing, so an attacker can evade a ban with a new id, but
//!   the subnet limits still slow it down.
//!
//! Handshakes in progress have a separate limit, which is the only address-based limit for private addresses.
//! Loopback has no address-based limit.
//!
//! Untrusted peers also share a fixed number of inbound slots, and are rejected while memory is low (P2P-7).
//! Reserved peers (committee members and configured peers) are exempt from both limits and use no slot.

use ipnet::IpNet;
use libp2p::PeerId;
use libp2p::core::transport::PortUse;
use libp2p::core::{Endpoint, Multiaddr};
use libp2p::swarm::{
    ConnectionClosed, ConnectionDenied, ConnectionId, FromSwarm, ListenFailure, NetworkBehaviour, THandler,
    THandlerInEvent, THandlerOutEvent, ToSwarm, dummy,
};
use std::collections::{HashMap, HashSet};
use std::convert::Infallible;
use std::mem::{Discriminant, discriminant};
use std::net::IpAddr;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use super::bucket::Bucket;
use super::config::NetworkLimits;
use super::memory::MemoryGuard;
use super::name;
use super::scope::Scope;

/// How many connections one peer may hold.
const PER_PEER: usize = 2;
/// How many handshakes one public subnet, or one private address, may have in progress.
const HANDSHAKES: usize = 8;
/// The maximum number of stored bans. When the list is full, the ban that expires first is dropped.
const BANS: usize = 4096;

/// The rate limit for new connections from one subnet: the burst size, and the connections per second.
const PACE: (u32, u32) = (32, 2);
/// The maximum number of subnets with their own rate limiter. Further subnets share a single limiter.
const PACED: usize = 4096;
/// The minimum interval between two log warnings about peers that were rejected for the same reason.
const WARNING_PAUSE: Duration = Duration::from_mins(1);

/// The reason why a connection is rejected.
#[derive(Debug, thiserror::Error)]
pub(super) enum DenialReason {
    #[error("the peer is temporarily banned for misbehaviour")]
    Banned,
    #[error("the peer already holds {PER_PEER} connections")]
    PerPeer,
    #[error("too many connections from its subnet; raise p2p.max_per_subnet if many nodes share one router")]
    PerSubnet,
    #[error("all {0} inbound slots for untrusted peers are taken")]
    InboundFull(usize),
    #[error(
        "this node uses more than {limit_mib} MiB of memory, so it connects only to members and configured peers"
    )]
    Memory { limit_mib: usize },
    #[error("connections from its subnet come too fast")]
    TooFast,
}

/// A subnet: the first 24 bits of an IPv4 address, or 48 of an IPv6 one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Subnet {
    Public(IpNet),
    /// A private address, which is treated as a subnet of its own.
    Private(IpAddr),
}

/// The libp2p behaviour that enforces bans and the connection limits per peer and per subnet.
pub(super) struct Gate {
    reserved: HashSet<PeerId>,
    per_subnet: usize,
    inbound_slots: usize,
    memory: MemoryGuard,
    /// The peer of each established inbound connection.
    inbound_peers: HashMap<ConnectionId, PeerId>,
    warned_at: HashMap<Discriminant<DenialReason>, Instant>,
    banned: HashMap<PeerId, Instant>,
    /// Inbound connections that are in the handshake.
    pending: HashMap<ConnectionId, Subnet>,
    /// The subnet of each established inbound connection from an untrusted peer with a public address.
    inbound: HashMap<ConnectionId, Subnet>,
    established: HashMap<PeerId, HashSet<ConnectionId>>,
    paces: HashMap<Option<Subnet>, Bucket>,
}

impl Gate {
    pub(super) fn new(reserved: HashSet<PeerId>, limits: &NetworkLimits) -> Self {
        Self {
            reserved,
            per_subnet: limits.per_subnet,
            inbound_slots: limits.inbound as usize,
            memory: MemoryGuard::at_share(limits.memory_share),
            inbound_peers: HashMap::new(),
            warned_at: HashMap::new(),
            banned: HashMap::new(),
            pending: HashMap::new(),
            inbound: HashMap::new(),
            established: HashMap::new(),
            paces: HashMap::new(),
        }
    }

    /// Sets whether a peer is reserved, which exempts it from the limits on untrusted peers.
    pub(super) fn set_reserved(&mut self, peer: PeerId, is_reserved: bool) {
        if is_reserved {
            self.reserved.insert(peer);
        } else {
            self.reserved.remove(&peer);
        }
    }

    /// Bans a peer until the given time.
    pub(super) fn ban(&mut self, peer: PeerId, until: Instant) {
        let now = Instant::now();
        self.banned.retain(|_, end| *end > now);
        if self.banned.len() >= BANS {
            let first = self.banned.iter().min_by_key(|(_, end)| **end).map(|(peer, _)| *peer);
            first.and_then(|peer| self.banned.remove(&peer));
        }
        self.banned.insert(peer, until);
    }

    fn admit(&mut self, peer: PeerId, connection: ConnectionId) -> Result<(), ConnectionDenied> {
        if self.banned.get(&peer).is_some_and(|end| *end > Instant::now()) {
            return Err(ConnectionDenied::new(DenialReason::Banned));
        }
        if !self.reserved.contains(&peer) && self.memory.is_exceeded() {
            return Err(
                self.reject(peer, DenialReason::Memory { limit_mib: self.memory.limit_bytes() >> 20 })
            );
        }
        let held = self.established.entry(peer).or_default();
        if held.len() >= PER_PEER {
            return Err(ConnectionDenied::new(DenialReason::PerPeer));
        }
        held.insert(connection);
        Ok(())
    }

    fn admit_pending_inbound(
        &mut self,
        connection: ConnectionId,
        address: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        let Some(subnet) = subnet(address) else {
            return Ok(());
        };
        if !matches!(subnet, Subnet::Private(_)) && !self.take_subnet_token(subnet, Instant::now()) {
            return Err(ConnectionDenied::new(DenialReason::TooFast));
        }
        if self.pending.values().filter(|other| **other == subnet).count() >= HANDSHAKES {
            return Err(ConnectionDenied::new(DenialReason::TooFast));
        }
        self.pending.insert(connection, subnet);
        Ok(())
    }

    /// Counts an inbound connection against its subnet's limit, once the handshake has identified the peer.
    fn count_against_subnet_limit(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
    ) -> Result<(), ConnectionDenied> {
        let counts =
            |subnet: &Subnet| !matches!(subnet, Subnet::Private(_)) && !self.reserved.contains(&peer);
        let Some(subnet) = self.pending.remove(&connection).filter(counts) else { return Ok(()) };
        if self.inbound.values().filter(|other| **other == subnet).count() >= self.per_subnet {
            return Err(self.reject(peer, DenialReason::PerSubnet));
        }
        self.inbound.insert(connection, subnet);
        Ok(())
    }

    fn take_inbound_slot(&mut self, connection: ConnectionId, peer: PeerId) -> Result<(), ConnectionDenied> {
        // Counted each time, because a connected peer may turn out to be a member.
        let untrusted = self.inbound_peers.values().filter(|other| !self.reserved.contains(other)).count();
        if untrusted >= self.inbound_slots && !self.reserved.contains(&peer) {
            return Err(self.reject(peer, DenialReason::InboundFull(self.inbound_slots)));
        }
        self.inbound_peers.insert(connection, peer);
        Ok(())
    }

    /// Rejects a connection, and logs a rate-limited warning so that the operator learns about the limit.
    fn reject(&mut self, peer: PeerId, refusal: DenialReason) -> ConnectionDenied {
        let kind = discriminant(&refusal);
        if self.warned_at.get(&kind).is_none_or(|at| at.elapsed() >= WARNING_PAUSE) {
            self.warned_at.insert(kind, Instant::now());
            tracing::warn!(%peer, "rejected a peer: {refusal}");
        }
        ConnectionDenied::new(refusal)
    }

    /// Takes a token from the subnet's rate limiter. Returns false if the subnet is connecting too fast.
    fn take_subnet_token(&mut self, subnet: Subnet, now: Instant) -> bool {
        let mut key = Some(subnet);
        if self.paces.len() >= PACED && !self.paces.contains_key(&key) {
            self.paces.retain(|_, pace| !pace.is_full(now));
            if self.paces.len() >= PACED {
                key = None;
            }
        }
        // Scale the burst with the per-subnet limit, so that all allowed peers can connect at once.
        let burst = PACE.0.max(u32::try_from(self.per_subnet).unwrap_or(u32::MAX).saturating_mul(4));
        self.paces.entry(key).or_insert_with(|| Bucket::new(burst, PACE.1, now)).take(now)
    }

    fn forget(&mut self, peer: Option<PeerId>, connection: ConnectionId) {
        self.pending.remove(&connection);
        self.inbound.remove(&connection);
        self.inbound_peers.remove(&connection);
        let Some(peer) = peer else { return };
        if let Some(held) = self.established.get_mut(&peer) {
            held.remove(&connection);
            if held.is_empty() {
                self.established.remove(&peer);
            }
        }
    }
}

impl NetworkBehaviour for Gate {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_pending_inbound_connection(
        &mut self,
        connection: ConnectionId,
        _: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<(), ConnectionDenied> {
        self.admit_pending_inbound(connection, remote)
    }

    fn handle_established_inbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.count_against_subnet_limit(connection, peer)?;
        self.take_inbound_slot(connection, peer)?;
        self.admit(peer, connection)?;
        Ok(dummy::ConnectionHandler)
    }

    fn handle_established_outbound_connection(
        &mut self,
        connection: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.admit(peer, connection)?;
        Ok(dummy::ConnectionHandler)
    }

    fn on_swarm_event(&mut self, event: FromSwarm) {
        match event {
            FromSwarm::ConnectionClosed(ConnectionClosed { peer_id, connection_id, .. }) => {
                self.forget(Some(peer_id), connection_id);
            }
            FromSwarm::ListenFailure(ListenFailure { connection_id, peer_id, .. }) => {
                self.forget(peer_id, connection_id);
            }
            FromSwarm::DialFailure(failure) => self.forget(failure.peer_id, failure.connection_id),
            _ => {}
        }
    }

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: THandlerOutEvent<Self>) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Self::ToSwarm, THandlerInEvent<Self>>> {
        Poll::Pending
    }
}

/// Returns the subnet of an address, or `None` for loopback.
fn subnet(address: &Multiaddr) -> Option<Subnet> {
    match name::socket(address)?.ip().to_canonical() {
        ip if ip.is_loopback() => None,
        ip if Scope::of(ip) == Some(Scope::Private) => Some(Subnet::Private(ip)),
        ip => Some(Subnet::Public(IpNet::new_assert(ip, if ip.is_ipv4() { 24 } else { 48 }).trunc())),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn per_subnet(per_subnet: usize) -> NetworkLimits {
        NetworkLimits { per_subnet, ..NetworkLimits::default() }
    }

    fn address(ip: &str) -> Multiaddr {
        name::multiaddr(format!("{ip}:1").parse().unwrap())
    }

    fn connect(gate: &mut Gate, number: usize, ip: &str, peer: PeerId) -> Result<(), ConnectionDenied> {
        let id = ConnectionId::new_unchecked(number);
        let here = address("10.0.0.1");
        let there = address(ip);
        gate.handle_pending_inbound_connection(id, &here, &there)?;
        gate.handle_established_inbound_connection(id, peer, &here, &there).map(drop)
    }

    fn inbound(gate: &mut Gate, number: usize, ip: &str) -> Result<(), ConnectionDenied> {
        connect(gate, number, ip, PeerId::random())
    }

    #[test]
    fn p2p_6_connections_per_subnet_are_limited_and_local_addresses_are_exempt() {
        let mut gate = Gate::new(HashSet::new(), &per_subnet(2));
        assert!(inbound(&mut gate, 1, "8.8.8.1").is_ok());
        assert!(inbound(&mut gate, 2, "8.8.8.2").is_ok());
        let denied = inbound(&mut gate, 3, "8.8.8.3").unwrap_err();
        assert_matches!(denied.downcast::<DenialReason>(), Ok(DenialReason::PerSubnet));
        assert!(inbound(&mut gate, 4, "8.8.9.1").is_ok());
        for number in 5..20 {
            assert!(inbound(&mut gate, number, "127.0.0.1").is_ok());
            assert!(inbound(&mut gate, 100 + number, "192.168.1.7").is_ok());
        }
        gate.forget(None, ConnectionId::new_unchecked(1));
        assert!(inbound(&mut gate, 20, "8.8.8.9").is_ok());
    }

    #[test]
    fn p2p_6_dials_are_rate_limited_per_subnet_and_the_limiter_table_is_bounded() {
        let mut gate = Gate::new(HashSet::new(), &per_subnet(2));
        let now = Instant::now();
        let public = |text: &str| Subnet::Public(text.parse().unwrap());
        let here = public("8.8.8.0/24");
        let taken = (0..1000).filter(|_| gate.take_subnet_token(here, now)).count();
        assert_eq!(taken, PACE.0 as usize);
        assert!(gate.take_subnet_token(public("8.8.9.0/24"), now), "another subnet has a rate of its own");
        assert!(gate.take_subnet_token(here, now + Duration::from_secs(1)));
        for number in 0..2 * PACED as u16 {
            gate.take_subnet_token(public(&format!("2001:db8:{number:x}::/48")), now);
        }
        assert!(gate.paces.len() <= PACED + 1);
        assert!(
            !gate.take_subnet_token(public("9.9.9.0/24"), now),
            "subnets beyond the limit share one rate"
        );
    }

    #[test]
    fn p2p_6_a_reserved_peer_does_not_use_up_its_subnet() {
        let reserved = PeerId::random();
        let mut gate = Gate::new(HashSet::from([reserved]), &per_subnet(1));
        connect(&mut gate, 1, "8.8.8.1", reserved).unwrap();
        assert!(inbound(&mut gate, 2, "8.8.8.1").is_ok());
        assert!(inbound(&mut gate, 3, "8.8.8.1").is_err());
        assert!(connect(&mut gate, 4, "8.8.8.1", reserved).is_ok(), "strangers do not keep it out");
    }

    #[test]
    fn p2p_6_a_reserved_peer_neither_needs_nor_uses_an_inbound_slot() {
        let reserved = PeerId::random();
        let mut gate = Gate::new(HashSet::from([reserved]), &NetworkLimits { inbound: 1, ..per_subnet(8) });
        connect(&mut gate, 1, "127.0.0.1", reserved).unwrap();
        inbound(&mut gate, 2, "127.0.0.1").unwrap();
        assert!(inbound(&mut gate, 3, "127.0.0.1").is_err());
        connect(&mut gate, 4, "127.0.0.1", reserved).unwrap();
        gate.forget(None, ConnectionId::new_unchecked(2));
        inbound(&mut gate, 5, "127.0.0.1").unwrap();
    }

    #[test]
    fn p2p_7_low_memory_rejects_only_untrusted_peers_and_the_error_gives_the_reason() {
        let reserved = PeerId::random();
        let mut gate = Gate::new(HashSet::from([reserved]), &per_subnet(8));
        gate.memory = MemoryGuard::at_bytes(1);
        connect(&mut gate, 1, "127.0.0.1", reserved).unwrap();
        let cause = inbound(&mut gate, 2, "127.0.0.1").unwrap_err();
        let problem = crate::error::dial_problem(&libp2p::swarm::DialError::Denied { cause });
        assert!(problem.contains("MiB of memory"), "{problem}");
    }

    #[test]
    fn p2p_6_one_address_cannot_take_all_handshakes() {
        for ip in ["8.8.8.1", "192.168.1.7"] {
            let mut gate = Gate::new(HashSet::new(), &per_subnet(2));
            let begun = (0..20).filter(|id| {
                gate.admit_pending_inbound(ConnectionId::new_unchecked(*id), &address(ip)).is_ok()
            });
            assert_eq!(begun.count(), HANDSHAKES);
        }
    }

    #[test]
    fn p2p_6_a_peer_may_have_two_connections_and_a_banned_peer_none() {
        let mut gate = Gate::new(HashSet::new(), &per_subnet(2));
        let peer = PeerId::random();
        let id = ConnectionId::new_unchecked;
        assert!(gate.admit(peer, id(1)).is_ok());
        assert!(gate.admit(peer, id(2)).is_ok());
        assert_matches!(gate.admit(peer, id(3)).unwrap_err().downcast(), Ok(DenialReason::PerPeer));
        gate.forget(Some(peer), id(1));
        assert!(gate.admit(peer, id(4)).is_ok());

        let villain = PeerId::random();
        gate.ban(villain, Instant::now() + Duration::from_mins(1));
        assert_matches!(gate.admit(villain, id(5)).unwrap_err().downcast(), Ok(DenialReason::Banned));
    }

    #[test]
    fn the_list_of_bans_is_bounded() {
        let mut gate = Gate::new(HashSet::new(), &per_subnet(2));
        let start = Instant::now();
        for number in 0..BANS + 10 {
            gate.ban(PeerId::random(), start + Duration::from_secs(1000 + number as u64));
        }
        assert_eq!(gate.banned.len(), BANS);
    }
}
