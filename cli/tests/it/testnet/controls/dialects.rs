//! Tests the methods whose meaning differs between anvil and Hardhat Network, and the held transactions.

use std::io::Write;
use std::net::TcpStream;

use serde_json::{Value, json};
use synod_test_features::wait::until;
use synod_types::test_accounts::WELL_KNOWN;
use synod_types::{Address, U256};

use super::{Controlled, DAY, ONE_NODE, number};

impl Controlled {
    /// Calls a method, and returns the seconds between each new block and its parent.
    fn gaps_after(&self, method: &str, params: Value) -> Vec<u64> {
        let first = self.height();
        self.call(method, params);
        let time = |height: u64| {
            number(&self.call("eth_getBlockByNumber", json!([format!("{height:#x}"), false]))["timestamp"])
        };
        (first..self.height()).map(|height| time(height + 1) - time(height)).collect()
    }

    fn pay(&self, fields: Value) -> Value {
        let mut payment = json!({ "from": WELL_KNOWN[0], "to": WELL_KNOWN[1], "gas": "0x5208" });
        payment.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        self.call("eth_sendTransaction", json!([payment]))
    }
}

#[test]
fn only_anvils_interval_precedes_the_first_block() {
    let chain = Controlled::up(&ONE_NODE);
    let by_anvil = chain.gaps_after("anvil_mine", json!([2, DAY]));
    assert!(by_anvil[0] >= DAY && by_anvil[1] == DAY, "{by_anvil:?}");
    let by_hardhat = chain.gaps_after("hardhat_mine", json!([2, DAY]));
    assert!(by_hardhat[0] < DAY && by_hardhat[1] == DAY, "{by_hardhat:?}");

    // viem sends an omitted interval as 0.
    assert_eq!(chain.gaps_after("anvil_mine", json!([3, 0]))[1..], [0, 0]);
    assert_eq!(chain.gaps_after("hardhat_mine", json!([3, 0]))[1..], [1, 1]);
}

#[test]
fn anvils_interval_mining_replaces_automine_and_hardhats_does_not() {
    let chain = Controlled::up(&ONE_NODE);
    chain.assert_fails("evm_setIntervalMining", json!([2]), "anvil_setIntervalMining");
    chain.call("evm_setIntervalMining", json!([[2, 5]]));
    until("a block", || chain.height() > 0);
    assert_eq!(chain.call("hardhat_getAutomine", json!([])), true);

    assert_eq!(chain.call("anvil_setIntervalMining", json!([DAY])), Value::Null);
    assert_eq!(chain.call("anvil_getAutomine", json!([])), false);
    assert_eq!(chain.call("anvil_getIntervalMining", json!([])), DAY);
    let hash = chain.log_event();
    chain.call("evm_setAutomine", json!([true]));
    assert_eq!(chain.call("eth_getTransactionReceipt", json!([hash])), Value::Null);
    chain.call("anvil_setAutomine", json!([true]));
    assert_eq!(chain.latest()["transactions"], json!([hash]));
    chain.assert_fails("hardhat_dropTransaction", json!([hash]), "already mined");
}

#[test]
fn a_reset_renews_the_instance_for_good_and_only_hardhats_turns_automine_on() {
    let chain = Controlled::up(&ONE_NODE);
    let instance = || chain.call("hardhat_metadata", json!([]))["instanceId"].clone();
    let mut seen = vec![instance()];
    chain.call("evm_setAutomine", json!([false]));
    for (method, automine) in [("anvil_reset", false), ("hardhat_reset", true)] {
        // viem sends these parameters for a plain reset.
        chain.call(method, json!([{ "forking": { "blockNumber": null } }]));
        assert_eq!(chain.call("hardhat_getAutomine", json!([])), automine);
        assert!(!seen.contains(&instance()));
        seen.push(instance());
    }

    chain.net.json(&["testnet", "down"]);
    chain.net.json(&["testnet", "up"]);
    assert_eq!(instance(), seen[2]);
}

#[test]
fn a_held_payment_that_its_sender_cannot_afford_is_dropped_with_the_later_ones() {
    let chain = Controlled::up(&ONE_NODE);
    let shop = Address::repeat_byte(0x5a);
    let price = chain.balance(WELL_KNOWN[0]) * U256::from(6) / U256::from(10);
    chain.call("evm_setAutomine", json!([false]));
    for value in [price, price, U256::ONE] {
        chain.pay(json!({ "to": shop, "value": value }));
    }
    chain.call("evm_mine", json!([]));
    assert_eq!(chain.call("eth_pendingTransactions", json!([])), json!([]));

    chain.call("evm_setAutomine", json!([true]));
    chain.pay(json!({ "from": WELL_KNOWN[1], "to": WELL_KNOWN[0], "value": price }));
    chain.pay(json!({}));
    assert_eq!(chain.balance(shop), price);
}

#[test]
fn held_transactions_that_do_not_fit_a_block_wait_for_the_next() {
    let chain = Controlled::up(&ONE_NODE);
    let gas = number(&chain.latest()["gasLimit"]) / 7;
    chain.call("evm_setAutomine", json!([false]));
    let hashes = [(); 8].map(|()| chain.pay(json!({ "gas": format!("{gas:#x}") })));
    chain.call("hardhat_mine", json!([2]));
    assert_eq!(chain.latest()["transactions"], json!([hashes[7]]));
}

#[test]
fn the_pool_and_the_pending_block_tell_executable_from_queued_transactions() {
    let chain = Controlled::up(&ONE_NODE);
    chain.call("evm_setAutomine", json!([false]));
    let [executable, queued] = ["0x0", "0x2"].map(|nonce| chain.pay(json!({ "nonce": nonce })));
    assert_eq!(chain.call("txpool_status", json!([])), json!({ "pending": "0x1", "queued": "0x1" }));
    let own = chain.call("txpool_contentFrom", json!([WELL_KNOWN[0]]));
    assert_eq!([&own["pending"]["0"]["hash"], &own["queued"]["2"]["hash"]], [&executable, &queued]);
    for method in ["txpool_content", "txpool_inspect"] {
        assert!(
            !chain.call(method, json!([]))["queued"][WELL_KNOWN[0].to_string()]["2"].is_null(),
            "{method}"
        );
    }
    assert_eq!(
        chain.call("eth_getBlockByNumber", json!(["pending", false]))["transactions"],
        json!([executable])
    );
    assert_eq!(chain.call("eth_getBlockTransactionCountByNumber", json!(["pending"])), "0x1");
}

#[test]
fn long_mining_lets_other_calls_through_and_ends_when_its_client_leaves() {
    let chain = Controlled::up(&ONE_NODE);
    let call = json!({ "id": 1, "method": "hardhat_mine", "params": [100_000] }).to_string();
    let mut miner = TcpStream::connect(chain.url.trim_start_matches("http://")).unwrap();
    write!(miner, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n{call}", call.len())
        .unwrap();
    until("the first blocks", || chain.height() > 0);
    drop(miner);

    // While the mining goes on, a step lies between any two of these calls.
    until("the mining to end", || {
        [(); 10].map(|()| chain.height()).array_windows().all(|[previous, next]| previous == next)
    });
    assert!(chain.height() < 100_000);
}

#[test]
fn a_revert_ends_the_mining_of_another_client() {
    let chain = Controlled::up(&ONE_NODE);
    let id = chain.call("evm_snapshot", json!([]));
    std::thread::scope(|scope| {
        scope.spawn(|| chain.assert_fails("hardhat_mine", json!([100_000]), "has reverted the chain"));
        until("the first blocks", || chain.height() > 0);
        chain.call("evm_revert", json!([id]));
    });
    assert_eq!(chain.height(), 0);
}
