//! Tracks a puzzle's goals and budget while a solution is played.

use super::budget::FaultBudget;
use super::condition::Condition;
use super::decisions::DecisionHistory;
use super::position::GoalStatus;
use super::script::{self, Line};
use super::story::Act;
use super::vocabulary::Vocabulary;

/// The maximum number of goals in a puzzle. Each goal is checked after every step.
const GOALS: usize = 8;

#[derive(Debug, Clone, Default)]
pub(super) struct Referee {
    pub(super) goals: Vec<(Condition, GoalStatus)>,
    pub(super) budget: FaultBudget,
}

impl Referee {
    /// Adds the goal of a line such as `goal any decided B: Some member decides B`.
    pub(super) fn add_goal(&mut self, line: &Line, vocabulary: &Vocabulary) -> Result<(), String> {
        if self.goals.len() == GOALS {
            return Err(format!("a puzzle has at most {GOALS} goals"));
        }
        let (condition, text) = split_goal(&line.text);
        let condition = Condition::parse(&script::words(&condition.to_lowercase()), vocabulary)?;
        condition.check_not_vacuous(vocabulary)?;
        self.goals.push((condition, GoalStatus { text: text.trim().to_owned(), met: false }));
        Ok(())
    }

    /// Checks the goals after a step. A win stands, whatever happens afterwards.
    pub(super) fn check_goals(&mut self, act: &Act, history: &DecisionHistory) {
        if self.is_won() {
            return;
        }
        for (condition, status) in &mut self.goals {
            status.met = condition.failure_reason(act, history).is_none();
        }
    }

    pub(super) fn is_won(&self) -> bool {
        self.goals.iter().all(|(_, status)| status.met)
    }
}

/// Splits a goal into its condition and the text for the student, which defaults to the condition. The text is
/// free, like a task or a hint, so `#` begins a comment only within the condition.
fn split_goal(source: &str) -> (&str, &str) {
    let before_comment = source.split('#').next().unwrap_or_default();
    let is_digit = |letter: char| letter.is_ascii_digit();
    for (index, _) in before_comment.match_indices(':') {
        let condition = &source[..index];
        let text = &source[index + 1..];
        // A colon between digits is part of a value, such as a zxid.
        if condition.ends_with(is_digit) && text.starts_with(is_digit) {
            continue;
        }
        return (condition, if text.trim().is_empty() { condition } else { text });
    }
    (before_comment, before_comment)
}
