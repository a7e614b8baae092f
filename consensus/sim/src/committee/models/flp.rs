//! Runs the adversarial scheduler of Fischer, Lynch and Paterson ("Impossibility of Distributed Consensus
//! with One Faulty Process" 1985) against the real protocols.
//!
//! No member fails and every message arrives, but messages that could lead to a decision arrive too late:
//! - A leader's messages arrive only after two other members have led. By then a quorum has left that leader.
//! - Without a leader (EPaxos), a vote arrives only after its receiver has promised a higher ballot.
//!
//! Nothing is decided for as long as the scheduler is active. Once messages arrive on time, the same members
//! decide.

use std::collections::VecDeque;
use std::rc::Rc;

use super::super::application::Chain;
use super::super::ordering::Simulated as _;
use super::super::{Envelope, Packet, World};
use synod_consensus_core::committee::MemberIndex;
use synod_consensus_core::protocol::Protocol;

/// The number of messages that the adversarial scheduler delivers without allowing a decision, before it
/// stops interfering.
pub const STEPS: u64 = 10_000;
/// The key in a simulation's statistics for the number of messages that were delivered while the adversarial
/// scheduler prevented any decision.
pub const UNDECIDED: &str = "messages without a decision";
/// The number of recent leaders whose messages the adversarial scheduler holds back at once. It is small
/// enough that the other members still form a quorum, and can elect the next leader.
const LEADERS: usize = super::committees::FAULTS;

/// The state of the adversarial scheduler, including the messages that it is holding back.
pub(crate) struct Delayed<P: Protocol> {
    /// The leaders whose messages are delayed.
    leaders: VecDeque<MemberIndex>,
    kept: Vec<(usize, usize, Rc<Envelope<P>>)>,
    /// The number of messages delivered so far.
    pub(crate) steps: u64,
}

impl<P: Protocol> Default for Delayed<P> {
    fn default() -> Self {
        Self { leaders: VecDeque::new(), kept: Vec::new(), steps: 0 }
    }
}

impl<C: Chain> World<C> {
    /// Holds a message back if it could lead to a decision. Returns true if the message was held back.
    pub(in super::super) fn keeps_back(
        &mut self,
        at: usize,
        to: usize,
        envelope: &Rc<Envelope<C::Ordering>>,
    ) -> bool {
        if self.delayed.is_none() {
            return false;
        }
        self.delay_current_leader();
        let is_kept = self.could_decide(at, to, envelope);
        if is_kept && let Some(delayed) = &mut self.delayed {
            delayed.kept.push((at, to, Rc::clone(envelope)));
        }
        is_kept
    }

    /// Starts delaying the messages of a new leader, and releases the messages of the oldest delayed leader.
    fn delay_current_leader(&mut self) {
        let machines = self.processes.iter().filter_map(|process| process.replica.as_ref());
        let begun = machines.filter_map(|replica| replica.protocol().foremost()).max();
        let (Some(delayed), Some((_, leader))) = (&mut self.delayed, begun) else { return };
        if delayed.leaders.contains(&leader) {
            return;
        }
        delayed.leaders.push_back(leader);
        if delayed.leaders.len() > LEADERS {
            delayed.leaders.pop_front();
            self.release_obsolete_messages();
        }
    }

    fn could_decide(&self, at: usize, to: usize, envelope: &Envelope<C::Ordering>) -> bool {
        let sender = self.processes[at].member;
        let is_of_leader = self.delayed.as_ref().is_some_and(|delayed| delayed.leaders.contains(&sender));
        let receiver = self.processes[to].replica.as_ref();
        is_of_leader
            || match &envelope.packet {
                Packet::Protocol(vote) => receiver.is_some_and(|replica| replica.protocol().can_use(vote)),
                _ => false,
            }
    }

    /// Releases the held-back messages that have become obsolete, and so can no longer lead to a decision.
    fn release_obsolete_messages(&mut self) {
        let Some(delayed) = self.delayed.as_mut() else { return };
        let all = std::mem::take(&mut delayed.kept);
        let (kept, free): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|(at, to, envelope)| self.could_decide(*at, *to, envelope));
        if let Some(delayed) = &mut self.delayed {
            delayed.kept = kept;
        }
        for (at, to, envelope) in free {
            self.dispatch(at, to, &envelope);
        }
    }

    /// Stops the adversarial scheduler once it has delivered `STEPS` messages, or if a block was decided
    /// despite it. Returns true if the scheduler was still active when the function was called.
    pub(in super::super) fn is_undecided(&mut self) -> bool {
        let has_decided = self.processes.iter().any(|process| process.is_honest() && process.has_blocks());
        let Some(steps) = self.delayed.as_ref().map(|delayed| delayed.steps) else { return false };
        if steps < STEPS && !has_decided {
            self.release_obsolete_messages();
            return true;
        }
        if !has_decided {
            self.coverage.insert(UNDECIDED, steps);
        }
        for (at, to, envelope) in self.delayed.take().map_or_default(|delayed| delayed.kept) {
            self.dispatch(at, to, &envelope);
        }
        self.heal();
        true
    }
}
