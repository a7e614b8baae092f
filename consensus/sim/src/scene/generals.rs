//! Plays the Byzantine generals' oral messages algorithm as a scene, round by round. General 0 orders an
//! attack.

use std::collections::BTreeMap;

use super::Stage;
use super::script::{self, Line};
use super::story::{Kind, Log, State};
use crate::choices::Choices;
use crate::generals::{Army, Decisions, General, Order, oral};
use crate::words::list;

/// The three things that a traitor can send. Their positions in this array match the choice numbers that the
/// `oral` module uses.
const ORDERS: [&str; 3] = ["attack", "retreat", "nothing"];

pub(super) struct Generals {
    army: Army,
    round: usize,
    /// The message that each traitor sends, by round, sender and receiver. The default is "attack".
    lies: BTreeMap<(usize, u8, u8), usize>,
    heard: Vec<Vec<(String, String)>>,
    decisions: Decisions,
}

struct Passed {
    path: Vec<u8>,
    from: u8,
    to: u8,
    order: Option<Order>,
}

impl Generals {
    pub(super) fn open(count: usize) -> Result<Box<dyn Stage>, String> {
        let army = Army { generals: count as u8, traitors: [].into(), order: Order::Attack };
        let lies = BTreeMap::new();
        let heard = vec![Vec::new(); count];
        Ok(Box::new(Self { army, round: 0, lies, heard, decisions: Decisions::new() }))
    }

    /// Returns the number of rounds, which is m + 1 for OM(m).
    fn rounds(&self) -> usize {
        self.army.traitors.len().min(self.heard.len() - 2) + 1
    }

    fn run(&self, choices: &mut Choices) -> (Vec<Passed>, Decisions) {
        let mut passed = Vec::new();
        let decisions = oral::run(&self.army, self.rounds() as u8 - 1, choices, &mut |message| {
            let path: Vec<u8> = message.path.iter().map(|general| general.0).collect();
            passed.push(Passed { from: path[path.len() - 1], path, to: message.to.0, order: message.order });
        });
        (passed, decisions)
    }

    fn next_round(&mut self, log: &mut Log) -> Result<(), String> {
        if self.round == self.rounds() {
            return Err("the last round is over".to_owned());
        }
        self.round += 1;
        // A first run finds the messages in which a traitor has a choice. They are the same in every run.
        let is_loyal = |general| self.army.is_loyal(General(general));
        let free = self
            .run(&mut Choices::seeded(0))
            .0
            .into_iter()
            .filter(|it| !is_loyal(it.from) && is_loyal(it.to));
        let answer =
            |it: Passed| (*self.lies.get(&(it.path.len(), it.from, it.to)).unwrap_or(&0), ORDERS.len());
        let (passed, decisions) = self.run(&mut Choices::given(free.map(answer).collect()));
        let mut tickets = Vec::new();
        for Passed { path, from, to, order } in passed.into_iter().filter(|it| it.path.len() == self.round) {
            let sources: String =
                path.iter().rev().skip(1).map(|general| format!("{general} said ")).collect();
            let said = order.map_or("nothing, so retreat".to_owned(), |order| order.to_string());
            self.heard[usize::from(to)].push((format!("from {from}"), format!("{sources}{said}")));
            tickets
                .extend(order.map(|_| log.send(from.into(), to.into(), format!("ORDER({sources}{said})"))));
        }
        tickets.iter().for_each(|ticket| log.mark(Kind::Receive, ticket));
        if self.round == self.rounds() {
            self.decisions = decisions;
        }
        for (general, order) in &self.decisions {
            let heard = self.heard[usize::from(general.0)].iter().filter_map(|it| it.1.rsplit(' ').next());
            let heard =
                if self.round == 2 { format!(", after hearing {}", list(heard)) } else { String::new() };
            log.note(Kind::Decide, general.0.into(), format!("decides to {order}{heard}"));
            log.because("he follows the majority, and retreats if there is none");
        }
        Ok(())
    }

    /// Executes a script line such as `lie 3 retreat to 1 2`, which sets a traitor's messages for the next
    /// round.
    fn lie(&mut self, line: &Line) -> Result<(), String> {
        let (mut who, [to]) = line.parts(["to"]);
        let said = who.pop().and_then(|said| ORDERS.iter().position(|order| *order == said));
        let said = said.ok_or("write `lie 3 retreat to 1`; he may say attack, retreat or nothing")?;
        let from = script::member(&who, self.heard.len())? as u8;
        if self.army.is_loyal(General(from)) {
            return Err(format!("general {from} is loyal"));
        }
        if (from == 0) != (self.round == 0) || self.round == self.rounds() {
            return Err(format!("general {from} sends nothing in the next round"));
        }
        for to in script::members(&to.unwrap_or(vec!["all"]), self.heard.len())? {
            self.lies.insert((self.round + 1, from, to as u8), said);
        }
        Ok(())
    }
}

impl Stage for Generals {
    fn cast(&self) -> Vec<String> {
        (0..self.army.generals).map(|at| format!("general {at}")).collect()
    }

    fn perform(&mut self, line: &Line, log: &mut Log) -> Result<bool, String> {
        match line.verb.as_str() {
            "traitor" if self.round > 0 => return Err("traitors are named before the first round".to_owned()),
            "traitor" => {
                for at in script::members(&line.words(), self.heard.len())? {
                    self.army.traitors.insert(General(at as u8));
                    log.note(Kind::Act, at, "is a traitor");
                }
            }
            "lie" => self.lie(line)?,
            "round" => self.next_round(log)?,
            _ => return Err(line.unknown()),
        }
        Ok(false)
    }

    fn possible(&self) -> Vec<String> {
        let speaks = |traitor: &&General| (traitor.0 == 0) == (self.round == 0);
        let lies = self.army.traitors.iter().filter(speaks).map(|it| format!("lie {it} retreat to all"));
        let traitor = (self.round == 0).then(|| "traitor 1".to_owned());
        lies.chain(traitor).chain(["round".to_owned()]).filter(|_| self.round < self.rounds()).collect()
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
