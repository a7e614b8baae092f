//! Executes the script lines that control messages, timers, links and crashes, and reports the members'
//! states after each line.

use std::collections::BTreeSet;

use synod_consensus_core::{Input, Peer};

use super::{
    Host, INPUTS, InFlight, Lost, Member, MessageOf, Network, Work, forget_sent, is_active_leader,
    possible_moves,
};
use crate::journal::ModelJournal;
use crate::scene::decisions::HeldDecisions;
use crate::scene::filter::{MessageFilter, WaitingMessage};
use crate::scene::moves::{Links, Move};
use crate::scene::stage::Stage;
use crate::scene::story::{Kind, LEADER_LACKS, Log, MISSING_VALUE, State};
use crate::words::{Vertex, list};

/// The maximum simulated time, in seconds, that a script's `timeout` or `repeat` line waits for a validator
/// to send a message or decide.
const WAIT_LIMIT: u64 = 30;

impl<H: Host> Network<H> {
    /// Returns the indexes of the in-flight messages that a script line selects. Delayed messages are
    /// selected only if the line names them explicitly.
    pub(super) fn selected_flights(&self, filter: &MessageFilter) -> Result<Vec<usize>, String> {
        let chosen = filter.select(&self.waiting());
        if chosen.is_empty() {
            return Err("no such message is on its way".to_owned());
        }
        Ok(chosen)
    }

    pub(super) fn take_flights(&mut self, chosen: &[usize]) -> Vec<InFlight<MessageOf<H>>> {
        chosen.iter().enumerate().map(|(removed, at)| self.flights.remove(at - removed)).collect()
    }

    fn deliver(&mut self, chosen: &[usize], log: &mut Log) -> Result<(), String> {
        let flights = self.take_flights(chosen);
        self.deliver_flights(flights, log)
    }

    pub(super) fn deliver_flights(
        &mut self,
        flights: Vec<InFlight<MessageOf<H>>>,
        log: &mut Log,
    ) -> Result<(), String> {
        let receivers: BTreeSet<usize> = flights.iter().map(|flight| flight.to).collect();
        self.work.extend(flights.into_iter().map(Work::Deliver));
        self.process_queued_inputs(log)?;
        for at in receivers {
            if log.events().iter().all(|event| event.member != at || event.kind == Kind::Receive) {
                self.log_wait_reason(at, log);
            }
        }
        Ok(())
    }

    /// Adds a line to the scenario's output that says what idle validator `at` is waiting for.
    fn log_wait_reason(&self, at: usize, log: &mut Log) {
        if let Some(cause) = self.waits_for(at)
            && !self.host.lies(at)
        {
            log.note(Kind::Know, at, format!("waits for {cause}"));
        }
    }

    fn waits_for(&self, at: usize) -> Option<String> {
        let cause = self.members[at].running.as_ref()?.0.status().waits_for;
        if cause.starts_with("payloads") {
            // No waiting message helps this member, so a student would otherwise think that the game is stuck.
            return Some(MISSING_VALUE.to_owned());
        }
        let is_awaited = |leader: &usize| cause == format!("member {leader} to propose");
        if let Some(leader) = self.peers(at).into_iter().find(is_awaited)
            && let Some(value) = self.host.value_unknown_to(at, leader)
        {
            return Some(format!("{cause}, {LEADER_LACKS} {value}"));
        }
        // A leader that has stepped down still names itself.
        let is_plain = cause != "transactions" && !cause.starts_with(&format!("member {at} "));
        (is_plain && H::TELLS_WAITS).then_some(cause)
    }

    /// Advances simulated time until one of the given validators sends a protocol message or decides a value.
    /// Timers that expire at the same instant all fire.
    fn wait(&mut self, members: &[usize], is_timeout: bool, log: &mut Log) -> Result<(), String> {
        self.check_running(members)?;
        for at in members {
            log.note(Kind::Act, *at, if is_timeout { "waits for a timeout" } else { "tries again" });
        }
        self.lost_repeats = if is_timeout { Lost::All } else { Lost::None };
        self.fire_timers_until_news(members, log)?;
        if !self.has_news && self.has_lost_repeat {
            // The receiver may have lost or forgotten the first copy, as it forgets a complaint. If every later copy
            // were dropped too, no timeout could ever help.
            self.lost_repeats = Lost::None;
            self.fire_timers_until_news(members, log)?;
        }
        if self.has_news {
            return Ok(());
        }
        for at in members.iter().copied() {
            log.note(Kind::Know, at, format!("has nothing new to send, even after {WAIT_LIMIT} seconds"));
            self.log_wait_reason(at, log);
        }
        Ok(())
    }

    fn fire_timers_until_news(&mut self, members: &[usize], log: &mut Log) -> Result<(), String> {
        let mut end = self.now.plus_ms(WAIT_LIMIT * 1000);
        for _ in 0..INPUTS {
            let due = |at: &usize| Some((self.members[*at].running.as_ref()?.0.wake_at()?, *at));
            let Some((due, at)) = members.iter().filter_map(due).min().filter(|(due, _)| *due <= end) else {
                break;
            };
            self.now = self.now.max(due);
            self.feed(at, Input::Wake);
            self.process_queued_inputs(log)?;
            self.has_news |= log.events().iter().any(|event| event.kind == Kind::Decide);
            if self.has_news {
                end = self.now;
            }
        }
        Ok(())
    }

    fn drop_in_flight_messages(&mut self, is_lost: impl Fn(usize, usize) -> bool, log: &mut Log) {
        for flight in self.flights.extract_if(.., |flight| is_lost(flight.from, flight.to)) {
            flight.mark(Kind::Lose, log);
        }
    }

    fn crash(&mut self, at: usize, log: &mut Log) {
        log.note(Kind::Act, at, "crashes");
        self.members[at].running = None;
        forget_sent(&mut self.sent, &|from, to| from == at || to == at);
        self.drop_in_flight_messages(|_, to| to == at, log);
        for other in self.peers(at) {
            self.notify_both_ends(at, other, Input::Disconnected);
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

    /// Restarts a member with an empty disk. A real node would refuse to vote without its journal (GEN-3), but
    /// that check is outside the protocol, so the replica votes as if it had never promised anything.
    fn wipe(&mut self, at: usize, log: &mut Log) -> Result<(), String> {
        if self.members[at].running.is_some() {
            self.check_running(&[at])?;
            self.crash(at, log);
            self.process_queued_inputs(log)?;
        }
        log.note(Kind::Act, at, "loses its disk, and starts again with an empty one");
        self.members[at].journal = ModelJournal::default();
        self.members[at].facts.clear();
        self.host.wipe(at);
        self.start(at, log);
        self.process_queued_inputs(log)
    }

    fn cut(&mut self, Links { side, others }: &Links, log: &mut Log) {
        for at in side {
            log.note(Kind::Act, *at, format!("is cut off from {}", list(others)));
            for other in others {
                self.cuts.extend([(*at, *other), (*other, *at)]);
                self.notify_both_ends(*at, *other, Input::Disconnected);
            }
        }
        let cuts = self.cuts.clone();
        self.drop_in_flight_messages(|from, to| cuts.contains(&(from, to)), log);
    }

    fn heal(&mut self, links: Option<&Links>, log: &mut Log) -> Result<(), String> {
        let healed = remove_cuts(&mut self.cuts, links);
        if healed.is_empty() {
            return Err("no such link is cut".to_owned());
        }
        for own_links in healed.chunk_by(|link, next| link.0 == next.0) {
            let at = own_links[0].0;
            if links.is_some() {
                log.note(
                    Kind::Act,
                    at,
                    format!("is no longer cut off from {}", list(own_links.iter().map(|link| link.1))),
                );
            } else if self.members[at].running.is_some() {
                log.note(Kind::Act, at, "has its links back");
            }
        }
        for (at, other) in healed {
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

    fn is_receiver(&self, member: usize) -> bool {
        !self.host.is_traitor(member)
    }

    fn perform(&mut self, action: &Move, log: &mut Log) -> Result<bool, String> {
        self.has_news = false;
        self.has_lost_repeat = false;
        self.lost_repeats = Lost::Needless;
        match action {
            Move::Deliver(filter) => self.deliver(&self.selected_flights(filter)?, log)?,
            Move::Run => {
                let free = (0..self.flights.len()).filter(|at| !self.flights[*at].is_delayed);
                self.deliver(&free.collect::<Vec<_>>(), log)?;
                return Ok(self.flights.iter().any(|flight| !flight.is_delayed));
            }
            Move::Drop(filter) => {
                for flight in self.take_flights(&self.selected_flights(filter)?) {
                    flight.mark(Kind::Lose, log);
                }
            }
            Move::Delay(filter) => {
                for at in self.selected_flights(filter)? {
                    self.flights[at].is_delayed = true;
                    self.flights[at].mark(Kind::Delay, log);
                }
            }
            Move::Duplicate(filter) => self.duplicate(filter, log)?,
            Move::Tamper(filter) => self.tamper(filter, log)?,
            Move::Send(filter) => self.send_as_traitor(filter, log)?,
            Move::Timeout(members) => self.wait(members, true, log)?,
            Move::Repeat(members) => self.wait(members, false, log)?,
            Move::Crash(members) => {
                self.check_running(members)?;
                members.iter().for_each(|at| self.crash(*at, log));
            }
            Move::Restart(members) => members.iter().try_for_each(|at| self.restart(*at, log))?,
            Move::Wipe(members) => members.iter().try_for_each(|at| self.wipe(*at, log))?,
            Move::Cut(links) => self.cut(links, log),
            Move::Heal(links) => self.heal(links.as_ref(), log)?,
            _ => H::perform(self, action, log)?,
        }
        self.process_queued_inputs(log).map(|()| false)
    }

    fn moves(&mut self) -> Vec<Move> {
        let waiting = self.waiting();
        let mut moves = possible_moves::message_moves(&waiting);
        for (flight, message) in self.flights.iter().zip(&waiting) {
            let tamper = Move::Tamper(MessageFilter::exactly(message));
            if H::tampered(&flight.message, &mut self.names).is_some() && !moves.contains(&tamper) {
                moves.push(tamper);
            }
        }
        for at in 0..self.count() {
            if self.host.is_traitor(at) {
                for to in 0..self.count() {
                    let (descriptions, _) = self.traitor_messages(at, to);
                    moves.extend(descriptions.iter().map(MessageFilter::exactly).map(Move::Send));
                }
                continue;
            }
            let is_running = self.members[at].running.is_some();
            if is_running {
                moves.extend(self.host.moves(at));
            }
            moves.extend(possible_moves::member_moves(at, is_running));
        }
        moves.extend(possible_moves::link_moves(self.count(), &self.cuts));
        moves
    }

    fn waiting(&self) -> Vec<WaitingMessage> {
        let describe = |flight: &InFlight<_>| WaitingMessage {
            from: flight.from,
            to: flight.to,
            text: flight.text.clone(),
            is_delayed: flight.is_delayed,
        };
        self.flights.iter().map(describe).collect()
    }

    fn states(&self) -> Vec<State> {
        let state = |(at, member): (usize, &Member<H::Ordering>)| {
            let facts = member.facts.iter().map(|fact| (fact.subject.clone(), fact.value.clone()));
            let mut state = State { facts: facts.collect(), ..State::default() };
            state.facts.extend(self.waits_for(at).map(|cause| ("waits for".to_owned(), cause)));
            state.facts.extend(self.host.remarks(at));
            state.decided = Some(self.host.decisions(at).iter().map(ToString::to_string).collect());
            state.role = member
                .running
                .as_ref()
                .map_or("down", |it| if is_active_leader(&it.0.status()) { "leads" } else { "" });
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

    fn decisions(&self) -> Vec<HeldDecisions> {
        let held = |at| HeldDecisions { decisions: self.host.decisions(at), is_honest: !self.host.lies(at) };
        (0..self.count()).map(held).collect()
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

/// Removes and returns the cuts among `links`, or all cuts if `links` is `None`.
fn remove_cuts(cuts: &mut BTreeSet<(usize, usize)>, links: Option<&Links>) -> Vec<(usize, usize)> {
    cuts.extract_if(.., |(from, to)| links.is_none_or(|links| links.contains_link(*from, *to))).collect()
}
