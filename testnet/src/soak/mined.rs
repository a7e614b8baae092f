//! The soak test for proof of work. Each round puts load on the network, kills one node or all nodes at a
//! random moment, and restarts them. It then waits until all nodes agree on the block six below the lowest
//! tip.

use std::time::{Duration, Instant};

use super::{POLL, Soak, SoakOptions, SoakReport, all_agree_at_height};
use crate::client::Client;
use crate::error::TestnetError;
use crate::load::ACKNOWLEDGED_DEPTH;

impl<F: FnMut(&SoakReport)> Soak<'_, F> {
    /// Runs the soak test for proof of work: repeatedly kills and restarts nodes under load, until the
    /// requested number of kills is reached or a check fails.
    pub(super) async fn run_mining_rounds(
        &mut self,
        options: &SoakOptions,
        report: &mut SoakReport,
    ) -> Result<(), TestnetError> {
        while report.kills < options.kills && report.violations.is_empty() {
            self.kill_and_restart_round(report).await?;
            self.save_progress(report)?;
        }
        if report.violations.is_empty() {
            self.wait_for_confirmations(report).await?;
        }
        Ok(())
    }

    async fn kill_and_restart_round(&mut self, report: &mut SoakReport) -> Result<(), TestnetError> {
        let all = self.rng.below(4) == 0;
        let victim = self.rng.below(self.nodes.len() as u64) as usize;
        let names = self.nodes.iter().map(|node| node.name.clone());
        let victims: Vec<String> = if all { names.collect() } else { vec![self.nodes[victim].name.clone()] };
        // The load goes to a random node, perhaps the one that is killed.
        let busy = self.clients[self.rng.below(self.clients.len() as u64) as usize].clone();
        let moment = Duration::from_millis(200 + self.rng.below(1_800));
        let timeout = self.block_timeout;
        let begun = Instant::now();
        // The kill comes at a random moment, but only after there is a new block that could be lost.
        while begun.elapsed() < moment || !has_grown(&busy, report.height).await {
            self.load.submit(&busy).await;
            self.load.observe(&busy).await;
            if begun.elapsed() > timeout {
                report.violations.push(format!("no new block within {timeout:?} under load"));
                return Ok(());
            }
        }
        for node in &victims {
            self.testnet.stop(node, true)?;
        }
        report.kills += victims.len() as u32;
        report.kills_of_all += u32::from(all);
        for node in &victims {
            self.restart_node(node, report);
        }
        if report.violations.is_empty() {
            wait_for_convergence(&self.clients, timeout, report).await?;
            self.check_acknowledged(report).await?;
        }
        Ok(())
    }
}

async fn has_grown(client: &Client, height: u64) -> bool {
    client.status().await.is_ok_and(|status| status.head.height.0 > height)
}

/// Waits until the nodes have converged after a restart: the chain has grown, and all nodes have the same
/// block six blocks below the shortest chain's tip.
async fn wait_for_convergence(
    clients: &[Client],
    timeout: Duration,
    report: &mut SoakReport,
) -> Result<(), TestnetError> {
    let begun = Instant::now();
    let wanted = report.height + 1;
    loop {
        let mut heights = Vec::new();
        for client in clients {
            heights.push(client.status().await?.head.height.0);
        }
        let lowest = heights.iter().copied().min().unwrap_or(0);
        let highest = heights.iter().copied().max().unwrap_or(0);
        if lowest >= wanted && highest - lowest <= ACKNOWLEDGED_DEPTH {
            let common = lowest.saturating_sub(ACKNOWLEDGED_DEPTH);
            if all_agree_at_height(clients, common).await? {
                report.height = highest;
                return Ok(());
            }
        }
        if begun.elapsed() > timeout {
            report
                .violations
                .push(format!("the nodes did not agree within {timeout:?}: heights {heights:?}"));
            return Ok(());
        }
        tokio::time::sleep(POLL).await;
    }
}
