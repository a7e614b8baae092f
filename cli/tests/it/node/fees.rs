//! Tests how the base fee of a running network follows its load.

use serde_json::{Value, json};
use synod_types::test_accounts::WELL_KNOWN;

use crate::support::call_rpc;
use crate::support::net::{Net, PAY};

/// The base fee falls with time, and blocks are made on demand. A transaction that could not pay the fee therefore
/// need not wait for another transaction to cause a block.
///
/// A fee period lasts ten minutes here, and the test moves the network's time, so the machine's speed plays no part.
#[test]
fn an_underpriced_transaction_is_included_once_the_base_fee_has_decayed() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--no-sync"]);
    net.json(&["validator", "set", "fee_period_ms=600000", "target_gas_per_second=1000000"]);
    let rpc = |method, parameter: Value| call_rpc(&net.rpc(0), method, json!([parameter])).unwrap();
    let receipt = |id: &Value| rpc("synod_transaction", id.clone())["receipt"].take();
    // INVALID uses all of its gas. These transactions together exceed a period's target of 600 million.
    let burn = json!({ "from": WELL_KNOWN[0], "data": "0xfe", "gas": format!("{:#x}", 16_000_000) });
    for _ in 0..45 {
        let id = rpc("eth_sendTransaction", burn.clone());
        net.until("the receipt", || !receipt(&id).is_null());
    }
    net.json(&["testnet", "time", "+10m"]);
    net.pay(0);
    let base_fee = net.json(&["chain", "status"])["base_fee"].take();
    assert!(base_fee.as_str().unwrap().parse::<u64>().unwrap() > 1_010_000_000, "{base_fee}");

    let cheaply = ["--tip", "1wei", "--max-fee", "1.01gwei", "--wait", "submitted"];
    let id = net.json(&[&PAY[..], &cheaply].concat())["id"].take();
    assert!(receipt(&id).is_null());
    net.json(&["testnet", "time", "+10m"]);
    net.until("the cheap payment", || !receipt(&id).is_null());
}
