//! Tests that a node keeps responding while every call on its data directory hangs.

use std::time::Duration;

use serde_json::json;
use synod_api::client::{self, RequestTimeout, Url, http};

use crate::support::consortium::Consortium;
use crate::support::deadline::request_timeout;
use crate::support::{call_rpc, retry_until_ready};

/// How often each request is repeated.
const ROUNDS: usize = 40;

#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn a_node_on_a_hung_volume_responds_with_its_last_tokens_and_few_threads() {
    let mut net = Consortium::create("paxos", 3);
    let token = net.token(0, &["alice"])["token"].take();
    let token = token.as_str().unwrap();
    // With one worker, a single blocked task silences the node.
    let settings = net.folder(0).join("node.toml");
    std::fs::write(&settings, format!("threads = 1\n{}", std::fs::read_to_string(&settings).unwrap()))
        .unwrap();
    net.enable_faults();
    net.start_all();
    let rpc = format!("http://{token}@{}", net.rpc(0));
    let metrics = Url::parse(&format!("http://{token}@{}/metrics", net.web(0))).unwrap();
    let scrape = || http::get(&metrics, request_timeout()).unwrap();
    let thread_count = || std::fs::read_dir(format!("/proc/{}/task", net.pid(0))).unwrap().count();
    let threads_before = thread_count();

    net.hang_volume(0);
    net.token(0, &["alice", "--withdraw"]);
    for _ in 0..ROUNDS {
        assert!(net.passes(0, "/health"));
        let page = scrape();
        assert!(page.contains("\nsynod_disk_free_bytes ") && page.contains("\nsynod_evidence 0"), "{page}");
        assert_eq!(call_rpc(&rpc, "synod_status", json!([])).unwrap()["name"], "node0");
        // This method needs the disk, and its client gives up.
        let request = client::encode_request(1, "synod_readiness", json!([]));
        let _ =
            http::post(&Url::parse(&rpc).unwrap(), &request, RequestTimeout::of(Duration::from_millis(50)));
    }
    assert!(net.get(0, "/metrics").starts_with("HTTP/1.1 401"));
    assert!(thread_count() < threads_before + ROUNDS / 2);

    net.recover_volume(0);
    net.until("the revocation", || scrape().starts_with("HTTP/1.1 401"));
}

#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn a_member_notices_its_hung_volume_although_a_peer_needs_the_end_of_an_earlier_epoch() {
    let mut net = Consortium::create("paxos", 3);
    net.enable_faults();
    net.start_all();
    let url = format!("http://{}", net.rpc(1));
    let run = |net: &Consortium, line: &str| {
        let words: Vec<&str> =
            line.split(' ').chain(["--from", "alice", "--yes", "--json", "--rpc", &url]).collect();
        retry_until_ready(|| net.home.run(&words)).json()
    };
    let pay = "wallet send --to 0x0000000000000000000000000000000000001001";
    net.stop(2);
    let signers = "--member net/node0 --member net/node1 --member-password-file password";
    run(&net, &format!("validator set block_bytes=1MiB {signers}"));
    run(&net, &format!("{pay} 1"));

    net.hang_volume(0);
    net.start(2);
    net.until("the returning member", || net.passes(2, "/ready/voting"));
    run(&net, &format!("{pay} 2"));
    net.until("the notice", || {
        call_rpc(&url, "synod_validators", json!([])).unwrap()["members"][0]["stalled"] == true
    });
    assert!(!net.passes(0, "/ready"));
    net.recover_volume(0);
}
