//! Parses and plays puzzles: scenes with goals, a budget of faults, hints and a solution.
//!
//! A puzzle's file has up to three sections: the puzzle itself, then a `solution` line and the author's moves, then
//! a `companion` line and a scene in which the protocol stops the same attack. A student's solution is a separate
//! text that can contain only moves, so it cannot change the setup, the goals or the budget.
//!
//! A puzzle weakens the environment and never the code. It adds a traitor, delays a message, wipes a disk or
//! shrinks the quorums, so the shipped binary needs no mutant.

use std::collections::BTreeSet;

use super::condition::Condition;
use super::interpreter::{Interpreter, replay};
use super::moves::Move;
use super::position::GamePosition;
use super::protocols;
use super::referee::Referee;
use super::script::{self, Line, ScriptError};
use super::story::Log;
use super::vocabulary::Vocabulary;

/// A puzzle whose setup is known to play, and not to reach the goals by itself.
#[derive(Debug, Clone)]
pub struct Puzzle {
    /// The name of the built-in puzzle or of its file.
    pub name: String,
    /// The title shown to the student.
    pub title: String,
    /// The situation, and what the student must achieve.
    pub task: String,
    /// The hints, from the vaguest to the most specific.
    pub hints: Vec<String>,
    /// What a solution demonstrates. It is shown after a win.
    pub lesson: String,
    setup: Vec<Line>,
    referee: Referee,
    solution: Vec<Line>,
    companion: Vec<Line>,
}

impl Puzzle {
    /// Parses a puzzle's file, and plays its setup.
    ///
    /// # Errors
    /// Returns the first line that is invalid, or whose condition names something that cannot happen.
    /// The solution and the companion scene are not played.
    pub fn parse(name: &str, text: &str) -> Result<Self, ScriptError> {
        let mut lines = script::lines(text);
        let companion = split_off_section(&mut lines, "companion")?;
        let solution = split_off_section(&mut lines, "solution")?;
        let mut puzzle = Self {
            name: name.to_owned(),
            title: String::new(),
            task: String::new(),
            hints: Vec::new(),
            lesson: String::new(),
            setup: Vec::new(),
            referee: Referee::default(),
            solution,
            companion,
        };
        let mut goals = Vec::new();
        for line in lines {
            match line.verb.as_str() {
                "task" => append_sentence(&mut puzzle.task, &line),
                "shows" => append_sentence(&mut puzzle.lesson, &line),
                "hint" => puzzle.hints.push(line.text),
                "goal" => goals.push(line),
                "budget" => {
                    puzzle
                        .referee
                        .budget
                        .extend(&line.arguments())
                        .map_err(|reason| line.rejected(reason))?;
                }
                "protocol" if puzzle.setup.iter().any(|earlier| earlier.verb == "protocol") => {
                    return Err(line.rejected("a puzzle has only one protocol"));
                }
                _ => puzzle.setup.push(line),
            }
        }
        puzzle.check_setup(&goals)?;
        Ok(puzzle)
    }

    /// True if a script has a line that only puzzles have, such as a goal.
    pub fn is_puzzle(text: &str) -> bool {
        script::lines(text)
            .iter()
            .any(|line| matches!(line.verb.as_str(), "goal" | "task" | "budget" | "hint"))
    }

    /// Plays a student's moves after the puzzle's setup. The result depends only on the puzzle and the moves.
    pub fn position(&self, moves: &str) -> GamePosition {
        self.play_lines(&script::lines(moves))
    }

    /// Plays the author's solution. Line numbers refer to the puzzle's file.
    pub fn solution_position(&self) -> GamePosition {
        self.play_lines(&self.solution)
    }

    /// Plays the companion scene, if there is one. Line numbers refer to the puzzle's file.
    pub fn companion_position(&self) -> Option<GamePosition> {
        if self.companion.is_empty() {
            return None;
        }
        let (interpreter, error) = replay(&|| Interpreter::for_game(&self.name), &self.companion);
        Some(interpreter.into_position(error))
    }

    /// Returns the author's moves, if the file has them.
    pub fn solution(&self) -> Option<String> {
        section_text(&self.solution)
    }

    /// Returns the script of the companion scene, if the file has one.
    pub fn companion(&self) -> Option<String> {
        section_text(&self.companion)
    }

    fn play_setup(&self) -> (Interpreter, Option<ScriptError>) {
        replay(&|| Interpreter::for_game(&self.name), &self.setup)
    }

    fn play_lines(&self, moves: &[Line]) -> GamePosition {
        let start = || {
            let (mut interpreter, _) = self.play_setup();
            interpreter.begin_solution(self.referee.clone());
            interpreter
        };
        let (interpreter, error) = replay(&start, moves);
        interpreter.into_position(error)
    }

    /// Plays the setup, and then parses the goals, which depend on the protocol and the number of members.
    fn check_setup(&mut self, goals: &[Line]) -> Result<(), ScriptError> {
        let interpreter = match self.play_setup() {
            (interpreter, None) => interpreter,
            (_, Some(error)) => return Err(error),
        };
        let mut vocabulary = interpreter.vocabulary().expect("a setup that plays has a protocol").clone();
        vocabulary.letters = self.possible_letters(&vocabulary);
        check_expectations(&self.setup, None)?;
        check_expectations(&self.solution, Some(vocabulary.clone()))?;
        check_expectations(&self.companion, None)?;
        for line in goals {
            self.referee.add_goal(line, &vocabulary).map_err(|reason| line.rejected(reason))?;
        }
        interpreter.check_goals(&mut self.referee);

        let story = interpreter.into_story();
        let last_line = &self.setup[self.setup.len() - 1];
        if let Some(unmet) = story.unmet.first() {
            return Err(last_line.rejected(format!("the setup ends here, and {unmet}")));
        }
        let Some(first_goal) = goals.first() else {
            return Err(last_line.rejected("the puzzle has no goal; add a line such as `goal disagreement`"));
        };
        if self.referee.is_won() {
            return Err(first_goal.rejected("the setup already reaches the goals; put a `solution` line before the moves that solve the puzzle"));
        }
        self.title = story.title;
        Ok(())
    }

    /// Returns the lower-case letters of all values that can appear in a game, or `None` if any letter can.
    fn possible_letters(&self, vocabulary: &Vocabulary) -> Option<BTreeSet<u8>> {
        let budget = &self.referee.budget;
        let is_used = |verb| budget.allows(verb) || self.setup.iter().any(|line| line.verb == verb);
        // A liar derives further values from those that it sees.
        if budget.allows("submit") || is_used("lie") {
            return None;
        }
        let mut letters = BTreeSet::new();
        if is_used("traitor") || vocabulary.protocol == "synchronous" {
            letters.extend(*b"ab");
        }
        for line in &self.setup {
            if let Ok(Move::Submit { letter, .. }) = Move::parse(line, vocabulary.member_count) {
                letters.insert(letter.to_ascii_lowercase());
            }
        }
        Some(letters)
    }
}

/// Rejects the first `expect` line of a section that names something which cannot happen. Other faults of a line
/// are reported when the section is played.
fn check_expectations(lines: &[Line], mut vocabulary: Option<Vocabulary>) -> Result<(), ScriptError> {
    for line in lines {
        if line.verb == "protocol" {
            let opened = protocols::open(&line.arguments(), &mut Log::new(false));
            vocabulary = opened.ok().map(|(vocabulary, _)| vocabulary);
        }
        if line.verb == "expect"
            && let Some(vocabulary) = &vocabulary
            && let Ok(condition) = Condition::parse(&line.arguments(), vocabulary)
        {
            condition.check_not_vacuous(vocabulary).map_err(|reason| line.rejected(reason))?;
        }
    }
    Ok(())
}

/// Removes a section's heading and all later lines from `lines`, and returns the lines after the heading.
fn split_off_section(lines: &mut Vec<Line>, heading: &str) -> Result<Vec<Line>, ScriptError> {
    let Some(start) = lines.iter().position(|line| line.verb == heading) else { return Ok(Vec::new()) };
    if !lines[start].arguments().is_empty() {
        return Err(lines[start]
            .rejected(format!("`{heading}` stands alone, and its section follows on the next lines")));
    }
    let section = lines.split_off(start + 1);
    lines.pop();
    // A goal or a budget in a later section would otherwise be ignored when solutions are marked.
    let is_misplaced =
        |line: &&Line| ["task", "goal", "budget", "hint", "solution"].contains(&line.verb.as_str());
    match section.iter().find(is_misplaced) {
        Some(line) => Err(line.rejected(format!("`{}` cannot follow the `{heading}` line", line.verb))),
        None => Ok(section),
    }
}

fn append_sentence(text: &mut String, line: &Line) {
    if !text.is_empty() {
        text.push(' ');
    }
    text.push_str(&line.text);
}

fn section_text(lines: &[Line]) -> Option<String> {
    if lines.is_empty() {
        return None;
    }
    let text = |line: &Line| format!("{} {}", line.verb, line.text).trim_end().to_owned();
    Some(lines.iter().map(text).collect::<Vec<_>>().join("\n"))
}
