//! Tests `synod contract` on a real node with the example contracts: deploying, calling, sending, following
//! events and tracing.

use std::io::{BufRead, BufReader};
use std::path::Path;

use serde_json::{Value, json};

use crate::support::deadline::{WaitInTime, with_kill_deadline};
use crate::support::{Home, Ran, port_flags, ran};

/// A network of one node that mines, in a home of its own.
struct Net(Home);

impl Net {
    fn up() -> Self {
        let net = Self(Home::new());
        let ports = port_flags();
        let ports: Vec<&str> = ports.iter().map(String::as_str).collect();
        net.json(
            &[&["testnet", "up", "--ordering", "pow", "--nodes", "1", "--spacing", "1"][..], &ports].concat(),
        );
        net
    }

    fn run(&self, line: &[&str]) -> Ran {
        self.0.run(&[line, &["--json"]].concat())
    }

    #[track_caller]
    fn json(&self, line: &[&str]) -> Value {
        self.run(line).json()
    }

    /// The values that a contract's function returns.
    #[track_caller]
    fn call_function(&self, line: &[&str]) -> Value {
        self.json(&[&["contract", "call"], line].concat())["values"].clone()
    }

    /// A transaction by dev0 that must succeed.
    #[track_caller]
    fn send(&self, line: &[&str]) -> Value {
        let sent = self.json(&[&["contract", "send"], line, &["--from", "dev0"]].concat());
        assert_eq!(sent["succeeded"], true, "{sent}");
        sent
    }

    #[track_caller]
    fn deploy(&self, line: &[&str]) -> Value {
        let artifact = artifact(line[0]);
        let deployed =
            self.json(&[&["contract", "deploy", &artifact, "--from", "dev0"], &line[1..]].concat());
        assert_eq!(deployed["succeeded"], true, "{deployed}");
        deployed
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        self.0.run(&["testnet", "down", "--kill"]);
    }
}

fn artifact(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().join("vm/contracts/out");
    folder.join(format!("{name}.json")).display().to_string()
}

/// The error object of a run that also has a result: its transaction is in a block, and failed.
#[track_caller]
fn failed_result_and_error(run: &Ran) -> (Value, Value) {
    assert_eq!(run.code, 3, "{run:?}");
    let error: Value = serde_json::from_str(&run.stderr).unwrap();
    (serde_json::from_str(&run.stdout).unwrap(), error["error"].clone())
}

const COIN: &str = "000000000000000000";

#[test]
fn a_token_is_deployed_called_and_traced_by_name() {
    let net = Net::up();
    // The first command does not report the creation, so the second resumes it, although its name is taken.
    let line = ["Token", "--args", "Gold", "GLD", "1000000", "--name", "token"];
    let token = artifact("Token");
    let first = [&["contract", "deploy", &token, "--from", "dev0", "--json"], &line[1..]].concat();
    assert_eq!(net.0.run_with_unwritable_stdout(&first).error_code(1), "output");
    let deployed = net.deploy(&line);
    assert_eq!((&deployed["resumed"], &deployed["nonce"]), (&json!(true), &json!(0)));
    assert_eq!(net.0.run(&first).error_code(2), "name_taken");
    assert_eq!((&deployed["name"], &deployed["events"][0]["event"]), (&json!("token"), &json!("Transfer")));
    assert_eq!(net.json(&["contract", "list"])["contracts"][0]["address"], deployed["contract"]);
    assert_eq!(net.call_function(&["TOKEN", "symbol"]), json!(["GLD"]));
    assert_eq!(net.call_function(&["TOKEN", "balanceOf", "dev0"]), json!([format!("1000000{COIN}")]));

    // Its name works in every command, and no account can take it.
    assert_eq!(net.json(&["wallet", "balance", "token"])["accounts"][0]["address"], deployed["contract"]);
    assert_eq!(net.json(&["wallet", "label", "token", "gold"])["address"], deployed["contract"]);
    assert_eq!(net.run(&["wallet", "new", "token"]).error_code(2), "name_taken");
    let functions = net.run(&["contract", "call", "token"]).error(2);
    assert!(functions["hint"].as_str().unwrap().contains("\n  balanceOf <"), "{functions}");

    net.json(&["contract", "deploy", "0x5f5ff3", "--name", "empty", "--from", "dev2"]);
    let paid = net.0.run(&["wallet", "send", "--from", "dev2", "--to", "empty", "1", "--wait", "submitted"]);
    assert!(paid.stdout.contains("1 SYN to empty") && paid.stderr.contains("left no code"), "{paid:?}");

    let sent = net.send(&["TOKEN", "transfer", "dev1", "12e18"]);
    assert_eq!(sent["events"][0]["arguments"]["value"], format!("12{COIN}"));
    assert_eq!(net.call_function(&["token", "balanceOf", "dev1"]), json!([format!("12{COIN}")]));

    // A transaction that would fail is not sent. The refusal contains the contract's own error.
    let records = net.0.journals();
    let too_much = ["contract", "send", "TOKEN", "transfer", "dev0", "100e18", "--from", "dev1"];
    let refused = net.run(&too_much).error(3);
    assert_eq!(refused["code"], "would_fail");
    assert_eq!(refused["details"]["reason"]["name"], "ERC20InsufficientBalance");
    assert_eq!(refused["details"]["reason"]["arguments"]["balance"], format!("12{COIN}"));
    assert_eq!(net.0.journals(), records, "nothing was signed");

    // With `--force` it is sent. It fails in its block, and the command reports that at once.
    let (result, error) = failed_result_and_error(&net.run(&[&too_much[..], &["--force"]].concat()));
    assert_eq!((&result["succeeded"], &error["code"]), (&json!(false), &json!("transaction_failed")));
    let message = error["message"].as_str().unwrap();
    assert!(
        message.contains("ERC20InsufficientBalance(sender: dev1 (0x") && message.contains("(12e18)"),
        "{message}"
    );

    let id = result["id"].as_str().unwrap();
    let trace = net.json(&["contract", "trace", id]);
    assert_eq!((&trace["succeeded"], &trace["calls"][0]["depth"]), (&json!(false), &json!(0)));
    assert_eq!(trace["decoded"][0]["function"], "transfer(address,uint256)");
    assert_eq!(trace["decoded"][0]["failure"]["name"], "ERC20InsufficientBalance");
    let trace_output = net.0.run(&["contract", "trace", sent["id"].as_str().unwrap()]);
    assert!(trace_output.stdout.contains("] token.transfer(to: dev1 (0x"), "{}", trace_output.stdout);
    assert!(
        trace_output.stdout.contains("→ true\n    event token Transfer(from: dev0 (0x"),
        "{}",
        trace_output.stdout
    );

    // A revert's text and the failures of the compiler's own checks are shown in words.
    let nothing = net.run(&["contract", "call", "TOKEN", "burn", "0", "--from", "dev0"]).error(3);
    assert!(nothing["message"].as_str().unwrap().ends_with("\"nothing to burn\""), "{nothing}");
    let huge = ["--args", "Gold", "GLD", "2e76", "--from", "dev0"];
    let overflow = net.run(&[&["contract", "deploy", &artifact("Token")][..], &huge].concat()).error(3);
    assert!(overflow["message"].as_str().unwrap().contains("panic 0x11"), "{overflow}");

    let listed = net.0.run(&["contract", "events", "TOKEN", "Transfer", "--from-block", "0", "--json"]);
    let lines: Vec<Value> = listed.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines.len(), 2, "{listed:?}");
    assert_eq!((&lines[1]["transaction"], &lines[1]["removed"]), (&sent["id"], &json!(false)));

    // With `--follow` the command shows a later transfer, and ends with Ctrl-C.
    let mut follower =
        net.0.start(&["contract", "events", "TOKEN", "--from-block", "0", "--follow", "--json"]);
    let mut stream = BufReader::new(follower.stdout.take().unwrap()).lines();
    assert_eq!(with_kill_deadline(follower.id(), || stream.by_ref().take(2).count()), 2);
    let later = net.send(&["TOKEN", "transfer", "dev2", "1"]);
    let seen: Value =
        serde_json::from_str(&with_kill_deadline(follower.id(), || stream.next()).unwrap().unwrap()).unwrap();
    assert_eq!(seen["transaction"], later["id"]);
    std::process::Command::new("kill").args(["-INT", &follower.id().to_string()]).status().unwrap();
    assert_eq!(ran(follower.output_in_time()).code, 0);

    // If a contract has two names, the output uses the one in the command.
    let address = deployed["contract"].as_str().unwrap();
    net.json(&["contract", "add", "coin", address, &artifact("Token")]);
    for (asked, shown) in [("COIN", "coin"), ("TOKEN", "token")] {
        let events_text = net.0.run(&["contract", "events", asked, "Transfer"]).stdout;
        assert!(
            events_text.lines().count() == 3
                && events_text.lines().all(|line| line.contains(&format!(" {shown} Transfer("))),
            "{events_text}"
        );
    }
    // A function that changes nothing can be sent as a transaction, but the command points this out.
    let asked = net.0.run(&["contract", "send", "TOKEN", "balanceOf", "dev0", "--from", "dev0"]);
    assert!(
        asked.code == 0 && asked.stderr.contains("balanceOf") && asked.stderr.contains("changes nothing"),
        "{asked:?}"
    );

    assert_bad_arguments_are_rejected(&net);
}

/// Wrong arguments are refused before anything is sent.
fn assert_bad_arguments_are_rejected(net: &Net) {
    for (line, code) in [
        (&["TOKEN", "trasnfer", "dev1", "1"][..], "no_function"),
        (&["TOKEN", "transfer", "dev1"], "argument_count"),
        (&["TOKEN", "transfer", "nobody", "1"], "bad_argument"),
        (&["TOKEN", "transfer", "dev1", "1.5"], "bad_argument"),
        (&["TOKEN", "transfer", "dev1", "1", "--value", "1"], "not_payable"),
    ] {
        let line = [&["contract", "send"], line, &["--from", "dev0"]].concat();
        assert_eq!(net.run(&line).error_code(2), code, "{line:?}");
    }
    assert_eq!(net.run(&["contract", "call", "TOKNE", "symbol"]).error_code(1), "unknown_contract");
    let nobody = "0x00000000000000000000000000000000000000ee";
    for function in ["symbol() returns (string)", "symbol()", "0x95d89b41"] {
        assert_eq!(net.run(&["contract", "call", nobody, function]).error_code(1), "no_code", "{function}");
    }
}

#[test]
fn the_example_contracts_call_other_contracts_and_transfer_value() {
    let net = Net::up();
    net.deploy(&["Token", "--args", "Gold", "GLD", "1000", "--name", "gold"]);
    net.deploy(&["Token", "--args", "Silver", "SLV", "1000", "--name", "silver"]);
    net.deploy(&["Exchange", "--args", "GOLD", "SILVER"]);
    for token in ["gold", "silver"] {
        let everything =
            ["approve", "exchange", "0xffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff"];
        net.send(&[&[token][..], &everything].concat());
    }
    net.send(&["exchange", "provide", "100e18", "400e18", "1"]);
    let quoted = net.call_function(&["exchange", "quote", "gold", "10e18"]);
    let swapped = net.send(&["exchange", "swap", "gold", "10e18", "1"]);
    let events = swapped["events"].as_array().unwrap();
    assert_eq!(events.len(), 3, "two transfers and the swap: {swapped}");
    assert_eq!(events[2]["event"], "Swapped");
    assert_eq!(json!([events[2]["arguments"]["received"]]), quoted);
    let trace = net.json(&["contract", "trace", swapped["id"].as_str().unwrap()]);
    let functions: Vec<_> =
        trace["decoded"].as_array().unwrap().iter().map(|call| &call["function"]).collect();
    assert!(functions.contains(&&json!("transferFrom(address,address,uint256)")), "{functions:?}");

    // Lists of names, structs, and money in and out.
    let safe = net.deploy(&[
        "MultiSignatureWallet",
        "--args",
        "[dev0, dev1]",
        "2",
        "--value",
        "3",
        "--name",
        "safe",
    ]);
    net.send(&["safe", "--value", "2"]);
    net.send(&["safe", "propose", "dev2", "1.5syn", "0x"]);
    let proposal = net.call_function(&["safe", "proposal", "0"]);
    assert_eq!(
        (&proposal[0]["value"], &proposal[0]["executed"]),
        (&json!("1500000000000000000"), &json!(false))
    );
    let early = net.run(&["contract", "send", "safe", "execute", "0", "--from", "dev0"]).error(3);
    assert_eq!(early["details"]["reason"]["arguments"], json!({"have": "1", "need": "2"}));
    net.json(&["contract", "send", "safe", "confirm", "0", "--from", "dev1"]);
    net.send(&["safe", "execute", "0"]);
    let balance = net.json(&["wallet", "balance", safe["contract"].as_str().unwrap()]);
    assert!(balance.to_string().contains("3500000000000000000"), "{balance}");
}

/// Runtime code `callvalue, push0, sstore, stop`: it stores the amount that it receives, as multi-signature wallets do.
const TILL: &str = "0x63345f55005f526004601cf3";
/// Runtime code `push0, push0, revert`: it refuses every payment.
const WALL: &str = "0x625f5ffd5f526003601df3";
/// Returns its call data without the selector.
const ECHO: &str = "0x600b8060095f395ff3600436038060045f375ff3";

/// Deploys bytecode from dev0, and returns its address.
#[track_caller]
fn deploy_bytecode(net: &Net, code: &str, name: &str) -> String {
    let deployed = net.json(&["contract", "deploy", code, "--name", name, "--from", "dev0"]);
    deployed["contract"].as_str().unwrap().to_owned()
}

#[test]
fn send_pays_payable_contracts_and_rejects_reverting_or_undeployed_ones() {
    let net = Net::up();
    let till = deploy_bytecode(&net, TILL, "till");
    let wall = deploy_bytecode(&net, WALL, "wall");
    let pay = |to: &str, more: &[&str]| {
        net.run(&[&["wallet", "send", "--from", "dev1", "--to", to, "1"][..], more].concat())
    };
    let paid = pay(&till, &[]).json();
    assert_eq!(paid["succeeded"], true, "it gets the gas that the contract needs: {paid}");
    assert!(paid["gas_used"].as_u64().unwrap() > 40_000, "{paid}");
    // A precompile has no code, but needs more gas than a plain account.
    assert_eq!(pay("0x0000000000000000000000000000000000000004", &[]).json()["succeeded"], true);

    // A payment that would fail is sent only with `--force`.
    let records = net.0.journals();
    assert_eq!(pay(&wall, &[]).error_code(3), "would_fail");
    let stopped = pay(&till, &["--gas-limit", "21000"]).error(3);
    assert!(stopped["hint"].as_str().unwrap().contains("--gas-limit"), "{stopped}");
    assert_eq!(net.0.journals(), records, "nothing was signed");
    let (result, error) = failed_result_and_error(&pay(&wall, &["--force"]));
    assert_eq!((&result["succeeded"], &error["code"]), (&json!(false), &json!("transaction_failed")));

    // A call with an amount would leave the money at an address without a contract.
    let nobody = "0x00000000000000000000000000000000000000bb";
    let call =
        ["contract", "send", nobody, "deposit(uint256) payable", "5", "--value", "2", "--from", "dev0"];
    assert_eq!(net.run(&call).error_code(1), "no_code");
    assert_eq!(net.run(&[&call[..], &["--force"]].concat()).json()["succeeded"], true);

    for data in ["f(uint256)", "0x12345678"] {
        let words = if data.starts_with("0x") { &[][..] } else { &["5"] };
        let asked = net.run(&[&["contract", "call", nobody, data], words].concat());
        assert_eq!(asked.error_code(1), "no_code", "{data}");
    }
    assert_eq!(pay("till", &[]).json()["to"], till, "a contract is paid by its name, too");

    // Payments to a contract are refused while its creation has not been included in a block.
    let list = net.0.folder().join("contracts");
    let book = std::fs::read_dir(list).unwrap().next().unwrap().unwrap().path();
    let creation = format!("0x{}", "11".repeat(32));
    let entry = json!({"version": 1, "name": "soon", "address": nobody, "transaction": creation});
    std::fs::write(book.join("soon.json"), entry.to_string()).unwrap();
    for refused in [net.run(&["contract", "send", "soon", "--from", "dev0"]), pay(nobody, &[])] {
        let error = refused.error(1);
        assert_eq!(error["code"], "no_code");
        assert!(
            error["message"].as_str().unwrap().contains("its creation has not been included in a block"),
            "{error}"
        );
    }
}

#[test]
fn arguments_and_signatures_are_parsed_in_commonly_pasted_formats() {
    let net = Net::up();
    let echo = deploy_bytecode(&net, ECHO, "echo");
    let strings = json!([["Gold", "a, b"]]);
    let address = "0x0000000000000000000000000000000000000001";
    let quoted = format!("[\"{address}\"]");
    for (function, typed, values) in [
        ("f(string[]) returns (string[])", "['Gold', 'a, b']", strings.clone()),
        ("f(string[]) returns (string[])", "[“Gold”, “a, b”]", strings),
        ("f(address[]) returns (address[])", quoted.as_str(), json!([[address]])),
        (
            "function f(uint[] calldata ids) external returns (uint[] memory)",
            "(\"1\", '2')",
            json!([["1", "2"]]),
        ),
        (
            "f((string,uint)[] items) returns ((string,uint)[])",
            r#"[["Gold", "5"], ('Silver', 6)]"#,
            json!([[["Gold", "5"], ["Silver", "6"]]]),
        ),
    ] {
        assert_eq!(net.call_function(&[echo.as_str(), function, typed]), values, "{function} {typed}");
    }
    let thousands = net.run(&["contract", "call", "echo", "f(uint256[])", "[1,000, 2,500]"]).error(2);
    assert_eq!(thousands["code"], "bad_argument");

    // The same notations work for a contract that is known by name.
    net.deploy(&["Token", "--args", "Gold", "GLD", "1000"]);
    for function in [
        "totalSupply()",
        "totalSupply() view returns (uint)",
        "function totalSupply() external view returns (uint256)",
    ] {
        assert_eq!(net.call_function(&["TOKEN", function]), json!([format!("1000{COIN}")]), "{function}");
    }
    assert_eq!(net.call_function(&["TOKEN", "balanceOf(address account)", "dev1"]), json!(["0"]));

    // The command ends when the reader of its output is gone, even if no more events come.
    let mut follower = net.0.start(&["contract", "events", "TOKEN", "--follow"]);
    let mut stream = BufReader::new(follower.stdout.take().unwrap()).lines();
    assert!(with_kill_deadline(follower.id(), || stream.next()).unwrap().unwrap().contains("Transfer("));
    drop(stream);
    assert_eq!(follower.wait_in_time().code(), Some(0));
}

#[test]
fn hints_explain_how_to_link_a_library_and_choose_between_contracts_with_one_name() {
    let net = Net::up();
    let path = net.0.folder().join("build.json");
    let code = |object: &str| json!({"Box": {"abi": [], "evm": {"bytecode": {"object": object}}}});
    // `push20 LIBRARY, push0, mstore, push1 20, push1 12, return`
    let linked = format!("73__{:_<38}5f526014600cf3", "Math");
    let document = json!({"output": {"contracts": {"a/Box.sol": code(&linked), "b/Box.sol": code("6001")}}});
    std::fs::write(&path, document.to_string()).unwrap();
    let deploy = |artifact: &str, more: &[&str]| {
        net.run(&[&["contract", "deploy", artifact, "--from", "dev0"][..], more].concat())
    };
    let open = deploy("build.json", &[]).error(2);
    assert_eq!(
        (&open["code"], &open["hint"]),
        (&json!("which_contract"), &json!("name one: build.json:a/Box.sol:Box"))
    );
    let missing = deploy("build.json:a/Box.sol:Box", &[]).error(2);
    assert_eq!(missing["code"], "unlinked");
    assert!(missing["hint"].as_str().unwrap().ends_with("--libraries Math=ADDRESS"), "{missing}");
    let nowhere = ["--libraries", "Math=0x00000000000000000000000000000000000000bb"];
    assert_eq!(deploy("build.json:a/Box.sol:Box", &nowhere).error_code(1), "no_code");

    let library = deploy_bytecode(&net, TILL, "math");
    let deployed = deploy("build.json:a/Box.sol:Box", &["--libraries", "Math=math"]).json();
    let trace = net.json(&["contract", "trace", deployed["id"].as_str().unwrap()]);
    let created = trace["calls"][0]["input"].as_str().unwrap();
    assert!(created.contains(&library[2..].to_lowercase()), "{created}");
}

#[test]
fn control_characters_in_an_artifact_name_are_escaped_in_the_deployment_preview() {
    let net = Net::up();
    let name = "Box\u{1b}[4A\u{1b}[2K\r  amount   0 SYN\n  fee  none\u{202e}";
    let artifact = json!({"contractName": name, "abi": [], "bytecode": "0x6001"});
    std::fs::write(net.0.folder().join("Box.json"), artifact.to_string()).unwrap();
    let output = net.0.run(&["contract", "deploy", "Box.json", "--from", "dev0"]);
    assert_eq!(output.code, 0, "{output:?}");
    let does: Vec<&str> = output.stderr.lines().filter(|line| line.contains("amount   0 SYN")).collect();
    assert!(does.iter().any(|line| line.starts_with("  does     the creation of Box")), "{output:?}");
    assert!(!(output.stderr + &output.stdout).contains(['\u{1b}', '\r', '\u{202e}']));
}
