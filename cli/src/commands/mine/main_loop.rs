//! The main loop of `synod mine` searches the latest block template, and submits each solution to the node
//! that provided the template.

use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use synod_api::codes;
use synod_api::diagnosis::of_starved_miner;
use synod_api::types::{Concern, ErrorCode, SolveOutcome, StatusView, TemplateView};
use synod_client::failure::{Failure, Outcome};
use synod_consensus_core::pow::Target;
use synod_miner::{HashRate, JobId, Miner, Report, Snapshot, Solution, StarvationMeter};
use synod_types::address::format_address;
use synod_types::{Address, U256, UnixMillis};
use synod_wallet::payments::draft::Wei;

use super::follow::Event;
use super::report::{self, Found, Mined, MiningProgress, NodeChanged, Stale};
use crate::client::{CallError, Node, interrupt, is_transient};
use crate::context::Context;
use crate::mining::earnings::Earnings;
use crate::mining::job::{self, EXTRA_NONCES};
use crate::notices::{Notices, insert_local_data_directory};
use crate::progress::Progress;

/// The interval between updates of the displayed hash rate.
const TICK: Duration = Duration::from_millis(500);
/// The interval between progress objects in the `--json` output.
const LINES: Duration = Duration::from_secs(5);

/// The state of the miner's main loop: the current block template and the statistics of the run.
pub(super) struct MiningLoop<'a> {
    context: &'a Context,
    nodes: &'a [Node],
    miner: &'a Miner,
    reward_to: Address,
    progress: Progress,
    begun: Instant,
    ticked: Snapshot,
    progress_printed_at: Instant,
    first_extra_nonce: u64,
    jobs: u64,
    /// The block template being mined, with the index of the node that provided it.
    template: Option<(usize, Box<TemplateView>)>,
    /// The index of the node that provided the latest block template.
    node: Option<usize>,
    /// For each node, the last error shown for a failed block template request, kept to avoid printing it
    /// again. Digits are removed, so that errors that differ only in a number count as the same.
    reported: Vec<String>,
    network_rate: Option<u64>,
    earnings: Option<Earnings>,
    notices: Notices,
    starvation_meter: StarvationMeter,
    /// The warning that other programs leave this miner almost no CPU time.
    starvation: Option<Concern>,
    /// The time at which mining started, according to the node's clock.
    since: Option<UnixMillis>,
    found: u64,
    stale: u64,
}

impl<'a> MiningLoop<'a> {
    pub(super) fn new(context: &'a Context, nodes: &'a [Node], miner: &'a Miner, reward_to: Address) -> Self {
        let mut random = [0; 7];
        // A random start keeps miners that share a node from searching the same headers. Without randomness,
        // they merely duplicate work.
        let _ = getrandom::fill(&mut random);
        let first_extra_nonce = random.iter().fold(0, |sum, byte| (sum << 8) | u64::from(*byte));
        Self {
            context,
            nodes,
            miner,
            reward_to,
            progress: context.output.progress("waiting for a template"),
            begun: Instant::now(),
            ticked: miner.snapshot(),
            progress_printed_at: Instant::now(),
            first_extra_nonce,
            jobs: 0,
            template: None,
            node: None,
            reported: vec![String::new(); nodes.len()],
            network_rate: None,
            earnings: None,
            notices: Notices::immediate(),
            starvation_meter: StarvationMeter::default(),
            starvation: None,
            since: None,
            found: 0,
            stale: 0,
        }
    }

    /// Mines until Ctrl-C, or until `blocks` blocks are found.
    pub(super) fn run(&mut self, events: &Receiver<Event>, blocks: Option<u64>) -> Outcome<()> {
        while blocks.is_none_or(|blocks| self.found < blocks) && !interrupt::flag().load(Ordering::Relaxed) {
            match events.recv_timeout(TICK) {
                Ok(Event::Template(node, template)) => self.start_search(node, template)?,
                Ok(Event::NoTemplate(node, error)) => self.handle_template_error(node, error)?,
                Ok(Event::Earnings(earnings)) => self.report_earnings(earnings),
                Ok(Event::Status(node, status)) => self.report_notices(&self.nodes[node], *status),
                Ok(Event::NetworkRate(rate)) => self.network_rate = Some(rate),
                Ok(Event::Search(Report::Solved(solution))) => self.submit_solution(&solution)?,
                Ok(Event::Search(Report::Exhausted(_))) => self.renew_template()?,
                // The last renewal has failed, and the long poll may not return for a long time.
                Err(RecvTimeoutError::Timeout) if self.template.is_none() => self.renew_template()?,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
            }
            self.update_progress();
        }
        Ok(())
    }

    fn start_search(&mut self, node: usize, template: Box<TemplateView>) -> Outcome<()> {
        let searched = self.template.as_ref().map(|(_, searched)| &searched.template_id);
        if searched == Some(&template.template_id) {
            return Ok(());
        }
        self.jobs += 1;
        self.reported[node].clear();
        // If a template is searched again after a stale solution, the search continues with new extra nonces.
        let first = self.first_extra_nonce + self.jobs * EXTRA_NONCES;
        self.miner.search(job::of_template(&template, JobId(self.jobs), first)?);
        self.template = Some((node, template));
        if self.node.replace(node) != Some(node) && self.nodes.len() > 1 {
            self.report_node_change(Some(node), None);
        }
        Ok(())
    }

    /// Handles a failed template request. Mining continues if the current template came from a different
    /// node.
    fn handle_template_error(&mut self, node: usize, error: CallError) -> Outcome<()> {
        if self.is_fatal(&error) {
            return Err(error.into());
        }
        if self.template.as_ref().is_some_and(|(of, _)| *of != node) {
            return Ok(());
        }
        self.miner.clear();
        self.template = None;
        let hint = if let CallError::Refused(refusal) = &error { refusal.hint.clone() } else { None };
        let reason = Failure::from(error).to_string();
        let kind = if hint.is_some() {
            reason.replace(|letter: char| letter.is_ascii_digit(), "")
        } else {
            "silent".to_owned()
        };
        self.progress.set_message(format!("{reason}; waiting"));
        // Report each problem once, rather than on every retry.
        if self.node.take().is_some() || self.reported[node] != kind {
            self.reported[node] = kind;
            self.report_node_change(
                None,
                Some(hint.map_or(reason.clone(), |hint| format!("{reason}; {hint}"))),
            );
        }
        Ok(())
    }

    fn submit_solution(&mut self, solution: &Solution) -> Outcome<()> {
        let is_current = solution.job == JobId(self.jobs);
        let solved = if is_current { self.template.take() } else { None };
        let Some((node, template)) = solved else {
            self.report_stale_solution("a new block arrived first".to_owned());
            return Ok(());
        };
        let extra_nonce = solution.extra_nonce;
        let time = solution.time_s();
        let nonce = solution.nonce();
        match self.nodes[node].submit_solution(&template.template_id, extra_nonce, time, nonce) {
            Ok(view) if view.outcome == SolveOutcome::Accepted => {
                let block_hash = view.block_hash.map_or_default(|hash| hash.to_string());
                self.report_found_block(node, &template, block_hash);
            }
            Ok(view) if view.outcome == SolveOutcome::Wrong => {
                let reason = view.reason.unwrap_or_default();
                return Err(Failure::failed(
                    codes::WRONG_SOLUTION,
                    format!("the node rejected a solution: {reason}"),
                ));
            }
            Ok(view) => self
                .report_stale_solution(view.reason.unwrap_or_else(|| "another miner was faster".to_owned())),
            Err(CallError::Interrupted) => self.report_stale_solution("interrupted".to_owned()),
            Err(error) if self.is_fatal(&error) => return Err(error.into()),
            // The outage may be brief, so count the solution as stale and keep going.
            Err(error) => self.report_stale_solution(Failure::from(error).to_string()),
        }
        self.renew_template()
    }

    /// Fetches a new block template immediately, after the current one is solved or exhausted. Waiting for
    /// the background long poll could leave the miner idle until someone else finds a block.
    fn renew_template(&mut self) -> Outcome<()> {
        let Some(node) = self.node else { return Ok(()) };
        match self.nodes[node].template(self.reward_to, None) {
            Ok(template) => self.start_search(node, Box::new(template)),
            Err(error) if self.is_fatal(&error) => Err(error.into()),
            // The main loop tries again, unless the polling thread delivers a template first.
            Err(_) => Ok(()),
        }
    }

    /// Returns true if a failed request must end the miner.
    ///
    /// Before the first template, any lasting refusal is a mistake in the setup. Afterwards the miner may be
    /// unattended, and a node that stops, starts or is upgraded can respond with any error. Only a rejected access
    /// token or certificate is then fatal. With several nodes, the miner fails over instead.
    fn is_fatal(&self, error: &CallError) -> bool {
        if self.nodes.len() > 1 {
            return false;
        }
        match error {
            CallError::Denied(_) => true,
            CallError::Refused(refusal) if self.jobs == 0 => !is_transient(refusal.code),
            CallError::Refused(refusal) => refusal.code == ErrorCode::Unauthorized,
            _ => false,
        }
    }

    fn report_found_block(&mut self, node: usize, template: &TemplateView, block_hash: String) {
        self.found += 1;
        let found = Found {
            event: "found",
            height: template.height.0,
            block_hash,
            pays: Wei(template.pays),
            seconds: self.begun.elapsed().as_secs(),
            node: self.nodes[node].url().to_string(),
        };
        if self.context.output.is_json() {
            self.context.output.print_json_line(&found);
        } else {
            self.progress.suspend(|| self.context.output.result(&found));
        }
    }

    /// Prints the account's rewards when their amounts have changed.
    fn report_earnings(&mut self, earnings: Option<Earnings>) {
        let Some(new) = earnings else { return };
        if new.differs_from(self.earnings.replace(new)) {
            self.progress.suspend(|| self.context.output.note(new));
        }
    }

    /// Reports the warnings of the node and of this miner, and chain reorganisations that have dropped blocks,
    /// rewards or payments since mining started.
    pub(super) fn report_notices(&mut self, node: &Node, mut status: StatusView) {
        let since = *self.since.get_or_insert(status.clock);
        insert_local_data_directory(&mut status, node);
        status.concerns.iter_mut().for_each(attribute_to_built_in_miner);
        // If the node's own miner is starved too, only the first warning is shown.
        if let Some(starvation) = &self.starvation {
            status.concerns.insert(0, starvation.clone());
        }
        let mut notices = self.notices.warning_changes(&status);
        notices.extend(self.notices.unreported_reorganisations(node, &status, since));
        for notice in notices {
            report::print_event(self.context, Some(&self.progress), &notice);
        }
    }

    fn report_stale_solution(&mut self, reason: String) {
        self.stale += 1;
        report::print_event(self.context, Some(&self.progress), &Stale { event: "stale", reason });
    }

    fn report_node_change(&self, node: Option<usize>, reason: Option<String>) {
        let node = node.map(|node| self.nodes[node].url().to_string());
        report::print_event(self.context, Some(&self.progress), &NodeChanged { event: "node", node, reason });
    }

    /// Updates the progress line twice a second. With `--json`, also prints a progress object every five
    /// seconds.
    fn update_progress(&mut self) {
        let now = self.miner.snapshot();
        if now.at.saturating_duration_since(self.ticked.at) < TICK {
            return;
        }
        let going = self.current_progress(&now);
        self.ticked = now;
        self.starvation = self.starvation_meter.sample(self.miner.activity()).map(|percent| {
            of_starved_miner(
                "this miner",
                percent,
                "add --priority normal, or set SYNOD_MINE_PRIORITY=normal",
            )
        });
        self.progress.set_message(going.to_string());
        if self.context.output.is_json() && self.progress_printed_at.elapsed() >= LINES {
            self.progress_printed_at = Instant::now();
            self.context.output.print_json_line(&going);
        }
    }

    fn current_progress(&self, now: &Snapshot) -> MiningProgress {
        let rate = now.total_since(&self.ticked).per_second() as u64;
        let expected =
            self.template.as_ref().and_then(|(_, template)| expected_seconds_per_block(template, rate));
        // The network's rate comes from recent blocks, so it may not include this miner yet.
        let share = |network: u64| 100.0 * rate as f64 / network.max(rate).max(1) as f64;
        MiningProgress {
            event: "progress",
            hash_rate: rate,
            hash_rates: now
                .since(&self.ticked)
                .into_iter()
                .map(HashRate::per_second)
                .map(|rate| rate as u64)
                .collect(),
            earnings: self.earnings,
            accepted: self.found,
            stale: self.stale,
            expected_seconds: expected,
            network_hash_rate: self.network_rate,
            network_share: self.network_rate.map(share),
            node: self.node.map(|node| self.nodes[node].url().to_string()),
        }
    }

    pub(super) fn totals(&self) -> Mined {
        let hashes = self.miner.snapshot().total();
        let elapsed = self.begun.elapsed();
        Mined {
            event: "stopped",
            blocks: self.found,
            stale: self.stale,
            hashes,
            hash_rate: (hashes as f64 / elapsed.as_secs_f64().max(0.001)) as u64,
            seconds: elapsed.as_secs(),
            reward_to: format_address(&self.reward_to),
            earnings: self.earnings,
        }
    }
}

fn expected_seconds_per_block(template: &TemplateView, rate: u64) -> Option<u64> {
    let work = Target::from_compact(template.bits).ok()?.work().0;
    u64::try_from(work.checked_div(U256::from(rate))?).ok()
}

/// Rewords the node's warning about its own miner, which the user of `synod mine` would take for this process.
fn attribute_to_built_in_miner(concern: &mut Concern) {
    if concern.code == codes::MINER_STARVED {
        concern.sentence =
            concern.sentence.replace("this node's miner", "the node's built-in miner (not this command)");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nodes_starved_miner_is_told_apart_from_this_one() {
        let mut concern = of_starved_miner("this node's miner", 5, "");
        attribute_to_built_in_miner(&mut concern);
        assert!(concern.sentence.starts_with("the node's built-in miner"), "{}", concern.sentence);
    }
}
