//! Plays the synchronous protocol as a scene, round by round. Members 0 and 1 are honest, and member 2 is
//! Byzantine.
//!
//! An exhaustive search enumerates everything that can happen in a round, and the script selects one of those
//! executions.

use std::collections::BTreeSet;

use super::Stage;
use super::script::{self, Line};
use super::story::{Kind, Log, State};
use crate::choices::Choices;
use crate::synchronous::member::Phase;
use crate::synchronous::messages::{Message, Name, Value};
use crate::synchronous::network::{Network, Sent};

const LIAR: usize = 2;
const ITERATION: [Phase; 4] = [Phase::Status, Phase::Propose, Phase::Vote, Phase::Notify];

#[derive(Default)]
pub(super) struct Rounds {
    inputs: [Option<Value>; 2],
    network: Option<Network>,
    round: usize,
    leader: u8,
    /// The script lines that specify the Byzantine messages and the delay for the next round.
    wishes: BTreeSet<String>,
}

/// Returns the `lie` or `delay` line that a script must contain for this message to be sent as given. Returns
/// `None` for an honest message that arrives on time, which needs no script line.
fn wish(sent: &Sent) -> Option<String> {
    let Sent { from: Name(from), to: Name(to), message, is_late } = sent;
    if *is_late {
        return Some(format!("delay from {from} to {to}"));
    }
    let said = message.to_string();
    let value = said.split(' ').nth(1)?;
    (usize::from(*from) == LIAR).then(|| format!("lie {LIAR} {value} to {to}"))
}

fn why(message: &Message) -> &'static str {
    match message {
        Message::Input(_) => "",
        Message::Status(_) => "the leader needs the newest certificate: two votes for one value",
        Message::Propose(_) => "it leads this iteration",
        Message::Vote(..) => {
            "it got one proposal, and knows no newer certificate; a vote carries its proposal"
        }
        Message::Notify(..) => "it has two votes, and no second proposal came within Δ",
        Message::Decided(_) => "it has decided",
    }
}

impl Rounds {
    pub(super) fn open(count: usize) -> Result<Box<dyn Stage>, String> {
        if count != 3 {
            return Err("a scene of the synchronous protocol has 3 members".to_owned());
        }
        Ok(Box::new(Self::default()))
    }

    fn phase(&self) -> Phase {
        self.round.checked_sub(1).map_or(Phase::Input, |round| ITERATION[round % ITERATION.len()])
    }

    /// Returns every possible outcome of the next round, over all Byzantine messages and delays. Each outcome
    /// is the resulting network state and the messages sent.
    fn ways(&self) -> Vec<(Network, Vec<Sent>)> {
        let (Some(network), mut ways) = (&self.network, Vec::new()) else { return Vec::new() };
        Choices::every(10_000, |choices| {
            let mut network = network.late_in(self.phase());
            let sent = network.step(self.phase(), choices);
            if self.phase() != Phase::Status || network.leader() == Some(Name(self.leader)) {
                ways.push((network, sent));
            }
        });
        ways
    }

    fn wish(&mut self, wanted: String) -> Result<(), String> {
        self.wishes.insert(wanted.clone());
        if self.way().is_none() {
            self.wishes.remove(&wanted);
            return Err(format!("`{wanted}` cannot happen in the next round"));
        }
        Ok(())
    }

    fn way(&self) -> Option<(Network, Vec<Sent>)> {
        let mut ways = self.ways().into_iter();
        ways.find(|(_, sent)| sent.iter().filter_map(wish).collect::<BTreeSet<_>>() == self.wishes)
    }

    fn next_round(&mut self, log: &mut Log) -> Result<(), String> {
        let (network, sent) = self.way().ok_or("members 0 and 1 need their inputs first")?;
        let before = self.states();
        if self.phase() == Phase::Status {
            log.note(Kind::Act, self.leader.into(), format!("leads iteration {}", self.round.div_ceil(4)));
        }
        let mut tickets = Vec::new();
        for Sent { from, to, message, is_late } in sent {
            let text = message.to_string().replacen(' ', "(", 1).replace(" by ", ", certificate for ") + ")";
            tickets.push((log.send(from.0.into(), to.0.into(), text), is_late));
            log.because(if usize::from(from.0) == LIAR { "" } else { why(&message) });
        }
        for (ticket, is_late) in tickets {
            log.mark(if is_late { Kind::Delay } else { Kind::Receive }, &ticket);
        }
        self.network = Some(network);
        self.round += 1;
        self.wishes.clear();
        for (at, (now, before)) in self.states().iter().zip(before).enumerate() {
            if let Some(value) = now.decided.iter().flatten().next().filter(|_| now.decided != before.decided)
            {
                log.note(Kind::Decide, at, format!("decides {value}"));
                log.because("it has two notices for this value, so one is honest");
            }
        }
        Ok(())
    }

    fn submit(&mut self, line: &Line, log: &mut Log) -> Result<(), String> {
        let (letter, to) = line.submitted(LIAR)?;
        if letter > b'B' || self.round > 0 {
            return Err("an input is A or B, and comes before the first round".to_owned());
        }
        for at in to {
            self.inputs[at] = Some(Value(letter - b'A'));
            log.note(Kind::Act, at, format!("has the input {}", char::from(letter)));
        }
        if let [Some(first), Some(second)] = self.inputs {
            self.network = Some(Network::new(&[first, second], None));
        }
        Ok(())
    }
}

impl Stage for Rounds {
    fn cast(&self) -> Vec<String> {
        (0..=LIAR).map(|at| format!("member {at}")).collect()
    }

    fn perform(&mut self, line: &Line, log: &mut Log) -> Result<bool, String> {
        let (first, [from, to]) = line.parts(["from", "to"]);
        match line.verb.as_str() {
            "submit" => self.submit(line, log)?,
            "leader" if self.phase() == Phase::Status && self.wishes.is_empty() => {
                self.leader = script::member(&first, LIAR + 1)? as u8;
            }
            "leader" => return Err("a leader is named first in an iteration".to_owned()),
            "lie" => {
                let (who, value) = first.split_at(first.len().min(1));
                let who = script::member(who, LIAR + 1)?;
                let value = char::from(script::letter(value)?);
                for to in script::members(&to.unwrap_or(vec!["all"]), LIAR)? {
                    self.wish(format!("lie {who} {value} to {to}"))?;
                }
            }
            "delay" => {
                let [from, to] = [from, to].map(|end| script::member(&end.unwrap_or_default(), LIAR + 1));
                self.wish(format!("delay from {} to {}", from?, to?))?;
            }
            "round" => self.next_round(log)?,
            _ => return Err(line.unknown()),
        }
        Ok(false)
    }

    fn possible(&self) -> Vec<String> {
        if self.network.is_none() {
            return vec!["submit A to 0".to_owned(), "submit B to 1".to_owned()];
        }
        let ways =
            self.ways().into_iter().map(|(_, sent)| sent.iter().filter_map(wish).collect::<BTreeSet<_>>());
        let wishes: BTreeSet<String> = ways.filter(|way| way.is_superset(&self.wishes)).flatten().collect();
        let leader = (self.phase() == Phase::Status && self.wishes.is_empty()).then(|| "leader 0".to_owned());
        wishes.into_iter().chain(leader).chain(["round".to_owned()]).collect()
    }

    fn states(&self) -> Vec<State> {
        let honest = |at: usize| {
            let member = self.network.as_ref().map(|network| &network.honest()[at]);
            let input = self.inputs[at].map(|input| ("input".to_owned(), input.to_string()));
            let lock = member.and_then(|it| it.lock()).map(|it| ("certificate".to_owned(), it.to_string()));
            let decided = member.and_then(|it| it.decided()).map(|value| value.to_string());
            State {
                role: "",
                facts: input.into_iter().chain(lock).collect(),
                decided: Some(Vec::from_iter(decided)),
            }
        };
        vec![honest(0), honest(1), State { role: "lies", ..State::default() }]
    }
}
