//! EPaxos, an ordering without a leader (Moraru et al. 2013, with the corrections of Ryabinin, Gotsman and
//! Sutra 2025).
//!
//! A committee of n members tolerates f = ⌊(n − 1) / 2⌋ that crash and return with their durable state. Each
//! member proposes the payloads of its own clients, in instances of its own. It sends a payload with its
//! dependencies: the interfering instances that it knows (PRE-ACCEPT). The other members add those that they
//! know. If n − 1 members, including the coordinator, have the same dependencies, the payload is committed
//! after one exchange. Otherwise the coordinator needs a second exchange with a quorum (ACCEPT). Payloads
//! that do not interfere never wait for each other.
//!
//! A chain needs one order. So members cut the graph of committed payloads. A *seal* is an instance that
//! decides a cut: n numbers, which say how far each member's row of instances is covered. Seals are ordered
//! like payloads, and every two seals interfere. The payloads that a cut releases are sorted by their
//! dependencies. Each payload gets the next slot and makes one block. The last block of a cut is attested, as
//! in all committees ([`crate::committee`]), and vouches for the others.
//!
//! The rules, by number:
//! - EPX-1 [`Quorums`]: n − f members decide. To decide after one exchange, n − 1 must agree, including the
//!   coordinator.
//! - EPX-2 [`messages::Value`]: dependencies are one number for each row, and include all instances up to it.
//! - EPX-3: of two committed payloads that interfere, one depends on the other, unless a cut separates them.
//! - EPX-5 [`messages::State`]: the promised ballot and the accepted ballot are stored separately. Both are
//!   durable before any answer leaves.
//! - EPX-6 `propose`: only the coordinator commits after one exchange, when n − 1 members have exactly the
//!   dependencies that it sent. It begins the second exchange once too few connected members can still agree.
//! - EPX-7 `accept`: when an instance is given up, its payload goes back to the pool.
//! - EPX-8 `graph`: execution never blocks. `recover`: a missing instance is taken over after a random delay.
//! - EPX-9 `propose`: all members together have at most one window of open payloads, so every chain of
//!   dependencies ends.
//! - EPX-10 [`Footprint`]: the accounts that two payloads touch decide whether they interfere.
//! - EPX-11 `cuts`: a member that sends a message about a covered instance gets the cut as the answer.
//! - EPX-20 `recover`: a value that may be committed already is proposed again. Otherwise the instance is
//!   given up.
//! - EPX-32 `seal`: all instances in a cut are committed, and none depends on an instance above it.
//! - EPX-33 `seal`: each member has at most one open seal. The member whose turn it is seals at once, the
//!   others after a delay.
//! - EPX-34, EPX-35: the order of blocks depends only on the cut and the committed payloads. Blocks are
//!   executed in this order.
//! - EPX-36 `propose`: a member begins instances and recoveries only while it is connected to a quorum.
//!
//! Why seals are enough (EPX-30): of any two seals, one depends on the other, so their components have a
//! total order. All members execute seals in this order. Between two cuts, they find the same payloads with
//! the same dependencies.
//!
//! Departures from the paper: a fast quorum is n − 1 members for every committee size. Dependencies carry no
//! sequence number (EPX-4), because clients are answered after execution. Dependencies on payloads that a cut
//! covers are left out, because cuts are ordered already. A member that missed a cut gets it from others, with
//! its payloads or as blocks.
//!
//! Why not n − 2: that needs the recovery rules Validate and Waiting, and they are unsafe beside cuts. They give
//! up a payload A if an interfering B is committed and neither depends on the other, because then A cannot be
//! committed. Here it can: the member that both quorums share has cut B already, and leaves it out.
//!
//! Each member proposes the transactions of its own clients at once, and those of other nodes' clients only
//! after a while ([`Pickup`]). The lowest connected member with a quorum waits less, because many nodes follow without a
//! vote, and somebody must propose what their clients submit. Just after a connection broke it does not wait at
//! all: the transactions of a dead member's clients would hold up their senders' later ones.
//!
//! A node without a vote takes no part in instances. It follows the certificates, and fetches the blocks.
//!
//! The journal holds the state of every instance, payloads and cuts ([`Record`]). Executed blocks are in the
//! block log. An instance is durable before any message about it leaves, so no id is used twice.

mod accept;
mod catch_up;
mod check;
mod cuts;
#[cfg(test)]
mod explored;
pub(crate) mod graph;
mod memory;
pub mod messages;
mod propose;
mod quorums;
pub(crate) mod recover;
mod rules;
mod seal;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;
mod vector;

use std::collections::{BTreeMap, BTreeSet};

use synod_types::Slot;

pub use crate::committee::{Config, Limits};
pub use messages::{Ballot, MESSAGE_LIMIT, Message, Record};
pub use quorums::{Quorums, SIZES};
pub use vector::{Vector, Vertex};

use self::messages::{Cut, Id, Phase, State};
use self::status::Figures;
use crate::committee::{Common, Footprint, MemberIndex, Pickup};
use crate::effects::Context;
use crate::time::Time;

type Cx<'a> = Context<'a, EPaxos>;

/// An instance that no cut covers, as this member knows it.
#[derive(Debug, Clone)]
struct Instance {
    /// Durable.
    state: State,
    /// The accounts that its command may touch.
    touched: Touched,
    /// This member's own attempt to finish the instance.
    lead: Option<Lead>,
    /// The highest ballot that a refusal named.
    seen: Ballot,
    /// When this member takes the instance over, if it is not committed.
    recover_at: Time,
    /// When this member first learned of it, since its last start.
    since: Time,
}

impl Instance {
    fn new(state: State, recover_at: Time, since: Time) -> Self {
        Self { state, touched: Touched::Nothing, lead: None, seen: Ballot::default(), recover_at, since }
    }

    /// When this member takes the instance over; `None` if it is committed, or waits for this member's votes.
    fn due(&self) -> Option<Time> {
        let is_led = matches!(self.lead, Some(Lead::PreAccepting { .. } | Lead::Accepting { .. }));
        (self.state.phase != Phase::Committed && !is_led).then_some(self.recover_at)
    }
}

/// The accounts that an instance may touch.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Touched {
    /// No command is known, or the instance was given up.
    Nothing,
    /// The payload is missing here, so it may touch any account.
    Anything,
    /// The footprint of its command.
    These(Footprint),
}

impl Touched {
    /// Whether the commands interfere, so that one must depend on the other.
    fn meets(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Nothing, _) | (_, Self::Nothing) => false,
            (Self::These(ours), Self::These(theirs)) => ours.meets(theirs),
            (Self::Anything, _) | (_, Self::Anything) => true,
        }
    }
}

/// A member's attempt to finish an instance.
#[derive(Debug, Clone)]
enum Lead {
    /// As coordinator, in the first exchange: the dependencies that members answered.
    PreAccepting { replies: BTreeMap<MemberIndex, Vector> },
    /// In the second exchange: the members that accepted the value.
    Accepting { ballot: Ballot, accepted: BTreeSet<MemberIndex> },
    /// In a recovery: the states that members reported.
    Recovering { ballot: Ballot, reports: BTreeMap<MemberIndex, State> },
}

/// One member's EPaxos, for one epoch.
#[derive(Debug, Clone)]
pub struct EPaxos {
    common: Common,
    quorums: Quorums,
    /// Instances that no cut covers.
    open: BTreeMap<Id, Instance>,
    /// Cuts by their last slots: the newest, and older ones that other members may need. Never empty.
    cuts: BTreeMap<Slot, Cut>,
    /// A cut that arrived before the blocks below it.
    ahead: Option<Cut>,
    /// Whether each member is connected, as far as this was reported.
    links: BTreeMap<MemberIndex, bool>,
    /// When this member started.
    started: Time,
    /// The time of the last step.
    now: Time,
    /// When this member proposes other nodes' transactions, as last reported.
    pickup: Pickup,
    /// When a connection last broke.
    broken_at: Option<Time>,
    /// The member whose seal made the last cut that this member computed itself.
    last_sealer: Option<MemberIndex>,
    /// Since when there are committed payloads that could be cut.
    unsealed_since: Option<Time>,
    /// Whether this member must look for cuts again.
    has_news: bool,
    /// The number of recovery rounds, minus the cuts since then. It lengthens the timeout.
    failed: u32,
    /// Recoveries before this time belong to the last round.
    doubles_from: Time,
    figures: Figures,
}

#[cfg(test)]
mod tests;
