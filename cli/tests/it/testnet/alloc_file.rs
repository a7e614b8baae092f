//! Tests `synod testnet up --alloc-file`.

use serde_json::{Value, json};
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::net::{Net, testnet_up_arguments};
use crate::support::{call_rpc, port_flags, ran};

const CONTRACT: &str = "0x2222222222222222222222222222222222222222";

fn write(net: &Net, name: &str, text: &str) -> String {
    let path = net.0.path().join(name);
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

fn query(net: &Net, method: &str, parameters: Value) -> Value {
    call_rpc(&net.rpc(0), method, parameters).unwrap()
}

#[test]
fn imported_accounts_join_the_test_accounts_and_stay_until_a_reset_names_another_file() {
    let net = Net::new();
    let contract = json!({ "code": "0x5f", "storage": { "0x01": "0x2a" } });
    let genesis = json!({ "alloc": { CONTRACT: contract, WELL_KNOWN[0].to_string(): { "balance": "0x7" } } });
    let file = write(&net, "besu.json", &genesis.to_string());
    let ports = port_flags();
    let up = testnet_up_arguments(&["--ordering", "paxos", "--nodes", "1", "--alloc-file", &file], &ports);
    for line in [&up[..], &up[..], &["testnet", "reset"]] {
        net.json(line);
        assert_eq!(query(&net, "eth_getCode", json!([CONTRACT])), "0x5f");
        assert_eq!(query(&net, "eth_getStorageAt", json!([CONTRACT, "0x1"])), format!("0x{:064x}", 42));
        assert_eq!(query(&net, "eth_getBalance", json!([WELL_KNOWN[0]])), "0x7");
        assert_ne!(query(&net, "eth_getBalance", json!([WELL_KNOWN[1]])), "0x0");
    }

    let excessive = json!({ CONTRACT: { "balance": format!("{:#x}", u128::MAX) } });
    let excessive = write(&net, "excessive.json", &excessive.to_string());
    assert_eq!(net.error(&["testnet", "reset", "--alloc-file", &excessive])["code"], "bad_alloc");
    assert_eq!(query(&net, "eth_getCode", json!([CONTRACT])), "0x5f", "the network was not deleted");

    let list = write(&net, "list.txt", &format!("dev0=1\n{CONTRACT}=2\n"));
    let error = net.assert_fails_with(&["testnet", "up", "--alloc-file", &list], "without --alloc-file");
    net.follow_hint(error["hint"].as_str().unwrap());
    assert_eq!(query(&net, "eth_getCode", json!([CONTRACT])), "0x");
    assert_eq!(query(&net, "eth_getBalance", json!([CONTRACT])), format!("{:#x}", 2 * 10_u64.pow(18)));
}

#[test]
fn only_a_reset_reads_the_imported_accounts_and_the_options_of_release_0_9_still_open() {
    let net = Net::new();
    let list = write(&net, "list.txt", &format!("{CONTRACT}=2\n"));
    net.json(&testnet_up_arguments(
        &["--ordering", "paxos", "--nodes", "1", "--alloc-file", &list],
        &port_flags(),
    ));
    let root = net.0.path().join("testnet");
    let options = std::fs::read_to_string(root.join("network.json")).unwrap();
    assert!(!options.contains(CONTRACT), "{options}");

    let balance = format!("{:#x}", 2 * 10_u64.pow(18));
    let mut earlier: Value = serde_json::from_str(&options).unwrap();
    earlier["options"]["imported"] = json!({ "balances": { CONTRACT: balance }, "contracts": {} });
    std::fs::write(root.join("network.json"), earlier.to_string()).unwrap();
    net.json(&["testnet", "reset"]);
    assert_eq!(query(&net, "eth_getBalance", json!([CONTRACT])), balance);

    // Only a reset reads the network's genesis, and it falls back to a node's copy.
    std::fs::write(root.join("genesis.json"), "{").unwrap();
    for command in ["down", "up", "status", "reset"] {
        net.json(&["testnet", command]);
    }
    assert_eq!(query(&net, "eth_getBalance", json!([CONTRACT])), balance);

    for folder in [root.clone(), root.join("node0")] {
        std::fs::write(folder.join("genesis.json"), "{").unwrap();
    }
    let ended = ran(net.synod(&["testnet", "reset"]));
    assert!(ended.code == 0 && ended.stderr.contains("--alloc-file"), "{ended:?}");
}
