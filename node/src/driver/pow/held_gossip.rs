//! Holds back the verdict on a gossiped block until the protocol announces that block itself (P2P-2).
//!
//! Peers penalise the sender of an invalid block, and only the protocol can tell whether a block is valid. It
//! announces a new tip after executing it. Gossip does not publish the same bytes twice, so that announcement
//! reaches the peers only if the node accepts the message that it has received.
//!
//! A message is identified by its bytes, because anyone can attach other content to a valid header. If a valid
//! block's message expires or is displaced, the peers learn of the block when they next poll this node's tip.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use synod_network::PeerName;
use synod_types::B256;

/// The time for which the network keeps a message that has no verdict.
const LIFETIME: Duration = Duration::from_secs(10);
/// The maximum number of held messages from one peer.
const PER_PEER_LIMIT: usize = 16;
/// The maximum number of held messages.
const TOTAL_LIMIT: usize = 1024;

/// A gossiped message that has no verdict yet.
pub(super) struct HeldMessage<Id> {
    /// The id with which the verdict is reported.
    pub(super) id: Id,
    pub(super) from: PeerName,
    /// The hash of the message's bytes.
    pub(super) digest: B256,
    pub(super) received_at: Instant,
}

/// The held messages, oldest first.
pub(super) struct HeldGossip<Id>(VecDeque<HeldMessage<Id>>);

impl<Id> Default for HeldGossip<Id> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<Id> HeldGossip<Id> {
    /// Holds a message. If that exceeds a limit, returns the id of the older message that it displaces.
    pub(super) fn hold(&mut self, message: HeldMessage<Id>) -> Option<Id> {
        self.forget_expired(message.received_at);
        let is_from_sender = |held: &HeldMessage<Id>| held.from == message.from;
        let displaced = if self.0.iter().filter(|held| is_from_sender(held)).count() >= PER_PEER_LIMIT {
            self.0.iter().position(is_from_sender).and_then(|index| self.0.remove(index))
        } else if self.0.len() >= TOTAL_LIMIT {
            self.0.pop_front()
        } else {
            None
        };
        self.0.push_back(message);
        displaced.map(|held| held.id)
    }

    /// Removes the message with this digest, and returns its id unless it has expired.
    pub(super) fn release(&mut self, digest: B256, now: Instant) -> Option<Id> {
        self.forget_expired(now);
        let index = self.0.iter().position(|held| held.digest == digest)?;
        self.0.remove(index).map(|held| held.id)
    }

    fn forget_expired(&mut self, now: Instant) {
        self.0.retain(|held| now.saturating_duration_since(held.received_at) < LIFETIME);
    }
}

#[cfg(test)]
mod tests {
    use synod_types::hash::sha256;

    use super::*;

    fn digest(id: usize) -> B256 {
        sha256(&[&id.to_be_bytes()])
    }

    fn message(id: usize, peer: u8, received_at: Instant) -> HeldMessage<usize> {
        HeldMessage { id, from: PeerName::from_bytes([peer; 32]), digest: digest(id), received_at }
    }

    #[test]
    fn a_message_is_released_once_and_only_before_it_expires() {
        let now = Instant::now();
        let mut held = HeldGossip::default();
        held.hold(message(1, 1, now));
        held.hold(message(2, 1, now));
        assert_eq!(held.release(digest(3), now), None);
        assert_eq!(held.release(digest(2), now), Some(2));
        assert_eq!(held.release(digest(2), now), None);
        assert_eq!(held.release(digest(1), now + LIFETIME), None);
    }

    #[test]
    fn a_peer_that_floods_displaces_only_its_own_messages() {
        let now = Instant::now();
        let mut held = HeldGossip::default();
        held.hold(message(0, 1, now));
        let displaced = (1..=TOTAL_LIMIT).filter_map(|id| held.hold(message(id, 2, now)));
        assert!(displaced.eq(1..=TOTAL_LIMIT - PER_PEER_LIMIT));
        assert_eq!(held.release(digest(0), now), Some(0));
    }

    #[test]
    fn many_peers_together_displace_the_oldest_messages() {
        let now = Instant::now();
        let mut held = HeldGossip::default();
        let displaced = (0..TOTAL_LIMIT + 2).filter_map(|id| held.hold(message(id, id as u8, now)));
        assert!(displaced.eq(0..2));
    }
}
