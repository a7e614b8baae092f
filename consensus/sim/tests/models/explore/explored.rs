//! Defines what the model checker needs from a consensus protocol, in addition to the simulator's interface
//! ([`Simulated`]).

use std::fmt;

use alloy_primitives::B256;
use synod_consensus_core::committee::Committee;
use synod_sim::committee::ordering::Simulated;
use synod_types::Slot;

/// An ordering whose machine can be explored.
pub(crate) trait Explored: Simulated<Sent: Clone> + Clone {
    /// Whether gaps are filled with the no-op. Otherwise there are no gaps.
    const FILLS_GAPS: bool;

    /// Whether a ballot has a fast round and a classic one.
    const HAS_FAST_ROUNDS: bool = false;

    /// How many equal votes decide.
    fn quorum(committee: &Committee, _: &Vote) -> usize {
        committee.quorum()
    }

    /// The votes in these records, once all of them are durable.
    fn votes(records: &[Self::Record]) -> Vec<Vote>;

    /// Whether the exploration leaves out messages of this kind. The documentation of the test crate gives
    /// the reasons.
    fn is_left_out(message: &Self::Message) -> bool;

    /// Whether messages of this kind are delivered as soon as they are sent.
    fn is_heard_at_once(message: &Self::Message) -> bool;

    /// Whether the message can have no effect on this machine any more, as long as the machine keeps its
    /// state.
    fn has_no_effect(&self, message: &Self::Message) -> bool;
}

/// A durable vote: a quorum of equal ones is a decision.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Vote {
    /// The ballot or epoch, in its order.
    pub(crate) ballot: (u64, u8),
    /// The slot.
    pub(crate) slot: Slot,
    /// The payload's digest; `None` is the no-op.
    pub(crate) value: Option<B256>,
}

impl fmt::Debug for Vote {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { ballot: (round, member), slot, value } = self;
        write!(formatter, "{value:?} at {slot} in {round}.{member}")
    }
}
