//! Injects the faults that the seed has selected, and later heals them.

use super::application::{Chain, Node};
use super::clocks::SKEW_MS;
use super::ordering::{Lies, Simulated};
use super::{DELTA_MS, Event, World};
use crate::report::Timing;
use crate::swarm::Fault;
use crate::trace::TraceKind;
use synod_consensus_core::committee::MemberIndex;

/// The minimum and maximum time between two attempts to inject a fault, in milliseconds.
const CHAOS_MS: (u64, u64) = (300, 3_000);
/// The minimum and maximum duration of a network partition, in milliseconds.
const CUT_MS: (u64, u64) = (500, 12_000);
/// How long a primary is cut off, so that the others replace it.
const ISOLATED_MS: u64 = 3_000;
/// The longest message delay in simulations where members do not know the delay bound. A delay is at most 16
/// times the mean, and the mean is at most 60 ms.
pub(super) const SLOW_DELTA_MS: u64 = 16 * 60;

impl<C: Chain> World<C> {
    pub(super) fn inject_random_fault(&mut self) {
        if self.healed_at.is_some() {
            return;
        }
        let now = self.scheduler.now();
        self.trace.event(now, 10, 0, 0);
        let wait = self.random.between(CHAOS_MS.0, CHAOS_MS.1);
        self.scheduler.schedule(now.plus_ms(wait), Event::Chaos);
        let faults = self.swarm.faults().to_vec();
        let Some(fault) = self.random.pick(&faults).copied() else { return };
        let at = self.random.below(self.processes.len() as u64) as usize;
        match fault {
            Fault::Partition => self.partition(true),
            Fault::OneWay => self.partition(false),
            Fault::Clog => self.stall_random_link(),
            Fault::Crash => self.crash(at),
            Fault::Amnesia => self.restart_byzantine_without_journal(),
            Fault::PowerCut if self.random.chance(300_000) => {
                self.count_coverage("power cut");
                (0..self.processes.len()).for_each(|at| self.crash(at));
                if self.swarm.has(Fault::Clock) {
                    self.pause_all_members();
                }
            }
            Fault::Pause => {
                let pause = self.random.between(50, 6_000);
                self.processes[at].paused_until = now.plus_ms(pause);
                self.count_coverage("pause");
            }
            Fault::SlowDisk => {
                let hang_ms = self.random.between(500, 12_000);
                self.processes[at].hangs_until = now.plus_ms(hang_ms);
                self.trace.record_action(now, at, TraceKind::Other, |_| {
                    format!("has a ledger that hangs for {hang_ms} ms")
                });
                self.count_coverage("ledger hangs");
            }
            Fault::Clock => self.randomize_clock(at),
            Fault::Wipe => self.wipe(at),
            _ => {}
        }
    }

    fn partition(&mut self, both_ways: bool) {
        let all = self.processes.len();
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
        let lasts = self.random.between(CUT_MS.0, CUT_MS.1);
        self.cut(cut, lasts);
    }

    /// Returns the leader of the highest view that any running process knows.
    pub(super) fn leader(&self) -> Option<MemberIndex> {
        let machines = self.processes.iter().filter_map(|process| process.replica.as_ref());
        let known = machines.filter_map(|replica| replica.protocol().leadership());
        known.max().map(|(_, leader)| leader)
    }

    /// Cuts the leader off for a while, so that the run contains a view change.
    pub(super) fn isolate_primary(&mut self) {
        let now = self.scheduler.now();
        if now < self.isolated_until {
            return;
        }
        let Some(primary) = self.leader() else { return };
        self.isolated_until = now.plus_ms(ISOLATED_MS);
        let at = usize::from(primary.0);
        let others = (0..self.processes.len()).filter(|other| *other != at);
        let cut = others.flat_map(|other| [(at, other), (other, at)]).collect();
        self.count_coverage("primary isolated");
        self.cut(cut, ISOLATED_MS);
    }

    fn cut(&mut self, directions: Vec<(usize, usize)>, lasts_ms: u64) {
        for (from, to) in &directions {
            self.network.cut(*from, *to, true);
        }
        let now = self.scheduler.now();
        self.trace.record_cut_links(now, &directions);
        self.scheduler.schedule(now.plus_ms(lasts_ms), Event::Heal(directions));
    }

    /// Restores cut links. Each restored link is a new connection.
    pub(super) fn reconnect(&mut self, directions: &[(usize, usize)]) {
        self.trace.event(self.scheduler.now(), 11, 0, directions.len() as u64);
        let restored: Vec<_> = directions.iter().filter(|link| !self.lasting_cuts.contains(link)).collect();
        for (from, to) in &restored {
            self.network.cut(*from, *to, false);
        }
        for (from, to) in restored {
            self.connect(*to, *from);
        }
    }

    fn stall_random_link(&mut self) {
        let all = self.processes.len() as u64;
        let from = self.random.below(all) as usize;
        let to = self.random.below(all) as usize;
        let until = self.scheduler.now().plus_ms(self.random.between(100, 5_000));
        self.network.clog(from, to, until);
        self.count_coverage("clog");
    }

    pub(super) fn crash(&mut self, at: usize) {
        if self.processes[at].replica.is_none() {
            return;
        }
        self.count_coverage("crash");
        self.trace.record_action(self.scheduler.now(), at, TraceKind::Stop, |_| "loses power".to_owned());
        self.processes[at].power_cut(&mut self.random);
        let down = self.random.between(20, 5_000);
        self.scheduler.schedule(self.scheduler.now().plus_ms(down), Event::Restart { process: at as u8 });
    }

    /// Restarts a Byzantine member without its vote journal (S-B11).
    fn restart_byzantine_without_journal(&mut self) {
        let liars: Vec<usize> =
            (0..self.processes.len()).filter(|at| !self.processes[*at].is_honest()).collect();
        let Some(at) = self.random.pick(&liars).copied() else { return };
        self.crash(at);
        self.processes[at].node.forget_votes();
        self.count_coverage("amnesia");
    }

    /// Simulates the loss of a member's disk (S-C4). The member restarts as a non-voting node, and counts as
    /// one of the f faulty members until the committee readmits it. In some simulations, readmission is never
    /// requested.
    fn wipe(&mut self, at: usize) {
        let is_allowed = self.wiped.is_none() && self.byzantine_count() < self.committee.faults();
        if !is_allowed || !self.processes[at].is_honest() {
            return;
        }
        self.crash(at);
        let process = &mut self.processes[at];
        process.node.wipe();
        process.signer = None;
        process.memory = None;
        process.ends.clear();
        process.sent = <C::Ordering as Simulated>::Sent::default();
        process.attested.clear();
        self.wiped = Some(at);
        self.count_coverage("disk wiped");
        if self.random.chance(700_000) {
            let later = self.scheduler.now().plus_ms(self.random.between(500, 8_000));
            self.scheduler.schedule(later, Event::Rejoin { process: at as u8 });
        }
    }

    /// Occasionally injects a sync failure, and returns whether it did (S-D3). The failure stops the replica
    /// and crashes its process.
    pub(super) fn maybe_inject_sync_failure(&mut self, at: usize) -> bool {
        let fails = self.swarm.has(Fault::SyncError) && self.healed_at.is_none() && self.random.chance(3_000);
        if fails {
            self.count_coverage("sync error");
            self.processes[at].has_failed_sync = true;
            if let Some(replica) = self.processes[at].replica.as_mut() {
                replica.stop("the journal: sync failed: EIO".to_owned());
            }
            if synod_types::mutant!("gen-4-retry-fsync") {
                // The page cache dropped the frame, and the next sync reports success.
                self.processes[at].node.lose_unsynced_votes();
                return false;
            }
            self.crash(at);
        }
        fails
    }

    pub(super) fn randomize_clock(&mut self, at: usize) {
        let reach = match (self.swarm.has(Fault::Clock), self.random.chance(200_000)) {
            (true, true) => 3_600_000,
            (true, false) => 4_000,
            (false, _) => 200,
        };
        let offset_ms = self.random.between(0, 2 * reach) as i64 - reach as i64;
        self.set_clock(at, offset_ms);
    }

    /// Picks new attacks for the Byzantine members, and new connections for twins (two processes that share
    /// one member's key).
    pub(super) fn change_strategies(&mut self) {
        let now = self.scheduler.now();
        let wait = self.random.between(100, 2_500);
        self.scheduler.schedule(now.plus_ms(wait), Event::Strategies);
        if self.script.is_none()
            && let Some((_, sides)) = &mut self.twins
        {
            let cut = self.random.next_u64();
            let both = if self.random.chance(300_000) { self.random.next_u64() } else { 0 };
            *sides = [cut | both, !cut | both];
        }
        let mut common = None;
        let do_conspire = self.exceeds_fault_tolerance() && self.random.chance(900_000);
        let honest: Vec<MemberIndex> =
            self.committee.indexes().filter(|member| self.is_honest(*member)).collect();
        // Two conflicting decisions need a quorum each, so half of the honest members receive the conflicting
        // messages.
        let first = self.random.pick(&honest).copied();
        let from = honest.iter().position(|member| Some(*member) == first).unwrap_or(0);
        let half = honest.iter().cycle().skip(from).take((honest.len() / 2).max(1));
        let victims = half.fold(0, |victims, member| victims | 1 << member.0);
        for at in 0..self.processes.len() {
            let view =
                self.processes[at].replica.as_ref().and_then(|replica| replica.protocol().leadership());
            let Some(liar) = &mut self.processes[at].liar else { continue };
            liar.change_mind(&mut self.random);
            if do_conspire {
                let lie = *common.get_or_insert(liar.lie());
                liar.conspire(lie, victims);
            }
            let messages = liar.volunteer(view.map_or(0, |((view, _), _)| view), &mut self.random);
            self.trace.record_action(now, at, TraceKind::NewAttack, |_| {
                format!("lies now: {}", liar.lie().map_or("not at all", Fault::name))
            });
            if let Some(lie) = liar.lie() {
                self.coverage.entry(lie.name()).and_modify(|count| *count += 1).or_insert(1);
            }
            for message in messages {
                for member in self.committee.indexes().collect::<Vec<MemberIndex>>() {
                    self.send_as_is(at, member, &message);
                }
            }
        }
    }

    /// Returns the kind of partition that outlasts the other faults in this run, if any.
    fn draw_lasting_partition(&mut self) -> Option<Fault> {
        // The fault-model table and scripted runs specify their own endings.
        if self.table_cell.is_some() || self.script.is_some() {
            return None;
        }
        self.random.pick(&[Fault::Partition, Fault::OneWay]).copied().filter(|kind| self.swarm.has(*kind))
    }

    /// Cuts a running minority off for the rest of the run. After a one-way cut, the minority can either only send
    /// or only receive.
    fn partition_permanently(&mut self, minority: &[usize], kind: Fault) {
        if minority.is_empty() {
            return;
        }
        let can_send = kind == Fault::OneWay && self.random.chance(500_000);
        let can_receive = kind == Fault::OneWay && !can_send;
        for outside in (0..self.processes.len()).filter(|at| !minority.contains(at)) {
            for inside in minority {
                if !can_send {
                    self.lasting_cuts.push((*inside, outside));
                }
                if !can_receive {
                    self.lasting_cuts.push((outside, *inside));
                }
            }
        }
        for (from, to) in &self.lasting_cuts {
            self.network.cut(*from, *to, true);
        }
        self.trace.record_cut_links(self.scheduler.now(), &self.lasting_cuts);
        self.count_coverage("minority stays partitioned");
    }

    /// Ends fault injection, so that the simulator can check that the chain makes progress again.
    ///
    /// Only a random quorum of honest voters is sure to keep running, or the number that a fault-model test
    /// specifies. If the faults allow it, the other honest members stay partitioned or lose power permanently.
    /// Byzantine members continue their attacks.
    pub(super) fn heal(&mut self) {
        let now = self.scheduler.now();
        self.trace.line(now, || "healed".to_owned());
        let may_vote = |at: &usize| {
            let process = &self.processes[*at];
            process.is_honest()
                && (process.signer.is_some() || (!process.is_member() && self.wiped != Some(*at)))
        };
        let mut voters: Vec<usize> = (0..self.committee.len()).filter(may_vote).collect();
        let quorum = if C::Ordering::SWITCHES { self.committee.len() - 1 } else { self.committee.quorum() };
        let lasting_partition = self.draw_lasting_partition();
        let left = match self.table_cell {
            Some(conditions) => {
                self.committee.len().saturating_sub(self.byzantine_count() + conditions.stopped)
            }
            None if self.ending.crashes || self.script.is_some() || lasting_partition.is_some() => quorum,
            None => voters.len(),
        };
        let mut minority = Vec::new();
        while voters.len() > left {
            minority.push(voters.swap_remove(self.random.below(voters.len() as u64) as usize));
        }
        voters.sort_unstable();
        self.core = voters;
        self.healed_at = Some(now);
        self.healed_height = Some(self.observer.height());
        self.network.heal();
        match lasting_partition {
            Some(kind) => self.partition_permanently(&minority, kind),
            None => minority.iter().for_each(|at| self.processes[*at].power_cut(&mut self.random)),
        }
        if self.timing == Timing::UnknownBound {
            let mean_ms = self.random.between(5, SLOW_DELTA_MS / 16);
            self.network.slow_down(mean_ms * 1000);
        } else {
            self.network.slow_down(DELTA_MS * 1000 / 16);
        }
        for at in self.core.clone() {
            let offset_ms = self.random.between(0, 2 * SKEW_MS) as i64 - SKEW_MS as i64;
            self.set_clock(at, offset_ms);
            self.processes[at].paused_until = now;
            self.processes[at].hangs_until = now;
            self.processes[at].sync_us = self.processes[at].sync_us.min(5_000);
            if self.processes[at].replica.is_none() {
                self.start(at);
            }
        }
        if self.random.chance(500_000) {
            // In half of the runs the members never noticed the failed links, so they see no new connections
            // now.
            return;
        }
        for at in self.core.clone() {
            for other in self.core.clone().into_iter().filter(|other| *other != at) {
                self.connect(at, other);
            }
        }
    }
}
