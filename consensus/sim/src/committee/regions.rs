//! Measures payment latency under each protocol in a wide-area network, with one member in each of five
//! regions. Nothing fails, and each message takes half of the round-trip time between its two regions.
//!
//! Each region has a client that submits to its local member and keeps a fixed number of payments in flight.
//! A payment completes when it is certified at that member. The members use the limits and timeouts of real
//! nodes. In protocols where every member proposes, other members pick up a payment after the same delay as
//! real nodes.
//!
//! The simulated members use the same timeouts as real nodes, and also propose another member's payments if
//! those stay pending for too long.

use std::collections::VecDeque;

use serde::Serialize;

use super::application::Node;
use super::figures::fault_free_world;
use super::ledger::{Transfer, transfers};
use super::model::ModelChain;
use super::ordering::Simulated;
use super::{Event, Packet, World};
use crate::report::{Subject, Violation};
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::committee::{CommitteeMessage as _, Limits, Pickup};
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::random::Random;
use synod_consensus_core::replica::Replica;
use synod_consensus_core::time::Time;
use synod_consensus_core::zab::Zab;

/// The names of the simulated regions. Member i is in region i.
pub const REGIONS: [&str; 5] = ["Virginia", "Oregon", "Ireland", "Tokyo", "Sydney"];
/// Typical round-trip times between the regions, in milliseconds.
pub const ROUND_TRIPS_MS: [[u64; 5]; 5] = [
    [0, 60, 70, 150, 200],
    [60, 0, 130, 100, 140],
    [70, 130, 0, 210, 260],
    [150, 100, 210, 0, 110],
    [200, 140, 260, 110, 0],
];
/// The duration of every sync to disk, in microseconds.
const SYNC_US: u64 = 1_000;

/// The warm-up period. Payments submitted during it are not measured, because leaders are still being
/// elected.
const WARM_UP_MS: u64 = 8_000;
/// The virtual time after which a run is considered stuck.
const LONGEST_MS: u64 = 6 * 3_600_000;

/// The client workload of a wide-area simulation.
#[derive(Debug, Clone, Copy)]
pub struct Load {
    /// The number of payments that each client keeps in flight.
    pub in_flight: usize,
    /// A client waits up to this many milliseconds before each payment.
    pub pause_ms: u64,
    /// The fraction of payments, in parts per million, that go to the account from which another region's
    /// client pays. Such payments conflict with that client's payments.
    pub interference_ppm: u64,
    /// The minimum number of payments per client whose latency is measured.
    pub payments: usize,
}

/// The payment latencies measured in one wide-area simulation.
#[derive(Debug, Clone, Serialize)]
pub struct Measured {
    /// The leader's region, or `None` for a leaderless protocol.
    pub leader: Option<&'static str>,
    /// For each region, the times until its client's payments were final, in microseconds, sorted.
    pub times_us: Vec<Vec<u64>>,
    /// The duration of the measurement, from the end of the warm-up to the last measured payment, in
    /// microseconds.
    pub span_us: u64,
}

/// The reason why a wide-area simulation gave no measurement.
#[derive(Debug, thiserror::Error)]
pub enum MeasureError {
    /// The run violated an invariant.
    #[error("{}: {}", .0.oracle, .0.message)]
    Violation(Violation),
    /// The run made no progress.
    #[error("payments are not decided")]
    Stalled,
}

struct Payment {
    transfer: Transfer,
    since: Time,
    /// The height of the block that contains the payment, once the member in the client's region has executed
    /// it.
    height: Option<u64>,
    /// For each member, whether the payment has been passed to its mempool.
    is_at: [bool; REGIONS.len()],
    /// When each member last received a proposal that contains the payment.
    proposed_at: [Option<Time>; REGIONS.len()],
}

impl Payment {
    /// Advances a pending payment: adds it to the mempool of each member that is now allowed to propose it,
    /// and records its block height once it is executed.
    fn advance<P: Simulated>(&mut self, region: usize, world: &mut World<ModelChain<P>>) {
        for (at, is_there) in self.is_at.iter_mut().enumerate().filter(|(_, is_there)| !**is_there) {
            let pickup = world.processes[at].pickup;
            let now = world.scheduler.now();
            let arrival = self.since.plus_ms(ROUND_TRIPS_MS[region][at] / 2);
            let farthest_ms = ROUND_TRIPS_MS[at].into_iter().max().unwrap_or(0);
            let (least_ms, range_ms) = pickup.wait_ms(farthest_ms, self.proposed_at[at].is_some());
            // Each member has its own part of the range.
            let wait_ms = least_ms + range_ms * at as u64 / REGIONS.len() as u64;
            *is_there = at == region
                || pickup == Pickup::AtOnce
                || now >= self.proposed_at[at].unwrap_or(arrival).plus_ms(wait_ms);
            if *is_there {
                world.scheduler.schedule(
                    arrival.max(now),
                    Event::Arrive { process: at as u8, transaction: self.transfer },
                );
            }
        }
        let node = &world.processes[region].node;
        self.height = self.height.or_else(|| node.is_over(&self.transfer).then(|| node.length()));
    }
}

/// Measures one protocol under the given load. Returns `None` for proof of work and for `switching`.
///
/// # Errors
/// Fails if the run violates an invariant or makes no progress.
pub fn measure(subject: Subject, load: Load) -> Option<Result<Measured, MeasureError>> {
    Some(match subject {
        Subject::Pow | Subject::Switching => return None,
        Subject::Pbft => run::<Pbft>(load),
        Subject::Bpcon => run::<Bpcon>(load),
        Subject::Paxos => run::<Paxos>(load),
        Subject::Zab => run::<Zab>(load),
        Subject::FastPaxos => run::<FastPaxos>(load),
        Subject::EPaxos => run::<EPaxos>(load),
    })
}

fn run<P: Simulated>(load: Load) -> Result<Measured, MeasureError> {
    let mut world = fault_free_world::<P>(REGIONS.len());

    // The network has one more node, for runs in which a member runs twice.
    let round_trip_ms = |from: usize, to: usize| ROUND_TRIPS_MS.get(from)?.get(to).copied();
    world.network.take_each(|from, to| 500 * round_trip_ms(from, to).unwrap_or(0));
    world.restart_with(Limits::default(), SYNC_US);
    let mut clients = Clients { random: Random::new(1), load, waiting: Vec::new(), times_us: Vec::new() };
    for region in 0..REGIONS.len() {
        clients.waiting.push(VecDeque::new());
        clients.times_us.push(Vec::new());
        (0..load.in_flight.max(1)).for_each(|_| clients.pay(region, &mut world));
    }
    while clients.times_us.iter().any(|times| times.len() < load.payments)
        && let Some(event) = world.scheduler.take()
    {
        clients.note_proposal(&event, world.scheduler.now());
        world.handle_scripted_event(event);
        if let Some(violation) = world.violation.take() {
            return Err(MeasureError::Violation(violation));
        }
        if world.scheduler.now() > Time(0).plus_ms(LONGEST_MS) {
            return Err(MeasureError::Stalled);
        }
        clients.record_finalised_payments(&mut world);
    }
    let leader = if P::SUBJECT == Subject::EPaxos { None } else { world.leader() };
    clients.times_us.iter_mut().for_each(|times| times.sort_unstable());
    Ok(Measured {
        leader: leader.and_then(|leader| REGIONS.get(usize::from(leader.0)).copied()),
        times_us: clients.times_us,
        span_us: world.scheduler.now().0.saturating_sub(Time(0).plus_ms(WARM_UP_MS).0),
    })
}

/// The simulated clients, one per region.
struct Clients {
    random: Random,
    load: Load,
    /// The payments in flight, in the order of their nonces.
    waiting: Vec<VecDeque<Payment>>,
    times_us: Vec<Vec<u64>>,
}

impl Clients {
    /// Submits the next payment of a region's client. To cause a conflict, it pays another client's account.
    /// Otherwise it pays an account that never sends.
    fn pay<P: Simulated>(&mut self, region: usize, world: &mut World<ModelChain<P>>) {
        let regions = REGIONS.len() as u64;
        let others = (region as u64 + 1 + self.random.below(regions - 1)) % regions;
        let meets = self.random.chance(self.load.interference_ppm);
        let transfer = world.chain.pay(region as u8, if meets { others as u8 } else { regions as u8 }, 0);
        let since = world.scheduler.now().plus_ms(self.random.below(self.load.pause_ms + 1));
        self.waiting[region].push_back(Payment {
            transfer,
            since,
            height: None,
            is_at: [false; REGIONS.len()],
            proposed_at: [None; REGIONS.len()],
        });
    }

    /// If the event delivers a proposal to a member, records for each payment in the proposal when that
    /// member received it.
    fn note_proposal<P: Simulated>(&mut self, event: &Event<Transfer, P>, now: Time) {
        let Event::Deliver { to, envelope, .. } = event else { return };
        let Packet::Protocol(message) = &envelope.packet else { return };
        let Some(proposed) = message.payload().and_then(|payload| transfers(payload.bytes())) else { return };
        for payment in self.waiting.iter_mut().flatten().filter(|it| proposed.contains(&it.transfer)) {
            payment.proposed_at[usize::from(*to)] = Some(now);
        }
    }

    /// Records the latency of each payment that has become final, and replaces it with a new payment.
    fn record_finalised_payments<P: Simulated>(&mut self, world: &mut World<ModelChain<P>>) {
        for region in 0..REGIONS.len() {
            while let Some(since) = self.pop_finalised_payment(region, world) {
                if since >= Time(0).plus_ms(WARM_UP_MS) {
                    self.times_us[region].push(world.scheduler.now().0 - since.0);
                }
                self.pay(region, world);
            }
            self.waiting[region].iter_mut().for_each(|payment| payment.advance(region, world));
        }
    }

    fn pop_finalised_payment<P: Simulated>(
        &mut self,
        region: usize,
        world: &World<ModelChain<P>>,
    ) -> Option<Time> {
        let process = &world.processes[region];
        let first = self.waiting[region].front()?;
        let certified = process.replica.as_ref().map(Replica::protocol)?.common().certified_slot();
        first.height.filter(|height| *height <= certified.0)?;
        self.waiting[region].pop_front().map(|payment| payment.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the median latency of an isolated payment from a region, in milliseconds.
    fn median_latency_ms(subject: Subject, region: usize) -> u64 {
        let load = Load { in_flight: 1, pause_ms: 30_000, interference_ppm: 0, payments: 7 };
        let times = &measure(subject, load).unwrap().unwrap().times_us[region];
        times[times.len() / 2] / 1_000
    }

    /// Checks that a payment at the leader in Virginia takes two round trips to the nearest quorum (Oregon
    /// and Ireland): one for the decision and one for the certificate.
    #[test]
    fn a_single_payment_at_the_paxos_leader_takes_two_round_trips_and_a_few_syncs() {
        let twice = 2 * ROUND_TRIPS_MS[0][2];
        assert!((twice..twice + 10).contains(&median_latency_ms(Subject::Paxos, 0)));
    }

    /// Checks that EPaxos's latency stays bounded under a steady stream of conflicting payments, which could
    /// otherwise form an endless dependency chain (EPX-9).
    #[test]
    fn epx_9_latency_stays_bounded_when_all_payments_interfere() {
        let load = Load { in_flight: 4, pause_ms: 0, interference_ppm: 1_000_000, payments: 100 };
        let times = measure(Subject::EPaxos, load).unwrap().unwrap().times_us.concat();
        assert!(times.iter().all(|us| *us < 12 * 1_000 * ROUND_TRIPS_MS[2][4]), "{times:?}");
    }
}
