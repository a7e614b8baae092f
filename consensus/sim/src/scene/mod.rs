//! Scenes: short schedules, played on the shipped state machines and told in words.
//!
//! A script says what the network and the faults do: deliver, drop, delay, crash, time out, lie. It contains no
//! message. The members make those, so a scene shows today's code, and its `expect` lines test it.
//!
//! - `script`: the lines of a script. `story`: what happened. `teller`: the sentences for it.
//! - `network`: replicas and the messages between them, with a `committee` or `miners` below.
//! - `registers`, `generals`, `rounds`: the algorithms that exist for teaching.
//! - `run`: the story of a simulated run.
//!
//! `docs/course.md` describes the scripts.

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

/// A scene that comes with Synod.
#[derive(Debug, Clone, Copy)]
pub struct Scene {
    /// Its part of the course.
    pub subject: &'static str,
    /// Its name on the command line.
    pub name: &'static str,
    /// Its script.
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

/// All scenes, in the order of the course.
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
    /// The text of its `title` line.
    pub fn title(&self) -> &'static str {
        self.script.lines().find_map(|line| line.strip_prefix("title ")).unwrap_or(self.name)
    }
}

/// The members of one act, and the steps that they know.
trait Stage {
    /// The names of all who send and receive.
    fn cast(&self) -> Vec<String>;
    /// Carries out a line. Returns whether the line must be carried out again, as a further step.
    fn perform(&mut self, line: &Line, log: &mut Log) -> Result<bool, String>;
    /// The lines that could come next.
    fn possible(&self) -> Vec<String>;
    fn states(&self) -> Vec<State>;
    fn graph(&self) -> Vec<Vertex> {
        Vec::new()
    }
}

type Open = fn(usize, &mut Log) -> Result<Box<dyn Stage>, String>;

/// Each protocol, with its usual number of members.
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

/// The most members of a scene. More would not fit into a picture.
const MEMBERS: usize = 7;
/// The most steps of a scene, and the most events in all of them.
const STEPS: usize = 500;
const EVENTS: usize = 50_000;

/// Plays a script. `all` keeps the housekeeping in the story. If a line is refused, the story ends before it.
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

/// A script that is being played.
struct Play {
    story: Story,
    stage: Option<Box<dyn Stage>>,
    log: Log,
    /// The author's words for the next step.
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
                let goes_on = stage.perform(line, &mut self.log)?;
                self.end_step(line)?;
                if !goes_on {
                    break;
                }
            },
        }
        Ok(())
    }

    /// `protocol paxos with 5 members` begins an act.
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

    /// Makes a step of the events so far. A line without any only prepares the next one.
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
