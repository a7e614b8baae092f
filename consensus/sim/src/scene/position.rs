//! Defines the result of a script for an interactive player: what has happened, and what can happen next.

use serde::Serialize;

use super::budget::Allowance;
use super::filter::WaitingMessage;
use super::offers::OfferedMove;
use super::script::ScriptError;
use super::story::{State, Story};

/// The state of a game after a script. If a line was rejected, this is the state before that line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GamePosition {
    /// Everything that has happened.
    pub story: Story,
    /// The number of steps at the start of the story that belong to a puzzle's setup.
    pub setup_steps: usize,
    /// Each member's state.
    pub states: Vec<State>,
    /// The messages that are on their way, oldest first.
    pub waiting: Vec<WaitingMessage>,
    /// All moves that can be played next, within a puzzle's budget.
    pub moves: Vec<OfferedMove>,
    /// Under a lock-step protocol, a description of the next round.
    pub next_round: Option<String>,
    /// What the script has achieved.
    pub verdict: Verdict,
    /// Under proof of work, the payments that have been taken back.
    pub reversed_payments: Vec<ReversedPayment>,
    /// The first line that could not be played.
    pub refusal: Option<ScriptError>,
}

/// A payment that was on a miner's chain, and is missing from the branch that the miner follows now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ReversedPayment {
    /// The payment's name, such as `A`.
    pub payment: String,
    /// The miner whose chain has lost the payment.
    pub miner: usize,
    /// The highest number of confirmations that the payment had on that chain.
    pub confirmations: usize,
}

/// What a script has achieved, according to the members' states.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// True if all of a puzzle's goals held at the same step, and no line was rejected.
    pub solved: bool,
    /// True if honest members have decided different values for one slot.
    pub disagreement: bool,
    /// A puzzle's goals, as they stood at the winning step, or else at the last step.
    pub goals: Vec<GoalStatus>,
    /// A puzzle's budget.
    pub budget: Vec<Allowance>,
}

/// One goal of a puzzle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GoalStatus {
    /// The goal in the author's words.
    pub text: String,
    /// True if the goal holds.
    pub met: bool,
}
