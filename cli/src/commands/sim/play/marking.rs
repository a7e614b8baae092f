//! `synod sim play --check`: marks a puzzle's solution.

use std::fmt;
use std::path::Path;

use serde::Serialize;
use synod_api::codes;
use synod_client::failure::{Failure, Outcome};
use synod_sim::scene::{GamePosition, Puzzle, ScriptError, Verdict};

use crate::commands::sim::show::{read_script_file, script_failure, with_possible_moves};
use crate::context::Context;

/// Marks the moves in a file, or else the puzzle's own solution and companion scene.
///
/// # Errors
/// Fails with exit code 1 if the moves do not solve the puzzle, and with 2 if the puzzle is faulty.
pub(super) fn mark(puzzle: &Puzzle, solution: Option<&Path>, context: &Context) -> Outcome<()> {
    let position = match solution {
        Some(path) => puzzle.position(&read_script_file(path)?),
        None => play_scene_and_author_solution(puzzle)?,
    };
    let mark = Mark::of(position);
    let mut warnings = Vec::new();
    if solution.is_none() && puzzle.position("run").verdict.solved {
        warnings.push(
            "the homework `run` alone solves this puzzle. The goals need to hold only for a moment, so add a goal that \
             an undisturbed run never reaches",
        );
    }
    warnings.iter().for_each(|warning| context.output.warning(warning));
    context.output.result_ignoring_closed_pipe(&MarkedSolution {
        puzzle: &puzzle.name,
        mark: &mark,
        warnings,
    })?;
    let path = solution.unwrap_or(Path::new(&puzzle.name));
    let source = if path == Path::new("-") { "standard input".into() } else { path.to_string_lossy() };
    match mark.refusal {
        Some(error) => Err(with_possible_moves(
            Failure::failed(codes::ILLEGAL_MOVE, format!("{source}, {error}")),
            &error,
        )),
        None if mark.verdict.solved => Ok(()),
        None => {
            Err(Failure::failed(codes::NOT_SOLVED, format!("the moves in {source} do not reach the goal"))
                .hint("to watch the moves, paste them into the playground's Script box"))
        }
    }
}

/// Checks the puzzle's companion scene, and returns the result of the author's solution.
fn play_scene_and_author_solution(puzzle: &Puzzle) -> Outcome<GamePosition> {
    let name = &puzzle.name;
    if puzzle.solution().is_none() {
        return Err(Failure::usage(codes::SCENE, format!("{name} has no solution of its own")).hint(
            "name a file of moves after --check, or add a `solution` line and the moves to the puzzle",
        ));
    }
    if let Some(companion) = puzzle.companion_position() {
        if let Some(error) = &companion.refusal {
            return Err(script_failure(name, error));
        }
        if let Some(unmet) = companion.story.unmet.first() {
            return Err(
                Failure::usage(codes::SCENE, format!("{name}, {unmet}")).hint("correct the companion scene")
            );
        }
    }
    let position = puzzle.solution_position();
    if let Some(unmet) = position.story.unmet.first() {
        return Err(
            Failure::usage(codes::SCENE, format!("{name}, {unmet}")).hint("correct the puzzle's solution")
        );
    }
    Ok(position)
}

/// The result of one solution.
#[derive(Serialize)]
pub(super) struct Mark {
    #[serde(flatten)]
    pub(super) verdict: Verdict,
    pub(super) refusal: Option<ScriptError>,
    /// Why an unsolved game may look stuck.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) advice: Vec<String>,
}

impl Mark {
    pub(super) fn of(GamePosition { verdict, refusal, mut story, .. }: GamePosition) -> Self {
        let advice = match story.acts.pop() {
            Some(act) if !verdict.solved => act.advice,
            _ => Vec::new(),
        };
        Self { verdict, refusal, advice }
    }
}

#[derive(Serialize)]
struct MarkedSolution<'a> {
    puzzle: &'a str,
    #[serde(flatten)]
    mark: &'a Mark,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<&'static str>,
}

impl fmt::Display for MarkedSolution<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Verdict { solved, goals, budget, .. } = &self.mark.verdict;
        write!(formatter, "{}: {}", self.puzzle, if *solved { "solved" } else { "not solved" })?;
        for goal in goals {
            write!(formatter, "\n  {:<9}{}", if goal.met { "met" } else { "not met" }, goal.text)?;
        }
        for allowance in budget {
            write!(
                formatter,
                "\n  budget   {}: {} of {} used",
                allowance.verb, allowance.used, allowance.limit
            )?;
        }
        self.mark.advice.iter().try_for_each(|advice| write!(formatter, "\n  note     {advice}"))
    }
}
