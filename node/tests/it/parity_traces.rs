//! The `trace_*` methods of a real node. `testnet/clients/indexers.sh` compares many more cases with anvil.

use alloy_primitives::hex;
use serde_json::{Value, json};
use synod_ledger::testing::deploying;
use synod_types::genesis::Contract;
use synod_types::{Address, B256, Genesis};

use crate::ethereum::{Tool, number};
use crate::tools::{self, KEPT, ME, with_node};

/// Calls a precompile, [`DOOMED`] with 3 wei, and then the code of [`KEPT`] by a delegate call, which reverts.
const CALLER: Address = Address::with_last_byte(0xa1);
/// Destroys itself in favour of [`HEIR`].
const DOOMED: Address = Address::with_last_byte(0xa2);
const HEIR: Address = Address::with_last_byte(0xa3);
/// Makes calls with 512 bytes of data until it runs out of gas.
const ENDLESS: Address = Address::with_last_byte(0xa4);

fn genesis() -> Genesis {
    let mut genesis = tools::genesis();
    for (address, code) in [
        (CALLER, format!("5f5f5f5f60045afa 5f5f5f5f600360a25af1 5f5f5f5f73{KEPT:x}5af4")),
        (DOOMED, "60a3ff".to_owned()),
        (ENDLESS, "5b 5f5f6102005f335afa50 5f56".to_owned()),
    ] {
        let code = hex::decode(code.replace(' ', "")).unwrap().into();
        genesis.contracts.insert(address, Contract { nonce: 1, code, ..Contract::default() });
    }
    genesis
}

async fn send(tool: &Tool, mut transaction: Value) -> Value {
    transaction["from"] = json!(ME);
    transaction["gas"] = json!("0x200000");
    tool.request("eth_sendTransaction", json!([transaction])).await
}

/// Sends a transaction to [`CALLER`], and waits for its receipt.
async fn mine_call(tool: &Tool) -> Value {
    let hash = send(tool, json!({ "to": CALLER, "value": "0x5" })).await;
    tool.receipt(&hash).await
}

fn column(list: &Value, field: &str) -> Value {
    list.as_array().unwrap().iter().map(|item| item[field].clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_is_traced_depth_first_with_its_location() {
    let story = async |tool: &Tool| {
        let receipt = mine_call(tool).await;
        let traces = tool.request("trace_transaction", json!([receipt["transactionHash"]])).await;
        assert_eq!(column(&traces, "traceAddress"), json!([[], [0], [1], [1, 0], [2]]));
        assert_eq!(column(&traces, "subtraces"), json!([3, 0, 1, 0, 0]));
        assert_eq!(column(&traces, "error"), json!([null, null, null, null, "Reverted"]));
        let self_destruct = json!({
            "type": "suicide",
            "action": { "address": DOOMED, "balance": "0x3", "refundAddress": HEIR },
            "result": null,
            "subtraces": 0,
            "traceAddress": [1, 0],
            "blockHash": receipt["blockHash"],
            "blockNumber": number(&receipt["blockNumber"]),
            "transactionHash": receipt["transactionHash"],
            "transactionPosition": 0,
        });
        assert_eq!(traces[3], self_destruct);
        assert_eq!(traces[4]["action"]["from"], json!(CALLER));
        assert_eq!(traces[4]["action"]["to"], json!(KEPT));
        assert_eq!(tool.request("trace_block", json!([receipt["blockNumber"]])).await, traces);
    };
    with_node(genesis(), |config| config.mining.enabled = true, story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_filter_selects_by_address_and_pages_across_blocks() {
    let story = async |tool: &Tool| {
        let first = mine_call(tool).await;
        let last = mine_call(tool).await;
        for (mut filter, expected) in [
            (json!({ "toAddress": [HEIR], "fromAddress": [] }), json!([[1, 0], [1, 0]])),
            (json!({ "fromAddress": [ME], "toAddress": [KEPT] }), json!([[], [2], [], [2]])),
            (
                json!({ "fromAddress": [CALLER], "toAddress": [KEPT], "mode": "intersection" }),
                json!([[2], [2]]),
            ),
            (json!({ "fromAddress": [CALLER], "after": 2, "count": 2 }), json!([[2], [0]])),
            (json!({ "after": u64::MAX, "count": u64::MAX }), json!([])),
        ] {
            filter["fromBlock"] = first["blockNumber"].clone();
            filter["toBlock"] = last["blockNumber"].clone();
            let traces = tool.request("trace_filter", json!([filter])).await;
            assert_eq!(column(&traces, "traceAddress"), expected, "{filter}");
        }
    };
    with_node(genesis(), |config| config.mining.enabled = true, story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_replayed_transaction_starts_from_the_state_after_the_previous_one() {
    let word = B256::with_last_byte;
    let story = async |tool: &Tool| {
        let hashes = [
            send(tool, json!({ "data": deploying(&[7]) })).await,
            send(tool, json!({ "to": KEPT, "data": word(2) })).await,
            send(tool, json!({ "to": KEPT, "data": word(3) })).await,
            send(tool, json!({ "to": CALLER, "value": "0x5" })).await,
        ];
        let replays =
            tool.request("trace_replayBlockTransactions", json!(["pending", ["trace", "stateDiff"]])).await;
        assert_eq!(column(&replays, "transactionHash"), json!(hashes));
        let created = replays[0]["trace"][0]["result"]["address"].as_str().unwrap();
        assert_eq!(
            replays[0]["stateDiff"][created],
            json!({ "balance": { "+": "0x0" }, "code": { "+": "0x07" }, "nonce": { "+": "0x1" }, "storage": {} })
        );
        let storage = json!({ word(0).to_string(): { "*": { "from": word(2), "to": word(3) } } });
        assert_eq!(
            replays[2]["stateDiff"][format!("{KEPT:#x}")],
            json!({ "balance": "=", "code": "=", "nonce": "=", "storage": storage })
        );
        // A replay omits the call to the precompile.
        assert_eq!(column(&replays[3]["trace"], "traceAddress"), json!([[], [0], [0, 0], [1]]));
        let traces = tool.request("trace_block", json!(["pending"])).await;
        assert_eq!(column(&traces, "transactionPosition"), json!([0, 1, 2, 3, 3, 3, 3, 3]));
    };
    with_node(genesis(), |_| (), story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_incomplete_result_is_never_returned_as_a_list() {
    let story = async |tool: &Tool| {
        let pending = send(tool, json!({ "to": ENDLESS })).await;
        assert_eq!(tool.request("trace_transaction", json!([pending])).await, Value::Null);
        assert_eq!(tool.request("trace_block", json!(["0x9"])).await, Value::Null);
        for (method, parameters, reason) in [
            ("trace_block", json!(["pending"]), "rpc.max_response_size"),
            ("trace_filter", json!([{ "toBlock": "0x3e7" }]), "beyond current head"),
            ("trace_filter", json!([{ "toBlock": "0x3e8" }]), "1000 blocks"),
            ("trace_filter", json!([{ "toAdress": [KEPT] }]), "toAddress"),
            ("trace_replayBlockTransactions", json!(["latest", ["vmTrace"]]), "vmTrace is not supported"),
        ] {
            let message = tool.expect_error_message(method, parameters).await;
            assert!(message.contains(reason), "{method}: {message}");
        }
        let replays = tool.request("trace_replayBlockTransactions", json!(["pending", ["stateDiff"]])).await;
        assert!(replays[0]["stateDiff"].is_object(), "the limit for calls does not apply to state diffs");
    };
    with_node(genesis(), |_| (), story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_exceeds_the_limit_can_be_filtered_and_paged() {
    let story = async |tool: &Tool| {
        send(tool, json!({ "to": ENDLESS })).await;
        mine_call(tool).await;
        let found = tool.request("trace_filter", json!([{ "toAddress": [HEIR] }])).await;
        assert_eq!(column(&found, "traceAddress"), json!([[1, 0]]));
        let page = tool.request("trace_filter", json!([{ "after": 12_000, "count": 2 }])).await;
        assert_eq!(column(&page, "traceAddress"), json!([[11_999], [12_000]]));
    };
    with_node(genesis(), |config| config.mining.enabled = true, story).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_halted_creation_does_not_count_towards_a_page_filtered_by_its_address() {
    let story = async |tool: &Tool| {
        // The constructor calls its own address twice, and then halts.
        let hash = send(tool, json!({ "data": "0x5f5f5f5f305afa5f5f5f5f305afafe" })).await;
        tool.receipt(&hash).await;
        for (after, expected) in [(0, json!([[0]])), (1, json!([[1]])), (2, json!([]))] {
            let filter = json!([{ "toAddress": [ME.create(0)], "after": after, "count": 1 }]);
            assert_eq!(column(&tool.request("trace_filter", filter).await, "traceAddress"), expected);
        }
    };
    with_node(genesis(), |config| config.mining.enabled = true, story).await;
}
