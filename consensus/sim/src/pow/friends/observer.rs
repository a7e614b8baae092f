//! Checks the invariants of the friends' simulation:
//!
//! - A6: once mining stops, connected nodes agree on the heaviest chain. The missing blocks must arrive at half
//!   the speed of the best link to a friend who has them, once the requests have left.
//! - A9: no friend is blamed for anything, not even for slowness.
//! - POW-15: on a new network, nobody collects the rewards of a pause.
//! - POW-16: a block that was called settled without a warning is not undone by a branch that took only a few
//!   minutes of the group's work. The settled height falls only in a reorganisation.
//! - POW-17: a node says that its clock is wrong if its peers outvote it, and never if the clock is right.
//! - POW-18: no block is called settled without a warning unless another friend has had it.

use std::collections::{BTreeMap, BTreeSet};

use alloy_primitives::aliases::U512;
use synod_types::BlockHash;

use super::World;
use super::plan::Plan;

/// A branch is cheap if the group does its work in less than this time.
const CHEAP_SECONDS: u64 = 180;
/// The number of earlier meetings that count for the group's hash power.
const RECENT_MEETINGS: usize = 2;
/// The time that nodes get to converge in addition to the transfer of the missing blocks, in seconds. It covers
/// lost announcements, and transfers that were under way when mining stopped.
const GRACE_SECONDS: u64 = 120;
/// The number of half-lives by which a meeting's blocks may run ahead of the schedule. The group's hash power
/// can rise about 2^9-fold, and the difficulty doubles for each half-life.
const HALF_LIVES_AHEAD: u64 = 12;

/// The first violation of each invariant, by the invariant's ID.
pub(super) type Findings = BTreeMap<&'static str, String>;

pub(super) struct Observer {
    findings: Findings,
    is_new_network: bool,
    /// The total hash power of each earlier meeting.
    powers: Vec<u64>,
    /// The time, in seconds, and the greatest height at the start of this meeting.
    meeting_start: (u64, u64),
    records: Vec<Record>,
}

/// The observer's history of one friend.
#[derive(Default, Clone)]
struct Record {
    /// The heights that the friend has called settled without a warning, each with the group's hash power at
    /// that time.
    settled: BTreeMap<u64, u64>,
    /// The settled height at the last audit, or 0 after a reorganisation.
    last_settled_height: u64,
    /// The blocks that the friend has executed and then undone.
    undone: BTreeSet<BlockHash>,
    /// The number of consecutive audits at which the friend had at least two peers.
    audits_in_company: u32,
}

impl Observer {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            findings: Findings::new(),
            is_new_network: plan.is_new_network,
            powers: Vec::new(),
            meeting_start: (0, 0),
            records: vec![Record::default(); plan.machines.len()],
        }
    }

    pub(super) fn into_findings(self) -> Findings {
        self.findings
    }
}

impl World {
    pub(super) fn report(&mut self, invariant: &'static str, message: String) {
        let meeting = self.observer.powers.len();
        let second = self.seconds() - self.observer.meeting_start.0;
        let finding = format!("{second} s into meeting {meeting}: {message}");
        self.observer.findings.entry(invariant).or_insert(finding);
    }

    pub(super) fn begin_meeting(&mut self) {
        self.observer.meeting_start = (self.seconds(), self.greatest_height());
    }

    pub(super) fn end_meeting(&mut self) {
        let (start_seconds, start_height) = self.observer.meeting_start;
        let rule = self.config.rules.asert;
        let allowed_seconds = self.seconds() - start_seconds + HALF_LIVES_AHEAD * u64::from(rule.half_life);
        let mined = self.greatest_height().saturating_sub(start_height);
        if self.observer.is_new_network && mined > allowed_seconds / u64::from(rule.spacing) {
            self.report("POW-15", format!("the friends mined {mined} blocks"));
        }
        self.observer.powers.push(self.online_power());
    }

    /// Checks what a running node tells its user.
    pub(super) fn check_reports(&mut self, friend: usize) {
        let report = self.friends[friend].report();
        self.check_clock_warning(friend, report.blames_own_clock);

        let settled_height = self.friends[friend].settled_height();
        let record = &mut self.observer.records[friend];
        if std::mem::replace(&mut record.last_settled_height, settled_height) > settled_height {
            self.report("POW-16", format!("the settled height of friend {friend} fell to {settled_height}"));
        }

        let Some(height) = report.settled_without_warning else { return };
        let recent_powers = self.observer.powers.iter().rev().take(RECENT_MEETINGS).copied();
        let power = recent_powers.fold(self.online_power(), u64::min);
        self.observer.records[friend].settled.entry(height).or_insert(power);

        let hash = self.friends[friend].hash_at(height).expect("settled blocks are on the chain");
        let has_had = |other: &usize| {
            self.friends[*other].hash_at(height) == Some(hash)
                || self.observer.records[*other].undone.contains(&hash)
        };
        if !(0..self.friends.len()).filter(|other| *other != friend).any(|other| has_had(&other)) {
            self.report(
                "POW-18",
                format!("friend {friend} calls block {height} settled, which nobody else has"),
            );
        }
    }

    fn check_clock_warning(&mut self, friend: usize, blames_own_clock: bool) {
        let has_company = self.peers_of(friend).len() >= 2;
        let record = &mut self.observer.records[friend];
        record.audits_in_company = if has_company { record.audits_in_company + 1 } else { 0 };
        let is_outvoted = record.audits_in_company > 3;
        let ahead = self.friends[friend].machine.clock_ahead_seconds;
        let is_wrong = ahead.unsigned_abs() > u64::from(self.config.rules.future_limit_seconds);
        if blames_own_clock && !is_wrong {
            self.report("POW-17", format!("friend {friend} is told to set a clock that is right"));
        }
        if !blames_own_clock && is_wrong && is_outvoted {
            self.report("POW-17", format!("friend {friend} is not told that its clock is {ahead} s ahead"));
        }
    }

    /// Checks a reorganisation that is about to undo the friend's blocks above `height`.
    pub(super) fn check_rewind(&mut self, friend: usize, height: u64) {
        let node = &self.friends[friend];
        let record = &mut self.observer.records[friend];
        record.last_settled_height = 0;
        record.undone.extend((height + 1..=node.height()).filter_map(|undone| node.hash_at(undone)));
        let undone = record.settled.split_off(&(height + 1));
        let Some((settled, power)) = undone.first_key_value() else { return };

        // The node has chosen the other branch because that branch has more work than this one.
        let fork = node.hash_at(height).expect("a fork is on the chain");
        let replica = node.replica.as_ref().expect("only running nodes reorganise");
        let winner = self.blocks.facts.work(replica.protocol().heaviest_complete().block_hash);
        let work = winner - self.blocks.facts.work(fork);
        let seconds = work * U512::from(1_000) / U512::from(*power);
        if seconds < U512::from(CHEAP_SECONDS) {
            let message =
                format!("{seconds} s of the group's work undid settled block {settled} of friend {friend}");
            self.report("POW-16", message);
        }
    }

    /// Waits until all running nodes have the same work.
    pub(super) fn await_one_chain(&mut self) {
        let present = self.online();
        let work = |world: &Self, friend: usize| world.blocks.facts.work(world.friends[friend].tip());
        let most = present.iter().map(|friend| work(self, *friend)).max().expect("somebody is online");
        let (leading, behind): (Vec<usize>, Vec<usize>) =
            present.iter().partition(|friend| work(self, **friend) == most);
        let best = self.friends[leading[0]].tip();
        let uploads = leading.iter().map(|friend| self.friends[*friend].machine.upload_bytes_per_second);
        let upload = uploads.max().expect("somebody has the most work");
        let transfer_seconds = |friend: &usize| {
            let bandwidth = upload.min(self.friends[*friend].machine.download_bytes_per_second);
            self.links.upload_backlog_seconds(*friend) + 2 * self.missing_bytes(*friend, best) / bandwidth
        };
        let clocks =
            present.iter().map(|friend| self.friends[*friend].machine.clock_ahead_seconds.unsigned_abs());
        let allowed =
            behind.iter().map(transfer_seconds).max().unwrap_or(0) + clocks.sum::<u64>() + GRACE_SECONDS;

        let deadline = self.seconds() + allowed;
        while let Some(late) = behind.iter().find(|friend| work(self, **friend) < most) {
            if self.seconds() >= deadline {
                let height = self.friends[*late].height();
                let best_height = self.blocks.facts.height(best);
                return self.report(
                    "A6",
                    format!("friend {late} is at block {height} of {best_height} after {allowed} s"),
                );
            }
            self.pass_seconds(5);
        }
    }

    /// Returns the total size of the blocks up to `tip` that are not on the friend's chain.
    fn missing_bytes(&self, friend: usize, tip: BlockHash) -> u64 {
        let facts = &self.blocks.facts;
        let fork = facts.common_ancestor(self.friends[friend].tip(), tip);
        let branch = std::iter::successors(Some(tip), |hash| Some(facts.parent(*hash)));
        let blocks = branch.take_while(|hash| *hash != fork).filter_map(|hash| self.blocks.bytes(hash));
        blocks.map(|bytes| bytes.len() as u64).sum()
    }

    fn online_power(&self) -> u64 {
        self.online().iter().map(|friend| self.friends[*friend].machine.hashes_per_1000_seconds).sum()
    }

    fn greatest_height(&self) -> u64 {
        self.friends.iter().map(super::Friend::height).max().unwrap_or(0)
    }

    fn seconds(&self) -> u64 {
        self.scheduler.now().0 / 1_000_000
    }
}
