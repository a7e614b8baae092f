//! Executes the script lines that control messages, timers, links and crashes, and reports the members'
//! states after each line.

use std::collections::BTreeSet;

use synod_consensus_core::{Input, Peer};

use super::{Host, INPUTS, InFlight, Lost, Member, MessageOf, Network, Work, leads};
use crate::scene::Stage;
use crate::scene::script::{self, Line};
use crate::scene::story::{Kind, Log, State};
use crate::words::{Vertex, list};

/// The maximum simulated time, in seconds, that a script's `timeout` or `repeat` line waits for a validator
/// to send a message or decide.
const WAIT_LIMIT: u64 = 30;

impl<H: Host> Network<H> {
    /// Returns the indexes of the in-flight messages that a script line selects. Delayed messages are
    /// selected only if the line names them explicitly.
    fn chosen(&self, line: &Line) -> Result<Vec<usize>, String> {
        let (wanted, [from, to]) = line.parts(["from", "to"]);
        let among = |words: Option<Vec<&str>>| script::members(&words.unwrap_or(vec!["all"]), self.count());
        let from = among(from)?;
        let to = among(to)?;
        let fits = |it: &InFlight<_>| {
            let is_named = if wanted.is_empty() { !it.is_delayed } else { script::fits(&it.text, &wanted) };
            is_named && from.contains(&it.from) && to.contains(&it.to)
        };
        let chosen: Vec<usize> = (0..self.flights.len()).filter(|at| fits(&self.flights[*at])).collect();
        if chosen.is_empty() {
            return Err(format!("cannot {} {}: no such message is on its way", line.verb, line.text));
        }
        Ok(chosen)
    }

    fn take_flights(&mut self, chosen: &[usize]) -> Vec<InFlight<MessageOf<H>>> {
        chosen.iter().enumerate().map(|(removed, at)| self.flights.remove(at - removed)).collect()
    }

    fn deliver(&mut self, chosen: &[usize], log: &mut Log) -> Result<(), String> {
        let flights = self.take_flights(chosen);
        let receivers: BTreeSet<usize> = flights.iter().map(|flight| flight.to).collect();
        self.work.extend(flights.into_iter().map(Work::Deliver));
        self.settle(log)?;
        for at in receivers {
            if log.events().iter().all(|event| event.member != at || event.kind == Kind::Receive) {
                self.tell_wait(at, log);
            }
        }
        Ok(())
    }

    /// Adds a line to the scenario's output that says what idle validator `at` is waiting for.
    fn tell_wait(&self, at: usize, log: &mut Log) {
        if let Some(cause) = self.waits_for(at).filter(|_| !self.host.lies(at)) {
            log.note(Kind::Know, at, format!("waits for {cause}"));
        }
    }

    fn waits_for(&self, at: usize) -> Option<String> {
        let cause = self.members[at].running.as_ref()?.0.status().waits_for;
        // A leader that has stepped down still names itself.
        let is_plain = cause != "transactions" && !cause.starts_with(&format!("member {at} "));
        (is_plain && H::TELLS_WAITS).then_some(cause)
    }

    /// Advances simulated time until one of the given validators sends a protocol message or decides a value.
    /// Timers that expire at the same instant all fire.
    fn wait(&mut self, members: &[usize], is_timeout: bool, log: &mut Log) -> Result<(), String> {
        for at in members {
            log.note(Kind::Act, *at, if is_timeout { "waits for a timeout" } else { "tries again" });
        }
        let mut end = self.now.plus_ms(WAIT_LIMIT * 1000);
        self.lost_repeats = if is_timeout { Lost::All } else { Lost::None };
        for _ in 0..INPUTS {
            let due = |at: &usize| Some((self.members[*at].running.as_ref()?.0.wake_at()?, *at));
            let Some((due, at)) = members.iter().filter_map(due).min().filter(|(due, _)| *due <= end) else {
                break;
            };
            self.now = self.now.max(due);
            self.feed(at, Input::Wake);
            self.settle(log)?;
            self.has_news |= log.events().iter().any(|event| event.kind == Kind::Decide);
            if self.has_news {
                end = self.now;
            }
        }
        for at in members.iter().copied().filter(|_| !self.has_news) {
            log.note(Kind::Know, at, format!("has nothing new to send, even after {WAIT_LIMIT} seconds"));
            self.tell_wait(at, log);
        }
        Ok(())
    }

    fn lose(&mut self, is_lost: impl Fn(usize, usize) -> bool, log: &mut Log) {
        for flight in self.flights.extract_if(.., |flight| is_lost(flight.from, flight.to)) {
            flight.mark(Kind::Lose, log);
        }
    }

    fn crash(&mut self, at: usize, log: &mut Log) {
        log.note(Kind::Act, at, "crashes");
        self.members[at].running = None;
        self.sent.retain(|(from, to, _), _| *from != at && *to != at);
        self.lose(|_, to| to == at, log);
        for other in self.peers(at) {
            self.link(at, other, Input::Disconnected);
        }
    }

    fn restart(&mut self, at: usize, log: &mut Log) -> Result<(), String> {
        if self.members[at].running.is_some() {
            return Err(format!("{} {at} is not down", H::MEMBER));
        }
        log.note(Kind::Act, at, "starts again from its disk");
        self.start(at, log);
        Ok(())
    }

    fn cut(&mut self, line: &Line, log: &mut Log) -> Result<(), String> {
        let (side, [others]) = line.parts(["from"]);
        let side = script::members(&side, self.count())?;
        let mut others = script::members(&others.unwrap_or(vec!["all"]), self.count())?;
        others.retain(|other| !side.contains(other));
        if others.is_empty() {
            return Err("a cut needs two sides: `cut 0 from 1 2`".to_owned());
        }
        for at in &side {
            log.note(Kind::Act, *at, format!("is cut off from {}", list(&others)));
            for other in &others {
                self.cuts.extend([(*at, *other), (*other, *at)]);
                self.link(*at, *other, Input::Disconnected);
            }
        }
        let cuts = self.cuts.clone();
        self.lose(|from, to| cuts.contains(&(from, to)), log);
        Ok(())
    }

    fn heal(&mut self, log: &mut Log) -> Result<(), String> {
        let cuts = std::mem::take(&mut self.cuts);
        if cuts.is_empty() {
            return Err("no link is cut".to_owned());
        }
        for at in cuts.iter().map(|(at, _)| *at).collect::<BTreeSet<_>>() {
            if self.members[at].running.is_some() {
                log.note(Kind::Act, at, "has its links back");
            }
        }
        for (at, other) in cuts {
            if self.peers(at).contains(&other) {
                self.feed(at, Input::Connected(Peer(other as u64)));
            }
        }
        Ok(())
    }
}

impl<H: Host> Stage for Network<H> {
    fn cast(&self) -> Vec<String> {
        (0..self.count()).map(|at| format!("{} {at}", H::MEMBER)).collect()
    }

    fn perform(&mut self, line: &Line, log: &mut Log) -> Result<bool, String> {
        self.has_news = false;
        self.lost_repeats = Lost::Needless;
        match line.verb.as_str() {
            "deliver" => self.deliver(&self.chosen(line)?, log)?,
            "run" if line.words().is_empty() => {
                let free = (0..self.flights.len()).filter(|at| !self.flights[*at].is_delayed);
                self.deliver(&free.collect::<Vec<_>>(), log)?;
                return Ok(self.flights.iter().any(|flight| !flight.is_delayed));
            }
            "run" => return Err("`run` stands alone: it delivers all that is not delayed".to_owned()),
            "drop" => self.take_flights(&self.chosen(line)?).iter().for_each(|it| it.mark(Kind::Lose, log)),
            "delay" => {
                for at in self.chosen(line)? {
                    self.flights[at].is_delayed = true;
                    self.flights[at].mark(Kind::Delay, log);
                }
            }
            "timeout" | "repeat" => self.wait(&self.running(&line.words())?, line.verb == "timeout", log)?,
            "crash" => self.running(&line.words())?.into_iter().for_each(|at| self.crash(at, log)),
            "restart" => {
                let members = script::members(&line.words(), self.count())?;
                members.into_iter().try_for_each(|at| self.restart(at, log))?;
            }
            "cut" => self.cut(line, log)?,
            "heal" => self.heal(log)?,
            _ => H::perform(self, line, log)?,
        }
        self.settle(log).map(|()| false)
    }

    fn possible(&self) -> Vec<String> {
        let mut routes: Vec<(&str, usize, BTreeSet<usize>)> = Vec::new();
        for flight in &self.flights {
            let name = flight.text.split('(').next().unwrap_or_default();
            match routes.iter_mut().find(|(known, from, _)| (*known, *from) == (name, flight.from)) {
                Some((.., to)) => drop(to.insert(flight.to)),
                None => routes.push((name, flight.from, [flight.to].into())),
            }
        }
        let deliveries =
            routes.iter().map(|(name, from, to)| format!("deliver {name} from {from} to {}", list(to)));
        let mut possible: Vec<String> = deliveries.collect();
        let (up, down): (Vec<_>, Vec<_>) =
            (0..self.count()).partition(|at| self.members[*at].running.is_some());
        for (verb, members) in [("timeout", &up), ("repeat", &up), ("crash", &up), ("restart", &down)] {
            if !members.is_empty() {
                possible.push(format!("{verb} {}", list(members)));
            }
        }
        possible.push(if self.cuts.is_empty() { "cut 0 from 1" } else { "heal" }.to_owned());
        possible.extend(up.first().into_iter().flat_map(|at| self.host.possible(*at)));
        possible
    }

    fn states(&self) -> Vec<State> {
        let state = |(at, member): (usize, &Member<H::Ordering>)| {
            let facts = member.facts.iter().map(|fact| (fact.subject.clone(), fact.value.clone()));
            let mut state = State { facts: facts.collect(), ..State::default() };
            state.facts.extend(self.waits_for(at).map(|cause| ("waits for".to_owned(), cause)));
            self.host.describe(at, &mut state);
            state.role = member.running.as_ref().map_or("down", |it| if leads(&it.0) { "leads" } else { "" });
            if self.host.lies(at) {
                let role = if member.running.is_some() { "lies" } else { "down" };
                state = State { role, ..State::default() };
            }
            let cut: Vec<usize> = self.cuts.iter().filter(|cut| cut.0 == at).map(|cut| cut.1).collect();
            if !cut.is_empty() {
                state.facts.push(("cut off from".to_owned(), list(cut)));
            }
            state
        };
        self.members.iter().enumerate().map(state).collect()
    }

    /// Returns the graph shown with a scenario: the block tree under proof of work, or the dependency graph
    /// under EPaxos. An uncommitted EPaxos instance shows the union of the dependencies that the validators
    /// have recorded for it.
    fn graph(&self) -> Vec<Vertex> {
        let mut graph = self.host.graph();
        let facts = self.members.iter().flat_map(|member| &member.facts);
        for vertex in facts.filter_map(|fact| fact.vertex.as_ref()) {
            match graph.iter_mut().find(|known| known.id == vertex.id) {
                None => graph.push(vertex.clone()),
                Some(known) if vertex.is_firm => known.clone_from(vertex),
                Some(known) if !known.is_firm => {
                    known.after.extend(vertex.after.iter().cloned());
                    known.after.sort();
                    known.after.dedup();
                }
                Some(_) => {}
            }
        }
        graph
    }
}
