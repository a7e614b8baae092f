//! Tests that `synod init` creates production networks with encrypted keys, and that other nodes can join
//! them and see payments. Mistakes are reported before anything is written, and existing files are never
//! replaced.

use std::net::TcpListener;

use serde_json::{Value, json};

use crate::support;
use crate::support::Home;
use crate::support::deadline::RunInTime;
pub(crate) use crate::support::process::{Node, start, until};
use crate::support::process::{init_arguments, ports};
use crate::support::wallet_fixture::person;

#[test]
fn a_node_key_decrypts_only_with_its_password() {
    let home = Home::new();
    let ports = ports();
    home.run(&init_arguments("one", &ports, &["--difficulty", "1000"])).json();
    std::fs::write(home.folder().join("wrong"), "battery staple\n").unwrap();
    let node = ["node", "--json", "--config", "one/node.toml"];
    let wrong = home.run(&[&node[..], &["--password-file", "wrong"]].concat());
    assert_eq!(wrong.error_code(1), "wrong_password");
    let none = home.command(&node).env_remove("SYNOD_PASSWORD_FILE").output_in_time();
    assert_eq!(support::ran(none).error_code(2), "password_needed");
    std::fs::remove_file(home.folder().join("one/node.key")).unwrap();
    let missing = home.run(&[&node[..], &["--check"]].concat());
    assert_eq!(missing.error_code(2), "node_key");
}

#[test]
fn a_port_in_use_is_named_in_the_error() {
    let home = Home::new();
    home.run(&init_arguments("one", &ports(), &["--difficulty", "1000"])).json();
    for taken in 0..3 {
        let holder = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut wanted = ports();
        wanted[taken] = holder.local_addr().unwrap().to_string();
        let [rpc, p2p, web] = &wanted;
        let listen = ["--rpc-listen", rpc, "--p2p-listen", p2p, "--web-listen", web];
        let ran = home.run(&[&["node", "--json", "--config", "one/node.toml"], &listen[..]].concat());
        assert_eq!(ran.code, 1, "{ran:?}");
        // The lines before the last are the log, as JSON, too.
        let lines: Vec<Value> = ran.stderr.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let error = &lines.last().unwrap()["error"];
        assert_eq!(error["code"], "cannot_listen");
        assert!(error["message"].as_str().unwrap().contains(&wanted[taken]), "{error}");
    }
}

#[test]
fn each_generated_node_lists_the_others_as_peers_and_has_its_own_ports() {
    let home = Home::new();
    let nodes = [
        "--node",
        "paris=203.0.113.5:30300",
        "--node",
        "oslo=198.51.100.7:30300",
        "--node",
        "rome=198.51.100.7:30301",
    ];
    let made = home.run(&[&["init", "--json", "net", "--difficulty", "1000"], &nodes[..]].concat()).json();
    let made = made["nodes"].as_array().unwrap();
    assert_eq!(made.len(), 3);
    let rome = std::fs::read_to_string(home.folder().join("net/rome/node.toml")).unwrap();
    for node in &made[..2] {
        assert!(rome.contains(node["address"].as_str().unwrap()), "{rome}");
    }
    assert!(!rome.contains(made[2]["peer_id"].as_str().unwrap()));
    // Two nodes of one machine do not want the same ports.
    assert!(rome.contains("127.0.0.1:8546") && rome.contains("0.0.0.0:30301"), "{rome}");
    for node in ["paris", "oslo", "rome"] {
        assert_config_is_valid(&home, &format!("net/{node}/node.toml"));
    }
}

/// Containers and machines in clouds keep their names and change their addresses.
#[test]
fn nodes_may_have_host_names() {
    let home = Home::new();
    let nodes = [
        "--node",
        "paris=paris.example:30300",
        "--node",
        "oslo=203.0.113.5:30300",
        "--node",
        "rome=rome:30300",
    ];
    home.run(&[&["init", "--json", "net", "--ordering", "paxos"][..], &nodes].concat()).json();
    let rome = std::fs::read_to_string(home.folder().join("net/rome/node.toml")).unwrap();
    for part in ["/dns/paris.example/tcp/30300/p2p/", "\"rome:30300\"", "\"0.0.0.0:30300\"", "\"[::]:30300\""]
    {
        assert!(rome.contains(part), "{part}: {rome}");
    }
    let oslo = std::fs::read_to_string(home.folder().join("net/oslo/node.toml")).unwrap();
    assert!(oslo.contains("\"203.0.113.5:30300\""), "{oslo}");
    assert_config_is_valid(&home, "net/rome/node.toml");
}

/// Checks a node's settings at free ports, since a local network may be using the usual ones.
fn assert_config_is_valid(home: &Home, config: &str) {
    let free = "127.0.0.1:0";
    let ports = ["--p2p-listen", free, "--rpc-listen", free, "--web-listen", free];
    home.run(&[&["node", "--json", "--check", "--config", config], &ports[..]].concat()).json();
}

/// Starts a node of a consortium on one machine: where it answers is told here, since all have the same defaults.
fn start_member(home: &Home, folder: &str, rpc: &str, web: u16) -> Node {
    let config = format!("{folder}/node.toml");
    let log = format!("{folder}/logs/node.log");
    let web = format!("127.0.0.1:{web}");
    let listen = ["--rpc-listen", rpc, "--web-listen", &web];
    Node(home.start(&[&["node", "--config", &config, "--log-file", &log][..], &listen].concat()))
}

#[test]
fn a_new_consortium_commits_payments_survives_a_stopped_member_and_adds_a_member() {
    let home = Home::new();
    let first = support::ports();
    let at = |offset: u16| format!("127.0.0.1:{}", first + offset);
    home.run(&["wallet", "new", "--json", "alice"]).json();
    // One organisation makes its keys itself, before there is a network.
    let own = home.run(&["validator", "key", "--json", "bonn"]).json();
    let key = own["key"].as_str().unwrap().to_owned();
    assert_eq!(home.run(&["validator", "key", "--json", "bonn"]).error_code(1), "exists");

    let nodes =
        ["paris", "oslo", "rome"].iter().zip(0..).map(|(name, number)| format!("{name}={}", at(number)));
    let nodes: Vec<String> = nodes.flat_map(|node| ["--node".to_owned(), node]).collect();
    let bonn = format!("/ip4/127.0.0.1/tcp/{}/p2p/{}", first + 3, own["peer_id"].as_str().unwrap());
    let member = format!("bonn={key}");
    let mut line = vec!["init", "--json", "net", "--ordering", "pbft", "--alloc", "alice=1000"];
    line.extend(["--member", &member, "--peer", &bonn]);
    line.extend(nodes.iter().map(String::as_str));
    let made = home.run(&line).json();
    assert_eq!((&made["quorum"], &made["faults"]), (&Value::from(3), &Value::from(1)), "{made}");
    let names: Vec<&str> =
        made["members"].as_array().unwrap().iter().map(|member| member["name"].as_str().unwrap()).collect();
    assert_eq!(names, ["paris", "oslo", "rome", "bonn"]);
    assert_eq!(made["warnings"], Value::Array(Vec::new()), "{made}");
    for name in ["net/paris/node.key", "net/paris/validator.key", "bonn/validator.key"] {
        let text = std::fs::read_to_string(home.folder().join(name)).unwrap();
        assert!(text.contains("argon2id"), "{name}: {text}");
    }

    let before = std::fs::read(home.folder().join("bonn/validator.key")).unwrap();
    let others: Vec<&str> =
        made["nodes"].as_array().unwrap().iter().map(|node| node["address"].as_str().unwrap()).collect();
    let dial: Vec<&str> = others.iter().flat_map(|address| ["--bootstrap", address]).collect();
    let listen = at(3);
    let fifth_listen = at(4);
    let line = ["init", "--json", "bonn", "--genesis", "net/genesis.json", "--p2p-listen", &listen];
    let joined = home.run(&[&line[..], &dial].concat()).json();
    assert_eq!(joined["nodes"][0]["validator_key"], made["members"][3]["key"], "{joined}");
    assert_eq!(std::fs::read(home.folder().join("bonn/validator.key")).unwrap(), before, "its keys are kept");

    let rpc: Vec<String> = (10..15).map(at).map(|address| format!("http://{address}")).collect();
    let folders = ["net/paris", "net/oslo", "net/rome", "bonn", "fifth"];
    let start = |number: u16| {
        let web = first + 20 + number;
        start_member(&home, folders[usize::from(number)], &at(10 + number), web)
    };
    let mut running: Vec<Node> = (0..4).map(start).collect();
    let fact = |node: usize, name: &str, value: &str| {
        until(&home, &["chain", "status", "--json", "--rpc", &rpc[node]], |status| {
            status["facts"][name] == value
        });
    };
    (0..4).for_each(|node| fact(node, "votes", "true"));
    let bob = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
    let pay = |node: usize| {
        let line =
            ["wallet", "send", "--json", "--yes", "--rpc", &rpc[node], "--from", "alice", "--to", bob, "1"];
        let paid = home.run(&line).json();
        assert_eq!(paid["status"], "settled", "{paid}");
    };
    pay(0);
    // Any one of the four may fail: the first primary does.
    assert_eq!(running.remove(0).terminate(), 0);
    pay(3);

    // A fifth follows, until three of the members' keys take it in.
    let line = ["init", "--json", "fifth", "--genesis", "net/genesis.json", "--p2p-listen", &fifth_listen];
    let dial = [&dial[..], &["--bootstrap", &bonn]].concat();
    let fifth = home.run(&[&line[..], &dial].concat()).json();
    running.push(start(4));
    assert!(
        std::fs::read_to_string(home.folder().join("fifth/node.toml"))
            .unwrap()
            .contains("heartbeat = \"30s\"")
    );
    fact(4, "votes", "false");
    let key = fifth["nodes"][0]["validator_key"].as_str().unwrap();
    let approve = ["--member", "net/oslo", "--member", "net/rome", "--member", "bonn"];
    let add =
        ["validator", "add", "fifth", "--key", key, "--from", "alice", "--yes", "--json", "--rpc", &rpc[1]];
    let hint = home.run(&[&add[..], &approve].concat()).error(2)["hint"].clone();
    assert!(hint.as_str().unwrap().contains("--member-password-file"), "{hint}");
    let add = [&add[..], &approve, &["--member-password-file", "password"]].concat();
    let added = support::retry_until_ready(|| home.run(&add)).json();
    assert_eq!((&added["epoch"], &added["quorum"]), (&Value::from(1), &Value::from(4)), "{added}");
    fact(4, "votes", "true");
    running.push(start(0));
    pay(4);
    // A process that has only just started does not handle signals yet.
    fact(0, "votes", "true");
    for node in running {
        assert_eq!(node.terminate(), 0);
    }
}

/// Init code of a proxy that passes each call on to `token`, with storage of its own in which `owner` has 1000 units.
fn proxy_init_code(token: &str, owner: &str) -> String {
    // CALLDATACOPY, DELEGATECALL, RETURNDATACOPY, RETURN.
    let code = format!("365f5f375f5f365f73{}5af43d5f5f3e3d5ff3", &token[2..]);
    // SSTORE to the owner's entry of the mapping in slot 3, then return the code that follows.
    let store = format!("73{}5f5260036020526103e860405f2055", &owner[2..]);
    format!("0x{store}60{:02x}8060{:02x}5f395ff3{code}", code.len() / 2, store.len() / 2 + 9)
}

#[test]
fn a_new_network_inherits_the_tokens_proxies_nonces_rules_and_allowlists_of_an_old_one() {
    let home = Home::new();
    let (old, _) = support::net::Net::up(&["--ordering", "zab", "--fork", "cancun"]);
    let before = |line: &str| old.json(&line.split('|').collect::<Vec<_>>());
    let after = |line: &str| home.run(&line.split('|').chain(["--json"]).collect::<Vec<_>>());
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let alice = text(&after("wallet|new|alice").json()["address"]);
    let artifact = concat!(env!("CARGO_MANIFEST_DIR"), "/../vm/contracts/out/Token.json");
    let token =
        text(&before(&format!("contract|deploy|{artifact}|--args|Gold|GLD|100|--from|dev0"))["contract"]);
    let proxy = text(
        &before(&format!("contract|deploy|{}|--from|dev0|--name|proxy", proxy_init_code(&token, &alice)))["contract"],
    );
    before(&format!("contract|send|token|transfer|{alice}|1000|--from|dev0"));
    let payer = before(&format!("wallet|send|--from|dev0|--to|{alice}|5"))["from"].clone();
    before(&format!("validator|allow|account|{alice}"));
    before("validator|allow|node|2");
    before("validator|set|senders=listed|closed=true|base_fee_floor=3gwei|payment_names=true");
    let summary = |rpc: &str| {
        let ask = |method, parameters| support::call_rpc(rpc, method, parameters).unwrap();
        let rules = ask("synod_rules", json!([]));
        let account = ask("synod_account", json!([payer]));
        let mut rules: synod_api::types::RulesView = serde_json::from_value(rules).unwrap();
        let lists = (rules.nodes.remove(0).peer_id, rules.accounts.remove(0).address);
        (
            rules.settings.all(),
            lists,
            rules.supply,
            account["nonce"].as_u64().unwrap(),
            text(&account["balance"]),
        )
    };
    let expected = summary(&old.rpc(0));
    before("testnet|down");
    let file = home.folder().join("state.json");
    let written = before(&format!("validator|state|0|--out|{}", file.display()));

    let first = support::ports();
    let at = |offset: u16| format!("127.0.0.1:{}", first + offset);
    let init = format!("init|net|--node|n0={}|--node|n1={}|--node|n2={}", at(0), at(1), at(2));
    let edited =
        std::fs::read_to_string(&file).unwrap().replace("\"5000000000000000000\"", "\"6000000000000000000\"");
    std::fs::write(home.folder().join("edited.json"), edited).unwrap();
    for (flags, code) in [
        (format!("--state|state.json|--chain-id|{}", written["chain_id"]), "same_chain_id"),
        ("--alloc-file|state.json|--mintable".to_owned(), "rules_of_state"),
        ("--state|edited.json".to_owned(), "bad_state"),
    ] {
        assert_eq!(after(&format!("{init}|{flags}")).error_code(2), code);
    }
    let made = after(&format!("{init}|--state|state.json")).json();
    let warnings = made["warnings"].to_string();
    assert!(
        made["ordering"] == "zab" && warnings.contains("heights begin") && warnings.contains("is public"),
        "{made}"
    );
    after(&format!(
        "init|late|--genesis|net/genesis.json|--bootstrap|{}",
        text(&made["nodes"][0]["address"])
    ))
    .json();

    let _nodes =
        [0, 1, 2].map(|node| start_member(&home, &format!("net/n{node}"), &at(10 + node), first + 20 + node));
    let rpc = format!("http://{}", at(10));
    until(&home, &["chain", "status", "--json", "--rpc", &rpc], |status| status["ready"] == true);
    assert_eq!(summary(&rpc), expected);
    for (name, address) in [("gold", &token), ("proxy", &proxy)] {
        after(&format!("contract|add|{name}|{address}|{artifact}|--rpc|{rpc}")).json();
        after(&format!("contract|send|{name}|transfer|{}|1|--from|alice|--yes|--rpc|{rpc}", person(0)))
            .json();
        let left = after(&format!("contract|call|{name}|balanceOf|alice|--rpc|{rpc}")).json();
        assert!(left.to_string().contains("\"999\""), "{left}");
    }
}

#[test]
fn an_invalid_committee_is_rejected_before_anything_is_written() {
    let home = Home::new();
    let nodes = |count: u8| -> Vec<String> {
        let node = |number| ["--node".to_owned(), format!("n{number}=192.0.2.{number}:30300")];
        (1..=count).flat_map(node).collect()
    };
    let member = format!("acme={}", "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29");
    let small_order = format!("acme=01{}", "00".repeat(31));
    let cases: &[(&str, u8, &[&str], &str, &str)] = &[
        ("pbft", 3, &[], "bad_committee", "needs at least 4 members"),
        ("paxos", 1, &[], "bad_committee", "needs at least 3 members"),
        ("paxos", 4, &[], "bad_committee", "use 3 or 5"),
        ("zab", 2, &[], "bad_committee", "needs at least 3 members"),
        ("pbft", 4, &["--mine", "1"], "no_mining", "--mine"),
        ("pbft", 4, &["--spacing", "5"], "no_mining", "--spacing"),
        ("paxos", 3, &["--difficulty", "1000"], "no_mining", "--difficulty"),
        ("paxos", 3, &["--getwork-listen", "127.0.0.1:9332"], "no_mining", "--getwork-listen"),
        ("pow", 1, &["--member", &member], "no_committee", "--ordering pbft"),
        ("pbft", 2, &["--member", &member, "--member", &member], "genesis", "the same name"),
        ("pbft", 3, &["--member", &small_order], "usage", "valid public key"),
        ("pbft", 3, &["--member", "acme"], "usage", "NAME=KEY"),
        ("raft", 3, &[], "usage", "paxos"),
    ];
    for (ordering, count, rest, code, part) in cases {
        let nodes = nodes(*count);
        let nodes: Vec<&str> = nodes.iter().map(String::as_str).collect();
        let ran = home.run(&[&["init", "--json", "net", "--ordering", ordering], &nodes[..], rest].concat());
        assert_eq!(ran.error_code(2), *code, "{ordering} {rest:?}");
        assert!(ran.stderr.contains(part), "{ordering} {rest:?}: {}", ran.stderr);
        assert!(!home.folder().join("net").exists(), "{ordering} {rest:?}");
    }
}

#[test]
fn invalid_options_and_input_files_are_rejected_before_anything_is_written() {
    let home = Home::new();
    let known = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266";
    std::fs::write(home.folder().join("owners"), "# first line\n0x12=5\n").unwrap();
    let testnet = support::node::genesis(true, 1).to_json();
    std::fs::write(home.folder().join("testnet.json"), testnet).unwrap();
    std::fs::write(home.folder().join("torn.json"), "{").unwrap();
    let address = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
    let twice = format!("{address}=1\n{}=2\n", address.to_lowercase());
    std::fs::write(home.folder().join("twice"), twice).unwrap();
    std::fs::write(home.folder().join("empty"), "# owners\n").unwrap();
    let twice = "0x305498f8e08BC65DBacb4514475E01AFbE03f575=1";
    let known_alloc = format!("{known}=5");
    let cases: &[(&[&str], i32, &str)] = &[
        (&["--alloc", "dev0=5"], 2, "dev_account"),
        (&["--alloc", &known_alloc], 2, "dev_account"),
        (&["--reward-to", known, "--mine", "1"], 2, "dev_account"),
        (&["--alloc", "nobody=5"], 1, "unknown_name"),
        (&["--alloc", "alice"], 2, "bad_alloc"),
        (&["--alloc", "0x305498f8e08BC65DBacb4514475E01AFbE03f575=1,5"], 2, "bad_amount"),
        (&["--alloc", twice, "--alloc", twice], 2, "funded_twice"),
        (&["--alloc", "0x305498f8e08BC65DBacb4514475E01AFbE03f575=999999999999999999999"], 2, "genesis"),
        (&["--alloc", "0x305498f8e08BC65DBacb4514475E01AFbE03f575=\"1,000\""], 2, "bad_amount"),
        (&["--alloc", "0x305498f8e08BC65DBacb4514475E01AFbE03f575=1\u{A0}000"], 2, "bad_amount"),
        (&["--alloc", "0x305498f8e08BC65DBacb4514475E01AFbE03f575="], 2, "bad_amount"),
        (&["--alloc-file", "twice"], 2, "funded_twice"),
        (&["--alloc-file", "owners"], 2, "bad_address"),
        (&["--alloc-file", "empty"], 2, "bad_alloc"),
        (&["--alloc-file", "missing"], 1, "file"),
        (&["--mine", "1"], 2, "config"),
        (&["--bits", "0x00000000"], 2, "bad_bits"),
        (&["--bits", "zz"], 2, "usage"),
        (&["--spacing", "0"], 2, "usage"),
        (&["--peer", "203.0.113.5:30300"], 2, "usage"),
        (&["--node", "paris"], 2, "usage"),
        (&["--node", "paris=203.0.113.5:1", "--node", "paris=203.0.113.5:2"], 2, "node_twice"),
        (&["--genesis", "testnet.json"], 2, "genesis"),
        (&["--genesis", "torn.json"], 2, "genesis"),
        (&["--genesis", "missing.json"], 1, "file"),
        (&["--genesis", "testnet.json", "--alloc", "alice=1"], 2, "usage"),
    ];
    for (options, exit, code) in cases {
        let ran = home.run(&[&["init", "--json", "net"][..], options].concat());
        assert_eq!(ran.code, *exit, "{options:?}: {ran:?}");
        assert_eq!(ran.error_code(*exit), *code, "{options:?}");
        assert!(!home.folder().join("net").exists(), "{options:?}");
    }
    home.run(&["init", "--json", "net", "--difficulty", "1000"]).json();
    let before = std::fs::read(home.folder().join("net/node.key")).unwrap();
    assert_eq!(home.run(&["init", "--json", "net"]).error_code(1), "exists");
    assert_eq!(std::fs::read(home.folder().join("net/node.key")).unwrap(), before);
}

/// A list is read as its writer meant it, whatever program saved it.
#[test]
fn allocation_and_genesis_files_are_read_in_any_common_encoding() {
    let home = Home::new();
    let one = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
    let two = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";
    let lines = format!("\u{FEFF}# owners\r\n\"{one}\"=\"1.5\"\r\n\"{two}=2\"\u{A0}\r\n");
    let wide: Vec<u8> = lines.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let table =
        [b"Eigent\xfcmer;;\r\nName;Address;Amount\r\n", format!("A;{one};1,50\r\nB;{two};2\r\n").as_bytes()]
            .concat();
    for (file, bytes) in [("plain", lines.into_bytes()), ("wide", wide), ("table", table)] {
        std::fs::write(home.folder().join(file), bytes).unwrap();
        let folder = format!("of-{file}");
        let made =
            home.run(&["init", "--json", &folder, "--difficulty", "1000", "--alloc-file", file]).json();
        assert_eq!((&made["supply"], &made["accounts"]), (&"3500000000000000000".into(), &2.into()));
    }
    std::fs::write(home.folder().join("doubtful"), format!("{one};1.000\n")).unwrap();
    let doubtful = ["init", "--json", "of-doubtful", "--difficulty", "1000", "--alloc-file", "doubtful"];
    assert_eq!(home.run(&doubtful).error_code(2), "ambiguous_amount");
    let decided = home.run(&[&doubtful[..], &["--decimal", "comma"]].concat()).json();
    assert_eq!(decided["supply"], "1000000000000000000000");
    let genesis = std::fs::read_to_string(home.folder().join("of-plain/genesis.json")).unwrap();
    let saved = format!("\u{FEFF}{}", genesis.replace('\n', "\r\n"));
    std::fs::write(home.folder().join("copy.json"), saved).unwrap();
    let joined = home.run(&["init", "--json", "joined", "--genesis", "copy.json"]).json();
    assert_eq!(joined["supply"], "3500000000000000000");

    let geth = r#"{"config": {"chainId": 15}, "difficulty": "1", "gasLimit": "8000000", "alloc": {}}"#;
    std::fs::write(home.folder().join("geth.json"), geth).unwrap();
    let refused = home.run(&["init", "--json", "other", "--genesis", "geth.json"]);
    assert_eq!(refused.error_code(2), "genesis");
    assert!(refused.stderr.contains("Ethereum"), "{refused:?}");
}

#[test]
fn a_real_network_begins_with_the_contracts_of_a_geth_genesis_and_its_node_signs_nothing() {
    let home = Home::new();
    let ports = ports();
    let contract = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
    let account = json!({ "balance": "0x7", "code": "0x5f545f5260205ff3", "storage": { "0x0": "0x2a" } });
    let geth = json!({ "config": { "chainId": 15 }, "alloc": { contract: account } });
    std::fs::write(home.folder().join("geth.json"), geth.to_string()).unwrap();
    let flags = ["--difficulty", "1000", "--alloc-file", "geth.json", "--transaction-gas", "16777216"];
    let made = home.run(&init_arguments("net", &ports, &flags)).json();
    assert_eq!(
        (&made["fork"], &made["contracts"], &made["supply"]),
        (&json!("osaka"), &json!(2), &json!("7"))
    );
    let _node = start(&home, "net");
    let rpc = format!("http://{}", ports[0]);
    until(&home, &["chain", "status", "--json", "--rpc", &rpc], |status| status["ready"] == true);
    let ask = |method, parameters| support::call_rpc(&rpc, method, parameters);
    assert_eq!(ask("eth_call", json!([{ "to": contract }])).unwrap(), format!("{:#066x}", 42));
    assert_eq!(ask("synod_fees", json!([])).unwrap()["transaction_gas"], 1 << 24);
    assert_eq!(ask("synod_genesis", json!([])).unwrap().get("unprotected_transactions"), None);
    assert_eq!(ask("eth_accounts", json!([])).unwrap(), json!([]));
    let known = synod_types::test_accounts::WELL_KNOWN[0];
    for (method, parameters) in
        [("eth_sendTransaction", json!([{ "from": known }])), ("eth_sign", json!([known, "0x"]))]
    {
        assert!(ask(method, parameters).unwrap_err().message.contains("holds no keys"));
    }
    assert_eq!(ask("hardhat_metadata", json!([])).unwrap_err().code.number(), -32601);
}

#[test]
fn a_member_of_a_real_network_rejects_the_test_controls_even_with_their_secret() {
    let home = Home::new();
    let first = support::ports();
    let nodes =
        [("a", 0), ("b", 3), ("c", 4)].map(|(name, at)| format!("--node={name}=127.0.0.1:{}", first + at));
    home.run(&["init", "--json", "net", "--ordering", "paxos", &nodes[0], &nodes[1], &nodes[2]]).json();
    let secret = format!("0x{}", "7".repeat(64));
    std::fs::write(
        home.folder().join("net/a").join(synod_node::test_network::controls::SECRET_FILE),
        &secret,
    )
    .unwrap();
    let address = format!("127.0.0.1:{}", first + 1);
    let _node = start_member(&home, "net/a", &address, first + 2);
    let rpc = format!("http://{address}");
    until(&home, &["chain", "status", "--json", "--rpc", &rpc], |status| status["testnet"] == false);
    for (method, argument) in crate::testnet::controls::operations() {
        let refusal = support::call_rpc(&rpc, method, json!([secret, argument])).unwrap_err();
        assert_eq!(refusal.message, "this node has no test controls");
    }
    let refusal = support::call_rpc(&rpc, "evm_snapshot", json!([])).unwrap_err();
    assert!(refusal.message.contains("--test-controls"), "{refusal}");
}

#[test]
fn a_cancun_network_accepts_all_rules_and_has_a_heartbeat() {
    let home = Home::new();
    let flags = "--fork cancun --ordering paxos --closed --code-bytes 48KiB --unprotected-transactions";
    let nodes = "--node a=127.0.0.1:1 --node b=127.0.0.1:2 --node c=127.0.0.1:3";
    home.run(&Vec::from_iter(format!("init --json net {flags} {nodes}").split(' '))).json();

    let read = |path: &str| std::fs::read_to_string(home.folder().join(path)).unwrap();
    let genesis = synod_types::Genesis::from_json(&read("net/genesis.json")).unwrap();
    assert_eq!(genesis.fork, synod_types::ForkName::Cancun);
    assert_eq!(genesis.limits.code_bytes, Some(48 * 1024));
    assert!(genesis.consortium.closed);
    assert!(genesis.unprotected_transactions);
    assert!(genesis.contracts.is_empty());
    assert!(read("net/a/node.toml").contains("heartbeat = \"30s\""));
}

#[test]
fn unprotected_transactions_cause_a_warning() {
    let home = Home::new();
    let created = home.run(&["init", "--json", "open", "--difficulty", "1000", "--unprotected-transactions"]);
    assert!(created.json()["warnings"].to_string().contains("anyone can replay"));
}
