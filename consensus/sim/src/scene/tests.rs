//! Tests that each scene meets its own expectations, and fails when a mutant (deliberate bug) of its protocol
//! is enabled.
//!
//! The tests of this module's parent also check that every puzzle's solution wins, that each companion scene
//! stops its attack, that every offered move can be played, and that seeded random games within a protocol's
//! assumptions never disagree. `.ci/long` plays 384 more games, and solves a Paxos, a PBFT and a mining
//! puzzle in Chromium by clicks alone (`cli/tests/it/sim/play.rs`).

use synod_consensus_core::Random;
use synod_types::mutant;

use super::{Kind, SCENES, Story, play};
use crate::report::{Options, Subject};
use crate::swarm::Fault;

fn script(name: &str) -> &'static str {
    SCENES.iter().find(|scene| scene.name == name).unwrap().script
}

/// The line that is rejected, or the expectations that are not met or test nothing.
fn failures(script: &str, all: bool) -> Vec<String> {
    let (story, error) = play("test", script, all);
    story.unmet.into_iter().chain(story.warnings).chain(error.map(|error| error.to_string())).collect()
}

#[test]
fn every_scene_meets_its_expectations_with_and_without_background_messages() {
    for scene in SCENES {
        assert!(scene.script.contains("\nexpect "), "{} tests nothing", scene.name);
        for all in [false, true] {
            assert_eq!(failures(scene.script, all), [""; 0], "{}", scene.name);
        }
        assert_eq!(play("", scene.script, false), play("", scene.script, false));
    }
}

#[test]
fn a_mutant_fails_the_scene_about_its_rule() {
    for (name, wrong) in [
        ("lock", "shm-2-look-then-lock"),
        ("versions", "versioned-late-write"),
        ("versions", "versioned-own-value"),
        ("late-message", "add-1-small-quorum"),
        ("generals", "lsp-1-tie-is-mine"),
        ("signed-generals", "lsp-2-no-relay"),
        ("paxos", "mpx-2-greater"),
        ("paxos-duel", "mpx-2-greater"),
        ("paxos-leader-dies", "mpx-2-greater"),
        ("flp", "mpx-6-recovered-is-chosen"),
        ("fast-paxos-collision", "fpx-6-mixed-rounds"),
        ("epaxos-conflict", "epx-6-replies-agree"),
        ("zab", "zab-10-one-fewer"),
        ("zab-recovery", "zab-2-worst-history"),
        ("pbft", "pbft-3-commit-short"),
        ("pbft-equivocation", "pbft-7-carry-nothing"),
        ("bpcon", "bpx-3-few"),
        ("bpcon-wrong-value", "bpx-4-not-forced"),
        ("pow-fork", "pow-11-stale-template"),
        ("pow-double-spend", "pow-9-rewind-too-little"),
    ] {
        assert!(!mutant::with(wrong, || failures(script(name), false)).is_empty(), "{wrong} passes {name}");
    }
}

#[test]
fn a_lost_message_is_sent_again_and_answered_again() {
    let lost = "protocol paxos\ntimeout 0\nrun\nsubmit A to 0\ndeliver ACCEPT\ndrop ACCEPTED\nrun\n\
                expect all decided nothing\nrepeat 0\nrun\nexpect all decided A";
    assert_eq!(failures(lost, false), [""; 0]);
}

#[test]
fn the_explanation_of_a_message_matches_the_events_that_caused_it() {
    let repeated = "protocol paxos\ntimeout 0\nrun\nsubmit A to 0\ndrop ACCEPT\nrepeat 0";
    let held_back = "protocol paxos\ntimeout 0\nrun\ncut 0\nsubmit A to 0\nheal";
    let joined = "protocol pbft with 7\nsubmit A to 1 2 3\ntimeout 1 2 3\ndeliver COMPLAINT to 4";
    for (script, right, wrong) in [
        (repeated, "has sent this before", "may be chosen already"),
        (held_back, "reported no value", "may be chosen already"),
        (script("paxos-leader-dies"), "may be chosen already", "has sent this before"),
        (script("epaxos"), "the fast path", "the slow path"),
        (script("epaxos-conflict"), "the slow path", "the fast path"),
        (script("fast-paxos"), "three quarters", "classic"),
        (script("fast-paxos-collision"), "enough in a classic round", "passed the decision on"),
        (script("pbft-equivocation"), "no longer expects progress", "more members complain"),
        (joined, "so it joins them", "has sent this before"),
    ] {
        let (story, error) = play("", script, false);
        assert!(error.is_none(), "{script}");
        let paragraphs = story.acts[0].steps.iter().flat_map(|step| &step.narration);
        let text = paragraphs.flat_map(|it| it.lines.clone()).collect::<Vec<_>>().join("\n");
        assert!(text.contains(right) && !text.contains(wrong), "{right}, and not {wrong}:\n{text}");
    }
}

#[test]
fn a_repeat_move_reports_whether_the_member_called_for_a_new_leader() {
    for (script, calls) in [
        ("protocol paxos\nrepeat 0", true),
        ("protocol fast-paxos\nrepeat 0", true),
        ("protocol pbft\nsubmit A to 1\nrepeat 1", true),
        ("protocol bpcon\nsubmit A to 1\nrepeat 1", true),
        ("protocol zab\nrun\nrepeat 0", true),
        ("protocol paxos\ntimeout 0\nrun\nsubmit A to 0\ndrop ACCEPT\nrepeat 0", false),
        ("protocol paxos\ntimeout 0", false),
    ] {
        let (story, _) = play("", script, false);
        let events = &story.acts[0].steps.last().unwrap().events;
        assert_eq!(events.iter().any(|event| event.text.contains("new leader")), calls, "{script}");
    }
}

#[test]
fn a_members_promise_survives_a_crash_and_restart() {
    let restart = "protocol paxos\ncut 0 from 2\ntimeout 0\nrun\nsubmit A to 0\ndrop ACCEPT\ntimeout 2\nrun\n\
                   crash 1 2\nrestart 1\nrun\nexpect 1 never sent ACCEPTED\nexpect 1 sent REFUSED";
    assert_eq!(failures(restart, false), [""; 0]);
    assert!(!mutant::with("mpx-2-forget-promised", || failures(restart, false)).is_empty());
}

#[test]
fn an_impossible_step_is_rejected_with_a_list_of_possible_steps() {
    let (story, error) = play("", "protocol paxos\n\n# phase 1\ntimeout 0\ndeliver PROMISE", false);
    let error = error.unwrap();
    assert_eq!((error.line, error.possible[0].as_str()), (5, "deliver PREPARE from 0 to 1 and 2"));
    assert_eq!(story.acts[0].steps.len(), 2);
    for wrong in ["", "run", "protocol raft", "protocol pbft with 3 members", "protocol zab\ncrash 3"] {
        assert!(play("", wrong, false).1.is_some(), "{wrong}");
    }
}

#[test]
fn a_line_is_rejected_if_it_names_another_message_or_link() {
    let synchronous = "protocol synchronous\nsubmit A to all";
    for (start, valid, invalid) in [
        ("protocol pbft\nsubmit A to 0", "drop PRE-PREPARE slot 1", "drop PRE-PREPARE view 1"),
        ("protocol paxos\ncut 0 from 1", "heal 1 from 0", "heal 0 from 2"),
        (synchronous, "delay INPUT from 0 to 1", "delay VOTE from 0 to 1"),
    ] {
        assert_eq!(failures(&format!("{start}\n{valid}"), false), [""; 0]);
        assert!(play("", &format!("{start}\n{invalid}"), false).1.is_some(), "{invalid}");
    }
}

#[test]
fn extra_words_in_a_script_line_do_not_change_its_effect() {
    let synchronous = "protocol synchronous\nsubmit A to all";
    for (start, plain, with_remark) in [
        ("protocol generals", "round", "round 2"),
        ("protocol generals\ntraitor 3\nround", "\nround", "lie 3 retreat to 0\nround"),
        (synchronous, "delay from 0 to 1\nround", "delay the input from 0 to 1\nround one"),
        (synchronous, "lie 2 A to 1\nround", "lie 2 A from 2 to 1\nround"),
        (synchronous, "round\nleader 1\nround", "round\nleader 1 from now on\nround"),
        ("protocol paxos\ncut 0", "heal", "heal the network"),
        ("protocol paxos\ncut 0", "heal 0 from 1", "heal 0-1"),
        ("protocol paxos\ncut 0", "heal 0 from 1", "heal the link from 0 to 1"),
        ("protocol paxos\ncut 0", "heal 0 from 1 2", "heal 0 1 2"),
        ("protocol paxos\ncut 0 from 1", "heal 0 from 1", "heal 0 and 1"),
        ("protocol paxos", "expect 0 never sent ACCEPT", "expect 0 never ever sent ACCEPT"),
        ("protocol paxos", "expect 0 never sent ACCEPT", "expect 0 sent ACCEPT never"),
    ] {
        let (expected, _) = play("", &format!("{start}\n{plain}"), false);
        assert_eq!(play("", &format!("{start}\n{with_remark}"), false), (expected, None), "{with_remark}");
    }
}

#[test]
fn a_client_can_submit_a_value_that_a_byzantine_member_has_already_had_decided() {
    let script =
        "protocol pbft\nlie 0 equivocate to 1 2 3\nsubmit A to 0\nrun\nexpect 1 decided B\nsubmit B to all";
    assert_eq!(failures(script, false), [""; 0]);
}

#[test]
fn payments_from_two_accounts_can_share_a_letter_but_not_a_name() {
    let script = "protocol pow\nsubmit A to 0 touching x\nsubmit A to 1 touching y\nmine 0 1\n\
                  expect 0 decided 1a with A\nexpect 1 decided 1b with AA";
    assert_eq!(failures(script, false), [""; 0]);
}

#[test]
fn healing_one_link_leaves_the_other_cut() {
    let script = "protocol paxos\ncut 0\nheal 0 from 1\ntimeout 0\n\
                  expect 0 sent PREPARE to 1\nexpect 0 never sent PREPARE to 2";
    assert_eq!(failures(script, false), [""; 0]);
}

#[test]
fn a_byzantine_leader_does_not_propose_again_after_its_substitute_value_is_decided() {
    let script =
        "protocol pbft with 7\nlie 0 equivocate to 2 3 4 5 6\nsubmit A to 0\nrun\nexpect 2 decided B";
    assert_eq!(failures(script, false), [""; 0]);
}

#[test]
fn a_byzantine_value_and_a_clients_value_share_a_name_only_if_they_are_equal() {
    let start = "protocol fast-paxos\ntimeout 0\nrun\nlie 1 equivocate to 0 3";
    for rest in [
        "submit B to 2\nsubmit A to 1\ndeliver PROPOSE from 2 to 0\ndeliver VOTED to 0\nexpect 0 decided B",
        "submit B to 2 touching x\nsubmit A to 1\nexpect 1 sent VOTED BB",
        "submit A to 1\nsubmit B to 2 touching x\nexpect 2 sent PROPOSE BB",
    ] {
        assert_eq!(failures(&format!("{start}\n{rest}"), false), [""; 0]);
    }
}

#[test]
fn a_waiting_members_status_never_shows_more_votes_than_it_needs() {
    for (script, waits_for) in [
        (script("fast-paxos-collision"), "votes for slot 1: 1 of 3"),
        (
            "protocol pbft\nsubmit A to 0\ndeliver\ndeliver",
            "votes for slot 1 (2 of 2 prepares, 1 of 3 commits)",
        ),
    ] {
        let (story, _) = play("", script, false);
        let facts = story.acts[0].steps.iter().flat_map(|step| &step.states).flat_map(|state| &state.facts);
        let values: Vec<&str> = facts.map(|(_, value)| value.as_str()).collect();
        assert!(values.contains(&waits_for), "{values:?}");
        assert!(
            !values.iter().any(|value| value.contains("4 of 3") || value.contains("3 of 2")),
            "{values:?}"
        );
    }
}

/// A random walk through each protocol, by the hints of its script errors alone.
#[test]
fn every_step_suggested_for_a_rejected_line_can_be_played() {
    let mut random = Random::new(1);
    for mut script in play("", "", false).1.unwrap().possible {
        for _ in 0..12 {
            let error = play("", &format!("{script}\nnonsense"), false).1.unwrap();
            assert_eq!(error.line, script.lines().count() + 1, "{error} in\n{script}");
            let Some(next) = random.pick(&error.possible) else { break };
            script = format!("{script}\n{next}");
        }
    }
}

#[test]
fn a_trace_is_readable_and_its_narration_marks_the_byzantine_member() {
    for subject in Subject::ALL {
        let liars = matches!(subject, Subject::Pbft | Subject::Bpcon).then_some(1);
        let only = Some(liars.map(|_| Fault::Equivocate).into_iter().collect());
        let options = Options { trace: true, blocks: 3, byzantine: liars, only, ..Options::of(*subject, 7) };
        let report = crate::run(&options);
        assert_eq!(report.trace_hash, crate::run(&Options { trace: false, ..options }).trace_hash);
        assert_eq!(report.trace.iter().find(|line| line.len() > 160 || line.contains('{')), None);
        let steps = &Story::of_run(&report, false).acts[0].steps;
        let lying = steps[0].states.iter().filter(|state| state.role == "lies").count();
        assert_eq!(lying, liars.unwrap_or(0), "{subject:?}");
        for kind in [Kind::Receive, Kind::Decide] {
            assert!(steps.iter().flat_map(|step| &step.events).any(|it| it.kind == kind), "{subject:?}");
        }
    }
}
