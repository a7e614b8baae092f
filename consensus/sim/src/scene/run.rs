//! Builds the step-by-step narration of a simulation run from its trace ([`crate::trace`]). A trace records
//! only a message's arrival, so the message is shown as sent at that same moment.

use super::story::{Act, Kind, Log, State, Step, Story};
use super::teller;
use crate::report::Report;
use crate::words::is_housekeeping;

/// The maximum number of lines of a simulation's trace that are shown in a sequence diagram or in the HTML
/// player.
const LINES: usize = 1_000;

/// A parsed line of the simulator's event trace.
struct Entry<'a> {
    number: usize,
    time: &'a str,
    /// The process that the trace line is about. For a message, this is the sender, and `to` is the receiver.
    member: Option<usize>,
    to: Option<usize>,
    lies: bool,
    text: &'a str,
}

fn process(word: &str) -> Option<usize> {
    word.trim_end_matches([':', '*']).parse().ok()
}

fn read(line: &str, number: usize) -> Entry<'_> {
    let (time, rest) = line.trim_start().split_once(' ').unwrap_or_default();
    let (first, said) = rest.split_once(' ').unwrap_or_default();
    let member = process(first);
    let lies = first.ends_with('*');
    let (to, text) = match said.strip_prefix("-> ").and_then(|said| said.split_once(' ')) {
        Some((to, message)) => (process(to), message),
        None => (None, if member.is_some() { said } else { rest }),
    };
    Entry { number, time, member, to, lies, text }
}

impl Entry<'_> {
    /// Returns the first word of the trace entry: a message name or a verb.
    fn name(&self) -> &str {
        self.text.split(['(', ' ']).next().unwrap_or_default()
    }

    fn is_housekeeping(&self) -> bool {
        self.to.is_some() && is_housekeeping(self.name()) || self.text.ends_with("is final")
    }

    fn kind(&self) -> Kind {
        match self.name() {
            "decides" | "makes" => Kind::Decide,
            "accuses" | "halts:" | "undoes" | "condemns" => Kind::Object,
            "knows" => Kind::Know,
            _ => Kind::Act,
        }
    }

    fn change(&self, states: &mut [State]) {
        let Some(state) = self.member.filter(|_| self.to.is_none()).map(|member| &mut states[member]) else {
            return;
        };
        let subject = match self.name() {
            "loses" | "stops" if !self.lies => return state.role = "down",
            "starts" if !self.lies => return state.role = "",
            verb @ ("decides" | "makes" | "knows") if !self.is_housekeeping() => verb,
            "lies" => "lies now",
            _ => return,
        };
        state.facts.retain(|(known, _)| known != subject);
        state
            .facts
            .push((subject.to_owned(), self.text[subject.len()..].trim_start_matches([':', ' ']).to_owned()));
        state.facts.sort();
    }
}

impl Story {
    /// Converts a simulation's trace into steps that can be drawn or replayed. For a long simulation, only
    /// the beginning is kept or, if an invariant was violated, the events just before the violation. If `all`
    /// is true, background messages such as heartbeats are included.
    pub fn of_run(report: &Report, all: bool) -> Self {
        let entries: Vec<Entry<'_>> =
            report.trace.iter().zip(1..).map(|(line, number)| read(line, number)).collect();
        let count =
            entries.iter().flat_map(|it| [it.member, it.to]).flatten().max().map_or(0, |last| last + 1);
        let cast: Vec<String> = (0..count.max(report.nodes)).map(|at| format!("node {at}")).collect();
        let mut states = vec![State::default(); cast.len()];
        for liar in entries.iter().filter(|entry| entry.lies).filter_map(|entry| entry.member) {
            states[liar].role = "lies";
        }
        let entries: Vec<_> = entries.into_iter().filter(|entry| all || !entry.is_housekeeping()).collect();
        let end = report.violation.as_ref().map_or(LINES.min(entries.len()), |violation| {
            let ms = |entry: &Entry<'_>| entry.time.replace('.', "").parse::<u64>().unwrap_or(0) / 1000;
            entries.partition_point(|entry| ms(entry) <= violation.at_ms)
        });
        let (before, shown) = entries[..end].split_at(end.saturating_sub(LINES));
        before.iter().for_each(|entry| entry.change(&mut states));
        let note = format!("Events {} to {end} of {}.", before.len() + 1, entries.len());
        let mut steps = vec![Step { note, states: states.clone(), ..Step::default() }];
        let mut log = Log::new(all);
        for alike in shown.chunk_by(|one, next| one.name() == next.name()).flat_map(|alike| alike.chunks(12))
        {
            let mut note = format!("At {} s.", alike[0].time);
            for entry in alike {
                entry.change(&mut states);
                match (entry.member, entry.to) {
                    (Some(from), Some(to)) => log.pass(from, to, entry.text.to_owned()),
                    (Some(member), None) => log.note(entry.kind(), member, entry.text),
                    (None, _) => note = format!("{note} Network: {}.", entry.text),
                }
            }
            let events = log.take();
            let line = alike[0].number;
            let told = teller::tell(&cast, &events, false);
            steps.push(Step { line, note, told, events, states: states.clone(), graph: Vec::new() });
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
            acts: vec![Act { protocol, cast, steps, result }],
            shows: format!("All events: {}", report.command),
            unmet: Vec::new(),
        }
    }
}
