//! Plays the synchronous protocol as a scene, round by round. Members 0 and 1 are honest, and member 2 is
//! Byzantine.
//!
//! An exhaustive search enumerates everything that can happen in a round, and the script selects one of those
//! executions.

use std::collections::BTreeSet;
use std::ops::Range;

use super::filter::{MessageFilter, message_type};
use super::moves::{Lie, Move};
use super::stage::Stage;
use super::story::{Kind, Log, State};
use crate::choices::Choices;
use crate::synchronous::member::Phase;
use crate::synchronous::messages::{Message, Name, Value};
use crate::synchronous::network::{Network, Sent};
use crate::words::list;

const LIAR: usize = 2;
const MESSAGE_TYPES: [&str; 6] = ["input", "status", "propose", "vote", "notify", "decided"];
const ITERATION: [Phase; 4] = [Phase::Status, Phase::Propose, Phase::Vote, Phase::Notify];

#[derive(Default)]
pub(super) struct Rounds {
    inputs: [Option<Value>; 2],
    network: Option<Network>,
    round: usize,
    leader: u8,
    /// The Byzantine messages and the delay that the script has chosen for the next round.
    faults: BTreeSet<RoundFault>,
}

/// A message that departs from a round in which all honest messages arrive and the liar is silent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RoundFault {
    Late { from: usize, to: usize },
    Lie { value: Value, to: usize },
}

impl RoundFault {
    fn of(sent: &Sent) -> Option<Self> {
        let from = usize::from(sent.from.0);
        let to = usize::from(sent.to.0);
        if sent.is_late {
            Some(Self::Late { from, to })
        } else if from == LIAR {
            Some(Self::Lie { value: sent.message.value(), to })
        } else {
            None
        }
    }

    fn to_move(self) -> Move {
        match self {
            Self::Late { from, to } => Move::Delay(MessageFilter {
                pattern: String::new(),
                is_quotation: false,
                from: vec![from],
                to: vec![to],
            }),
            Self::Lie { value, to } => {
                Move::Lie { liars: vec![LIAR], lie: Lie::Value(b'A' + value.0), to: vec![to] }
            }
        }
    }
}

fn faults_in(sent: &[Sent]) -> BTreeSet<RoundFault> {
    sent.iter().filter_map(RoundFault::of).collect()
}

/// Returns the receivers that a line names, where `all` stands for the honest members.
fn honest_receivers(members: &[usize]) -> Result<&[usize], String> {
    match members {
        [0, 1, LIAR] => Ok(&members[..LIAR]),
        _ if members.contains(&LIAR) => Err(format!("member {LIAR} is the liar: name 0 or 1")),
        _ => Ok(members),
    }
}

fn text(message: &Message) -> String {
    message.to_string().replacen(' ', "(", 1).replace(" by ", ", certificate for ") + ")"
}

fn explanation(message: &Message) -> &'static str {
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
    fn possible_outcomes(&self) -> Vec<(Network, Vec<Sent>)> {
        let (Some(network), mut ways) = (&self.network, Vec::new()) else { return Vec::new() };
        Choices::every(10_000, |choices| {
            let mut network = network.with_late_message_in(self.phase());
            let sent = network.step(self.phase(), choices);
            if self.phase() != Phase::Status || network.leader() == Some(Name(self.leader)) {
                ways.push((network, sent));
            }
        });
        ways
    }

    fn add_fault(&mut self, fault: RoundFault) -> Result<(), String> {
        self.faults.insert(fault);
        if self.scripted_outcome().is_none() {
            return Err(format!("`{}` cannot happen in the next round", fault.to_move()));
        }
        Ok(())
    }

    fn delay(&mut self, filter: &MessageFilter) -> Result<(), String> {
        let (&[from], &[to]) = (&filter.from[..], &filter.to[..]) else {
            return Err("only one message can be late in a round: write `delay from 0 to 1`".to_owned());
        };
        self.add_fault(RoundFault::Late { from, to })?;
        // The link identifies the message, so other words are a remark, as in `delay the vote from 0 to 1`.
        if !MESSAGE_TYPES.contains(&message_type(&filter.pattern)) {
            return Ok(());
        }
        let mut messages = self.scripted_outcome().into_iter().flat_map(|(_, sent)| sent);
        if !messages.any(|sent| sent.is_late && filter.matches(from, to, &text(&sent.message))) {
            return Err("no such message is sent in the next round".to_owned());
        }
        Ok(())
    }

    fn scripted_outcome(&self) -> Option<(Network, Vec<Sent>)> {
        self.possible_outcomes().into_iter().find(|(_, sent)| faults_in(sent) == self.faults)
    }

    fn may_choose_leader(&self) -> bool {
        self.phase() == Phase::Status && self.faults.is_empty()
    }

    fn next_round(&mut self, log: &mut Log) -> Result<(), String> {
        let (network, sent) = self.scripted_outcome().ok_or("members 0 and 1 need their inputs first")?;
        let before = self.states();
        if self.phase() == Phase::Status {
            log.note(Kind::Act, self.leader.into(), format!("leads iteration {}", self.round.div_ceil(4)));
        }
        let mut tickets = Vec::new();
        for Sent { from, to, message, is_late } in sent {
            tickets.push((log.send(from.0.into(), to.0.into(), text(&message)), is_late));
            log.explain_last_event(if usize::from(from.0) == LIAR { "" } else { explanation(&message) });
        }
        for (ticket, is_late) in tickets {
            log.record_message_event(if is_late { Kind::Delay } else { Kind::Receive }, &ticket);
        }
        self.network = Some(network);
        self.round += 1;
        self.faults.clear();
        for (at, (now, before)) in self.states().iter().zip(before).enumerate() {
            if let Some(value) = now.decided.iter().flatten().next()
                && now.decided != before.decided
            {
                log.note(Kind::Decide, at, format!("decides {value}"));
                log.explain_last_event("it has two notices for this value, so one is honest");
            }
        }
        Ok(())
    }

    fn submit(&mut self, letter: u8, to: &[usize], log: &mut Log) -> Result<(), String> {
        if letter > b'B' || self.round > 0 {
            return Err("an input is A or B, and comes before the first round".to_owned());
        }
        for &at in honest_receivers(to)? {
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

    fn deciders(&self) -> Range<usize> {
        0..LIAR
    }

    fn is_receiver(&self, member: usize) -> bool {
        member != LIAR
    }

    fn perform(&mut self, action: &Move, log: &mut Log) -> Result<bool, String> {
        match action {
            Move::Submit { letter, to, account: None } => self.submit(*letter, to, log)?,
            Move::Submit { .. } => {
                return Err("this protocol has no accounts: leave out `touching`".to_owned());
            }
            Move::Leader(leader) if self.may_choose_leader() => self.leader = *leader as u8,
            Move::Leader(_) => return Err("a leader is named first in an iteration".to_owned()),
            Move::Lie { liars, lie: Lie::Value(letter), to } if *liars == [LIAR] => {
                for &to in honest_receivers(to)? {
                    self.add_fault(RoundFault::Lie { value: Value(letter - b'A'), to })?;
                }
            }
            Move::Lie { .. } => return Err(format!("write `lie {LIAR} B to 1`; only member {LIAR} lies")),
            Move::Delay(filter) => self.delay(filter)?,
            Move::Round => self.next_round(log)?,
            _ => return Err(action.unsupported_error()),
        }
        Ok(false)
    }

    fn moves(&mut self) -> Vec<Move> {
        if self.network.is_none() {
            let inputs = |at| b"AB".map(|letter| Move::Submit { letter, to: vec![at], account: None });
            return (0..LIAR).filter(|at| self.inputs[*at].is_none()).flat_map(inputs).collect();
        }
        let ways = self.possible_outcomes().into_iter().map(|(_, sent)| faults_in(&sent));
        let faults: BTreeSet<RoundFault> =
            ways.filter(|way| way.is_superset(&self.faults)).flatten().collect();
        let mut moves: Vec<Move> = faults.difference(&self.faults).map(|fault| fault.to_move()).collect();
        if self.may_choose_leader() {
            moves.extend((0..=LIAR).filter(|at| *at != usize::from(self.leader)).map(Move::Leader));
        }
        moves.push(Move::Round);
        moves
    }

    fn is_synchronous(&self) -> bool {
        true
    }

    fn next_round_plan(&self) -> Option<String> {
        let (_, messages) = self.scripted_outcome()?;
        let phase = match self.phase() {
            Phase::Input => "INPUT",
            Phase::Status => "STATUS",
            Phase::Propose => "PROPOSE",
            Phase::Vote => "VOTE",
            Phase::Notify => "NOTIFY",
        };
        let leader = if self.round == 0 { String::new() } else { format!(", led by member {}", self.leader) };
        let describe = |sent: &Sent| {
            let late = if sent.is_late { " (late)" } else { "" };
            format!("{} from {} to {}{late}", text(&sent.message), sent.from.0, sent.to.0)
        };
        Some(format!("Next round: {phase}{leader}. To be sent: {}.", list(messages.iter().map(describe))))
    }

    fn states(&self) -> Vec<State> {
        let honest = |at: usize| {
            let member = self.network.as_ref().map(|network| &network.honest()[at]);
            let input = self.inputs[at].map(|input| ("input".to_owned(), input.to_string()));
            let lock = member.and_then(|it| it.lock()).map(|it| ("certificate".to_owned(), it.to_string()));
            let proposals = member.map(|it| it.proposed_values()).filter(|values| !values.is_empty());
            let proposals = proposals.map(|values| ("proposals seen".to_owned(), list(values)));
            let decided = member.and_then(|it| it.decided()).map(|value| value.to_string());
            State {
                role: "",
                facts: input.into_iter().chain(lock).chain(proposals).collect(),
                decided: Some(Vec::from_iter(decided)),
            }
        };
        vec![honest(0), honest(1), State { role: "lies", ..State::default() }]
    }
}
