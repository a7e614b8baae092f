//! Tests that a second node can join a proof-of-work network created by `synod init`, and sees a payment.

use serde_json::{Value, json};

use crate::support::Home;
use crate::support::process::{init_arguments, ports, start, until};

#[test]
fn a_new_proof_of_work_network_can_be_joined_and_accepts_payments() {
    let home = Home::new();
    let alice = home.run(&["wallet", "new", "--json", "alice"]).json()["address"].clone();
    let [first, second] = [ports(), ports()];
    let options = ["--alloc", "alice=1000", "--difficulty", "5000", "--spacing", "1"];
    let mining = ["--mine", "1", "--reward-to", "alice"];
    let made = home.run(&init_arguments("first", &first, &[&options[..], &mining].concat())).json();
    assert_eq!(made["supply"], "1000000000000000000000");
    assert!(made["chain_id"].as_u64().unwrap() < 1 << 52);
    let genesis: Value =
        serde_json::from_str(&std::fs::read_to_string(home.folder().join("first/genesis.json")).unwrap())
            .unwrap();
    assert_eq!(
        (&genesis["testnet"], &genesis["alloc"][alice.as_str().unwrap()]),
        (&Value::Bool(false), &made["supply"])
    );
    let key = std::fs::read_to_string(home.folder().join("first/node.key")).unwrap();
    assert!(key.contains("argon2id"), "{key}");

    let checked = home.run(&["node", "--json", "--check", "--config", "first/node.toml"]).json();
    assert_eq!(checked["genesis_hash"], made["genesis_hash"]);
    assert_eq!(checked["warnings"], json!([]), "a miner finds its peers");

    let node = start(&home, "first");
    let rpc = format!("http://{}", first[0]);
    until(&home, &["chain", "status", "--json", "--rpc", &rpc], |status| {
        status["head"]["height"].as_u64() >= Some(2)
    });
    // Nothing of a test network means anything here.
    let dev = home.run(&["wallet", "send", "--json", "--rpc", &rpc, "--from", "alice", "--to", "dev0", "1"]);
    assert_eq!(dev.error_code(2), "dev_account");

    let address = made["nodes"][0]["address"].as_str().unwrap().to_owned();
    let joined = home.run(&init_arguments(
        "second",
        &second,
        &["--genesis", "first/genesis.json", "--bootstrap", &address],
    ));
    assert_eq!(joined.json()["genesis_hash"], made["genesis_hash"]);
    let other = start(&home, "second");
    let other_rpc = format!("http://{}", second[0]);
    let bob = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
    until(&home, &["chain", "status", "--json", "--rpc", &other_rpc], |status| status["peers"] == 1);
    let paid =
        home.run(&["wallet", "send", "--json", "--rpc", &rpc, "--from", "alice", "--to", bob, "12.5"]).json();
    assert_eq!(paid["status"], "included");
    let balance = ["wallet", "balance", "--json", "--rpc", &other_rpc, bob];
    until(&home, &balance, |balance| balance["accounts"][0]["spendable"] == "12500000000000000000");
    assert_eq!((other.terminate(), node.terminate()), (0, 0));
}
