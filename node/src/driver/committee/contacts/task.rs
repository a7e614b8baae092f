//! Polls the connected peers in turn for members' contact records that this node lacks, and connects to the
//! members.
//!
//! A follower also connects to every member, because linearisable reads and the checks before a committee change need
//! their responses. While all its peers are public, it dials no member's private address.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use synod_network::{Demerit, LearntPeer, Network, PeerName, RequestError, Subject};
use tokio::task::JoinSet;

use super::{Contacts, connected_members};
use crate::driver::clock::Clock;
use crate::driver::committee::epoch::SharedEpoch;
use crate::driver::committee::seat::OwnSeat;
use crate::driver::committee::seat::copies::waiting_members::WaitingMembers;
use crate::driver::stop::StopHandle;

/// The interval between rounds of contact requests to peers.
const PAUSE: Duration = Duration::from_secs(1);
/// The maximum number of known peers that are asked for new contact records in each polling round. A few are
/// enough, because peers relay the records that they learn.
const PEERS: usize = 4;

/// A peer and the result of the contact request sent to it.
type ContactResponse = (PeerName, Result<Bytes, RequestError>);

/// The task that exchanges members' contact records with peers.
pub(in crate::driver) struct ContactExchange {
    pub(in crate::driver) contacts: Contacts,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) shared_epoch: SharedEpoch,
    pub(in crate::driver) seat: OwnSeat,
    pub(in crate::driver) waiting_members: WaitingMembers,
    pub(in crate::driver) clock: Clock,
    pub(in crate::driver) stop: StopHandle,
}

impl ContactExchange {
    /// Runs until the node stops.
    pub(in crate::driver) async fn run(self) {
        let mut ticks = synod_network::ticks::interval(PAUSE);
        let mut asked = BTreeMap::new();
        let mut answers = JoinSet::new();
        let mut dialled = Vec::new();
        let mut saving = JoinSet::new();
        while !self.stop.is_stopping() {
            tokio::select! {
                _ = ticks.tick() => self.poll_peers(&mut asked, &mut answers),
                Some(answer) = answers.join_next() => if let Ok(answer) = answer {
                    self.handle_response(answer, &mut asked);
                },
                _ = self.stop.stopped() => return,
            }
            self.update_dial_targets(&mut dialled);
            self.save(&mut saving);
        }
    }

    /// Updates this node's own contact record, and polls new peers and the most overdue peers. `asked` maps
    /// each peer to the time of its next poll, or to `None` while a request is in flight.
    fn poll_peers(
        &self,
        asked: &mut BTreeMap<PeerName, Option<Instant>>,
        answers: &mut JoinSet<ContactResponse>,
    ) {
        let connected: BTreeSet<PeerName> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        let current = self.shared_epoch.current();
        let links = connected_members(&current, &self.contacts, &self.network, &self.waiting_members);
        // Peers take a member without a vote for one that has lost its journal, and may advise founding a new network.
        let votes = current.config.signer().is_some() || self.seat.is_waiting_member();
        self.contacts.update(current.committee().record(), votes, links, self.clock.wall().0);

        asked.retain(|peer, due| due.is_none() || connected.contains(peer));
        let now = Instant::now();
        let mut due: Vec<_> =
            asked.iter().filter_map(|(peer, due)| Some((due.filter(|due| *due <= now)?, *peer))).collect();
        due.sort_unstable();
        let new: Vec<_> = connected.into_iter().filter(|peer| !asked.contains_key(peer)).collect();
        for peer in due.into_iter().take(PEERS).map(|(_, peer)| peer).chain(new) {
            asked.insert(peer, None);
            let network = self.network.clone();
            let query = Bytes::from(self.contacts.query());
            answers.spawn(async move { (peer, network.request_about(peer, Subject::Members, query).await) });
        }
    }

    fn handle_response(
        &self,
        (peer, answer): ContactResponse,
        asked: &mut BTreeMap<PeerName, Option<Instant>>,
    ) {
        asked.insert(peer, Some(Instant::now() + PAUSE / 2));
        let Ok(answer) = answer else { return };
        let current = self.shared_epoch.current();
        let is_near = self.network.is_near(peer);
        if let Err(error) = self.contacts.merge_response(&answer, is_near, current.committee().record()) {
            tracing::warn!(%peer, %error, "malformed list of members' contacts");
            self.network.demote(peer, Demerit::Invalid);
        }
    }

    /// Starts to save changed records, unless a write is in progress. The exchange must continue on a hung disk.
    fn save(&self, saving: &mut JoinSet<()>) {
        saving.try_join_next();
        if saving.is_empty() && self.contacts.is_unsaved() {
            let contacts = self.contacts.clone();
            saving.spawn_blocking(move || {
                if let Err(error) = contacts.save() {
                    tracing::debug!(%error, "cannot save the members' addresses; retrying");
                }
            });
        }
    }

    /// Updates the set of members that the network stays connected to.
    fn update_dial_targets(&self, dialled: &mut Vec<LearntPeer>) {
        let current = self.shared_epoch.current();
        let record = current.committee().record();
        self.network.allow_discovery(!self.contacts.is_member(record));
        let peers = self.contacts.peers_to_connect();
        if peers != *dialled {
            for peer in peers.iter().filter(|peer| !dialled.iter().any(|known| known.name == peer.name)) {
                let addresses: Vec<String> = peer.endpoints.iter().map(ToString::to_string).collect();
                tracing::info!(peer = %peer.name, addresses = %addresses.join(","), "learned a member's address");
            }
            self.network.learn(peers.clone());
            *dialled = peers;
        }
    }
}
