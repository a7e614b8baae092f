"""Deploys as many contracts of the maximum size as one block can touch, and measures the node that touches them.

memory.sh starts the network. The cap is the kernel's limit on the node's data segments (RLIMIT_DATA), which needs no
privileges. It also counts memory that is allocated and never used, so it is stricter than a container's limit.
"""

import atexit
import json
import os
import re
import resource
import subprocess
import time
import urllib.request
from pathlib import Path

FOLDER = Path(os.environ["SYNOD_HOME"], "testnet/node0")
MIB = 1 << 20
BLOCK_GAS = int(os.environ["BLOCK_GAS"])
CODE_BYTES = int(os.environ["CODE_BYTES"])
BASE_BYTES = 1024 * MIB
CAP_BYTES = BASE_BYTES + BLOCK_GAS * CODE_BYTES // 1100
# A cold access costs 2,600 gas, and the loop around it about 100.
CONTRACTS = (BLOCK_GAS - 100_000) // 2710
DEPLOYMENT_GAS = 1_000_000_000
TIMEOUT_SECONDS = 900

# Stores 9 bytes of init code at offset 23. They deploy CODE_BYTES of zeros, made unique by the contract's address.
STORE_INIT_CODE = f"68 305f5262{CODE_BYTES:06x}5ff3 5f52"
# Runs CREATE2 for each salt from the first word of the call data up to the second.
FACTORY = f"{STORE_INIT_CODE} 5f35 5b 80 6009 6017 5f f5 50 6001 01 80 602035 11 600e 57"
# These snippets use the contract whose CREATE2 preimage is in memory. The first fails unless the size is CODE_BYTES.
READ_SIZE = f"6055 600b 20 3b 62{CODE_BYTES:06x} 18 5f 57"
CALL = "5f5f5f5f 6055 600b 20 5a fa 50"


def rpc(method, *params):
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
    request = urllib.request.Request(os.environ["RPC"], body, {"content-type": "application/json"})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return json.load(opener.open(request, timeout=TIMEOUT_SECONDS))


def synod(*words):
    done = subprocess.run([os.environ["SYNOD"], *words], check=False, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def data(code):
    return "0x" + code.replace(" ", "")


def await_receipt(transaction):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (receipt := rpc("eth_getTransactionReceipt", transaction).get("result")):
        assert time.monotonic() < deadline, f"{transaction} has no receipt"
        time.sleep(0.2)
    assert receipt["status"] == "0x1", receipt
    return receipt


def transact(to, code, gas):
    sender = rpc("eth_accounts")["result"][0]
    response = rpc("eth_sendTransaction", {"from": sender, "to": to, "data": data(code), "gas": hex(gas)})
    assert "result" in response, response
    return await_receipt(response["result"])


def deploy_contracts():
    """Deploys the contracts in blocks of the highest gas limit, and returns their factory's address."""
    synod("validator", "set", f"block_gas={DEPLOYMENT_GAS}")
    length = len(bytes.fromhex(FACTORY))
    factory = transact(None, f"60{length:02x} 80 6009 5f 39 5f f3 {FACTORY}", 1_000_000)["contractAddress"]
    per_block = DEPLOYMENT_GAS // (205 * CODE_BYTES)
    for first in range(0, CONTRACTS, per_block):
        transact(factory, f"{first:064x} {min(first + per_block, CONTRACTS):064x}", DEPLOYMENT_GAS)
    if BLOCK_GAS != DEPLOYMENT_GAS:
        synod("validator", "set", f"block_gas={BLOCK_GAS}")
    return factory


def for_all_contracts(factory, snippet):
    """Returns init code that runs `snippet` once for each contract."""
    setup = f"{STORE_INIT_CODE} 6009 6017 20 604052 74ff{factory[2:]} 5f52 5f"
    return f"{setup} 5b 80 602052 {snippet} 6001 01 80 62{CONTRACTS:06x} 11 60{len(bytes.fromhex(setup)):02x} 57"


def node_pid():
    return int((FOLDER / "node.pid").read_text())


def is_ready():
    try:
        return rpc("synod_status").get("result", {}).get("ready")
    except OSError:
        return False


def restart_under(cap_bytes):
    """Kills the node and starts it directly, because its replay may outlast the timeout of `synod testnet start`."""
    synod("testnet", "stop", "0", "--kill")
    node = subprocess.Popen(
        [os.environ["SYNOD"], "node", "--config", FOLDER / "node.toml", "--log-level", "error"],
    )
    resource.prlimit(node.pid, resource.RLIMIT_DATA, (cap_bytes, cap_bytes))
    atexit.register(node.kill)
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_ready():
        assert node.poll() is None and time.monotonic() < deadline, "the node does not start"
        time.sleep(0.2)


def report(what, cap_bytes):
    peak_bytes = int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{node_pid()}/status").read_text())[1]) * 1024
    print(f"{what}: a peak of {peak_bytes // MIB} MiB, of {cap_bytes // MIB} MiB allowed", flush=True)
    assert peak_bytes <= cap_bytes


def main():
    factory = deploy_contracts()
    calls = for_all_contracts(factory, CALL)
    report(f"deploying {CONTRACTS} contracts of {CODE_BYTES} bytes", BASE_BYTES)

    restart_under(BASE_BYTES)
    report("a start", BASE_BYTES)
    response = rpc("eth_call", {"data": data(calls)}, "latest")
    assert "result" in response or "time or memory" in response["error"]["message"], response
    report("an eth_call that calls them", BASE_BYTES // 2)
    transact(None, for_all_contracts(factory, READ_SIZE), BLOCK_GAS)
    report("a block that reads their sizes", BASE_BYTES)

    restart_under(CAP_BYTES)
    receipt = transact(None, calls, BLOCK_GAS)
    assert int(receipt["gasUsed"], 16) > 0.98 * BLOCK_GAS, receipt
    report("a block that calls them", CAP_BYTES)
    restart_under(CAP_BYTES)
    await_receipt(receipt["transactionHash"])
    transact(None, calls, BLOCK_GAS)
    report("its replay after a crash, and another such block", CAP_BYTES)


main()
