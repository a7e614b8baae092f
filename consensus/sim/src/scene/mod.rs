//! Plays scenes: short scripted scenarios that run on the production state machines and are narrated step by
//! step.
//!
//! A script controls the network and the faults, with commands to deliver, drop or delay messages, and to
//! make members crash, time out or misbehave. It contains no protocol messages. The members generate those,
//! so a scene always shows the current code, and its `expect` lines test that code.
//!
//! - `script`: parses the lines of a script.
//! - `story`: the record of what happened.
//! - `teller`: turns the record into sentences.
//! - `network`: replicas and the messages between them, hosted by `committee` or `miners`.
//! - `registers`, `generals`, `rounds`: the teaching algorithms.
//! - `run`: builds the same kind of record from a simulation run.
//!
//! `docs/course.md` describes the script language.

mod committee;
mod generals;
mod miners;
mod network;
mod registers;
mod rounds;
mod run;
mod script;
mod story;
mod teller;
#[cfg(test)]
mod tests;

use synod_consensus_core::bpcon::Bpcon;
use synod_consensus_core::epaxos::EPaxos;
use synod_consensus_core::fast_paxos::FastPaxos;
use synod_consensus_core::paxos::Paxos;
use synod_consensus_core::pbft::Pbft;
use synod_consensus_core::zab::Zab;

pub use self::script::Refusal;
pub use self::story::{Act, Event, Kind, Paragraph, State, Step, Story};

use self::committee::Members;
use self::registers::{Algorithm, Registers};
use self::script::Line;
use self::story::Log;
use crate::words::Vertex;

/// A built-in scene: a scripted scenario that demonstrates a protocol.
#[derive(Debug, Clone, Copy)]
pub struct Scene {
    /// The topic under which `synod sim show` lists this scenario, such as "Paxos" or "mining".
    pub subject: &'static str,
    /// The name that selects this scenario in `synod sim show NAME`.
    pub name: &'static str,
    /// The source text of the scene's script.
    pub script: &'static str,
}

macro_rules! scenes {
    ($($subject:literal: $($name:literal),+;)+) => {
        &[$($(Scene {
            subject: $subject,
            name: $name,
            script: include_str!(concat!("scripts/", $name, ".scene")),
        }),+),+]
    };
}

/// All built-in scenes (scripted protocol scenarios), in the order in which `docs/course.md` teaches them.
pub const SCENES: &[Scene] = scenes! {
    "one machine": "lock", "cas", "versions";
    "models": "flp", "late-message", "too-few";
    "Paxos": "paxos", "paxos-duel", "paxos-leader-dies";
    "Fast Paxos": "fast-paxos", "fast-paxos-collision";
    "EPaxos": "epaxos", "epaxos-conflict";
    "Zab": "zab", "zab-recovery";
    "lies": "generals", "pbft", "pbft-equivocation", "bpcon", "bpcon-wrong-value";
    "mining": "pow-fork", "pow-double-spend";
};

impl Scene {
    /// Returns the text of the script's `title` line, or the scene's name if there is no such line.
    pub fn title(&self) -> &'static str {
        self.script.lines().find_map(|line| line.strip_prefix("title ")).unwrap_or(self.name)
    }
}

/// A running protocol or algorithm that executes the lines of a scene's script.
trait Stage {
    /// Returns the names of all participants that send or receive messages.
    fn cast(&self) -> Vec<String>;
    /// Executes one line of the scenario's script. Some lines, such as `run`, take several steps; the method
    /// returns true if it must be called again with the same line.
    fn perform(&mut self, line: &Line, log: &mut Log) -> Result<bool, String>;
    /// Returns examples of script lines that are valid in the current state, to suggest after an invalid
    /// line.
    fn possible(&self) -> Vec<String>;
    fn states(&self) -> Vec<State>;
    fn graph(&self) -> Vec<Vertex> {
        Vec::new()
    }
}

type Open = fn(usize, &mut Log) -> Result<Box<dyn Stage>, String>;

/// The protocols that a script can name, each with its default number of members and its constructor.
const PROTOCOLS: [(&str, usize, Open); 13] = [
    ("paxos", 3, Members::<Paxos>::open),
    ("fast-paxos", 4, Members::<FastPaxos>::open),
    ("epaxos", 3, Members::<EPaxos>::open),
    ("zab", 3, Members::<Zab>::open),
    ("pbft", 4, Members::<Pbft>::open),
    ("bpcon", 4, Members::<Bpcon>::open),
    ("pow", 3, miners::Miners::open),
    ("lock", 2, |count, _| Registers::open(Algorithm::Lock, count)),
    ("cas", 2, |count, _| Registers::open(Algorithm::CompareAndSwap, count)),
    ("torn-versions", 2, |count, _| Registers::open(Algorithm::Torn, count)),
    ("versions", 2, |count, _| Registers::open(Algorithm::Versions, count)),
    ("generals", 4, |count, _| generals::Generals::open(count)),
    ("synchronous", 3, |count, _| rounds::Rounds::open(count)),
];

/// The maximum number of validators in a scripted scenario. More would not fit into its sequence diagram.
const MEMBERS: usize = 7;
/// The maximum number of steps in a scripted scenario. A step is a group of events that are shown together.
const STEPS: usize = 500;
const EVENTS: usize = 50_000;

/// Runs a script, and returns the record of what happened. If `all` is true, the record includes housekeeping
/// messages such as heartbeats. If a line is rejected, the record ends before that line.
pub fn play(name: &str, script: &str, all: bool) -> (Story, Option<Refusal>) {
    let story = Story { name: name.to_owned(), title: name.to_owned(), ..Story::default() };
    let mut play = Play { story, stage: None, log: Log::new(all), note: Vec::new(), steps: 0, events: 0 };
    let mut last = 1;
    for line in script::lines(script) {
        last = line.number;
        if let Err(reason) = play.take(&line) {
            let refusal = Refusal { line: last, reason, possible: play.possible() };
            return (play.end(), Some(refusal));
        }
    }
    let reason = "the scene names no protocol".to_owned();
    let refusal = play.stage.is_none().then(|| Refusal { line: last, reason, possible: play.possible() });
    (play.end(), refusal)
}

/// The state of the interpreter that executes a scenario's script: the running protocol, and the events
/// recorded so far.
struct Play {
    story: Story,
    stage: Option<Box<dyn Stage>>,
    log: Log,
    /// The commentary from the script's latest `say` lines, which will be shown with the scenario's next
    /// step.
    note: Vec<String>,
    steps: usize,
    events: usize,
}

impl Play {
    fn take(&mut self, line: &Line) -> Result<(), String> {
        match line.verb.as_str() {
            "title" => self.story.title.clone_from(&line.text),
            "say" => self.note.push(line.text.clone()),
            "shows" => self.story.shows = format!("{} {}", self.story.shows, line.text).trim().to_owned(),
            "protocol" => self.begin(line)?,
            "expect" => self.expect(line)?,
            _ => loop {
                let stage = self.stage.as_mut().ok_or("a scene begins with its protocol")?;
                let keep_running = stage.perform(line, &mut self.log)?;
                self.end_step(line)?;
                if !keep_running {
                    break;
                }
            },
        }
        Ok(())
    }

    /// Executes a script line such as `protocol paxos with 5 members`, which starts a new act (section) with
    /// fresh members.
    fn begin(&mut self, line: &Line) -> Result<(), String> {
        self.stage = None;
        let words = line.words();
        let name = words.first().copied().unwrap_or_default();
        let known = PROTOCOLS.iter().find(|(known, ..)| *known == name);
        let (name, usual, open) = known.ok_or_else(|| format!("there is no protocol \"{name}\""))?;
        let count = match words[1..] {
            [] => Some(*usual),
            ["with", count] | ["with", count, "members"] => count.parse().ok(),
            _ => None,
        };
        let count = count
            .filter(|count| (2..=MEMBERS).contains(count))
            .ok_or_else(|| format!("write `protocol {name} with {usual} members`, with 2 to {MEMBERS}"))?;
        self.log.forget_reasons();
        let stage = open(count, &mut self.log)?;
        self.story.acts.push(Act { protocol: (*name).to_owned(), cast: stage.cast(), ..Act::default() });
        self.stage = Some(stage);
        self.end_step(line)
    }

    /// Groups the newly logged events into one step of the scenario's output, together with each
    /// participant's current state. A script line that caused no events adds no step.
    fn end_step(&mut self, line: &Line) -> Result<(), String> {
        let (Some(stage), Some(act)) = (&self.stage, self.story.acts.last_mut()) else { return Ok(()) };
        let events = self.log.take();
        if events.is_empty() && !act.steps.is_empty() {
            return Ok(());
        }
        self.steps += 1;
        self.events += events.len();
        if self.steps > STEPS || self.events > EVENTS {
            return Err(format!("a scene has at most {STEPS} steps and {EVENTS} events"));
        }
        act.steps.push(Step {
            line: line.number,
            note: std::mem::take(&mut self.note).join(" "),
            told: teller::tell(&act.cast, &events, self.log.is_all()),
            events,
            states: stage.states(),
            graph: stage.graph(),
        });
        Ok(())
    }

    fn expect(&mut self, line: &Line) -> Result<(), String> {
        let act = self.story.acts.last().ok_or("a scene begins with its protocol")?;
        if let Some(instead) = script::unmet(line, act)? {
            self.story.unmet.push(format!("line {} expects \"{}\", but {instead}", line.number, line.text));
        }
        Ok(())
    }

    fn possible(&self) -> Vec<String> {
        match &self.stage {
            Some(stage) => stage.possible(),
            None => PROTOCOLS.iter().map(|(name, ..)| format!("protocol {name}")).collect(),
        }
    }

    fn end(mut self) -> Story {
        self.note.push(self.story.shows);
        self.story.shows = self.note.join(" ").trim().to_owned();
        for act in &mut self.story.acts {
            act.result = teller::result(act);
        }
        self.story
    }
}
