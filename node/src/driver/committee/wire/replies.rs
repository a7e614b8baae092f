//! Decides how this node replies to a peer that is at another height or in another epoch, so that whichever
//! node is behind can catch up.
//!
//! A reply can cause a further reply, but every such exchange must end by itself. The rate limit cannot end it,
//! because a round trip on a slow link takes longer than the limit's interval.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use synod_consensus_core::committee::Certificate;
use synod_network::PeerName;
use synod_types::{Epoch, Height};

use crate::driver::committee::epoch::EarlierEpochs;

/// The minimum interval between certificates sent to the same lagging peer.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(250);

/// A message that helps the sender or the recipient to catch up.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum CatchUpReply {
    /// The sender's epoch and the height of its chain tip.
    Position { epoch: Epoch, height: Height },
    /// A finality certificate that the recipient probably lacks.
    Certificate(Certificate),
}

/// What this node knows at the moment when a message arrives.
pub(super) struct OwnView<'a> {
    pub(super) epoch: Epoch,
    pub(super) history: &'a dyn EarlierEpochs,
    pub(super) now: Instant,
}

impl OwnView<'_> {
    fn position(&self) -> CatchUpReply {
        CatchUpReply::Position { epoch: self.epoch, height: self.history.tip() }
    }
}

/// Chooses the replies to each peer, and limits their rate.
#[derive(Debug, Default)]
pub(in crate::driver) struct CatchUpResponder {
    /// For each connected peer, its epoch at the time of the last reply, and that time.
    replied_at: BTreeMap<PeerName, (Epoch, Instant)>,
}

impl CatchUpResponder {
    /// Returns the replies to a peer that has announced its epoch and height.
    pub(super) fn on_position(
        &mut self,
        peer: PeerName,
        epoch: Epoch,
        height: Height,
        own: &OwnView<'_>,
    ) -> Vec<CatchUpReply> {
        if epoch < own.epoch {
            return self.on_earlier_epoch(peer, epoch, None, own);
        }
        // The peer could not verify a certificate of a later epoch, and would reply with its position again.
        if epoch == own.epoch
            && let Some(newest) = own.history.newest_if_in(epoch)
            && newest.statement.height > height
            && self.take_permit(peer, epoch, own.now)
        {
            return vec![CatchUpReply::Certificate(newest)];
        }
        Vec::new()
    }

    /// Returns the replies to a message of another epoch. `received` is the certificate in that message, if
    /// any.
    pub(super) fn on_other_epoch(
        &mut self,
        peer: PeerName,
        epoch: Epoch,
        received: Option<&Certificate>,
        own: &OwnView<'_>,
    ) -> Vec<CatchUpReply> {
        if epoch < own.epoch {
            return self.on_earlier_epoch(peer, epoch, received, own);
        }
        if self.take_permit(peer, epoch, own.now) { vec![own.position()] } else { Vec::new() }
    }

    /// Forgets the peers that have disconnected.
    pub(super) fn retain_peers(&mut self, is_connected: impl Fn(PeerName) -> bool) {
        self.replied_at.retain(|peer, _| is_connected(*peer));
    }

    /// Helps a peer that is still in the earlier `epoch` with the certificate of that epoch's last block. Also
    /// tells it this node's height, so that a peer that is far behind can choose to sync from a snapshot.
    fn on_earlier_epoch(
        &mut self,
        peer: PeerName,
        epoch: Epoch,
        received: Option<&Certificate>,
        own: &OwnView<'_>,
    ) -> Vec<CatchUpReply> {
        if !self.take_permit(peer, epoch, own.now) {
            return Vec::new();
        }
        let Some(end) = own.history.end_of(epoch) else { return Vec::new() };
        // A peer that sends a certificate of this height may have left the epoch too, and would then reply
        // with its own again. After a fork, the two certificates differ, so only their heights are compared.
        if received.is_some_and(|received| received.statement.height >= end.statement.height) {
            return vec![own.position()];
        }
        vec![own.position(), CatchUpReply::Certificate(end)]
    }

    /// Limits the rate of replies to a peer: one is allowed immediately for each epoch that the peer reaches,
    /// and then a few per second.
    fn take_permit(&mut self, peer: PeerName, epoch: Epoch, now: Instant) -> bool {
        let last = self.replied_at.get(&peer);
        let is_too_soon = last.is_some_and(|(last_epoch, at)| {
            *last_epoch >= epoch && now.duration_since(*at) < CATCH_UP_INTERVAL
        });
        if !is_too_soon {
            self.replied_at.insert(peer, (epoch, now));
        }
        !is_too_soon
    }
}

#[cfg(test)]
mod tests {
    use synod_consensus_core::committee::{Attested, Signatures};
    use synod_types::{B256, BlockHash, Position, Slot};

    use super::*;
    use crate::driver::committee::epoch::EpochHistory;

    const PEER: PeerName = PeerName::from_bytes([1; 32]);
    const EPOCH_LENGTH: u64 = 3;
    const HIGHEST: u64 = 3 * EPOCH_LENGTH;
    /// An exchange that has not ended after this many trips counts as endless.
    const TRIP_LIMIT: u32 = 20;

    /// A node that has the blocks up to `tip`, and the certificates up to `certified`. The two differ if it has
    /// lost blocks or certificates.
    #[derive(Debug, Clone, Copy)]
    struct Node {
        tip: u64,
        certified: u64,
        /// Nodes on different forks have different blocks at every height.
        fork: u8,
    }

    impl Node {
        fn intact(tip: u64) -> Self {
            Self { tip, certified: tip, fork: 0 }
        }

        fn all_on(fork: u8) -> impl Iterator<Item = Self> {
            (0..=HIGHEST)
                .flat_map(move |tip| (0..=HIGHEST).map(move |certified| Self { tip, certified, fork }))
        }

        fn certificate(self, height: u64) -> Certificate {
            let epoch = (height - 1) / EPOCH_LENGTH;
            let position = Position { epoch: Epoch(epoch), slot: Slot(height - epoch * EPOCH_LENGTH) };
            let block_hash = BlockHash(B256::with_last_byte(self.fork));
            let statement = Attested { position, height: Height(height), block_hash };
            Certificate { statement, signatures: Signatures::new(&BTreeMap::new()) }
        }

        /// A node leaves an epoch once it has the epoch's last block and its certificate.
        fn epoch(self) -> Epoch {
            Epoch(self.tip.min(self.certified) / EPOCH_LENGTH)
        }

        fn position(self) -> CatchUpReply {
            CatchUpReply::Position { epoch: self.epoch(), height: self.tip() }
        }

        fn reply(
            self,
            responder: &mut CatchUpResponder,
            message: &CatchUpReply,
            now: Instant,
        ) -> Vec<CatchUpReply> {
            let own = OwnView { epoch: self.epoch(), history: &self, now };
            match message {
                CatchUpReply::Position { epoch, height } => {
                    responder.on_position(PEER, *epoch, *height, &own)
                }
                CatchUpReply::Certificate(certificate) => {
                    let epoch = certificate.statement.position.epoch;
                    // A certificate of the current epoch goes to the consensus thread instead.
                    if epoch == own.epoch {
                        return Vec::new();
                    }
                    responder.on_other_epoch(PEER, epoch, Some(certificate), &own)
                }
            }
        }
    }

    impl EpochHistory for Node {
        fn newest(&self) -> Option<Certificate> {
            (self.certified > 0).then(|| self.certificate(self.certified))
        }

        fn tip(&self) -> Height {
            Height(self.tip)
        }
    }

    impl EarlierEpochs for Node {
        fn end_of(&self, epoch: Epoch) -> Option<Certificate> {
            (epoch < self.epoch()).then(|| self.certificate((epoch.0 + 1) * EPOCH_LENGTH))
        }
    }

    /// Returns the messages that `sender` receives after it has sent `first`, or `None` if the exchange does not
    /// end. Neither node can fetch blocks, and their link is so slow that the rate limit allows a reply on
    /// every trip.
    fn exchange(sender: Node, recipient: Node, first: CatchUpReply) -> Option<Vec<CatchUpReply>> {
        let began = Instant::now();
        let mut sides = [recipient, sender].map(|node| (node, CatchUpResponder::default()));
        let mut in_flight = vec![first];
        let mut received = Vec::new();
        for trip in 0..TRIP_LIMIT {
            let now = began + CATCH_UP_INTERVAL * trip;
            let side = trip as usize % 2;
            let (node, responder) = &mut sides[side];
            in_flight = in_flight.iter().flat_map(|message| node.reply(responder, message, now)).collect();
            if in_flight.is_empty() {
                return Some(received);
            }
            if side == 0 {
                received.extend(in_flight.iter().cloned());
            }
        }
        None
    }

    #[test]
    fn every_exchange_between_two_nodes_on_a_slow_link_ends() {
        for sender in Node::all_on(0) {
            for recipient in Node::all_on(0).chain(Node::all_on(1)) {
                let certificates = (1..=sender.certified)
                    .map(|height| CatchUpReply::Certificate(sender.certificate(height)));
                for first in certificates.chain([sender.position()]) {
                    let has_ended = exchange(sender, recipient, first.clone()).is_some();
                    assert!(has_ended, "{sender:?} sent {first:?} to {recipient:?}");
                }
            }
        }
    }

    #[test]
    fn a_lagging_node_receives_the_highest_certificate_of_its_epoch() {
        for ahead in 1..=HIGHEST {
            for behind in 0..ahead {
                let lagging = Node::intact(behind);
                let peer = Node::intact(ahead);
                let epoch_end = (behind / EPOCH_LENGTH + 1) * EPOCH_LENGTH;
                let expected = CatchUpReply::Certificate(peer.certificate(ahead.min(epoch_end)));
                let received = exchange(lagging, peer, lagging.position()).unwrap();
                assert!(received.contains(&expected), "{lagging:?} received {received:?} from {peer:?}");
            }
        }
    }

    #[test]
    fn a_peer_gets_its_next_reply_after_the_interval_or_in_its_next_epoch() {
        let node = Node::intact(HIGHEST);
        let mut responder = CatchUpResponder::default();
        let began = Instant::now();
        let mut gets_reply = |tip, elapsed| {
            let position = Node::intact(tip).position();
            !node.reply(&mut responder, &position, began + elapsed).is_empty()
        };
        assert!(gets_reply(0, Duration::ZERO));
        assert!(!gets_reply(1, CATCH_UP_INTERVAL / 2));
        assert!(gets_reply(1, CATCH_UP_INTERVAL));
        assert!(gets_reply(EPOCH_LENGTH, CATCH_UP_INTERVAL));
    }
}
