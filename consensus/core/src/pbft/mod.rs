//! Implements Practical Byzantine Fault Tolerance (Castro and Liskov 1999, 2002), with signatures.
//!
//! A committee of n members tolerates f = ⌊(n−1)/3⌋ Byzantine members. In each view one member, the primary,
//! proposes payloads for slots (sequence numbers). A slot is decided by PRE-PREPARE, PREPARE and COMMIT. A
//! silent or slow primary is replaced by VIEW-CHANGE and NEW-VIEW. Every block is a checkpoint, and the
//! CHECKPOINT message is the attestation that all committees share ([`crate::committee`]).
//!
//! **The numbered rules**, and where they are implemented:
//! - PBFT-1 [`synod_types::committee`]: the quorum size is q = ⌈(n+f+1)/2⌉.
//! - PBFT-2, PBFT-3 `agree`: the predicates *prepared* and *committed*. An accepted proposal and its payload
//!   are durable before the vote is sent.
//! - PBFT-4, PBFT-5, PBFT-11 `checkpoint`, [`crate::committee`]: in-order execution, certificates and
//!   watermarks.
//! - PBFT-6, PBFT-12, PBFT-13, PBFT-25 `view_change`: when and how a member leaves a view.
//! - PBFT-7 `check`, `view_change`: the content of a VIEW-CHANGE.
//! - PBFT-8, PBFT-9, PBFT-22 `new_view`, [`crate::views::plan`]: what a new primary proposes.
//! - PBFT-10 `agree`: the payload of a re-proposed value is fetched separately, and no proof waits for it.
//! - PBFT-14, PBFT-15 `catch_up`: lagging members get the NEW-VIEW, decisions of any view, and blocks up to a
//!   certificate.
//! - PBFT-16 `messages`: everything that can be forwarded is signed.
//! - PBFT-17 `check`, [`crate::views::horizon`]: cheap checks run first.
//! - PBFT-18, PBFT-20, PBFT-26 [`crate::views`]: timeouts for pending transactions, and back-off.
//! - PBFT-19: the mempool handles fairness.
//! - PBFT-24 [`crate::views`]: members abandon a view in which executed blocks get no certificate.
//! - PBFT-21: there is no read-only optimisation. Reads use heights and certificates.
//! - PBFT-23: there is no fast commit.
//! - [`crate::views::evidence`]: the statements that prove that a member is Byzantine.
//!
//! **Departures from the paper:**
//! - There are no MACs.
//! - A member whose timer expires first sends a *complaint*, and leaves the view only when a quorum
//!   complains.
//! - A decision needs q commits, but not this member's own prepared certificate. The same rule therefore
//!   works for members that are catching up.
//! - Requests are batched into payloads, which the primary builds from its mempool. Backups therefore monitor
//!   how long their pending transactions wait, instead of timing individual requests.
//!
//! **Durable state:** accepted proposals and their payloads, prepared certificates, VIEW-CHANGEs and
//! NEW-VIEWs ([`Record`]). Executed blocks are in the block log. A certificate takes four disk syncs: the
//! primary's proposal, the backups' acceptances, the prepared certificates, and the block.

mod agree;
mod catch_up;
mod check;
mod checkpoint;
pub mod evidence;
pub mod messages;
mod new_view;
mod rules;
mod slots;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;
mod view_change;
mod vote_journal;
mod window;

use std::collections::BTreeMap;

use synod_types::Slot;

pub use crate::committee::{Config, Limits};
pub use crate::views::horizon::Horizon;
pub use messages::{MESSAGE_LIMIT, Message, Record, View};
pub use status::Promises;

use self::messages::{NewView, ViewChange};
use self::slots::SlotState;
use crate::committee::{Common, MemberIndex};
use crate::effects::Context;
use crate::protocol::Peer;
use crate::time::Time;
use crate::views::complaints::ComplaintTracker;
use crate::views::timers::ViewTimers;

type Cx<'a> = Context<'a, Pbft>;

/// One member's state under PBFT, for one epoch.
#[derive(Debug, Clone)]
pub struct Pbft {
    common: Common,
    /// The current view, or the next one during a view change.
    view: View,
    /// True if this member has entered the view, and false during a view change.
    is_active: bool,
    /// The NEW-VIEW of the last view that this member entered. View 0 has no NEW-VIEW.
    new_view: Option<NewView>,
    /// The last log slot that the latest NEW-VIEW message carried over from earlier views. Higher slots hold
    /// new proposals.
    last_carried_slot: Slot,
    slots: BTreeMap<Slot, SlotState>,
    /// Each member's VIEW-CHANGE to the highest view (GEN-9).
    view_changes: BTreeMap<MemberIndex, ViewChange>,
    timers: ViewTimers,
    complaints: ComplaintTracker,
    /// When this member last sent its NEW-VIEW or VIEW-CHANGE to each lagging peer, for rate limiting.
    proof_sent_at: BTreeMap<Peer, Time>,
    /// The slot of the highest stable checkpoint that is guaranteed to survive a restart. This member never
    /// votes more than `Limits::window` slots past it.
    durable_checkpoint: Slot,
}

#[cfg(test)]
mod tests;
