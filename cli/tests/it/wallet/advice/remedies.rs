//! Provokes each remedy whose hint has a wallet command, and follows every offer of that hint.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::mishaps::Mishap;
use super::treasurer::{Trouble, follow_each_offer};
use crate::support::office::{Handling, Office, person};
use crate::support::{Home, ask};

const HINTS: &str = include_str!("../../../../src/paying/hints.rs");

/// Defines a test for each remedy. The words identify the remedy's hint.
macro_rules! remedies {
    ($($(#[$attribute:meta])* $remedy:ident, $words:literal, $cause:ident;)*) => {
        const FOLLOWED: &[(&str, &str)] = &[$((stringify!($remedy), $words)),*];

        mod follows {
            $(
                #[test]
                $(#[$attribute])*
                fn $cause() {
                    super::check($words, super::$cause);
                }
            )*
        }
    };
}

remedies! {
    AwaitRival, "wait for that transaction", nonce_held;
    ResumeOrCancel, "if that row is still owed", trimmed_list;
    #[ignore = "long: .ci/long runs it"]
    AwaitSettlement, "which take about", displaced_second_payment;
    #[ignore = "long: .ci/long runs it"]
    ResumeOwed, "the payment is still owed", overtaken_second_payment;
    #[ignore = "long: .ci/long runs it"]
    Resolve, "shows that transaction", equal_transaction_from_elsewhere;
    #[ignore = "long: .ci/long runs it"]
    ResolveShared, "if that was the same debt", salvaged_payment;
    #[ignore = "long: .ci/long runs it"]
    ResumeOrRepeat, "to finish that payment", displaced_row_by_hand;
    #[ignore = "long: .ci/long runs it"]
    FreeReference, "if this payment replaces that one", corrected_reference;
    #[ignore = "long: .ci/long runs it"]
    CancelRuns, "to cancel all unpaid rows", cancellation_that_releases;
    #[ignore = "long: .ci/long runs it"]
    ListPayments, "with the current ids", outdated_id;
    #[ignore = "long: .ci/long runs it"]
    Reconcile, "if the operators have rolled", rollback;
    #[ignore = "long: .ci/long runs it"]
    Salvage, "check your books", incomplete_journal;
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
        text.contains("synod wallet") && FOLLOWED.iter().all(|(name, _)| name != remedy)
    });
    assert!(arms.is_empty(), "no test follows the hints of {:?}", arms.keys());
}

fn check(words: &str, cause: fn() -> Trouble) {
    let verdict = follow_each_offer(|| {
        let trouble = cause();
        assert!(trouble.hint().contains(words), "{}", trouble.hint());
        trouble
    });
    verdict.unwrap();
}

/// Returns an office whose node has lost the command's payment, and that payment's id.
fn with_lost_payment(is_mined: bool, line: impl Fn(&Office) -> String) -> (Office, String) {
    let office = Office::open(is_mined);
    office.handle(Handling::Loses);
    let line = line(&office);
    let Trouble { office, stop, .. } = Trouble::of(office, &line);
    office.handle(Handling::Forwards);
    (office, stop.1["details"]["id"].as_str().unwrap().to_owned())
}

fn plain(office: &Office) -> String {
    office.send(0)
}

fn rent(office: &Office) -> String {
    office.send(0) + " --reference rent"
}

fn stop_of(office: Office, line: fn(&Office) -> String) -> Trouble {
    let line = line(&office);
    Trouble::of(office, &line)
}

/// Makes the proxy lose every transaction, and replace one field in the responses of `method`.
fn falsify(office: &Office, method: &'static str, field: &'static str, value: Value) {
    office.proxy.answers(move |call| match call.method {
        "synod_submit" => Ok(json!({"id": synod_types::B256::ZERO, "outcome": "pending"})),
        name if name == method => call.with(field, value.clone()),
        _ => call.truth(),
    });
}

/// Signs a payment of 1 wei offline, and returns its bytes.
fn signed(office: &Office, to: u8, nonce: u64) -> String {
    let flags = format!("--nonce {nonce} --max-fee 9gwei --tip 1gwei");
    office.listed();
    let signed = office.json(&format!("wallet sign --from dev1 --to {} 1wei {flags}", person(to)));
    signed["raw"].as_str().unwrap().to_owned()
}

fn nonce_held() -> Trouble {
    let office = Office::open(true);
    let line = office.send(0);
    Mishap::BumpedElsewhere.befall(office, &line)
}

fn trimmed_list() -> Trouble {
    let office = Office::open(false);
    office.json(&office.pay("march", &[0]));
    office.handle(Handling::Rejects(person(0)));
    office.stops(&office.pay("march", &[0, 0]), "insufficient_funds");
    let line = office.pay("both", &[0, 0]).replace("--run both", "--run march");
    Trouble { line, due: 2, ..stop_of(office, |office| office.pay("march", &[0])) }
}

fn displaced_second_payment() -> Trouble {
    let (office, id) = with_lost_payment(true, |office| office.send(0) + " --again");
    office.run_in(&Home::new(), &office.send(1));
    Trouble::of(office, &format!("wallet resume {id}"))
}

fn overtaken_second_payment() -> Trouble {
    let office = Office::open(false);
    let rival = signed(&office, 1, 0);
    let rpc = office.rpc.clone();
    office.proxy.answers(move |call| match call.method {
        "synod_submit" => ask(&rpc, call.method, json!([rival])),
        _ => call.truth(),
    });
    let line = office.send(0) + " --again";
    let stop = (line.clone(), office.stops(&line, "nonce_too_low"));
    Trouble { office, line, stop, due: 1, afterwards: Handling::Forwards, initiative: Vec::new() }
}

fn equal_transaction_from_elsewhere() -> Trouble {
    let (office, _) = with_lost_payment(false, plain);
    office.run_in(&Home::new(), &office.send(0));
    stop_of(office, plain)
}

fn salvaged_payment() -> Trouble {
    let office = Office::open(false);
    office.run_in(&Home::new(), &rent(&office));
    office.json("wallet salvage --from dev1");
    stop_of(office, rent)
}

fn displaced_row_by_hand() -> Trouble {
    let (office, _) = with_lost_payment(false, |office| office.pay("march", &[0]));
    office.run_in(&Home::new(), &office.send(1));
    stop_of(office, plain)
}

fn corrected_reference() -> Trouble {
    let (office, _) = with_lost_payment(false, |office| office.send(1) + " --reference rent");
    office.run_in(&Home::new(), &office.send(2));
    stop_of(office, rent)
}

fn cancellation_that_releases() -> Trouble {
    let office = Office::open(false);
    let line = office.pay("march", &[0, 1]);
    office.handle(Handling::Rejects(person(0)));
    office.stops(&line, "insufficient_funds");
    let cancel = format!("wallet cancel {}", office.listed()[0]["id"].as_str().unwrap());
    Trouble { line, ..Trouble::of(office, &cancel) }
}

fn outdated_id() -> Trouble {
    let (office, id) = with_lost_payment(false, rent);
    office.run_in(&Home::new(), &office.send(1));
    office.json(&rent(&office));
    Trouble { line: rent(&office), ..Trouble::of(office, &format!("wallet resume {id}")) }
}

fn rollback() -> Trouble {
    let mut office = Office::open(false);
    office.back_up();
    office.json(&rent(&office));
    office.roll_back();
    office.settle();
    stop_of(office, rent)
}

fn incomplete_journal() -> Trouble {
    let office = Office::open(false);
    office.run_in(&Home::new(), &office.send(1));
    office.handle(Handling::HidesHistory);
    office.stops("wallet salvage --from dev1", "journal_incomplete");
    Trouble { afterwards: Handling::HidesHistory, ..stop_of(office, rent) }
}

fn new_network() -> Trouble {
    let (mut office, _) = with_lost_payment(true, rent);
    let sender = office.listed()[0]["from"].as_str().unwrap().to_owned();
    office.begin_network(|genesis| genesis["contracts"][sender] = json!({"nonce": 1, "code": "0x"}));
    let hash = office.json("chain status")["genesis_hash"].take();
    office.json(&format!("wallet network --accept {}", hash.as_str().unwrap()));
    stop_of(office, rent)
}

fn linked_network() -> Trouble {
    let Trouble { office, stop, .. } = new_network();
    office.follow(&stop.1, "--link");
    stop_of(office, rent)
}

fn hidden_transaction() -> Trouble {
    let (office, _) = with_lost_payment(false, plain);
    office.run_in(&Home::new(), &office.send(1));
    office.handle(Handling::HidesHistory);
    Trouble { afterwards: Handling::HidesHistory, ..stop_of(office, plain) }
}

fn blocked_payment() -> Trouble {
    let (office, _) = with_lost_payment(false, |office| office.send(1));
    office.handle(Handling::Rejects(person(1)));
    stop_of(office, plain)
}

fn distant_nonce() -> Trouble {
    stop_of(Office::open(false), |office| format!("wallet submit {}", signed(office, 0, 5_000)))
}

fn low_fee() -> Trouble {
    let (office, _) = with_lost_payment(false, plain);
    falsify(&office, "synod_fees", "/next_base_fee", json!("100000000000"));
    stop_of(office, plain)
}

fn stuck_cancellation() -> Trouble {
    let (office, id) = with_lost_payment(false, plain);
    office.handle(Handling::Loses);
    office.json(&format!("wallet cancel {id} --wait submitted"));
    falsify(&office, "synod_fees", "/next_base_fee", json!("100000000000"));
    stop_of(office, plain)
}

fn nonce_gap() -> Trouble {
    stop_of(Office::open(false), |office| format!("wallet submit {}", signed(office, 0, 1)))
}

fn empty_account() -> Trouble {
    let (office, _) = with_lost_payment(false, plain);
    falsify(&office, "synod_account", "/balance", json!("0"));
    stop_of(office, plain)
}
