//! Stress scenarios for committees with the limits and timeouts of real nodes.
//!
//! The scenarios cover high latency, slow disks, expensive blocks, low-bandwidth links, hung ledgers, and
//! primaries that only appear to work. They inject no random faults, and each returns true if its rule holds.

use synod_types::{Epoch, codec};

use super::application::{Chain as _, Node};
use super::figures::fault_free_world;
use super::ledger::{TRANSFER, Transfer};
use super::model::ModelChain;
use super::ordering::{Lies, Simulated};
use super::{Event, Packet, World};
use crate::swarm::{Fault, Swarm};
use synod_consensus_core::committee::{CommitteeMessage as _, Limits, MemberIndex, Pickup};
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::protocol::{Input, Peer};
use synod_consensus_core::zab::Zab;

/// The warm-up time in milliseconds, within which a leader is elected and the links are measured.
const WARM_UP_MS: u64 = 5_000;
/// The virtual time after which a scenario is considered stuck.
const LONGEST_MS: u64 = 120_000;

/// The size of a payload with one transfer, in bytes.
const SMALL_PAYLOAD: usize = 2 * TRANSFER;

/// A running stress scenario.
struct Scene<P: Simulated> {
    world: World<ModelChain<P>>,
    /// The members that have not been stopped permanently.
    running: Vec<usize>,
    /// The total size in bytes of the payloads delivered so far.
    carried: usize,
    /// The longest simulated time for which the scenario waits for any one condition, in milliseconds.
    longest_ms: u64,
}

impl<P: Simulated> Scene<P> {
    /// Creates a committee whose messages take `delay_ms`, and runs it until it has a leader.
    fn new(members: usize, delay_ms: u64, limits: Limits) -> Self {
        Self::with(members, delay_ms, limits, |_| {})
    }

    fn with(
        members: usize,
        delay_ms: u64,
        limits: Limits,
        prepare: impl FnOnce(&mut World<ModelChain<P>>),
    ) -> Self {
        let mut world = fault_free_world::<P>(members);
        world.network.take_exactly(delay_ms * 1_000);
        world.restart_with(limits, 1_000);
        prepare(&mut world);
        let mut scene = Self { world, running: (0..members).collect(), carried: 0, longest_ms: LONGEST_MS };
        scene.pass_ms(WARM_UP_MS);
        scene.world.coverage.clear();
        scene
    }

    /// Creates a committee of four on a fast network, whose first primary keeps running the given attack.
    fn with_liar(lie: Fault) -> Self {
        let mut scene = Self::new(4, 1, Limits::default());
        let mut liar = scene.world.liar(&scene.world.processes[0].voice, &Swarm::only(&[]));
        liar.conspire(Some(lie), 0);
        scene.world.processes[0].liar = Some(liar);
        scene
    }

    fn now_ms(&self) -> u64 {
        self.world.scheduler.now().0 / 1_000
    }

    /// Runs until `is_over`, and returns how many milliseconds that took.
    fn run_until(&mut self, is_over: impl Fn(&Self) -> bool) -> u64 {
        let began = self.now_ms();
        while !is_over(self) && self.now_ms() < began + self.longest_ms {
            let Some(event) = self.world.scheduler.take() else { break };
            if let Event::Deliver { envelope, .. } = &event
                && let Packet::Protocol(message) = &envelope.packet
            {
                self.carried += message.payload().map_or(0, |payload| codec::encode(payload).len());
            }
            self.world.handle_scripted_event(event);
        }
        self.now_ms() - began
    }

    fn pass_ms(&mut self, ms: u64) {
        let end = self.now_ms() + ms;
        self.run_until(|scene| scene.now_ms() >= end);
    }

    /// Submits a payment to `member`. The payment is also given at once to every member that proposes on
    /// behalf of others without delay, such as a leader.
    fn submit(&mut self, account: u8, member: usize) -> Transfer {
        let transfer = self.world.chain.pay(account, 0, 0);
        let hears = |at: &usize| *at == member || self.world.processes[*at].pickup == Pickup::AtOnce;
        for at in (0..self.world.processes.len()).filter(hears).collect::<Vec<usize>>() {
            self.world.receive_transaction(at, &transfer);
        }
        transfer
    }

    /// Runs until all running members have executed the payments, and returns the elapsed milliseconds.
    fn wait_for(&mut self, transfers: &[Transfer]) -> u64 {
        self.run_until(|scene| {
            let mut nodes = scene.running.iter().map(|at| &scene.world.processes[*at].node);
            nodes.all(|node| transfers.iter().all(|transfer| node.is_over(transfer)))
        })
    }

    /// Submits payments one at a time to each running member in turn, and returns the highest latency.
    fn max_sequential_payment_latency_ms(&mut self, payments: usize) -> u64 {
        let members: Vec<usize> = self.running.iter().copied().cycle().take(payments).collect();
        let pay = |member| {
            let transfer = self.submit(1, member);
            let waited = self.wait_for(&[transfer]);
            self.pass_ms(1_000);
            waited
        };
        members.into_iter().map(pay).max().unwrap_or(0)
    }

    /// Submits one payment at each running member in turn, and returns true if each is executed in less than
    /// `ms`. Stops at the first slow payment, because a committee stuck in repeated elections is slow to
    /// simulate.
    fn pays_within(&mut self, ms: u64) -> bool {
        self.longest_ms = ms;
        let is_quick = self.running.clone().into_iter().all(|member| {
            let transfer = self.submit(1, member);
            self.wait_for(&[transfer]) < ms
        });
        self.longest_ms = LONGEST_MS;
        is_quick && self.world.violation.is_none()
    }

    /// True if no invariant has been violated, and no leader change has occurred since the scenario's
    /// warm-up.
    fn has_no_violation_or_leader_change(&self) -> bool {
        self.world.violation.is_none() && !self.world.coverage.contains_key("view change")
    }

    /// Cuts or restores the link between two members, without notifying them.
    fn set_link_cut(&mut self, one: usize, other: usize, is_cut: bool) {
        self.world.network.cut(one, other, is_cut);
        self.world.network.cut(other, one, is_cut);
    }

    /// Returns the leader's index. Without a leader, returns member 0, which proposes the heartbeat blocks.
    fn leader(&self) -> usize {
        self.world.leader().map_or(0, |leader| leader.0.into())
    }

    /// Makes a member's ledger hang for the rest of the scenario.
    fn hang(&mut self, member: usize) {
        self.world.processes[member].hangs_until = self.world.scheduler.now().plus_ms(10 * LONGEST_MS);
        self.running.retain(|at| *at != member);
    }

    /// Runs until the leader is syncing its next block to disk, and then makes that sync hang. Returns the
    /// leader's index.
    fn hang_in_next_sync(&mut self) -> usize {
        let leader = self.leader();
        self.run_until(|scene| scene.world.processes[leader].syncing.is_some());
        self.hang(leader);
        leader
    }

    /// Stops a member permanently, without notifying the other members.
    fn kill(&mut self, member: usize) {
        self.world.processes[member].power_cut(&mut self.world.random);
        self.running.retain(|at| *at != member);
    }

    /// Runs for `ms`, and returns the number of blocks that became final in that time.
    fn blocks_within(&mut self, ms: u64) -> u64 {
        let height = |scene: &Self| scene.world.processes[scene.running[0]].certified_height();
        let before = height(self);
        self.pass_ms(ms);
        height(self) - before
    }

    /// Stops a follower of three members while the others make `blocks` blocks, and returns its index.
    fn miss_blocks(&mut self, blocks: usize) -> usize {
        let absent = self.follower();
        self.kill(absent);
        self.make_blocks(blocks);
        absent
    }

    fn make_blocks(&mut self, blocks: usize) {
        for _ in 0..blocks {
            let transfer = self.submit(1, self.leader());
            self.wait_for(&[transfer]);
        }
        self.pass_ms(1_000);
    }

    /// Starts the absent one of three members, stops the other follower, and returns the milliseconds that the next
    /// payment takes.
    fn payment_latency_after_return_of(&mut self, absent: usize) -> u64 {
        let leader = self.leader();
        for other in (0..3).filter(|at| ![leader, absent].contains(at)) {
            self.kill(other);
        }
        self.world.start(absent);
        self.running.push(absent);
        let transfer = self.submit(2, leader);
        self.world.receive_transaction(absent, &transfer);
        self.wait_for(&[transfer])
    }

    /// Submits a committee change that ends the first epoch. It readmits member 31, which does not exist.
    fn submit_committee_change(&mut self) {
        let change = self.world.chain.rejoin(MemberIndex(31), Epoch(0), 1).expect("a small epoch");
        for at in self.running.clone() {
            self.world.receive_transaction(at, &change);
        }
    }

    fn follower(&self) -> usize {
        self.world.leader().map_or(1, |leader| (usize::from(leader.0) + 1) % self.running.len())
    }
}

/// Checks that a message delay of 250 ms between members causes no leader change (GEN-14).
pub fn high_latency_causes_no_leader_change<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(4, 250, Limits::default());
    scene.max_sequential_payment_latency_ms(6) < 4_000 && scene.has_no_violation_or_leader_change()
}

/// Checks that disk syncs of 250 ms on all members cause no leader change (GEN-14).
pub fn slow_disks_cause_no_leader_change<P: Simulated>() -> bool {
    let slow = |world: &mut World<_>| world.processes.iter_mut().for_each(|it| it.sync_us = 250_000);
    let mut scene = Scene::<P>::with(4, 1, Limits::default(), slow);
    scene.max_sequential_payment_latency_ms(6) < 4_000 && scene.has_no_violation_or_leader_change()
}

/// Checks that the leader is not replaced when each transaction fills a block and takes 4 s to execute
/// (GEN-14, PBFT-18).
pub fn slowly_executing_blocks_cause_no_leader_change<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(4, 30, Limits { batch_transactions: 1, ..Limits::default() });
    scene.world.execution_us = 4_000_000;
    let transfers: Vec<Transfer> = (0..6)
        .map(|account| {
            scene.pass_ms(400);
            scene.submit(account, 0)
        })
        .collect();
    scene.pass_ms(30_000);
    scene.wait_for(&transfers) == 0 && scene.has_no_violation_or_leader_change()
}

/// Checks that a burst of 8 MiB over 10 Mbit/s links causes no leader change, is sent only once to each
/// member, and takes less than twice the raw transfer time (GEN-15). One simulated byte represents one KiB.
pub fn low_bandwidth_links_carry_each_payload_once<P: Simulated>() -> bool {
    const BYTES: usize = 8_192;
    const US_PER_BYTE: u64 = 820;
    let limits = Limits { batch_bytes: 2_048, least_batch_bytes: 132, eager_bytes: 256, ..Limits::default() };
    let mut scene = Scene::<P>::new(4, 75, limits);
    scene.world.network.narrow(US_PER_BYTE);
    let member = scene.follower();
    let transfers: Vec<Transfer> =
        (0..BYTES / TRANSFER).map(|number| scene.submit((number % 8) as u8, member)).collect();
    let took_ms = scene.wait_for(&transfers[transfers.len() - 8..]);
    took_ms < 2 * BYTES as u64 * US_PER_BYTE / 1_000
        && scene.carried < 3 * BYTES * 5 / 4
        && scene.has_no_violation_or_leader_change()
}

/// Checks that a committee that needs a returning member resumes promptly, although the member has missed more
/// payloads than a send queue or a quota allows at once (GEN-8).
pub(super) fn a_returning_member_restores_the_quorum<P: Simulated>() -> bool {
    let small_queue = (8 * SMALL_PAYLOAD, Limits::default());
    let small_quota = (usize::MAX, Limits { batch_bytes: SMALL_PAYLOAD, in_flight: 8, ..Limits::default() });
    [small_queue, small_quota].into_iter().all(|(queue_bytes, limits)| {
        let mut scene = Scene::<P>::new(3, 1, limits);
        scene.world.network.narrow(100);
        scene.world.network.bound_send_queues(queue_bytes);
        let absent = scene.miss_blocks(30);
        let is_prompt = scene.payment_latency_after_return_of(absent) < 3_000;
        let has_overflowed = scene.world.coverage.contains_key("send queue overflowed");
        // The other protocols fetch the blocks of any payloads that they lose.
        let has_lost_time = has_overflowed && P::SUBJECT == Zab::SUBJECT;
        is_prompt && !has_lost_time && scene.world.violation.is_none()
    })
}

/// Checks that a returning Zab follower receives each missed payload once, and no blocks, although each payload
/// holds up the leader's heartbeats for many timeouts (GEN-15).
pub(super) fn a_slow_link_carries_missed_payloads_once() -> bool {
    const BLOCKS: usize = 10;
    const PAYLOAD_MS: u64 = 4_000;
    let mut scene = Scene::<Zab>::new(3, 10, Limits::default());
    let absent = scene.miss_blocks(BLOCKS);
    scene.world.network.narrow(PAYLOAD_MS * 1_000 / SMALL_PAYLOAD as u64);
    scene.world.start(absent);
    let took_ms = scene.run_until(|scene| {
        let replica = scene.world.processes[absent].replica.as_ref();
        replica.is_some_and(|replica| replica.protocol().committed().0 == BLOCKS as u64)
    });
    took_ms < (BLOCKS as u64 + 1) * PAYLOAD_MS && !scene.world.coverage.contains_key("blocks fetched")
}

/// Checks that a returning member catches up with a hundred blocks that have no certificate, because the other
/// follower's ledger hung while it kept voting (GEN-8).
pub(super) fn a_returning_member_adopts_a_long_uncertified_history<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(3, 1, Limits::default());
    let absent = scene.miss_blocks(0);
    scene.hang((absent + 1) % 3);
    scene.make_blocks(100);
    scene.payment_latency_after_return_of(absent) < 5_000 && scene.world.violation.is_none()
}

/// Checks that a returning member enters the next epoch within ten seconds, at whichever step of its catching up
/// the other members leave the current one (GEN-8).
pub(super) fn a_member_that_is_catching_up_enters_the_next_epoch<P: Simulated>() -> bool {
    const DELAY_MS: u64 = 50;
    const ANNOUNCEMENT_INTERVAL_MS: u64 = 2_000;
    (0..10).all(|round_trips| {
        let mut scene = Scene::<P>::new(4, DELAY_MS, Limits::default());
        let absent = scene.miss_blocks(20);
        scene.world.start(absent);
        scene.pass_ms(round_trips * 2 * DELAY_MS);
        scene.submit_committee_change();
        for _ in 0..5 {
            scene.world.announce_epochs();
            scene.pass_ms(ANNOUNCEMENT_INTERVAL_MS);
        }
        scene.world.processes[absent].committee.epoch() == Epoch(1) && scene.world.violation.is_none()
    })
}

/// Checks that on a high-latency network, a payment does not wait for the previous consensus instance
/// (GEN-15).
pub fn small_payloads_are_pipelined<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(4, 100, Limits::default());
    let lone_ms = scene.max_sequential_payment_latency_ms(1);
    scene.submit(2, 0);
    scene.pass_ms(50);
    let second = scene.submit(3, 0);
    scene.wait_for(&[second]) < lone_ms + 100
}

/// Checks that a transaction known only to the followers is forwarded to the leader, without a leader change
/// (GEN-16).
pub fn followers_forward_an_overdue_transaction_to_the_leader<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(4, 1, Limits::default());
    let transfer = scene.world.chain.pay(1, 0, 0);
    let leader = scene.world.leader();
    for at in (0..4).filter(|at| leader.is_none_or(|leader| leader.0 != *at)) {
        scene.world.receive_transaction(at.into(), &transfer);
    }
    scene.wait_for(&[transfer]) < 400 && scene.has_no_violation_or_leader_change()
}

/// Checks that an idle chain produces one empty block per heartbeat interval, and no blocks if no interval is
/// configured (GEN-17).
pub fn an_idle_chain_produces_one_empty_block_per_interval<P: Simulated>() -> bool {
    let blocks = |idle_block_ms| {
        let mut scene = Scene::<P>::new(4, 1, Limits { idle_block_ms, ..Limits::default() });
        let before = scene.world.processes[1].node.length();
        scene.pass_ms(10_000);
        (scene.world.processes[1].node.length() - before, scene.has_no_violation_or_leader_change())
    };
    matches!((blocks(Some(2_000)), blocks(None)), ((4..=5, true), (0, true)))
}

/// Checks that a long configured block interval is capped, so that it causes no leader change (GEN-17).
pub fn the_block_interval_is_capped<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(4, 1, Limits { block_interval_ms: 5_000, ..Limits::default() });
    let mut last = scene.submit(1, 0);
    for _ in 0..20 {
        scene.pass_ms(100);
        last = scene.submit(1, 0);
    }
    let waited_ms = scene.wait_for(&[last]);
    let blocks = scene.world.processes[1].node.length();
    waited_ms <= 300 && (9..=15).contains(&blocks) && scene.has_no_violation_or_leader_change()
}

/// Checks that in a single-member committee, only the member's own timeout caps the block interval (GEN-17).
pub fn a_single_member_committee_keeps_a_long_block_interval<P: Simulated>() -> bool {
    let limits = Limits { base_timeout_ms: 2_000, block_interval_ms: 1_000, ..Limits::default() };
    let mut scene = Scene::<P>::new(1, 1, limits);
    let mut pay = || {
        let transfer = scene.submit(1, 0);
        scene.wait_for(&[transfer])
    };
    pay() < 100 && (900..1_100).contains(&pay())
}

/// Checks that a leader that sends heartbeats but cannot build payloads is replaced, at both low and high
/// latency (GEN-18).
pub fn a_leader_that_proposes_nothing_is_replaced<P: Simulated>() -> bool {
    [(1, 4_000), (150, 15_000)].into_iter().all(|(delay_ms, most_ms)| {
        let mut scene = Scene::<P>::new(4, delay_ms, Limits::default());
        scene.hang(scene.leader());
        scene.pays_within(most_ms)
    })
}

/// Checks that an idle chain keeps producing heartbeat blocks after its leader crashes or the leader's ledger
/// hangs (GEN-18).
pub fn heartbeat_blocks_continue_after_the_leader_fails<P: Simulated>() -> bool {
    [true, false].into_iter().all(|dies| {
        let mut scene = Scene::<P>::new(4, 1, Limits { idle_block_ms: Some(3_000), ..Limits::default() });
        if dies {
            scene.kill(scene.leader());
        } else {
            scene.hang_in_next_sync();
        }
        (4..=6).contains(&scene.blocks_within(15_000)) && scene.world.violation.is_none()
    })
}

/// Checks that a leader that is not configured to produce empty heartbeat blocks is not replaced on an idle
/// chain, even if all other members are configured to produce them (GEN-18).
pub fn a_leader_without_heartbeat_blocks_configured_is_not_replaced<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(4, 1, Limits::default());
    let leader = scene.leader();
    scene.world.limits.idle_block_ms = Some(1_000);
    for at in (0..4).filter(|at| *at != leader) {
        scene.world.processes[at].power_cut(&mut scene.world.random);
        scene.world.start(at);
        scene.pass_ms(1_000);
    }
    scene.blocks_within(15_000) == 0 && scene.leader() == leader
}

/// Checks that a leader whose disk hangs in a sync steps down long before its followers time out, and can
/// vote again once the disk recovers (GEN-19).
pub fn a_leader_whose_disk_hangs_steps_down<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(4, 1, Limits::default());
    scene.submit(2, 0);
    let hung = scene.hang_in_next_sync();
    scene.pass_ms(2_000);
    if !scene.pays_within(1_000) {
        return false;
    }
    scene.world.processes[hung].hangs_until = scene.world.scheduler.now();
    scene.kill(scene.running[0]);
    scene.running.push(hung);
    scene.pays_within(4_000)
}

/// Checks that a primary that produces only empty blocks while a transaction is pending is replaced after a
/// timeout (PBFT-18).
pub fn a_primary_that_produces_only_empty_blocks_is_replaced<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::with_liar(Fault::Stuffing);
    let transfer = scene.submit(1, 1);
    (1_600..4_000).contains(&scene.wait_for(&[transfer])) && scene.world.processes[1].node.length() > 3
}

/// Checks that a Byzantine primary is replaced after `turn_ms` if it throttles the chain, by including single
/// transactions just often enough to avoid the shorter timeouts (PBFT-26).
pub fn a_primary_that_throttles_the_chain_is_replaced_after_its_turn<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::with_liar(Fault::SlowPrimary);
    let transfers: Vec<Transfer> = (0..130).map(|_| scene.submit(1, 1)).collect();
    (30_000..32_000).contains(&scene.wait_for(&transfers[129..]))
}

/// Checks that no member leaves the view when each backup in turn is isolated for 3 s with a pending payment
/// (PBFT-25).
pub fn a_briefly_isolated_member_stays_in_its_view<P: Simulated>() -> bool {
    let mut scene = Scene::<P>::new(4, 1, Limits::default());
    let view = scene.world.processes[0].replica.as_ref().and_then(|replica| replica.protocol().leadership());
    for alone in 1..4 {
        // Cut only the incoming links, so that the member's complaints still get out.
        (0..4).for_each(|other| scene.world.network.cut(other, alone, true));
        let transfer = scene.submit(1, alone);
        scene.pass_ms(3_000);
        (0..4).for_each(|other| scene.set_link_cut(other, alone, false));
        scene.wait_for(&[transfer]);
        scene.pass_ms(2_000);
    }
    let mut replicas = scene.world.processes.iter().flat_map(|process| &process.replica);
    replicas.all(|replica| replica.protocol().leadership() == view)
        && scene.has_no_violation_or_leader_change()
}

/// Checks that Fast Paxos falls back to classic rounds when one of three members is down, so that payments do
/// not wait for a fast round to time out (FPX-13).
pub fn without_a_fast_quorum_rounds_are_classic() -> bool {
    let mut scene = Scene::<FastPaxos>::new(3, 1, Limits::default());
    scene.kill(scene.follower());
    scene.pass_ms(2_000);
    scene.max_sequential_payment_latency_ms(4) < 20
}

/// Checks that EPaxos stays fast when four of five members can reach only the fifth. The fifth must order
/// everyone's payments, without having to recover proposals that the other four could not finish (EPX-36).
pub fn one_member_with_a_quorum_is_enough() -> bool {
    let mut scene = Scene::<EPaxos>::new(5, 1, Limits::default());
    for (from, to) in (0..4).flat_map(|from| (0..4).map(move |to| (from, to))) {
        scene.set_link_cut(from, to, true);
        scene.world.feed(from, Input::Disconnected(Peer(to as u64)));
    }
    let mut pay = |_| {
        let transfers = [0, 1].map(|member| scene.submit(member, member.into()));
        scene.pass_ms(100);
        transfers.iter().for_each(|transfer| scene.world.receive_transaction(4, transfer));
        scene.wait_for(&transfers)
    };
    (0..3).all(|round| pay(round) < 100)
}

#[cfg(test)]
mod tests {
    use synod_consensus_core::bpcon::Bpcon;
    use synod_consensus_core::paxos::Paxos;
    use synod_consensus_core::pbft::Pbft;

    use super::*;

    macro_rules! hold {
        ($($scene:ident: $($ordering:ident)+;)+) => {$(
            #[test]
            fn $scene() {
                let held = [$((stringify!($ordering), super::$scene::<$ordering>())),+];
                assert!(held.iter().all(|(_, holds)| *holds), "{held:?}");
            }
        )+};
    }

    hold! {
        high_latency_causes_no_leader_change: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        slow_disks_cause_no_leader_change: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        slowly_executing_blocks_cause_no_leader_change: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        low_bandwidth_links_carry_each_payload_once: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        a_returning_member_restores_the_quorum: Paxos FastPaxos Zab EPaxos;
        a_returning_member_adopts_a_long_uncertified_history: Paxos FastPaxos Zab;
        a_member_that_is_catching_up_enters_the_next_epoch: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        small_payloads_are_pipelined: Pbft Bpcon Paxos FastPaxos Zab;
        followers_forward_an_overdue_transaction_to_the_leader: Pbft Bpcon Paxos Zab;
        an_idle_chain_produces_one_empty_block_per_interval: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        the_block_interval_is_capped: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        a_single_member_committee_keeps_a_long_block_interval: Paxos FastPaxos Zab EPaxos;
        a_leader_that_proposes_nothing_is_replaced: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        heartbeat_blocks_continue_after_the_leader_fails: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        a_leader_without_heartbeat_blocks_configured_is_not_replaced: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        a_leader_whose_disk_hangs_steps_down: Pbft Bpcon Paxos FastPaxos Zab EPaxos;
        a_primary_that_produces_only_empty_blocks_is_replaced: Pbft Bpcon;
        a_primary_that_throttles_the_chain_is_replaced_after_its_turn: Bpcon;
        a_briefly_isolated_member_stays_in_its_view: Pbft Bpcon;
    }
}
