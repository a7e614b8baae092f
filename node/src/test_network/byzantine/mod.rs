//! Implements deliberately Byzantine members for test networks ([`super::attack`]).
//!
//! Such a member runs the unmodified consensus code. The faults are injected into its outgoing messages:
//!
//! ```text
//!   ordering ──► Interceptor ──► ByzantineSender: changes, drops, delays, repeats and adds messages ──► members
//! ```
//!
//! - `forgery` falsifies each protocol's messages, and signs them with the member's own key.
//! - `interceptor` sends the falsified messages.
//! - `selection` censors transactions.
//! - [`ByzantineMember::falsify_sync_data`] corrupts the responses to nodes that are catching up.

mod forgery;
mod interceptor;
mod selection;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use alloy_primitives::Bytes;
use synod_consensus_core::agreement::Message;
use synod_consensus_core::committee::{Limits, MemberIndex};
use synod_types::VerifiedTransaction;

use self::forgery::{Falsifiable as _, Forger, falsify};
pub(crate) use self::interceptor::Interceptor;
use self::selection::FalseSelection;
use super::attack::Attack;
use super::permit::AttackPermit;

/// In the replay attack, each message is sent a second time after this many newer messages.
const REPEATED_AFTER: usize = 60;
/// The interval between the spurious view change requests sent to each member, in milliseconds.
const DEMAND_MS: u64 = 50;

/// Alters the transactions that were selected for a proposal.
pub(crate) type SelectionFilter = Box<dyn FnMut(&mut Vec<VerifiedTransaction>) + Send>;

/// An attack that this node is permitted to run.
#[derive(Clone, Copy)]
pub(crate) struct ByzantineMember {
    attack: Attack,
}

impl ByzantineMember {
    pub(crate) fn new(_: AttackPermit, attack: Attack) -> Self {
        Self { attack }
    }

    pub(crate) fn attack(self) -> Attack {
        self.attack
    }

    /// Returns the filter that the attack applies to this member's proposed transactions, if any.
    pub(crate) fn selection_filter(self) -> Option<SelectionFilter> {
        let mut selection = FalseSelection::of(self.attack)?;
        Some(Box::new(move |selected| selection.apply(selected)))
    }

    /// Returns what this member serves in place of `data`, which holds headers, blocks or a part of a snapshot. The
    /// `LyingSync` attack flips a bit in the middle.
    pub(crate) fn falsify_sync_data(self, data: Bytes) -> Bytes {
        if self.attack != Attack::LyingSync {
            return data;
        }
        let mut bytes = data.to_vec();
        if let Some(byte) = bytes.get_mut(data.len() / 2) {
            *byte ^= 1;
        }
        bytes.into()
    }
}

/// Decides which messages a Byzantine member sends to each recipient in place of the honest messages.
struct ByzantineSender {
    attack: Attack,
    /// The current view or ballot number.
    view: u64,
    /// The view in the last spurious view change request sent to each member.
    demanded: BTreeMap<MemberIndex, u64>,
    /// Earlier messages that are queued for replay.
    old: VecDeque<Message>,
}

impl ByzantineSender {
    fn new(attack: Attack) -> Self {
        Self { attack, view: 0, demanded: BTreeMap::new(), old: VecDeque::new() }
    }

    /// Returns the messages to send to member `to` in place of the honest `message`, in order.
    fn outgoing_messages(
        &mut self,
        forger: &Forger<'_>,
        to: MemberIndex,
        message: &Message,
        now_ms: u64,
    ) -> Vec<Message> {
        let honest = || message.clone();
        match self.attack {
            Attack::Silent => Vec::new(),
            Attack::Selective if is_deceived(forger, to) => Vec::new(),
            // The two halves of the committee receive conflicting statements first.
            Attack::Equivocate => match falsify!(message, own => own.conflicting_message(forger)) {
                None => vec![honest()],
                Some(other) if !forger.protocol_signs_votes() => {
                    vec![if is_deceived(forger, to) { other } else { honest() }]
                }
                Some(other) if is_deceived(forger, to) => vec![other, honest()],
                Some(other) => vec![honest(), other],
            },
            Attack::Withhold => falsify!(message, own => own.without_payload()).into_iter().collect(),
            Attack::Forge => {
                falsify!(message, own => Some(own.with_invalid_signature())).into_iter().collect()
            }
            Attack::Replay => [Some(honest()), self.next_replay(message)].into_iter().flatten().collect(),
            Attack::ViewChanges => [Some(honest()), self.spurious_view_change(forger, to, message, now_ms)]
                .into_iter()
                .flatten()
                .collect(),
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

    /// Returns how long the `Slow` attack delays a message. The delay stays below the timeout after which the
    /// members would replace the leader.
    fn delay(&self, message: &Message) -> Duration {
        let is_late = self.attack == Attack::Slow && message.has_body();
        Duration::from_millis(if is_late { Limits::default().base_timeout_ms * 3 / 4 } else { 0 })
    }

    /// Saves a message for the replay attack, and returns the oldest saved message once it is time to resend
    /// it. Messages that carry transaction batches are not saved, because of their size.
    fn next_replay(&mut self, message: &Message) -> Option<Message> {
        if !message.has_body() {
            self.old.push_back(message.clone());
        }
        if self.old.len() > REPEATED_AFTER { self.old.pop_front() } else { None }
    }

    /// Returns a spurious view change request to send to member `to`. The requested view rises over time.
    /// Returns `None` if this view has already been requested from that member.
    fn spurious_view_change(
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
        falsify!(message, own => own.view_change_request(forger, view))
    }
}

/// Returns true if the attack targets member `to`. The members other than the attacker are listed by index,
/// and every second one is a target.
fn is_deceived(forger: &Forger<'_>, to: MemberIndex) -> bool {
    let rank = if to > forger.signer.index() { to.0 - 1 } else { to.0 };
    rank % 2 == 1
}
