//! Implements the signed messages algorithm SM(m), in which no general can alter an order that he relays
//! (LSP-2).
//!
//! The paper assumes that signatures cannot be forged. Here the type system guarantees it: only a [`Seal`]
//! can create a [`Signed`] order, and each general, loyal or not, has only his own seal.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::mutant;

use super::{Army, COMMANDER, Decisions, General, Message, ORDERS, Order};
use crate::choices::Choices;

/// A general's unforgeable signing capability, which stands in for a private key.
#[derive(Debug)]
pub struct Seal(General);

/// An order with its chain of signatures, `v : 0 : j₁ : … : jₖ` in the paper. Each signature covers all
/// earlier signatures.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signed {
    battle: u64,
    order: Order,
    signers: Vec<General>,
}

impl Seal {
    /// Creates the signing capability of every general in the army.
    fn all(army: &Army) -> Vec<Self> {
        (0..army.generals).map(|general| Self(General(general))).collect()
    }

    /// Creates an order signed by this general.
    pub fn sign(&self, battle: u64, order: Order) -> Signed {
        Signed { battle, order, signers: vec![self.0] }
    }

    /// Returns a copy of the signed order with this general's signature appended.
    pub fn countersign(&self, signed: &Signed) -> Signed {
        let signers = [&signed.signers[..], &[self.0]].concat();
        Signed { signers, ..*signed }
    }
}

impl Signed {
    /// True if the order was signed for this execution of the algorithm (`battle`), and has exactly `round`
    /// distinct signatures, starting with the commander's. Without the check of the count, a traitor could
    /// reveal an order to one lieutenant in the last round, too late for him to relay it.
    fn is_valid(&self, battle: u64, round: usize) -> bool {
        let different: BTreeSet<General> = self.signers.iter().copied().collect();
        let is_of_battle = self.battle == battle || mutant!("lsp-2-other-battle");
        let is_of_commander = self.signers[0] == COMMANDER || mutant!("lsp-2-any-commander");
        let is_of_round = self.signers.len() == round || mutant!("lsp-2-any-round");
        let are_different = different.len() == self.signers.len() || mutant!("lsp-2-same-signer");
        is_of_battle && is_of_commander && is_of_round && are_different
    }
}

/// Returns the number of messages that SM(m) sends if all generals are loyal: one to each lieutenant, and one
/// from each lieutenant to every other.
pub fn messages(generals: u8, m: u8) -> u64 {
    let lieutenants = u64::from(generals.saturating_sub(1));
    if m == 0 { lieutenants } else { lieutenants * lieutenants }
}

/// The ID of the current run of the algorithm. The traitors can try to replay signed orders from the previous
/// run.
const BATTLE: u64 = 2;

/// Runs the signed messages algorithm SM(m). `choices` determines what the traitors send, and `on_message` is
/// called for every message.
pub fn run(army: &Army, m: u8, choices: &mut Choices, on_message: &mut dyn FnMut(Message<'_>)) -> Decisions {
    run_rounds(
        army,
        m,
        &mut |seen, traitors, round| {
            traitor_messages(seen, traitors, round, loyal_lieutenants(army), choices)
        },
        &mut |delivery| on_message(delivery.message),
    )
}

/// A message, with the round in which it arrives and the result of checking its signatures.
pub(crate) struct CheckedMessage<'a> {
    pub(crate) message: Message<'a>,
    pub(crate) round: usize,
    pub(crate) is_valid: bool,
}

/// Runs SM(m) with traitors who follow a script. Given a round, a traitor and a loyal lieutenant, `script` returns the
/// order that the traitor sends.
pub(crate) fn run_scripted(
    army: &Army,
    m: u8,
    script: &dyn Fn(usize, General, General) -> Option<Order>,
    on_message: &mut dyn FnMut(CheckedMessage<'_>),
) -> Decisions {
    let mut scripted_lies = |seen: &BTreeSet<Signed>, traitors: &[&Seal], round| {
        let mut sent = Vec::new();
        for sender in traitors {
            for to in loyal_lieutenants(army) {
                if let Some(order) = script(round, sender.0, to) {
                    sent.push((to, sign_with_best_chain(order, sender, seen, traitors, round)));
                }
            }
        }
        sent
    };
    run_rounds(army, m, &mut scripted_lies, on_message)
}

/// Returns `order` with a valid chain of signatures that ends with the sender's. If the traitors cannot build such a
/// chain, the order has only the sender's signature.
fn sign_with_best_chain(
    order: Order,
    sender: &Seal,
    seen: &BTreeSet<Signed>,
    traitors: &[&Seal],
    round: usize,
) -> Signed {
    let accomplices: Vec<&Seal> = traitors.iter().copied().filter(|seal| seal.0 != sender.0).collect();
    let chains = forgeable_orders(seen, &accomplices, round - 1);
    let mut extended = seen.iter().chain(&chains).map(|chain| sender.countersign(chain));
    let valid = extended.find(|lie| lie.order == order && lie.is_valid(BATTLE, round));
    valid.unwrap_or_else(|| sender.sign(BATTLE, order))
}

fn loyal_lieutenants(army: &Army) -> impl Iterator<Item = General> {
    army.lieutenants().filter(|general| army.is_loyal(*general))
}

/// Chooses the traitors' messages, given the orders that they have seen, their seals and the round.
type TraitorStrategy<'a> = dyn FnMut(&BTreeSet<Signed>, &[&Seal], usize) -> Vec<(General, Signed)> + 'a;

fn run_rounds(
    army: &Army,
    m: u8,
    strategy: &mut TraitorStrategy<'_>,
    on_message: &mut dyn FnMut(CheckedMessage<'_>),
) -> Decisions {
    let seals = Seal::all(army);
    let traitors: Vec<&Seal> = seals.iter().filter(|seal| !army.is_loyal(seal.0)).collect();
    // The orders that any traitor has seen: traitors tell each other everything.
    let mut seen: BTreeSet<Signed> = ORDERS.map(|order| seals[0].sign(BATTLE - 1, order)).into();
    // The paper's V: the orders that each loyal lieutenant has accepted.
    let mut accepted: BTreeMap<General, BTreeSet<Order>> =
        loyal_lieutenants(army).map(|lieutenant| (lieutenant, BTreeSet::new())).collect();

    // (1) The commander signs his order and sends it to every lieutenant.
    let mut sent: Vec<(General, Signed)> = Vec::new();
    if army.is_loyal(COMMANDER) {
        sent.extend(army.lieutenants().map(|to| (to, seals[0].sign(BATTLE, army.order))));
    }
    for round in 1..=usize::from(m) + 1 {
        sent.extend(strategy(&seen, &traitors, round));
        // (2) A lieutenant accepts a new order, signs it, and sends it to all who have not signed it.
        let mut next = Vec::new();
        for (to, signed) in sent {
            let message = Message { path: &signed.signers, to, order: Some(signed.order) };
            let is_valid = signed.is_valid(BATTLE, round);
            on_message(CheckedMessage { message, round, is_valid });
            let Some(orders) = accepted.get_mut(&to) else {
                seen.insert(signed);
                continue;
            };
            if !is_valid {
                continue;
            }
            let is_new = orders.insert(signed.order) || mutant!("lsp-2-known-again");
            if is_new && round <= usize::from(m) && !mutant!("lsp-2-no-relay") {
                let relayed = seals[usize::from(to.0)].countersign(&signed);
                let others = army.lieutenants().filter(|other| !relayed.signers.contains(other));
                next.extend(others.map(|other| (other, relayed.clone())));
            }
        }
        sent = next;
    }
    // (3) One order is obeyed. Two prove that the commander is a traitor.
    accepted.into_iter().map(|(lieutenant, orders)| (lieutenant, choice(&orders))).collect()
}

fn choice(orders: &BTreeSet<Order>) -> Order {
    match orders.first() {
        Some(order) if orders.len() == 1 => *order,
        _ => Order::default(),
    }
}

/// Returns the messages that the traitors send in a round. For each loyal lieutenant, `choices` selects which
/// of the validly signed orders (attack, retreat) he receives.
///
/// Only one chain of signatures is tried for each order. Other chains would have the same effect: the
/// lieutenant relays the order to everyone who has not signed it, and the signers already know it.
fn traitor_messages(
    seen: &BTreeSet<Signed>,
    traitors: &[&Seal],
    round: usize,
    loyal: impl Iterator<Item = General>,
    choices: &mut Choices,
) -> Vec<(General, Signed)> {
    let possible = forgeable_orders(seen, traitors, round);
    let believed = |order: Order| {
        let mut fitting = possible.iter().filter(move |lie| lie.order == order);
        fitting.find(|lie| lie.is_valid(BATTLE, round))
    };
    let believed: Vec<&Signed> = ORDERS.into_iter().filter_map(believed).collect();
    let mut messages = Vec::new();
    for to in loyal {
        for lie in &believed {
            if choices.one_of(2) == 1 {
                messages.push((to, (*lie).clone()));
            }
        }
    }
    messages
}

/// Returns the signed orders that the traitors can create or extend from the orders that they have seen. Each
/// order ends with a traitor's signature, and has at most `signatures` signatures.
fn forgeable_orders(seen: &BTreeSet<Signed>, traitors: &[&Seal], signatures: usize) -> BTreeSet<Signed> {
    let own = traitors.iter().flat_map(|seal| ORDERS.map(|order| seal.sign(BATTLE, order)));
    let mut made: BTreeSet<Signed> = own.collect();
    for mut lie in seen.iter().chain(&made.clone()).cloned() {
        while lie.signers.len() < signatures {
            // Traitors who have not signed yet come first: a second signature of one counts for nothing.
            let fresh = traitors.iter().find(|seal| !lie.signers.contains(&seal.0));
            let Some(seal) = fresh.or(traitors.first()) else { break };
            lie = seal.countersign(&lie);
            made.insert(lie.clone());
        }
    }
    made
}
