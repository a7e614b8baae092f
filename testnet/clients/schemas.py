"""Checks a node's answers against the schemas in a clone of ethereum/execution-apis, whose folder is the argument.

Every `eth_` method that the node lists and the schemas know must be tried here. The blocks have no native transactions,
because the schemas lack their type.
"""

import json
import os
import sys
from pathlib import Path

import yaml
from jsonschema import Draft201909Validator
from jsonschema.exceptions import best_match
from web3 import Web3
from websockets.sync.client import connect

# The first account that Hardhat and anvil fund; its key is public.
KEY = "0xac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80"
REFUSED = {"eth_sendTransaction", "eth_sign", "eth_signTransaction", "eth_getProof", "eth_blobBaseFee"}


def read(folder):
    return [yaml.safe_load(path.read_text()) for path in Path(sys.argv[1], "src", folder).glob("*.yaml")]


components = {"schemas": {name: schema for file in read("schemas") for name, schema in file.items()}}
results = {method["name"]: method["result"]["schema"] for file in read("eth") for method in file}
assert results, f"{sys.argv[1]} is no clone of execution-apis"
web3 = Web3(Web3.HTTPProvider(os.environ["RPC"]))
me = web3.eth.account.from_key(KEY)
tried, wrong = [], set()


def ask(method, *parameters):
    return check(method, parameters, web3.provider.make_request(method, parameters))


def ask_on_socket(socket, method, *parameters):
    socket.send(json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters}))
    return check(method, parameters, json.loads(socket.recv()))


def check(method, parameters, answer):
    assert "result" in answer, (method, parameters, answer)
    if method in results:
        tried.append(method)
        error = best_match(Draft201909Validator({**results[method], "components": components}).iter_errors(answer["result"]))
        if error:
            wrong.add(f"{method} {parameters} at {error.json_path}: {error.message}")
    return answer["result"]


def send(**fields):
    nonce, chain = ask("eth_getTransactionCount", me.address, "pending"), ask("eth_chainId")
    signed = me.sign_transaction({"nonce": nonce, "chainId": int(chain, 16), "gas": 2_000_000, **fields})
    sent = ask("eth_sendRawTransaction", Web3.to_hex(signed.raw_transaction))
    return web3.eth.wait_for_transaction_receipt(sent)


filters = [ask("eth_newFilter", {"fromBlock": "0x0"}), ask("eth_newBlockFilter"), ask("eth_newPendingTransactionFilter")]
price = 2 * int(ask("eth_gasPrice"), 16)
fees = {"maxFeePerGas": price, "maxPriorityFeePerGas": ask("eth_maxPriorityFeePerGas")}
notes = json.loads(Path("Notes.json").read_text())
created = send(data=notes["bytecode"], **fees)
contract = created.contractAddress
call = {"to": contract, "data": web3.eth.contract(abi=notes["abi"]).encode_abi("note", ["hello"])}
listed = [{"address": contract, "storageKeys": ["0x" + "00" * 32]}]
# One of each type, and one that fails.
receipts = [created, send(**call, gasPrice=price), send(**call, gasPrice=price, accessList=listed), send(to=contract, **fees)]
for receipt in receipts:
    ask("eth_getTransactionByHash", Web3.to_hex(receipt.transactionHash))
    ask("eth_getTransactionReceipt", Web3.to_hex(receipt.transactionHash))
    for by, block in [("Number", hex(receipt.blockNumber)), ("Hash", Web3.to_hex(receipt.blockHash))]:
        assert ask(f"eth_getBlockBy{by}", block, False) and ask(f"eth_getBlockBy{by}", block, True)
        assert ask(f"eth_getTransactionByBlock{by}AndIndex", block, "0x0") and ask("eth_getBlockReceipts", block)
        ask(f"eth_getBlockTransactionCountBy{by}", block)
        ask(f"eth_getUncleCountByBlock{by}", block)
for tag in ["earliest", "latest", "safe", "finalized", "0xffffff"]:
    ask("eth_getBlockByNumber", tag, False)
for method in ["eth_getTransactionByHash", "eth_getTransactionReceipt"]:
    assert ask(method, "0x" + "11" * 32) is None
for method in ["eth_blockNumber", "eth_syncing", "eth_accounts", "net_version"]:
    ask(method)
for method, subject in [("eth_getBalance", me.address), ("eth_getCode", contract), ("eth_call", call), ("eth_estimateGas", call)]:
    ask(method, subject, "latest")
refused_call = {"to": contract}
assert ask("eth_createAccessList", call, "latest")["accessList"]
assert ask("eth_createAccessList", refused_call, "latest")["error"]
payment = {"from": me.address, "to": "0x" + "22" * 20, "value": "0x1"}
simulated_blocks = [{"calls": [call, refused_call]}, {"calls": [payment]}]
for options in [{}, {"traceTransfers": True}, {"returnFullTransactions": True}]:
    assert len(ask("eth_simulateV1", {"blockStateCalls": simulated_blocks, **options}, "latest")) == 2
ask("eth_getStorageAt", contract, "0x1", "latest")
ask("eth_feeHistory", "0x3", "latest", [10, 90])
assert ask("eth_getLogs", {"address": contract, "fromBlock": "0x0"}) and ask("eth_getFilterLogs", filters[0])
for one in filters:
    assert ask("eth_getFilterChanges", one) and ask("eth_uninstallFilter", one)
with connect(os.environ["RPC"].replace("http", "ws", 1), proxy=None) as socket:
    # One random id in sixteen would begin with a zero, which the schema forbids.
    for _ in range(100):
        subscription = ask_on_socket(socket, "eth_subscribe", "logs", {"address": contract})
        assert ask_on_socket(socket, "eth_unsubscribe", subscription)

served = {method["name"] for method in ask("rpc.discover")["methods"] if method["name"].startswith("eth_")}
wrong.update(f"{method} was not tried" for method in served & results.keys() - set(tried) - REFUSED)
if wrong:
    sys.exit("\n".join(sorted(wrong)))
print(f"schemas: {len(tried)} answers of {len(set(tried))} methods have their shapes")
