"""A committee member's machine, with a record of what its node has told clients."""

import json
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any

from checks import DEADLINE_SECONDS, require, until
from frames import read_frames
from machine import Command, Machine


class NoResult(Exception):
    """An RPC call returned an error, or got no response."""


class Node(Machine):
    """Runs one node, and checks after a cut that the node has kept its votes, blocks and transactions."""

    def __init__(self, index: int) -> None:
        self.rpc_address = f"127.0.0.1:{18500 + index}"
        self.web_address = f"127.0.0.1:{18600 + index}"
        self.url = f"http://{self.rpc_address}"
        super().__init__(f"node{index}", self.url)
        self.folder = self.disk.root / "data"
        self.server: Command | None = None
        self.final_block: dict[str, Any] | None = None
        self.acknowledged: set[str] = set()

    def start(self) -> None:
        addresses = ["--rpc-listen", self.rpc_address, "--web-listen", self.web_address]
        self.server = self.spawn("node", "--config", self.folder / "node.toml", *addresses)
        until(f"{self.name} starts", self._has_started)

    def call(self, method: str, *parameters: object, timeout_seconds: float = DEADLINE_SECONDS) -> Any:
        request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters})
        try:
            with closing(HTTPConnection(self.rpc_address, timeout=timeout_seconds)) as connection:
                connection.request("POST", "/", request, {"content-type": "application/json"})
                response = json.load(connection.getresponse())
        except (OSError, HTTPException) as error:
            raise NoResult(f"{self.name}: {method}: {error}") from error
        if "error" in response:
            raise NoResult(f"{self.name}: {method}: {response['error']}")
        return response["result"]

    def poll(self, method: str, *parameters: object) -> Any:
        """Returns None if the call has no result soon, as when the node is starting or the call needs a stalled thread."""
        try:
            return self.call(method, *parameters, timeout_seconds=2)
        except NoResult:
            return None

    def submit(self, transaction: str) -> str:
        identifier: str = self.call("synod_submit", transaction)["id"]
        self.acknowledged.add(identifier)
        return identifier

    def knows(self, identifier: str) -> bool:
        return bool(self.call("synod_transaction", identifier)["status"] != "unknown")

    def status(self) -> Any:
        return self.call("synod_status")

    def membership(self) -> Any:
        """Returns the node's own entry in its committee."""
        members = self.call("synod_validators")["members"]
        return next(member for member in members if member["name"] == self.name)

    def votes(self) -> bool:
        return bool(self.membership().get("votes"))

    def record_final_block(self) -> None:
        """Remembers the highest block that the node reports as final through any of its methods."""
        self.final_block = self.poll("synod_block", "settled") or self.final_block
        tip = self.poll("synod_block", "latest")
        if self.is_stalled() and tip and tip != self.final_block and self._reports_as_final(tip):
            self.final_block = tip

    def cut_power(self, commit_metadata: bool) -> None:
        journal = self.folder / "votes"
        written = sorted(read_frames(journal))
        require(written or not journal.exists(), f"the test cannot read the vote journal of {self.name}")
        super().cut_power(commit_metadata)
        # Only the newest frame may be unsynced (STO-1). The votes of all earlier frames may have been sent.
        lost = set(written[:-1]) - read_frames(journal)
        require(not lost, f"lost votes: {self.name} lacks {len(lost)} of the {len(written)} frames of its vote journal")

    def check_recovery(self) -> None:
        """Checks the restarted node. Its peers must be paused, or they would replace what it has lost."""
        if self.final_block:
            height = self.final_block["height"]
            head = self.status()["head"]["height"]
            require(head >= height, f"lost final block: {self.name} reported block {height}, and restarted at {head}")
            block = self.poll("synod_block", height)
            # A pruning node may have moved on since its report. The scenario checks which blocks it must keep.
            is_pruned = block is None and height <= self.status()["base_height"]
            is_same = block is not None and block["hash"] == self.final_block["hash"]
            require(is_pruned or is_same, f"lost final block: {self.name} changed block {height}")
        for identifier in sorted(self.acknowledged):
            require(self.knows(identifier), f"lost transaction: {self.name} acknowledged {identifier}")

    def log_tail(self) -> str:
        lines = self.server.errors.read_text().splitlines() if self.server else []
        return "\n".join(f"{self.name}: {line}" for line in lines[-8:])

    def describe_status(self) -> str:
        status = self.poll("synod_status")
        if not status:
            return f"{self.name}: no status"
        heights = f"head {status['head']['height']}, final {status['settled_height']}"
        return f"{self.name}: {heights}, {status.get('reason') or 'ready'}, {status['facts']}"

    def _reports_as_final(self, block: dict[str, Any]) -> bool:
        height = block["height"]
        reports = [block["settled"], self.poll("synod_certificate", height)]
        for identifier in (self.poll("eth_getBlockByNumber", hex(height), False) or {}).get("transactions", [])[:1]:
            reports.append((self.poll("synod_transaction", identifier) or {}).get("settled"))
            reports.append((self.poll("synod_inclusion", height, [0]) or {}).get("certificate"))
            reports.append(self.poll("eth_getTransactionReceipt", identifier))
        return any(reports)

    def _has_started(self) -> bool:
        require(self.server and not self.server.has_ended(), f"{self.name} does not start")
        return self.poll("synod_block", "latest") is not None
