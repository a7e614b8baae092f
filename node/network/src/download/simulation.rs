//! Runs downloads on simulated links. The node's own link is shared equally by the peers that are sending.

use std::time::{Duration, Instant};

use super::TICK;
use super::race::{Action, Observer, Race, SAMPLE_TIME, Sample, Transferred};
use crate::PeerName;
use crate::speeds::Speeds;

/// 128 kbit/s and 100 Mbit/s, in bytes per second.
const SLOW: usize = 16_000;
const FAST: usize = 12_500_000;
const CHUNK: usize = 1 << 20;

#[derive(Default)]
struct Server {
    rate: usize,
    /// True if the node may only sync from this server, and so cannot request a sample.
    is_sync_only: bool,
    /// If set, the server slows down so that its response always seems to need this many more seconds.
    taper_seconds: Option<usize>,
    /// The bytes of the request that have not arrived yet.
    awaited: usize,
    response: Option<Transferred>,
    /// The sample in flight, with its deadline.
    sample: Option<(Transferred, Instant)>,
    /// The bytes of cancelled requests, which cross the link before anything else from this peer.
    cancelled: usize,
}

struct World {
    servers: Vec<Server>,
    own_rate: usize,
    request_length: usize,
    speeds: Speeds,
    now: Instant,
}

impl Observer for World {
    fn is_connected(&self, _: PeerName) -> bool {
        true
    }

    fn transferred(&self, peer: PeerName) -> Transferred {
        let server = &self.servers[index_of(peer)];
        let response = if server.awaited == 0 { server.response } else { None };
        Transferred { request_length: self.request_length, ..response.unwrap_or_default() }
    }
}

impl Server {
    fn cancel(&mut self, transfer: Transferred) {
        self.cancelled += (transfer.length - transfer.received).min(yamux::DEFAULT_CREDIT as usize);
    }

    fn is_sending(&self) -> bool {
        let is_responding = self.response.is_some() && self.awaited == 0;
        self.rate > 0 && (self.cancelled > 0 || is_responding || self.sample.is_some())
    }

    fn send(&mut self, bytes: usize) {
        let wasted = bytes.min(self.cancelled);
        self.cancelled -= wasted;
        if let Some(transfer) = self.response.as_mut().or(self.sample.as_mut().map(|(sample, _)| sample)) {
            transfer.received = (transfer.received + bytes - wasted).min(transfer.length);
        }
    }
}

impl World {
    fn new(own_rate: usize, rates: &[usize], is_sync_only: bool) -> Self {
        let servers = rates.iter().map(|&rate| Server { rate, is_sync_only, ..Server::default() }).collect();
        Self { servers, own_rate, request_length: 0, speeds: Speeds::default(), now: Instant::now() }
    }

    /// Returns the time that `count` consecutive downloads of `length` bytes take.
    fn time_of(&mut self, count: usize, length: usize) -> Duration {
        let begun = self.now;
        for _ in 0..count {
            self.download(length);
        }
        self.now - begun
    }

    fn download(&mut self, length: usize) {
        let mut speeds = std::mem::take(&mut self.speeds);
        let mut peers: Vec<_> = (0..self.servers.len()).map(name_of).collect();
        speeds.sort(&mut peers, self.now);
        let mut race = Race::new(peers, self.now);
        let deadline = self.now + Duration::from_hours(1);
        let winner = loop {
            assert!(self.now < deadline, "the download does not end");
            let action = race.tick(self.now, self, &mut speeds);
            self.carry_out(action, length);
            self.transmit();
            if let Some((peer, sample)) = self.finished_sample() {
                let action = race.on_sample(peer, sample, self.now, &mut speeds);
                self.carry_out(action, length);
            }
            let is_done =
                |server: &Server| server.response.is_some_and(|response| response.received == length);
            if let Some(winner) = self.servers.iter().position(is_done) {
                break winner;
            }
        };
        race.on_request_end(name_of(winner), length, self.now, &mut speeds);
        for server in &mut self.servers {
            let sample = server.sample.take().map(|(sample, _)| sample);
            for transfer in server.response.take().into_iter().chain(sample) {
                server.cancel(transfer);
            }
        }
        self.speeds = speeds;
    }

    fn carry_out(&mut self, action: Option<Action>, length: usize) {
        match action {
            Some(Action::Request(peer)) => {
                let server = &mut self.servers[index_of(peer)];
                server.awaited = self.request_length;
                server.response = Some(Transferred { length, ..Transferred::default() });
            }
            Some(Action::Cancel(peer)) => {
                let server = &mut self.servers[index_of(peer)];
                let response = server.response.take().expect("only a request in flight is cancelled");
                server.cancel(response);
            }
            Some(Action::Sample(peer, bytes)) => {
                let server = &mut self.servers[index_of(peer)];
                let length = if server.is_sync_only { 0 } else { bytes };
                server.sample =
                    Some((Transferred { length, ..Transferred::default() }, self.now + SAMPLE_TIME));
            }
            None => {}
        }
    }

    fn transmit(&mut self) {
        self.now += TICK;
        for server in &mut self.servers {
            server.awaited =
                server.awaited.saturating_sub((self.own_rate as f64 * TICK.as_secs_f64()) as usize);
            if let Some((seconds, response)) = server.taper_seconds.zip(server.response) {
                server.rate = (response.length - response.received) / seconds;
            }
        }
        let mut sending: Vec<_> = self.servers.iter_mut().filter(|server| server.is_sending()).collect();
        sending.sort_by_key(|server| server.rate);
        let mut capacity = self.own_rate;
        let count = sending.len();
        for (index, server) in sending.into_iter().enumerate() {
            let rate = server.rate.min(capacity / (count - index));
            capacity -= rate;
            server.send((rate as f64 * TICK.as_secs_f64()) as usize);
        }
    }

    fn finished_sample(&mut self) -> Option<(PeerName, Sample)> {
        let index = self.servers.iter().position(|server| server.sample.is_some())?;
        let server = &mut self.servers[index];
        let (sample, _) = server
            .sample
            .take_if(|(sample, deadline)| sample.received == sample.length || self.now >= *deadline)?;
        server.cancel(sample);
        let result = match sample.length {
            0 => Sample::Unsupported,
            length if sample.received == length => Sample::InTime,
            _ => Sample::Late(sample.received),
        };
        Some((name_of(index), result))
    }
}

fn name_of(index: usize) -> PeerName {
    PeerName::from_bytes([index as u8; 32])
}

fn index_of(peer: PeerName) -> usize {
    peer.as_bytes()[0].into()
}

#[test]
fn p2p_9_a_slow_link_of_this_node_is_mostly_used_for_the_download() {
    for is_sync_only in [false, true] {
        for peers in [1, 2, 4, 16] {
            for (count, length) in [(1, CHUNK / 2), (8, CHUNK), (2, 4 * CHUNK), (50, CHUNK / 8)] {
                let time = World::new(SLOW, &vec![FAST; peers], is_sync_only).time_of(count, length);
                let share = (count * length) as f64 / SLOW as f64 / time.as_secs_f64();
                assert!(
                    share > 0.55,
                    "{share:.2} of the link: {peers} peers, {count} × {length}, sync only: {is_sync_only}"
                );
            }
        }
    }
}

#[test]
fn p2p_9_slow_and_silent_peers_hold_up_a_fast_peer_only_briefly() {
    for slow_rate in [0, 100, 4_000, SLOW, 4 * SLOW] {
        for slow_peers in [1, 3] {
            let mut rates = vec![slow_rate; slow_peers];
            rates.push(FAST);
            let time = World::new(FAST, &rates, false).time_of(10, 4 * CHUNK);
            let allowed = Duration::from_secs(7 + 10 * slow_peers as u64);
            assert!(time < allowed, "{time:?} with {slow_peers} peers at {slow_rate} bytes per second");
        }
    }
}

#[test]
fn p2p_9_a_trickling_peer_does_not_hold_up_a_peer_that_is_slow_too() {
    for is_sync_only in [false, true] {
        let time = World::new(SLOW, &[500, 2_000, FAST], is_sync_only).time_of(2, CHUNK);
        assert!(time.as_secs() < (2 * 2 * CHUNK / SLOW) as u64, "{time:?}");
    }
}

#[test]
fn p2p_9_a_peer_that_always_seems_almost_done_is_trusted_only_once() {
    for is_sync_only in [false, true] {
        for (fast_rate, allowed_seconds) in [(FAST, 12), (CHUNK / 4, 64)] {
            for taper_seconds in [2, 4, 6, 12] {
                let mut world = World::new(FAST, &[0, fast_rate], is_sync_only);
                world.servers[0].taper_seconds = Some(taper_seconds);
                let time = world.time_of(1, 4 * CHUNK);
                assert!(
                    time.as_secs() <= allowed_seconds,
                    "{time:?} beside {fast_rate} B/s, {taper_seconds} s left"
                );
            }
        }
    }
}

#[test]
fn p2p_9_a_steady_peer_that_is_almost_done_is_not_challenged() {
    let mut world = World::new(FAST, &[CHUNK, FAST], true);
    assert_eq!(world.time_of(1, 7 * CHUNK), Duration::from_secs(7));
}

/// A request for 1,024 pending transactions takes longer to send than a leader's head start.
#[test]
fn p2p_9_a_long_request_on_a_slow_link_starts_no_race() {
    let mut world = World::new(SLOW, &[FAST; 2], false);
    world.request_length = 40_000;
    let time = world.time_of(4, CHUNK / 4);
    let share = CHUNK as f64 / SLOW as f64 / time.as_secs_f64();
    assert!(share > 0.8, "{share:.2} of the link");
}
