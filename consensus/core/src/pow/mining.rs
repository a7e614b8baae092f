//! Manages block templates for mining. A template is built on the tip, refreshed for the timestamp and new
//! transactions, and dropped when the tip moves (POW-11).
//!
//! The protocol does not search for nonces itself. It requests a template from the ledger, and passes it to
//! the built-in miner or, over RPC, to external miners. A solution is treated like any other block. Mining
//! pauses while the bodies of a longer chain are being fetched, because the tip is about to change.

use synod_types::{BlockHash, Height, mutant};

use super::body::Body;
use super::header::check_work;
use super::messages::Job;
use super::orphans::ReceivedHeader;
use super::timers::TimerKind;
use super::{Cx, ProofOfWork};
use crate::effects::Effect;
use crate::time::Time;

/// The state of mining.
#[derive(Debug, Default)]
pub(super) struct MiningState {
    /// The block on top of which this node is mining, or `None` if it is not mining.
    parent: Option<BlockHash>,
    assembled_at: Time,
    timer: Option<Time>,
}

impl MiningState {
    pub(super) fn is_on(&self) -> bool {
        self.parent.is_some()
    }
}

impl ProofOfWork {
    /// Replaces the template when the tip has moved.
    pub(super) fn mine_on_tip(&mut self, cx: &mut Cx<'_>) {
        if !self.config.mines {
            return;
        }
        let tip = self.tree.tip().header.hash();
        if self.mining.parent == Some(tip) || (mutant!("pow-11-stale-template") && self.mining.is_on()) {
            return;
        }
        let is_switching = self.chain.is_busy() && self.tree.tip().work < self.advertised.work;
        if self.mining.parent.take().is_some() {
            cx.effect(Effect::Cancel);
        }
        // The tip is about to change, so a block on it would only compete with a heavier branch.
        if is_switching || self.is_syncing() {
            return;
        }
        self.mining.parent = Some(tip);
        self.request_template(cx);
    }

    /// Requests a block template on top of the current tip.
    fn request_template(&mut self, cx: &mut Cx<'_>) {
        let tip = self.tree.tip();
        let parent = self.tree.parent_context(tip.header.hash()).expect("the tip is known");
        let after_median = parent.as_parent().median_time.saturating_add(1);
        let early_ms = (u64::from(after_median) * 1000).saturating_sub(cx.wall().0);
        if early_ms > 0 {
            // The block's time would be in the future. Many such blocks would compete for the same second,
            // and none of them would win.
            self.set_template_timer(cx.now().plus_ms(early_ms));
            return;
        }
        // Nodes that accepted the parent's time accept it again, so a miner whose clock is behind need not
        // wait.
        let lowest = if self.config.rules.monotonic_time { parent.time } else { 0 };
        let earliest = after_median.max(lowest);
        let bits = self.config.rules.next_target(&parent.as_parent()).to_compact();
        cx.effect(Effect::Start(Job::Assemble {
            parent: parent.hash,
            height: Height(parent.height + 1),
            bits,
            earliest,
        }));
        self.mining.assembled_at = cx.now();
        self.set_template_timer(cx.now().plus_ms(self.config.limits.template_interval_ms));
    }

    fn set_template_timer(&mut self, at: Time) {
        if let Some(before) = self.mining.timer.replace(at) {
            self.timers.clear(before, TimerKind::Template);
        }
        self.timers.set(at, TimerKind::Template);
    }

    pub(super) fn on_template_timer(&mut self, cx: &mut Cx<'_>) {
        self.mining.timer = None;
        if self.mining.is_on() {
            self.request_template(cx);
        }
    }

    /// Requests a new block template after the mempool changes, subject to a rate limit.
    pub(super) fn on_mempool_change(&mut self, cx: &mut Cx<'_>) {
        if !self.mining.is_on() {
            return;
        }
        let due = self.mining.assembled_at.plus_ms(self.config.limits.template_pause_ms);
        if due <= cx.now() {
            self.request_template(cx);
        } else if self.mining.timer.is_none_or(|timer| timer > due) {
            self.set_template_timer(due);
        }
    }

    pub(super) fn on_assembled(&mut self, template: &Body, cx: &mut Cx<'_>) {
        // The tip may have moved while the ledger built the template, and work on the old tip is wasted
        // (POW-11).
        let is_current = self.mining.parent == Some(template.header().parent());
        if is_current {
            cx.effect(Effect::Start(Job::Search { template: template.bytes().clone() }));
        }
    }

    /// Handles a block solved by the built-in miner or an external miner. The block is treated like a block
    /// from a peer.
    pub(super) fn on_solved(&mut self, body: Body, cx: &mut Cx<'_>) {
        let header = *body.header();
        let is_solved = check_work(&header, self.config.rules.limit()).is_ok();
        // Solutions bypass the checks of peers' messages, so their proof of work must be checked here.
        if is_solved && body.mismatch().is_none() && self.tree.contains(header.parent()) {
            self.on_new_block(ReceivedHeader { header, body: Some(body), from: None, asked: false }, cx);
        }
    }
}
