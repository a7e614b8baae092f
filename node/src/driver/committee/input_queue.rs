//! Passes peers' messages and connection events to the consensus thread, without hanging when that thread hangs.
//!
//! A full queue blocks the `wire` thread, which slows the senders down. That thread also serves the peers' requests
//! and new connections, so peers would penalise and disconnect a member whose disk hangs. If the queue does not move
//! at all, it is therefore *jammed* until it has space again. A jammed queue drops messages, as the senders' queues
//! otherwise would, and the protocols retransmit them. Connection events are not repeated, so they are deferred.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crossbeam_channel::{SendTimeoutError, Sender};
use synod_consensus_core::Input;
use synod_consensus_core::agreement::Agreement;

/// How long a full queue may stand still. Peers penalise a request that has no response after twice this time.
const JAMMED_AFTER: Duration = Duration::from_secs(5);

/// The sending end of one epoch's queue into the consensus thread.
#[derive(Debug)]
pub(in crate::driver) struct InputQueue {
    sender: Sender<Input<Agreement>>,
    jammed_after: Duration,
    jam: Mutex<Option<Jam>>,
}

#[derive(Debug, Default)]
struct Jam {
    /// The connection events that found no space, at most two for each member.
    deferred: VecDeque<Input<Agreement>>,
}

impl InputQueue {
    pub(super) fn new(sender: Sender<Input<Agreement>>) -> Self {
        Self { sender, jammed_after: JAMMED_AFTER, jam: Mutex::default() }
    }

    /// Queues an input, and waits for space unless the queue is jammed. Only the `wire` thread calls this.
    pub(super) fn send(&self, input: Input<Agreement>) {
        self.flush();
        if let Some(jam) = &mut *self.lock_jam() {
            return jam.defer(input);
        }
        // Any other error means that the node is stopping or the epoch is over, which makes the input irrelevant.
        if let Err(SendTimeoutError::Timeout(input)) = self.sender.send_timeout(input, self.jammed_after) {
            tracing::warn!("the consensus thread accepts no messages: they are dropped until it continues");
            self.lock_jam().get_or_insert_default().defer(input);
        }
    }

    /// Queues an input only if that needs no wait, and overtakes no deferred event. Returns true if it was queued.
    pub(in crate::driver) fn try_send(&self, input: Input<Agreement>) -> bool {
        let is_jammed = self.lock_jam().is_some();
        !is_jammed && self.sender.try_send(input).is_ok()
    }

    /// Queues the deferred events as far as there is space, and ends the jam if space remains. Never waits.
    pub(super) fn flush(&self) {
        let mut jam = self.lock_jam();
        let Some(Jam { deferred }) = &mut *jam else { return };
        while let Some(event) = deferred.pop_front() {
            if let Err(error) = self.sender.try_send(event) {
                return deferred.push_front(error.into_inner());
            }
        }
        if !self.sender.is_full() {
            *jam = None;
        }
    }

    fn lock_jam(&self) -> MutexGuard<'_, Option<Jam>> {
        self.jam.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Jam {
    /// Keeps a connection event, and drops any other input.
    fn defer(&mut self, input: Input<Agreement>) {
        match input {
            Input::Connected(_) => self.deferred.push_back(input),
            // A member's events alternate, so forgetting the earlier ones bounds the list.
            Input::Disconnected(member) => {
                self.deferred.retain(
                    |event| !matches!(event, Input::Connected(peer) | Input::Disconnected(peer) if *peer == member),
                );
                self.deferred.push_back(input);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use synod_consensus_core::Peer;

    use super::*;

    fn droppable() -> Input<Agreement> {
        Input::Demand { oldest_since: None, turn_since: None, bytes: 0 }
    }

    #[test]
    fn a_jammed_queue_keeps_only_the_last_connection_events_of_each_member() {
        let (sender, receiver) = crossbeam_channel::bounded(4);
        let queue = InputQueue { jammed_after: Duration::ZERO, ..InputQueue::new(sender) };
        while queue.try_send(droppable()) {}
        queue.send(Input::Connected(Peer(2)));
        for _ in 0..100 {
            queue.send(droppable());
            queue.send(Input::Disconnected(Peer(1)));
            queue.send(Input::Connected(Peer(1)));
        }
        assert_eq!(receiver.try_iter().count(), 4);
        assert!(!queue.try_send(droppable()), "the deferred events come first");

        queue.send(droppable());
        assert_matches!(
            receiver.try_iter().collect::<Vec<_>>()[..],
            [
                Input::Connected(Peer(2)),
                Input::Disconnected(Peer(1)),
                Input::Connected(Peer(1)),
                Input::Demand { .. }
            ]
        );
        assert!(queue.try_send(droppable()));
    }
}
