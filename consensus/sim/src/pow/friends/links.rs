//! Carries messages over links that have a bandwidth.
//!
//! As on a real connection, the messages of one route arrive in order and in pieces, so a short message waits
//! behind a long one. All routes to one friend share that friend's download bandwidth.

use std::collections::{BTreeMap, VecDeque};

use synod_consensus_core::pow::Message;
use synod_consensus_core::time::Time;

use super::Event;
use super::plan::Machine;
use crate::scheduler::Scheduler;

/// The size of the pieces in which the real network delivers a long message.
const PIECE_BYTES: u64 = 60 * 1024;
/// The length prefix of a long message, which arrives before the first piece.
const PREFIX_BYTES: u64 = 4;
/// A route with more than this many queued bytes takes a full share of its receiver's bandwidth.
const BACKLOG_BYTES: u64 = 4 * 1024;
/// The real network's limits on the bytes and messages that wait for one peer. Further messages are dropped.
const QUEUE_BYTES: u64 = 16 * 1024 * 1024;
const GOSSIP_QUEUE_MESSAGES: usize = 256;

/// One of the two streams of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Direct,
    Gossip,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Route {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) lane: Lane,
}

/// The state of a message after one more piece has arrived.
pub(super) struct Arrival {
    /// The message, if this was its last piece.
    pub(super) message: Option<Message>,
    /// The number of the message's bytes that have arrived.
    pub(super) bytes: u64,
}

pub(super) struct Links {
    machines: Vec<Machine>,
    queues: BTreeMap<Route, Queue>,
    connections: u64,
}

#[derive(Default)]
struct Queue {
    /// Tells the pieces of this connection from those of an earlier connection on the same route.
    connection: u64,
    messages: VecDeque<Queued>,
    bytes: u64,
}

struct Queued {
    message: Message,
    bytes: u64,
    arrived_bytes: u64,
    /// The earliest time at which the message's first byte can arrive.
    earliest: Time,
}

impl Links {
    pub(super) fn new(machines: &[Machine]) -> Self {
        Self { machines: machines.to_vec(), queues: BTreeMap::new(), connections: 0 }
    }

    pub(super) fn connect(&mut self, one: usize, other: usize) {
        self.connections += 1;
        for route in routes(one, other) {
            self.queues.insert(route, Queue { connection: self.connections, ..Queue::default() });
        }
    }

    pub(super) fn disconnect(&mut self, one: usize, other: usize) {
        for route in routes(one, other) {
            self.queues.remove(&route);
        }
    }

    pub(super) fn is_connected(&self, from: usize, to: usize) -> bool {
        self.queues.contains_key(&Route { from, to, lane: Lane::Direct })
    }

    /// Returns the time for which a new request of the friend can wait behind the friend's own uploads.
    pub(super) fn upload_backlog_seconds(&self, friend: usize) -> u64 {
        let seconds = |(route, queue): (&Route, &Queue)| {
            let download = self.machines[route.to].download_bytes_per_second;
            queue.bytes / download.min(self.machines[friend].upload_bytes_per_second)
        };
        self.queues.iter().filter(|(route, _)| route.from == friend).map(seconds).max().unwrap_or(0)
    }

    pub(super) fn send(&mut self, route: Route, message: Message, scheduler: &mut Scheduler<Event>) {
        let latency_ms = self.machines[route.from].latency_ms + self.machines[route.to].latency_ms;
        let Some(queue) = self.queues.get_mut(&route) else { return };
        let bytes = size_of_message(&message);
        let is_gossip_full = route.lane == Lane::Gossip && queue.messages.len() >= GOSSIP_QUEUE_MESSAGES;
        if is_gossip_full || queue.bytes + bytes > QUEUE_BYTES {
            return;
        }
        queue.bytes += bytes;
        let earliest = scheduler.now().plus_ms(latency_ms);
        queue.messages.push_back(Queued { message, bytes, arrived_bytes: 0, earliest });
        if queue.messages.len() == 1 {
            self.transmit_piece(route, scheduler);
        }
    }

    /// Completes the piece that is under way on `route`. Returns `None` if its connection has closed.
    pub(super) fn take_piece(
        &mut self,
        route: Route,
        connection: u64,
        scheduler: &mut Scheduler<Event>,
    ) -> Option<Arrival> {
        let queue = self.queues.get_mut(&route).filter(|queue| queue.connection == connection)?;
        let oldest = queue.messages.front_mut()?;
        oldest.arrived_bytes += oldest.next_piece_bytes();
        let bytes = oldest.arrived_bytes;
        let mut message = None;
        if oldest.arrived_bytes == oldest.bytes {
            queue.bytes -= oldest.bytes;
            message = queue.messages.pop_front().map(|queued| queued.message);
        }
        self.transmit_piece(route, scheduler);
        Some(Arrival { message, bytes })
    }

    fn transmit_piece(&mut self, route: Route, scheduler: &mut Scheduler<Event>) {
        let queue = &self.queues[&route];
        let Some(oldest) = queue.messages.front() else { return };
        let bytes = oldest.next_piece_bytes();
        let is_sharing = |(other, queue): &(&Route, &Queue)| {
            other.to == route.to && (**other == route || queue.bytes > BACKLOG_BYTES)
        };
        let sharing = self.queues.iter().filter(is_sharing).count() as u64;
        let download = self.machines[route.to].download_bytes_per_second / sharing;
        let bandwidth = download.min(self.machines[route.from].upload_bytes_per_second);
        let arrival = oldest.earliest.max(scheduler.now()).plus_us(bytes * 1_000_000 / bandwidth);
        scheduler.schedule(arrival, Event::Piece { route, connection: queue.connection });
    }
}

impl Queued {
    fn next_piece_bytes(&self) -> u64 {
        if self.arrived_bytes == 0 && self.bytes > PIECE_BYTES {
            return PREFIX_BYTES;
        }
        (self.bytes - self.arrived_bytes).min(PIECE_BYTES)
    }
}

fn routes(one: usize, other: usize) -> impl Iterator<Item = Route> {
    let directions = [(one, other), (other, one)].into_iter();
    directions.flat_map(|(from, to)| [Lane::Direct, Lane::Gossip].map(|lane| Route { from, to, lane }))
}

/// Returns the approximate size of a message on the wire, without the cost of encoding it.
fn size_of_message(message: &Message) -> u64 {
    let content = match message {
        Message::AskTip => 0,
        Message::AskBody { .. } | Message::NoBody { .. } => 32,
        Message::Tip { .. } | Message::NewHeader(_) => 80,
        Message::AskHeaders { locator } => 32 * locator.len(),
        Message::Headers { headers } => 80 * headers.len(),
        Message::Body(body) | Message::NewBlock(body) => body.bytes().len(),
    };
    16 + content as u64
}
