//! SM(m), by signed messages: no general can change an order that he passes on (LSP-2).
//!
//! The paper assumes that signatures cannot be forged. Here the compiler guarantees it: only a [`Seal`] makes a [`Signed`]
//! order, and each general, loyal or not, has only his own.

use std::collections::{BTreeMap, BTreeSet};

use synod_types::mutant;

use super::{Army, COMMANDER, Decisions, General, Message, ORDERS, Order};
use crate::choices::Choices;

/// The means of one general to sign.
#[derive(Debug)]
pub struct Seal(General);

/// The paper's `v : 0 : j₁ : … : jₖ`: an order, and those who signed it, each over all before him.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signed {
    battle: u64,
    order: Order,
    signers: Vec<General>,
}

impl Seal {
    /// The seals of an army, to be handed out.
    fn all(army: &Army) -> Vec<Self> {
        (0..army.generals).map(|general| Self(General(general))).collect()
    }

    /// A new order.
    pub fn sign(&self, battle: u64, order: Order) -> Signed {
        Signed { battle, order, signers: vec![self.0] }
    }

    /// The same order with this signature behind the others.
    pub fn countersign(&self, signed: &Signed) -> Signed {
        let signers = [&signed.signers[..], &[self.0]].concat();
        Signed { signers, ..*signed }
    }
}

impl Signed {
    /// Whether it counts in this round: as many different generals signed it as there were rounds, the commander first.
    /// Otherwise a traitor could show an order in the last round, when nobody can pass it on any more.
    fn is_valid(&self, battle: u64, round: usize) -> bool {
        let different: BTreeSet<General> = self.signers.iter().copied().collect();
        let is_of_battle = self.battle == battle || mutant!("lsp-2-other-battle");
        let is_of_commander = self.signers[0] == COMMANDER || mutant!("lsp-2-any-commander");
        let is_of_round = self.signers.len() == round || mutant!("lsp-2-any-round");
        let are_different = different.len() == self.signers.len() || mutant!("lsp-2-same-signer");
        is_of_battle && is_of_commander && is_of_round && are_different
    }
}

/// How many messages SM(m) takes when no general lies: the order to each lieutenant, and from each to all others.
pub fn messages(generals: u8, m: u8) -> u64 {
    let lieutenants = u64::from(generals.saturating_sub(1));
    if m == 0 { lieutenants } else { lieutenants * lieutenants }
}

/// The number of this battle. The traitors still have signed orders of the battle before it.
const BATTLE: u64 = 2;

/// Runs SM(m). `choices` are the traitors' lies, and `tell` hears every message.
pub fn run(army: &Army, m: u8, choices: &mut Choices, tell: &mut dyn FnMut(Message<'_>)) -> Decisions {
    let seals = Seal::all(army);
    let traitors: Vec<&Seal> = seals.iter().filter(|seal| !army.is_loyal(seal.0)).collect();
    // The orders that any traitor has seen: traitors tell each other everything.
    let mut seen: BTreeSet<Signed> = ORDERS.map(|order| seals[0].sign(BATTLE - 1, order)).into();
    // The paper's V: the orders that each loyal lieutenant has accepted.
    let mut accepted: BTreeMap<General, BTreeSet<Order>> = army
        .lieutenants()
        .filter(|general| army.is_loyal(*general))
        .map(|one| (one, BTreeSet::new()))
        .collect();

    // (1) The commander signs his order and sends it to every lieutenant.
    let mut sent: Vec<(General, Signed)> = Vec::new();
    if army.is_loyal(COMMANDER) {
        sent.extend(army.lieutenants().map(|to| (to, seals[0].sign(BATTLE, army.order))));
    }
    for round in 1..=usize::from(m) + 1 {
        sent.extend(lies(&seen, &traitors, round, accepted.keys(), choices));
        // (2) A lieutenant accepts a new order, signs it, and sends it to all who have not signed it.
        let mut next = Vec::new();
        for (to, signed) in sent {
            tell(Message { path: &signed.signers, to, order: Some(signed.order) });
            let Some(orders) = accepted.get_mut(&to) else {
                seen.insert(signed);
                continue;
            };
            if !signed.is_valid(BATTLE, round) {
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

/// The traitors' messages in a round: to each loyal lieutenant, any of the orders that he would believe. One path for each
/// order is enough: he passes it on to all who have not signed it, and those who have signed it know it.
fn lies<'a>(
    seen: &BTreeSet<Signed>,
    traitors: &[&Seal],
    round: usize,
    loyal: impl Iterator<Item = &'a General>,
    choices: &mut Choices,
) -> Vec<(General, Signed)> {
    let possible = possible(seen, traitors, round);
    let believed = |order: Order| {
        let mut fitting = possible.iter().filter(move |lie| lie.order == order);
        fitting.find(|lie| lie.is_valid(BATTLE, round))
    };
    let believed: Vec<&Signed> = ORDERS.into_iter().filter_map(believed).collect();
    let mut told = Vec::new();
    for to in loyal {
        for lie in &believed {
            if choices.one_of(2) == 1 {
                told.push((*to, (*lie).clone()));
            }
        }
    }
    told
}

/// All orders that the traitors can make with their seals from those that they saw. A traitor signed last, and there are up
/// to so many signatures.
fn possible(seen: &BTreeSet<Signed>, traitors: &[&Seal], signatures: usize) -> BTreeSet<Signed> {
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
