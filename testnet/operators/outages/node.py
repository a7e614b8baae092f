"""Runs one node on a host, and queries it."""

import json
import os
import re
import signal
import socket
import struct
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any

from host import Host

SYNOD = os.environ["SYNOD"]
PEER_PORT = 30300
RPC_PORT = 8545
WEB_PORT = 9100
RESPONSE_SECONDS = 5


class NoResult(Exception):
    """A request returned an error, or got no response."""


class Node:
    def __init__(self, directory: Path, delay_ms: int = 0) -> None:
        self.name = directory.name
        self.directory = directory
        self.host = Host(delay_ms)
        self.clock_file = directory.parent.parent / f"{self.name}.clock"
        self.clock_file.write_bytes(bytes(8))
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        words = [SYNOD, "node", "--config", str(self.directory / "node.toml")]
        words += ["--rpc-listen", f"127.0.0.1:{RPC_PORT}", "--web-listen", f"127.0.0.1:{WEB_PORT}"]
        words += ["--p2p-listen", f"0.0.0.0:{PEER_PORT}", "--p2p-announce", f"{self.host.address}:{PEER_PORT}"]
        words += ["--log-level", "info,synod_network=debug"]
        clock = {"LD_PRELOAD": str(Path("clock.so").absolute()), "CLOCK_SHIFT_FILE": str(self.clock_file)}
        with self.clock_file.with_suffix(".log").open("a") as log:
            self.process = subprocess.Popen([*self.host.prefix, *words], env=os.environ | clock, stdout=log, stderr=log)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def close(self) -> None:
        self.kill()
        self.host.close()

    @contextmanager
    def frozen(self) -> Iterator[None]:
        assert self.process
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def shift_clock(self, seconds: int) -> None:
        with self.clock_file.open("r+b") as file:
            file.write(struct.pack("q", seconds))

    def call(self, method: str, *parameters: object) -> Any:
        request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters})
        response = json.loads(self.request(RPC_PORT, "/", request))
        if "error" in response:
            raise NoResult(f"{self.name}: {method}: {response['error']}")
        return response["result"]

    def status(self) -> Any:
        return self.call("synod_status")

    def gossip_peers(self) -> int:
        """Returns the smallest number of subscribed peers among the gossip topics."""
        return min(self.metric("gossipsub_topic_peers_counts").values(), default=0)

    def metric(self, name: str) -> dict[str, int]:
        """Returns the samples of a metric by their labels."""
        samples = re.findall(rf"^{name}\{{(.*)\}} (-?\d+)$", self.request(WEB_PORT, "/metrics"), re.MULTILINE)
        return {labels: int(value) for labels, value in samples}

    def connect(self, port: int) -> socket.socket:
        connection = self.host.open_socket()
        connection.settimeout(RESPONSE_SECONDS)
        connection.connect(("127.0.0.1", port))
        return connection

    def request(self, port: int, path: str, body: str | None = None) -> str:
        try:
            with closing(HTTPConnection("127.0.0.1", port)) as connection:
                connection.sock = self.connect(port)
                connection.request("POST" if body else "GET", path, body, {"content-type": "application/json"})
                return connection.getresponse().read().decode()
        except (OSError, HTTPException) as error:
            raise NoResult(f"{self.name}: {error}") from error
