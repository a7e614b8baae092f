//! Plays the moves that add a message which no replica has sent: a duplicate, an altered block, or a traitor's
//! message.

use super::possible_moves::DUPLICATE_LIMIT;
use super::{Host, InFlight, MessageOf, Network};
use crate::scene::filter::{MessageFilter, WaitingMessage};
use crate::scene::story::{Kind, Log};
use crate::words::DescribedMessage as _;

/// The work of signing one message that a traitor could send, counted in inputs to a replica.
const WORK_PER_TRAITOR_MESSAGE: usize = 10;

impl<H: Host> Network<H> {
    /// Logs the sending of a message that a move has created.
    fn new_flight(
        &mut self,
        from: usize,
        to: usize,
        message: MessageOf<H>,
        log: &mut Log,
    ) -> InFlight<MessageOf<H>> {
        let text = message.words(&mut self.names).to_string();
        let ticket = Some(log.send(from, to, text.clone()));
        InFlight { from, to, message, text, ticket, is_delayed: false }
    }

    pub(super) fn duplicate(&mut self, filter: &MessageFilter, log: &mut Log) -> Result<(), String> {
        if self.flights.len() >= DUPLICATE_LIMIT {
            return Err(format!("no message can be duplicated while {DUPLICATE_LIMIT} or more are waiting"));
        }
        for index in self.selected_flights(filter)? {
            let InFlight { from, to, ref message, .. } = self.flights[index];
            log.note(Kind::Act, from, format!("has a message to {to} duplicated by the network"));
            let copy = self.new_flight(from, to, message.clone(), log);
            self.flights.push(copy);
        }
        Ok(())
    }

    pub(super) fn tamper(&mut self, filter: &MessageFilter, log: &mut Log) -> Result<(), String> {
        for flight in self.take_flights(&self.selected_flights(filter)?) {
            let message = H::tampered(&flight.message, &mut self.names)
                .ok_or_else(|| format!("{} contains no mined block with a payment", flight.text))?;
            flight.mark(Kind::Lose, log);
            log.note(Kind::Act, flight.from, format!("removes the payment from its block for {}", flight.to));
            let altered = self.new_flight(flight.from, flight.to, message, log);
            self.flights.push(altered);
        }
        Ok(())
    }

    /// Returns the messages that `from` can send to `to` as a traitor: their descriptions, and the messages.
    pub(super) fn traitor_messages(
        &mut self,
        from: usize,
        to: usize,
    ) -> (Vec<WaitingMessage>, Vec<MessageOf<H>>) {
        let is_reachable =
            self.host.is_traitor(from) && !self.host.is_traitor(to) && !self.cuts.contains(&(from, to));
        let messages = match &self.members[to].running {
            Some((replica, _)) if is_reachable => self.host.traitor_messages(from, to, replica.protocol()),
            _ => Vec::new(),
        };
        let texts = messages.iter().map(|message| message.words(&mut self.names).to_string());
        (texts.map(|text| WaitingMessage { from, to, text, is_delayed: false }).collect(), messages)
    }

    /// Sends and delivers one message from each of the filter's senders to each of its receivers.
    pub(super) fn send_as_traitor(&mut self, filter: &MessageFilter, log: &mut Log) -> Result<(), String> {
        let mut senders = filter.from.clone();
        let mut receivers = filter.to.clone();
        // `all` stands for all traitors as senders, and for all other members as receivers.
        if senders.len() == self.count() {
            senders.retain(|from| self.host.is_traitor(*from));
        }
        receivers.retain(|to| !self.host.is_traitor(*to));
        if senders.is_empty()
            || receivers.is_empty()
            || senders.iter().any(|from| !self.host.is_traitor(*from))
        {
            return Err("`send` passes a message from a traitor to another member".to_owned());
        }
        let mut flights = Vec::new();
        for &from in &senders {
            for &to in &receivers {
                let (descriptions, mut messages) = self.traitor_messages(from, to);
                log.spend_work(WORK_PER_TRAITOR_MESSAGE * messages.len())?;
                match filter.select(&descriptions)[..] {
                    [index] => flights.push(self.new_flight(from, to, messages.swap_remove(index), log)),
                    [] => return Err(format!("traitor {from} cannot send such a message to {to} now")),
                    _ => {
                        return Err(format!("several messages from {from} to {to} match; write one in full"));
                    }
                }
            }
        }
        self.deliver_flights(flights, log)
    }
}
