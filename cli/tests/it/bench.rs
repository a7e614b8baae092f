//! Tests `synod bench` with small loads on real processes. The results are recounted from the chain or the
//! members' logs.

use serde_json::{Value, json};
use synod_api::client::{self, Url, http};
use synod_test_features::wait::until;

use crate::support;
use crate::support::Home;
use crate::support::deadline::{WaitInTime, request_timeout};
use crate::support::net::Net;

/// Runs a bench until its measured period contains the progress that `has_progress` awaits, and returns that result. On a
/// starved machine, one block can take longer than a short period, so each run doubles the period. No run may lose anything.
#[track_caller]
fn run_bench_until_progress(home: &Home, line: &[&str], has_progress: impl Fn(&Value) -> bool) -> Value {
    let mut text = String::new();
    for seconds in ["2", "4", "8", "16", "32"] {
        let result = home.run(&[line, &["--for", seconds]].concat()).json();
        text = result.to_string();
        assert_eq!(text.matches(r#""lost":"#).count(), text.matches(r#""lost":0"#).count(), "{text}");
        if has_progress(&result) {
            return result;
        }
    }
    panic!("the bench has measured no progress: {text}");
}

fn each_step_commits(result: &Value) -> bool {
    result["steps"].as_array().unwrap().iter().all(|step| step["committed_per_second"].as_f64() > Some(0.0))
}

#[test]
fn the_transfer_bench_finds_every_transfer_in_the_chain_once_and_removes_its_network() {
    let home = Home::new();
    let folder = home.folder().join("network");
    let line = ["bench", "transfers", "--rate", "100", "--senders", "30", "--no-sync", "--json"];
    let line = [&line[..], &["--cache", "64MiB", "--folder", folder.to_str().unwrap()]].concat();
    let result = run_bench_until_progress(&home, &line, each_step_commits);
    let step = &result["steps"][0];
    let seconds = result["seconds"].as_f64().unwrap();
    let warm_up_seconds = (seconds / 4.0).min(2.0);
    // Each second also has four lone transfers.
    let sent = Some(104.0 * (warm_up_seconds + seconds));
    assert_eq!((step["sent"].as_f64(), step["counted"].as_f64()), (sent, sent), "{result}");
    assert!(step["lone_after"]["p50"].as_u64() > Some(0), "{result}");
    assert!(result["limit_per_second"].as_f64() > Some(0.0), "{result}");
    assert_eq!((&step["twice"], &step["lost"]), (&0.into(), &0.into()), "{result}");
    assert_eq!(step["untaken"], 0, "{result}");
    assert_eq!((&result["cache_bytes"], step["storage"].is_object()), (&(64 << 20).into(), true), "{result}");
    assert_eq!(step["cpu"].as_array().unwrap().len(), 4, "{result}");
    assert!(step["final_after"]["p50"].as_u64() <= step["final_after"]["p99"].as_u64(), "{result}");
    assert!(!folder.join("testnet/endpoints.json").exists(), "the network is gone");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_transfer_bench_finds_every_token_transfer_in_the_chain() {
    let line = ["bench", "transfers", "--token", "--rate", "40", "--for", "1", "--senders", "5", "--json"];
    let result = Home::new().run(&line).json();
    let step = &result["steps"][0];
    assert!(step["sent"].as_u64() >= Some(40) && step["sent"] == step["counted"], "{result}");
    assert_eq!(result["limit_readings"].as_array().unwrap().len(), 10, "{result}");
    // A recovery takes tens of microseconds.
    let cores = std::thread::available_parallelism().unwrap().get() as f64;
    assert!(result["limit_per_second"].as_f64() < Some(50_000.0 * cores), "{result}");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn under_load_only_the_proposer_gets_transactions_before_their_block() {
    for (protocol, role) in [("pbft", "primary"), ("paxos", "leader")] {
        let (net, _) = Net::up(&["--ordering", protocol, "--nodes", "4"]);
        net.pay(0);
        let leader: usize = net.ordering_fact(0, role).parse().unwrap();
        let origin = (leader + 1) % 4;
        let other = (leader + 2) % 4;
        let load = ["--rate", "1000", "--for", "6", "--senders", "200"];
        let result = net.json(&[&["bench", "transfers", "--rpc", &net.rpc(origin)][..], &load].concat());
        let step = &result["steps"][0];
        assert_eq!((&step["counted"], &step["twice"]), (&step["sent"], &0.into()), "{result}");
        let series = r#"synod_network_bytes_total{direction="in",class="gossip_transactions"}"#;
        // A transfer has more than 150 bytes.
        let gossiped = net.metric(other, series).unwrap();
        assert!(gossiped < 75 * step["sent"].as_u64().unwrap(), "{gossiped} bytes: {result}");
    }
}

#[test]
fn the_attack_bench_shows_a_silent_leader_replaced_after_a_timeout_with_no_transfer_lost() {
    let line = ["bench", "attacks", "--only", "silent", "--in-flight", "12", "--json"];
    run_bench_until_progress(&Home::new(), &line, |result| {
        let honest = &result["runs"][0];
        let silent = &result["runs"][1];
        assert!(honest["kind"] == "none" && honest["lost"] == 0 && silent["lost"] == 0, "{result}");
        honest["per_second"].as_f64() > Some(0.0)
            && silent["leader_changes"].as_u64() > Some(0)
            && silent["longest_ms"].as_u64() >= Some(400)
    });
}

#[test]
fn the_ethereum_bench_executes_all_transfers_and_reports_read_latencies() {
    let result = Home::new().run(&["bench", "ethereum", "--senders", "9", "--json"]).json();
    assert_eq!(result["transfers"], 450, "{result}");
    assert!(result["call"]["p99"].as_u64() > Some(0) && result["logs"]["p99"].as_u64() > Some(0), "{result}");
}

#[test]
fn the_latency_of_a_single_transfer_is_reported_with_and_without_disk_syncs() {
    let home = Home::new();
    let folder = home.folder().join("network");
    let line = ["bench", "finality", "--transfers", "8", "--json", "--folder", folder.to_str().unwrap()];
    let result = home.run(&line).json();
    for of in ["synced", "unsynced"] {
        let of = &result[of];
        assert!(of["ready_ms"].as_u64() > Some(0) && of["first_us"].as_u64() > Some(0), "{result}");
        let middle = of["final_us"]["p50"].as_u64();
        let longest = of["final_us"]["max"].as_u64();
        assert!(middle > Some(0) && middle <= longest, "{result}");
    }
    assert!(result["disk"]["in_place"]["p50"].as_u64() > Some(0), "{result}");
}

/// Defines a test for four orderings. PBFT represents them outside the long tier.
macro_rules! under_each_ordering {
    ($test:ident) => {
        mod $test {
            #[test]
            fn pbft() {
                super::$test("pbft");
            }

            #[test]
            #[ignore = "long: .ci/long runs it"]
            fn paxos_zab_and_fast_paxos() {
                ["paxos", "zab", "fast-paxos"].into_iter().for_each(super::$test);
            }
        }
    };
}

under_each_ordering!(the_ordering_bench_finds_every_payload_in_the_logs_of_a_quorum);

fn the_ordering_bench_finds_every_payload_in_the_logs_of_a_quorum(protocol: &str) {
    let home = Home::new();
    let folder = home.folder().join("members");
    let load = ["--rate", "500", "--in-flight", "7", "--no-sync"];
    let line = [&["bench", "ordering", "--json", "--protocol", protocol], &load[..]].concat();
    let line = [&line[..], &["--folder", folder.to_str().unwrap()]].concat();
    let result = run_bench_until_progress(&home, &line, each_step_commits);
    let steps = result["steps"].as_array().unwrap();
    assert_eq!(steps.len(), 2, "{result}");
    for step in steps {
        assert_eq!(step["sent"], step["counted"], "{result}");
        assert_eq!(step["lost"], 0, "{result}");
        assert_eq!(step["cpu"].as_array().unwrap().len() as u64, result["members"].as_u64().unwrap());
    }
    assert!(!folder.join("members/node0/genesis.json").exists(), "the members' files are gone");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_ordering_bench_reports_all_protocols_in_one_table_and_one_svg() {
    let home = Home::new();
    let load = ["bench", "ordering", "--all", "--in-flight", "1,8", "--no-sync", "--json"];
    let result = run_bench_until_progress(&home, &[&load[..], &["--svg", "all.svg"]].concat(), |result| {
        let orderings = result["orderings"].as_array().unwrap();
        orderings.iter().flat_map(|ordering| ordering["steps"].as_array().unwrap()).all(has_plausible_costs)
    });
    let orderings = result["orderings"].as_array().unwrap();
    let names: Vec<&str> = orderings.iter().map(|ordering| ordering["protocol"].as_str().unwrap()).collect();
    assert!(names.starts_with(&["pbft", "paxos", "zab", "fast-paxos"]), "{result}");
    let members: Vec<u64> = orderings.iter().map(|ordering| ordering["members"].as_u64().unwrap()).collect();
    assert!(members.starts_with(&[4, 3, 3, 4]), "{result}");
    assert_eq!(result["left_out"][0]["ordering"], "pow", "{result}");
    for step in orderings.iter().flat_map(|ordering| ordering["steps"].as_array().unwrap()) {
        assert_eq!((&step["lost"], &step["twice"]), (&0.into(), &0.into()), "{result}");
        let times = &step["final_after"];
        assert!(times["p50"].as_u64() <= times["p95"].as_u64(), "{result}");
        assert!(times["p95"].as_u64() <= times["p99"].as_u64(), "{result}");
    }
    let picture = std::fs::read_to_string(home.folder().join("all.svg")).unwrap();
    assert!(names.iter().all(|name| picture.contains(&format!("{name}, "))), "{picture}");
}

fn has_plausible_costs(step: &Value) -> bool {
    let cost = |name: &str| step["decision"][name].as_f64().unwrap_or_default();
    // A leader tells every other member at least once, and each of them answers.
    let reaches_all = cost("messages") >= 4.0 && cost("bytes") >= 1024.0;
    // At each end of the measured period, a decision may be counted without its payload.
    let payloads = step["committed_per_second"].as_f64().unwrap();
    reaches_all && cost("payloads") >= 0.9 * payloads / (payloads + 2.0) && cost("syncs") < 0.5
}

under_each_ordering!(killing_the_leader_pauses_commits_and_loses_no_final_payload);

fn killing_the_leader_pauses_commits_and_loses_no_final_payload(protocol: &str) {
    let home = Home::new();
    let load = ["bench", "ordering", "--kill-leader", "--in-flight", "1", "--rate", "100", "--no-sync"];
    let line = [&load[..], &["--json", "--protocol", protocol]].concat();
    let result = run_bench_until_progress(&home, &line, |result| {
        result["leader_killed"]["gap_ms"].as_f64() > Some(50.0)
    });
    assert_eq!(result["leader_killed"]["lost"], 0, "{result}");
}

/// A member stands still for hundreds of slots: the others do not keep so many for it, and nothing serves old payloads.
#[test]
#[ignore = "long: .ci/long runs it"]
fn a_lagging_member_skips_ahead_to_a_certificate_and_no_payload_is_lost() {
    // A slow machine needs a longer load for so many blocks.
    let result = [10, 30, 55].into_iter().find_map(bench_with_lagging_member).expect("150 blocks in time");
    let step = &result["steps"][0];
    assert_eq!((&step["counted"], &step["lost"]), (&step["sent"], &0.into()), "{result}");
    assert!(step["skipped"][3].as_u64() > Some(0), "{result}");
    assert!(step["held"][3].as_u64() < step["sent"].as_u64(), "{result}");
    assert_eq!(step["skipped"][0], 0, "{result}");
}

/// The result of a bench in which node3 misses 150 blocks. `None` if the load ends before that.
fn bench_with_lagging_member(seconds: u64) -> Option<Value> {
    let home = Home::new();
    let length = seconds.to_string();
    let load = [
        "bench",
        "ordering",
        "--in-flight",
        "1000",
        "--rate",
        "100",
        "--for",
        &length,
        "--no-sync",
        "--json",
    ];
    let mut bench = home.start(&[&load[..], &["--folder", "net"]].concat());
    let folder = |node: u8| home.folder().join(format!("net/members/node{node}"));
    let signal = |flag: &str| {
        let pid = std::fs::read_to_string(folder(3).join("node.pid")).unwrap();
        assert!(std::process::Command::new("kill").args([flag, pid.trim()]).status().unwrap().success());
    };
    until("blocks", || finalized_height(&folder(0)) > Some(10));
    signal("-STOP");
    let stopped_at = finalized_height(&folder(0)).unwrap();
    let begun = std::time::Instant::now();
    let mut is_behind = false;
    until("150 blocks more, or the end of the load", || {
        is_behind = finalized_height(&folder(0)) > Some(stopped_at + 150);
        is_behind || begun.elapsed().as_secs() >= seconds
    });
    signal("-CONT");
    if !is_behind {
        bench.kill().unwrap();
    }
    let output = bench.output_in_time();
    is_behind.then(|| support::ran(output).json())
}

/// Up to where everything is final at a member, if it answers.
fn finalized_height(folder: &std::path::Path) -> Option<u64> {
    let config = std::fs::read_to_string(folder.join("node.toml")).ok()?;
    let rpc = config.split_once("[rpc]")?.1.split_once("listen = \"")?.1;
    let url = Url::parse(rpc.split_once('"')?.0).ok()?;
    let call = client::encode_request(1, "synod_ordered", json!([]));
    let body = http::post(&url, &call, request_timeout()).ok()?;
    client::decode_response::<Value>(&body).ok()?.ok()?["height"].as_u64()
}

#[test]
fn members_do_not_outlive_the_bench_however_it_ends() {
    // When a terminal closes, both the shell and the kernel send SIGHUP.
    for (signals, cleans_up) in [("TERM", true), ("HUP HUP", true), ("TERM HUP", true), ("KILL", false)] {
        if signals.contains("HUP") && synod_node::signals::is_hangup_ignored() == Some(true) {
            support::report_skipped("a benchmark's reaction to SIGHUP cannot be tested under nohup");
            continue;
        }
        let home = Home::new();
        let mut bench = home.start(&["bench", "ordering", "--for", "600", "--no-sync", "--folder", "net"]);
        let members = home.folder().join("net/members");
        let pid = |node: u8| std::fs::read_to_string(members.join(format!("node{node}/node.pid")));
        let mut pids = Vec::new();
        until("all members run", || {
            assert!(bench.try_wait().unwrap().is_none(), "it ended by itself");
            pids = (0..4).filter_map(|node| pid(node).ok()).collect();
            pids.len() == 4
        });
        for signal in signals.split(' ') {
            let arguments = [format!("-{signal}"), bench.id().to_string()];
            assert!(std::process::Command::new("kill").args(arguments).status().unwrap().success());
        }
        let ended = bench.wait_in_time();
        assert_eq!(ended.code(), cleans_up.then_some(130), "{signals}");
        until("no member runs", || pids.iter().all(|pid| !is_process_alive(pid.trim())));
        let files = members.join("node0/genesis.json").exists();
        assert_eq!(files, !cleans_up, "{signals}");
    }
}

/// Returns true if the process exists and is not a zombie, which has no memory.
fn is_process_alive(pid: &str) -> bool {
    let pid = pid.parse().expect("a pid file is whole or absent");
    synod_testnet::process::resident_memory(pid).is_some_and(|bytes| bytes > 0)
}

#[test]
fn the_bench_rejects_a_proof_of_work_network_and_gives_the_reason() {
    let node = support::node::FakeNode::start();
    let ran = Home::connected_to(&node).run(&["bench", "transfers", "--json"]);
    assert_ne!(ran.code, 0);
    assert!(ran.stderr.contains("mined chain"), "{ran:?}");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_single_member_with_many_accounts_reports_its_rules_and_processor_time() {
    let home = Home::new();
    let line = "bench transfers --nodes 1 --accounts 2000 --rate 500 --senders 40 --no-sync --json";
    let result = run_bench_until_progress(&home, &line.split(' ').collect::<Vec<_>>(), each_step_commits);
    let step = &result["steps"][0];
    assert_eq!(result["nodes"], 1, "{result}");
    assert_eq!(step["sent"], step["counted"], "{result}");
    if cfg!(target_os = "linux") {
        assert!(step["busy"]["total"]["mean_us_per_transfer"].as_f64() > Some(0.0), "{result}");
        let threads = step["busy"]["threads"].as_array().unwrap();
        assert!(threads.iter().any(|group| group["name"] != "(exited)"), "{result}");
    }

    // The suggested flags must create a network with the benchmark's rules.
    let rules = &result["rules"];
    assert_eq!(rules["default_transfers_per_second"], 2_380);
    let init = format!("init net --difficulty 1000000 --json {}", rules["init_flags"].as_str().unwrap());
    home.run(&init.split(' ').collect::<Vec<_>>()).json();
    let genesis = synod_node::home::read_genesis(&home.folder().join("net")).unwrap();
    assert_eq!(rules["target_gas_per_second"], genesis.fees.target_gas_per_second);
    assert_eq!(rules["block_gas"], genesis.limits.block_gas.0);
}

#[test]
fn a_running_network_cannot_be_resized() {
    let node = support::node::FakeNode::start();
    for (flag, value) in [("--nodes", "4"), ("--accounts", "4"), ("--cache", "1GiB")] {
        let ran = Home::connected_to(&node).run(&["bench", "transfers", flag, value]);
        assert!(ran.code == 2 && ran.stderr.contains("running network"), "{ran:?}");
    }
}

#[test]
fn values_out_of_range_are_rejected() {
    for (bench, flag, value) in
        [("transfers", "--nodes", "17"), ("transfers", "--accounts", "0"), ("transfers", "--cache", "512")]
    {
        let ran = Home::new().run(&["bench", bench, flag, value]);
        assert!(ran.code == 2 && ran.stderr.contains(flag), "{ran:?}");
    }
}

#[test]
fn the_vm_benchmark_leads_with_the_mean_of_real_contracts_only() {
    let home = Home::new();
    let line = ["bench", "vm", "erc-20", "fibonacci", "--milliseconds", "1"];
    let ran = home.run(&line);
    assert!(ran.stdout.starts_with("real contracts: "), "{ran:?}");

    let result = home.run(&[&line[..], &["--interpreted", "--json"]].concat()).json();
    let speed = |figures: &Value| figures["million_gas_per_second"].as_f64().unwrap();
    let programs = result["programs"].as_array().unwrap();
    assert_eq!(programs.len(), 3, "{result}");
    let expected = (speed(&programs[1]) * speed(&programs[2])).sqrt();
    assert!((speed(&result["contracts"]) / expected - 1.0).abs() < 1e-6, "{result}");
}

#[test]
fn the_latency_table_delays_the_links_of_the_non_voting_node_too() {
    let line = "bench latency --protocol epaxos --rate 10 --round-trip 100 --for 1 --json";
    let table = Home::new().run(&line.split(' ').collect::<Vec<_>>()).json();
    let median_ms = |node: &str| table["rows"][0][node]["p50"].as_u64().unwrap() / 1_000;
    // A decision takes a round trip. The non-voting node adds one for the transfer and the certificate.
    assert!(median_ms("member") >= 100 && median_ms("non_voting") >= 200, "{table}");
}

#[test]
fn the_latency_bench_refuses_settings_that_cannot_give_a_result() {
    for (flags, reason) in [
        ("--rate 1 --for 300ms", "fewer than 5 transfers"),
        ("--block-interval 50", "50s is longer than 200ms"),
    ] {
        let line = format!("bench latency --round-trip 0 {flags} --json");
        let error = Home::new().run(&line.split(' ').collect::<Vec<_>>()).error(2);
        assert!(error.to_string().contains(reason), "{error}");
    }
}

/// A delayed fetch, or a transaction that no member proposes at once, would each add at least 100 ms.
#[test]
#[ignore = "long: .ci/long runs it"]
fn a_non_voting_node_adds_no_fixed_wait_under_any_protocol() {
    for protocol in ["pbft", "bpcon", "paxos", "fast-paxos", "zab", "epaxos"] {
        let line = format!("bench latency --protocol {protocol} --rate 5 --round-trip 0 --json");
        run_bench_until_progress(&Home::new(), &line.split(' ').collect::<Vec<_>>(), |table| {
            let median_ms = |node: &str| table["rows"][0][node]["p50"].as_u64().unwrap() / 1_000;
            median_ms("non_voting") < median_ms("member") + 70
        });
    }
}
