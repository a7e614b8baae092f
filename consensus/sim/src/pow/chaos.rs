//! Injects the faults that the seed has selected (partitions, stalls, crashes, pauses, wrong clocks and
//! failing syncs), and later heals them.

use super::node::Clock;
use super::{Event, World};
use crate::ledger::Ledger;
use crate::swarm::Fault;
use crate::trace::TraceKind;
use synod_consensus_core::{Input, Peer};

/// The minimum and maximum time between two attempts to inject a fault, in milliseconds.
const CHAOS_MS: (u64, u64) = (500, 4_000);
/// How far a badly wrong simulated clock lags. No clock is set this far ahead, because its blocks would
/// remain too far in the future for the rest of the simulation.
const HOUR_MS: i64 = 3_600_000;
/// The minimum and maximum duration of a simulated network partition, in milliseconds.
const PARTITION_MS: (u64, u64) = (1_000, 40_000);

/// An action that ends an injected fault.
pub(super) enum Heal {
    /// Restore the given one-way links.
    Join(Vec<(usize, usize)>),
    /// Free up space on the given node's full disk.
    Free(usize),
}

impl<L: Ledger> World<'_, L> {
    /// Injects a random fault from those enabled for this simulation, and schedules the next injection.
    pub(super) fn inject_random_fault(&mut self) {
        if !self.is_injecting_faults() {
            return;
        }
        let now = self.scheduler.now();
        self.trace.event(now, 10, 0, 0);
        let wait = self.random.between(CHAOS_MS.0, CHAOS_MS.1);
        self.scheduler.schedule(now.plus_ms(wait), Event::Chaos);
        let faults = self.swarm.faults().to_vec();
        let Some(fault) = self.random.pick(&faults).copied() else { return };
        let node = self.random.below(self.nodes.len() as u64) as usize;
        match fault {
            Fault::Partition => self.partition(true),
            Fault::OneWay => self.partition(false),
            Fault::Eclipse if self.attacker.is_some() => self.isolate(node),
            Fault::Clog => self.stall_random_link(),
            Fault::Crash => self.crash(node),
            Fault::PowerCut if self.random.chance(300_000) => {
                self.count_coverage("power cut");
                (0..self.nodes.len()).for_each(|node| self.crash(node));
            }
            Fault::Pause => {
                let pause = self.random.between(100, 15_000);
                self.nodes[node].paused_until = now.plus_ms(pause);
                self.count_coverage("pause");
            }
            Fault::Clock => self.randomize_clock(node),
            Fault::DiskFull => self.fill_disk(node),
            Fault::Wipe => self.wipe(node),
            Fault::Rollback => self.back_up_or_restore_disk(node),
            Fault::Rot if L::ROTS => self.inject_bit_rot(node),
            _ => {}
        }
    }

    fn partition(&mut self, both_ways: bool) {
        let all = self.nodes.len() + usize::from(self.attacker.is_some());
        let sides: Vec<bool> = (0..all).map(|_| self.random.chance(500_000)).collect();
        let mut cut = Vec::new();
        for from in 0..all {
            for to in 0..all {
                if sides[from] != sides[to] && (both_ways || sides[from]) {
                    cut.push((from, to));
                }
            }
        }
        self.count_coverage(if both_ways { "partition" } else { "one-way partition" });
        self.cut(cut);
    }

    /// Cuts a node off from all others except the attacker.
    fn isolate(&mut self, victim: usize) {
        let others = (0..self.nodes.len()).filter(|other| *other != victim);
        let cut = others.flat_map(|other| [(victim, other), (other, victim)]).collect();
        self.count_coverage("eclipse");
        self.cut(cut);
    }

    fn cut(&mut self, directions: Vec<(usize, usize)>) {
        for (from, to) in &directions {
            self.network.cut(*from, *to, true);
        }
        self.trace.record_cut_links(self.scheduler.now(), &directions);
        let lasts = self.random.between(PARTITION_MS.0, PARTITION_MS.1);
        self.scheduler.schedule(self.scheduler.now().plus_ms(lasts), Event::Heal(Heal::Join(directions)));
    }

    /// Ends an injected fault by freeing a full disk or restoring cut links. The nodes see each restored link
    /// as a new connection.
    pub(super) fn end_fault(&mut self, heal: &Heal) {
        let directions = match heal {
            Heal::Join(directions) => directions,
            Heal::Free(node) => return self.free_disk(*node),
        };
        self.trace.event(self.scheduler.now(), 11, 0, directions.len() as u64);
        for (from, to) in directions {
            self.network.cut(*from, *to, false);
        }
        for (from, to) in directions {
            if *to < self.nodes.len() && self.nodes[*to].peers.contains(&Peer(*from as u64)) {
                self.feed(*to, Input::Disconnected(Peer(*from as u64)));
                self.feed(*to, Input::Connected(Peer(*from as u64)));
            }
        }
    }

    fn stall_random_link(&mut self) {
        let all = self.nodes.len() as u64;
        let from = self.random.below(all) as usize;
        let to = self.random.below(all) as usize;
        let until = self.scheduler.now().plus_ms(self.random.between(100, 5_000));
        self.network.clog(from, to, until);
        self.count_coverage("clog");
    }

    /// Cuts a node's power, and restarts the node after a while.
    pub(super) fn crash(&mut self, node: usize) {
        if self.nodes[node].replica.is_none() {
            return;
        }
        if !self.nodes[node].written.is_empty() {
            self.count_coverage("crash with unsynced blocks");
        }
        self.count_coverage("crash");
        self.trace.record_action(self.scheduler.now(), node, TraceKind::Stop, |_| "loses power".to_owned());
        self.nodes[node].power_cut(&mut self.random);
        let down = self.random.between(50, 8_000);
        self.scheduler.schedule(self.scheduler.now().plus_ms(down), Event::Restart { node: node as u8 });
    }

    /// Occasionally schedules a power failure between a write and the end of its sync (S-C1).
    pub(super) fn maybe_crash_during_sync(&mut self, node: usize, sync_us: u64) {
        if self.swarm.has(Fault::Crash) && self.is_injecting_faults() && self.random.chance(20_000) {
            let at = self.scheduler.now().plus_us(self.random.below(sync_us));
            self.scheduler.schedule(at, Event::Crash { node: node as u8, run: self.nodes[node].run });
        }
    }

    /// Gives a node a random clock offset and drift. Most offsets are within the limit for future timestamps.
    /// With the clock fault enabled, some offsets are much larger, and some clocks stop.
    pub(super) fn randomize_clock(&mut self, node: usize) {
        let is_wild = self.swarm.has(Fault::Clock) && self.random.chance(200_000);
        let (reach, drift) = match (self.swarm.has(Fault::Clock), is_wild) {
            (true, true) => (60_000, 100_000),
            (true, false) => (2_000, 10_000),
            (false, _) => (200, 100),
        };
        let mut offset_ms = self.random.between(0, 2 * reach) as i64 - reach as i64;
        let mut drift_ppm = self.random.between(0, 2 * drift) as i64 - drift as i64;
        if is_wild && self.random.chance(300_000) {
            self.count_coverage("clock an hour behind");
            offset_ms = -HOUR_MS;
        }
        if is_wild && self.random.chance(200_000) {
            self.count_coverage("clock stands still");
            drift_ppm = -1_000_000;
        }
        self.nodes[node].clock = Clock { offset_ms, drift_ppm };
    }

    /// Ends fault injection: every link works, every node runs, clocks agree within a second, and the
    /// attacker stops mining. The attacker may still advertise chain tips that do not exist.
    pub(super) fn heal(&mut self) {
        let now = self.scheduler.now();
        self.trace.line(now, || "healed".to_owned());
        self.network.heal();
        let true_ms = self.true_ms();
        for node in 0..self.nodes.len() {
            let offset_ms = self.random.between(0, 1_000) as i64 - 500;
            // This removes the drift so far. From now on the clock is off only by the offset.
            self.nodes[node].clock = Clock { offset_ms, drift_ppm: 0 };
            assert!(self.wall_clock(node).0.abs_diff(true_ms) <= 500);
            self.nodes[node].paused_until = now;
            self.nodes[node].sync_us = self.nodes[node].sync_us.min(20_000);
            self.free_disk(node);
            if self.nodes[node].replica.is_none() {
                self.start(node);
            }
        }
        for node in 0..self.nodes.len() {
            for peer in self.nodes[node].peers.clone() {
                self.feed(node, Input::Disconnected(peer));
                self.feed(node, Input::Connected(peer));
            }
        }
    }
}
