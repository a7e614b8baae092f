//! Plays scenes: short scripted scenarios that run on the production state machines and are narrated step by
//! step.
//!
//! A script controls the network and the faults, with commands to deliver, drop or delay messages, and to
//! make members crash, time out or misbehave. The honest members generate their own messages,
//! so a scene always shows the current code, and its `expect` lines test that code.
//!
//! - `script`, `moves`, `filter`, `condition`: parse the lines of a script.
//! - `vocabulary`, `decisions`: what a condition can name, and the decisions against which it is checked.
//! - `interpreter`: executes the lines on a `stage`, which is one of the `protocols`.
//! - `story`: the record of what happened. `narration` turns the record into sentences.
//! - `position`, `offers`: what can happen next, for the playground.
//! - `puzzle`, `referee`, `budget`: scenes with goals and a limit on faults.
//! - `network`: replicas and the messages between them, hosted by `committee` or `miners`.
//! - `traitors`: the messages that a script can send for a Byzantine committee member.
//! - `registers`, `generals`, `rounds`: the teaching algorithms.
//! - `run`: builds the same kind of record from a simulation run.
//!
//! `docs/scripts.md` describes the script language, and `docs/puzzles.md` the puzzle files.
//!
//! Scenes have their own network, because the simulator derives every delay from a seed and cannot follow a
//! script. Diagrams are drawn from the recorded events, so they show what the code did. The playground
//! replays each game on a local server: WebAssembly would need clang and a second build, and replaying makes
//! undo and shared links exact.

mod budget;
mod committee;
mod condition;
mod decisions;
mod filter;
#[cfg(test)]
mod game_tests;
mod generals;
mod interpreter;
mod miners;
mod moves;
mod narration;
mod network;
mod offers;
mod position;
mod protocols;
mod puzzle;
#[cfg(test)]
mod puzzle_tests;
mod referee;
mod registers;
mod rounds;
mod run;
mod script;
mod stage;
mod story;
#[cfg(test)]
mod tests;
mod traitors;
mod vocabulary;

pub use self::budget::Allowance;
pub use self::filter::WaitingMessage;
pub use self::offers::OfferedMove;
pub use self::position::{GamePosition, GoalStatus, ReversedPayment, Verdict};
pub use self::protocols::protocol_names;
pub use self::puzzle::Puzzle;
pub use self::script::ScriptError;
pub use self::story::{Act, Event, Kind, Paragraph, State, Step, Story};

use self::interpreter::{Interpreter, replay};
use self::story::Log;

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
    ($folder:literal, $extension:literal; $($subject:literal: $($name:literal),+;)+) => {
        &[$($(Scene {
            subject: $subject,
            name: $name,
            script: include_str!(concat!($folder, $name, $extension)),
        }),+),+]
    };
}

/// All built-in scenes (scripted protocol scenarios), in the order in which `docs/course.md` teaches them.
pub const SCENES: &[Scene] = scenes! {
    "scripts/", ".scene";
    "one machine": "lock", "cas", "versions";
    "models": "flp", "late-message", "too-few";
    "Paxos": "paxos", "paxos-duel", "paxos-leader-dies";
    "Fast Paxos": "fast-paxos", "fast-paxos-collision";
    "EPaxos": "epaxos", "epaxos-conflict";
    "Zab": "zab", "zab-recovery";
    "lies": "generals", "signed-generals", "pbft", "pbft-equivocation", "bpcon", "bpcon-wrong-value";
    "mining": "pow-fork", "pow-double-spend", "pow-tampered-block";
};

/// The files of all built-in puzzles, in the order of the course. [`Puzzle::parse`] reads their scripts.
pub const PUZZLES: &[Scene] = scenes! {
    "puzzles/", ".puzzle";
    "one machine": "torn-write";
    "models": "endless-election", "late-vote";
    "Paxos": "lost-disk", "overruled-majority";
    "Fast Paxos": "three-of-five";
    "EPaxos": "dependency-cycle";
    "Zab": "truncated-leader";
    "lies": "three-generals", "lying-leader", "small-quorums", "two-traitors", "hidden-votes";
    "mining": "double-spend";
};

impl Scene {
    /// Returns the text of the script's `title` line, or the scene's name if there is no such line.
    pub fn title(&self) -> &'static str {
        self.script.lines().find_map(|line| line.strip_prefix("title ")).unwrap_or(self.name)
    }
}

/// Runs a script, and returns the record of what happened. If `all` is true, the record includes housekeeping
/// messages such as heartbeats. If a line is rejected, the record ends before that line.
pub fn play(name: &str, script: &str, all: bool) -> (Story, Option<ScriptError>) {
    let (interpreter, error) = replay(&|| Interpreter::new(name, Log::new(all)), &script::lines(script));
    (interpreter.into_story(), error)
}

/// Runs a script, and returns the members' states, the waiting messages, all possible moves and a verdict. The
/// result depends only on the arguments, and the work is limited for interactive use.
pub fn position(name: &str, script: &str) -> GamePosition {
    let (interpreter, error) = replay(&|| Interpreter::for_game(name), &script::lines(script));
    interpreter.into_position(error)
}
