//! Tests `chain diff` on pruned nodes.

use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};

use super::{Compared, Presented, TIP, WHOLE};
use crate::support::ran;

#[test]
fn nodes_agree_on_the_lower_tip_whatever_they_have_pruned_below_it() {
    let pair = Compared::<2>::new("diff");
    for tip in 0..=TIP {
        for base in 0..=tip {
            let pruned = Presented::pruned_up_to(base);
            let lagging = Presented { tip, ..WHOLE };
            for sides in [[pruned, lagging], [Presented { tip, ..pruned }, WHOLE], [WHOLE, pruned]] {
                pair.present(sides);
                let found = pair.net.json(&pair.arguments());
                let height = sides[0].tip.min(sides[1].tip);
                let common = json!({ "height": height, "hash": pair.hashes[height as usize] });
                assert_eq!((&found["agree"], &found["common"]), (&json!(true), &common), "{sides:?}");
                assert!(found["accounts_compared"].as_u64() > Some(0), "{sides:?}: {found}");
            }
        }
    }
}

#[test]
fn a_fork_is_found_down_to_the_last_pruned_block() {
    let pair = Compared::<2>::new("diff");
    for fork in 0..TIP {
        for base in 0..=fork {
            let sides = [Presented { fork, ..WHOLE }, Presented::pruned_up_to(base)];
            pair.present(sides);
            let ended = ran(pair.net.synod(&[&pair.arguments()[..], &["--json"]].concat()));
            assert!(ended.code == 1 && ended.stderr.contains("chains_differ"), "{sides:?}: {ended:?}");
            let found: Value = serde_json::from_str(&ended.stdout).unwrap();
            assert_eq!(found["common"]["height"], fork, "{sides:?}");
        }
    }
}

#[test]
fn a_fork_among_the_pruned_blocks_is_reported_without_a_common_block() {
    let pair = Compared::<2>::new("diff");
    for base in 3..=TIP {
        pair.present([Presented { fork: 2, ..WHOLE }, Presented::pruned_up_to(base)]);
        let error = pair.net.assert_fails_with(&pair.arguments(), &format!("block {base} or earlier"));
        assert_eq!((&error["code"], &error["exit"]), (&json!("chains_differ"), &json!(1)));
        assert!(error["message"].as_str().unwrap().contains(pair.name(1)), "{error}");
    }
}

#[test]
fn chains_without_an_overlap_are_not_reported_as_equal_or_different() {
    let pair = Compared::<2>::new("diff");
    pair.present([Presented::pruned_up_to(3), Presented { tip: 2, ..WHOLE }]);
    let error = pair.net.error(&pair.arguments());
    assert_eq!(error["code"], "pruned");
    let message = error["message"].as_str().unwrap();
    assert!(message.contains(&format!("{} has pruned the blocks up to 3", pair.name(0))), "{error}");
    assert!(message.contains(&format!("{} ends at block 2", pair.name(1))), "{error}");
}

#[test]
fn blocks_are_compared_even_if_their_state_is_pruned() {
    let pair = Compared::<2>::new("diff");
    pair.present([Presented { tip: 3, ..WHOLE }, Presented { state: 4, ..WHOLE }]);
    let found = pair.net.json(&pair.arguments());
    assert_eq!((&found["agree"], &found["accounts_compared"]), (&json!(true), &json!(0)));
    assert!(found["state_pruned_by"].as_str().unwrap().contains(pair.name(1)), "{found}");
    let text = ran(pair.net.synod(&pair.arguments())).stdout;
    assert!(text.contains("no accounts were compared") && text.contains("state at block 3"), "{text}");
}

#[test]
fn a_node_may_prune_during_the_comparison() {
    let pair = Compared::<2>::new("diff");
    pair.prune_after_the_first_status(1);
    assert_eq!(pair.net.json(&pair.arguments())["common"]["height"], TIP);
}

#[test]
fn a_lasting_refusal_keeps_its_code_and_names_the_node() {
    let pair = Compared::<2>::new("diff");
    for code in [ErrorCode::Pruned, ErrorCode::Internal, ErrorCode::NotReady] {
        pair.proxies[1].respond_with(move |call| match call.method {
            "synod_account" => Err(ApiError::new(code, "no account today")),
            _ => call.forward(),
        });
        let error = pair.net.assert_fails_with(&pair.arguments(), "no account today");
        assert_eq!(error["code"], code.as_str());
        assert!(error["message"].as_str().unwrap().contains(pair.name(1)), "{error}");
    }
}

#[test]
fn two_nodes_without_blocks_explain_why_no_accounts_were_compared() {
    let pair = Compared::new("diff");
    pair.present([Presented::pruned_up_to(TIP); 2]);
    let ended = ran(pair.net.synod(&pair.arguments()));
    assert!(ended.code == 0 && ended.stdout.contains("neither node stores a block"), "{ended:?}");
}
