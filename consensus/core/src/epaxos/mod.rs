//! Implements EPaxos, a leaderless consensus protocol (Moraru et al. 2013, with the corrections of Ryabinin,
//! Gotsman and Sutra 2025).
//!
//! A committee of n members tolerates f = ⌊(n − 1) / 2⌋ members that crash and recover with their durable
//! state. Each member is the *coordinator* (command leader) for its own clients' payloads, and proposes them
//! in its own *row* of instances. It sends a payload with its dependencies, which are the interfering
//! instances that it knows (PRE-ACCEPT). The other members add the dependencies that they know. If n − 1
//! members, including the coordinator, have the same dependencies, the payload commits after one round trip
//! (the fast path). Otherwise the coordinator needs a second round trip to a quorum (ACCEPT, the slow path).
//! Payloads that do not interfere never wait for each other.
//!
//! A blockchain needs a total order, so the members agree on *cuts* through the graph of committed payloads.
//! A cut is a vector of n numbers, which say how much of each member's row it covers. A *seal* is an instance
//! that decides a cut. Seals are ordered like payloads, and any two seals interfere. The payloads that a cut
//! releases are sorted by their dependencies, and each gets the next slot and becomes one block. The last
//! block of a cut is attested as in every committee ([`crate::committee`]), and its certificate also covers
//! the earlier blocks.
//!
//! The numbered rules, and where they are implemented:
//! - EPX-1 [`Quorums`]: a classic quorum is n − f members. A fast quorum is n − 1 members, including the
//!   coordinator.
//! - EPX-2 [`messages::Value`]: dependencies are one number per row, and include all instances up to that
//!   number.
//! - EPX-3: of two committed payloads that interfere, one depends on the other, unless a cut separates them.
//! - EPX-5 [`messages::State`]: the promised ballot and the accepted ballot are stored separately. Both are
//!   durable before any response is sent.
//! - EPX-6 `propose`: only the coordinator commits on the fast path, and only if n − 1 members have exactly
//!   the dependencies that it sent. It takes the slow path once too few connected members can still agree.
//! - EPX-7 `accept`: when an instance commits a no-op, its payload returns to the mempool.
//! - EPX-8 `graph`: execution never blocks. `recover`: a missing instance is recovered after a random delay.
//! - EPX-9 `propose`: all members together have at most one window of open payloads, so every dependency
//!   chain is finite.
//! - EPX-10 [`Footprint`]: the accounts that two payloads touch determine whether they interfere.
//! - EPX-11 `cuts`: a member that sends a message about an instance that a cut covers receives the cut in
//!   response.
//! - EPX-20 `recover`: recovery proposes a value again if it may already be committed, and a no-op otherwise.
//! - EPX-32 `seal`: all instances in a cut are committed, and none depends on an instance above the cut.
//! - EPX-33 `seal`: each member has at most one open seal. The member whose turn it is seals immediately, and
//!   other members seal after a delay.
//! - EPX-34, EPX-35: the order of blocks depends only on the cut and the committed payloads. Blocks are
//!   executed in this order.
//! - EPX-36 `propose`: a member starts instances and recoveries only while it is connected to a quorum.
//!
//! Seals are sufficient for a total order (EPX-30). Of any two seals, one depends on the other, so their
//! strongly connected components are totally ordered. All members execute seals in this order, and find the
//! same payloads with the same dependencies between two cuts.
//!
//! Departures from the paper:
//! - A fast quorum is n − 1 members for every committee size.
//! - Dependencies carry no sequence number (EPX-4), because clients get a response only after execution.
//! - Dependencies on payloads that a cut covers are omitted, because cuts are already ordered.
//! - A member that missed a cut gets it from other members, with its payloads or as blocks.
//!
//! A fast quorum of n − 2 would need the recovery rules Validate and Waiting, which are unsafe in combination
//! with cuts. Those rules abort a payload A if an interfering payload B is committed and neither depends on
//! the other, on the grounds that A cannot have committed. With cuts, A can have committed: the member that
//! both quorums share may already have B in a cut, and so omit the dependency.
//!
//! Each member proposes its own clients' transactions immediately, and transactions submitted to other nodes
//! only after a delay ([`Pickup`]). The lowest-numbered connected member that reaches a quorum uses a shorter
//! delay, because some member must propose the transactions submitted to non-voting nodes. Just after a
//! connection breaks, that member does not wait at all, because transactions stranded at a dead member would
//! block their senders' later transactions.
//!
//! A non-voting node takes no part in instances. It follows the certificates and fetches the blocks.
//!
//! The vote journal holds the state of every instance, the payloads and the cuts ([`Record`]). Executed
//! blocks are in the block log. An instance is durable before any message about it is sent, so no ID is used
//! twice.

mod accept;
mod catch_up;
mod check;
mod cuts;
pub(crate) mod graph;
pub mod messages;
#[cfg(test)]
mod model_check;
mod propose;
mod quorums;
pub(crate) mod recover;
mod rules;
mod seal;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;
mod vector;
mod vote_journal;

use std::collections::{BTreeMap, BTreeSet};

use synod_types::Slot;

pub use crate::committee::{Config, Limits};
pub use messages::{Ballot, MESSAGE_LIMIT, Message, Record};
pub use quorums::{Quorums, SIZES};
pub use vector::{Vector, Vertex};

use self::messages::{Cut, Id, Phase, State};
use self::status::InstanceStatistics;
use crate::committee::{Common, Footprint, MemberIndex, Pickup};
use crate::effects::Context;
use crate::time::Time;

type Cx<'a> = Context<'a, EPaxos>;

/// This member's state for one EPaxos instance (one proposed command) that has not been executed yet.
#[derive(Debug, Clone)]
struct InstanceState {
    /// The part of the instance's state that is stored in the vote journal.
    state: State,
    /// The accounts that the instance's command may touch.
    touched: TouchedAccounts,
    /// The responses collected so far, if this member is driving the instance to a commit as its proposer or
    /// through recovery.
    lead: Option<CoordinatorPhase>,
    /// The highest ballot reported by a member that rejected one of this member's requests.
    highest_rejection: Ballot,
    /// When this member starts recovery of the instance, if it is still uncommitted.
    recover_at: Time,
    /// When this member first learned of the instance, or restored it after a restart.
    since: Time,
}

impl InstanceState {
    fn new(state: State, recover_at: Time, since: Time) -> Self {
        Self {
            state,
            touched: TouchedAccounts::Nothing,
            lead: None,
            highest_rejection: Ballot::default(),
            recover_at,
            since,
        }
    }

    /// Returns when this member starts recovery of the instance. Returns `None` if the instance is committed,
    /// or if this member is collecting votes for it.
    fn recovery_due_at(&self) -> Option<Time> {
        let is_led = matches!(
            self.lead,
            Some(CoordinatorPhase::PreAccepting { .. } | CoordinatorPhase::Accepting { .. })
        );
        (self.state.phase != Phase::Committed && !is_led).then_some(self.recover_at)
    }
}

/// The accounts that an instance may touch.
#[derive(Debug, Clone, PartialEq, Eq)]
enum TouchedAccounts {
    /// The command is unknown or is a no-op, so it interferes with nothing.
    Nothing,
    /// The payload is missing here, so it may touch any account.
    Anything,
    /// The command touches the given accounts.
    These(Footprint),
}

impl TouchedAccounts {
    /// Whether the commands interfere, so that one must depend on the other.
    fn interferes_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Nothing, _) | (_, Self::Nothing) => false,
            (Self::These(ours), Self::These(theirs)) => ours.meets(theirs),
            (Self::Anything, _) | (_, Self::Anything) => true,
        }
    }
}

/// The phase and collected responses of a member that drives an EPaxos instance to a commit, as its proposer
/// or through recovery.
#[derive(Debug, Clone)]
enum CoordinatorPhase {
    /// This member coordinates the PreAccept phase, and collects the dependencies in the responses.
    PreAccepting { replies: BTreeMap<MemberIndex, Vector> },
    /// This member runs the Accept phase, and tracks the members that have accepted the value.
    Accepting { ballot: Ballot, accepted: BTreeSet<MemberIndex> },
    /// This member recovers the instance, and collects the states that members report.
    Recovering { ballot: Ballot, reports: BTreeMap<MemberIndex, State> },
}

/// One member's EPaxos state machine for one epoch.
#[derive(Debug, Clone)]
pub struct EPaxos {
    common: Common,
    quorums: Quorums,
    /// The known EPaxos instances that have not been executed yet.
    open: BTreeMap<Id, InstanceState>,
    /// The decided cuts (batches of instances to execute), keyed by their last slot. The map always contains
    /// the newest cut, and retains older cuts for lagging members.
    cuts: BTreeMap<Slot, Cut>,
    /// A cut (batch of instances to execute) that cannot be applied until earlier cuts or blocks arrive.
    ahead: Option<Cut>,
    /// The connection state of each member, if the driver has reported it.
    links: BTreeMap<MemberIndex, bool>,
    /// When this member started.
    started: Time,
    /// The time of the last step.
    now: Time,
    /// How long this member waits before it proposes transactions that were submitted to other nodes. Stored
    /// so that the node is notified only of changes.
    pickup: Pickup,
    /// When a connection last broke.
    broken_at: Option<Time>,
    /// The member that proposed the last cut (group of transaction batches that become blocks), ignoring cuts
    /// received during catch-up. It determines whose turn it is to propose the next cut.
    last_sealer: Option<MemberIndex>,
    /// The time since which committed transaction batches have been waiting to get a position in the chain.
    unsealed_since: Option<Time>,
    /// True if the state has changed, so that this member must check again for executable instances.
    needs_execution_check: bool,
    /// The number of times that the timeout for recovering stalled instances is doubled. It rises with each
    /// round of recoveries, and falls by one whenever a group of blocks is decided.
    failed: u32,
    /// The earliest time at which a recovery doubles the timeout again.
    next_back_off_at: Time,
    statistics: InstanceStatistics,
}

#[cfg(test)]
mod tests;
