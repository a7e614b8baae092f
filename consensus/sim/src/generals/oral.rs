//! Implements the oral messages algorithm OM(m). Messages are unsigned, so a traitor can misreport what he
//! has received (LSP-1).

use synod_types::mutant;

use super::{Army, COMMANDER, Decisions, General, Message, Order};
use crate::choices::Choices;

/// Returns the number of messages that OM(m) sends among n generals: the sum of (n−1)!/(n−2−k)! for k from 0
/// to m.
pub fn messages(generals: u8, m: u8) -> u64 {
    let receivers = (0..=m).map(|round| u64::from(generals.saturating_sub(1 + round)));
    let in_round = receivers.scan(1_u64, |senders, receivers| {
        *senders = senders.saturating_mul(receivers);
        Some(*senders)
    });
    in_round.fold(0, u64::saturating_add)
}

/// Runs the oral messages algorithm OM(m). `choices` determines what the traitors send, and `on_message` is called
/// for every message.
pub fn run(army: &Army, m: u8, choices: &mut Choices, on_message: &mut dyn FnMut(Message<'_>)) -> Decisions {
    let lieutenants: Vec<General> = army.lieutenants().collect();
    let decided = Oral { army, choices, on_message }.om(m, &[COMMANDER], army.order, &lieutenants);
    lieutenants.into_iter().zip(decided).filter(|(lieutenant, _)| army.is_loyal(*lieutenant)).collect()
}

struct Oral<'a> {
    army: &'a Army,
    choices: &'a mut Choices,
    on_message: &'a mut dyn FnMut(Message<'_>),
}

impl Oral<'_> {
    /// Runs one recursive step of OM(m), with the last general in `path` as the commander. Returns each
    /// lieutenant's decision.
    fn om(&mut self, m: u8, path: &[General], order: Order, lieutenants: &[General]) -> Vec<Order> {
        // (1) The commander sends his order to every lieutenant.
        let heard: Vec<Order> = lieutenants.iter().map(|to| self.send(path, *to, order)).collect();
        if m == 0 || mutant!("lsp-1-no-second-round") {
            return heard;
        }
        // (2) Each lieutenant sends what he heard to the others, as their commander in OM(m − 1).
        let mut orders: Vec<Vec<Order>> = heard.iter().map(|order| vec![*order]).collect();
        for (speaker, heard) in heard.into_iter().enumerate() {
            let listeners = (0..lieutenants.len()).filter(|listener| *listener != speaker);
            let others: Vec<General> = listeners.clone().map(|listener| lieutenants[listener]).collect();
            let path = [path, &[lieutenants[speaker]]].concat();
            for (listener, relayed) in listeners.zip(self.om(m - 1, &path, heard, &others)) {
                orders[listener].push(relayed);
            }
        }
        // (3) Each follows the majority of what he heard and was told.
        orders.iter().map(|orders| majority(orders)).collect()
    }

    /// Sends one message, and returns the order that the receiver gets. A missing message counts as the
    /// default order.
    fn send(&mut self, path: &[General], to: General, order: Order) -> Order {
        let is_free = path.last().is_some_and(|from| !self.army.is_loyal(*from)) && self.army.is_loyal(to);
        let sent_order = if is_free {
            [Some(Order::Attack), Some(Order::Retreat), None][self.choices.one_of(3)]
        } else {
            Some(order)
        };
        (self.on_message)(Message { path, to, order: sent_order });
        sent_order.unwrap_or_default()
    }
}

/// Returns the order with a strict majority, or the default order in case of a tie.
fn majority(orders: &[Order]) -> Order {
    let attacks = orders.iter().filter(|order| **order == Order::Attack).count();
    if 2 * attacks == orders.len() && mutant!("lsp-1-tie-is-mine") {
        return orders[0];
    }
    if 2 * attacks > orders.len() { Order::Attack } else { Order::default() }
}
