//! A member of a test network that lies ([`crate::attack`]).
//!
//! Its ordering is the honest code, and believes that it takes part as usual. The lies are told where its messages
//! leave:
//!
//! ```text
//!   ordering ──► LyingOutlet ──► Liar: changes, drops, delays, repeats and adds messages ──► members
//! ```
//!
//! - `words`: the false form of each ordering's messages, signed with the member's own key.
//! - `outlet`: sends them. `selection`: leaves out payments. [`falsified`]: wrong answers to nodes that
//!   catch up.
//!
//! A node that does not lie runs none of this.

mod outlet;
mod selection;
#[cfg(test)]
mod tests;
pub(super) mod words;

use std::collections::{BTreeMap, VecDeque};
use std::thread::JoinHandle;
use std::time::Duration;

use alloy_primitives::Bytes;
use synod_consensus_core::agreement::{Agreement, Message};
use synod_consensus_core::committee::{Limits, MemberIndex};

use self::outlet::LyingOutlet;
use self::selection::FalseSelection;
use self::words::{Forger, Lies as _, falsify};
use super::committee::catch_up::questions::Answer;
use super::committee::execution::SelectionFilter;
use super::committee::seat::vote_journal::VoteJournal;
use super::committee::wire::outlet::CommitteeOutlet;
use super::ordering::OrderingThread;
use crate::attack::Attack;

/// After how many other messages an old one is sent again.
const REPEATED_AFTER: usize = 60;
/// How often each member is asked for another leader.
const DEMAND_MS: u64 = 50;

/// Starts the ordering thread of a member that lies.
///
/// # Errors
/// The system has no thread left.
pub(super) fn spawn(
    ordering: OrderingThread<Agreement, VoteJournal, CommitteeOutlet>,
    attack: Attack,
) -> std::io::Result<JoinHandle<()>> {
    tracing::warn!(%attack, "THIS MEMBER LIES: it {}", attack.does());
    let OrderingThread { replica, journal, outlet, inbox, clock, status, stop, successor } = ordering;
    let outlet = LyingOutlet::new(outlet, Liar::new(attack));
    OrderingThread { replica, journal, outlet, inbox, clock, status, stop, successor }.spawn()
}

/// How the transactions that this member proposes are changed.
pub(super) fn selection_filter(attack: Attack) -> Option<SelectionFilter> {
    let mut lie = FalseSelection::of(attack)?;
    Some(Box::new(move |selected| lie.change(selected)))
}

/// How this node's answers to nodes that catch up are changed.
pub(super) fn falsified(attack: Option<Attack>) -> fn(Answer) -> Answer {
    if attack == Some(Attack::LyingSync) { spoiled } else { std::convert::identity }
}

/// Flips a bit in the middle of headers, blocks, and snapshots.
fn spoiled(answer: Answer) -> Answer {
    match answer {
        Answer::Here(bytes) => {
            let mut bytes = bytes.to_vec();
            let middle = bytes.len() / 2;
            bytes.get_mut(middle).into_iter().for_each(|byte| *byte ^= 1);
            Answer::Here(Bytes::from(bytes))
        }
        other => other,
    }
}

/// Decides what each member gets instead of the honest messages.
struct Liar {
    attack: Attack,
    /// The view or ballot that began last.
    view: u64,
    /// The last view that each member was asked for.
    demanded: BTreeMap<MemberIndex, u64>,
    /// Messages that will be sent again.
    old: VecDeque<Message>,
}

impl Liar {
    fn new(attack: Attack) -> Self {
        Self { attack, view: 0, demanded: BTreeMap::new(), old: VecDeque::new() }
    }

    /// The messages that `to` gets instead of this one, in their order.
    fn say(&mut self, forger: &Forger<'_>, to: MemberIndex, message: &Message, now_ms: u64) -> Vec<Message> {
        let honest = || message.clone();
        match self.attack {
            Attack::Silent => Vec::new(),
            Attack::Selective if is_deceived(forger, to) => Vec::new(),
            // Each half of the members hears another statement first.
            Attack::Equivocate => match falsify!(message, own => own.contradicted(forger)) {
                None => vec![honest()],
                Some(other) if !forger.is_provable() => {
                    vec![if is_deceived(forger, to) { other } else { honest() }]
                }
                Some(other) if is_deceived(forger, to) => vec![other, honest()],
                Some(other) => vec![honest(), other],
            },
            Attack::Withhold => falsify!(message, own => own.without_payload()).into_iter().collect(),
            Attack::Forge => falsify!(message, own => Some(own.forged())).into_iter().collect(),
            Attack::Replay => [Some(honest()), self.repeated(message)].into_iter().flatten().collect(),
            Attack::ViewChanges => {
                [Some(honest()), self.demand(forger, to, message, now_ms)].into_iter().flatten().collect()
            }
            Attack::Selective
            | Attack::Slow
            | Attack::Censor
            | Attack::Stuffing
            | Attack::LyingSync
            | Attack::Twins => {
                vec![honest()]
            }
        }
    }

    /// How long a message is held back. The others replace a leader after the timeout.
    fn delay(&self, message: &Message) -> Duration {
        let is_late = self.attack == Attack::Slow && message.has_body();
        Duration::from_millis(if is_late { Limits::default().base_timeout_ms * 3 / 4 } else { 0 })
    }

    /// Keeps a message, and returns one that was kept long ago. Payloads are too long to keep.
    fn repeated(&mut self, message: &Message) -> Option<Message> {
        if !message.has_body() {
            self.old.push_back(message.clone());
        }
        if self.old.len() > REPEATED_AFTER { self.old.pop_front() } else { None }
    }

    /// Asks a member for a later view than before.
    fn demand(
        &mut self,
        forger: &Forger<'_>,
        to: MemberIndex,
        message: &Message,
        now_ms: u64,
    ) -> Option<Message> {
        let view = self.view.saturating_add(1).saturating_add(now_ms / DEMAND_MS);
        if self.demanded.get(&to).is_some_and(|last| *last >= view) {
            return None;
        }
        self.demanded.insert(to, view);
        falsify!(message, own => own.demand(forger, view))
    }
}

/// Whether a member belongs to the deceived half: every second one of the others.
fn is_deceived(forger: &Forger<'_>, to: MemberIndex) -> bool {
    let rank = if to > forger.signer.index() { to.0 - 1 } else { to.0 };
    rank % 2 == 1
}
