//! Decides which peers a download uses, as a pure state machine (P2P-9).
//!
//! A download has no deadline while it makes progress, so a peer that trickles bytes could hold it up. Asking all
//! peers at once would waste this node's own link, which may be the real bottleneck. One peer, the *leader*,
//! therefore gets the request, and the others may challenge it one at a time:
//!
//! 1. **Sample.** The challenger must send some padding clearly faster than the leader is sending. That is
//!    impossible if this node's own link is full, and a failed sample costs only a few seconds of that link.
//! 2. **Race.** The challenger gets the request too. After a few seconds, the request that would finish later is
//!    cancelled. A race is expensive, because the loser may already have sent 256 KiB.
//!
//! A challenger goes straight to the race if this node may only sync from it, or if the leader is almost silent.
//!
//! A peer that sends ever more slowly always seems about to finish. A request therefore escapes a challenge, or wins a
//! race, on its apparent time left only until that time has clearly passed. Afterwards only its rate counts.
//!
//! A steadily slow peer delays a download by about ten seconds. A peer that cannot be sampled races about once a
//! minute.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::PeerName;
use crate::speeds::Speeds;

/// How long a new leader may be silent, and how long its response is then measured, before it can be challenged.
const HEAD_START: Duration = Duration::from_secs(2);
/// A long request may take this multiple of its time on the slowest link to arrive, because TCP loses packets there.
const UPLOAD_MARGIN: u32 = 2;
/// A leader that is about to finish within this time is not challenged.
const ALMOST_DONE: Duration = Duration::from_secs(6);
/// A request may take this many times its apparent time left, before that estimate is no longer trusted.
const ESTIMATE_MARGIN: f64 = 1.5;
/// The time in which a sample must arrive.
pub(super) const SAMPLE_TIME: Duration = Duration::from_secs(2);
/// A sample has the size of what the leader sends in this time.
const SAMPLE_SPAN: Duration = Duration::from_secs(3);
/// A leader below this rate, in bytes per second, is challenged without a sample.
const ALMOST_SILENT: f64 = 1_000.0;
const RACE_TIME: Duration = Duration::from_secs(4);
/// A race lasts this long if one side has shown no progress.
const LONGEST_RACE: Duration = Duration::from_secs(10);
/// The period over which the leader's rate is measured.
const WINDOW: Duration = LONGEST_RACE;
/// The rate of the slowest supported link, 128 kbit/s, in bytes per second.
const SLOW_LINK: f64 = 16_000.0;
/// The number of bytes that a peer may have sent before it notices a cancellation.
const IN_FLIGHT: usize = yamux::DEFAULT_CREDIT as usize;
/// After a failed challenge, the next one waits for a multiple of the time that the wasted bytes may have taken
/// on this node's link.
const PAUSE_PER_SAMPLE: f64 = 2.0;
const PAUSE_PER_RACE: f64 = 4.0;

/// How much of a response has arrived.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Transferred {
    pub(super) received: usize,
    /// The response's length, which is 0 until the peer has announced it.
    pub(super) length: usize,
    pub(super) request_length: usize,
}

/// The facts about the network that the [`Race`] needs.
pub(super) trait Observer {
    fn is_connected(&self, peer: PeerName) -> bool;
    /// Returns the progress of the request to `peer`.
    fn transferred(&self, peer: PeerName) -> Transferred;
}

/// An output of the [`Race`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Request(PeerName),
    Cancel(PeerName),
    /// Request this many bytes of padding, and give up after [`SAMPLE_TIME`].
    Sample(PeerName, usize),
}

/// The result of an [`Action::Sample`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sample {
    InTime,
    Unsupported,
    /// Only this many bytes arrived in time.
    Late(usize),
}

/// The state of one download.
pub(super) struct Race {
    /// The peers without a request in flight, in the order in which they get their turn.
    waiting: VecDeque<PeerName>,
    leader: Option<Runner>,
    challenger: Option<Runner>,
    /// The leader's rate at the start of the sample in flight, if there is one.
    sampled_against: Option<f64>,
    next_challenge: Instant,
}

/// A request in flight.
struct Runner {
    peer: PeerName,
    begun: Instant,
    /// The last tick before the response began, if it has begun.
    response_begun: Option<Instant>,
    /// The number of bytes received at each tick of the last [`WINDOW`].
    history: VecDeque<(Instant, usize)>,
    transferred: Transferred,
    /// The first decision that relied on this request's apparent time left: its moment, and that time in seconds.
    estimate: Option<(Instant, f64)>,
}

impl Race {
    pub(super) fn new(peers: Vec<PeerName>, now: Instant) -> Self {
        Self {
            waiting: peers.into(),
            leader: None,
            challenger: None,
            sampled_against: None,
            next_challenge: now,
        }
    }

    /// Returns true if every peer has responded or failed.
    pub(super) fn is_over(&self) -> bool {
        self.leader.is_none() && self.waiting.is_empty()
    }

    /// Measures the requests in flight, and decides on the next step.
    pub(super) fn tick(
        &mut self,
        now: Instant,
        network: &impl Observer,
        speeds: &mut Speeds,
    ) -> Option<Action> {
        for runner in self.leader.iter_mut().chain(&mut self.challenger) {
            runner.observe(network.transferred(runner.peer), now);
        }
        if self.leader.is_none() {
            let peer = self.waiting.pop_front()?;
            self.leader = Some(Runner::new(peer, now));
            self.next_challenge = now;
            return Some(Action::Request(peer));
        }
        if self.challenger.is_some() {
            return self.decide_race(now, speeds);
        }
        self.challenge_leader_if_due(now, network, speeds)
    }

    /// Handles the result of a sample.
    pub(super) fn on_sample(
        &mut self,
        peer: PeerName,
        sample: Sample,
        now: Instant,
        speeds: &mut Speeds,
    ) -> Option<Action> {
        let leader_rate = self.sampled_against.take()?;
        let index = self.waiting.iter().position(|waiting| *waiting == peer)?;
        match sample {
            Sample::Late(received) => {
                speeds.record_loss(peer, received as f64 / SAMPLE_TIME.as_secs_f64(), leader_rate, now);
                // On a shared link, the rest of the sample is still on its way.
                let wasted = if received == 0 { 0 } else { sample_size(leader_rate) };
                self.next_challenge = now + max_transfer_time(wasted, leader_rate).mul_f64(PAUSE_PER_SAMPLE);
                self.waiting.remove(index);
                self.waiting.push_back(peer);
                None
            }
            Sample::InTime | Sample::Unsupported => self.start_race(index, now),
        }
    }

    /// Records that the request to `peer` has ended, with a response of `received` bytes or with a failure.
    pub(super) fn on_request_end(
        &mut self,
        peer: PeerName,
        received: usize,
        now: Instant,
        speeds: &mut Speeds,
    ) {
        if let Some(leader) = self.leader.take_if(|leader| leader.peer == peer) {
            speeds.record_transfer(peer, received, now - leader.begun, now);
            self.leader = self.challenger.take();
            // Unless the response turns out to be unusable, the challenger has lost.
            if received > 0
                && let Some(challenger) = &self.leader
            {
                record_race(&leader, challenger, now, speeds);
            }
        } else if let Some(challenger) = self.challenger.take_if(|challenger| challenger.peer == peer) {
            speeds.record_transfer(peer, received, now - challenger.begun, now);
            // The download probably ends here, and the next one should not begin with the overtaken leader.
            if let Some(leader) = &self.leader {
                speeds.record_transfer(leader.peer, leader.transferred.received, now - leader.begun, now);
            }
        }
    }

    fn challenge_leader_if_due(
        &mut self,
        now: Instant,
        network: &impl Observer,
        speeds: &Speeds,
    ) -> Option<Action> {
        let leader = self.leader.as_mut()?;
        if now < self.next_challenge || self.sampled_against.is_some() {
            return None;
        }
        // The time in which the request was still on its way says nothing about the leader's speed.
        let upload_time = UPLOAD_MARGIN * max_transfer_time(leader.transferred.request_length, SLOW_LINK);
        let measured_since = leader.response_begun.unwrap_or(leader.begun + upload_time);
        if now < measured_since + HEAD_START {
            return None;
        }
        let rate = leader.rate_since(measured_since);
        if leader.is_within_estimate(now) && leader.seconds_left(rate) <= ALMOST_DONE.as_secs_f64() {
            leader.rely_on_estimate(rate, now);
            return None;
        }
        // The loser of an earlier race may still be sending, which makes a new leader look slow for a while.
        let has_collapsed = |race_rate: f64| rate <= race_rate / 3.0 && now >= leader.begun + WINDOW;
        if speeds.race_rate_if_paused(now).is_some_and(|race_rate| !has_collapsed(race_rate)) {
            return None;
        }
        let may_challenge =
            |peer: &PeerName| network.is_connected(*peer) && speeds.may_challenge(*peer, rate, now);
        let index = self.waiting.iter().position(may_challenge)?;
        if rate < ALMOST_SILENT {
            return self.start_race(index, now);
        }
        self.sampled_against = Some(rate);
        Some(Action::Sample(self.waiting[index], sample_size(rate)))
    }

    fn start_race(&mut self, index: usize, now: Instant) -> Option<Action> {
        self.leader.as_ref()?;
        let peer = self.waiting.remove(index)?;
        self.challenger = Some(Runner::new(peer, now));
        Some(Action::Request(peer))
    }

    fn decide_race(&mut self, now: Instant, speeds: &mut Speeds) -> Option<Action> {
        let (leader, challenger) = self.leader.as_mut().zip(self.challenger.as_mut())?;
        let begun = challenger.begun;
        let leader_rate = leader.rate_since(begun);
        let challenger_rate = challenger.rate_since(begun);
        let are_both_measured = leader_rate > 0.0 && challenger_rate > 0.0;
        if now < begun + if are_both_measured { RACE_TIME } else { LONGEST_RACE } {
            return None;
        }
        let has_challenger_won = if leader.is_within_estimate(now) {
            challenger.seconds_left(challenger_rate) < leader.seconds_left(leader_rate)
        } else {
            challenger_rate > leader_rate
        };
        if has_challenger_won {
            std::mem::swap(leader, challenger);
        }
        leader.rely_on_estimate(leader.rate_since(begun), now);
        let loser = self.challenger.take()?;
        record_race(leader, &loser, now, speeds);
        self.waiting.push_back(loser.peer);
        Some(Action::Cancel(loser.peer))
    }
}

impl Runner {
    fn new(peer: PeerName, now: Instant) -> Self {
        Self {
            peer,
            begun: now,
            response_begun: None,
            history: VecDeque::from([(now, 0)]),
            transferred: Transferred::default(),
            estimate: None,
        }
    }

    fn observe(&mut self, transferred: Transferred, now: Instant) {
        if self.response_begun.is_none() && transferred.length > 0 {
            self.response_begun = self.history.back().map(|(time, _)| *time);
        }
        self.transferred = transferred;
        self.history.push_back((now, transferred.received));
        while self.history.get(1).is_some_and(|(time, _)| *time + WINDOW <= now) {
            self.history.pop_front();
        }
    }

    /// Returns the bytes per second since `start`, or over the last [`WINDOW`] if that is shorter.
    fn rate_since(&self, start: Instant) -> f64 {
        let first = self.history.iter().find(|(time, _)| *time >= start);
        match first.zip(self.history.back()) {
            Some(((from, before), (to, after))) if to > from => {
                after.saturating_sub(*before) as f64 / (*to - *from).as_secs_f64()
            }
            _ => 0.0,
        }
    }

    /// Returns false once the request has clearly outlasted the time left on which a decision has relied.
    fn is_within_estimate(&self, now: Instant) -> bool {
        self.estimate.is_none_or(|(time, seconds)| (now - time).as_secs_f64() <= seconds * ESTIMATE_MARGIN)
    }

    fn rely_on_estimate(&mut self, rate: f64, now: Instant) {
        let seconds = self.seconds_left(rate);
        if self.estimate.is_none() && seconds.is_finite() {
            self.estimate = Some((now, seconds));
        }
    }

    fn seconds_left(&self, rate: f64) -> f64 {
        let Transferred { received, length, .. } = self.transferred;
        if rate > 0.0 && length > 0 { length.saturating_sub(received) as f64 / rate } else { f64::INFINITY }
    }
}

/// Records the loser's speed, and pauses all challenges if the race may have wasted this node's own link.
fn record_race(winner: &Runner, loser: &Runner, now: Instant, speeds: &mut Speeds) {
    let begun = winner.begun.max(loser.begun);
    let winner_rate = winner.rate_since(begun);
    let loser_rate = loser.rate_since(begun);
    speeds.record_loss(loser.peer, loser_rate, winner_rate, now);
    let total_rate = winner_rate + loser_rate;
    if loser_rate >= ALMOST_SILENT && total_rate >= SLOW_LINK / 2.0 {
        speeds
            .pause_until(now + max_transfer_time(IN_FLIGHT, total_rate).mul_f64(PAUSE_PER_RACE), total_rate);
    }
}

fn sample_size(leader_rate: f64) -> usize {
    (leader_rate * SAMPLE_SPAN.as_secs_f64()) as usize
}

/// Returns the longest time that `bytes` take on a supported link that has carried `observed_rate`.
fn max_transfer_time(bytes: usize, observed_rate: f64) -> Duration {
    Duration::from_secs_f64(bytes as f64 / observed_rate.max(SLOW_LINK))
}
