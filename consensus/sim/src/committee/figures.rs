//! Measures the cost of a decision in a fault-free run: messages, bytes, and sequential disk syncs.

use std::collections::BTreeMap;

use alloy_primitives::{B256, Bytes};
use serde::Serialize;
use synod_types::codec;

use super::application::Node;
use super::model::ModelChain;
use super::ordering::Simulated;
use super::{Packet, World};
use crate::report::{Options, Subject, Timing};
use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::committee::Payload;
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::time::Time;
use synod_consensus_core::zab::Zab;

/// The fixed duration of a simulated disk sync, in microseconds. Dividing a decision's latency by it gives
/// the number of sequential syncs.
const SYNC_US: u64 = 1_000;

/// Measures the cost of consensus in a simulation: the messages and bytes sent, and the time from a proposal
/// to its finality certificate.
#[derive(Debug, Default)]
pub(super) struct Meter {
    /// The number of messages and bytes sent, by message kind.
    kinds: BTreeMap<&'static str, (u64, u64)>,
    /// The number of bytes sent to each receiver.
    received: BTreeMap<usize, u64>,
    /// When each payload was proposed.
    proposed: BTreeMap<B256, Time>,
    /// When each decided payload was proposed, by height.
    decided: BTreeMap<u64, Time>,
    /// The shortest time from a proposal to its certificate, in microseconds.
    shortest_us: Option<u64>,
}

impl Meter {
    /// Counts one message to one member.
    pub(super) fn record_sent<P: Simulated>(&mut self, to: usize, packet: &Packet<P>) {
        let Packet::Protocol(message) = packet else { return };
        let (messages, bytes) = self.kinds.entry(P::kind(message)).or_default();
        *messages += 1;
        let length = codec::encode(message).len() as u64;
        *bytes += length;
        *self.received.entry(to).or_default() += length;
    }

    /// Records when a payload was first proposed.
    pub(super) fn record_proposed(&mut self, payload: &Payload, now: Time) {
        self.proposed.entry(payload.digest()).or_insert(now);
    }

    /// Records the height of a decided payload.
    pub(super) fn record_decided(&mut self, body: &Bytes, height: u64) {
        let digest = Payload::new(body.clone()).map(|payload| payload.digest());
        if let Some(proposed) = digest.ok().and_then(|digest| self.proposed.get(&digest)) {
            self.decided.insert(height, *proposed);
        }
    }

    /// Measures the time from a block's proposal to its certificate.
    pub(super) fn record_certified(&mut self, height: u64, now: Time) {
        if let Some(proposed) = self.decided.get(&height) {
            let us = now.0 - proposed.0;
            self.shortest_us = Some(self.shortest_us.map_or(us, |shortest| shortest.min(us)));
        }
    }
}

/// The cost of a decision in a committee of one size.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Figures {
    /// The number of members.
    pub members: usize,
    /// The size of a quorum.
    pub quorum: usize,
    /// The number of decisions that were counted.
    pub decisions: u64,
    /// The average number of messages per decision.
    pub messages: u64,
    /// The average number of bytes per decision, including payloads.
    pub bytes: u64,
    /// The average number of bytes per decision that the busiest member receives.
    pub received: u64,
    /// The average number of messages and bytes per decision, by message kind.
    pub kinds: BTreeMap<&'static str, (u64, u64)>,
}

/// Counts the consecutive syncs from a proposal to its certificate among `members`, in the best case.
/// Messages take no time here, so the elapsed time gives the number of syncs.
pub fn syncs<P: Simulated>(members: usize) -> u64 {
    let mut world = fault_free_world::<P>(members);
    world.network.take_exactly(0);
    for process in &mut world.processes {
        process.sync_us = SYNC_US;
    }
    run_until_height(&mut world, 12);
    world.meter.and_then(|meter| meter.shortest_us).unwrap_or(0) / SYNC_US
}

/// Measures a protocol's cost per decision for several committee sizes. Returns `None` unless `subject` is a
/// single committee protocol.
pub fn table(subject: Subject) -> Option<Vec<Figures>> {
    fn rows<P: Simulated>(sizes: &[usize], blocks: u64) -> Vec<Figures> {
        sizes.iter().map(|members| figures::<P>(*members, blocks)).collect()
    }
    /// The committee sizes for which PBFT and BPCon are compared.
    const BYZANTINE: &[usize] = &[4, 7, 10, 16, 22, 31];
    Some(match subject {
        Subject::Pbft => rows::<Pbft>(BYZANTINE, 20),
        Subject::Bpcon => rows::<Bpcon>(BYZANTINE, 20),
        Subject::Paxos => rows::<Paxos>(&[3, 5, 7, 9], 50),
        Subject::Zab => rows::<Zab>(&[3, 5, 7, 9], 50),
        Subject::FastPaxos => rows::<FastPaxos>(&[4, 5, 7, 9], 50),
        Subject::EPaxos => rows::<EPaxos>(&[3, 4, 5, 7], 50),
        Subject::Switching | Subject::Pow => return None,
    })
}

/// Decides `blocks` payloads of at most eight small transfers among `members`, and counts the messages.
pub fn figures<P: Simulated>(members: usize, blocks: u64) -> Figures {
    let mut world = fault_free_world::<P>(members);
    run_until_height(&mut world, blocks);
    let decisions = world.processes[0].node.length().max(1);
    let Meter { kinds, received, .. } = world.meter.take().unwrap_or_default();
    let messages = rounded_averages(kinds.values().map(|sums| sums.0).collect(), decisions);
    let bytes = rounded_averages(kinds.values().map(|sums| sums.1).collect(), decisions);
    Figures {
        members,
        quorum: world.committee.quorum(),
        decisions,
        messages: messages.iter().sum(),
        bytes: bytes.iter().sum(),
        received: rounded_average(received.into_values().max().unwrap_or(0), decisions),
        kinds: kinds.into_keys().zip(messages.into_iter().zip(bytes)).collect(),
    }
}

fn rounded_average(sum: u64, count: u64) -> u64 {
    (sum + count / 2) / count
}

/// Divides each sum by `count`, so that the results add up to the rounded average of the total. The sums with the
/// largest remainders are rounded up, and the others down.
fn rounded_averages(sums: Vec<u64>, count: u64) -> Vec<u64> {
    let mut averages: Vec<u64> = sums.iter().map(|sum| sum / count).collect();
    let missing = rounded_average(sums.iter().sum(), count) - averages.iter().sum::<u64>();
    let mut by_remainder: Vec<usize> = (0..sums.len()).collect();
    by_remainder.sort_by_key(|index| std::cmp::Reverse(sums[*index] % count));
    for index in by_remainder.into_iter().take(missing as usize) {
        averages[index] += 1;
    }
    averages
}

/// Creates a fault-free simulation that counts messages.
pub(super) fn fault_free_world<P: Simulated>(members: usize) -> World<ModelChain<P>> {
    let options = Options {
        nodes: Some(members),
        byzantine: Some(0),
        timing: Some(Timing::Synchronous),
        only: Some(Vec::new()),
        blocks: u64::MAX,
        ..Options::of(P::SUBJECT, 1)
    };
    let mut world = World::<ModelChain<P>>::new(&options);
    world.meter = Some(Meter::default());
    world
}

/// Runs until the first member has `blocks` blocks.
fn run_until_height<P: Simulated>(world: &mut World<ModelChain<P>>, blocks: u64) {
    while world.violation.is_none()
        && world.processes[0].node.length() < blocks
        && let Some(event) = world.scheduler.take()
    {
        world.handle(event);
    }
}

#[cfg(test)]
mod tests {
    use super::rounded_averages;

    #[test]
    fn averages_add_up_to_the_rounded_total() {
        assert_eq!(rounded_averages(vec![19, 19, 21], 10), [2, 2, 2]);
        assert_eq!(rounded_averages(vec![3, 4, 3], 10), [0, 1, 0]);
        assert_eq!(rounded_averages(vec![16, 15, 17], 10), [2, 1, 2]);
    }
}
