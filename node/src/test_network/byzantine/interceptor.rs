//! Intercepts the outgoing messages of a deliberately Byzantine member. All other effects are performed as in
//! an honest member.

use std::time::Instant;

use synod_consensus_core::agreement::{Agreement, Config, Message};
use synod_consensus_core::committee::Event;
use synod_consensus_core::{Effect, Peer};
use tokio::sync::mpsc;

use super::forgery::Forger;
use super::{ByzantineMember, ByzantineSender};

/// The maximum number of delayed messages. Further messages are dropped.
const HELD_BACK: usize = 64;

/// Falsifies the outgoing messages of a deliberately Byzantine member.
pub(crate) struct Interceptor {
    /// Sends a message unchanged.
    transmit: Box<dyn Fn(Peer, Message) + Send>,
    sender: ByzantineSender,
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

impl Interceptor {
    /// Must be called inside the node's tokio runtime.
    pub(crate) fn new(
        member: ByzantineMember,
        transmit: impl Fn(Peer, Message) + Clone + Send + 'static,
    ) -> Self {
        let attack = member.attack;
        tracing::warn!(%attack, "THIS MEMBER IS BYZANTINE: it {}", attack.does());
        let (later, held_back) = mpsc::channel(HELD_BACK);
        crate::tasks::spawn(send_late(transmit.clone(), held_back));
        Self {
            transmit: Box::new(transmit),
            sender: ByzantineSender::new(attack),
            began: Instant::now(),
            later,
        }
    }

    /// Performs an effect that sends a message, and returns any other effect. `config` is that of the current epoch.
    pub(crate) fn intercept(
        &mut self,
        config: &Config,
        effect: Effect<Agreement>,
    ) -> Option<Effect<Agreement>> {
        match &effect {
            Effect::Send { to, message } => self.send_falsified(config, Some(*to), message),
            Effect::Broadcast(message) => self.send_falsified(config, None, message),
            _ => {
                if let Effect::Tell(Event::LeaderChanged { view, .. }) = &effect {
                    self.sender.view = *view;
                }
                return Some(effect);
            }
        }
        None
    }

    /// Sends the falsified versions of `message` to member `to`, or to all other members if `to` is `None`.
    fn send_falsified(&mut self, config: &Config, to: Option<Peer>, message: &Message) {
        let Some(signer) = config.signer() else { return };
        let forger = Forger { committee: config.committee(), signer };
        let now_ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let others = forger.committee.indexes().filter(|member| *member != signer.index());
        for member in others.filter(|member| to.is_none_or(|to| to == member.peer())) {
            for outgoing in self.sender.outgoing_messages(&forger, member, message, now_ms) {
                self.send(member.peer(), outgoing);
            }
        }
    }

    fn send(&self, to: Peer, message: Message) {
        let delay = self.sender.delay(&message);
        if delay.is_zero() {
            return (self.transmit)(to, message);
        }
        // Any message may be lost, so a full queue does no harm.
        let _ = self.later.try_send(DelayedMessage { at: Instant::now() + delay, to, message });
    }
}

/// Sends each delayed message at its scheduled time, until the channel closes.
async fn send_late(transmit: impl Fn(Peer, Message), mut held_back: mpsc::Receiver<DelayedMessage>) {
    while let Some(DelayedMessage { at, to, message }) = held_back.recv().await {
        tokio::time::sleep_until(at.into()).await;
        transmit(to, message);
    }
}
