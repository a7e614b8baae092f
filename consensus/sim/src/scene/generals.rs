//! Plays the Byzantine generals' algorithms as scenes, round by round. General 0 orders an attack.

use std::collections::BTreeMap;
use std::ops::Range;

use super::moves::{Lie, Move};
use super::stage::Stage;
use super::story::{Kind, Log, State};
use crate::choices::Choices;
use crate::generals::{Army, COMMANDER, Decisions, General, Message, Order, oral, signed};
use crate::words::list;

/// The three things that a traitor can send. Their positions in this array match the choice numbers that the
/// `oral` module uses.
const ORDERS: [Option<Order>; 3] = [Some(Order::Attack), Some(Order::Retreat), None];

/// The algorithm: OM(m) with oral messages, or SM(m) with signed messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Messengers {
    Oral,
    Signed,
}

pub(super) struct Generals {
    messengers: Messengers,
    army: Army,
    round: usize,
    /// The message that each traitor sends, by round, sender and receiver. The default is "attack".
    lies: BTreeMap<(usize, General, General), Option<Order>>,
    heard: Vec<Vec<(String, String)>>,
    decisions: Decisions,
}

struct RelayedOrder {
    round: usize,
    path: Vec<General>,
    from: General,
    to: General,
    order: Option<Order>,
    is_valid: bool,
}

impl RelayedOrder {
    fn new(message: Message<'_>, round: usize, is_valid: bool) -> Self {
        let Message { path, to, order } = message;
        Self { round, path: path.to_vec(), from: path[path.len() - 1], to, order, is_valid }
    }

    fn text(&self, messengers: Messengers) -> String {
        let order_text = self.order.map_or("nothing, so retreat".to_owned(), |order| order.to_string());
        match messengers {
            Messengers::Signed => format!("{order_text}, signed by {}", list(&self.path)),
            Messengers::Oral => {
                let sources = self.path.iter().rev().skip(1).map(|general| format!("{general} said "));
                sources.chain([order_text]).collect()
            }
        }
    }
}

impl Generals {
    pub(super) fn open(messengers: Messengers, count: usize) -> Result<Box<dyn Stage>, String> {
        let army = Army { generals: count as u8, traitors: [].into(), order: Order::Attack };
        let lies = BTreeMap::new();
        let heard = vec![Vec::new(); count];
        Ok(Box::new(Self { messengers, army, round: 0, lies, heard, decisions: Decisions::new() }))
    }

    /// Returns the number of rounds, which is m + 1 for m traitors.
    fn rounds(&self) -> usize {
        self.army.traitors.len().min(self.heard.len() - 2) + 1
    }

    /// True if a general sends messages in a round: the commander in the first, and the lieutenants afterwards.
    fn speaks_in(&self, round: usize, general: General) -> bool {
        round <= self.rounds() && (general == COMMANDER) == (round == 1)
    }

    fn traitor_order(&self, round: usize, from: General, to: General) -> Option<Order> {
        if !self.speaks_in(round, from) {
            return None;
        }
        self.lies.get(&(round, from, to)).copied().unwrap_or(Some(Order::Attack))
    }

    /// Returns each traitor who speaks in the next round, paired with each loyal lieutenant.
    fn next_traitor_links(&self) -> Vec<(General, General)> {
        let mut links = Vec::new();
        for &from in self.army.traitors.iter().filter(|from| self.speaks_in(self.round + 1, **from)) {
            links.extend(self.army.lieutenants().filter(|to| self.army.is_loyal(*to)).map(|to| (from, to)));
        }
        links
    }

    /// Runs all rounds, with the lies that the script has chosen so far.
    fn run(&self) -> (Vec<RelayedOrder>, Decisions) {
        let m = self.rounds() as u8 - 1;
        let mut relayed = Vec::new();
        let decisions = match self.messengers {
            Messengers::Oral => oral::run(&self.army, m, &mut self.oral_choices(m), &mut |message| {
                relayed.push(RelayedOrder::new(message, message.path.len(), true));
            }),
            Messengers::Signed => {
                let script = |round, from, to| self.traitor_order(round, from, to);
                signed::run_scripted(&self.army, m, &script, &mut |checked| {
                    relayed.push(RelayedOrder::new(checked.message, checked.round, checked.is_valid));
                })
            }
        };
        (relayed, decisions)
    }

    /// Translates the script's lies into the choices of OM(m). A dry run finds the messages in which a traitor
    /// has a choice, which are the same in every run.
    fn oral_choices(&self, m: u8) -> Choices {
        let mut choices = Vec::new();
        oral::run(&self.army, m, &mut Choices::seeded(0), &mut |Message { path, to, .. }| {
            let from = path[path.len() - 1];
            if !self.army.is_loyal(from) && self.army.is_loyal(to) {
                let order = self.traitor_order(path.len(), from, to);
                choices.extend(
                    ORDERS.iter().position(|known| *known == order).map(|choice| (choice, ORDERS.len())),
                );
            }
        });
        Choices::replaying(choices)
    }

    fn next_round(&mut self, log: &mut Log) -> Result<(), String> {
        if self.round == self.rounds() {
            return Err("the last round is over".to_owned());
        }
        self.round += 1;
        let (relayed, decisions) = self.run();
        let mut arrivals = Vec::new();
        for message in relayed.iter().filter(|message| message.round == self.round) {
            let RelayedOrder { from, to, .. } = *message;
            let text = message.text(self.messengers);
            if message.order.is_some() {
                arrivals.push((log.send(from.0.into(), to.0.into(), format!("ORDER({text})")), message));
            }
            let subject = if message.is_valid { "from" } else { "rejected from" };
            self.heard[usize::from(to.0)].push((format!("{subject} {from}"), text));
        }
        for (ticket, RelayedOrder { from, to, is_valid, .. }) in arrivals {
            log.record_message_event(Kind::Receive, &ticket);
            if !is_valid {
                log.note(Kind::Object, to.0.into(), format!("rejects the order from {from}"));
                log.explain_last_event(
                    "an order needs the commander's signature, and one more for each later round",
                );
            }
        }
        if self.round == self.rounds() {
            self.decisions = decisions;
            self.log_decisions(&relayed, log);
        }
        Ok(())
    }

    fn log_decisions(&self, relayed: &[RelayedOrder], log: &mut Log) {
        for (general, order) in &self.decisions {
            let accepted = relayed.iter().filter(|message| message.to == *general && message.is_valid);
            let heard = list(accepted.map(|message| message.order.unwrap_or_default()));
            let heard = if self.round == 2 { format!(", after hearing {heard}") } else { String::new() };
            log.note(Kind::Decide, general.0.into(), format!("decides to {order}{heard}"));
            log.explain_last_event(match self.messengers {
                Messengers::Oral => "he follows the majority, and retreats if there is none",
                Messengers::Signed => {
                    "he obeys if the commander has signed exactly one order, and otherwise retreats"
                }
            });
        }
    }

    /// Executes a script line such as `lie 3 retreat to 1 2`, which sets a traitor's messages for the next
    /// round.
    fn lie(&mut self, from: General, order: Option<Order>, receivers: &[usize]) -> Result<(), String> {
        if self.army.is_loyal(from) {
            return Err(format!("general {from} is loyal"));
        }
        if !self.speaks_in(self.round + 1, from) {
            return Err(format!("general {from} sends nothing in the next round"));
        }
        let mut links = self.next_traitor_links();
        links.retain(|(sender, to)| *sender == from && receivers.contains(&to.0.into()));
        for (_, to) in links {
            self.lies.insert((self.round + 1, from, to), order);
        }
        Ok(())
    }
}

impl Stage for Generals {
    fn cast(&self) -> Vec<String> {
        (0..self.army.generals).map(|at| format!("general {at}")).collect()
    }

    fn deciders(&self) -> Range<usize> {
        1..self.army.generals.into()
    }

    fn is_receiver(&self, member: usize) -> bool {
        let general = General(member as u8);
        general != COMMANDER && self.army.is_loyal(general)
    }

    fn perform(&mut self, action: &Move, log: &mut Log) -> Result<bool, String> {
        match action {
            Move::Traitor(_) if self.round > 0 => {
                return Err("traitors are named before the first round".to_owned());
            }
            Move::Traitor(members) => {
                for &at in members {
                    self.army.traitors.insert(General(at as u8));
                    log.note(Kind::Act, at, "is a traitor");
                }
            }
            Move::Lie { liars, lie: Lie::Order(order), to } => {
                liars.iter().try_for_each(|from| self.lie(General(*from as u8), *order, to))?;
            }
            Move::Lie { .. } => {
                return Err("write `lie 3 retreat to 1`; he may say attack, retreat or nothing".to_owned());
            }
            Move::Round => self.next_round(log)?,
            _ => return Err(action.unsupported_error()),
        }
        Ok(false)
    }

    fn moves(&mut self) -> Vec<Move> {
        let mut moves = Vec::new();
        for (from, to) in self.next_traitor_links() {
            let planned = self.traitor_order(self.round + 1, from, to);
            for order in ORDERS.into_iter().filter(|order| *order != planned) {
                moves.push(Move::Lie {
                    liars: vec![from.0.into()],
                    lie: Lie::Order(order),
                    to: vec![to.0.into()],
                });
            }
        }
        if self.round == 0 {
            let loyal = (0..self.army.generals).filter(|at| self.army.is_loyal(General(*at)));
            moves.extend(loyal.map(|at| Move::Traitor(vec![at.into()])));
        }
        if self.round < self.rounds() {
            moves.push(Move::Round);
        }
        moves
    }

    fn next_round_plan(&self) -> Option<String> {
        let round = self.round + 1;
        if round > self.rounds() {
            return None;
        }
        let purpose = if round == 1 {
            "the commander sends his order"
        } else {
            "the lieutenants relay what they heard"
        };
        let mut plan = format!("In round {round} of {}, {purpose}.", self.rounds());
        for (from, to) in self.next_traitor_links() {
            plan += &format!(
                " Traitor {from} will say {} to {to}.",
                Lie::Order(self.traitor_order(round, from, to))
            );
        }
        Some(plan)
    }

    fn states(&self) -> Vec<State> {
        let state = |(at, heard): (u8, &Vec<(String, String)>)| {
            let decided = self.decisions.get(&General(at)).map(Order::to_string).into_iter().collect();
            let is_loyal = self.army.is_loyal(General(at));
            let role = if !is_loyal {
                "lies"
            } else if at == 0 {
                "leads"
            } else {
                ""
            };
            State { role, facts: heard.clone(), decided: (at > 0 && is_loyal).then_some(decided) }
        };
        (0..).zip(&self.heard).map(state).collect()
    }
}
