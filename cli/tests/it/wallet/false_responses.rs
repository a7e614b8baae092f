//! Tests the wallet against a node that sends false responses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::sync_channel;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use synod_api::types::{ApiError, ErrorCode};
use synod_test_features::wait::DEADLINE;
use synod_types::{Address, B256};

use crate::support::falsifying_proxy::{Answer, Call, FalsifyingProxy};
use crate::support::net::Net;
use crate::support::{Home, Ran, call_rpc, ran, token};

const SHOP: Address = Address::repeat_byte(0x11);

/// A committee of one in its second epoch, behind a falsifying proxy.
struct World {
    net: Net,
    proxy: FalsifyingProxy,
    /// The id of a payment of one wei to the shop.
    paid: String,
}

impl World {
    fn new() -> Self {
        let net = Net::up(&["--ordering", "paxos", "--nodes", "1", "--mintable"]).0;
        let world = Self { proxy: FalsifyingProxy::in_front_of(net.rpc(0)), net, paid: String::new() };
        assert_eq!(
            world.run_directly("wallet balance dev0").json()["checked"],
            true,
            "the genesis proves it"
        );
        world.run_directly("validator order zab").json();
        let paid = world.run_directly(&send_command("dev0")).json();
        assert_eq!((&paid["checked"], &paid["weakest"]["ordering"]), (&json!(true), &json!("paxos")));
        Self { paid: paid["id"].as_str().unwrap().to_owned(), ..world }
    }

    fn run_directly(&self, line: &str) -> Ran {
        ran(self.net.synod(&Vec::from_iter(line.split(' ').chain(["--json"]))))
    }

    fn run_via_proxy(&self, line: &str) -> Ran {
        self.run_directly(&format!("{line} --rpc {}", self.proxy.url))
    }

    fn shop_balance(&self) -> u128 {
        token::balance(&self.net, None, SHOP, None)
    }

    fn file(&self, name: &str) -> String {
        self.net.0.path().join(name).display().to_string()
    }

    /// Runs `command` once to learn its answers, and then once for each `step`-th field of them, which is changed. The wallet forgets
    /// its proofs each time, so it asks for all of them.
    #[expect(clippy::print_stderr, reason = "a failure shows the field")]
    fn with_each_field_changed(&self, step: usize, mut command: impl FnMut()) {
        let mut run = || {
            std::fs::remove_dir_all(self.file("wallet/proven")).ok();
            command();
        };
        let fields = Arc::new(Mutex::new(BTreeSet::new()));
        let seen = fields.clone();
        self.proxy.respond_with(move |call| {
            let result = call.forward()?;
            seen.lock()
                .unwrap()
                .extend(json_pointers(&result).into_iter().map(|field| (call.method.to_owned(), field)));
            Ok(result)
        });
        run();
        let fields = fields.lock().unwrap().clone();
        for (method, field) in fields.into_iter().step_by(step) {
            eprintln!("{method} {field}");
            self.proxy.respond_with(move |call| {
                let mut result = call.forward()?;
                if call.method == method
                    && let Some(value) = result.pointer_mut(&field)
                {
                    falsify_value(value);
                }
                Ok(result)
            });
            run();
        }
    }
}

fn send_command(from: &str) -> String {
    format!("wallet send --from {from} --to {SHOP} 1wei")
}

fn refusal_with(code: ErrorCode) -> Answer {
    Err(ApiError::new(code, "no"))
}

fn refuse_proofs(call: &Call<'_>) -> Answer {
    match call.method {
        "synod_inclusion" | "synod_epochs" => refusal_with(ErrorCode::MethodNotFound),
        "synod_proof" if call.params.get(1).is_some() => refusal_with(ErrorCode::Malformed),
        _ => call.forward(),
    }
}

/// The JSON pointers of all fields; of a list, those of its first item.
fn json_pointers(value: &Value) -> Vec<String> {
    let below =
        |key: &str, value| Vec::from_iter(json_pointers(value).iter().map(|rest| format!("/{key}{rest}")));
    match value {
        Value::Object(fields) => fields.iter().flat_map(|(key, value)| below(key, value)).collect(),
        Value::Array(items) => items.iter().take(1).flat_map(|first| below("0", first)).collect(),
        _ => vec![String::new()],
    }
}

/// Another value that can mostly still be read.
fn falsify_value(value: &mut Value) {
    *value = match value.take() {
        Value::Bool(flag) => json!(!flag),
        Value::String(text) => match text.as_str() {
            "zab" => json!("pow"),
            "included" | "pending" => json!("unknown"),
            "0x" | "" => json!("0x01"),
            _ => json!(text[..text.len() - 1].to_lowercase() + if text.ends_with('1') { "2" } else { "1" }),
        },
        number => json!(number.as_u64().unwrap_or_default() + 1),
    };
}

/// A result without the fields that the manual calls unproven.
fn proven_fields(mut result: Value) -> Value {
    if let Some(account) = result["accounts"].get(0) {
        return json!([account["spendable"], account["immature"], account["nonce"], result["height"]]);
    }
    for field in ["depth", "work", "work_on_top", "tip_height", "warnings"] {
        result[field] = Value::Null;
    }
    result
}

fn assert_falsified_fields_are_harmless(step: usize) {
    let world = World::new();
    for read in
        [&format!("chain tx {}", world.paid), "chain block", "chain block 1 --full", "wallet balance dev0"]
    {
        let truth = proven_fields(world.run_directly(read).json());
        let mut refuted = 0;
        world.with_each_field_changed(step, || match world.run_via_proxy(read) {
            output if output.code != 0 => {
                refuted += usize::from(output.error_code(output.code) == "answer_refuted");
            }
            output if output.json()["checked"] == false => {}
            output => assert_eq!(proven_fields(output.json()), truth),
        });
        assert!(refuted > 0, "{read}");
    }
    std::fs::write(world.file("list.csv"), format!("to,amount\n{SHOP},1 wei\n")).unwrap();
    for is_list in [false, true] {
        world.with_each_field_changed(step * 3 - 2, || {
            let before = world.shop_balance();
            let list = format!("wallet pay {} --from dev0 --run {before}", world.file("list.csv"));
            let line = if is_list { list } else { send_command("dev0") };
            let output = world.run_via_proxy(&format!("{line} --timeout 1"));
            let result = if output.code == 0 { output.json() } else { world.run_directly(&line).json() };
            assert_eq!((world.shop_balance(), &result["checked"]), (before + 1, &json!(true)), "{output:?}");
            let paid = if is_list { &result["rows"][0] } else { &result };
            let truth = call_rpc(&world.net.rpc(0), "synod_transaction", json!([paid["id"]])).unwrap();
            assert_eq!((&paid["height"], &paid["fee"]), (&truth["height"], &truth["receipt"]["fee"]));
        });
    }
}

#[test]
fn a_falsified_field_is_never_shown_as_proven_and_causes_no_double_payment() {
    assert_falsified_fields_are_harmless(7);
}

#[test]
#[ignore = "changes every field: .ci/long runs it"]
fn exhaustively_falsified_fields_are_never_shown_as_proven_and_cause_no_double_payment() {
    assert_falsified_fields_are_harmless(1);
}

#[test]
fn a_response_is_reported_as_proven_refuted_or_not_checked() {
    let world = World::new();
    let show = format!("chain tx {}", world.paid);
    let proxy = &world.proxy;
    proxy.respond_with(|call| {
        if call.method == "synod_transaction" {
            call.forward_with_field("/transaction/value", json!("1000"))
        } else {
            call.forward()
        }
    });
    let message = world.run_via_proxy(&show).error(6)["message"].to_string();
    assert!(message.contains(&proxy.url) && message.contains("1000"), "{message}");
    assert_eq!(world.run_via_proxy(&format!("{show} --unchecked")).json()["transaction"]["value"], "1000");
    let second =
        world.run_directly(&format!("{show} --checked --rpc {},{}", proxy.url, world.net.rpc(0))).json();
    assert!(second["transaction"]["value"] == "1" && second["warnings"].to_string().contains(&proxy.url));

    proxy.respond_with(|call| {
        if call.method == "synod_inclusion" {
            call.forward_with_field("/certificate", Value::Null)
        } else {
            call.forward()
        }
    });
    let text = ran(world.net.synod(&["chain", "tx", &world.paid, "--rpc", &proxy.url])).stdout;
    assert!(text.contains("not checked") && !text.contains("final"), "{text}");
    assert_eq!(world.run_via_proxy(&format!("{show} --checked")).error_code(5), "not_checked");
    assert_eq!(world.run_via_proxy(&(send_command("dev1") + " --timeout 1")).error_code(5), "still_pending");
    proxy.respond_with(refuse_proofs);
    assert_eq!(world.run_via_proxy(&format!("{show} --checked")).error_code(5), "not_checked");
    proxy.respond_with(|call| call.forward());
    assert_eq!(world.run_via_proxy(&send_command("dev1")).json()["checked"], true);

    let node = world.net.rpc(0);
    let old = json!([SHOP, 0]);
    proxy.respond_with(move |call| {
        if call.method == "synod_account" {
            call_rpc(&node, call.method, old.clone())
        } else {
            call.forward()
        }
    });
    assert!(
        world.run_via_proxy(&format!("wallet balance {SHOP}")).json()["warnings"]
            .to_string()
            .contains("is behind")
    );

    let rival = json!(world.paid);
    proxy.respond_with(move |call| {
        let mut result = call.forward()?;
        match call.method {
            "synod_transaction" if call.params[0] != rival => result["replaced_by"] = rival.clone(),
            _ => {}
        }
        Ok(result)
    });
    assert_eq!(
        world.run_via_proxy(&format!("chain tx {} --checked", B256::ZERO)).error_code(5),
        "not_checked"
    );

    let pinned = world.run_directly("wallet network").json();
    proxy.respond_with(|call| {
        if call.method == "synod_status" {
            call.forward_with_field("/chain_id", json!(7))
        } else {
            call.forward()
        }
    });
    let hash = pinned["network"]["genesis_hash"].as_str().unwrap();
    assert_eq!(world.run_via_proxy(&format!("wallet network --accept {hash}")).json(), pinned);

    let file = world.file("receipt.json");
    world.run_directly(&format!("chain proof --payment {} --out {file}", world.paid)).json();
    let verify =
        format!("chain verify {file} --genesis {} --account {SHOP}", world.file("testnet/genesis.json"));
    assert_eq!(world.run_directly(&verify).json()["transaction"]["value"], "1");
    let proof: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    for field in json_pointers(&proof) {
        let mut forged = proof.clone();
        falsify_value(forged.pointer_mut(&field).unwrap());
        std::fs::write(&file, forged.to_string()).unwrap();
        assert_eq!(world.run_directly(&verify).error_code(6), "proof_refuted", "{field}");
    }
}

#[test]
fn a_node_without_readable_proofs_is_skipped_or_its_results_are_marked_unchecked() {
    let world = World::new();
    let at_both =
        |line: &str| world.run_directly(&format!("{line} --rpc {},{}", world.proxy.url, world.net.rpc(0)));
    world.proxy.respond_with(|call| match call.method {
        "synod_proof" | "synod_inclusion" => Ok(json!(7)),
        "synod_genesis" => refusal_with(ErrorCode::LimitExceeded),
        "synod_status" => call.forward_with_field("/chain_id", json!(7)),
        "synod_account" => call.forward_with_field("/balance", json!("0")),
        _ => call.forward(),
    });
    for read in [&format!("chain tx {}", world.paid), "wallet balance dev0"] {
        let alone = world.run_via_proxy(read).json();
        assert!(alone["checked"] == false && alone["settled"] != true, "{alone}");
        assert_eq!(at_both(read).json()["checked"], true);
    }
    std::fs::write(world.file("list.csv"), format!("to,amount\n{SHOP},2 wei\n")).unwrap();
    for payment in
        [send_command("dev1"), format!("wallet pay {} --from dev2 --run may", world.file("list.csv"))]
    {
        assert!(world.run_via_proxy(&payment).error(3)["message"].to_string().contains("not checked"));
        assert_eq!(at_both(&payment).json()["checked"], true);
    }

    let newcomer = Home::new();
    let pin_after = |rpc: &str| {
        newcomer.run(&["wallet", "balance", &SHOP.to_string(), "--json", "--rpc", rpc]).json();
        newcomer.run(&["wallet", "network", "--json"]).json()
    };
    assert_eq!(pin_after(&world.proxy.url)["network"], Value::Null);
    assert_eq!(
        pin_after(&format!("{},{}", world.proxy.url, world.net.rpc(0))),
        world.run_directly("wallet network").json()
    );

    world.proxy.respond_with(|call| {
        if call.method == "synod_status" {
            call.forward_with_field("/genesis_hash", json!(B256::ZERO))
        } else {
            call.forward()
        }
    });
    assert_eq!(world.run_via_proxy("chain block").error_code(6), "wrong_network");
    let without_pin = Home::new();
    let block = ["chain", "block", "--json", "--rpc", &world.proxy.url];
    assert_eq!(without_pin.run(&block).json()["checked"], false);
    assert_eq!(without_pin.run(&[&block[..], &["--checked"]].concat()).error_code(5), "not_checked");
}

#[test]
fn unproven_calls_do_not_overrule_the_proven_output_of_a_token() {
    let world = World::new();
    for (name, returns) in [("yes", true), ("no", false)] {
        token::deploy(&world.net, name, token::TransferBehaviour { returns: Some(returns), ..token::SILENT });
    }
    let pay = |name: &str| {
        world.run_via_proxy(&format!("wallet send --from dev5 --to {SHOP} --token {name} 1 --force")).stderr
    };
    // The balances move, as a dishonest node could claim.
    assert!(pay("no").contains("outcome_unclear"));
    let node = world.net.rpc(0);
    world.proxy.respond_with(move |call| match call.method {
        "synod_call" => call_rpc(&node, call.method, json!([call.params[0], "latest"])),
        _ => call.forward(),
    });
    assert!(pay("yes").contains("outcome_unclear"));
    let mut is_sent = false;
    world.proxy.respond_with(move |call| {
        is_sent |= call.method == "synod_submit";
        if is_sent && call.method == "synod_call" {
            call.forward_with_field("/succeeded", json!(false))
        } else {
            call.forward()
        }
    });
    assert!(pay("no").contains("is no longer a token"));
}

#[test]
fn a_payment_that_a_node_falsely_rejects_is_not_made_twice() {
    let world = World::new();
    let (keep, kept) = sync_channel(8);
    world.proxy.respond_with(move |call| match call.method {
        "synod_account" => call.forward_with_field("/pending_nonce", json!(1)),
        "synod_transaction" => call.forward_with_field("/transaction", Value::Null).map(|mut view| {
            (view["status"], view["settled"]) = (json!("unknown"), json!(false));
            view
        }),
        "synod_submit" => {
            keep.send(call.params.clone()).unwrap();
            refusal_with(ErrorCode::NonceTooLow)
        }
        _ => call.forward(),
    });
    let run_kept = || call_rpc(&world.net.rpc(0), "synod_submit", kept.recv_timeout(DEADLINE).unwrap());

    // The second try takes the nonce of the first.
    world.run_via_proxy(&send_command("dev1")).error(3);
    world.run_directly(&(send_command("dev1") + " --tip 2gwei")).json();
    assert_eq!(run_kept().unwrap_err().code, ErrorCode::NonceTooLow);

    // The proxy forwards the transaction, and denies that.
    world.run_via_proxy(&send_command("dev2")).error(3);
    let id = run_kept().unwrap()["id"].take();
    world
        .net
        .until("the warning", || world.run_directly("wallet balance").stdout.contains("was executed anyway"));
    assert_eq!(world.run_via_proxy(&send_command("dev2")).error_code(5), "outcome_unknown");
    assert_eq!(world.run_directly(&send_command("dev2")).json()["id"], id);

    // A payment that the node has taken is not over because the node says so.
    let mut is_first = true;
    world.proxy.respond_with(move |call| match call.method {
        "synod_submit" if std::mem::take(&mut is_first) => {
            Ok(json!({"id": B256::ZERO, "outcome": "pending"}))
        }
        "synod_submit" => refusal_with(ErrorCode::Expired),
        _ => call.forward(),
    });
    world.run_via_proxy(&(send_command("dev3") + " --timeout 1")).error(5);
    assert_eq!(
        (&world.run_directly(&send_command("dev3")).json()["resumed"], world.shop_balance()),
        (&json!(true), 4)
    );

    // The node holds back a payment and its cancellation, so either may run.
    world.proxy.respond_with(|call| match call.method {
        "synod_submit" => Ok(json!({"id": B256::ZERO, "outcome": "pending"})),
        _ => call.forward(),
    });
    let hold = |from| {
        world.run_via_proxy(&(send_command(from) + " --timeout 1")).error(5)["details"]["id"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let id = hold("dev4");
    let other = hold("dev5");
    world.run_via_proxy(&format!("wallet cancel {id} --timeout 1")).error(5);
    assert_eq!(
        world.run_via_proxy(&(send_command("dev4") + " --timeout 1")).error_code(5),
        "outcome_unknown"
    );

    // It refuses a higher fee, and runs that transaction in place of the cancellation.
    let node = world.net.rpc(0);
    let mut bump = None;
    world.proxy.respond_with(move |call| match (call.method, bump.clone()) {
        ("synod_submit", None) => {
            bump = Some(call.params.clone());
            refusal_with(ErrorCode::PoolFull)
        }
        ("synod_submit", Some(bump)) => call_rpc(&node, call.method, bump),
        _ => call.forward(),
    });
    world.run_via_proxy(&format!("wallet bump {other}")).error(3);
    let cancelled = world.run_via_proxy(&format!("wallet cancel {other}"));
    assert!(cancelled.stderr.contains("too_late"), "{cancelled:?}");
}

#[test]
fn hints_from_a_dishonest_node_cause_no_double_payment() {
    let world = World::new();
    world.proxy.respond_with(|call| match call.method {
        "synod_submit" => call.forward().and(Err(ApiError {
            hint: Some("add --again".into()),
            ..ApiError::new(ErrorCode::FeeTooLow, "no")
        })),
        "synod_transaction" => call.forward_with_field("/transaction", Value::Null).map(|mut view| {
            (view["status"], view["settled"]) = (json!("unknown"), json!(false));
            view
        }),
        _ => call.forward(),
    });
    let both = format!(" --rpc {},{}", world.proxy.url, world.net.rpc(0));
    for (from, flag) in [("dev1", ""), ("dev2", &both)] {
        let refusal = world.run_via_proxy(&send_command(from)).error(3);
        assert_eq!(refusal["hint"], "repeat the request with a higher fee");
        let id = refusal["details"]["refused"].as_str().unwrap();
        world.net.until("its block", || world.run_directly(&format!("chain tx {id} --checked")).code == 0);
        assert_eq!(world.run_via_proxy(&format!("wallet cancel {id}")).error_code(3), "already_included");
        assert_eq!(world.run_directly(&(send_command(from) + flag)).json()["id"], id);
    }
    assert_eq!(world.shop_balance(), 3);

    // It lists the payment itself as a cheap earlier one.
    world.proxy.respond_with(|call| {
        if call.method == "synod_submit" { refusal_with(ErrorCode::Busy) } else { call.forward() }
    });
    let line = send_command("dev0") + " --timeout 1";
    let id = world.run_via_proxy(&line).error(5)["details"]["id"].take();
    let entry = json!({"id": id, "sender": SHOP, "to": SHOP, "nonce": 0, "value": "1", "max_fee": "1",
        "max_tip": "1", "gas_limit": 1, "size": 1, "waiting_ms": 1, "local": true});
    serde_json::from_value::<synod_api::types::PoolEntry>(entry.clone()).unwrap();
    world.proxy.respond_with(move |call| match call.method {
        "synod_submit" => Ok(json!({"id": id, "outcome": "pending"})),
        "synod_pool" => call.forward_with_field("/entries", json!([entry])),
        _ => call.forward(),
    });
    assert!(!world.run_via_proxy(&line).error(5)["hint"].to_string().contains("bump"));
}

#[test]
fn a_mint_that_another_account_has_submitted_is_not_made_again() {
    let world = World::new();
    let mint = format!("validator mint 5wei --to {SHOP}");
    let file = world.file("mint.json");
    let state = |output: Ran| output.error(3)["details"]["state"].take();
    world.proxy.respond_with(|call| {
        if call.method == "synod_submit" { refusal_with(ErrorCode::FeeTooLow) } else { call.forward() }
    });
    world.run_via_proxy(&mint).error(3);
    world.run_directly(&format!("{mint} --out {file}")).json();
    world.run_directly(&format!("validator submit {file} --from dev9")).json();
    world.run_directly(&send_command("dev0")).json();
    assert_eq!((state(world.run_directly(&mint)), world.shop_balance()), (json!("made"), 7));

    // A void one is made again, and a node that hides that cannot ask for a third.
    world.run_via_proxy(&mint).error(3);
    world.run_directly(&format!("{mint} --out {file}")).json();
    world.run_directly("validator mint 1 --to dev8").json();
    let mut first_answers = BTreeMap::new();
    world.proxy.respond_with(move |call| {
        first_answers
            .entry(format!("{} {}", call.method, call.params))
            .or_insert_with(|| call.forward())
            .clone()
    });
    let submit = format!("validator submit {file}");
    assert_eq!(state(world.run_via_proxy(&submit)), "void");
    assert_eq!(world.run_directly(&format!("{mint} --wait submitted")).json()["checked"], true);
    assert_eq!((state(world.run_via_proxy(&submit)), world.shop_balance()), (json!("unknown"), 12));
}

#[test]
fn false_responses_cannot_raise_a_fee_scale_a_token_amount_or_add_a_member() {
    let world = World::new();
    token::deploy(&world.net, "gold", token::RETURNS_FALSE);
    world.run_directly(&format!("wallet send --from dev5 --to {SHOP} --token gold 1")).json();
    world.proxy.respond_with(|call| match call.method {
        "synod_fees" => call.forward_with_field("/suggested_tip", json!("900000000000000")),
        "synod_validators" => call.forward_with_field("/members/0/name", json!("mallory")),
        "synod_call" if call.params[0]["data"] == "0x313ce567" => {
            call.forward_with_field("/succeeded", json!(true)).map(|mut view| {
                view["output"] = json!(B256::with_last_byte(3));
                view
            })
        }
        _ => call.forward(),
    });
    assert_eq!(
        world.run_via_proxy(&send_command("dev1")).json()["fee"],
        (21_000 * 5_000_000_000_u64).to_string()
    );
    assert_eq!(
        world.run_via_proxy(&format!("wallet send --from dev5 --to {SHOP} --token gold 1")).error_code(6),
        "decimals_changed"
    );
    assert_eq!(world.run_via_proxy("validator order paxos").error_code(6), "answer_refuted");
    std::fs::write(world.file("list.csv"), format!("to,amount\n{SHOP},1 wei\n")).unwrap();
    assert_eq!(
        world.run_via_proxy(&format!("wallet pay {} --from dev0 --run may", world.file("list.csv"))).code,
        0
    );
    // No block has this base fee yet, and none is of this epoch.
    world.proxy.respond_with(|call| call.forward());
    world.run_via_proxy("validator set base_fee_floor=500gwei").json();
    assert_eq!(world.run_directly(&send_command("dev1")).json()["warnings"], Value::Null);
}

#[test]
fn a_reference_makes_a_mint_a_deployment_and_a_call_only_once() {
    let world = World::new();
    let lines = [
        format!("validator mint 5wei --to {SHOP} --reference grant"),
        "contract deploy 0x6001600c60003960016000f300 --name empty --from dev1 --reference launch".to_owned(),
        "contract send empty --value 1 --from dev1 --reference deposit".to_owned(),
        "wallet send --from dev2 --to dev3 all --reference sweep".to_owned(),
    ];
    let ids = || lines.each_ref().map(|line| world.run_directly(line).json()["id"].take());
    assert_eq!(ids(), ids());
    assert_eq!(world.shop_balance(), 6);
}

#[test]
fn verifying_a_token_payment_proof_checks_its_transfer_events() {
    let world = World::new();
    let file = world.file("receipt.json");
    let verify = |flags: &str| {
        world
            .run_directly(&format!(
                "chain verify {file} --genesis {} {flags}",
                world.file("testnet/genesis.json")
            ))
            .code
    };
    let silent = |returns| token::TransferBehaviour { returns: Some(returns), ..token::SILENT };
    for (name, behaviour, code) in
        [("no", silent(false), 3), ("yes", silent(true), 5), ("taxed", token::KEEPS_A_FEE, 0)]
    {
        let contract = token::deploy(&world.net, name, behaviour);
        let sent =
            world.run_directly(&format!("wallet send --from dev5 --to {SHOP} --token {name} 10 --force"));
        let sent: Value = serde_json::from_str(&sent.stdout).unwrap();
        std::fs::remove_file(&file).ok();
        world
            .run_directly(&format!("chain proof --payment {} --out {file}", sent["id"].as_str().unwrap()))
            .json();
        for flags in [
            format!("--account {SHOP} --token {name}"),
            format!("--account {SHOP} --token {name} --amount 0.9e1"),
        ] {
            assert_eq!(verify(&flags), code, "{flags}");
        }
        for account in [&SHOP.to_string(), name] {
            assert_eq!(
                verify(&format!("--account {account}")),
                if code == 0 { 6 } else { code },
                "{account}"
            );
        }
        let block = synod_client::TrustAnchor::Block(sent["block_hash"].as_str().unwrap().parse().unwrap());
        let by_library = synod_client::verify_payment(&std::fs::read_to_string(&file).unwrap(), block);
        if let Ok(payment) = &by_library {
            let [transfer] = payment.token_transfers() else { panic!("the token emits one event") };
            assert_eq!((transfer.token, transfer.to, transfer.amount.to::<u64>()), (contract, SHOP, 9));
            assert_eq!(sent["height"], payment.height().0);
            assert_eq!(payment.assumption(), None, "a trusted block needs no certificate");
        }
        let received = by_library.map(|payment| payment.received_tokens(contract, SHOP).to::<u64>());
        assert_eq!(
            received.map_err(|failure| failure.exit() as i32),
            if code == 0 { Ok(9) } else { Err(code) }
        );
    }
    for flags in ["--token taxed --amount 10", "--token yes", "--token SYN", "--amount 9wei"] {
        assert_eq!(verify(&format!("--account {SHOP} {flags}")), 6, "{flags}");
    }
    assert_eq!(verify("--account dev1"), 6);
}

mod offline_shop {
    include!("../../../client/src/proof_example.rs");

    #[test]
    fn a_program_accepts_a_proof_once_and_only_for_its_own_network() {
        let world = super::World::new();
        let proof = world.run_directly(&format!("chain proof --payment {}", world.paid)).stdout;
        let sender =
            world.run_directly(&format!("chain tx {}", world.paid)).json()["transaction"]["sender"].take();
        let customer = serde_json::from_value(sender).unwrap();
        let genesis =
            Genesis::from_json(&std::fs::read_to_string(world.file("testnet/genesis.json")).unwrap())
                .unwrap();
        let payment = verify_payment(&proof, TrustAnchor::Genesis(&genesis)).unwrap();
        assert_eq!(payment.assumption(), Some("members crash but do not lie"));
        let mut shop = Shop { genesis, account: super::SHOP, redeemed: BTreeSet::new() };
        for (price, is_accepted) in [(2, false), (1, true), (1, false)] {
            assert_eq!(shop.accept(&proof, customer, U256::from(price)), Ok(is_accepted));
        }
        assert_eq!(shop.accept("{}", customer, U256::ONE).unwrap_err().code(), "malformed");
        shop.genesis.chain_id += 1;
        assert_eq!(shop.accept(&proof, customer, U256::ONE).unwrap_err().code(), "proof_refuted");
    }
}

mod libraries {
    include!("../../../wallet/src/example.rs");

    mod shop {
        include!("../../../client/src/example.rs");

        pub(super) fn has_received(url: &str, genesis: B256, shop: Address, price: u128) -> bool {
            is_paid(url, genesis, shop, Height(0), U256::from(price)).unwrap()
        }
    }

    #[test]
    fn threads_share_a_wallet_that_the_cli_has_never_used() {
        use synod_wallet::{ErrorCode, ErrorKind, Key, KeyKind, PaymentState};

        use super::{SHOP, token};

        let world = super::World::new();
        let gold = token::deploy(&world.net, "gold", token::KEEPS_A_FEE);
        let genesis =
            world.run_directly("chain status").json()["genesis_hash"].as_str().unwrap().parse().unwrap();
        let nodes = [Endpoint::new(&world.net.rpc(0)).unwrap()];
        let open = || Wallet::open(world.file("service"), &nodes, genesis).unwrap();
        let key = Key::from_bytes(KeyKind::Native, &synod_types::test_accounts::dev_key(5).seed()).unwrap();
        let ten = U256::from(10);

        let rejected = open().with_max_fee(1).pay_token_once(&key, "a", gold, SHOP, ten).unwrap_err();
        assert_eq!(rejected.kind(), ErrorKind::Rejected(ErrorCode::FeeTooLow));
        assert!(!format!("{rejected:?}").contains("--"), "{rejected:?}");
        let wallet = open();
        assert_eq!(wallet.payments(key.address()).unwrap()[0].state, PaymentState::Rejected);
        assert_eq!(wallet.pay_token_once(&key, "a", gold, SHOP, ten).unwrap().arrived, U256::from(9));
        assert_eq!(wallet.token_balance(gold, SHOP).unwrap(), U256::from(9));

        let client = synod_client::Client::connect(&nodes, genesis).unwrap();
        let pay = |reference| {
            let receipt = wallet.pay_once(&key, reference, SHOP, ten).unwrap();
            assert!(client.transaction(receipt.id).unwrap().check.is_proven());
        };
        std::thread::scope(|scope| {
            for reference in ["b", "c", "b", "c"] {
                scope.spawn(move || pay(reference));
            }
        });
        assert_eq!(wallet.balance(SHOP).unwrap().value, U256::from(21));
        assert_eq!(wallet.payments(key.address()).unwrap(), []);
    }

    #[test]
    fn the_library_examples_pay_once_and_verify_the_received_payment() {
        let world = super::World::new();
        let home = world.net.0.path();
        let url = world.net.rpc(0);
        let genesis = world.run_directly("wallet network").json()["network"]["genesis_hash"]
            .as_str()
            .unwrap()
            .parse()
            .unwrap();
        assert_eq!(pay_rent(home, &url, genesis).unwrap(), pay_rent(home, &url, genesis).unwrap());
        assert_eq!(pay_rent(home, &url, B256::ZERO).unwrap_err().code(), "wrong_network");
        let wallet = Wallet::open(home, &[Endpoint::new(&url).unwrap()], genesis).unwrap();
        let key = wallet.key("dev0", "").unwrap();
        let landlord = wallet.address("dev1").unwrap();
        assert_eq!(
            wallet.pay_once(&key, "rent-2027-03", landlord, U256::ONE).unwrap_err().code(),
            "reference_taken"
        );
        assert!(
            shop::has_received(&url, genesis, landlord, 800 * SYN)
                && !shop::has_received(&url, genesis, landlord, 801 * SYN)
        );
    }
}
