//! Simulates the network, with delays, loss, duplication, late replays, reordering, cut or stalled links, and
//! full queues.

use super::swarm::{Fault, Swarm};
use synod_consensus_core::random::Random;
use synod_consensus_core::time::Time;

/// The maximum delay of a replayed message, in milliseconds.
const REPLAY_MS: u64 = 20_000;

/// A one-way link between two nodes.
#[derive(Debug, Clone, Copy, Default)]
struct Link {
    mean_us: u64,
    cut: bool,
    /// A clogged link delivers nothing before this time, and then everything at once.
    clogged_until: Time,
    in_flight: u32,
    /// The time until which a bandwidth-limited link is busy transmitting earlier payloads.
    busy_until: Time,
}

/// The simulated network: all links, and this run's fault rates.
#[derive(Debug)]
pub struct Network {
    nodes: usize,
    links: Vec<Link>,
    loss_ppm: u64,
    duplicate_ppm: u64,
    replay_ppm: u64,
    garble_ppm: u64,
    capacity: u32,
    /// Which side of a network partition each node is on, or `None` if there is no partition. The partition
    /// is independent of cuts to individual links, so restoring those does not end it.
    sides: Option<Vec<bool>>,
    /// Messages that are sent before this time are lost.
    silent_until: Time,
    /// Whether each message takes exactly its link's mean delay, and none is lost.
    is_exact: bool,
    /// How long each byte of a payload keeps a link busy, in microseconds.
    us_per_byte: u64,
    /// The capacity of each link's send queue, in bytes of payloads.
    send_queue_bytes: usize,
}

/// The arrival times of a sent message: none if it is lost, normally one, and two if it is duplicated.
pub type Arrivals = [Option<Time>; 2];

impl Network {
    /// Creates a network with random delays and fault rates for the faults that `swarm` enables.
    pub fn new(nodes: usize, swarm: &Swarm, random: &mut Random) -> Self {
        let slow = swarm.has(Fault::Delay);
        let links = (0..nodes * nodes)
            .map(|_| Link {
                mean_us: if slow { log_uniform(random, 1_000, 500_000) } else { random.between(500, 20_000) },
                ..Link::default()
            })
            .collect();
        let rate =
            |on: bool, random: &mut Random, high| if on { log_uniform(random, 1_000, high) } else { 0 };
        Self {
            nodes,
            links,
            loss_ppm: rate(swarm.has(Fault::Loss), random, 400_000),
            duplicate_ppm: rate(swarm.has(Fault::Duplicate), random, 500_000),
            replay_ppm: rate(swarm.has(Fault::Duplicate), random, 50_000),
            garble_ppm: rate(swarm.has(Fault::Garble), random, 50_000),
            sides: None,
            silent_until: Time(0),
            is_exact: false,
            us_per_byte: 0,
            send_queue_bytes: usize::MAX,
            capacity: if swarm.has(Fault::Capacity) { random.between(2, 20) as u32 } else { u32::MAX },
        }
    }

    /// Ends all faults of the network, and makes delays small.
    pub fn heal(&mut self) {
        for link in &mut self.links {
            *link = Link { mean_us: link.mean_us.min(20_000), in_flight: link.in_flight, ..Link::default() };
        }
        self.loss_ppm = 0;
        self.duplicate_ppm = 0;
        self.replay_ppm = 0;
        self.garble_ppm = 0;
        self.capacity = u32::MAX;
    }

    /// Splits the network in two, in addition to any cut links, or joins the two parts again.
    pub fn part(&mut self, sides: Option<Vec<bool>>) {
        self.sides = sides;
    }

    /// Loses every message that is sent before `until`. The nodes do not notice it.
    pub fn hush(&mut self, until: Time) {
        self.silent_until = until;
    }

    /// Decides at random whether the next message is corrupted in transit.
    pub fn garbles(&self, random: &mut Random) -> bool {
        random.chance(self.garble_ppm)
    }

    fn is_partitioned(&self, from: usize, to: usize) -> bool {
        self.sides.as_ref().is_some_and(|sides| sides[from] != sides[to])
    }

    /// Sets the mean delay of every link, and thereby the longest delay: sixteen times the mean.
    pub fn slow_down(&mut self, mean_us: u64) {
        for link in &mut self.links {
            link.mean_us = mean_us;
        }
    }

    /// Gives every message a delay of exactly `us` microseconds.
    pub fn take_exactly(&mut self, us: u64) {
        self.take_each(|_, _| us);
    }

    /// Gives the messages from one node to another exactly this delay, in microseconds.
    pub fn take_each(&mut self, us: impl Fn(usize, usize) -> u64) {
        for (at, link) in self.links.iter_mut().enumerate() {
            let from = at / self.nodes;
            let to = at % self.nodes;
            link.mean_us = us(from, to);
        }
        self.is_exact = true;
    }

    /// Limits the bandwidth of all links: each byte of a transaction batch takes `us_per_byte` microseconds
    /// to transmit.
    pub fn narrow(&mut self, us_per_byte: u64) {
        self.us_per_byte = us_per_byte;
    }

    /// Limits the bytes that may wait for transmission on a link whose bandwidth `narrow` has limited.
    pub(crate) fn bound_send_queues(&mut self, bytes: usize) {
        self.send_queue_bytes = bytes;
    }

    /// True if a payload of this size does not fit into the link's send queue. An empty queue accepts any payload.
    pub(crate) fn overflows(&self, from: usize, to: usize, bytes: usize, now: Time) -> bool {
        let busy_us = self.links[from * self.nodes + to].busy_until.0.saturating_sub(now.0);
        let queued_bytes = (busy_us / self.us_per_byte.max(1)) as usize;
        queued_bytes > 0 && queued_bytes + bytes > self.send_queue_bytes
    }

    /// Occupies a link for a payload's transmission time, which delays the payload's message and all later
    /// messages.
    pub fn load(&mut self, from: usize, to: usize, bytes: usize, now: Time) {
        let link = &mut self.links[from * self.nodes + to];
        link.busy_until = link.busy_until.max(now).plus_us(self.us_per_byte * bytes as u64);
    }

    /// Returns the mean round-trip time between two nodes, in microseconds.
    pub fn round_trip_us(&self, from: usize, to: usize) -> u64 {
        self.links[from * self.nodes + to].mean_us + self.links[to * self.nodes + from].mean_us
    }

    /// Sends one message, and returns its arrival times: none if it is lost, and two if it is duplicated.
    pub fn send(&mut self, from: usize, to: usize, now: Time, random: &mut Random) -> Arrivals {
        let loss = self.loss_ppm;
        let duplicate = self.duplicate_ppm;
        let replay = self.replay_ppm;
        let capacity = self.capacity;
        if now < self.silent_until || self.is_partitioned(from, to) {
            return [None, None];
        }
        let link = &mut self.links[from * self.nodes + to];
        if self.is_exact {
            link.in_flight += 1;
            return [Some(now.max(link.busy_until).plus_us(link.mean_us)), None];
        }
        if link.cut || link.in_flight >= capacity || random.chance(loss) {
            return [None, None];
        }
        let mut arrivals = [Some(arrival(link, now, random)), None];
        if random.chance(duplicate) {
            arrivals[1] = Some(arrival(link, now, random));
        } else if random.chance(replay) {
            arrivals[1] = Some(now.plus_ms(random.below(REPLAY_MS)));
        }
        link.in_flight += arrivals.iter().flatten().count() as u32;
        arrivals
    }

    /// Delivers a message. Returns `false` if its link was cut meanwhile, so that the message is lost.
    pub fn arrive(&mut self, from: usize, to: usize) -> bool {
        let is_parted = self.is_partitioned(from, to);
        let link = &mut self.links[from * self.nodes + to];
        link.in_flight -= 1;
        !link.cut && !is_parted
    }

    /// True if two nodes can reach each other in both directions.
    pub(crate) fn connects(&self, one: usize, other: usize) -> bool {
        let is_cut = |from: usize, to: usize| self.links[from * self.nodes + to].cut;
        !is_cut(one, other) && !is_cut(other, one) && !self.is_partitioned(one, other)
    }

    /// Cuts or restores the one-way link between two nodes.
    pub fn cut(&mut self, from: usize, to: usize, cut: bool) {
        self.links[from * self.nodes + to].cut = cut;
    }

    /// Stalls the one-way link between two nodes until `until`.
    pub fn clog(&mut self, from: usize, to: usize, until: Time) {
        self.links[from * self.nodes + to].clogged_until = until;
    }
}

/// Returns a message's arrival time, after a roughly exponential delay of at most sixteen times the link's
/// mean.
fn arrival(link: &Link, now: Time, random: &mut Random) -> Time {
    // ⌊-log2 u⌋ of a uniform u is geometric; the fraction is drawn uniformly, which is close enough.
    let octaves = u64::from(random.next_u64().leading_zeros().min(15));
    let delay = link.mean_us * (octaves * 1000 + random.below(1000)) / 1443 + 1;
    now.max(link.busy_until).plus_us(delay).max(link.clogged_until)
}

/// Returns a roughly log-uniform random number from `low` to `high`.
pub fn log_uniform(random: &mut Random, low: u64, high: u64) -> u64 {
    let low_bits = low.max(1).ilog2();
    let high_bits = high.max(1).ilog2();
    let bits = random.between(u64::from(low_bits), u64::from(high_bits));
    ((1 << bits) + random.below(1 << bits)).clamp(low, high)
}
