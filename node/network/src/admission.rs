//! The part of the network driver that manages connections, sessions, peer scores and bans.

use super::config::LearntPeer;
use super::driver::{Driver, Ended, Lease, OtherPeer, ROUND};
use super::error::{CLOSED_AFTER_DIAL, dial_problem, root_cause};
use super::frame::{FrameError, Hello, HelloError};
use super::health::{is_data_corruption, is_idle_timeout};
use super::kind::{Demerit, OUT};
use super::link::Link;
use super::lookup;
use super::name::{self, PeerName};
use super::peers::{Connection, Due, Running};
use super::scope::Scope;
use super::session::{Ending, Session};
use super::session_end::End;
use libp2p::core::ConnectedPoint;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::swarm::{ConnectionError, ConnectionId, DialError};
use libp2p::{PeerId, Stream};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;
use tokio::sync::oneshot;

/// The maximum number of committee members whose addresses are learnt at run time. No committee is larger.
const LEARNT: usize = 64;

impl Driver {
    pub(super) fn on_connected(&mut self, peer_id: PeerId, id: ConnectionId, endpoint: &ConnectedPoint) {
        let address = name::socket(endpoint.get_remote_address());
        let (Some(peer), Some(address)) = (PeerName::of(&peer_id), address) else {
            tracing::info!(peer = %peer_id, "dropping a peer: its identity is not an ed25519 key");
            self.swarm.close_connection(id);
            return;
        };
        let outbound = endpoint.is_dialer();
        if !outbound {
            let scope = Some(Scope::of(address.ip()).unwrap_or(Scope::Private));
            self.reached_from.send_modify(|widest| *widest = scope.max(*widest));
        } else if let Some(link) = self.links.find(&peer) {
            link.dial_problem.send_replace(CLOSED_AFTER_DIAL.to_owned());
        }
        let connection = Connection { id, outbound, address, since: Instant::now() };
        for closing in self.peers.record_connection(self.local, peer, connection) {
            self.log_disconnection(peer, "the peer connected again, so it must have lost this connection");
            self.swarm.close_connection(closing);
            if closing == id
                && let Some(known) = self.peers.find(&peer)
            {
                known.link.health.record_connection_replaced(connection.since);
            }
        }
    }

    pub(super) fn on_closed(&mut self, peer: PeerName, id: ConnectionId, cause: Option<&ConnectionError>) {
        tracing::debug!(%peer, ?cause, "connection closed");
        if let (Some(cause), Some(known)) = (cause, self.peers.find(&peer)) {
            if is_data_corruption(cause) {
                known.link.health.record_corruption(Instant::now());
            }
            if known.is_active(id) {
                if is_idle_timeout(cause) {
                    known.link.health.record_silence();
                }
                self.log_disconnection(peer, &root_cause(cause));
            }
        }
        for closing in self.peers.record_disconnection(&peer, id) {
            self.swarm.close_connection(closing);
        }
    }

    /// Handles a connection whose direct stream could not be opened. Only a peer of another chain is banned.
    pub(super) fn on_direct_stream_open_failure(&mut self, peer: PeerName, has_refused: bool) {
        if !has_refused {
            return self.log_disconnection(peer, "the link failed during the handshake");
        }
        if let Some(known) = self.peers.find(&peer) {
            known.link.health.record_other_genesis();
        }
        let reason = format!(
            "it does not speak the protocols of genesis {}: it belongs to another network, or runs a release \
             before 0.8.0 and must be upgraded",
            self.genesis
        );
        // A connection that closes during the negotiation looks like a refusal, and a ban would cost a vote.
        if self.peers.is_member(&peer) {
            self.log_disconnection(peer, &format!("it closed the connection, or {reason}"));
        } else {
            self.disconnect_and_ban(peer, "foreign", &reason);
        }
    }

    /// Logs why a connection ended. At the default level, only members and configured peers appear.
    fn log_disconnection(&mut self, peer: PeerName, reason: &str) {
        let is_trusted = self.links.find(&peer).is_some_and(|link| link.is_trusted());
        if is_trusted && self.logged.should_log(&format!("{peer} {reason}"), Instant::now()) {
            tracing::info!(%peer, "a connection ended: {reason}");
        } else {
            tracing::debug!(%peer, "a connection ended: {reason}");
        }
    }

    /// Tells peer discovery if a dial has failed because another peer responded.
    pub(super) fn report_unexpected_peer(&self, expected: &PeerId, error: &DialError) {
        if let DialError::WrongPeerId { obtained, address } = error
            && let Some(expected) = PeerName::of(expected)
            && let Some(found) = PeerName::of(obtained)
            && let Some(socket) = name::socket(address)
        {
            // The send fails if the node does not run peer discovery.
            let _ = self.other_peers.send(OtherPeer { expected, socket, found });
        }
    }

    pub(super) fn on_dial_error(&mut self, peer_id: &PeerId, error: &DialError) {
        let Some(peer) = PeerName::of(peer_id) else { return };
        let wanted = self.links.find(&peer).filter(|link| link.is_trusted());
        if let Some(link) = &wanted {
            link.dial_problem.send_replace(dial_problem(error));
        }
        match error {
            DialError::WrongPeerId { obtained, address } if wanted.is_some() => {
                let problem = format!("{address} answered as {obtained}, not as {peer}");
                if self.logged.should_log(&format!("{peer} {address}"), Instant::now()) {
                    tracing::warn!("{problem}; correct the /p2p/ part of its address, or the address");
                }
            }
            error => tracing::debug!(%peer, cause = dial_problem(error), "dial failed"),
        }
        let wrong_socket = match error {
            DialError::WrongPeerId { address, .. } => name::socket(address),
            _ => None,
        };
        self.peers.note_wrong_socket(&peer, wrong_socket);
        self.peers.dial_failed(&peer);
    }

    pub(super) fn start_session(&mut self, name: PeerName, id: ConnectionId, stream: Stream) {
        let Some(peer) = self.peers.find(&name) else { return };
        // Ignore a stream whose connection is being replaced or closed.
        let Some(connection) = peer.connection.filter(|connection| connection.id == id) else { return };
        peer.end_session();
        let (cancel, cancelled) = oneshot::channel();
        let (over, is_over) = oneshot::channel();
        let running = Running { connection: id, cancel: Some(cancel), draining: false, over: is_over };
        let predecessor = peer.running.replace(running).map(|running| running.over);
        let budget = if peer.link.is_trusted() { &self.budgets.0 } else { &self.budgets.1 };
        let session = Session {
            link: Arc::clone(&peer.link),
            address: connection.address,
            outbound: connection.outbound,
            hello: Hello::ours(self.genesis),
            policy: self.policy.clone(),
            admitted: self.admitted.0.clone(),
            clocks: self.clocks,
            to_node: self.to_node.clone(),
            budget: budget.clone(),
            metrics: self.metrics.clone(),
            predecessor,
            over,
        };
        let ending = Ending { cancel: cancelled, shutdown: self.shutdown.clone() };
        self.sessions.spawn(async move { (name, id, session.run(stream, ending).await) });
    }

    pub(super) fn on_session_end(&mut self, (name, id, end): Ended) {
        let is_active = self.peers.find(&name).is_some_and(|peer| peer.is_active(id));
        if is_active && !matches!(end, End::Shutdown | End::Cancelled) {
            self.log_disconnection(name, &end.to_string());
        }
        let peer = self.peers.find(&name);
        let is_leaving = peer.is_some_and(|peer| {
            peer.running.take_if(|running| running.connection == id);
            if matches!(end, End::Frame(FrameError::Stalled(_))) {
                peer.link.health.record_silence();
            }
            if matches!(end, End::Hello(HelloError::Genesis { .. })) {
                peer.link.health.record_other_genesis();
            }
            // Any peer could connect and claim to reject this node, so believe only trusted peers.
            if matches!(end, End::Refused) && peer.link.is_trusted() && peer.link.health.record_refusal() {
                tracing::warn!(
                    "{name} refuses this node: the network is closed, and this node is neither a member nor listed; a \
                     member must run: synod validator allow node NAME --peer {}",
                    self.local
                );
            }
            peer.is_redundant(id)
        });
        if !is_leaving {
            self.swarm.close_connection(id);
        }
        match &end {
            End::Hello(
                error @ (HelloError::Genesis { .. } | HelloError::Version { .. } | HelloError::Malformed),
            ) => {
                self.disconnect_and_ban(name, "hello", error);
            }
            End::Frame(error) if error.is_misbehaviour() => self.disconnect_and_ban(name, "frame", error),
            End::NotAdmitted | End::Refused => {
                self.metrics.record_refusal("closed");
                self.peers.back_off_after_refusal(&name, Instant::now());
            }
            _ => {}
        }
        self.peers.redial_or_remove(&name);
    }

    /// Applies a changed admission policy (the allowlist of a closed network).
    pub(super) fn on_policy_change(&mut self) {
        let is_closed = self.policy.borrow().guests.is_some();
        let was_closed = std::mem::replace(&mut self.swarm.behaviour_mut().gossip.is_closed, is_closed);
        if is_closed && !was_closed {
            // Peers that are still in the handshake connected while the network was open, so their gossip is
            // not being held back.
            self.drop_peers(|link, _| !link.is_up());
        }
        self.enforce_policy(Instant::now());
    }

    /// Disconnects the peers whose access rights have changed under the allowlist of a closed (permissioned)
    /// network. Peers that are still allowed reconnect afterwards.
    fn enforce_policy(&mut self, now: Instant) {
        let policy = self.policy.borrow().clone();
        self.drop_peers(|link, is_held| {
            link.must_disconnect_under(&policy, now) || (link.is_sync_only() && !is_held)
        });
    }

    fn drop_peers(&mut self, must_go: impl Fn(&Link, bool) -> bool) {
        for (name, peer) in self.peers.all() {
            let id = name.peer_id();
            if peer.connection.is_some()
                && must_go(&peer.link, self.swarm.behaviour().gossip.is_withholding_gossip(&id))
            {
                tracing::info!(peer = %name, "closing a connection: the peer's role in the closed network has changed");
                peer.end_session();
                // An error means that the peer is not connected.
                let _ = self.swarm.disconnect_peer_id(id);
            }
        }
    }

    /// Updates the committee members whose addresses were learnt at run time. They are dialled and trusted
    /// like configured peers, so untrusted peers cannot crowd them out.
    pub(super) fn update_learnt_members(&mut self, mut members: Vec<LearntPeer>) {
        members.truncate(LEARNT);
        members.retain(|member| member.name != self.local);
        let changed = self.peers.replace_learnt_members(members);
        let stack = self.swarm.behaviour_mut();
        for (name, is_member) in changed {
            let peer = name.peer_id();
            stack.gate.set_reserved(peer, is_member);
            stack.gossip.set_trusted(peer, is_member);
            if is_member {
                stack.limits.bypass_peer_id(&peer);
            } else {
                stack.limits.remove_peer_id(&peer);
            }
        }
    }

    /// Dials a peer. Host names are looked up first.
    pub(super) fn begin_dial(&mut self, due: Due) {
        let Due { name, endpoints, source } = due;
        self.has_private_peer |= self
            .peers
            .all()
            .filter_map(|(_, peer)| peer.connection)
            .any(|connection| is_private(&connection.address));
        let is_open_follower =
            self.may_discover.load(Ordering::Relaxed) && self.policy.borrow().guests.is_none();
        let source =
            if is_open_follower && !self.has_private_peer { source.restricted_to_public() } else { source };
        if let Some(sockets) = lookup::sockets_without_lookup(&endpoints, source) {
            self.dial(name, &sockets);
            return;
        }
        let lookup = self.lookup.clone();
        let time_limit = self.clocks.connect;
        self.looking_up
            .spawn(async move { (name, lookup.resolve_dialable(&endpoints, source, time_limit).await) });
    }

    /// Dials an address from the address book once, unless the peer is already connected or is a committee
    /// member.
    pub(super) fn dial_discovered_address(&mut self, name: PeerName, socket: SocketAddr, lease: Lease) {
        if self.peers.is_member(&name) {
            return;
        }
        match self.start_dial(name, &[socket], PeerCondition::Disconnected) {
            Ok(id) => {
                self.leases.insert(id, (name, lease));
            }
            Err(error) => tracing::debug!(peer = %name, cause = dial_problem(&error), "dial failed"),
        }
    }

    /// Closes the outbound connections that peer discovery opened and no longer wants, unless the peer has
    /// become a committee member.
    fn close_unwanted_discovery_connections(&mut self) {
        for (id, (name, lease)) in &self.leases {
            if lease.is_closed() && !self.peers.is_member(name) {
                self.swarm.close_connection(*id);
            }
        }
    }

    /// Dials a committee member or a peer from the node's configuration.
    pub(super) fn dial(&mut self, peer: PeerName, sockets: &[SocketAddr]) {
        // Any peer can advertise a dead address for this key. A dial to such an address must not block dials
        // to the configured addresses.
        let has_learnt_dial = self.leases.values().any(|(name, _)| *name == peer);
        let condition = if has_learnt_dial {
            PeerCondition::Disconnected
        } else {
            PeerCondition::DisconnectedAndNotDialing
        };
        let sockets = self.peers.without_wrong_sockets(&peer, sockets);
        if let Err(error) = self.start_dial(peer, &sockets, condition) {
            self.on_dial_error(&peer.peer_id(), &error);
        }
    }

    fn start_dial(
        &mut self,
        peer: PeerName,
        sockets: &[SocketAddr],
        condition: PeerCondition,
    ) -> Result<ConnectionId, DialError> {
        self.has_private_peer |= sockets.iter().any(is_private);
        let addresses = sockets.iter().copied().map(name::multiaddr).collect();
        let dial = DialOpts::peer_id(peer.peer_id())
            .condition(condition)
            .addresses(addresses)
            // A dial from the listening port could collide with the remains of an earlier connection between
            // the same two ports.
            .allocate_new_port()
            .build();
        let id = dial.connection_id();
        self.swarm.dial(dial)?;
        Ok(id)
    }

    /// Performs the once-per-second maintenance. It lets scores recover, drops peers whose score is too low,
    /// closes connections that sent no hello, and penalises peers that gossiped too much.
    pub(super) fn run_maintenance(&mut self, now: Instant) {
        self.penalise_excess_gossip();
        self.close_unwanted_discovery_connections();
        self.replace_connections_without_gossip(now);
        self.replace_connections_with_failed_gossip(now);
        self.enforce_policy(now);
        let mut out = Vec::new();
        let mut silent = Vec::new();
        let mut greeted = Vec::new();
        for (name, peer) in self.peers.all() {
            peer.standing = (peer.standing + ROUND.as_secs_f64()).min(0.0);
            let id = name.peer_id();
            let gossip = &mut self.swarm.behaviour_mut().gossip.gossip;
            gossip.set_application_score(&id, peer.standing);
            let score = gossip.peer_score(&id).unwrap_or(peer.standing);
            peer.link.set_scores(peer.standing, score);
            // A ban would also cut off a member's votes, so gossipsub only ignores the gossip of a member with a low score.
            if score <= OUT && peer.connection.is_some() && !peer.link.is_trusted() {
                out.push((*name, score));
            }
            if peer.link.is_up() {
                greeted.push(*name);
            } else {
                // A session has its own handshake timeout. This check covers connections that have no
                // session.
                let greeting = peer.running.as_ref().map(|running| running.connection);
                let late = |connection: &&Connection| {
                    now.saturating_duration_since(connection.since) > self.clocks.hello
                        && Some(connection.id) != greeting
                };
                silent.extend(peer.connection.iter().filter(late).map(|connection| (*name, connection.id)));
            }
        }
        for name in greeted {
            self.peers.reset_back_off(&name);
        }
        for connection in self.peers.take_expired_redundant(now) {
            self.swarm.close_connection(connection);
        }
        for (name, score) in out {
            self.disconnect_and_ban(name, "score", &format_args!("its score fell to {score:.0}"));
        }
        for (peer, connection) in silent {
            tracing::info!(%peer, "dropping a peer that sent no hello in time");
            self.metrics.record_refusal("silent");
            self.swarm.close_connection(connection);
        }
    }

    /// Closes connections whose gossip subscriptions never arrived. A peer cannot be asked for them, but sends
    /// them on its next connection.
    fn replace_connections_without_gossip(&mut self, now: Instant) {
        let mut overdue = Vec::new();
        for (name, peer) in self.peers.all() {
            let Some(connection) = peer.connection else { continue };
            if now > connection.since + self.clocks.without_gossip && peer.link.lacks_gossip() {
                overdue.push((*name, connection.id));
            }
        }
        for (peer, connection) in overdue {
            self.log_disconnection(peer, "the peer did not subscribe to this chain's gossip");
            self.swarm.close_connection(connection);
        }
    }

    pub(super) fn on_gossip_failure(&mut self, peer_id: &PeerId) {
        let Some(name) = PeerName::of(peer_id) else { return };
        if let Some(connection) = self.peers.find(&name).and_then(|peer| peer.connection) {
            self.reconnections.note_failure(name, connection.id);
        }
    }

    fn replace_connections_with_failed_gossip(&mut self, now: Instant) {
        let is_active = |name: &PeerName, id| self.peers.find(name).is_some_and(|peer| peer.is_active(id));
        for (peer, connection) in self.reconnections.take_due(now, is_active) {
            self.log_disconnection(peer, "its gossip stream had failed");
            self.metrics.gossip_stream_failed();
            self.swarm.close_connection(connection);
        }
    }

    fn penalise_excess_gossip(&mut self) {
        let (eager, dropped) = self.swarm.behaviour_mut().gossip.take_violation_counts();
        self.metrics.gossip_throttled(dropped);
        for (peer, times) in eager {
            if let Some(peer) = PeerName::of(&peer) {
                self.penalise(peer, Demerit::Eager.points() * f64::from(times), Demerit::Eager.label());
            }
        }
    }

    /// Lowers a peer's score, and bans the peer if the score reaches the minimum.
    pub(super) fn penalise(&mut self, name: PeerName, points: f64, reason: &'static str) {
        self.metrics.record_penalty(reason);
        let Some(peer) = self.peers.find(&name) else { return };
        let before = peer.standing;
        peer.standing = (before - points).max(OUT);
        let after = peer.standing;
        let connected = peer.connection.is_some();
        self.swarm.behaviour_mut().gossip.gossip.set_application_score(&name.peer_id(), after);
        if after <= OUT && before > OUT && connected {
            self.disconnect_and_ban(name, reason, &"its score is used up");
        }
    }

    /// Disconnects a peer and bans it temporarily.
    pub(super) fn disconnect_and_ban(
        &mut self,
        peer: PeerName,
        label: &'static str,
        reason: &dyn std::fmt::Display,
    ) {
        let wait = self.clocks.ban;
        tracing::warn!("dropping peer {peer} and refusing it for {wait:?}: {reason}");
        self.metrics.record_refusal(label);
        let until = Instant::now() + wait;
        self.swarm.behaviour_mut().gate.ban(peer.peer_id(), until);
        // An error means that the peer is not connected.
        let _ = self.swarm.disconnect_peer_id(peer.peer_id());
        self.peers.postpone(&peer, until);
    }
}

fn is_private(socket: &SocketAddr) -> bool {
    Scope::of_peer(socket.ip()) < Scope::Public
}
