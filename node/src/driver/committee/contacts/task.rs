//! Keeps asking the connected peers in turns for the members' contacts that this node lacks, and connects to the
//! members.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use super::{Contacts, links};
use crate::driver::clock::Clock;
use crate::driver::committee::epoch::Now;
use crate::driver::stop::Stop;
use crate::network::{Demerit, LearntPeer, Network, PeerName, RequestError, Subject};

/// The least pause between two questions to one peer.
const PAUSE: Duration = Duration::from_secs(1);
/// How many peers are asked again after each pause. They pass on what they have learnt from the others.
const PEERS: usize = 4;
/// The pause for a peer that does not know the subject. It may have been upgraded by then.
const OLD_RELEASE: Duration = Duration::from_secs(60);
/// A follower replaces a member that has not been connected for this long.
const DOWN: Duration = Duration::from_secs(3);

/// A peer's answer, or why there is none.
type Answered = (PeerName, Result<Bytes, RequestError>);

/// The task that exchanges contacts.
pub(in crate::driver) struct ContactExchange {
    pub(in crate::driver) contacts: Contacts,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) now: Now,
    pub(in crate::driver) clock: Clock,
    pub(in crate::driver) stop: Stop,
}

impl ContactExchange {
    /// Runs until the node stops.
    pub(in crate::driver) async fn run(self) {
        let mut ticks = tokio::time::interval(PAUSE);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut asked = BTreeMap::new();
        let mut answers = JoinSet::new();
        let mut told = Vec::new();
        let mut missing = BTreeMap::new();
        while !self.stop.is_stopping() {
            tokio::select! {
                _ = ticks.tick() => self.ask(&mut asked, &mut answers),
                Some(answer) = answers.join_next() => if let Ok(answer) = answer {
                    self.take(answer, &mut asked);
                },
                _ = self.stop.stopped() => return,
            }
            self.connect(&mut told, &mut missing);
            self.save().await;
        }
    }

    /// Updates this node's own contact, and asks the new peers and those that have been due for longest. `asked` holds when
    /// each is due, or nothing while a question is in flight.
    fn ask(&self, asked: &mut BTreeMap<PeerName, Option<Instant>>, answers: &mut JoinSet<Answered>) {
        let connected: BTreeSet<PeerName> = self.network.peers().into_iter().map(|peer| peer.name).collect();
        let current = self.now.current();
        let links = links(&current, &self.contacts, &connected);
        let votes = current.config.signer().is_some();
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
            let question = Bytes::from(self.contacts.question());
            answers
                .spawn(async move { (peer, network.request_about(peer, Subject::Members, question).await) });
        }
    }

    fn take(&self, (peer, answer): Answered, asked: &mut BTreeMap<PeerName, Option<Instant>>) {
        let is_old = matches!(answer, Err(RequestError::Unsupported));
        asked.insert(peer, Some(Instant::now() + if is_old { OLD_RELEASE } else { PAUSE / 2 }));
        let Ok(answer) = answer else { return };
        let current = self.now.current();
        let is_near = self.network.is_near(peer);
        if let Err(error) = self.contacts.take(&answer, is_near, current.committee().record()) {
            tracing::warn!(%peer, %error, "malformed list of members' contacts");
            self.network.demote(peer, Demerit::Invalid);
        }
    }

    async fn save(&self) {
        if self.contacts.is_unsaved() {
            let contacts = self.contacts.clone();
            let saved = tokio::task::spawn_blocking(move || contacts.save()).await;
            if let Ok(Err(error)) = saved {
                tracing::debug!(%error, "the members' addresses were not written: the node tries again");
            }
        }
    }

    /// Tells the network which members to keep a connection to, when that has changed. `missing` holds since when each of
    /// them has had none.
    fn connect(&self, told: &mut Vec<LearntPeer>, missing: &mut BTreeMap<PeerName, Instant>) {
        let current = self.now.current();
        let record = current.committee().record();
        self.network.allow_discovery(!self.contacts.is_member(record));
        let apart = told.iter().map(|peer| peer.name).filter(|name| !self.network.is_connected(*name));
        *missing =
            apart.map(|name| (name, missing.get(&name).copied().unwrap_or_else(Instant::now))).collect();
        let down: Vec<_> =
            missing.iter().filter(|(_, since)| since.elapsed() > DOWN).map(|(name, _)| *name).collect();
        let peers = self.contacts.peers(self.network.name(), record, &down);
        if peers != *told {
            for peer in peers.iter().filter(|peer| !told.iter().any(|known| known.name == peer.name)) {
                let addresses: Vec<String> = peer.endpoints.iter().map(ToString::to_string).collect();
                tracing::info!(peer = %peer.name, ?addresses, "learned a member's address");
            }
            self.network.learn(peers.clone());
            *told = peers;
        }
    }
}
