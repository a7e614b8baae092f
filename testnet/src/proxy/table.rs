//! The active faults, and what they mean for each link and each node.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::time::Duration;

use synod_node::faults::Switches;
use tokio::time::Instant;

use super::{Answer, Effect, Fault, Rule};

/// How many faults can be active at a time.
const MOST: usize = 64;
/// The name of the fault that a new one of its kind always replaces: a network has one partition.
const PARTITION: &str = "partition";

/// The active faults, the newest last.
#[derive(Debug, Default)]
pub(super) struct Table(Vec<Active>);

#[derive(Debug)]
struct Active {
    fault: Fault,
    ends: Option<Instant>,
}

/// The state of one direction of a link.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Conditions {
    /// Connections are closed and refused.
    pub(super) cut: bool,
    /// Data waits.
    pub(super) held: bool,
    /// Data arrives later.
    pub(super) delay: Duration,
    /// How many of 100 packets are lost.
    pub(super) loss: u8,
    /// How many of 100 pieces of data are damaged.
    pub(super) damage: u8,
    /// How much passes.
    pub(super) bytes_per_second: Option<NonZeroU64>,
}

/// The links that do not simply work.
pub(super) type Links = BTreeMap<(usize, usize), Conditions>;

/// The state of one node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct NodeState {
    pub(super) is_paused: bool,
    pub(super) is_down: bool,
    pub(super) switches: Switches,
}

impl Active {
    /// Whether `newer` does the same in all places of this fault, for as long or longer.
    fn is_covered_by(&self, newer: &Self) -> bool {
        let lasts = match (self.ends, newer.ends) {
            (_, None) => true,
            (None, Some(_)) => false,
            (Some(own), Some(other)) => own <= other,
        };
        let own = &self.fault;
        let other = &newer.fault;
        own.name == other.name
            && (own.name == PARTITION
                || lasts
                    && own.links.iter().all(|link| other.links.contains(link))
                    && own.nodes.iter().all(|node| other.nodes.contains(node)))
    }
}

impl Table {
    /// Begins a fault.
    ///
    /// # Errors
    /// There are too many.
    pub(super) fn begin(&mut self, fault: Fault, now: Instant) -> Result<(), String> {
        let ends = fault.ends_in_ms.and_then(|ms| now.checked_add(Duration::from_millis(ms)));
        let newer = Active { fault, ends };
        self.0.retain(|active| !active.is_covered_by(&newer));
        if self.0.len() >= MOST {
            return Err(format!("{MOST} faults are active: heal some first"));
        }
        self.0.push(newer);
        Ok(())
    }

    /// Ends the faults with these names; without names, all.
    pub(super) fn heal(&mut self, names: &[String]) {
        self.0.retain(|active| !names.is_empty() && !names.contains(&active.fault.name));
    }

    /// Ends the faults whose time is over.
    pub(super) fn expire(&mut self, now: Instant) {
        self.0.retain(|active| active.ends.is_none_or(|ends| ends > now));
    }

    /// When the next fault ends.
    pub(super) fn next_end(&self) -> Option<Instant> {
        self.0.iter().filter_map(|active| active.ends).min()
    }

    /// A node's pause or crash ended by itself: the user started the node, or it died.
    pub(super) fn release(&mut self, effect: Effect, node: usize) {
        for active in self.0.iter_mut().filter(|active| active.fault.effect == effect) {
            active.fault.nodes.retain(|one| *one != node);
        }
        self.0.retain(|active| !(active.fault.links.is_empty() && active.fault.nodes.is_empty()));
    }

    /// The state of each link. Of two faults of one kind the newer counts, until it ends.
    pub(super) fn links(&self) -> Links {
        let mut links = Links::new();
        for Active { fault, .. } in &self.0 {
            for link in &fault.links {
                let state = links.entry(*link).or_default();
                match fault.effect {
                    Effect::Cut => state.cut = true,
                    Effect::Hold => state.held = true,
                    Effect::Delay(ms) => state.delay = Duration::from_millis(ms),
                    Effect::Loss(percent) => state.loss = percent,
                    Effect::Corrupt(percent) => state.damage = percent,
                    Effect::Bandwidth(kilobits) => {
                        state.bytes_per_second = NonZeroU64::new(kilobits.saturating_mul(125));
                    }
                    _ => {}
                }
            }
        }
        links
    }

    /// The state of each node that has a fault.
    pub(super) fn nodes(&self) -> BTreeMap<usize, NodeState> {
        let mut nodes = BTreeMap::<usize, NodeState>::new();
        for Active { fault, .. } in &self.0 {
            for node in &fault.nodes {
                let state = nodes.entry(*node).or_default();
                match fault.effect {
                    Effect::Pause => state.is_paused = true,
                    Effect::Crash => state.is_down = true,
                    Effect::Clock(ms) => state.switches.clock_ms = ms,
                    Effect::Disk => state.switches.full_disk = true,
                    Effect::Duplicate(percent) => state.switches.duplicate = percent,
                    Effect::Reorder(percent) => state.switches.reorder = percent,
                    _ => {}
                }
            }
        }
        nodes
    }

    /// The list for users.
    pub(super) fn answer(&self, now: Instant, refused: Option<String>) -> Answer {
        let left = |ends: Instant| u64::try_from((ends - now).as_millis()).unwrap_or(u64::MAX);
        let fault = |active: &Active| Fault { ends_in_ms: active.ends.map(left), ..active.fault.clone() };
        let delayed = self.0.iter().filter(|active| matches!(active.fault.effect, Effect::Delay(_)));
        let delayed: Vec<&(usize, usize)> = delayed.flat_map(|active| &active.fault.links).collect();
        let rule = |(link, state): (&(usize, usize), &Conditions)| {
            let rule = match state {
                Conditions { cut: true, .. } => Rule::Cut,
                Conditions { held: true, .. } => Rule::Hold,
                // A delay of 0 ms is shown, too.
                _ if delayed.contains(&link) => {
                    Rule::Delay(u64::try_from(state.delay.as_millis()).unwrap_or(u64::MAX))
                }
                _ => return None,
            };
            Some((link.0, link.1, rule))
        };
        let rules = self.links().iter().filter_map(rule).collect();
        Answer { rules, faults: self.0.iter().map(fault).collect(), refused }
    }
}
