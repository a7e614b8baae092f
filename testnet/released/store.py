"""Stores two small networks with a release's binary, together with the values that the binary reports about them.

usage: store.py BINARY FORMAT DIRECTORY

Each network becomes NAME.tar.gz, a whole home directory, and NAME.json. cli/tests/it/released/stored.rs opens them with
the current build. When a release stores something new, add it here under a condition on the data format.
"""

import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

TOKEN = Path(__file__).resolve().parents[2] / "vm/contracts/out/Token.json"
# Stored files name their home directory by this text. The test puts its own directory back.
HOME_PLACEHOLDER = "$SYNOD_HOME"
TIMED_OUT = 5
SYN = 10**18
# The ledger first writes its accounts to disk after 512 blocks. A shorter chain would store only the genesis accounts.
MINED_BLOCKS = 530
# A committee makes further blocks when it starts again. The mined chain stays as it is.
CHANGING_FIELDS = {"height", "block_hash", "depth", "tip_height"}
# The fields of a committee member that come from stored data. All others are live measurements, such as its clock or its
# connections. Listing the stored fields keeps a later release's new measurements out of the recording.
STORED_MEMBER_FIELDS = ("index", "name", "key", "address", "incarnation", "this_node")


class Home:
    """A temporary home directory, and the release's binary in it."""

    def __init__(self, binary: Path, directory: Path) -> None:
        self.binary = binary
        self.directory = directory
        self.environment = {
            "SYNOD_HOME": str(directory),
            "SYNOD_PASSWORD_FILE": str(directory / "password"),
            "SYNOD_MINE_PRIORITY": "normal",
            "PATH": os.environ["PATH"],
        }
        (directory / "password").write_text("correct horse\n")

    def run(self, *arguments: str, exit_code: int = 0) -> Any:
        """Runs a command, and returns its JSON result."""
        return json.loads(self.output(*arguments, exit_code=exit_code) or "null")

    def mine(self, blocks: int) -> None:
        # The miner prints one JSON object for each event.
        self.output("mine", "--to", payee(6), "--threads", "1", "--blocks", str(blocks))

    def output(self, *arguments: str, exit_code: int = 0) -> str:
        command = [str(self.binary), *arguments, "--json"]
        result = subprocess.run(command, cwd=self.directory, env=self.environment, capture_output=True, text=True)
        if result.returncode != exit_code:
            sys.exit(f"synod {' '.join(arguments)} exited with {result.returncode}: {result.stderr}")
        return result.stdout

    def call(self, method: str, *parameters: Any) -> Any:
        """Calls an RPC method of the first node."""
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters})
        request = urllib.request.Request(self.environment["SYNOD_RPC"], body.encode(), {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=60) as response:
            answer = json.load(response)
        if "error" in answer:
            sys.exit(f"{method} failed: {answer['error']}")
        return answer["result"]

    def height(self) -> int:
        return int(self.call("synod_status")["head"]["height"])

    @contextlib.contextmanager
    def node(self, *flags: str) -> Iterator[None]:
        """Runs the node of the directory `node`."""
        command = [str(self.binary), "node", "--config", "node/node.toml", "--log-file", "node/logs/node.log", *flags]
        with subprocess.Popen(command, cwd=self.directory, env=self.environment) as process:
            try:
                wait_until("the node to start", lambda: self.height() >= 0)
                yield
            finally:
                process.terminate()


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 900
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if condition():
                return
        time.sleep(0.2)
    sys.exit(f"timed out waiting for {what}")


def payee(number: int) -> str:
    return f"0x{1000 + number:040d}"


def create_accounts(home: Home, data_format: int) -> None:
    home.run("wallet", "new", "alice", "--label", "Alice's savings, café")
    home.run("wallet", "new", "bob", *(["--kind", "ethereum"] if data_format >= 2 else []))
    if data_format >= 3:
        home.run("wallet", "contact", "add", "carol", payee(1))


def transact(home: Home) -> None:
    """Makes payments from both of the wallet's accounts, and leaves a contract with storage and events."""
    home.run("wallet", "send", "--from", "alice", "--to", "bob", "12.5", "--yes")
    home.run("wallet", "send", "--from", "bob", "--to", payee(1), "0.25", "--yes")
    home.run("contract", "deploy", str(TOKEN), "--args", "Gold", "GLD", "1000", "--name", "gold", "--from", "alice", "--yes")
    home.run("contract", "send", "gold", "transfer", "bob", "42", "--from", "alice", "--yes")


def without(fields: set[str], value: Any) -> Any:
    if isinstance(value, dict):
        return {key: without(fields, item) for key, item in value.items() if key not in fields}
    if isinstance(value, list):
        return [without(fields, item) for item in value]
    return value


def read_values(home: Home, data_format: int, extra_calls: list[list[Any]], ignored_fields: set[str]) -> dict[str, Any]:
    """Returns the results of RPC calls and commands that only read."""
    alice, bob = (account["address"] for account in home.run("wallet", "balance", "alice", "bob")["accounts"])
    contract = json.loads(next(home.directory.glob("contracts/*/gold.json")).read_text())["address"]
    last_height = home.height()
    calls: list[list[Any]] = [
        ["synod_genesis"],
        ["synod_block", 1],
        ["synod_block", last_height],
        ["synod_account", alice],
        ["synod_account", bob],
        ["synod_account", payee(1)],
        ["synod_account", contract],
        ["synod_history", bob],
        ["synod_storage", contract, f"0x{2:064x}"],
        ["synod_logs", {"filter": {"addresses": [contract], "topics": []}, "from_height": 0, "to_height": last_height}],
        *extra_calls,
    ]
    calls += [["synod_transaction", item["id"]] for item in home.call("synod_history", bob)["items"]]
    commands = [
        ["wallet", "network"],
        ["wallet", "list"],
        ["contract", "list"],
        ["contract", "call", "gold", "balanceOf", "bob"],
        ["contract", "call", "gold", "name"],
    ]
    if data_format >= 3:
        commands.append(["wallet", "contact", "list"])
    return {
        "calls": [{"request": call, "result": without(ignored_fields, home.call(*call))} for call in calls],
        "commands": [{"request": line, "result": without(ignored_fields, home.run(*line))} for line in commands],
    }


def read_committee(home: Home) -> dict[str, Any]:
    """Returns the call `synod_validators` with the part of its result that outlasts a restart."""
    committee = without(CHANGING_FIELDS, home.call("synod_validators"))
    committee["members"] = [{name: member[name] for name in STORED_MEMBER_FIELDS if name in member} for member in committee["members"]]
    return {"request": ["synod_validators"], "result": committee}


def is_idle(home: Home) -> bool:
    """Returns True if the first node has no pending transaction, and all its blocks are final."""
    status = home.call("synod_status")
    return bool(status["mempool"]["transactions"] == 0 and status["settled_height"] == status["head"]["height"])


def pay_from_another_machine(home: Home, account: str) -> None:
    """Makes a payment that the journal in `home` does not know."""
    with tempfile.TemporaryDirectory() as directory:
        other = Home(home.binary, Path(directory))
        other.environment["SYNOD_RPC"] = home.environment["SYNOD_RPC"]
        other.run("wallet", "send", "--from", account, "--to", payee(8), "8", "--yes")


def store_committee(home: Home, data_format: int) -> dict[str, Any]:
    """Runs a PBFT test network through a change of its committee, and stops it while a payment is pending."""
    try:
        home.run("testnet", "up", "--nodes", "5")
        endpoints = json.loads((home.directory / "testnet/endpoints.json").read_text())
        home.environment["SYNOD_RPC"] = endpoints["nodes"][0]["rpc"]
        wait_until("all members", lambda: all(member["connected"] for member in home.call("synod_validators")["members"]))
        create_accounts(home, data_format)
        home.run("wallet", "send", "--from", "dev0", "--to", "alice", "100", "--yes")
        home.run("validator", "remove", "node4", "--yes")
        transact(home)

        # Repeating these commands must not pay again.
        repeatable = []
        balances = {}
        if data_format >= 3:
            (home.directory / "list.csv").write_text(f"to,amount\n{payee(2)},2\n{payee(3)},3\n")
            run = ["--run", "march"] if data_format >= 4 else []
            repeatable.append(["wallet", "pay", "list.csv", "--from", "dev1", "--yes", *run])
            balances[payee(2)] = str(2 * SYN)
            balances[payee(3)] = str(3 * SYN)
        if data_format >= 5:
            repeatable.append(["wallet", "send", "--from", "dev2", "--to", payee(4), "4", "--yes", "--reference", "invoice-7"])
            balances[payee(4)] = str(4 * SYN)
        if data_format >= 8:
            # The reference makes the wallet fetch this transaction into its journal, beside the key of its tags.
            pay_from_another_machine(home, "dev2")
        for command in repeatable:
            home.run(*command)
        wait_until("the last block to become final", lambda: is_idle(home))
        values = read_values(home, data_format, [["synod_certificate", home.height()]], CHANGING_FIELDS)
        values["calls"].append(read_committee(home))

        for node in ("2", "3"):
            home.run("testnet", "stop", node)
        pending = ["wallet", "send", "--from", "dev3", "--to", payee(5), "5", "--yes"]
        home.run(*pending, "--timeout", "3", exit_code=TIMED_OUT)
        # The first two formats do not say whether the user has seen a result, so an executed payment counts as finished.
        if data_format >= 3:
            repeatable.append(pending)
        balances[payee(5)] = str(5 * SYN)
        return {**values, "repeatable": repeatable, "balances": balances, "pending_payee": payee(5)}
    finally:
        home.run("testnet", "down")


def retry_cancelled_payment(home: Home, data_format: int) -> None:
    """Leaves a payment in the journal that was retried before the block with its cancellation had settled."""
    payment = ["wallet", "send", "--from", "alice", "--to", payee(7), "7", "--yes", "--reference", "invoice-8"]
    home.run(*payment, "--wait", "submitted")
    home.run("wallet", "cancel", "--run", "invoice-8", "--wait", "submitted")
    home.mine(1)
    home.run(*payment, "--reopen" if data_format >= 9 else "--retry-now", "--wait", "submitted")
    home.mine(5)
    home.run(*payment)


def store_mined(home: Home, data_format: int) -> dict[str, Any]:
    """Mines a chain that is long enough for a checkpoint and a snapshot, on a node with an encrypted key."""
    home.environment["SYNOD_RPC"] = "http://127.0.0.1:18545"
    create_accounts(home, data_format)
    # Blocks take few hashes, and the long half-life keeps it so.
    rules = ["--bits", "0x2000ffff", "--spacing", "1", "--half-life", "86400", "--settled-depth", "3"]
    addresses = ["--rpc-listen", "127.0.0.1:18545", "--p2p-listen", "127.0.0.1:18546", "--web-listen", "127.0.0.1:18547"]
    home.run("init", "node", "--alloc", "alice=100", "--reward-to", payee(6), *rules, *addresses)
    settings = home.directory / "node/node.toml"
    settings.write_text(settings.read_text().replace("snapshot_every = 10000", "snapshot_every = 300"))
    with home.node("--mine", "1"):
        transact(home)
        wait_until("the chain to grow", lambda: home.height() >= MINED_BLOCKS)
    with home.node():
        if data_format >= 7:
            retry_cancelled_payment(home, data_format)
        values = read_values(home, data_format, [["synod_account", payee(6)]], set())
        if data_format >= 7:
            # No other recorded command reads the payment journals.
            command = ["wallet", "payments"]
            values["commands"].append({"request": command, "result": home.run(*command)})
        return values


def pack(home: Home, archive: Path) -> None:
    paths = [path for path in home.directory.rglob("*") if "logs" not in path.relative_to(home.directory).parts]
    for path in filter(Path.is_file, paths):
        if path.suffix in (".json", ".toml"):
            path.write_text(path.read_text().replace(str(home.directory), HOME_PLACEHOLDER))
        # The segments of a node's logs are mostly zeros, which tar leaves out if they are holes.
        if path.stat().st_size > 65536:
            subprocess.run(["fallocate", "--dig-holes", path], check=True)
    # The members' copies of a file compress best next to each other.
    paths.sort(key=lambda path: (path.is_file(), path.name, path.parent.name, path))
    names = "\n".join(str(path.relative_to(home.directory)) for path in paths)
    options = ["--sparse", "--no-recursion", "--owner=0", "--group=0", "--numeric-owner", "--use-compress-program=gzip -9n"]
    subprocess.run(["tar", *options, "-cf", archive, "-T", "-"], cwd=home.directory, input=names, text=True, check=True)


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    binary = Path(sys.argv[1]).resolve()
    data_format = int(sys.argv[2])
    destination = Path(sys.argv[3]).resolve()
    destination.mkdir(parents=True, exist_ok=True)
    for name, store in (("committee", store_committee), ("mined", store_mined)):
        with tempfile.TemporaryDirectory() as directory:
            home = Home(binary, Path(directory))
            values = store(home, data_format)
            pack(home, destination / f"{name}.tar.gz")
        (destination / f"{name}.json").write_text(json.dumps(values, indent=1, ensure_ascii=False) + "\n")


if __name__ == "__main__":
    main()
