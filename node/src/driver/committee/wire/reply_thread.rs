//! Runs the `replies` thread, which sends certificates and this node's position to peers that need to catch up.
//!
//! A reply about an earlier epoch reads the block log. On the `wire` thread, a hung volume would block that read, and
//! the node would then receive no consensus messages and respond to no requests. Events are dropped if the queue is
//! full, which is safe because peers repeat their positions.

use std::thread::JoinHandle;
use std::time::Instant;

use crossbeam_channel::Receiver;
use synod_consensus_core::committee::Certificate;
use synod_network::{Class, Network, PeerName};
use synod_types::{Epoch, Height};

use super::replies::{CatchUpReply, CatchUpResponder, OwnView};
use super::{DirectMessage, send};
use crate::driver::committee::epoch::{EpochHistory, SharedEpoch, StoredEpochs};
use crate::driver::stall::{self, Activity};

/// The capacity of the thread's queue.
pub(in crate::driver) const PEER_EVENTS: usize = 1_024;

/// Something that the `wire` thread has learnt about a peer, and that may need a reply.
pub(crate) enum PeerEvent {
    /// The peer has connected, or has introduced itself as a member.
    Met,
    /// The peer has announced its epoch and height.
    Position {
        epoch: Epoch,
        height: Height,
    },
    /// The peer has sent a message of another epoch. `received` is the certificate in that message, if any.
    OtherEpoch {
        epoch: Epoch,
        received: Option<Certificate>,
    },
    Disconnected,
}

/// The state of the `replies` thread.
pub(in crate::driver) struct ReplyThread {
    pub(in crate::driver) events: Receiver<(PeerName, PeerEvent)>,
    pub(in crate::driver) network: Network,
    pub(in crate::driver) shared_epoch: SharedEpoch,
    pub(in crate::driver) epochs: StoredEpochs,
    pub(in crate::driver) responder: CatchUpResponder,
}

impl ReplyThread {
    /// Starts the thread, which runs until the `wire` thread has ended.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(in crate::driver) fn spawn(mut self) -> std::io::Result<JoinHandle<()>> {
        std::thread::Builder::new().name("replies".to_owned()).spawn(move || {
            while let Ok((peer, event)) = self.events.recv() {
                stall::run_as_activity(Activity::Step, || self.handle_event(peer, event));
            }
        })
    }

    fn handle_event(&mut self, peer: PeerName, event: PeerEvent) {
        let own = OwnView {
            epoch: self.shared_epoch.current().epoch(),
            history: &self.epochs,
            now: Instant::now(),
        };
        let replies = match event {
            // A power failure may have left the peer with the last block, but without its certificate. The peer's
            // height does not show that, and a follower may be its only source.
            PeerEvent::Met => Vec::from_iter(self.epochs.newest().map(CatchUpReply::Certificate)),
            PeerEvent::Position { epoch, height } => self.responder.on_position(peer, epoch, height, &own),
            PeerEvent::OtherEpoch { epoch, received } => {
                self.responder.on_other_epoch(peer, epoch, received.as_ref(), &own)
            }
            // The events of other disconnected peers may have been dropped.
            PeerEvent::Disconnected => {
                return self
                    .responder
                    .retain_peers(|known| known != peer && self.network.is_connected(known));
            }
        };
        for reply in replies {
            let message = match reply {
                CatchUpReply::Position { epoch, height } => DirectMessage::Where { epoch, height },
                CatchUpReply::Certificate(certificate) => self.certificate_message(certificate),
            };
            send(&self.network, peer, Class::Vote, &message);
        }
    }

    /// Wraps a certificate in a message of the current consensus protocol. A peer accepts it under any protocol.
    fn certificate_message(&self, certificate: Certificate) -> DirectMessage {
        let epoch = certificate.statement.position.epoch;
        let message = self.shared_epoch.current().config.certified(certificate);
        DirectMessage::Ordering { epoch, message }
    }
}
