//! Tests the built-in puzzles, and the rules by which solutions are judged.

use super::{PUZZLES, Puzzle, play};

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
fn running_the_protocol_without_faults_solves_no_puzzle() {
    for puzzle in built_in() {
        for moves in ["run", "timeout 0\nrun", &"round\n".repeat(9)] {
            // A protocol rejects the moves that it lacks, so look at the goals rather than at `solved`.
            let goals = puzzle.position(moves).verdict.goals;
            assert!(goals.iter().any(|goal| !goal.met), "{}: {moves}", puzzle.name);
        }
    }
}

#[test]
fn every_puzzles_companion_script_stops_the_attack_at_one_marked_step() {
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
            position.refusal.map(|error| error.line),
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
fn a_goal_that_names_something_impossible_is_rejected_with_a_suggestion() {
    for (protocol, goal, advice) in [
        ("pbft", "0 never sent COMIT", "did you mean COMMIT?"),
        ("pbft", "0 never sent COMMIT.", "did you mean COMMIT?"),
        ("pbft", "0 never sent “COMMIT”", "did you mean COMMIT?"),
        ("pbft", "0 sent ACCEPT never", "its messages are PRE-PREPARE, PREPARE, COMMIT,"),
        ("pbft", "0 never sent COMMIT veiw 0", "did you mean view?"),
        ("pbft", "0 never sent COMMIT ballot 0", "`COMMIT(view 1, slot 1, A)`"),
        ("pbft", "0 never sent COMMIT slot 0", "\"slot 0\""),
        ("pbft", "0 never sent COMMIT A.", "\"a.\""),
        ("pbft", "0 never sent COMMIT C", "this puzzle submits A"),
        ("pbft", "0 never sent COMMIT to 0", "to itself"),
        ("pbft", "0 never sent COMMIT from 1", "remove `from`"),
        ("pbft", "any never sent COMMIT from 1", "remove `from`"),
        ("pbft", "any never sent COMMIT to 1", "to itself"),
        ("pbft", "all sent COMMIT to 1", "to itself"),
        ("pbft", "0 never sent COMMIT A and B", "has A and B at once"),
        ("pbft", "0 never sent COMMIT 1 2 3", "has 1, 2 and 3 at once"),
        ("pbft", "0 never sent COMMIT view 0 view 1", "has 0 and 1 at once"),
        ("pbft", "0 never sent COMMIT AAA", "\"aaa\""),
        ("pbft", "0 never decided A and never sent COMMIT", "\"decided\" cannot follow `never`"),
        ("bpcon with 7", "0 never sent COMMITTED signed by 3", "is shortened"),
        ("epaxos", "0 never sent COMMIT B depends on A", "has A and B at once"),
        ("pow", "0 first decided 2a", "cannot be block 1"),
        ("pbft", "0 decided nothng", "did you mean nothing?"),
        ("pbft", "0 decided A.", "remove the punctuation"),
        ("pbft", "0 decided", "such as A"),
        ("pbft", "0 reversed A after 1 confirmation", "only the blocks of pow"),
        ("paxos", "0 never sent PREPARE ballot 1", "`PREPARE(ballot 1.0)`"),
        ("paxos", "0 never sent PREPARE ballot 1.3", "`PREPARE(ballot 1.0)`"),
        ("paxos", "0 never sent COMMIT A", "`COMMIT(ballot 1.0, slot 1)`"),
        ("paxos", "0 never sent HEARTBEAT", "background message"),
        ("paxos", "0 wrote acepted A", "did you mean accepted?"),
        ("pow", "0 first decided A", "such as 1a"),
        ("pow", "disagreement", "a fork is no disagreement"),
        ("cas", "0 never sent CAS", "send no messages"),
        ("cas", "2 decided nothing", "only 0 and 1 can decide"),
        ("synchronous", "any wrote A", "write nothing"),
    ] {
        let text = format!("protocol {protocol}\nsubmit A to 0\ngoal {goal}");
        let error = Puzzle::parse("", &text).unwrap_err();
        assert!(error.line == 3 && error.reason.contains(advice), "{goal}: {error}");
    }
}

#[test]
fn a_mistyped_expectation_rejects_a_puzzle_but_only_warns_in_a_scene() {
    let mistyped = "expect 0 never sent COMIT";
    for section in ["say", "solution", "companion\nprotocol pbft"] {
        let text = format!("protocol pbft\ngoal disagreement\n{section}\n{mistyped}");
        assert_eq!(Puzzle::parse("", &text).unwrap_err().line, text.lines().count(), "{section}");
    }
    let (story, error) = play("", &format!("protocol pbft\n{mistyped}"), false);
    assert_eq!(error, None);
    assert_eq!(story.warnings, ["line 2: pbft has no message \"COMIT\"; did you mean COMMIT?"]);
}

/// True if the moves solve a puzzle that allows every fault once.
fn solves(setup: &str, goals: &[&str], moves: &str) -> bool {
    let budget = "budget crash 1, wipe 1, traitor 1, lie 1, mine 1";
    let text = format!("{setup}\n{budget}\ngoal {}", goals.join("\ngoal "));
    let position = Puzzle::parse("", &text).unwrap().position(moves);
    assert_eq!(position.refusal, None);
    position.verdict.solved
}

#[test]
fn a_decision_that_is_hidden_or_forgotten_has_still_been_made() {
    let setup = "protocol pbft\nsubmit A to all";
    let goals = ["1 2 decided A", "3 decided nothing"];
    assert!(solves(setup, &goals, "crash 3\nrun"));
    for moves in
        ["run\ntraitor 3", "run\nlie 3 silence to 0", "lie 3 silence to 0\nrun", "run\ncut 3\nwipe 3"]
    {
        assert!(!solves(&format!("{setup}\nbudget cut 3"), &goals, moves), "{moves}");
    }
}

#[test]
fn a_member_that_the_setup_has_wiped_must_decide_again() {
    let setup = "protocol paxos\ntimeout 0\nrun\nsubmit A to 0\nrun\ncut 2\nwipe 2\nexpect 2 decided nothing";
    assert!(!solves(setup, &["2 decided A"], "timeout 0\nrun"));
    assert!(solves(setup, &["2 decided A"], "heal\ntimeout 0\nrun\ntimeout 2\nrun"));
}

#[test]
fn only_a_decision_that_a_member_made_honestly_reaches_a_goal() {
    let setup = "protocol pbft\nsubmit A to all";
    let goals = ["3 decided A", "3 sent PREPARE B"];
    assert!(solves(setup, &goals, "run\ntraitor 3\nsend PREPARE B to 0"));
    assert!(!solves(setup, &["3 decided A"], "lie 3 silence to 0\nrun"));
}

#[test]
fn participants_that_never_decide_are_not_among_any_or_all() {
    assert!(solves("protocol generals", &["all decided attack"], "round"));
    assert!(!solves("protocol generals", &["1 decided attack", "any decided nothing"], "round"));
    let both_finish = "step 0\nstep 0\nstep 1\nstep 1\nstep 1";
    assert!(solves("protocol cas\nsubmit A to all", &["all decided A"], both_finish));
}

#[test]
fn a_block_is_matched_by_its_name_and_its_payment() {
    let setup = "protocol pow\nsubmit A to 0\nsubmit B to 1";
    for (goal, holds) in [
        ("0 first decided 1a", true),
        ("0 first decided 1a with A", true),
        ("0 decided 1a", true),
        ("0 decided 1a with B", false),
        ("0 decided 1b", false),
    ] {
        assert_eq!(solves(setup, &[goal], "mine 0"), holds, "{goal}");
    }
}

#[test]
fn a_wiped_disk_reverses_no_payment() {
    let setup = "protocol pow\nsubmit A to 0\nmine 0\ncut 0";
    assert!(!solves(setup, &["0 reversed A after 1 confirmation"], "wipe 0\nmine 0"));
}

#[test]
fn a_move_is_charged_to_the_budget_once_for_each_member_that_it_affects() {
    for (setup, line, cost) in [
        ("protocol pbft", "lie 3 silence", 3),
        ("protocol pbft", "lie 3 silence to 0 1 2", 3),
        ("protocol pbft", "lie 2 3 silence to all", 4),
        ("protocol pbft\ntraitor 0", "submit A to all", 3),
        ("protocol generals\ntraitor 3\nround", "lie 3 retreat", 2),
        ("protocol synchronous\nsubmit A to all", "lie 2 A", 2),
    ] {
        let puzzle =
            Puzzle::parse("", &format!("{setup}\ngoal disagreement\nbudget lie 9, submit 9")).unwrap();
        let budget = puzzle.position(line).verdict.budget;
        assert_eq!(budget.iter().map(|allowance| allowance.used).sum::<usize>(), cost, "{line}");
    }
}

#[test]
fn a_member_that_needs_a_timeout_to_fetch_a_value_is_named() {
    let puzzle = built_in().find(|puzzle| puzzle.name == "overruled-majority").unwrap();
    let solution = puzzle.solution().unwrap();
    let advice_after = |count| {
        let moves: Vec<&str> = solution.lines().take(count).collect();
        puzzle.position(&moves.join("\n")).story.acts[0].advice.join(" ")
    };
    assert!(advice_after(9).contains("add `timeout 1`"));
    assert_eq!(advice_after(10), "");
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

#[test]
fn a_submission_is_suggested_only_while_the_budget_allows_one() {
    let setup = "protocol pbft\nsubmit A to 1\ngoal any decided A";
    for (budget, moves, is_suggested) in
        [("", "", false), ("budget submit 1", "", true), ("budget submit 1", "submit B to 2", false)]
    {
        let position = Puzzle::parse("", &format!("{setup}\n{budget}")).unwrap().position(moves);
        let advice = position.story.acts[0].advice.concat();
        assert!(advice.contains("lacks A"), "{advice}");
        assert_eq!(advice.contains("submits"), is_suggested, "{advice}");
        assert_eq!(format!("{:?}", position.states).contains("submits"), is_suggested, "{budget}: {moves}");
        assert!(!format!("{:?}", position.story.acts[0].steps).contains("client submits it"));
    }
}

#[test]
fn a_rejected_line_suggests_only_moves_within_the_budget() {
    let file = "protocol pbft\ncrash 0 1\ngoal disagreement\nbudget restart 1";
    let puzzle = Puzzle::parse("", file).unwrap();
    let error = puzzle.position("restart 0 1").refusal.unwrap();
    assert!(error.possible.contains(&"restart 1".to_owned()), "{error:?}");
    for line in error.possible {
        assert_eq!(puzzle.position(&line).refusal, None, "{line}");
    }

    let error = puzzle.position("send COMMIT A from 2 to 3").refusal.unwrap();
    assert!(!error.reason.contains("`traitor"), "{error}");
}
