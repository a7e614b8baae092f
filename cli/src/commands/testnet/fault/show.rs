//! Formats the list of active faults.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;
use synod_testnet::proxy::{Answer, Effect, Fault, Rule};

use super::topology::Topology;

/// The active faults, printed as text or as JSON.
#[derive(Debug, Serialize)]
pub(super) struct FaultsReport {
    /// The directed network links that are cut, stalled or delayed, as `(from node, to node, effect)`.
    rules: Vec<(usize, usize, Rule)>,
    faults: Vec<Fault>,
    #[serde(skip)]
    places: Vec<String>,
}

impl FaultsReport {
    pub(super) fn new(answer: Answer, topology: &Topology) -> Self {
        let Answer { rules, faults, .. } = answer;
        let places = faults.iter().map(|fault| format_target(fault, topology)).collect();
        Self { rules, faults, places }
    }
}

impl fmt::Display for FaultsReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.faults.is_empty() {
            return formatter.write_str("no faults: all links and nodes work");
        }
        for (index, (fault, place)) in self.faults.iter().zip(&self.places).enumerate() {
            let end = if index + 1 == self.faults.len() { "" } else { "\n" };
            let left = match fault.ends_in_ms {
                Some(ms) => format!("ends in {}", format_duration(ms)),
                None => "until it is healed".to_owned(),
            };
            write!(formatter, "{:<9}  {}  {place}  {left}{end}", fault.name, format_effect(fault.effect))?;
        }
        Ok(())
    }
}

fn format_duration(ms: u64) -> String {
    match ms {
        0..1_000 => format!("{ms} ms"),
        1_000..120_000 => format!("{} s", ms / 1_000),
        _ => format!("{} min", ms / 60_000),
    }
}

fn format_effect(effect: Effect) -> String {
    match effect {
        Effect::Cut => "connections closed".to_owned(),
        Effect::Hold => "data held".to_owned(),
        Effect::Delay(ms) => format!("{ms} ms"),
        Effect::Loss(percent) | Effect::Corrupt(percent) => format!("{percent} %"),
        Effect::Duplicate(percent) | Effect::Reorder(percent) => format!("{percent} % of the messages to"),
        Effect::Bandwidth(kilobits) => format!("{kilobits} kbit/s"),
        Effect::Pause => "stopped".to_owned(),
        Effect::Crash => "killed".to_owned(),
        Effect::Clock(ms) if ms < 0 => format!("{} behind", format_duration(ms.unsigned_abs())),
        Effect::Clock(ms) => format!("{} ahead", format_duration(ms.unsigned_abs())),
        Effect::Disk => "full".to_owned(),
    }
}

/// Formats a fault's nodes or links in the syntax of the command line.
fn format_target(fault: &Fault, topology: &Topology) -> String {
    if fault.links.is_empty() {
        return fault.nodes.iter().map(|node| format!("node{node}")).collect::<Vec<_>>().join(" ");
    }
    if topology.covers_all_links(&fault.links) {
        return "all links".to_owned();
    }
    let links: BTreeSet<_> = fault.links.iter().copied().collect();
    let shown = links.iter().filter_map(|(from, to)| {
        if !links.contains(&(*to, *from)) {
            Some(format!("{from}:{to}"))
        } else if from < to {
            Some(format!("{from}-{to}"))
        } else {
            None
        }
    });
    shown.collect::<Vec<_>>().join(" ")
}
