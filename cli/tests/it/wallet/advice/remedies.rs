//! Provokes each remedy whose hint has a wallet command, and follows every offer of that hint.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};
use synod_types::B256;

use super::payment_failures::PaymentFailure;
use super::treasurer::{StoppedCommand, follow_each_offer};
use crate::support::wallet_fixture::{ProxyMode, WalletFixture, person};
use crate::support::{Home, call_rpc};

const HINTS: &str = include_str!("../../../../src/paying/hints.rs");

/// The remedies whose hints edit a list's rows, which the treasurer cannot do. `groups` follows them instead.
const FOLLOWED_BY_EDITING: [&str; 2] = ["RestoreGroup", "RestoreRows"];

/// Defines a test for each remedy. The words identify the remedy's hint.
macro_rules! remedies {
    ($($(#[$attribute:meta])* $remedy:ident, $words:literal, $cause:ident;)*) => {
        const FOLLOWED: &[(&str, &str)] = &[$((stringify!($remedy), $words)),*];

        mod following_the_hint_pays_once_after {
            $(
                #[test]
                $(#[$attribute])*
                fn $cause() {
                    super::assert_hint_can_be_followed($words, super::$cause);
                }
            )*
        }
    };
}

remedies! {
    AwaitRival, "wait for that transaction", nonce_held;
    Reopen, "to pay it after all", cancelled_reference;
    #[ignore = "long: .ci/long runs it"]
    AwaitEqual, "has ended that payment", cancelled_row_by_hand;
    #[ignore = "long: .ci/long runs it"]
    AwaitSettlement, "which take about", displaced_second_payment;
    #[ignore = "long: .ci/long runs it"]
    ResumeOwed, "the payment is still owed", overtaken_second_payment;
    #[ignore = "long: .ci/long runs it"]
    Resolve, "shows that transaction", equal_transaction_from_elsewhere;
    #[ignore = "long: .ci/long runs it"]
    Decide, "if that was the same debt", salvaged_payment;
    #[ignore = "long: .ci/long runs it"]
    FinishEqual, "to finish that payment", displaced_row_by_hand;
    #[ignore = "long: .ci/long runs it"]
    FreeReference, "to replace that payment", corrected_reference;
    #[ignore = "long: .ci/long runs it"]
    CancelRuns, "to cancel all unpaid rows", cancellation_that_releases;
    #[ignore = "long: .ci/long runs it"]
    ListPayments, "with the current ids", given_up_id;
    #[ignore = "long: .ci/long runs it"]
    Reconcile, "if the operators have rolled", rollback;
    #[ignore = "long: .ci/long runs it"]
    Salvage, "check your books, and run", incomplete_journal;
    #[ignore = "long: .ci/long runs it"]
    DecideNetwork, "state came from there", new_network;
    #[ignore = "long: .ci/long runs it"]
    CheckEarlierNetwork, "look it up at a node of that network", linked_network;
    #[ignore = "long: .ci/long runs it"]
    UseArchiveNode, "if there is none, ask the", hidden_transaction;
    #[ignore = "long: .ci/long runs it"]
    CancelEarlier, "cancel the earlier payment", blocked_payment;
    #[ignore = "long: .ci/long runs it"]
    Withdraw, "its nonce is far ahead", distant_nonce;
    #[ignore = "long: .ci/long runs it"]
    Bump, "either offer a higher fee", low_fee;
    #[ignore = "long: .ci/long runs it"]
    BumpEarlier, "raise that transaction's fee", stuck_cancellation;
    #[ignore = "long: .ci/long runs it"]
    FillGap, "fill the gap", nonce_gap;
    #[ignore = "long: .ci/long runs it"]
    Fund, "pay at least", empty_account;
}

#[test]
fn every_remedy_that_prints_a_wallet_command_is_followed() {
    let source = HINTS.split("\\\n").map(str::trim_start).collect::<String>();
    let mut arms: BTreeMap<&str, String> = BTreeMap::new();
    for text in source.split("Remedy::").skip(1) {
        let name = text.split(|letter: char| !letter.is_alphanumeric()).next().unwrap();
        // An arm ends with its function at the latest.
        *arms.entry(name).or_default() += text.split(" fn ").next().unwrap();
    }
    for (remedy, words) in FOLLOWED {
        assert!(arms[remedy].contains(words), "the hint of {remedy} does not say {words:?}");
    }
    arms.retain(|remedy, text| {
        let is_followed =
            FOLLOWED.iter().any(|(name, _)| name == remedy) || FOLLOWED_BY_EDITING.contains(remedy);
        text.contains("synod wallet") && !is_followed
    });
    assert!(arms.is_empty(), "no test follows the hints of {:?}", arms.keys());
}

#[test]
fn a_payment_that_is_rejected_for_a_pending_rival_stays_pending_and_is_paid_once() {
    assert_hint_can_be_followed("wait until the other transaction is final or settled", || {
        let fixture = WalletFixture::open(true);
        let rival = sign_offline(&fixture, 1, 0);
        let rpc = fixture.rpc.clone();
        fixture.proxy.respond_with(move |call| {
            if call.method == "synod_submit" {
                call_rpc(&rpc, call.method, json!([rival]))?;
            }
            call.forward()
        });
        let line = fixture.send_command(0);
        let stop = (line.clone(), fixture.expect_error_code(&line, "replacement_underpriced"));
        assert!(stop.1["details"]["refused"].is_string(), "{}", stop.1);
        StoppedCommand {
            fixture,
            line,
            stop,
            due: 1,
            afterwards: ProxyMode::Forwards,
            initiative: Vec::new(),
        }
    });
}

#[test]
fn under_a_committee_a_rival_that_only_the_rejection_shows_gets_no_advice_to_outbid_it() {
    let fixture = WalletFixture::open(false);
    // The next payment takes the nonce of this rejected one.
    fixture.set_proxy_mode(ProxyMode::Rejects(person(1)));
    fixture.expect_error_code(&fixture.send_command(1), "insufficient_funds");
    fixture.proxy.respond_with(|call| {
        if call.method == "synod_submit" {
            let refusal =
                ApiError::new(ErrorCode::ReplacementUnderpriced, "another transaction has this nonce");
            return Err(refusal.details(json!({"existing": B256::repeat_byte(7)})));
        }
        call.forward()
    });
    let stderr = fixture.run(&fixture.send_command(0)).stderr;
    assert!(stderr.contains("a retry waits until the nonce is irreversibly used"), "{stderr}");
    assert!(stderr.contains("wait until the other transaction is final"), "{stderr}");
    assert!(!stderr.contains("higher fee"), "{stderr}");
}

fn assert_hint_can_be_followed(words: &str, cause: fn() -> StoppedCommand) {
    let verdict = follow_each_offer(|| {
        let stopped_command = cause();
        assert!(stopped_command.hint().contains(words), "{}", stopped_command.hint());
        stopped_command
    });
    verdict.unwrap();
}

/// Returns a fixture whose node has lost the command's payment, and that payment's id.
fn with_lost_payment(is_mined: bool, line: impl Fn(&WalletFixture) -> String) -> (WalletFixture, String) {
    let fixture = WalletFixture::open(is_mined);
    fixture.set_proxy_mode(ProxyMode::Loses);
    let line = line(&fixture);
    let StoppedCommand { fixture, stop, .. } = StoppedCommand::run_until_stopped(fixture, &line);
    fixture.set_proxy_mode(ProxyMode::Forwards);
    (fixture, stop.1["details"]["id"].as_str().unwrap().to_owned())
}

fn plain_send_command(fixture: &WalletFixture) -> String {
    fixture.send_command(0)
}

fn send_with_reference_command(fixture: &WalletFixture) -> String {
    fixture.send_command(0) + " --reference rent"
}

fn run_until_stopped(fixture: WalletFixture, line: fn(&WalletFixture) -> String) -> StoppedCommand {
    let line = line(&fixture);
    StoppedCommand::run_until_stopped(fixture, &line)
}

/// Makes the proxy lose every transaction, and replace one field in the responses of `method`.
fn falsify(fixture: &WalletFixture, method: &'static str, field: &'static str, value: Value) {
    fixture.proxy.respond_with(move |call| match call.method {
        "synod_submit" => Ok(json!({"id": synod_types::B256::ZERO, "outcome": "pending"})),
        name if name == method => call.forward_with_field(field, value.clone()),
        _ => call.forward(),
    });
}

/// Signs a payment of 1 wei offline, and returns its bytes.
fn sign_offline(fixture: &WalletFixture, to: u8, nonce: u64) -> String {
    let flags = format!("--nonce {nonce} --max-fee 9gwei --tip 1gwei");
    fixture.listed_payments();
    let signed = fixture.json(&format!("wallet sign --from dev1 --to {} 1wei {flags}", person(to)));
    signed["raw"].as_str().unwrap().to_owned()
}

fn nonce_held() -> StoppedCommand {
    let fixture = WalletFixture::open(true);
    let line = fixture.send_command(0);
    PaymentFailure::BumpedElsewhere.provoke(fixture, &line)
}

fn cancelled_reference() -> StoppedCommand {
    let (fixture, id) = with_lost_payment(false, send_with_reference_command);
    fixture.json(&format!("wallet cancel {id}"));
    run_until_stopped(fixture, send_with_reference_command)
}

fn cancelled_row_by_hand() -> StoppedCommand {
    let (fixture, id) = with_lost_payment(true, |fixture| fixture.write_list_command("march", &[0]));
    fixture.json(&format!("wallet cancel {id}"));
    run_until_stopped(fixture, plain_send_command)
}

fn displaced_second_payment() -> StoppedCommand {
    let (fixture, id) = with_lost_payment(true, |fixture| fixture.send_command(0) + " --again");
    fixture.run_in(&Home::new(), &fixture.send_command(1));
    StoppedCommand::run_until_stopped(fixture, &format!("wallet resume {id}"))
}

fn overtaken_second_payment() -> StoppedCommand {
    let fixture = WalletFixture::open(false);
    let rival = sign_offline(&fixture, 1, 0);
    let rpc = fixture.rpc.clone();
    fixture.proxy.respond_with(move |call| match call.method {
        "synod_submit" => call_rpc(&rpc, call.method, json!([rival])),
        _ => call.forward(),
    });
    let line = fixture.send_command(0) + " --again";
    let stop = (line.clone(), fixture.expect_error_code(&line, "nonce_too_low"));
    StoppedCommand { fixture, line, stop, due: 1, afterwards: ProxyMode::Forwards, initiative: Vec::new() }
}

fn equal_transaction_from_elsewhere() -> StoppedCommand {
    let (fixture, _) = with_lost_payment(false, plain_send_command);
    fixture.run_in(&Home::new(), &fixture.send_command(0));
    run_until_stopped(fixture, plain_send_command)
}

fn salvaged_payment() -> StoppedCommand {
    let fixture = WalletFixture::open(false);
    fixture.run_in(&Home::new(), &plain_send_command(&fixture));
    run_until_stopped(fixture, send_with_reference_command)
}

fn displaced_row_by_hand() -> StoppedCommand {
    let (fixture, _) = with_lost_payment(false, |fixture| fixture.write_list_command("march", &[0]));
    fixture.run_in(&Home::new(), &fixture.send_command(1));
    run_until_stopped(fixture, plain_send_command)
}

fn corrected_reference() -> StoppedCommand {
    let (fixture, _) = with_lost_payment(false, |fixture| fixture.send_command(1) + " --reference rent");
    run_until_stopped(fixture, send_with_reference_command)
}

fn cancellation_that_releases() -> StoppedCommand {
    let fixture = WalletFixture::open(false);
    let line = fixture.write_list_command("march", &[0, 1]);
    fixture.set_proxy_mode(ProxyMode::Rejects(person(0)));
    fixture.expect_error_code(&line, "insufficient_funds");
    let cancel = format!("wallet cancel {}", fixture.listed_payments()[0]["id"].as_str().unwrap());
    StoppedCommand { line, ..StoppedCommand::run_until_stopped(fixture, &cancel) }
}

fn given_up_id() -> StoppedCommand {
    let (fixture, id) = with_lost_payment(false, plain_send_command);
    fixture.json(&format!("wallet cancel {id}"));
    StoppedCommand {
        line: plain_send_command(&fixture),
        ..StoppedCommand::run_until_stopped(fixture, &format!("wallet resume {id}"))
    }
}

fn rollback() -> StoppedCommand {
    let mut fixture = WalletFixture::open(false);
    fixture.back_up();
    fixture.json(&send_with_reference_command(&fixture));
    fixture.roll_back();
    fixture.settle();
    run_until_stopped(fixture, send_with_reference_command)
}

fn incomplete_journal() -> StoppedCommand {
    let fixture = WalletFixture::open_without_names(false);
    fixture.run_in(&Home::new(), &fixture.send_command(1));
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    fixture.expect_error_code("wallet salvage --from dev1", "journal_incomplete");
    StoppedCommand {
        afterwards: ProxyMode::HidesHistory,
        ..run_until_stopped(fixture, send_with_reference_command)
    }
}

fn new_network() -> StoppedCommand {
    let (mut fixture, _) = with_lost_payment(true, send_with_reference_command);
    let sender = fixture.listed_payments()[0]["from"].as_str().unwrap().to_owned();
    fixture.replace_network(|genesis| genesis["contracts"][sender] = json!({"nonce": 1, "code": "0x"}));
    let hash = fixture.json("chain status")["genesis_hash"].take();
    fixture.json(&format!("wallet network --accept {}", hash.as_str().unwrap()));
    run_until_stopped(fixture, send_with_reference_command)
}

fn linked_network() -> StoppedCommand {
    let StoppedCommand { fixture, stop, .. } = new_network();
    fixture.run_hinted_command(&stop.1, "--link");
    run_until_stopped(fixture, send_with_reference_command)
}

fn hidden_transaction() -> StoppedCommand {
    let (fixture, _) = with_lost_payment(false, plain_send_command);
    fixture.run_in(&Home::new(), &fixture.send_command(1));
    fixture.set_proxy_mode(ProxyMode::HidesHistory);
    StoppedCommand { afterwards: ProxyMode::HidesHistory, ..run_until_stopped(fixture, plain_send_command) }
}

fn blocked_payment() -> StoppedCommand {
    let (fixture, _) = with_lost_payment(false, |fixture| fixture.send_command(1));
    fixture.set_proxy_mode(ProxyMode::Rejects(person(1)));
    run_until_stopped(fixture, plain_send_command)
}

fn distant_nonce() -> StoppedCommand {
    run_until_stopped(WalletFixture::open(false), |fixture| {
        format!("wallet submit {}", sign_offline(fixture, 0, 5_000))
    })
}

fn low_fee() -> StoppedCommand {
    let (fixture, _) = with_lost_payment(false, plain_send_command);
    falsify(&fixture, "synod_fees", "/next_base_fee", json!("100000000000"));
    run_until_stopped(fixture, plain_send_command)
}

fn stuck_cancellation() -> StoppedCommand {
    let (fixture, id) = with_lost_payment(false, plain_send_command);
    fixture.set_proxy_mode(ProxyMode::Loses);
    fixture.json(&format!("wallet cancel {id} --wait submitted"));
    falsify(&fixture, "synod_fees", "/next_base_fee", json!("100000000000"));
    run_until_stopped(fixture, plain_send_command)
}

fn nonce_gap() -> StoppedCommand {
    run_until_stopped(WalletFixture::open(false), |fixture| {
        format!("wallet submit {}", sign_offline(fixture, 0, 1))
    })
}

fn empty_account() -> StoppedCommand {
    let (fixture, _) = with_lost_payment(false, plain_send_command);
    falsify(&fixture, "synod_account", "/balance", json!("0"));
    run_until_stopped(fixture, plain_send_command)
}
