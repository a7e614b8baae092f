//! Practical Byzantine Fault Tolerance (Castro and Liskov 1999, 2002), with signatures.
//!
//! A committee of n members tolerates f = ⌊(n−1)/3⌋ that fail or lie. In each view one member, the primary,
//! proposes payloads for slots. A slot is decided by PRE-PREPARE, PREPARE and COMMIT. A silent or slow
//! primary is replaced by VIEW-CHANGE and NEW-VIEW. Every block is a checkpoint, and the CHECKPOINT message
//! is the attestation that all committees share ([`crate::committee`]).
//!
//! **The rules**, by number:
//! - PBFT-1 [`synod_types::committee`]: q = ⌈(n+f+1)/2⌉.
//! - PBFT-2, PBFT-3 `agree`: an accepted proposal and its payload are durable before the vote; prepared and
//!   committed.
//! - PBFT-4, PBFT-5, PBFT-11 `checkpoint`, [`crate::committee`]: execution in order, certificates,
//!   watermarks.
//! - PBFT-6, PBFT-12, PBFT-13, PBFT-25 `view_change`. PBFT-7 `check`, `view_change`. PBFT-8, PBFT-9, PBFT-22
//!   `new_view`, [`crate::views::plan`].
//! - PBFT-10 `agree`: the payload of a repeated proposal is fetched. No proof waits for it.
//! - PBFT-14, PBFT-15 `catch_up`: proofs of views, decisions of any view, blocks up to a certificate.
//! - PBFT-16 `messages`: signatures on everything that can be passed on. PBFT-17 `check`,
//!   [`crate::views::horizon`]: cheap checks first.
//! - PBFT-18, PBFT-20, PBFT-26 [`crate::views`]: demand, patience, back-off. PBFT-19: the pool handles fairness.
//! - PBFT-24 [`crate::views`]: a view in which executed blocks get no certificate is given up.
//! - PBFT-21: no read-only shortcut; reads go by height and certificate. PBFT-23: no fast commit.
//! - [`crate::views::evidence`]: statements that prove that a member lied.
//!
//! **Departures from the paper:**
//! - There are no MACs.
//! - A member whose timer runs out first complains, and leaves the view only when a quorum does.
//! - A decision needs q commits, but not this member's own prepared certificate. So the same rule works for
//!   members that catch up.
//! - Requests are in payloads, which the primary takes from its pool. So backups watch how long transactions
//!   wait, not single requests.
//!
//! **Durable state:** accepted proposals and their payloads, prepared certificates, view changes and begun
//! views ([`Record`]). Executed blocks are in the block log. A certificate takes four syncs: the primary's
//! proposal, the backups' acceptances, the prepared certificates, and the block.

mod agree;
mod catch_up;
mod check;
mod checkpoint;
pub mod evidence;
mod memory;
pub mod messages;
mod new_view;
mod rules;
mod slots;
#[cfg(any(test, feature = "mutants"))]
pub(crate) mod stage;
mod status;
mod view_change;
mod window;

use std::collections::BTreeMap;

use synod_types::Slot;

pub use crate::committee::{Config, Limits};
#[allow(deprecated)]
pub use crate::deprecated::protocol::{Fault, config};
pub use crate::views::horizon::Horizon;
pub use messages::{MESSAGE_LIMIT, Message, Record, View};
pub use status::Promises;

use self::messages::{NewView, ViewChange};
use self::slots::SlotState;
use crate::committee::{Common, MemberIndex};
use crate::effects::Context;
use crate::protocol::Peer;
use crate::time::Time;
use crate::views::complaints::Complaints;
use crate::views::timers::Timers;

type Cx<'a> = Context<'a, Pbft>;

/// One member's state under PBFT, for one epoch.
#[derive(Debug)]
pub struct Pbft {
    common: Common,
    /// The current view, or the next one during a view change.
    view: View,
    /// Whether that view has begun for this member.
    is_active: bool,
    /// The proof of the view that began last. View 0 needs none.
    new_view: Option<NewView>,
    /// That view repeats earlier proposals up to this slot.
    replanned: Slot,
    slots: BTreeMap<Slot, SlotState>,
    /// Each member's VIEW-CHANGE to the highest view (GEN-9).
    view_changes: BTreeMap<MemberIndex, ViewChange>,
    timers: Timers,
    complaints: Complaints,
    /// When this member last sent each other one the proof of the view.
    shown: BTreeMap<Peer, Time>,
    /// The highest stable checkpoint that a restart would find. Everything that this member has promised is
    /// within its window.
    anchored: Slot,
}

#[cfg(test)]
mod tests;
