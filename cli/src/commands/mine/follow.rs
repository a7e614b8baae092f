//! Fetches block templates by long-polling the preferred node. If that node fails, the poller moves to the
//! next one, and switches back when a preferred node responds again.

use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};

use synod_api::codes;
use synod_api::types::{BlockReference, BlockView, ErrorCode, StatusView, TemplateView};
use synod_client::failure::{Exit, Failure};
use synod_miner::Report;
use synod_types::{Address, B256, Height, U256};

use crate::client::{CallError, Node};
use crate::mining::earnings::Earnings;

/// The delay before retrying after every node has failed to provide a block template.
const RETRY: Duration = Duration::from_secs(1);
/// The interval between checks on whether a more preferred node has recovered.
const LOOK_BACK: Duration = Duration::from_secs(5);
/// How often to estimate the network's hash rate.
const ESTIMATE: Duration = Duration::from_secs(10);
/// The number of recent blocks used to estimate the network's hash rate.
const ESTIMATED_BLOCKS: u64 = 30;

/// An event that a background thread sends to the miner's main loop.
pub(super) enum Event {
    /// A new block template, with the index of the node that provided it.
    Template(usize, Box<TemplateView>),
    /// The node with this index failed to provide a block template.
    NoTemplate(usize, CallError),
    /// The network's hash rate, estimated from its last blocks, in hashes per second.
    NetworkRate(u64),
    /// The account's mining rewards, or `None` if no node responded.
    Earnings(Option<Earnings>),
    /// The status of the first node that responds, with its index.
    Status(usize, Box<StatusView>),
    /// A mining thread found a solution or exhausted its search space.
    Search(Report),
}

/// The background task that polls the nodes for new block templates.
pub(super) struct Follower<'a> {
    /// The nodes to mine for, in order of preference. Never empty.
    pub(super) nodes: &'a [Node],
    /// The genesis hash of the network to mine on.
    pub(super) genesis_hash: B256,
    /// The account that receives the mining rewards.
    pub(super) reward_to: Address,
    /// The channel that delivers templates and errors to the miner's main loop.
    pub(super) events: SyncSender<Event>,
}

impl Follower<'_> {
    /// Requests a new template whenever the current one becomes outdated, until Ctrl-C or the end of the main
    /// loop.
    pub(super) fn run(&self) {
        let mut at = 0;
        let mut failures = 0;
        let mut current: Option<String> = None;
        let mut looked_back = Instant::now();
        let mut estimated = None;
        loop {
            if at > 0 && looked_back.elapsed() >= LOOK_BACK {
                looked_back = Instant::now();
                if let Some(better) = (0..at).find(|index| self.check_node(*index).is_ok()) {
                    at = better;
                    current = None;
                }
            }
            let sent = match self.fetch_template(at, current.as_deref()) {
                Ok(template) if current.as_ref() == Some(&template.template_id) => continue,
                Ok(template) => {
                    failures = 0;
                    current = Some(template.template_id.clone());
                    self.events.send(Event::Template(at, Box::new(template)))
                }
                Err(CallError::Interrupted) => return,
                Err(error) => {
                    current = None;
                    failures += 1;
                    let failed = at;
                    at = (at + 1) % self.nodes.len();
                    self.events.send(Event::NoTemplate(failed, error))
                }
            };
            // Fail over immediately, and pause only after every node has failed in turn.
            let is_round = failures > 0 && failures % self.nodes.len() == 0;
            if sent.is_err() || (is_round && self.nodes[at].pause(RETRY).is_err()) {
                return;
            }
            if failures == 0 && estimated.is_none_or(|at: Instant| at.elapsed() >= ESTIMATE) {
                estimated = Some(Instant::now());
                let rate = self
                    .estimate_network_hash_rate(at)
                    .map_or(Ok(()), |rate| self.events.send(Event::NetworkRate(rate)));
                if rate.is_err() {
                    return;
                }
            }
        }
    }

    fn fetch_template(&self, index: usize, current: Option<&str>) -> Result<TemplateView, CallError> {
        if current.is_none() {
            self.check_node(index)?;
        }
        let node = &self.nodes[index];
        match node.template(self.reward_to, current) {
            // The node has too many long polls open, so fall back to periodic polling.
            Err(CallError::Refused(refusal)) if refusal.code == ErrorCode::Busy && current.is_some() => {
                node.pause(RETRY)?;
                node.template(self.reward_to, None)
            }
            result => result,
        }
    }

    /// Checks that the node at `index` responds and has the expected genesis.
    fn check_node(&self, index: usize) -> Result<(), CallError> {
        let node = &self.nodes[index];
        let status = node.status()?;
        if status.genesis_hash == self.genesis_hash {
            return Ok(());
        }
        let message = format!("the node at {} belongs to another network", node.url());
        let failure = Failure::new(Exit::Failed, codes::WRONG_NETWORK, message);
        Err(CallError::Silent(failure.hint("all nodes in --rpc must belong to the same network")))
    }

    /// Estimates the network's hash rate from the last blocks.
    fn estimate_network_hash_rate(&self, index: usize) -> Option<u64> {
        let node = &self.nodes[index];
        let last = node.block(BlockReference::Latest, false).ok()?;
        let from = last.height.0.checked_sub(1)?.saturating_sub(ESTIMATED_BLOCKS - 1);
        let first = node.block(BlockReference::Height(Height(from)), false).ok()?;
        hash_rate_between(&first, &last)
    }
}

fn hash_rate_between(first: &BlockView, last: &BlockView) -> Option<u64> {
    let milliseconds = last.time.0.checked_sub(first.time.0).filter(|milliseconds| *milliseconds > 0)?;
    let hashes = last.work.checked_sub(first.work)?;
    let rate = hashes.checked_mul(U256::from(1_000))? / U256::from(milliseconds);
    u64::try_from(rate).ok()
}
