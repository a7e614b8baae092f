//! Opens the networks and wallets that a release of each data format has stored, and compares their values with those
//! that the release itself reported. `testnet/released/store.py` says what they contain.
//!
//! A node may ignore an old index and derive it from the blocks again, because that loses nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::Deserialize;
use serde_json::{Value, json};
use synod_test_features::wait::poll;

use crate::support::deadline::RunInTime;
use crate::support::net::{logs, testnet_up_arguments};
use crate::support::process::{self, Node};
use crate::support::{Home, call_rpc, port_flags, ran};

/// What a release reported about a network before it stored the network.
#[derive(Deserialize)]
struct Recording {
    /// RPC calls. A request is the method's name, followed by the parameters.
    calls: Vec<Exchange<Value>>,
    commands: Vec<Exchange<String>>,
    /// Payment commands that have been run already.
    #[serde(default)]
    repeatable: Vec<Vec<String>>,
    /// The balances of those payments' recipients, if each is paid once.
    #[serde(default)]
    balances: BTreeMap<String, String>,
    /// The recipient of the payment that was pending when the network stopped.
    pending_payee: Option<String>,
}

#[derive(Deserialize)]
struct Exchange<Word> {
    request: Vec<Word>,
    result: Value,
}

#[test]
fn the_committee_and_wallet_of_each_format_open_and_pay_nothing_twice() {
    for format in released_data_formats() {
        let home = Home::new();
        let recording = unpack(format, "committee", &home);
        let [unused_port, ..] = process::ports();
        let unresolved = run(&home, &format!("http://{unused_port}"), &["wallet", "payments"]);
        let mut payees = unresolved["payments"].as_array().unwrap().iter().map(|payment| &payment["to"]);
        let pending_payee = recording.pending_payee.as_deref().unwrap();
        assert!(payees.any(|payee| payee == pending_payee), "the wallet has lost a payment: {unresolved}");

        let _network = StopsTestnet(&home);
        let started = home.run(&[testnet_up_arguments(&[], &port_flags()), vec!["--json"]].concat()).json();
        let url = started["endpoints"]["nodes"][0]["rpc"].as_str().unwrap();
        assert_recorded_results_match(&recording, &home, url);

        // The payment that was pending must come from the stored mempool, before the wallet can submit it again.
        let is_paid_once = || {
            let balance =
                |address| call_rpc(url, "synod_account", json!([address])).unwrap()["balance"].take();
            recording.balances.iter().all(|(address, expected)| balance(address) == *expected)
        };
        let was_kept = poll(|| is_paid_once().then_some(())).is_some();
        assert!(was_kept, "format {format}: a payment was lost{}", logs(home.folder()));
        for command in &recording.repeatable {
            repeat_payment(&home, url, command);
        }
        run(&home, url, &["wallet", "send", "--from", "alice", "--to", "bob", "1", "--yes"]);
        assert!(is_paid_once(), "format {format}: the wallet has repeated a payment");

        // A member that cannot read its vote journal follows the chain without voting.
        for member in 0..4 {
            let directory = format!("testnet/node{member}");
            let probe = ["node", "--config", &format!("{directory}/node.toml"), "--probe", "voting"];
            assert_nothing_was_repaired(&home, &directory);
            let votes = poll(|| (home.run(&probe).code == 0).then_some(())).is_some();
            assert!(votes, "format {format}: node{member} does not vote{}", logs(home.folder()));
        }
    }
}

#[test]
fn the_mined_chain_and_wallet_of_each_format_open_and_grow() {
    for format in released_data_formats() {
        let home = Home::new();
        let recording = unpack(format, "mined", &home);
        // A node that overlooks its snapshot silently writes a new one, so check before it starts. Format 3 is the first to
        // have a snapshot.
        let checked = home.run(&["chain", "check", "node", "--json"]).json();
        assert_eq!(checked["snapshots"], u32::from(format >= 3), "{checked}");

        let [rpc, p2p, web] = process::ports();
        let files = ["node", "--config", "node/node.toml", "--log-file", "node/logs/node.log"];
        let addresses = ["--rpc-listen", &rpc, "--p2p-listen", &p2p, "--web-listen", &web];
        let mut node = Node(home.start(&[&files[..], &addresses].concat()));
        let url = format!("http://{rpc}");
        let is_ready = || ask_for_status(&home, &url).is_some_and(|status| status["head"]["height"] != 0);
        poll(|| (is_ready() || node.0.try_wait().unwrap().is_some()).then_some(()));
        assert!(is_ready(), "format {format}: the node did not start:\n{}", log(&home, "node"));
        assert_recorded_results_match(&recording, &home, &url);

        // Otherwise the miner would wait silently for the clock to reach the chain.
        let tip_time = call_rpc(&url, "synod_block", json!(["latest"])).unwrap()["time"].as_u64().unwrap();
        let tip_time = UNIX_EPOCH + Duration::from_millis(tip_time);
        assert!(SystemTime::now() > tip_time, "this machine's clock is behind the stored chain; correct it");

        let payment =
            ["wallet", "send", "--from", "bob", "--to", "alice", "1", "--yes", "--wait", "submitted"];
        let submitted = run(&home, &url, &payment);
        let mined = home.run(&["mine", "--to", "alice", "--blocks", "1", "--threads", "1", "--rpc", &url]);
        assert_eq!(mined.code, 0, "{mined:?}");
        let transaction = call_rpc(&url, "synod_transaction", json!([submitted["id"]])).unwrap();
        assert_eq!(transaction["receipt"]["succeeded"], true, "{transaction}");

        assert_eq!(node.terminate(), 0);
        assert_nothing_was_repaired(&home, "node");
    }
}

#[test]
fn the_stored_networks_take_at_most_two_megabytes() {
    let files = released_data_formats()
        .into_iter()
        .flat_map(|format| std::fs::read_dir(directory_of(format)).unwrap());
    let bytes: u64 = files.map(|file| file.unwrap().metadata().unwrap().len()).sum();
    assert!(
        bytes <= 2_000_000,
        "they take {bytes} bytes, which every clone keeps for ever; make store.py store less, and record the newest again"
    );
}

/// Returns the data formats of all releases.
fn released_data_formats() -> BTreeSet<u32> {
    let text = std::fs::read_to_string(super::directory().join("releases.txt")).unwrap();
    let releases = text.lines().filter(|line| !line.starts_with('#'));
    let formats: BTreeSet<u32> =
        releases.map(|line| line.split(' ').nth(1).unwrap().parse().unwrap()).collect();
    assert!(formats.contains(&1), "releases.txt has lost the first release");
    formats
}

fn directory_of(format: u32) -> PathBuf {
    super::directory().join(format!("stored/format-{format}"))
}

/// Unpacks a stored home directory into `home`.
#[allow(clippy::print_stdout)]
fn unpack(format: u32, network: &str, home: &Home) -> Recording {
    // The test runner shows this line with any failure that follows.
    println!("opening the {network} network of format {format}");
    let archive = directory_of(format).join(format!("{network}.tar.gz"));
    let unpacked =
        ran(Command::new("tar").arg("-xzf").arg(archive).current_dir(home.folder()).output_in_time());
    assert_eq!(unpacked.code, 0, "{unpacked:?}");

    let files = ran(Command::new("grep").args(["-rlIF", "$SYNOD_HOME"]).arg(home.folder()).output_in_time());
    for path in files.stdout.lines() {
        let text = std::fs::read_to_string(path).unwrap();
        std::fs::write(path, text.replace("$SYNOD_HOME", home.folder().to_str().unwrap())).unwrap();
    }
    let recording = std::fs::read_to_string(directory_of(format).join(format!("{network}.json"))).unwrap();
    serde_json::from_str(&recording).unwrap()
}

/// Repeats the recorded requests, and fails if a result has lost or changed a value.
fn assert_recorded_results_match(recording: &Recording, home: &Home, url: &str) {
    let mut differences = Vec::new();
    for Exchange { request, result } in &recording.calls {
        let method = request[0].as_str().unwrap();
        let current =
            call_rpc(url, method, json!(request[1..])).unwrap_or_else(|error| panic!("{method}: {error:?}"));
        find_differences(method, result, &current, &mut differences);
    }
    for Exchange { request, result } in &recording.commands {
        find_differences(&request.join(" "), result, &run(home, url, request), &mut differences);
    }
    assert!(differences.is_empty(), "these values have changed:\n{}", differences.join("\n"));
}

/// An object may gain fields. Everything else must be equal.
fn find_differences(path: &str, recorded: &Value, current: &Value, differences: &mut Vec<String>) {
    match (recorded, current) {
        (Value::Object(recorded), Value::Object(current)) => {
            for (name, value) in recorded {
                let path = format!("{path}.{name}");
                match current.get(name) {
                    Some(current) => find_differences(&path, value, current, differences),
                    None => differences.push(format!("{path} is missing")),
                }
            }
        }
        (Value::Array(recorded), Value::Array(current)) if recorded.len() == current.len() => {
            for (index, (recorded, current)) in recorded.iter().zip(current).enumerate() {
                find_differences(&format!("{path}[{index}]"), recorded, current, differences);
            }
        }
        _ if recorded == current => {}
        _ => differences.push(format!("{path} was {recorded}, and is {current}")),
    }
}

/// A node repairs what it cannot read from its other files or from its peers, which would hide a broken format.
fn assert_nothing_was_repaired(home: &Home, data_directory: &str) {
    let log = log(home, data_directory);
    for word in ["unusable", "damaged", "repair"] {
        assert!(!log.contains(word), "{data_directory} could not read all of its data:\n{log}");
    }
}

fn log(home: &Home, data_directory: &str) -> String {
    std::fs::read_to_string(home.folder().join(data_directory).join("logs/node.log")).unwrap()
}

fn ask_for_status(home: &Home, url: &str) -> Option<Value> {
    let status = home.run(&["chain", "status", "--json", "--rpc", url]);
    serde_json::from_str(&status.stdout).ok()
}

/// Returns the result of a command that must succeed.
#[track_caller]
fn run(home: &Home, url: &str, command: &[impl AsRef<str>]) -> Value {
    let words = command.iter().map(AsRef::as_ref).chain(["--json", "--rpc", url]);
    home.run(&words.collect::<Vec<_>>()).json()
}

/// Repeats a recorded payment command. A payment without a name may stop, and is then finished as the error's hint says.
fn repeat_payment(home: &Home, url: &str, command: &[String]) {
    let mut words: Vec<_> = command.iter().map(String::as_str).collect();
    let attempt = |words: &[&str]| home.run(&[words, &["--json", "--rpc", url]].concat());
    if words.contains(&"pay") && !words.contains(&"--run") {
        words.extend(["--run", "march"]);
        assert_eq!(attempt(&words).error_code(5), "outcome_ambiguous");
        run(home, url, &["wallet", "resolve", "--run", "march", "--paid"]);
    }

    let repeated = attempt(&words);
    let is_plain_payment = words.contains(&"send") && !words.contains(&"--reference");
    if !is_plain_payment || repeated.code == 0 {
        repeated.json();
        return;
    }
    // The recording is more than a day old.
    let error = repeated.error(5);
    assert_eq!(error["code"], "equal_payment", "{error}");
    run(home, url, &["wallet", "resume", error["details"]["id"].as_str().unwrap()]);
}

struct StopsTestnet<'a>(&'a Home);

impl Drop for StopsTestnet<'_> {
    fn drop(&mut self) {
        self.0.run(&["testnet", "down", "--kill"]);
    }
}

#[test]
fn a_result_may_gain_fields_but_not_lose_or_change_them() {
    let recorded = json!({"balance": "5", "code": null, "items": [{"id": 1}], "logs": [1]});
    let current = json!({"balance": "6", "items": [{"id": 1, "new": true}], "logs": [], "added": 1});
    let mut differences = Vec::new();
    find_differences("account", &recorded, &current, &mut differences);
    let expected = [
        r#"account.balance was "5", and is "6""#,
        "account.code is missing",
        "account.logs was [1], and is []",
    ];
    assert_eq!(differences, expected);
}
