//! The soak test for a committee, in five phases:
//!
//! 1. The primary is repeatedly killed under load.
//! 2. All members are killed at once.
//! 3. One member is paused for a while.
//! 4. Enough members are stopped to lose the quorum, and are then restarted.
//! 5. One member loses its disk, follows without voting until the committee readmits it, and votes again.
//!
//! Throughout, clients read from every node, and no read may miss a final transaction ([`super::linearizability`]).
//!
//! The failover gap is measured as a client sees it: from killing the primary until a live node has the first
//! certified block of a later term, with transfers pending throughout. Proposals that the old primary had in
//! flight may still be certified meanwhile, but do not end the gap. EPaxos has no leader, so a random member
//! is killed instead. Its gap is the longest time without a new certified block during the next half second
//! of load ([`Pulse`]).

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_types::genesis::Ordering;
use synod_types::test_accounts;

use super::block_gaps::Pulse;
use super::linearizability::{Readers, find_linearizability_violations};
use super::{AGREEMENT, Soak, SoakOptions, SoakReport, all_agree_at_height, milliseconds};
use crate::client::Client;
use crate::error::TestnetError;
use crate::folder::file_error;
use crate::process::{self, Signal};

/// The soak test results that apply only to a network with validators, such as leader failover times.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct CommitteeReport {
    /// The failover times in milliseconds, each measured from killing the leader until the first block
    /// becomes final under a new leader.
    pub gaps_ms: Vec<u64>,
    /// The time until the next certified block after all members were killed and restarted, in milliseconds.
    pub after_all_ms: Option<u64>,
    /// The number of blocks by which the paused member lagged when it was resumed.
    pub paused_behind: Option<u64>,
    /// The longest time without a new certified block while one member was paused, in milliseconds.
    pub paused_gap_ms: Option<u64>,
    /// The time that the paused member took to catch up after it was resumed, in milliseconds.
    pub paused_caught_up_ms: Option<u64>,
    /// The time from restoring a lost quorum until the next certified block, in milliseconds.
    pub after_outage_ms: Option<u64>,
    /// The number of account reads that were completed during the soak test and checked for linearizability.
    #[serde(default)]
    pub reads: u64,
    /// True if the member that lost its disk voted again after rejoining, and its vote counted towards a
    /// quorum.
    pub disk_regained: Option<bool>,
}

impl CommitteeReport {
    /// Returns the given percentile of the failover times, in milliseconds.
    pub fn gap_ms(&self, percent: usize) -> Option<u64> {
        let mut sorted = self.gaps_ms.clone();
        sorted.sort_unstable();
        let last = sorted.len().checked_sub(1)?;
        Some(sorted[last * percent.min(100) / 100])
    }
}

/// The minimum time for which the soak test sends transfers before it kills a node.
const LEAST_LOAD: Duration = Duration::from_millis(100);
/// How long the soak test keeps sending transfers after it kills a validator under EPaxos. EPaxos has no
/// leader change to wait for, so the test measures the longest stall within this period.
const AFTER_A_KILL: Duration = Duration::from_millis(500);
/// The interval between status queries while waiting for a node to make progress.
pub(super) const GLANCE: Duration = Duration::from_millis(5);
/// The interval between submissions of new transfers while waiting for the next certified block.
const RELOAD: Duration = Duration::from_millis(200);
/// The directories that are deleted to simulate a lost disk. The keys and the configuration survive, as if
/// restored from a backup.
const LOST: [&str; 5] = ["votes", "blocks", "certificates", "index", "follower"];

impl<F: FnMut(&SoakReport)> Soak<'_, F> {
    /// Runs the phases of the soak test that `report` does not yet record as done.
    pub(super) async fn run_committee_phases(
        &mut self,
        options: &SoakOptions,
        report: &mut SoakReport,
    ) -> Result<(), TestnetError> {
        let mut found = report.committee.take().unwrap_or_default();
        let readers = Readers::start(&self.clients, self.load.first_payer().0);
        let readers = readers.map_err(|source| file_error(self.testnet.root(), source))?;
        while report.kills < options.kills && report.violations.is_empty() {
            self.kill_primary(report, &mut found).await?;
            self.save_committee_report(report, &found)?;
        }
        if found.after_all_ms.is_none() && report.violations.is_empty() {
            self.kill_all(report, &mut found).await?;
            self.save_committee_report(report, &found)?;
        }
        if found.paused_behind.is_none() && report.violations.is_empty() {
            self.pause_one_member(options.pause, report, &mut found).await?;
            self.save_committee_report(report, &found)?;
        }
        if found.after_outage_ms.is_none() && report.violations.is_empty() {
            self.run_quorum_outage(options.outage, report, &mut found).await?;
            self.save_committee_report(report, &found)?;
        }
        if found.disk_regained.is_none() && report.violations.is_empty() {
            self.lose_disk(report, &mut found).await?;
            self.save_committee_report(report, &found)?;
        }
        if report.violations.is_empty() {
            self.wait_for_confirmations(report).await?;
        }
        let reads = readers.finish();
        found.reads = reads.len() as u64;
        report.violations.extend(find_linearizability_violations(
            &reads,
            self.load.told(),
            self.load.first_payer().1,
        ));
        if reads.is_empty() {
            report.violations.push("no linearizable read was answered".to_owned());
        }
        report.committee = Some(found);
        Ok(())
    }

    fn save_committee_report(
        &mut self,
        report: &mut SoakReport,
        found: &CommitteeReport,
    ) -> Result<(), TestnetError> {
        report.committee = Some(found.clone());
        self.save_progress(report)
    }

    async fn kill_primary(
        &mut self,
        report: &mut SoakReport,
        found: &mut CommitteeReport,
    ) -> Result<(), TestnetError> {
        let moment = LEAST_LOAD + Duration::from_millis(self.rng.below(400));
        // The load goes to a random node, perhaps the one that is killed.
        let busy = self.rng.below(self.clients.len() as u64) as usize;
        let before = fetch_settled_height(&self.clients[busy]).await?;
        if !self.load_until_certified(busy, moment, before, report).await {
            return Ok(());
        }
        let Some((term, primary)) = self.current_leader().await? else {
            report.violations.push("the primary is not a node of this network".to_owned());
            return Ok(());
        };
        let name = self.nodes[primary].name.clone();
        let alive = (primary + 1) % self.nodes.len();
        self.load.submit(&self.clients[alive]).await;
        let killed = Instant::now();
        let pulse = term.is_none().then(|| Pulse::start(&self.clients[alive]));
        // Only send the signal here, so that the load continues while the process exits.
        process::running_pid(&self.nodes[primary]).into_iter().for_each(|pid| process::end(pid, true));
        report.kills += 1;
        let before = fetch_settled_height(&self.clients[alive]).await?;
        let gap = match pulse {
            Some(pulse) => self
                .load_until_certified(alive, AFTER_A_KILL, before, report)
                .await
                .then(|| pulse.longest_block_gap_ms()),
            None => self.time_next_block_after_term(term, alive, before, killed, report).await?,
        };
        self.testnet.stop(&name, true)?;
        let Some(gap) = gap else { return Ok(()) };
        found.gaps_ms.push(gap);
        self.restart_node(&name, report);
        self.wait_for_certified_agreement(report).await?;
        self.check_acknowledged(report).await
    }

    async fn kill_all(
        &mut self,
        report: &mut SoakReport,
        found: &mut CommitteeReport,
    ) -> Result<(), TestnetError> {
        let before = fetch_settled_height(&self.clients[0]).await?;
        if !self.load_until_certified(0, LEAST_LOAD, before, report).await {
            return Ok(());
        }
        self.testnet.down(true)?;
        report.kills += self.nodes.len() as u32;
        report.kills_of_all += 1;
        let names: Vec<String> = self.nodes.iter().map(|node| node.name.clone()).collect();
        for name in &names {
            self.restart_node(name, report);
        }
        let before = fetch_settled_height(&self.clients[0]).await?;
        found.after_all_ms = self.time_next_block(0, before, Instant::now(), report).await?;
        self.wait_for_certified_agreement(report).await?;
        self.check_acknowledged(report).await
    }

    /// Suspends one member, as when its machine swaps or migrates, while the other members continue.
    async fn pause_one_member(
        &mut self,
        length: Duration,
        report: &mut SoakReport,
        found: &mut CommitteeReport,
    ) -> Result<(), TestnetError> {
        let paused = self.rng.below(self.nodes.len() as u64) as usize;
        let alive = (paused + 1) % self.nodes.len();
        let before = fetch_settled_height(&self.clients[alive]).await?;
        let Some(pid) = process::running_pid(&self.nodes[paused]) else {
            report.violations.push(format!("{} is not running", self.nodes[paused].name));
            return Ok(());
        };
        // The member stalls with transfers in flight.
        self.load.observe(&self.clients[paused]).await;
        self.load.submit(&self.clients[paused]).await;
        process::signal(pid, Signal::STOP);
        let pulse = Pulse::start(&self.clients[alive]);
        let went_on = self.load_until_certified(alive, length, before, report).await;
        found.paused_gap_ms = Some(pulse.longest_block_gap_ms());
        let height = fetch_settled_height(&self.clients[alive]).await;
        // Resume the member before anything else can fail.
        process::signal(pid, Signal::CONT);
        if !went_on {
            return Ok(());
        }
        let height = height?;
        found.paused_behind = Some(height.saturating_sub(before));
        // The member has caught up once it has all blocks that were certified during the pause.
        report.height = report.height.max(height);
        let begun = Instant::now();
        self.wait_for_certified_agreement(report).await?;
        found.paused_caught_up_ms = Some(milliseconds(begun.elapsed()));
        self.check_acknowledged(report).await
    }

    /// Stops more members than the committee tolerates, and checks that nothing is decided. Then starts them again.
    async fn run_quorum_outage(
        &mut self,
        length: Duration,
        report: &mut SoakReport,
        found: &mut CommitteeReport,
    ) -> Result<(), TestnetError> {
        let status = self.clients[0].status().await?;
        let fact = |name: &str| status.facts.get(name).and_then(|text| text.parse::<usize>().ok());
        let members = fact("members").unwrap_or(0);
        let quorum = fact("quorum").unwrap_or(0);
        let away: Vec<String> =
            self.nodes.iter().rev().take(members + 1 - quorum).map(|node| node.name.clone()).collect();
        for name in &away {
            self.testnet.stop(name, false)?;
        }
        // Blocks that were in flight when the members stopped may still be certified.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let stuck_at = fetch_settled_height(&self.clients[0]).await?;
        let until = Instant::now() + length;
        while Instant::now() < until {
            self.load.submit(&self.clients[0]).await;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        let now = fetch_settled_height(&self.clients[0]).await?;
        if now != stuck_at {
            report
                .violations
                .push(format!("the certified height rose from {stuck_at} to {now} without a quorum"));
            return Ok(());
        }
        for name in &away {
            self.restart_node(name, report);
        }
        found.after_outage_ms = self.time_next_block(0, stuck_at, Instant::now(), report).await?;
        self.wait_for_certified_agreement(report).await?;
        self.check_acknowledged(report).await
    }

    /// Simulates a lost disk at the highest-numbered validator. Checks that the validator does not vote until
    /// the committee has readmitted it, and that it votes again afterwards.
    async fn lose_disk(
        &mut self,
        report: &mut SoakReport,
        found: &mut CommitteeReport,
    ) -> Result<(), TestnetError> {
        let last = self.nodes.len() - 1;
        let node = self.nodes[last].clone();
        self.testnet.stop(&node.name, true)?;
        report.kills += 1;
        for lost in LOST {
            // The directory may never have existed.
            let _ = std::fs::remove_dir_all(node.folder.join(lost));
        }
        let _ = std::fs::remove_file(node.folder.join("pool.log"));
        self.restart_node(&node.name, report);
        self.wait_for_certified_agreement(report).await?;
        if self.is_voting(last).await? {
            report.violations.push(format!("{} votes although it lost its vote journal", node.name));
            return Ok(());
        }
        // The load does not use this account, so their nonces cannot conflict.
        let from = format!("dev{}", test_accounts::DEV_ACCOUNTS - 1);
        self.testnet.synod(&["validator", "rejoin", &node.name, "--from", &from, "--json"])?;
        let begun = Instant::now();
        while !self.is_voting(last).await? {
            if begun.elapsed() > AGREEMENT {
                report.violations.push(format!("{} rejoined but does not vote", node.name));
                return Ok(());
            }
            tokio::time::sleep(GLANCE).await;
        }
        // Stop another member, so that a quorum needs the rejoined member's vote.
        self.testnet.stop(&self.nodes[0].name, false)?;
        let before = fetch_settled_height(&self.clients[last]).await?;
        let gap = self.time_next_block(last, before, Instant::now(), report).await?;
        let first = self.nodes[0].name.clone();
        self.restart_node(&first, report);
        self.wait_for_certified_agreement(report).await?;
        found.disk_regained = Some(gap.is_some());
        self.check_acknowledged(report).await
    }

    /// Submits transfers through `node` for at least `length`, and until a block above height `before` is
    /// certified. On timeout, records a violation and returns false.
    async fn load_until_certified(
        &mut self,
        node: usize,
        length: Duration,
        before: u64,
        report: &mut SoakReport,
    ) -> bool {
        let begun = Instant::now();
        let client = self.clients[node].clone();
        loop {
            self.load.submit(&client).await;
            self.load.observe(&client).await;
            let has_grown = fetch_settled_height(&client).await.is_ok_and(|height| height > before);
            if begun.elapsed() >= length && has_grown {
                return true;
            }
            if begun.elapsed() > length + AGREEMENT {
                report.violations.push(format!("no certified block within {AGREEMENT:?} under load"));
                return false;
            }
        }
    }

    /// Returns the milliseconds from `begun` until `node` has a certified block above height `before`.
    /// Transfers are kept pending throughout.
    async fn time_next_block(
        &mut self,
        node: usize,
        before: u64,
        begun: Instant,
        report: &mut SoakReport,
    ) -> Result<Option<u64>, TestnetError> {
        self.time_next_block_after_term(None, node, before, begun, report).await
    }

    /// Returns the milliseconds from `begun` until `node` has a final block above height `before`. If `term`
    /// (a view or ballot number) is given, only blocks that become final in a later term count.
    async fn time_next_block_after_term(
        &mut self,
        term: Option<u64>,
        node: usize,
        mut before: u64,
        begun: Instant,
        report: &mut SoakReport,
    ) -> Result<Option<u64>, TestnetError> {
        let client = self.clients[node].clone();
        let mut loaded: Option<Instant> = None;
        loop {
            let status = client.status().await?;
            let now = status.settled_height.0;
            if term.is_some_and(|old| leads(&status.facts).is_none_or(|(term, _)| term <= old)) {
                before = before.max(now);
            }
            if now > before {
                report.height = report.height.max(now);
                return Ok(Some(milliseconds(begun.elapsed())));
            }
            if begun.elapsed() > AGREEMENT {
                report
                    .violations
                    .push(format!("no certified block within {AGREEMENT:?} at {}", client.name()));
                return Ok(None);
            }
            if loaded.is_none_or(|at| at.elapsed() > RELOAD) {
                // Acknowledged transfers free up the window for new ones.
                self.load.observe(&client).await;
                self.load.submit(&client).await;
                loaded = Some(Instant::now());
            }
            tokio::time::sleep(GLANCE).await;
        }
    }

    /// Returns the latest leader term and the index of the leader's node. EPaxos has neither, so a random
    /// node is returned without a term.
    async fn current_leader(&mut self) -> Result<Option<(Option<u64>, usize)>, TestnetError> {
        if self.clients[0].status().await?.ordering == Ordering::EPaxos.name() {
            return Ok(Some((None, self.rng.below(self.nodes.len() as u64) as usize)));
        }
        let mut newest = None;
        for client in &self.clients {
            newest = newest.max(leads(&client.status().await?.facts));
        }
        let Some((term, primary)) = newest else { return Ok(None) };
        let members = self.clients[0].validators().await?.members;
        let name =
            members.into_iter().find(|member| u64::from(member.index) == primary).map(|member| member.name);
        let node = self.nodes.iter().position(|node| Some(&node.name) == name.as_ref());
        Ok(node.map(|node| (Some(term), node)))
    }

    async fn is_voting(&self, node: usize) -> Result<bool, TestnetError> {
        let status = self.clients[node].status().await?;
        Ok(status.facts.get("votes").is_some_and(|votes| votes == "true"))
    }

    /// Waits until all nodes agree on a certified block at or above the greatest height seen so far.
    async fn wait_for_certified_agreement(&mut self, report: &mut SoakReport) -> Result<(), TestnetError> {
        let begun = Instant::now();
        loop {
            let mut heights = Vec::new();
            for client in &self.clients {
                heights.push(fetch_settled_height(client).await?);
            }
            let lowest = heights.iter().copied().min().unwrap_or(0);
            if lowest >= report.height && all_agree_at_height(&self.clients, lowest).await? {
                report.height = lowest;
                return Ok(());
            }
            if begun.elapsed() > AGREEMENT {
                let problem = format!("the nodes did not agree within {AGREEMENT:?}: certified {heights:?}");
                report.violations.push(problem);
                return Ok(());
            }
            tokio::time::sleep(GLANCE).await;
        }
    }
}

/// Extracts the current leader's term (a view, a ballot's round or a Zab epoch) and its validator index from
/// the key-value details in a node's status.
pub fn leads(facts: &BTreeMap<String, String>) -> Option<(u64, u64)> {
    // A ballot is written as ROUND.LEADER.
    let number = |name: &str| facts.get(name)?.split('.').next()?.parse::<u64>().ok();
    let terms = [("view", "primary"), ("ballot", "primary"), ("ballot", "leader"), ("zab_epoch", "leader")];
    terms.into_iter().find_map(|(term, leader)| number(term).zip(number(leader)))
}

async fn fetch_settled_height(client: &Client) -> Result<u64, TestnetError> {
    Ok(client.status().await?.settled_height.0)
}
