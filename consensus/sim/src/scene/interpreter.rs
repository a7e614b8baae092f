//! Executes the lines of a script, and records the steps that they cause.

use super::condition::Condition;
use super::decisions::DecisionHistory;
use super::moves::Move;
use super::offers::{OfferedMove, suggestions};
use super::position::{GamePosition, Verdict};
use super::referee::Referee;
use super::script::{Line, ScriptError};
use super::stage::Stage;
use super::story::{Act, Log, Step, Story};
use super::vocabulary::Vocabulary;
use super::{narration, protocols};

/// The maximum number of steps in a scene. A step is a group of events that are shown together.
const STEPS: usize = 500;
const EVENTS: usize = 50_000;

/// The work that an interactive game may take, because the whole game is replayed after every move. One unit is
/// one input to a replica, and the constants below convert other work into that unit.
const GAME_WORK: usize = 100_000;
const WORK_PER_LINE: usize = 20;
const WORK_PER_ACT: usize = 2_000;
const CHECKED_EVENTS_PER_WORK: usize = 32;

const NO_PROTOCOL: &str = "a scene begins with its protocol";

/// The running protocol, and the record of the lines that have been executed.
pub(super) struct Interpreter {
    story: Story,
    stage: Option<Box<dyn Stage>>,
    /// Present together with the stage.
    vocabulary: Option<Vocabulary>,
    history: DecisionHistory,
    log: Log,
    /// The text of the latest `say` and `defence` lines, which is shown with the next step.
    note: Vec<String>,
    next_step_is_defence: bool,
    steps: usize,
    events: usize,
    setup_steps: usize,
    /// Present while the lines are a puzzle's solution.
    referee: Option<Referee>,
}

/// Executes lines on the interpreter that `start` returns. If a line is rejected, the returned interpreter is in
/// its state before that line.
pub(super) fn replay(start: &dyn Fn() -> Interpreter, lines: &[Line]) -> (Interpreter, Option<ScriptError>) {
    let mut interpreter = start();
    for (index, line) in lines.iter().enumerate() {
        if let Err(reason) = interpreter.execute(line) {
            // The line may have been carried out in part, and replicas cannot be rolled back.
            let (mut before, _) = replay(start, &lines[..index]);
            let possible = before.suggestions(&line.verb);
            return (before, Some(ScriptError { line: line.number, reason, possible }));
        }
    }
    if interpreter.stage.is_some() {
        return (interpreter, None);
    }
    let error = ScriptError {
        line: lines.last().map_or(1, |line| line.number),
        reason: "the scene names no protocol".to_owned(),
        possible: interpreter.suggestions("protocol"),
    };
    (interpreter, Some(error))
}

impl Interpreter {
    pub(super) fn new(name: &str, log: Log) -> Self {
        Self {
            story: Story { name: name.to_owned(), title: name.to_owned(), ..Story::default() },
            stage: None,
            vocabulary: None,
            history: DecisionHistory::default(),
            log,
            note: Vec::new(),
            next_step_is_defence: false,
            steps: 0,
            events: 0,
            setup_steps: 0,
            referee: None,
        }
    }

    /// Creates an interpreter whose work is limited for interactive use.
    pub(super) fn for_game(name: &str) -> Self {
        Self::new(name, Log::with_work_limit(GAME_WORK))
    }

    /// Ends a puzzle's setup. All further lines are moves, which the referee limits and judges.
    pub(super) fn begin_solution(&mut self, referee: Referee) {
        self.setup_steps = self.steps;
        self.referee = Some(referee);
    }

    /// Returns the vocabulary of the running protocol.
    pub(super) fn vocabulary(&self) -> Option<&Vocabulary> {
        self.vocabulary.as_ref()
    }

    /// Checks a referee's goals against everything that has happened in the current act.
    pub(super) fn check_goals(&self, referee: &mut Referee) {
        if let Some(act) = self.story.acts.last() {
            referee.check_goals(act, &self.history);
        }
    }

    fn execute(&mut self, line: &Line) -> Result<(), String> {
        self.log.spend_work(WORK_PER_LINE)?;
        match line.verb.as_str() {
            verb @ ("title" | "task" | "protocol" | "goal" | "budget" | "hint" | "shows" | "defence"
            | "solution" | "companion")
                if self.referee.is_some() =>
            {
                return Err(format!("a solution contains only moves; `{verb}` belongs to the puzzle"));
            }
            verb @ ("task" | "goal" | "budget" | "hint") => {
                return Err(format!("`{verb}` belongs in a puzzle, which `synod sim play FILE` opens"));
            }
            "title" => self.story.title.clone_from(&line.text),
            "say" => self.note.push(line.text.clone()),
            "defence" => {
                self.note.push(line.text.clone());
                self.next_step_is_defence = true;
            }
            "shows" => self.story.shows = format!("{} {}", self.story.shows, line.text).trim().to_owned(),
            "protocol" => self.begin_act(line)?,
            "expect" => self.expect(line)?,
            _ => self.play_move(line)?,
        }
        Ok(())
    }

    /// Starts a new act (section of the scene) with fresh members.
    fn begin_act(&mut self, line: &Line) -> Result<(), String> {
        self.log.spend_work(WORK_PER_ACT)?;
        self.log.forget_reasons();
        let (vocabulary, stage) = protocols::open(&line.arguments(), &mut self.log)?;
        let protocol = vocabulary.protocol.to_owned();
        self.story.acts.push(Act { protocol, cast: stage.cast(), ..Act::default() });
        self.stage = Some(stage);
        self.vocabulary = Some(vocabulary);
        self.history = DecisionHistory::default();
        self.end_step(line)
    }

    fn play_move(&mut self, line: &Line) -> Result<(), String> {
        let stage = self.stage.as_deref().ok_or(NO_PROTOCOL)?;
        let action = Move::parse(line, stage.member_count())?;
        if let Some(referee) = &mut self.referee {
            referee.budget.spend(&action, stage)?;
        }
        loop {
            let stage = self.stage.as_mut().ok_or(NO_PROTOCOL)?;
            let has_more_steps = stage.perform(&action, &mut self.log)?;
            self.end_step(line)?;
            if !has_more_steps {
                return Ok(());
            }
        }
    }

    /// Groups the newly logged events into one step, together with each participant's current state. A line that
    /// caused no events adds no step.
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
        self.log.spend_work(events.len())?;
        act.steps.push(Step {
            line: line.number,
            note: std::mem::take(&mut self.note).join(" "),
            narration: narration::narrate(&act.cast, &events, self.log.includes_housekeeping()),
            events,
            states: stage.states(),
            graph: stage.graph(),
            background: self.log.take_background(),
            is_defence: std::mem::take(&mut self.next_step_is_defence),
        });
        self.history
            .record(stage.decisions(), self.vocabulary.as_ref().is_some_and(Vocabulary::is_proof_of_work));
        if let Some(referee) = &mut self.referee {
            self.log.spend_work(self.events / CHECKED_EVENTS_PER_WORK)?;
            referee.check_goals(act, &self.history);
        } else {
            self.history.accept_losses();
        }
        Ok(())
    }

    fn expect(&mut self, line: &Line) -> Result<(), String> {
        let act = self.story.acts.last().ok_or(NO_PROTOCOL)?;
        let vocabulary = self.vocabulary.as_ref().ok_or(NO_PROTOCOL)?;
        self.log.spend_work(self.events / CHECKED_EVENTS_PER_WORK)?;
        let condition = Condition::parse(&line.arguments(), vocabulary)?;
        // Released versions run such a line, so it is not rejected.
        if let Err(reason) = condition.check_not_vacuous(vocabulary) {
            self.story.warnings.push(format!("line {}: {reason}", line.number));
        }
        if let Some(instead) = condition.failure_reason(act, &self.history) {
            self.story.unmet.push(format!("line {} expects \"{}\", but {instead}", line.number, line.text));
        }
        Ok(())
    }

    fn moves(&mut self) -> Vec<Move> {
        let Some(stage) = &mut self.stage else { return Vec::new() };
        if self.steps == STEPS {
            return Vec::new();
        }
        let mut moves = stage.moves();
        if let Some(referee) = &self.referee {
            moves.retain(|action| referee.budget.allows_single_target_move(action, stage.as_ref()));
        }
        moves
    }

    fn suggestions(&mut self, rejected_verb: &str) -> Vec<String> {
        if self.stage.is_none() || (rejected_verb == "protocol" && self.referee.is_none()) {
            return protocols::protocol_names().map(|name| format!("protocol {name}")).collect();
        }
        let moves = self.moves();
        let may_merge = |verb: &str| self.referee.as_ref().is_none_or(|referee| !referee.budget.limits(verb));
        suggestions(moves, rejected_verb, &may_merge)
    }

    fn may_submit(&self) -> bool {
        self.referee.as_ref().is_none_or(|referee| referee.budget.has_left("submit"))
    }

    pub(super) fn into_story(mut self) -> Story {
        let may_submit = self.may_submit();
        self.note.push(self.story.shows);
        self.story.shows = self.note.join(" ").trim().to_owned();
        for act in &mut self.story.acts {
            act.result = narration::summarise_decisions(act);
            act.advice = narration::waiting_advice(act, may_submit);
        }
        self.story
    }

    pub(super) fn into_position(mut self, error: Option<ScriptError>) -> GamePosition {
        let moves = self.moves().iter().map(OfferedMove::new).collect();
        let mut verdict = Verdict { disagreement: self.history.has_disagreement(), ..Verdict::default() };
        if let Some(referee) = &self.referee {
            verdict.solved = referee.is_won() && error.is_none();
            verdict.goals = referee.goals.iter().map(|(_, status)| status.clone()).collect();
            verdict.budget.clone_from(&referee.budget.allowances);
        }

        let stage = self.stage.as_deref();
        let mut states = stage.map_or_default(Stage::states);
        if self.may_submit() {
            narration::suggest_submissions(&mut states);
        }
        GamePosition {
            setup_steps: self.setup_steps,
            states,
            waiting: stage.map_or_default(Stage::waiting),
            next_round: stage.and_then(Stage::next_round_plan),
            moves,
            verdict,
            reversed_payments: self.history.reversed_payments(),
            refusal: error,
            story: self.into_story(),
        }
    }
}
