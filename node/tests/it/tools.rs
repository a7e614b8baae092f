//! Tests a real node on the Osaka fork as development tools use it: unlocked accounts, the pending block,
//! simulations and traces.

use std::net::{Ipv4Addr, SocketAddr};

use alloy_primitives::{address, hex, keccak256};
use jsonrpsee_core::client::Error;
use serde_json::{Value, json};
use synod_ledger::testing::{account, deploying, key, transfer};
use synod_node::config::Config;
use synod_types::amount::{GWEI, SYN};
use synod_types::ethereum::{Authorization, EthereumKey, EthereumKind, EthereumRequest};
use synod_types::genesis::Contract;
use synod_types::{Address, B256, Bytes, ForkName, Gas, Genesis, U256};

use crate::ethereum::{STORAGE_CODE, Tool, number};
use crate::support::{RunningNode, folder_with, follower};

/// The first two unlocked accounts.
pub(crate) const ME: Address = address!("f39Fd6e51aad88F6F4ce6aB8827279cffFb92266");
const YOU: Address = address!("70997970C51812dc3A010C7d01b50e0d17dc79C8");
/// It has the code [`STORAGE_CODE`], and 1 in its slot 0.
pub(crate) const KEPT: Address = Address::repeat_byte(0xc0);
const NOBODY: Address = Address::repeat_byte(0x42);

pub(crate) fn genesis() -> Genesis {
    let mut genesis =
        Genesis { fork: ForkName::Osaka, unprotected_transactions: true, ..crate::ethereum::genesis() };
    genesis.pow.bits = 0x1f0f_ffff;
    genesis
        .alloc
        .extend([ME, YOU, account(1), third_party_key().address()].map(|owner| (owner, U256::from(SYN))));
    let storage = [(B256::ZERO, word(1))].into();
    genesis.contracts.insert(KEPT, Contract { nonce: 1, code: STORAGE_CODE.into(), storage });
    genesis
}

fn third_party_key() -> EthereumKey {
    EthereumKey::from_bytes(&[8; 32]).unwrap()
}

fn word(last: u8) -> B256 {
    B256::with_last_byte(last)
}

/// Runs `story` against a node. Unless the change turns mining on, everything that is sent stays pending.
pub(crate) async fn with_node(
    genesis: Genesis,
    change: impl FnOnce(&mut Config),
    story: impl AsyncFnOnce(&Tool),
) {
    let folder = folder_with(&genesis);
    let mut config = follower(folder.path());
    config.storage.sync = false;
    change(&mut config);
    let node = RunningNode::start(&config).await;
    story(&Tool(node.rpc.clone())).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_test_network_on_loopback_signs_with_unlocked_accounts() {
    let typed = json!({ "types": { "A": [] }, "primaryType": "A", "domain": {}, "message": {} });
    let signing = [
        ("eth_sendTransaction", json!([{ "from": ME, "to": YOU }])),
        ("eth_signTransaction", json!([{ "from": ME, "to": YOU }])),
        ("eth_sign", json!([ME, "0x6869"])),
        ("personal_sign", json!(["hi", ME])),
        ("eth_signTypedData_v4", json!([ME, typed])),
    ];
    let has_none = async |tool: &Tool| {
        assert_eq!(tool.request("eth_accounts", json!([])).await, json!([]));
        for (method, parameters) in &signing {
            assert!(
                tool.expect_error_message(method, parameters.clone()).await.contains("holds no keys"),
                "{method}"
            );
        }
    };
    let everywhere = |config: &mut Config| {
        config.rpc.listen = SocketAddr::from((Ipv4Addr::UNSPECIFIED, config.rpc.listen.port()));
    };
    with_node(genesis(), everywhere, has_none).await;
    with_node(genesis(), |_| (), async |tool| {
        let accounts = tool.request("eth_accounts", json!([])).await;
        assert_eq!((accounts.as_array().unwrap().len(), &accounts[1]), (10, &json!(YOU)));
        let mut answers = Vec::new();
        for (method, parameters) in &signing {
            answers.push(tool.request(method, parameters.clone()).await);
        }
        // As ethers signs "hi".
        assert_eq!((&answers[2], &answers[3]), (&json!("0x391170eff11e409daa3255919c45e25593a40a52475d2a84c8dca1ff5ff1d38d51079619191ba2d5503d0caa32049acbfce5771dca9932197e91f517884b1db11c"), &answers[2]));
        assert!(tool.expect_error_message("eth_sign", json!([NOBODY, "0x"])).await.starts_with("unknown account"));
        let metadata = tool.request("hardhat_metadata", json!([])).await;
        assert_eq!(metadata["instanceId"], tool.request("synod_status", json!([])).await["genesis_hash"]);
        assert!(metadata["clientVersion"].as_str().unwrap().starts_with("synod/"));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_pending_tag_means_the_same_block_in_every_method() {
    with_node(genesis(), |_| (), async |tool| {
        let send = async |call: Value| tool.request("eth_sendTransaction", json!([call])).await;
        let owner = third_party_key().address();
        let created = YOU.create(0);
        let authorization = Authorization::signed(77, KEPT, 0, &third_party_key());
        let sent = [
            send(json!({ "from": ME, "to": NOBODY, "value": "0x5" })).await,
            send(json!({ "from": YOU, "data": deploying(&STORAGE_CODE) })).await,
            send(json!({ "from": ME, "to": owner, "data": word(9), "authorizationList": [authorization] })).await,
            send(json!({ "from": YOU, "to": created, "data": word(7), "gasPrice": format!("{:#x}", 5 * GWEI) })).await,
        ];
        // Its code returns the balance of `NOBODY`.
        let balance = json!({ "data": format!("0x73{}315f5260205ff3", hex::encode(NOBODY)) });
        for (method, mut parameters, latest, pending) in [
            ("eth_getBalance", json!([NOBODY]), json!("0x0"), json!("0x5")),
            ("eth_call", json!([balance]), json!(word(0)), json!(word(5))),
            ("eth_getCode", json!([created]), json!("0x"), json!(Bytes::from(STORAGE_CODE))),
            ("eth_getStorageAt", json!([owner, "0x0"]), json!(word(0)), json!(word(9))),
            ("eth_getTransactionCount", json!([ME]), json!("0x0"), json!("0x2")),
            ("eth_getTransactionCount", json!([owner]), json!("0x0"), json!("0x1")),
            ("eth_getBlockTransactionCountByNumber", json!([]), json!("0x0"), json!("0x4")),
        ] {
            for (tag, expected) in [("latest", latest), ("pending", pending)] {
                parameters.as_array_mut().unwrap().push(json!(tag));
                assert_eq!(tool.request(method, parameters.clone()).await, expected, "{method} {parameters}");
                parameters.as_array_mut().unwrap().pop();
            }
        }
        let block = tool.request("eth_getBlockByNumber", json!(["pending", true])).await;
        let each = |list: &Value, name: &str| -> Value { list.as_array().unwrap().iter().map(|item| item[name].clone()).collect() };
        assert_eq!((each(&block["transactions"], "hash"), &block["hash"]), (json!(sent), &Value::Null));
        assert_eq!(each(&block["transactions"], "type"), json!(["0x2", "0x2", "0x4", "0x0"]));
        assert_eq!(block["transactions"][2]["authorizationList"], json!([authorization]));
        assert_eq!(each(&tool.request("eth_getBlockReceipts", json!(["pending"])).await, "transactionHash"), json!(sent));
        assert_eq!(each(&tool.request("debug_traceBlockByNumber", json!(["pending"])).await, "txHash"), json!(sent));
        let logs = tool.request("eth_getLogs", json!([{ "toBlock": "pending" }])).await;
        assert_eq!(each(&logs, "data"), json!([word(9), word(7)]));
        let fees = tool.request("eth_feeHistory", json!(["0x1", "pending", [50]])).await;
        assert_eq!((&fees["oldestBlock"], &fees["reward"]), (&block["number"], &json!([[format!("{GWEI:#x}")]])));
        let simulated = tool.request("eth_simulateV1", json!([{ "blockStateCalls": [{ "calls": [balance] }] }, "pending"])).await;
        assert_eq!(simulated[0]["calls"][0]["returnData"], json!(word(5)));

        // An account pays for gas with money that it gets in the same block.
        send(json!({ "from": ME, "to": Address::repeat_byte(0x43), "value": format!("{:#x}", SYN / 100) })).await;
        let priced = json!({ "from": Address::repeat_byte(0x43), "to": YOU, "gasPrice": format!("{:#x}", 2 * GWEI) });
        assert_eq!(tool.request("eth_estimateGas", json!([priced, "pending"])).await, "0x5208");

        let raw = tool.request("eth_signTransaction", json!([{ "from": ME, "to": YOU }])).await;
        let Err(Error::Call(late)) = tool.try_request("eth_sendRawTransactionSync", json!([raw, 20])).await else { panic!("no block comes") };
        let hash = keccak256(hex::decode(raw.as_str().unwrap()).unwrap());
        assert_eq!((late.code(), late.data().unwrap().get()), (4, json!(hash).to_string().as_str()));
        assert_eq!(tool.request("eth_getRawTransactionByHash", json!([hash])).await, raw);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_simulation_builds_blocks_on_each_other_and_an_access_list_saves_gas() {
    with_node(genesis(), |_| (), async |tool| {
        let simulate = async |blocks: Value, validation: bool| {
            let request = json!({ "blockStateCalls": blocks, "traceTransfers": true, "validation": validation, "returnFullTransactions": true });
            tool.try_request("eth_simulateV1", json!([request])).await
        };
        let first = json!({
            // The code returns the hash of the block two below. (A creation could not return a hash that begins with 0xef.)
            "stateOverrides": { NOBODY.to_string(): { "balance": "0x9" }, ME.to_string(): { "code": "0x60024303405f5260205ff3" } },
            "calls": [
                { "from": NOBODY, "to": KEPT, "value": "0x4", "data": word(2) },
                { "from": NOBODY, "to": KEPT, "value": "0x5" },
            ],
        });
        let calls = json!([{ "from": NOBODY, "to": YOU, "value": "0x5" }, { "to": ME }]);
        let blocks = simulate(json!([first, { "blockOverrides": { "number": "0x3" }, "calls": calls }]), false).await.unwrap();
        let paid = &blocks[0]["calls"][0];
        let reverted = &blocks[0]["calls"][1];
        assert_eq!((&paid["logs"][0]["address"], &paid["logs"][0]["data"]), (&json!(Address::repeat_byte(0xee)), &json!(word(4))));
        assert_eq!((&paid["logs"][1]["data"], &paid["logs"][1]["logIndex"]), (&json!(word(2)), &json!("0x1")));
        assert_eq!((&reverted["status"], &reverted["error"]["data"], &reverted["logs"]), (&json!("0x0"), &json!("0x00"), &json!([])));
        assert_eq!((&blocks[1]["calls"], &blocks[2]["parentHash"]), (&json!([]), &blocks[1]["hash"]));
        assert_eq!((&blocks[2]["transactions"][0]["nonce"], &blocks[2]["calls"][1]["returnData"]), (&json!("0x2"), &blocks[0]["hash"]));
        assert_eq!(tool.request("eth_getStorageAt", json!([KEPT, "0x0"])).await, json!(word(1)));
        for (blocks, validation, words) in [
            (json!([first, { "calls": [{ "from": NOBODY, "to": YOU, "value": "0x6" }] }]), false, "insufficient funds"),
            (json!([{}, { "blockOverrides": { "number": "0x1" } }]), false, "block numbers must be in order"),
            (json!([{ "blockOverrides": { "time": "0x1" } }]), false, "block timestamps must be in order"),
            (json!([{ "blockOverrides": { "number": "0xffffffffffffffff" } }]), false, "too many blocks"),
            (json!([{ "blockOverrides": { "gasLimit": "0x1" }, "calls": [{ "gas": "0x5208" }] }]), false, "block gas limit"),
            (json!([{ "calls": [{ "from": ME, "to": YOU, "nonce": "0x1" }] }]), true, "nonce too high: the"),
            (json!([{ "calls": [{ "from": ME, "to": YOU }] }]), true, "max fee per gas less than block base fee"),
        ] {
            let Err(Error::Call(refused)) = simulate(blocks, validation).await else { panic!("{words}") };
            assert!(refused.message().starts_with(words), "{refused}");
        }

        // It calls `KEPT` with a word, which writes a slot there, and then the first precompiled contract.
        let code = format!("0x5f5f60205f5f73{}5af15f5f5f5f60015afa00", hex::encode(KEPT));
        let mut call = json!({ "from": ME, "data": code });
        let listed = tool.request("eth_createAccessList", json!([call])).await;
        assert_eq!(listed["accessList"], json!([{ "address": KEPT, "storageKeys": [word(0)] }]));
        let gas = async |call: &Value| tool.request("debug_traceCall", json!([call, "latest", { "tracer": "callTracer" }])).await["gasUsed"].clone();
        assert_eq!(number(&gas(&call).await), number(&listed["gasUsed"]) + 300);
        call["accessList"] = listed["accessList"].clone();
        assert_eq!(gas(&call).await, listed["gasUsed"]);
        assert_eq!(tool.request("eth_createAccessList", json!([{ "to": KEPT }])).await["error"], "execution reverted");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_is_traced_whole_and_shows_transactions_of_every_kind() {
    let genesis = genesis();
    let native = transfer(&(&genesis).into(), &key(1), 0, key(2).public(), 5);
    let mining = |config: &mut Config| (config.mining.enabled, config.rpc.native_as_type_2) = (true, true);
    with_node(genesis, mining, async |tool| {
        tool.request("synod_submit", json!([Bytes::from(native.transaction().to_bytes())])).await;
        let unprotected = EthereumRequest {
            kind: EthereumKind::Legacy,
            chain_id: None,
            nonce: 0,
            max_tip: 5 * GWEI,
            max_fee: 5 * GWEI,
            gas_limit: Gas(100_000),
            to: Some(KEPT),
            value: U256::ZERO,
            data: word(6).into(),
            access_list: Vec::new(),
            authorizations: Vec::new(),
        };
        let raw = unprotected.sign(&third_party_key()).raw().clone();
        let receipt = tool.request("eth_sendRawTransactionSync", json!([raw, "0xea60"])).await;
        let hash = &receipt["transactionHash"];
        let index = &receipt["transactionIndex"];
        let shown = tool.request("eth_getTransactionByHash", json!([hash])).await;
        assert!([27, 28].contains(&number(&shown["v"])) && shown.get("chainId").is_none(), "{shown}");
        assert_eq!(tool.request("eth_getRawTransactionByBlockHashAndIndex", json!([receipt["blockHash"], index])).await, json!(raw));

        let shown = tool.request("eth_getTransactionByHash", json!([native.id()])).await;
        assert_eq!((&shown["type"], &shown["r"], &shown["native"]), (&json!("0x2"), &json!("0x0"), &json!(true)));
        assert_eq!(tool.request("eth_getTransactionReceipt", json!([native.id()])).await["type"], "0x2");

        let prestate = |config: Value| json!({ "tracer": "prestateTracer", "tracerConfig": config });
        for options in [json!({}), json!({ "tracer": "callTracer" }), prestate(json!({}))] {
            let all = tool.request("debug_traceBlockByHash", json!([receipt["blockHash"], options])).await;
            let one = tool.request("debug_traceTransaction", json!([hash, options])).await;
            assert_eq!(all[number(index) as usize], json!({ "txHash": hash, "result": one }));
        }
        let [kept, sender] = [KEPT, third_party_key().address()].map(|address| format!("{address:#x}"));
        let was = json!({ "balance": "0x0", "nonce": 1, "code": Bytes::from(STORAGE_CODE), "storage": { word(0).to_string(): word(1) } });
        let before = tool.request("debug_traceTransaction", json!([hash, prestate(json!({}))])).await;
        assert_eq!((&before[&kept], &before[&sender]), (&was, &json!({ "balance": format!("{SYN:#x}") })));
        let diff = tool.request("debug_traceTransaction", json!([hash, prestate(json!({ "diffMode": true }))])).await;
        assert_eq!((&diff["pre"][&kept], &diff["post"][&kept]), (&was, &json!({ "storage": { word(0).to_string(): word(6) } })));
        assert_eq!(diff["post"][&sender]["nonce"], 1);
        assert_eq!(tool.request("debug_traceBlockByNumber", json!(["0x0"])).await, json!([]));
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standard_request_field_is_honoured_or_rejected_with_an_error_that_names_it() {
    let simulation = |block: Value| json!([{ "blockStateCalls": [block] }]);
    let moved = json!({ NOBODY.to_string(): { "movePrecompileToAddress": YOU } });
    let story = async |tool: &Tool| {
        for (method, parameters, name) in [
            ("debug_traceCall", json!([{}, "latest", { "txIndex": "0x0" }]), "txIndex"),
            (
                "eth_simulateV1",
                simulation(json!({ "blockOverrides": { "withdrawals": [{}] } })),
                "withdrawals",
            ),
            ("eth_simulateV1", simulation(json!({ "stateOverrides": moved })), "movePrecompileToAddress"),
            ("eth_simulateV1", simulation(json!({ "calls": [{ "chainId": "0x1" }] })), "chainId"),
            (
                "eth_simulateV1",
                simulation(json!({ "calls": [{ "data": "0xfe" }, {}] })),
                "share one block's gas",
            ),
            ("eth_call", json!([{ "chainId": "0x1" }]), "chainId"),
            ("eth_estimateGas", json!([{ "chainId": "0x1" }]), "chainId"),
            ("eth_call", json!([{ "gasPrice": "0x1", "maxFeePerGas": "0x2" }]), "gasPrice"),
            (
                "eth_sendTransaction",
                json!([{ "from": ME, "to": YOU, "commitments": ["0x00"] }]),
                "commitments",
            ),
            ("eth_sendTransaction", json!([{ "from": ME, "value": "0x1" }]), "without any data"),
            (
                "eth_signTransaction",
                json!([{ "from": ME, "to": YOU, "data": "0x01", "input": "0x02" }]),
                "not equal",
            ),
        ] {
            let refusal = tool.expect_error_message(method, parameters).await;
            assert!(refusal.contains(name), "{method}: {refusal}");
        }
        tool.request(
            "eth_simulateV1",
            simulation(json!({ "blockOverrides": { "withdrawals": [] }, "other": 1 })),
        )
        .await;
    };
    with_node(genesis(), |_| {}, story).await;
}
