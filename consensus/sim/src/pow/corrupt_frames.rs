//! Injects corrupted network frames (S-N4). The received bytes go through the real decoder and the real
//! checks.
//!
//! Between honest nodes, transport authentication detects the corruption: the frame is dropped, and the peers
//! reconnect. A corrupted frame from the attacker counts as a message that the attacker sent deliberately.

use std::rc::Rc;

use super::{Event, World};
use crate::ledger::Ledger;
use synod_consensus_core::pow::{MESSAGE_LIMIT, Message, ProofOfWork};
use synod_consensus_core::protocol::{Input, Peer, Protocol};
use synod_consensus_core::random::Random;
use synod_consensus_core::time::Time;

impl<L: Ledger> World<'_, L> {
    /// Schedules a message's delivery, and sometimes corrupts its bytes if that fault is enabled.
    pub(super) fn schedule_delivery(&mut self, from: usize, to: usize, at: Time, message: Rc<Message>) {
        let sender = from as u8;
        let receiver = to as u8;
        if !self.network.garbles(&mut self.random) {
            let run = self.nodes.get(from).map_or(0, |node| node.run);
            return self.scheduler.schedule(at, Event::Deliver { from: sender, to: receiver, run, message });
        }
        let bytes = corrupt_bytes(message.to_bytes(), &mut self.random);
        self.count_coverage("frame damaged");
        self.scheduler.schedule(at, Event::Garbled { from: sender, to: receiver, bytes });
    }

    pub(super) fn receive_corrupted(&mut self, from: u8, to: u8, bytes: &[u8]) {
        let sender = usize::from(from);
        let receiver = usize::from(to);
        let arrived = self.network.arrive(sender, receiver);
        self.trace.event(self.scheduler.now(), 16, receiver, bytes.len() as u64);
        let is_up = self.nodes.get(receiver).is_some_and(|node| node.replica.is_some());
        if !arrived || !is_up {
            return;
        }
        let peer = Peer(from.into());
        let Ok(message) = Message::from_bytes(bytes) else {
            self.count_coverage("damaged frame refused");
            return self.reconnect(sender, receiver);
        };
        assert!(bytes.len() <= MESSAGE_LIMIT, "the codec reads no more than its limit");
        let is_attacker = sender == self.nodes.len();
        match ProofOfWork::check(&self.config, peer, message) {
            Ok(message) if is_attacker => {
                self.count_coverage("odd message of the attacker taken");
                self.feed(receiver, Input::Message { from: peer, message });
            }
            Err(fault) if is_attacker => self.record_accusation(receiver, peer, &fault),
            Ok(_) | Err(_) => {
                self.count_coverage("damaged frame reads as a message");
                self.reconnect(sender, receiver);
            }
        }
    }

    /// Ends a connection, and opens a new one.
    fn reconnect(&mut self, left: usize, right: usize) {
        for (node, other) in [(left, right), (right, left)] {
            if self.nodes.get(node).is_some_and(|node| node.replica.is_some()) {
                self.feed(node, Input::Disconnected(Peer(other as u64)));
                self.feed(node, Input::Connected(Peer(other as u64)));
            }
        }
    }
}

/// Corrupts a message: flips bits, truncates it, appends bytes, overwrites a possible length field, or
/// replaces all bytes.
fn corrupt_bytes(mut bytes: Vec<u8>, random: &mut Random) -> Vec<u8> {
    let length = bytes.len() as u64;
    match random.below(5) {
        0 => (0..=random.below(8)).for_each(|_| {
            let at = random.below(length) as usize;
            bytes[at] ^= 1 << random.below(8);
        }),
        1 => bytes.truncate(random.below(length) as usize),
        2 => bytes.extend((0..=random.below(600)).map(|_| random.next_u64() as u8)),
        3 => {
            let at = random.below(length.saturating_sub(8) + 1) as usize;
            bytes.iter_mut().skip(at).take(8).for_each(|byte| *byte = 0xff);
        }
        _ => bytes = (0..random.below(600)).map(|_| random.next_u64() as u8).collect(),
    }
    bytes
}
