//! Tests the playground's engine with single moves and with seeded random games.

use std::collections::BTreeSet;

use synod_consensus_core::Random;
use synod_hostile::seed_range;
use synod_types::committee::{CommitteeChange, FaultModel};
use synod_types::{Epoch, Height};

use super::{GamePosition, Kind, OfferedMove, Puzzle, SCENES, play, position, protocol_names};
use crate::committee::known_committee_with_model;
use crate::words::list;

/// Plays a script that must be valid.
fn played(script: &str) -> GamePosition {
    let position = position("", script);
    assert_eq!(position.refusal, None, "in\n{script}");
    position
}

fn offers(script: &str, start: &str) -> bool {
    played(script).moves.iter().any(|offer| offer.line.starts_with(start))
}

/// Extends a script by random moves that `is_allowed` accepts. Messages are favoured, so that members make progress.
fn random_game(start: &str, seed: u64, length: usize, is_allowed: impl Fn(&OfferedMove) -> bool) -> String {
    let mut random = Random::new(seed);
    let mut script = start.to_owned();
    for _ in 0..length {
        let mut moves = played(&script).moves;
        moves.retain(&is_allowed);
        let makes_progress =
            |offer: &OfferedMove| ["deliver", "send", "run", "round", "step"].contains(&offer.verb);
        if random.chance(700_000) && moves.iter().any(makes_progress) {
            moves.retain(makes_progress);
        }
        let Some(next) = random.pick(&moves) else { break };
        script = format!("{script}\n{}", next.line);
    }
    script
}

fn check_offered_moves(seeds: std::ops::Range<u64>, length: usize) {
    for protocol in protocol_names() {
        for seed in seeds.clone() {
            let script = random_game(&format!("protocol {protocol}"), seed, length, |_| true);
            for offer in played(&script).moves {
                played(&format!("{script}\n{}", offer.line));
            }
        }
    }
}

#[test]
fn every_offered_move_can_be_played() {
    check_offered_moves(0..1, 6);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn every_offered_move_can_be_played_in_longer_games() {
    check_offered_moves(seed_range(8), 25);
}

/// Checks that a condition may quote each message, record and decision of a script's last act.
fn check_vocabulary(script: &str) {
    let (story, _) = play("", script, false);
    let steps = &story.acts.last().unwrap().steps;
    let mut expectations = BTreeSet::new();
    // The end of a shortened list, such as "and 2 more", names nothing.
    for event in steps.iter().flat_map(|step| &step.events).filter(|event| !event.text.contains(" more")) {
        match event.kind {
            Kind::Send => expectations.insert(format!("\nexpect any sent {}", event.text)),
            Kind::Write => expectations.insert(format!("\nexpect any wrote {}", event.text)),
            _ => false,
        };
    }
    for decided in steps.iter().flat_map(|step| &step.states).filter_map(|state| state.decided.as_ref()) {
        expectations.insert(format!("\nexpect any decided {}", list(decided)));
    }
    let script = script.to_owned() + &String::from_iter(expectations);
    let (mut story, error) = play("", &script, false);
    // Seven members can shorten a list of signers, so a condition may not name the later ones even in a short list.
    story.warnings.retain(|warning| !warning.contains("is shortened"));
    assert_eq!((story.warnings, error), (Vec::new(), None), "in\n{script}");
}

fn check_vocabulary_in_games(seeds: std::ops::Range<u64>, length: usize) {
    for protocol in protocol_names() {
        for seed in seeds.clone() {
            check_vocabulary(&random_game(&format!("protocol {protocol}"), seed, length, |_| true));
        }
    }
}

#[test]
fn a_condition_can_name_everything_that_happens() {
    SCENES.iter().for_each(|scene| check_vocabulary(scene.script));
    check_vocabulary_in_games(0..2, 20);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_condition_can_name_everything_that_happens_in_longer_games() {
    check_vocabulary_in_games(seed_range(28), 50);
}

/// Plays a random game in which no further member becomes Byzantine or loses its disk.
fn game_without_new_traitors(start: &str, seed: u64) -> (String, GamePosition) {
    let script =
        random_game(start, seed, 30, |offer| !["wipe", "traitor", "lie"].contains(&offer.verb)) + "\nrun";
    let position = played(&script);
    (script, position)
}

fn check_agreement(seeds: std::ops::Range<u64>) {
    let mut games_with_decisions = 0;
    for start in [
        "paxos\ntimeout 1",
        "fast-paxos\ntimeout 1",
        "epaxos",
        "zab",
        "pbft\ntraitor 0",
        "pbft\ntraitor 3",
        "bpcon\ntraitor 0",
        "bpcon\ntraitor 3",
    ] {
        for seed in seeds.clone() {
            let start = format!("protocol {start}\nsubmit A to 1 touching x\nsubmit B to all touching x");
            let (script, position) = game_without_new_traitors(&start, seed);
            assert!(!position.verdict.disagreement, "{script}");
            if position
                .states
                .iter()
                .any(|state| state.decided.as_ref().is_some_and(|values| !values.is_empty()))
            {
                games_with_decisions += 1;
            }
        }
    }
    assert!(games_with_decisions >= 3 * seeds.count(), "only {games_with_decisions} games decided anything");
}

#[test]
fn random_games_within_the_assumptions_never_disagree() {
    check_agreement(0..2);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn many_random_games_within_the_assumptions_never_disagree() {
    check_agreement(seed_range(48));
}

/// The number of timeouts within which a value must be decided, once the faults have ended.
const RECOVERY_TIMEOUTS: usize = 16;

/// Ends the faults of a game, except that member `down` stays down. Then submits Z to the running members, and
/// plays only timeouts and deliveries. Returns the script as an error unless all of these members decide Z.
///
/// If `loses_first_round` is true, all messages up to each member's first timeout are lost.
fn recover(mut script: String, down: Option<usize>, loses_first_round: bool) -> Result<(), String> {
    let position = played(&script);
    let running: Vec<usize> = (0..position.states.len()).filter(|member| Some(*member) != down).collect();
    for offer in &position.moves {
        let is_needed = match offer.verb {
            "heal" => offer.member.is_none(),
            "restart" => offer.member != down,
            "crash" => offer.member == down,
            _ => false,
        };
        if is_needed {
            script += &format!("\n{}", offer.line);
        }
    }
    script += &format!("\nsubmit Z to {}", list(&running));
    if loses_first_round {
        for member in &running {
            script += &format!("\ntimeout {member}");
        }
        while let Some(offer) = played(&script).moves.into_iter().find(|offer| offer.verb == "drop") {
            script += &format!("\n{}", offer.line);
        }
    }
    for member in running.iter().cycle().take(RECOVERY_TIMEOUTS) {
        script += &format!("\ntimeout {member}\nrun");
        let states = played(&script).states;
        if running.iter().all(|member| states[*member].decided.iter().flatten().any(|value| value == "Z")) {
            return Ok(());
        }
    }
    Err(script)
}

fn check_recovery(seeds: std::ops::Range<u64>) {
    let is_committee =
        |protocol: &&str| *protocol != "pow" && offers(&format!("protocol {protocol}"), "timeout");
    let mut stuck_games = Vec::new();
    for protocol in protocol_names().filter(is_committee) {
        for seed in seeds.clone() {
            // `run` skips a delayed message, which would be a fault that never ends.
            let script = random_game(&format!("protocol {protocol}"), seed, 16, |offer| {
                !["wipe", "traitor", "lie", "delay"].contains(&offer.verb)
            });
            // Three of every four games keep one member down.
            let down = Some(seed as usize % 4).filter(|member| *member < 3);
            for loses_first_round in [false, true] {
                stuck_games.extend(recover(script.clone(), down, loses_first_round).err());
            }
        }
    }
    assert!(stuck_games.is_empty(), "Z is not decided in\n{}", stuck_games.join("\n\n"));
}

#[test]
fn timeouts_and_deliveries_alone_decide_a_value_after_a_random_game() {
    check_recovery(0..4);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn timeouts_and_deliveries_alone_decide_a_value_after_many_random_games() {
    check_recovery(seed_range(40));
}

#[test]
fn a_complaint_that_has_expired_at_its_receiver_is_renewed() {
    let script = "protocol bpcon\nsubmit A to 0\ndrop PRE-PREPARE from 0 to 1\ncrash 3\ncrash 2\nsubmit B to 1\n\
        timeout 0\nrun\ntimeout 1";
    assert_eq!(recover(script.to_owned(), Some(3), false), Ok(()));
}

#[test]
fn a_zab_follower_rejoins_its_leader_after_a_timeout() {
    let script = "protocol zab\nrun\ncrash 1\ntimeout 0\nrun\nsubmit A to 2\nrun\nexpect 0 2 decided A";
    assert_eq!(played(script).story.unmet, [""; 0]);
}

#[test]
fn random_games_find_a_disagreement_once_an_assumption_is_removed() {
    assert!((0..20).any(|seed| {
        game_without_new_traitors("protocol pbft-majority\ntraitor 0", seed).1.verdict.disagreement
    }));
}

#[test]
fn a_traitor_can_prove_only_what_enough_members_have_signed() {
    for (protocol, proof) in
        [("pbft", "send VIEW-CHANGE(view 1, prepared A"), ("bpcon", "send PREPARE(ballot 0, slot 1, A")]
    {
        let one_vote = format!("protocol {protocol}\ntraitor 0\nsend PRE-PREPARE A to 1");
        assert!(!offers(&one_vote, proof));
        assert!(!offers(&format!("{one_vote}\nsend PRE-PREPARE B to 2"), proof));
        assert!(offers(&format!("{one_vote}\nsend PRE-PREPARE A to 2"), proof));
    }
}

#[test]
fn a_traitors_new_view_is_accepted_only_with_the_prepared_value() {
    let script = "protocol pbft\ntraitor 1\nsubmit A to all\ndeliver\ndeliver\ndrop\ntimeout 0 2 3\nrun\n\
                  send NEW-VIEW view 1 B to 2\nexpect 2 never sent PREPARE view 1\n\
                  send NEW-VIEW view 1 A to 2\nexpect 2 sent PREPARE view 1 A";
    assert_eq!(played(script).story.unmet, [""; 0]);
}

#[test]
fn each_copy_of_a_duplicated_message_is_delivered_separately() {
    let script = "protocol paxos\ntimeout 0\nduplicate to 1\ndeliver PREPARE(ballot 1.0) from 0 to 1";
    assert_eq!(played(script).waiting.iter().filter(|message| message.to == 1).count(), 1);
}

#[test]
fn a_background_message_that_changes_a_state_is_reported() {
    let story = played("protocol paxos\ntimeout 0\ndeliver PREPARE to 1\ndeliver PROMISE").story;
    let background = &story.acts[0].steps.last().unwrap().background;
    assert!(
        background.iter().any(|event| event.member == 1 && event.text.starts_with("HEARTBEAT")),
        "{background:?}"
    );
}

fn has_fact(script: &str, member: usize, text: &str) -> bool {
    let facts = &played(script).states[member].facts;
    facts.iter().any(|(subject, value)| format!("{subject}: {value}").contains(text))
}

#[test]
fn a_follower_says_that_the_leader_lacks_its_value() {
    for (start, leader) in [("zab", 2), ("pbft", 0), ("bpcon", 0), ("paxos\ntimeout 0", 0)] {
        let script = format!("protocol {start}\nrun\nsubmit A to 1");
        assert!(
            has_fact(&script, 1, &format!("member {leader} to propose, but that leader lacks A")),
            "{start}"
        );
        assert!(played(&script).story.acts[0].advice.concat().contains("lacks A"), "{start}");

        let script = format!("{script}\nsubmit A to {leader}");
        assert!(!has_fact(&script, 1, "lacks"), "{start}");
        assert_eq!(played(&format!("{script}\nrun\nexpect 1 decided A")).story.unmet, [""; 0]);
    }
}

#[test]
fn a_value_that_is_decided_twice_is_explained() {
    let twice = "protocol epaxos\nsubmit A to 0 1\nrun";
    assert_eq!(played(twice).states[2].decided.as_ref().unwrap(), &["A", "A"]);
    assert!(has_fact(twice, 2, "repeated A: it was proposed more than once"));
    assert!(!has_fact("protocol epaxos\nsubmit A to 0\nsubmit B to 1\nrun", 2, "repeated"));
}

#[test]
fn a_hash_sign_is_a_comment_in_a_goals_condition_but_not_in_its_text() {
    let puzzle =
        "protocol paxos\nsubmit A to 0\ngoal 1 decided A: Member #1 decides\ngoal 2 decided A # note: hard";
    let goals = Puzzle::parse("", puzzle).unwrap().position("").verdict.goals;
    let texts: Vec<&str> = goals.iter().map(|goal| goal.text.as_str()).collect();
    assert_eq!(texts, ["Member #1 decides", "2 decided A"]);
}

#[test]
fn a_rejected_line_leaves_no_trace() {
    let start = "protocol paxos\ncrash 0";
    let rejected = position("", &format!("{start}\nrestart 0 1"));
    assert!(rejected.refusal.is_some());
    assert_eq!(GamePosition { refusal: None, ..rejected }, played(start));
}

#[test]
fn the_work_of_a_game_is_limited() {
    let error = position("", &"protocol cas\n".repeat(100)).refusal.unwrap();
    assert!(error.reason.contains("too long"), "{error}");
}

/// `cli/tests/it/sim/play.rs` checks the same for a network's first committee.
#[test]
fn a_real_committee_cannot_change_to_pbft_with_majority_quorums() {
    let (committee, _) = known_committee_with_model([0; 32].into(), 3, "paxos", FaultModel::Crash);
    let record_for = |ordering: &str| {
        let members = committee.record().members.clone();
        CommitteeChange { epoch: Epoch(0), ordering: ordering.to_owned(), members }.record(Height(1))
    };
    assert!(record_for("zab").unwrap().check().is_ok());
    assert!(record_for("pbft-majority").is_err());
    assert_eq!(record_for("pbft").unwrap().model, FaultModel::Byzantine);
    assert!(record_for("pbft").unwrap().check().is_err());
}

#[test]
fn free_play_reports_a_payment_that_was_taken_back_until_it_is_mined_again() {
    let paid = "protocol pow with 2 members\nsubmit A to 0\nmine 0\nmine 1\nmine 1";
    assert_eq!(played(paid).reversed_payments, []);

    let reversed = super::ReversedPayment { payment: "A".to_owned(), miner: 0, confirmations: 1 };
    assert_eq!(played(&format!("{paid}\nrun")).reversed_payments, [reversed]);
    assert_eq!(played(&format!("{paid}\nrun\nmine 0")).reversed_payments, []);
}
