//! Reports network and disk latencies to the simulated members, as the node's driver does, and forwards their
//! overdue transactions to the leader.

use super::application::{Chain, Node};
use super::{Event, World};
use synod_consensus_core::committee::{Measurements, MemberIndex, Outcome, Reach};
use synod_consensus_core::protocol::Input;

/// The interval at which simulated members receive new network and disk latency measurements, in
/// milliseconds.
const PROBE_MS: u64 = 500;

impl<C: Chain> World<C> {
    pub(super) fn probe_round_trips(&mut self) {
        for at in 0..self.processes.len() {
            let process = &self.processes[at];
            let now = self.scheduler.now();
            if process.replica.is_none() || process.paused_until > now {
                continue;
            }
            self.read_member_clocks(at);
            let process = &self.processes[at];
            let others = process.committee.indexes().filter(|member| *member != process.member);
            let members = others.filter_map(|member| self.reach(at, member)).collect();
            let measurements = Measurements { sync_ms: process.sync_us / 1_000, members };
            self.feed(at, Input::Done(Outcome::Measured(measurements)));
        }
        self.scheduler.schedule(self.scheduler.now().plus_ms(PROBE_MS), Event::RoundTripProbe);
    }

    fn reach(&self, at: usize, member: MemberIndex) -> Option<Reach> {
        let other = usize::from(member.0);
        let there = Some(&self.processes[other]).filter(|there| there.replica.is_some())?;
        Some(Reach {
            sync_ms: there.sync_us / 1_000,
            ..Reach::new(member, self.network.round_trip_us(at, other) / 1_000)
        })
    }

    /// Forwards the overdue transaction at the head of a process's mempool queue to the leader.
    pub(super) fn forward_overdue_transaction(&mut self, at: usize, leader: MemberIndex) {
        let Some(transaction) = self.processes[at].node.urge_with() else { return };
        let member = self.processes[at].member;
        let to = usize::from(leader.0);
        for arrival in self.network.send(at, to, self.scheduler.now(), &mut self.random).into_iter().flatten()
        {
            let transaction = transaction.clone();
            self.scheduler
                .schedule(arrival, Event::Urged { from: at as u8, to: leader.0, member, transaction });
        }
    }

    pub(super) fn receive_overdue_transaction(
        &mut self,
        from: u8,
        to: u8,
        member: MemberIndex,
        transaction: &C::Transaction,
    ) {
        let at = usize::from(to);
        if self.network.arrive(from.into(), at) && self.processes[at].replica.is_some() {
            self.count_coverage("leader urged");
            self.processes[at].node.urged(member, transaction, self.scheduler.now());
            self.pool_changed(at);
            self.feed_queued_inputs();
        }
    }
}
