//! Builds the step-by-step narration of a simulation run from its trace ([`crate::trace`]). A trace records
//! only a message's arrival, so the message is shown as sent at that same moment.

use synod_consensus_core::Time;

use super::narration;
use super::story::{Act, Kind, Log, State, Step, Story};
use crate::report::Report;
use crate::trace::{TraceEvent, TraceKind};
use crate::words::is_housekeeping;

/// The maximum number of lines of a simulation's trace that are shown in a sequence diagram or in the HTML
/// player.
const LINES: usize = 1_000;

/// The maximum number of similar events that share a step.
const EVENTS_PER_STEP: usize = 12;

fn is_background(event: &TraceEvent) -> bool {
    match &event.kind {
        TraceKind::Message { name, .. } => is_housekeeping(name),
        kind => *kind == TraceKind::Finality,
    }
}

fn are_similar(one: &TraceEvent, other: &TraceEvent) -> bool {
    match (&one.kind, &other.kind) {
        (TraceKind::Message { name: one, .. }, TraceKind::Message { name: other, .. }) => one == other,
        (one, other) => one == other,
    }
}

/// Returns the state of every process before the run. Byzantine processes are marked from the start.
fn initial_states(report: &Report) -> Vec<State> {
    let mut states = vec![State::default(); report.nodes];
    for event in &report.trace_events {
        let receiver = if let TraceKind::Message { to, .. } = event.kind { Some(to) } else { None };
        for process in event.process.into_iter().chain(receiver) {
            states.resize(states.len().max(process.index + 1), State::default());
            if process.is_byzantine {
                states[process.index].role = "lies";
            }
        }
    }
    states
}

fn update_state(event: &TraceEvent, states: &mut [State]) {
    let Some(process) = event.process else { return };
    let state = &mut states[process.index];
    let subject = match event.kind {
        TraceKind::Stop if !process.is_byzantine => return state.role = "down",
        TraceKind::Restart if !process.is_byzantine => return state.role = "",
        TraceKind::Decision => "chain",
        TraceKind::NewLeader => "leader",
        TraceKind::NewAttack => "attack",
        _ => return,
    };
    state.facts.retain(|(known, _)| known != subject);
    state.facts.push((subject.to_owned(), event.text.clone()));
    state.facts.sort();
}

fn log_event(event: &TraceEvent, member: usize, log: &mut Log) {
    let text = event.text.clone();
    match event.kind {
        TraceKind::Message { to, .. } => log.record_instant_delivery(member, to.index, text),
        TraceKind::Decision => log.note(Kind::Decide, member, text),
        TraceKind::Objection => log.note(Kind::Object, member, text),
        TraceKind::Finality | TraceKind::NewLeader => log.note(Kind::Know, member, text),
        TraceKind::Stop | TraceKind::Restart | TraceKind::NewAttack | TraceKind::Other => {
            log.note(Kind::Act, member, text);
        }
    }
}

impl Story {
    /// Converts a simulation's trace into steps that can be drawn or replayed. For a long simulation, only
    /// the beginning is kept or, if an invariant was violated, the events just before the violation. If `all`
    /// is true, background messages such as heartbeats are included.
    pub fn of_run(report: &Report, all: bool) -> Self {
        let mut states = initial_states(report);
        let cast: Vec<String> = (0..states.len()).map(|at| format!("node {at}")).collect();
        let numbered = report.trace_events.iter().zip(1..);
        let entries: Vec<(&TraceEvent, usize)> =
            numbered.filter(|(event, _)| all || !is_background(event)).collect();
        let end = report.violation.as_ref().map_or(LINES.min(entries.len()), |violation| {
            entries.partition_point(|(event, _)| event.at_us / 1000 <= violation.at_ms)
        });
        let (before, shown) = entries[..end].split_at(end.saturating_sub(LINES));
        before.iter().for_each(|(event, _)| update_state(event, &mut states));
        let note = format!("Events {} to {end} of {}.", before.len() + 1, entries.len());
        let mut steps = vec![Step { note, states: states.clone(), ..Step::default() }];
        let mut log = Log::new(all);
        let groups = shown.chunk_by(|(previous, _), (next, _)| are_similar(previous, next));
        for group in groups.flat_map(|group| group.chunks(EVENTS_PER_STEP)) {
            let (first, line) = group[0];
            let mut note = format!("At {} s.", Time(first.at_us));
            for (event, _) in group {
                update_state(event, &mut states);
                match event.process {
                    Some(process) => log_event(event, process.index, &mut log),
                    None => note = format!("{note} Network: {}.", event.text),
                }
            }
            let events = log.take();
            let paragraphs = narration::narrate(&cast, &events, false);
            steps.push(Step {
                line,
                note,
                narration: paragraphs,
                events,
                states: states.clone(),
                ..Step::default()
            });
        }
        let result = match &report.violation {
            Some(broken) => {
                format!("{} is broken at {} ms: {}.", broken.oracle, broken.at_ms, broken.message)
            }
            None => "Every rule holds.".to_owned(),
        };
        let protocol = report.options.subject.name().to_owned();
        Self {
            name: format!("seed-{}", report.options.seed),
            title: format!("Seed {} under {protocol}", report.options.seed),
            subject: None,
            acts: vec![Act { protocol, cast, steps, result, advice: Vec::new() }],
            shows: format!("All events: {}", report.command),
            unmet: Vec::new(),
            warnings: Vec::new(),
        }
    }
}
