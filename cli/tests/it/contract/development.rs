//! Tests contract developers' workflows on a test network: moving the time, and finding out why a transaction
//! failed.

use serde_json::{Value, json};

use crate::support::deadline::RunInTime;
use crate::support::net::Net;
use crate::support::{Home, Ran, call_rpc, ran};

fn run(net: &Net, line: &str) -> Ran {
    ran(net.synod(&line.split(' ').collect::<Vec<_>>()))
}

fn assert_time_jumps_add_up_to_a_week(ordering: &str, nodes: &str) {
    let (net, _) = Net::up(&["--ordering", ordering, "--nodes", nodes, "--no-sync"]);
    let next_time = || {
        net.json(&["testnet", "mine", "2"]);
        net.json(&["chain", "status"])["head"]["time"].as_u64().unwrap()
    };
    let before = next_time();
    for line in ["time +3d", "snapshot saved", "time +30d", "restore saved", "time +4d"] {
        run(&net, &format!("testnet {line} --json")).json();
    }
    assert_eq!((next_time() - before) / 86_400_000, 7, "{ordering}");
    assert!(run(&net, "testnet time -1d").stderr.contains("never goes back"));
    assert_eq!(run(&net, "testnet time 1800000000 --json").error_code(2), "too_far");
    assert!(run(&net, "chain block latest").stdout.contains(" ago"));
    net.until("a content doctor", || run(&net, "doctor").code == 0);
    assert!(
        call_rpc(&net.rpc(0), "evm_increaseTime", json!([1]))
            .unwrap_err()
            .message
            .contains("synod testnet time")
    );
}

#[test]
fn time_jumps_add_up_and_are_rolled_back_by_a_snapshot_restore() {
    assert_time_jumps_add_up_to_a_week("paxos", "1");
}

#[test]
#[ignore = "long tier"]
fn testnet_time_advances_the_block_time_under_every_ordering() {
    for ordering in ["pbft", "bpcon", "paxos", "zab", "fast-paxos", "epaxos", "pow"] {
        assert_time_jumps_add_up_to_a_week(ordering, "4");
    }
}

#[test]
fn a_failed_transaction_shows_its_failure_reason() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    let reverts = "0x6308c379a060e01b6000526020600452600660245265636c6f73656460d01b60445260646000fd";
    let too_large = "30000 bytes, and the limit is 24576; turn on the compiler's optimiser";
    for (code, reason) in [(reverts, "closed"), ("0xfe", "invalid opcode"), ("0x6175306000f3", too_large)] {
        let deploy = format!("contract deploy {code} --from dev0 --gas-limit 100000");
        assert!(run(&net, &deploy).stderr.contains(reason), "{reason}");
        let failed: Value =
            serde_json::from_str(&run(&net, &format!("{deploy} --force --json")).stdout).unwrap();
        assert_eq!(failed["contract"], Value::Null);
        let shown = run(&net, &format!("chain tx {}", failed["id"].as_str().unwrap()));
        assert!(shown.stdout.contains(reason), "{shown:?}");
        let receipt = call_rpc(&net.rpc(0), "eth_getTransactionReceipt", json!([failed["id"]])).unwrap();
        let selector = receipt.get("revertReason").map(|data| &data.as_str().unwrap()[..10]);
        assert_eq!(selector, (code == reverts).then_some("0x08c379a0"));
    }
}

#[test]
fn testnet_mine_works_when_only_allowlisted_senders_are_permitted() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    run(&net, "validator allow account dev3 --yes --json").json();
    run(&net, "validator set senders=listed --yes --json").json();
    net.json(&["testnet", "mine"]);
}

#[test]
fn a_tilde_in_synod_home_is_expanded_unless_a_directory_named_tilde_holds_a_home() {
    let home = Home::new();
    let add = || {
        let mut command =
            home.command(&["wallet", "contact", "add", "bob", "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed"]);
        ran(command.env("HOME", home.folder().join("user")).env("SYNOD_HOME", "~/chain").output_in_time())
    };
    assert_eq!(add().stderr, "");
    std::fs::rename(home.folder().join("user"), home.folder().join("~")).unwrap();
    assert!(add().stderr.contains("not expanded") && !home.folder().join("user").exists());
}
