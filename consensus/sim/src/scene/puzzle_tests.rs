//! Tests the built-in puzzles, and the rules by which solutions are judged.

use super::{PUZZLES, Puzzle};

/// The puzzles in which all of the protocol's assumptions hold.
const WITHOUT_COMPANION: [&str; 4] =
    ["overruled-majority", "three-of-five", "dependency-cycle", "truncated-leader"];

fn built_in() -> impl Iterator<Item = Puzzle> {
    PUZZLES.iter().map(|file| Puzzle::parse(file.name, file.script).unwrap())
}

#[test]
fn every_solution_wins_with_its_last_move() {
    for puzzle in built_in() {
        let solution = puzzle.solution().unwrap();
        let position = puzzle.position(&solution);
        assert!(position.verdict.solved, "{}: {:?} {:?}", puzzle.name, position.refusal, position.verdict);
        let (all_but_last, _) = solution.rsplit_once('\n').unwrap();
        assert!(!puzzle.position(all_but_last).verdict.solved, "{}", puzzle.name);
    }
}

#[test]
fn running_the_protocol_undisturbed_wins_nothing() {
    for puzzle in built_in() {
        for moves in ["run", "timeout 0\nrun", &"round\n".repeat(9)] {
            // A protocol rejects the moves that it lacks, so look at the goals rather than at `solved`.
            let goals = puzzle.position(moves).verdict.goals;
            assert!(goals.iter().any(|goal| !goal.met), "{}: {moves}", puzzle.name);
        }
    }
}

#[test]
fn every_companion_stops_the_attack_at_a_marked_step() {
    for (file, puzzle) in PUZZLES.iter().zip(built_in()) {
        let Some(position) = puzzle.companion_position() else {
            assert!(WITHOUT_COMPANION.contains(&file.name), "{}", file.name);
            continue;
        };
        assert_eq!((position.refusal, position.story.unmet), (None, Vec::new()), "{}", file.name);
        assert!(!position.verdict.disagreement, "{}", file.name);
        assert_eq!(position.story.acts[0].steps.iter().filter(|step| step.is_defence).count(), 1);

        // A puzzle parses only if its setup, here the whole companion, does not reach its goals.
        let goals: Vec<&str> = file.script.lines().filter(|line| line.starts_with("goal ")).collect();
        let with_goals = format!("{}\n{}", puzzle.companion().unwrap(), goals.join("\n"));
        assert_eq!(Puzzle::parse("", &with_goals).err(), None, "{}", file.name);
    }
}

#[test]
fn a_solution_cannot_change_the_setup_or_exceed_the_budget() {
    let text = "protocol paxos\ntimeout 0\ngoal 1 sent PROMISE\nbudget drop 1, crash 1, cut 1";
    let puzzle = Puzzle::parse("", text).unwrap();
    assert!(puzzle.position("drop to 2\ncut 0 from 2\ncrash 2\nrun").verdict.solved);
    for forbidden in [
        "protocol paxos",
        "budget wipe 1",
        "goal 0 sent PREPARE",
        "wipe 2",
        "traitor 2",
        "lie 2 equivocate",
        "submit A to 0",
        "duplicate",
        "drop",
        "crash 0 2",
        "crash 2\nrestart 2\ncrash 2",
        "cut 2",
    ] {
        let position = puzzle.position(&format!("deliver to 1\n{forbidden}"));
        assert_eq!(
            position.refusal.map(|refusal| refusal.line),
            Some(1 + forbidden.lines().count()),
            "{forbidden}"
        );
        assert!(!position.verdict.solved, "{forbidden}");
    }
}

#[test]
fn a_move_is_no_longer_offered_when_its_budget_is_spent() {
    let puzzle = built_in().find(|puzzle| puzzle.name == "late-vote").unwrap();
    let offers_delay = |moves| puzzle.position(moves).moves.iter().any(|offer| offer.verb == "delay");
    assert!(offers_delay("round\nround"));
    assert!(!offers_delay("delay from 0 to 1\nround\nround"));
}

#[test]
fn a_goal_that_holds_only_in_the_middle_of_a_run_wins() {
    let text = "protocol pbft\nsubmit A to 0\ngoal all sent COMMIT\ngoal all decided nothing";
    assert!(Puzzle::parse("", text).unwrap().position("run").verdict.solved);
}

#[test]
fn a_faulty_puzzle_is_rejected_at_its_line() {
    for (text, line) in [
        ("", 1),
        ("protocol paxos", 1),
        ("protocol paxos\ngoal 3 decided A", 2),
        ("protocol paxos\ngoal all decided nothing", 2),
        ("protocol paxos\ngoal disagreement\nbudget 1 crash", 3),
        ("protocol paxos\ngoal disagreement\nprotocol zab", 3),
        ("protocol paxos\ngoal disagreement\nsolution\nbudget crash 1", 4),
    ] {
        assert_eq!(Puzzle::parse("", text).unwrap_err().line, line, "{text}");
    }
}

#[test]
fn the_colon_of_a_goal_needs_neither_a_space_nor_a_text() {
    for (ending, text) in [(":Decide", "Decide"), (":", "any decided A"), (" : Aim: A", "Aim: A")] {
        let file = format!("protocol pbft\nsubmit A to 0\ngoal any decided A{ending}");
        let verdict = Puzzle::parse("", &file).unwrap().position("run").verdict;
        assert!(verdict.solved, "{ending}");
        assert_eq!(verdict.goals[0].text, text);
    }
}

#[test]
fn a_budget_can_make_the_faults_of_the_setup_permanent() {
    let setup = "protocol paxos\ncrash 0\ncut 1\ngoal disagreement";
    let recoverable = Puzzle::parse("", setup).unwrap();
    let permanent = Puzzle::parse("", &format!("{setup}\nbudget restart 0, heal 0")).unwrap();
    for recovery in ["restart 0", "heal", "heal 1 from 2"] {
        assert_eq!(recoverable.position(recovery).refusal, None);
        assert!(permanent.position(recovery).refusal.is_some(), "{recovery}");
    }
}
