//! Remembers what the members have decided, for conditions and verdicts.
//!
//! The displayed states are not enough for that: they hide a Byzantine member's decisions, and a member that loses
//! its disk forgets decisions on which clients may have acted.

use std::collections::BTreeMap;
use std::fmt;

use super::position::ReversedPayment;

/// A decided value, or a block on a miner's chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Decision {
    /// The name of the value or block, such as `A` or `2a`.
    pub(super) name: String,
    /// The name of the payment in a mined block. A scene's blocks contain at most one.
    pub(super) payment: Option<String>,
}

impl Decision {
    pub(super) fn named(name: &str) -> Self {
        Self { name: name.to_owned(), payment: None }
    }
}

impl fmt::Display for Decision {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name)?;
        self.payment.iter().try_for_each(|payment| write!(formatter, " with {payment}"))
    }
}

/// The decisions that one member holds now.
#[derive(Debug)]
pub(super) struct HeldDecisions {
    pub(super) decisions: Vec<Decision>,
    pub(super) is_honest: bool,
}

/// The decisions of all members during one act.
#[derive(Debug, Default)]
pub(super) struct DecisionHistory {
    members: Vec<MemberHistory>,
    /// The longest sequence that an honest committee member has decided.
    longest: Vec<Decision>,
    has_disagreement: bool,
}

#[derive(Debug, Default)]
pub(super) struct MemberHistory {
    /// The decisions that the member holds now, or a miner's current chain.
    pub(super) decisions: Vec<Decision>,
    /// The number of leading decisions that the member made while it was honest.
    pub(super) honest_count: usize,
    /// The decisions before a wiped disk, until the member has caught up or has decided something else.
    pub(super) forgotten: Vec<Decision>,
    /// The highest number of confirmations that each payment has had on this miner's chain.
    pub(super) confirmations: BTreeMap<String, usize>,
}

impl DecisionHistory {
    /// Adds the members' decisions after a step. `is_mined` is true if they are chains, which are never final.
    pub(super) fn record(&mut self, members: Vec<HeldDecisions>, is_mined: bool) {
        self.members.resize_with(members.len(), MemberHistory::default);
        for (index, held) in members.into_iter().enumerate() {
            if is_mined {
                self.members[index].follow_chain(held.decisions);
                continue;
            }
            if held.is_honest {
                self.check_agreement(&held.decisions);
            }
            self.members[index].update_decisions(held);
        }
    }

    /// Accepts the loss of the decisions on wiped disks. An author may wipe a disk to set up a member that knows
    /// nothing, but a student may not wipe one to undo a decision.
    pub(super) fn accept_losses(&mut self) {
        self.members.iter_mut().for_each(|member| member.forgotten.clear());
    }

    pub(super) fn member(&self, member: usize) -> &MemberHistory {
        &self.members[member]
    }

    /// True if honest members have ever decided different values for one slot. A miner's fork does not count.
    pub(super) fn has_disagreement(&self) -> bool {
        self.has_disagreement
    }

    /// Returns the payments that a miner's chain has contained, and contains no longer.
    pub(super) fn reversed_payments(&self) -> Vec<ReversedPayment> {
        let mut reversed = Vec::new();
        for (miner, history) in self.members.iter().enumerate() {
            for (payment, &confirmations) in &history.confirmations {
                if !history.has_on_chain(payment) {
                    reversed.push(ReversedPayment { payment: payment.clone(), miner, confirmations });
                }
            }
        }
        reversed
    }

    fn check_agreement(&mut self, decisions: &[Decision]) {
        if decisions.starts_with(&self.longest) {
            self.longest = decisions.to_vec();
        } else if !self.longest.starts_with(decisions) {
            self.has_disagreement = true;
        }
    }
}

impl MemberHistory {
    /// True if a miner's current chain contains a payment.
    pub(super) fn has_on_chain(&self, payment: &str) -> bool {
        self.decisions.iter().any(|block| block.payment.as_deref() == Some(payment))
    }

    fn update_decisions(&mut self, HeldDecisions { decisions, is_honest }: HeldDecisions) {
        let goes_beyond =
            |earlier: &[Decision]| earlier.len() > decisions.len() && earlier.starts_with(&decisions);
        if !goes_beyond(&self.forgotten) {
            self.forgotten.clear();
            if goes_beyond(&self.decisions) {
                self.forgotten.clone_from(&self.decisions);
            }
        }
        if is_honest {
            self.honest_count = decisions.len();
        } else {
            let unchanged = self.decisions.iter().zip(&decisions).take_while(|(old, new)| old == new).count();
            self.honest_count = self.honest_count.min(unchanged);
        }
        self.decisions = decisions;
    }

    fn follow_chain(&mut self, chain: Vec<Decision>) {
        // Only a wiped disk empties a chain. No branch has replaced its payments, so they are not reversed.
        if chain.is_empty() {
            self.confirmations.clear();
        }
        for (index, block) in chain.iter().enumerate() {
            let Some(payment) = &block.payment else { continue };
            let highest = self.confirmations.entry(payment.clone()).or_default();
            *highest = (*highest).max(chain.len() - index);
        }
        self.honest_count = chain.len();
        self.decisions = chain;
    }
}
