//! Tests real nodes with a long history: historical state, pruning, archives, and a damaged old segment.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use synod_api::client::{self, Url, http};

use crate::support::deadline::request_timeout;
use crate::support::falsifying_proxy::FalsifyingProxy;
use crate::support::net::Net;
use crate::support::ports;

pub(crate) fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// The result of a call, or its error.
pub(crate) fn call(url: &str, method: &str, params: Value) -> Value {
    let body =
        http::post(&Url::parse(url).unwrap(), &client::encode_request(1, method, params), request_timeout());
    let answer = body.map(|body| serde_json::from_slice::<Value>(&body).unwrap());
    answer.map_or(Value::Null, |answer| answer.get("result").unwrap_or(&answer["error"]).clone())
}

/// An archive's entries, each with its five first and eight last bytes.
pub(super) fn archive_entries(archive: &[u8]) -> Vec<&[u8]> {
    let mut rest = &archive[44..];
    let next = || rest.split_off(..13 + u32::from_be_bytes(rest.get(1..5)?.try_into().unwrap()) as usize);
    std::iter::from_fn(next).collect()
}

/// A proxy that reports the node's block at `height` as the tip.
fn lagging_proxy(url: &str, height: u64) -> FalsifyingProxy {
    let tip = call(url, "synod_block", json!([height]));
    let proxy = FalsifyingProxy::in_front_of(url.to_owned());
    proxy.respond_with(move |request| {
        let mut response = request.forward()?;
        if request.method == "synod_status" {
            response["head"]["height"] = tip["height"].clone();
            response["head"]["hash"] = tip["hash"].clone();
        }
        Ok(response)
    });
    proxy
}

#[test]
fn a_pruning_node_reports_what_it_lacks_and_restores_old_blocks_from_archives() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--no-sync"]);
    let settings = net.folder(2).join("node.toml");
    let usual = std::fs::read_to_string(&settings).unwrap();
    let pruning = usual
        .replace("snapshot_every = 10000", "snapshot_every = 100")
        .replace("[storage]", "[storage]\nkeep = 400\nkeep_state = 300\ncache = \"64 KiB\"");
    net.json(&["testnet", "stop", "2"]);
    std::fs::write(&settings, pruning).unwrap();
    net.json(&["testnet", "start", "2"]);
    let paid = net.pay(0);
    net.json(&["validator", "order", "zab"]);
    let [first, second, forged] = ["first", "second", "forged"].map(|name| net.0.path().join(name));
    net.until("two certified blocks", || {
        let output = net.synod(&["chain", "export", "node0", text(&first), "--json"]);
        serde_json::from_slice::<Value>(&output.stdout).is_ok_and(|result| result["last"] == 2)
    });
    net.add_blocks(560);
    let whole = net.rpc(0);
    let pruned = net.rpc(2);
    let payee = &paid["to"];
    let status = |url| call(url, "synod_status", json!([]));
    net.until("pruning", || {
        status(&pruned)["base_height"].as_u64() > Some(2)
            && status(&pruned)["state_height"].as_u64() > Some(200)
    });

    // The whole node answers for every height. The other one says what it lacks.
    let balance = |url, height: u64| call(url, "eth_getBalance", json!([payee, format!("{height:#x}")]));
    assert!(
        balance(&whole, 0).is_string()
            && balance(&whole, 0) != balance(&whole, 1)
            && balance(&whole, 1) == balance(&pruned, 270)
    );
    assert_eq!(call(&whole, "synod_trace", json!([paid["id"]]))["succeeded"], true);
    let asked = [
        balance(&pruned, 190),
        call(&pruned, "synod_block", json!([1])),
        call(&pruned, "synod_transaction", json!([paid["id"]])),
    ];
    assert!(asked.iter().all(|answer| answer.to_string().contains("pruned")), "{asked:?}");
    let number = |method, params| call(&pruned, method, params)["code"].clone();
    assert_eq!(number("eth_getBlockByNumber", json!(["0x1", false])), 4444);
    assert_eq!(number("synod_block", json!([1])), -32001);
    let kinds = |url| {
        call(url, "synod_history", json!([payee, null, 1_000, "balance"]))["items"]
            .as_array()
            .unwrap()
            .last()
            .unwrap()
            .clone()
    };
    assert_eq!((&kinds(&whole)["kind"], &kinds(&pruned)["kind"]), (&json!("genesis"), &json!("opening")));
    assert_eq!(kinds(&pruned)["value"], call(&whole, "synod_account", json!([payee, 1]))["balance"]);
    assert!(net.folder(2).join("epochs/2.synod").exists());

    // A node that lags behind the pruning node's state can still be compared with it, block by block.
    let lagging = lagging_proxy(&whole, 200);
    let found = net.json(&["chain", "diff", &lagging.url, "2"]);
    assert_eq!((&found["common"]["height"], &found["state_pruned_by"]), (&json!(200), &json!("node2")));
    let far_behind = lagging_proxy(&whole, 2);
    assert_eq!(net.json(&["chain", "audit", &far_behind.url, "0", "2"])["agreed"]["height"], 2);
    net.assert_fails_with(
        &["chain", "proof", "--payment", paid["id"].as_str().unwrap(), "--rpc", &pruned],
        "pruned",
    );

    // After a restart it still proves the succession of committees.
    net.json(&["testnet", "stop", "2", "--kill"]);
    net.json(&["testnet", "start", "2"]);
    std::fs::remove_dir_all(net.0.path().join("wallet/proven")).unwrap();
    assert_eq!(net.pay(2)["checked"], true);
    assert_eq!(call(&pruned, "synod_proof", json!([payee]))["epochs"].as_array().unwrap().len(), 1);

    let rest = net.json(&["chain", "export", "node0", text(&second), "--after", text(&first), "--to", "300"]);
    assert_eq!((&rest["first"], &rest["last"]), (&json!(3), &json!(300)));
    net.assert_fails_with(&["chain", "import", "node2", text(&first)], "stop the node");
    net.json(&["testnet", "stop", "2"]);
    std::fs::write(&settings, usual).unwrap();
    net.assert_fails_with(&["chain", "import", "node2", text(&first)], "the blocks between");
    let mut bytes = std::fs::read(&first).unwrap();
    let certificate = archive_entries(&bytes)[1].to_vec();
    let at = 44 + archive_entries(&bytes)[0].len();
    let mut signed = certificate[5..certificate.len() - 8].to_vec();
    *signed.last_mut().unwrap() ^= 1;
    bytes.splice(
        at + 5..at + certificate.len(),
        [&signed[..], &synod_types::hash::sha256(&[&signed])[..8]].concat(),
    );
    std::fs::write(&forged, &bytes).unwrap();
    net.assert_fails_with(&["chain", "import", "node2", text(&forged), text(&second)], "wrong certificate");
    net.assert_fails_with(&["chain", "check", text(&forged)], "wrong certificate");
    assert_eq!(net.json(&["chain", "check", text(&first)])["is_proven"], true);
    let imported = net.json(&["chain", "import", "node2", text(&second), text(&first)]);
    assert_eq!((&imported["base_height"], &imported["newer"]), (&json!(0), &json!(0)), "{imported}");
    net.json(&["testnet", "start", "2"]);
    assert_eq!(balance(&pruned, 0), balance(&whole, 0));
    net.json(&["testnet", "stop", "1"]);
    net.pay(2);

    // An export that was interrupted goes on, and restores a node that has nothing.
    let length = std::fs::metadata(&second).unwrap().len();
    std::fs::File::options().write(true).open(&second).unwrap().set_len(length - 500).unwrap();
    net.assert_fails_with(&["chain", "check", text(&second)], "is truncated");
    let reversed = net.synod(&["chain", "export", "node0", text(&second), "--from", "5", "--to", "2"]);
    assert_eq!(reversed.status.code(), Some(2));
    let last =
        net.json(&["chain", "export", "node0", text(&second), "--after", text(&first)])["last"].clone();
    ["blocks", "index", "certificates"]
        .iter()
        .for_each(|lost| std::fs::remove_dir_all(net.folder(1).join(lost)).unwrap());
    net.assert_fails_with(&["chain", "import", "1", text(&second)], "blocks 1 to 2 are missing");
    assert_eq!(net.json(&["chain", "import", "1", text(&first), text(&second)])["height"], last);
    assert_eq!(net.json(&["chain", "check", "1"])["damaged"], json!([]));
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).unwrap();
    }
}

/// Starts a node on a folder. Returns its RPC's URL, and its address for peers.
fn start_node(net: &Net, folder: &Path, peer: &[&str]) -> (Running, String, String) {
    let port = ports();
    let [rpc, p2p, web] = [0, 1, 2].map(|more| format!("127.0.0.1:{}", port + more));
    let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
    command.args([
        "node",
        "--config",
        text(&folder.join("node.toml")),
        "--rpc-listen",
        &rpc,
        "--p2p-listen",
        &p2p,
        "--web-listen",
        &web,
    ]);
    let node = Running(command.args(peer).stderr(Stdio::null()).spawn().unwrap());
    let url = format!("http://{rpc}");
    let id = || call(&url, "synod_status", json!([]))["peer_id"].as_str().map(str::to_owned);
    net.until("the node", || id().is_some());
    let address = format!("/ip4/127.0.0.1/tcp/{}/p2p/{}", port + 1, id().unwrap());
    (node, url, address)
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_damaged_old_segment_is_detected_and_refetched_without_truncating_the_log() {
    let net = Net::new();
    let [good, bad] = ["good", "bad"].map(|name| net.0.path().join(name));
    let figures =
        net.json(&["bench", "growth", "--blocks", "600", "--accounts", "4000", "--folder", text(&good)]);
    assert!(
        figures["old_balance_us"].as_f64() > Some(0.0) && figures["start_ms"].as_u64() > Some(0),
        "{figures}"
    );
    assert!(Command::new("cp").arg("-R").args([&good, &bad]).status().unwrap().success());
    std::fs::remove_file(bad.join("node.key")).unwrap();
    let segment = bad.join("blocks/0000000000.seg");
    let mut bytes = std::fs::read(&segment).unwrap();
    bytes[9_000] ^= 1;
    std::fs::write(&segment, bytes).unwrap();
    net.assert_fails_with(&["chain", "check", text(&bad)], "`synod chain block 1`");
    let exported = net.synod(&["chain", "export", text(&bad), text(&net.0.path().join("archive"))]);
    assert_eq!(exported.status.code(), Some(6), "{exported:?}");

    let (_good, whole, peer) = start_node(&net, &good, &[]);
    let (_bad, damaged, _) = start_node(&net, &bad, &["--peer", &peer]);
    let head = |url| call(url, "synod_status", json!([]))["head"].clone();
    assert_eq!(head(&damaged), head(&whole));
    net.until("the block", || call(&damaged, "synod_block", json!([1]))["hash"].is_string());
    net.until("the mended file", || net.synod(&["chain", "check", text(&bad)]).status.success());
    assert_eq!(net.json(&["chain", "check", text(&bad)])["damaged"], json!([]));
}
