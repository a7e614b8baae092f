//! `synod testnet soak`: repeatedly kills nodes with SIGKILL under load, and checks that nothing is lost.
//!
//! The steps depend on the consensus protocol. On [`mined`] chains, blocks settle by depth. A [`committee`]
//! finalises blocks with certificates, and has a primary. In both cases, every killed node must restart,
//! every node must keep every acknowledged transfer (A5, in a run without partitions), and all nodes must
//! have the same block and state root (A12). No node may harm its [`links`] to the others.
//!
//! Progress is saved in the network's directory after every round, so that an interrupted test can resume.
//!
//! On a committee, the soak also pauses a member, stops enough members to lose the quorum, and deletes a
//! member's data.

mod block_gaps;
mod committee;
mod linearizability;
mod links;
mod mined;

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_api::types::BlockReference;
use synod_types::Height;

pub use self::committee::{CommitteeReport, leads};
use self::links::LinkCheck;
use crate::client::Client;
use crate::error::TestnetError;
use crate::folder::file_error;
use crate::load::{Acknowledged, Load};
use crate::network::Testnet;

/// The options of a soak test.
#[derive(Debug, Clone)]
pub struct SoakOptions {
    /// The number of times to kill a node. Under a committee, this counts kills of the primary.
    pub kills: u32,
    /// The seed that determines which nodes are killed, and when.
    pub seed: u64,
    /// The number of dev accounts that send transfers.
    pub payers: u8,
    /// The time for which one committee member is suspended.
    pub pause: Duration,
    /// The time for which the committee is left without a quorum.
    pub outage: Duration,
}

/// The results of a soak test.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct SoakReport {
    /// The seed that determined which nodes were killed, and when.
    pub seed: u64,
    /// The number of kills so far.
    pub kills: u32,
    /// The number of times that all nodes were killed at once.
    pub kills_of_all: u32,
    /// The number of submitted transfers.
    pub submitted: u64,
    /// The number of acknowledged transfers: final under a committee, or six blocks deep under proof of work.
    pub acknowledged: u64,
    /// The longest time that a killed node took to restart, in milliseconds.
    pub slowest_return_ms: u64,
    /// The greatest chain height observed.
    pub height: u64,
    /// The results that are specific to a committee, or `None` under proof of work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committee: Option<CommitteeReport>,
    /// A description of each safety or liveness violation that the test found.
    pub violations: Vec<String>,
}

/// The timeout for the nodes to agree and make progress after a fault.
const AGREEMENT: Duration = Duration::from_mins(2);
/// Under proof of work, the timeout is at least this many block intervals. Chance does not delay six blocks so long.
const AGREEMENT_INTERVALS: u64 = 30;
/// After each injected failure, the soak test checks that every node still has this many of the most recently
/// confirmed transfers.
const LATELY: usize = 500;
const POLL: Duration = Duration::from_millis(100);

/// Runs or resumes a soak test on a running network. Calls `progress` after every round.
///
/// # Errors
/// Fails if the network does not respond or cannot be started. Violations are returned in the report, not as
/// errors.
pub async fn soak(
    testnet: &Testnet,
    options: &SoakOptions,
    progress: impl FnMut(&SoakReport),
) -> Result<SoakReport, TestnetError> {
    let state = testnet.root().join("soak.json");
    let mut report = load_or_new_report(&state, options);
    let nodes = testnet.endpoints()?.nodes;
    let clients = nodes.iter().map(Client::of).collect::<Result<Vec<_>, _>>()?;
    let status = clients[0].status().await?;
    let has_committee = status.ordering != "pow";
    let spacing_seconds: u64 =
        status.facts.get("spacing_seconds").and_then(|seconds| seconds.parse().ok()).unwrap_or_default();
    let rule = if has_committee { Acknowledged::Settled } else { Acknowledged::Deep };
    let mut soak = Soak {
        testnet,
        link_check: LinkCheck::begin(&nodes).await?,
        nodes,
        load: Load::new(&clients[0], options.payers, rule).await?,
        clients,
        earlier: (report.submitted, report.acknowledged),
        rng: Rng(options.seed ^ u64::from(report.kills).wrapping_mul(0x9e37_79b9_7f4a_7c15)),
        state: state.clone(),
        block_timeout: AGREEMENT
            .max(Duration::from_secs(spacing_seconds.saturating_mul(AGREEMENT_INTERVALS))),
        progress,
    };
    if has_committee {
        soak.run_committee_phases(options, &mut report).await?;
    } else {
        soak.run_mining_rounds(options, &mut report).await?;
    }
    // The test is finished, so the next test must not resume it.
    let _ = std::fs::remove_file(&state);
    Ok(report)
}

/// The state of a running soak test.
struct Soak<'a, F> {
    testnet: &'a Testnet,
    nodes: Vec<crate::folder::Endpoint>,
    clients: Vec<Client>,
    load: Load,
    link_check: Option<LinkCheck>,
    /// The numbers of submitted and acknowledged transfers from before this test was interrupted and resumed.
    earlier: (u64, u64),
    rng: Rng,
    state: PathBuf,
    /// The timeout of a wait that needs new blocks.
    block_timeout: Duration,
    progress: F,
}

impl<F: FnMut(&SoakReport)> Soak<'_, F> {
    /// Saves the soak test's results so far, so that an interrupted test can resume, and passes them to the
    /// progress callback.
    fn save_progress(&mut self, report: &mut SoakReport) -> Result<(), TestnetError> {
        self.update_transfer_counts(report);
        save(&self.state, report)?;
        (self.progress)(report);
        Ok(())
    }

    fn update_transfer_counts(&self, report: &mut SoakReport) {
        report.submitted = self.earlier.0 + self.load.submitted();
        report.acknowledged = self.earlier.1 + self.load.acknowledged().len() as u64;
    }

    /// Waits until all pending transfers are confirmed, and checks that every node has every confirmed
    /// transfer. The soak test also fails if no transfer was confirmed, because it has then checked nothing.
    async fn wait_for_confirmations(&mut self, report: &mut SoakReport) -> Result<(), TestnetError> {
        let begun = std::time::Instant::now();
        let timeout = self.block_timeout;
        self.load.offer_again(&self.clients[0]).await;
        while self.load.waiting() > 0 && begun.elapsed() < timeout {
            self.load.observe(&self.clients[0]).await;
            tokio::time::sleep(POLL).await;
        }
        self.update_transfer_counts(report);
        if self.load.waiting() > 0 && self.load.rule() == Acknowledged::Settled {
            let waiting = self.load.waiting();
            report.violations.push(format!("{waiting} transfers were not acknowledged within {timeout:?}"));
        }
        if report.acknowledged == 0 {
            report.violations.push(format!("no transfer was acknowledged within {timeout:?}"));
        }
        self.check_newest_acknowledged(usize::MAX, report).await
    }

    /// Checks after an injected failure that every node still has the most recently confirmed transfers. All
    /// transfers are checked only at the end of the soak test, because the cost of that check grows with the
    /// test's length.
    async fn check_acknowledged(&mut self, report: &mut SoakReport) -> Result<(), TestnetError> {
        self.check_newest_acknowledged(LATELY, report).await
    }

    async fn check_newest_acknowledged(
        &mut self,
        count: usize,
        report: &mut SoakReport,
    ) -> Result<(), TestnetError> {
        self.load.observe(&self.clients[0]).await;
        if let Some(check) = &self.link_check {
            report.violations.extend(check.violations(&self.nodes).await?);
        }
        for client in &self.clients {
            if !self.wait_for_acknowledged_height(client, report).await? {
                continue;
            }
            for id in self.load.denied(client, count).await? {
                report
                    .violations
                    .push(format!("{} does not have {id}, which was acknowledged", client.name()));
            }
        }
        Ok(())
    }

    /// Waits until a node has the highest block with an acknowledged transfer, so that a lagging node is not
    /// mistaken for one that lost data. On timeout, records a violation and returns false.
    async fn wait_for_acknowledged_height(
        &self,
        client: &Client,
        report: &mut SoakReport,
    ) -> Result<bool, TestnetError> {
        let highest = self.load.told().last().map_or(0, |&(_, height)| height);
        let begun = std::time::Instant::now();
        loop {
            let status = client.status().await?;
            let has = match self.load.rule() {
                Acknowledged::Settled => status.settled_height,
                Acknowledged::Deep => status.head.height,
            };
            if has.0 >= highest {
                return Ok(true);
            }
            if begun.elapsed() > AGREEMENT {
                let name = client.name();
                report.violations.push(format!(
                    "{name} is only at height {} {AGREEMENT:?} after height {highest} was final",
                    has.0
                ));
                return Ok(false);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Starts a node that was killed or stopped, and records how long it took.
    fn restart_node(&self, node: &str, report: &mut SoakReport) {
        let back = std::time::Instant::now();
        match self.testnet.start(node) {
            Ok(_) => report.slowest_return_ms = report.slowest_return_ms.max(milliseconds(back.elapsed())),
            Err(error) => report.violations.push(format!("{node} did not restart: {error}")),
        }
    }
}

fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Returns true if all nodes have the same block hash and state root at `height`.
async fn all_agree_at_height(clients: &[Client], height: u64) -> Result<bool, TestnetError> {
    let mut seen = Vec::new();
    for client in clients {
        let block = client.block(BlockReference::Height(Height(height))).await?;
        seen.push((block.hash, block.commitment.state_root));
    }
    Ok(seen.array_windows().all(|[previous, next]| previous == next))
}

fn load_or_new_report(state: &Path, options: &SoakOptions) -> SoakReport {
    let fresh = SoakReport { seed: options.seed, ..SoakReport::default() };
    let Ok(text) = std::fs::read_to_string(state) else { return fresh };
    serde_json::from_str(&text)
        .ok()
        .filter(|report: &SoakReport| report.seed == options.seed)
        .unwrap_or(fresh)
}

fn save(state: &PathBuf, report: &SoakReport) -> Result<(), TestnetError> {
    let text = serde_json::to_string_pretty(report).expect("reports serialize");
    std::fs::write(state, text).map_err(|source| file_error(state, source))
}

/// A small random number generator (splitmix64). The same seed gives a soak test the same choices, though not
/// the same timing.
struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut word = self.0;
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (word ^ (word >> 31)) % bound
    }
}
