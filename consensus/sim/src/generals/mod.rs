//! The Byzantine generals (Lamport, Shostak and Pease 1982): a commander sends an order to his lieutenants, and some
//! of the generals are traitors.
//!
//! Two conditions must hold, whatever the traitors say:
//! - IC1: all loyal lieutenants obey the same order.
//! - IC2: if the commander is loyal, they obey the order that he sends.
//!
//! Messages between loyal generals arrive, the receiver knows who sent them, and the absence of a message is noticed:
//! the network is synchronous.
//!
//! | algorithm | tolerates m traitors among | rounds | messages if no general lies |
//! |---|---|---|---|
//! | [`oral`], OM(m) | 3m + 1 generals or more | m + 1 | (n−1) + (n−1)(n−2) + … with m + 1 terms |
//! | [`signed`], SM(m) | any number; m + 2 for there to be something to agree on | m + 1 | (n−1)² |
//!
//! The rules, by their ids:
//! - LSP-1 [`oral`]: m + 1 rounds; a message that does not come is the default order; so is a tie.
//! - LSP-2 [`signed`]: an order counts in round k only with k different signatures, the commander's first, made for this
//!   battle; each lieutenant passes each order on once.
//! - LSP-3 `tests`: with one general fewer, a search finds the lies that divide the loyal ones.

pub mod oral;
pub mod signed;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// A general in the Byzantine generals problem, identified by number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct General(pub u8);

/// The general who gives the order. All others are lieutenants.
pub const COMMANDER: General = General(0);

/// An order to attack or retreat. A lieutenant without a trustworthy order retreats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Order {
    /// The order to attack.
    Attack,
    /// The order to retreat, which is the default.
    #[default]
    Retreat,
}

/// All possible orders.
pub const ORDERS: [Order; 2] = [Order::Attack, Order::Retreat];

/// An instance of the Byzantine generals problem: the generals, the traitors, and the commander's order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Army {
    /// The number of generals, including the commander.
    pub generals: u8,
    /// The traitors, who collude and may send different messages to different generals.
    pub traitors: BTreeSet<General>,
    /// The commander's order if he is loyal.
    pub order: Order,
}

/// A message from one general to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Message<'a> {
    /// The generals who relayed the order, from the commander to the sender. The length of this list equals
    /// the number of the round in which the message is sent.
    pub path: &'a [General],
    /// The general who receives the message.
    pub to: General,
    /// The order that the sender reports; `None` where a traitor says nothing.
    pub order: Option<Order>,
}

/// The order that each loyal lieutenant obeys in the end.
pub type Decisions = BTreeMap<General, Order>;

impl Army {
    /// True if the general is not a traitor.
    pub fn is_loyal(&self, general: General) -> bool {
        !self.traitors.contains(&general)
    }

    /// Returns all generals except the commander.
    pub fn lieutenants(&self) -> impl Iterator<Item = General> + use<> {
        (1..self.generals).map(General)
    }

    /// Returns the correctness condition that the decisions violate, if any: all loyal lieutenants must obey
    /// the same order (IC1), and must obey a loyal commander's order (IC2).
    pub fn broken(&self, decisions: &Decisions) -> Option<&'static str> {
        let orders: BTreeSet<Order> = decisions.values().copied().collect();
        if orders.len() > 1 {
            return Some("IC1: loyal lieutenants do not obey the same order");
        }
        let disobeyed = self.is_loyal(COMMANDER) && orders.iter().any(|order| *order != self.order);
        disobeyed.then_some("IC2: the loyal commander's order is not obeyed")
    }
}

impl fmt::Display for General {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.0)
    }
}

impl fmt::Display for Order {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Attack => "attack",
            Self::Retreat => "retreat",
        })
    }
}
