//! Tests untrusted contracts, huge values and awkward names. The CLI must stay fast, and its output short and
//! safe to paste.

use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};
use synod_api::client::{self, Url, WebSocket};

use crate::support::deadline::{RunInTime, request_timeout};
use crate::support::net::Net;
use crate::support::{Home, call_rpc, ran};
use crate::wallet::bookkeeping::write;

const STRANGER: &str = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266";
const HOLDER: &str = "0x1111111111111111111111111111111111111111";

/// Submits a contract creation, and returns its id.
fn submit_creation(rpc: &str, code: &str) -> Value {
    let creation = json!([{ "from": STRANGER, "data": code, "gas": "0x800000" }]);
    call_rpc(rpc, "eth_sendTransaction", creation).unwrap()
}

fn deploy_contract(net: &Net, code: &str) -> String {
    let id = submit_creation(&net.rpc(0), code);
    let receipt = || call_rpc(&net.rpc(0), "eth_getTransactionReceipt", json!([id])).unwrap();
    net.until("the creation is in a block", || !receipt().is_null());
    receipt()["contractAddress"].as_str().unwrap().to_owned()
}

/// A contract with this code that reports a transfer of 700 to the holder when it is made.
fn deploy_token_with_transfer_event(net: &Net, code: &str) -> String {
    let topic = alloy_primitives::keccak256("Transfer(address,address,uint256)");
    deploy_contract(
        net,
        &format!("0x6102bc5f5273{}337f{topic:x}60205fa37f{code:0<64}5f5260205ff3", &HOLDER[2..]),
    )
}

#[test]
fn hostile_contracts_and_files_do_not_break_wallet_output_or_event_delivery() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1", "--no-sync"]);
    let [endless, _long, honest] = ["5b5f56", "620500005ff3", "60025f5260205ff3"]
        .map(|code| deploy_token_with_transfer_event(&net, code));
    for line in [&["history", HOLDER][..], &["history", HOLDER, "--csv"], &["balance", HOLDER]] {
        let output = ran(net.synod(&[&["wallet"], line].concat()));
        let warning = output.stderr.to_lowercase();
        assert!(output.code == 0 && warning.contains(&endless) && !warning.contains(&honest), "{output:?}");
        assert!(
            line.len() == 2 || output.stdout.to_lowercase().contains(&format!("{honest} (token),7,")),
            "{output:?}"
        );
    }

    net.json(&["contract", "add", "gold", &endless]);
    let taken = ran(net.synod(&["contract", "add", "gold", &honest])).stderr;
    net.json(&Vec::from_iter(taken.split_once(": synod ").unwrap().1.split_whitespace()));
    net.json(&["contract", "add", "gold", &honest]);

    let deep = format!("uint8{}", "[]".repeat(30_000));
    let abi = json!([{ "type": "function", "name": "get", "inputs": [], "outputs": [{ "name": "", "type": deep }] }]);
    let abi = write(&net, "abi.json", &abi.to_string());
    let declared = format!("get()({deep})");
    let list = write(&net, "list.csv", &format!("to,amount\n{0},1\ndev1,{0}\n", "x".repeat(200_000)));
    for line in [
        &["contract", "call", &honest, "get", "--abi", &abi][..],
        &["contract", "call", &honest, &declared],
        &["wallet", "pay", &list, "--from", "dev0", "--dry-run"],
    ] {
        let output = ran(net.synod(line));
        assert!([1, 2].contains(&output.code) && output.stderr.len() < 3_000, "{:.500}", output.stderr);
    }

    let mut socket = WebSocket::open(&Url::parse(&net.rpc(0)).unwrap(), request_timeout()).unwrap();
    socket.send(&client::encode_request(1, "eth_subscribe", json!(["logs"]))).unwrap();
    let mut next = || serde_json::from_slice::<Value>(&socket.receive(request_timeout()).unwrap()).unwrap();
    next();
    let filter = call_rpc(&net.rpc(0), "eth_newFilter", json!([{}])).unwrap();
    // More events than the node holds for a subscriber at once, then a block with one.
    for (events, code) in [(10_100, "0x6127745b5f5fa06001900380600357"), (1, "0x5f5fa0")] {
        // The test must keep reading while the block is executed, because the node closes a socket that answers no pings.
        let rpc = net.rpc(0);
        let submission = std::thread::spawn(move || submit_creation(&rpc, code));
        for index in 0..events {
            assert_eq!(next()["params"]["result"]["logIndex"], format!("{index:#x}"));
        }
        submission.join().unwrap();
    }
    let poll =
        |_| call_rpc(&net.rpc(0), "eth_getFilterChanges", json!([filter])).unwrap().as_array().unwrap().len();
    assert_eq!([1, 2, 3].map(poll), [10_000, 101, 0]);
}

#[test]
fn init_quotes_names_and_paths_and_hides_the_miners_password() {
    let home = Home::new();
    let nodes = ["--node=a=127.0.0.1:1", "--node=b=127.0.0.1:2", "--node=c=127.0.0.1:3"];
    let made = home.run(&[&["init", "first", "--ordering", "paxos"][..], &nodes].concat());
    assert_eq!(made.code, 0, "{made:?}");
    let join =
        |name: &str| home.run(&["init", "our node", "--genesis", "first/genesis.json", "--name", name]);
    for name in ["a\nb", "a\x1b[2J"] {
        let refused = join(name);
        assert!(refused.code == 2 && !refused.stderr.contains('\x1b'), "{refused:?}");
    }
    let stdout = join("$(id) & Sons").stdout;
    assert!(
        stdout.contains("--config 'our node/node.toml'") && stdout.contains("add '$(id) & Sons' --key"),
        "{stdout}"
    );

    let listen = format!("127.0.0.1:{}", crate::support::ports());
    let mut init = home.command(&["init", "mined", "--getwork-listen", &listen, "--reward-to", HOLDER]);
    assert!(init.env("SYNOD_GETWORK_PASSWORD", "twelve-letters").output_in_time().status.success());
    let is_warned =
        || home.run(&["node", "--config", "mined/node.toml", "--check"]).stderr.contains("chmod 600 mined");
    assert!(!is_warned());
    std::fs::set_permissions(home.folder().join("mined/node.toml"), PermissionsExt::from_mode(0o644))
        .unwrap();
    assert!(is_warned());
}
