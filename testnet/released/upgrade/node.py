"""Stops, starts and queries one node of a test network."""

import http.client
import json
import urllib.request
from pathlib import Path
from typing import Any

from checks import Failure, eventually, require
from release import Release

REQUEST_SECONDS = 30
# The counters of penalties, bans and lost gossip streams.
HARMFUL = (
    "synod_network_demerits_total{",
    "synod_network_refused_total{",
    'synod_network_dropped_total{class="gossip",reason="stream_failed"',
)
# A stopped node causes timeouts, and these refusals are not bans.
HARMLESS = (
    'synod_network_demerits_total{reason="slow"}',
    'synod_network_refused_total{reason="incoming"}',
    'synod_network_refused_total{reason="silent"}',
    'synod_network_refused_total{reason="closed"}',
)
WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Node:
    def __init__(self, endpoint: dict[str, str], release: Release) -> None:
        self.name = endpoint["name"]
        self.folder = Path(endpoint["folder"])
        self.rpc = endpoint["rpc"]
        self.web = endpoint["web"]
        self.release = release
        self.is_running = True

    def __str__(self) -> str:
        return f"{self.name} ({self.release.name})"

    def restart(self, release: Release) -> None:
        """Steps 2 and 3 of the rolling restart in docs/upgrade.md."""
        self.stop()
        self.start(release)
        self.await_probe("voting")

    def stop(self) -> None:
        # The counters end with the process.
        self.check_no_penalties()
        self.release.run("testnet", "stop", self.name)
        self.is_running = False

    def start(self, release: Release) -> None:
        self.release = release
        # The command gives up on a node that is slow to become ready, so the node's own response decides.
        started = release.attempt("testnet", "start", self.name)
        self.is_running = True
        status = eventually(f"{self} starts ({started.text()})", self.status)
        version = status["version"]
        require(version in release.run("--version").stdout, f"{self} runs another binary, of version {version}")

    def await_probe(self, probe: str) -> None:
        eventually(f"{self} passes the probe {probe}", lambda: self.release.run(*self.probe_command(probe)))

    def probe_command(self, probe: str) -> list[str]:
        return ["node", "--config", str(self.folder / "node.toml"), "--probe", probe, "--json"]

    def await_height(self, height: int) -> None:
        """Each new block renews the deadline."""
        reached = -1

        def check_progress() -> int:
            current = self.height()
            require(current > reached, f"its chain still ends at block {current}")
            return current

        while reached < height:
            reached = eventually(f"{self} advances towards block {height}", check_progress)

    def check_no_penalties(self) -> None:
        metrics = eventually(f"{self} serves its metrics", lambda: self._fetch(f"{self.web}/metrics"))
        for line in metrics.splitlines():
            if line.startswith(HARMFUL) and not line.startswith(HARMLESS):
                raise Failure(f"{self} has penalised or cut off an honest peer: {line}")

    def height(self) -> int:
        return int(self.status()["head"]["height"])

    def status(self) -> Any:
        return self.call("synod_status")

    def call(self, method: str, *parameters: object) -> Any:
        request = {"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters}
        response = json.loads(self._fetch(self.rpc, json.dumps(request).encode()))
        require("result" in response, f"{self} rejects {method}: {response.get('error')}")
        return response["result"]

    def _fetch(self, url: str, body: bytes | None = None) -> str:
        request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
        try:
            with WITHOUT_PROXY.open(request, timeout=REQUEST_SECONDS) as response:
                return str(response.read().decode())
        except (OSError, http.client.HTTPException) as error:
            raise Failure(f"{self} does not respond: {error}") from None
