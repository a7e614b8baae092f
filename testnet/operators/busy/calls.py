"""Calls every RPC method that a node describes, and its probes, at the default rate limit of a remote client."""

import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from http.client import HTTPConnection, HTTPException
from typing import Any

from load import RECIPIENT, Client
from node import RPC_PORT, WEB_PORT, Node
from oracle import Violation

CALLS_PER_SECOND = 500
CONNECTION_COUNT = 16
PROBES = ["/health", "/ready", "/ready/to-stop", "/metrics"]
# subscriptions.py calls these over WebSocket.
SUBSCRIPTION_METHODS = {"synod_subscribe", "synod_unsubscribe", "eth_subscribe", "eth_unsubscribe"}

Call = Callable[[HTTPConnection], None]


def all_calls(client: Client) -> dict[str, tuple[int, Call]]:
    """Returns each method and probe of the client's node, with its port and a function that calls it."""
    examples = example_values(client)
    calls: dict[str, tuple[int, Call]] = {path: (WEB_PORT, partial(get, path)) for path in PROBES}
    for method in client.node.call("rpc.discover")["methods"]:
        name = method["name"]
        if name in SUBSCRIPTION_METHODS:
            continue
        parameters = []
        for parameter in method["params"]:
            if parameter["required"]:
                parameters.append(example(examples, name, parameter["name"]))
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": name, "params": parameters})
        calls[name] = (RPC_PORT, partial(post, body))
    return calls


def example(examples: dict[str, Any], method: str, parameter: str) -> Any:
    for key in (f"{method} {parameter}", parameter):
        if key in examples:
            return examples[key]
    raise Violation(f"the soak has no example for the parameter {parameter} of {method}: add one to calls.py")


def example_values(client: Client) -> dict[str, Any]:
    """Returns a value for each parameter's name. A key may begin with a method that needs another value."""
    node = client.node
    recipient = "0x" + RECIPIENT.hex()
    transaction_id = node.call("synod_submit", client.last_transaction)["id"]
    block_hash = node.status()["head"]["hash"]
    examples = {
        "address": client.address,
        "ahead_ms": 0,
        "block": "latest",
        "blocks": {"height": 1, "count": 1, "time": 0, "interval_ms": 1, "transactions": [], "standby": True},
        "call": {"from": client.address, "to": recipient},
        "count": 1,
        "data": "0x12",
        "extra_nonce": 0,
        "filter": node.call("eth_newFilter", {}),
        "from_epoch": 0,
        "from_height": 0,
        "hash": transaction_id,
        "id": transaction_id,
        "index": "0x0",
        "indexes": [],
        "logs": {},
        "message": "0x12",
        "nonce": 0,
        "nonces": [0],
        "reward_to": recipient,
        "secret": "0x" + "00" * 32,
        "selector": "0xa9059cbb",
        "simulation": {"blockStateCalls": [{}]},
        "slot": "0x" + "00" * 32,
        "slots": [],
        "template_id": block_hash,
        "time": 0,
        "trace_filter": {},
        "trace_types": ["trace"],
        "transaction": client.last_transaction,
        "typed_data": {},
        "eth_getLogs filter": {},
        "eth_newFilter filter": {},
    }
    for method in node.call("rpc.discover")["methods"]:
        if "BlockHash" in method["name"] or method["name"].endswith(("BlockByHash", "CountByHash", "CountByBlockHash")):
            examples[f"{method['name']} hash"] = block_hash
    return examples


def call_repeatedly(node: Node, port: int, call: Call, seconds: float) -> int:
    """Returns the number of responses. An error is a response too, because the node may lack a feature or be busy."""
    begun = time.monotonic()

    def use_connection() -> int:
        count = 0
        with suppress(OSError, HTTPException), closing(HTTPConnection("127.0.0.1", port)) as connection:
            while time.monotonic() < begun + seconds:
                if connection.sock is None:
                    connection.sock = node.connect(port)
                call(connection)
                count += 1
                time.sleep(max(0, begun + count * CONNECTION_COUNT / CALLS_PER_SECOND - time.monotonic()))
        return count

    with ThreadPoolExecutor(CONNECTION_COUNT) as threads:
        counts = [threads.submit(use_connection) for _ in range(CONNECTION_COUNT)]
    return sum(count.result() for count in counts)


def get(path: str, connection: HTTPConnection) -> None:
    connection.request("GET", path)
    connection.getresponse().read()


def post(body: str, connection: HTTPConnection) -> None:
    connection.request("POST", "/", body, {"content-type": "application/json"})
    connection.getresponse().read()
