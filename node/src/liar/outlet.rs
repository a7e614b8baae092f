//! Intercepts the outgoing messages of a deliberately Byzantine member. All other effects are performed as in
//! an honest member.

use std::time::Instant;

use synod_consensus_core::agreement::{Agreement, Message};
use synod_consensus_core::committee::Event;
use synod_consensus_core::{Effect, Peer};
use tokio::sync::mpsc;

use super::ByzantineSender;
use super::forgery::Forger;
use crate::driver::committee::wire::CommitteeWriter;
use crate::driver::committee::wire::outlet::CommitteeOutlet;
use crate::driver::ordering::Outlet;

/// The maximum number of delayed messages. Further messages are dropped.
const HELD_BACK: usize = 64;

/// The effect handler of a deliberately Byzantine member, which falsifies its outgoing messages.
pub(super) struct LyingOutlet {
    honest: CommitteeOutlet,
    liar: ByzantineSender,
    began: Instant,
    /// The queue of delayed messages, ordered by send time.
    later: mpsc::Sender<DelayedMessage>,
}

/// A delayed message, with its send time and recipient.
struct DelayedMessage {
    at: Instant,
    to: Peer,
    message: Message,
}

impl LyingOutlet {
    /// Wraps the honest effect handler. Must be called inside the node's tokio runtime.
    pub(crate) fn new(honest: CommitteeOutlet, liar: ByzantineSender) -> Self {
        let (later, held_back) = mpsc::channel(HELD_BACK);
        crate::tasks::spawn(send_late(honest.writer.clone(), held_back));
        Self { honest, liar, began: Instant::now(), later }
    }

    /// Sends the falsified versions of `message` to member `to`, or to all other members if `to` is `None`.
    fn send_falsified(&mut self, to: Option<Peer>, message: &Message) {
        let current = self.honest.writer.shared_epoch.current();
        let Some(signer) = current.config.signer() else { return };
        let forger = Forger { committee: current.committee(), signer };
        let now_ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let others = forger.committee.indexes().filter(|member| *member != signer.index());
        for member in others.filter(|member| to.is_none_or(|to| to == member.peer())) {
            for outgoing in self.liar.outgoing_messages(&forger, member, message, now_ms) {
                self.send(member.peer(), outgoing);
            }
        }
    }

    fn send(&self, to: Peer, message: Message) {
        let delay = self.liar.delay(&message);
        if delay.is_zero() {
            return self.honest.writer.send(to, message);
        }
        // Any message may be lost, so a full queue does no harm.
        let _ = self.later.try_send(DelayedMessage { at: Instant::now() + delay, to, message });
    }
}

impl Outlet<Agreement> for LyingOutlet {
    fn carry_out(&mut self, effect: Effect<Agreement>) -> Result<(), Box<Effect<Agreement>>> {
        match &effect {
            Effect::Send { to, message } => self.send_falsified(Some(*to), message),
            Effect::Broadcast(message) => self.send_falsified(None, message),
            _ => {
                if let Effect::Tell(Event::LeaderChanged { view, .. }) = &effect {
                    self.liar.view = *view;
                }
                return self.honest.carry_out(effect);
            }
        }
        Ok(())
    }
}

/// Sends each delayed message at its scheduled time, until the channel closes.
async fn send_late(writer: CommitteeWriter, mut held_back: mpsc::Receiver<DelayedMessage>) {
    while let Some(DelayedMessage { at, to, message }) = held_back.recv().await {
        tokio::time::sleep_until(at.into()).await;
        writer.send(to, message);
    }
}
