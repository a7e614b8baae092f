//! Tracks the active faults, and computes their combined effect on each link and node.

use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::time::Duration;

use synod_node::test_network::faults::Switches;
use tokio::time::Instant;

use super::{Answer, Effect, Fault, Rule};

/// The maximum number of simultaneously active faults.
const MOST: usize = 64;
/// The name of the partition fault. A new partition always replaces the previous one.
const PARTITION: &str = "partition";

/// The active faults, from oldest to newest.
#[derive(Debug, Default)]
pub(super) struct Table(Vec<Active>);

#[derive(Debug)]
struct Active {
    fault: Fault,
    ends: Option<Instant>,
}

/// The combined effect of all active faults on one direction of a link.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Conditions {
    /// True if existing connections are closed and new ones refused.
    pub(super) cut: bool,
    /// True if all data on the link is held back.
    pub(super) held: bool,
    /// The latency added to all data on the link.
    pub(super) delay: Duration,
    /// The percentage of packets that are lost.
    pub(super) loss: u8,
    /// The percentage of data chunks that are corrupted.
    pub(super) damage: u8,
    /// The link's bandwidth limit, or `None` if it is unlimited.
    pub(super) bytes_per_second: Option<NonZeroU64>,
}

/// The conditions of every link that has a fault, keyed by `(from, to)` node numbers.
pub(super) type Links = BTreeMap<(usize, usize), Conditions>;

/// The combined effect of all active faults on one node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct NodeState {
    pub(super) is_paused: bool,
    pub(super) is_down: bool,
    pub(super) switches: Switches,
}

impl Active {
    /// Returns true if `newer` supersedes this fault: it is of the same kind, covers all of its links and
    /// nodes, and lasts at least as long. A partition always supersedes an earlier partition.
    fn is_superseded_by(&self, newer: &Self) -> bool {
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
    /// Adds a fault, and removes the faults that it supersedes.
    ///
    /// # Errors
    /// Fails if too many faults are active.
    pub(super) fn add_fault(&mut self, fault: Fault, now: Instant) -> Result<(), String> {
        let ends = fault.ends_in_ms.and_then(|ms| now.checked_add(Duration::from_millis(ms)));
        let newer = Active { fault, ends };
        self.0.retain(|active| !active.is_superseded_by(&newer));
        if self.0.len() >= MOST {
            return Err(format!("{MOST} faults are active: heal some first"));
        }
        self.0.push(newer);
        Ok(())
    }

    /// Ends the faults with the given names, or all faults if `names` is empty.
    pub(super) fn heal(&mut self, names: &[String]) {
        self.0.retain(|active| !names.is_empty() && !names.contains(&active.fault.name));
    }

    /// Removes the faults that have expired by `now`.
    pub(super) fn expire(&mut self, now: Instant) {
        self.0.retain(|active| active.ends.is_none_or(|ends| ends > now));
    }

    /// Returns the time at which the next fault expires.
    pub(super) fn next_expiry(&self) -> Option<Instant> {
        self.0.iter().filter_map(|active| active.ends).min()
    }

    /// Removes `node` from all faults with this effect. Called when a crashed node was restarted by the user,
    /// or a paused node has exited.
    pub(super) fn remove_node_from_faults(&mut self, effect: Effect, node: usize) {
        for active in self.0.iter_mut().filter(|active| active.fault.effect == effect) {
            active.fault.nodes.retain(|affected| *affected != node);
        }
        self.0.retain(|active| !(active.fault.links.is_empty() && active.fault.nodes.is_empty()));
    }

    /// Computes the conditions of each link that has a fault. Of two active faults of the same kind, the
    /// newer takes precedence.
    pub(super) fn link_conditions(&self) -> Links {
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

    /// Computes the state of each node that has a fault.
    pub(super) fn node_states(&self) -> BTreeMap<usize, NodeState> {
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

    /// Builds the proxy's response, which lists the active faults.
    pub(super) fn status_response(&self, now: Instant, refused: Option<String>) -> Answer {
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
        let rules = self.link_conditions().iter().filter_map(rule).collect();
        Answer { rules, faults: self.0.iter().map(fault).collect(), refused }
    }
}
