"""One person's machine: its clock, its terminals and its node."""

import fcntl
import hashlib
import http.client
import json
import os
import re
import shlex
import signal
import struct
import subprocess
import termios
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

SYNOD = os.environ["SYNOD"]
DEADLINE_SECONDS = 120


def until(what: str, holds: Callable[[], object]) -> None:
    """Waits in real time. The deadline only turns a hang into a failure."""
    began = time.monotonic()
    while not holds():
        assert time.monotonic() - began < DEADLINE_SECONDS, f"timed out waiting until {what}"
        time.sleep(0.002)


class Terminal:
    """A command that runs on a pseudo-terminal."""

    def __init__(self, words: list[str], directory: Path, environment: dict[str, str]) -> None:
        self.screen, program = os.openpty()
        os.set_blocking(self.screen, False)
        fcntl.ioctl(program, termios.TIOCSWINSZ, struct.pack("4H", 50, 1000, 0, 0))
        self.process = subprocess.Popen(
            [SYNOD, *words], cwd=directory, env=environment, stdin=subprocess.DEVNULL, stdout=program, stderr=program
        )
        os.close(program)
        self.output = b""

    def read(self) -> str:
        """Returns everything that the command has printed."""
        self.drain()
        return self.output.decode(errors="replace").replace("\r", "")

    def drain(self) -> None:
        try:
            while chunk := os.read(self.screen, 65536):
                self.output += chunk
        except OSError:
            # Nothing more is there, or the command has ended.
            pass

    def has_ended(self) -> bool:
        self.drain()
        return self.process.poll() is not None

    def wait(self) -> int:
        until(f"{self.process.args!r} has ended", self.has_ended)
        return self.process.returncode


class Machine:
    """A laptop or a desktop. All machines share the loopback interface."""

    def __init__(self, name: str, hash_rate: float) -> None:
        self.name = name
        self.hash_rate = hash_rate
        self.directory = Path(name).absolute()
        self.directory.mkdir()
        (self.directory / "password").write_text("a long enough password\n")
        self.clock = os.open(self.directory / "clock", os.O_RDWR | os.O_CREAT)
        os.write(self.clock, bytes(24))
        self.node: Terminal | None = None
        self.node_command = ""
        self.connection: http.client.HTTPConnection | None = None
        self.address = re.findall("0x[0-9a-fA-F]{40}", self.must("wallet new me --json"))[0]

    def set_skipped(self, milliseconds: int) -> None:
        os.pwrite(self.clock, struct.pack("q", milliseconds), 0)

    def set_clock_error(self, seconds: int) -> None:
        os.pwrite(self.clock, struct.pack("q", seconds * 1000), 8)

    def has_stepped(self) -> bool:
        """Returns true if the stepping command has adopted the last skip."""
        skipped, _, adopted = struct.unpack("3q", os.pread(self.clock, 24, 0))
        return bool(skipped == adopted)

    def open(self, line: str, is_stepping: bool = False) -> Terminal:
        environment = {
            "PATH": os.environ["PATH"],
            "TERM": "dumb",
            "NO_COLOR": "1",
            "SYNOD_HOME": str(self.directory / "home"),
            "SYNOD_PASSWORD_FILE": str(self.directory / "password"),
            "LD_PRELOAD": str(Path("movable_clock.so").absolute()),
            "MOVABLE_CLOCK": str(self.directory / "clock"),
        }
        if is_stepping:
            environment["MOVABLE_CLOCK_STEPS"] = "1"
        return Terminal(shlex.split(line), self.directory, environment)

    def run(self, line: str) -> tuple[int, str]:
        terminal = self.open(line)
        return terminal.wait(), terminal.read()

    def must(self, line: str) -> str:
        code, output = self.run(line)
        assert code == 0, f"{self.name}: `synod {line}` exits with {code}:\n{output}"
        return output

    def start(self) -> None:
        node = self.node = self.open(self.node_command)

        def rpc_port() -> list[str]:
            assert not node.has_ended(), f"{self.name}'s node has ended:\n{node.read()}"
            return re.findall(r"(?:node +http://|wallets at http://|rpc=)127\.0\.0\.1:(\d+)", node.read())

        until(f"{self.name}'s node names its port", rpc_port)
        self.connection = http.client.HTTPConnection("127.0.0.1", int(rpc_port()[0]), timeout=DEADLINE_SECONDS)
        until(f"{self.name}'s node responds", lambda: self.call("synod_status"))

    def stop(self) -> None:
        assert self.node
        self.node.process.send_signal(signal.SIGINT)
        assert self.node.wait() == 0, self.node.read()
        self.node = None

    def call(self, method: str, *parameters: object) -> Any:
        """Returns the result of an RPC method, or None."""
        assert self.connection
        request = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters})
        try:
            self.connection.request("POST", "/", request, {"content-type": "application/json"})
            return json.load(self.connection.getresponse()).get("result")
        except (OSError, ValueError, http.client.HTTPException):
            self.connection.close()
            return None

    def status(self) -> Any:
        # The node closes a connection that was idle during a skip.
        status = self.call("synod_status") or self.call("synod_status")
        assert status, f"{self.name}'s node does not respond"
        return status

    def status_once_settled(self, height: int) -> Any:
        """Returns the status when it reports `height` as settled, or after 30 seconds. Nobody mines during this wait.

        The node reports a new tip at once, but reports the resulting settled height only after it has stored that height.
        """
        deadline = time.monotonic() + 30
        status = self.status()
        while status["settled_height"] < height and time.monotonic() < deadline:
            time.sleep(0.01)
            status = self.status()
        return status

    def warnings(self) -> dict[str, Any]:
        return {concern["code"]: concern for concern in self.status().get("concerns", [])}

    def find_block(self) -> Any:
        """Solves the node's template. Returns that template, or None if the node gives no work or drops the block."""
        template = self.call("synod_template", self.address)
        if not template:
            return None
        start = bytes.fromhex(template["header"][2:])[:76]
        target = int(template["target"], 16)
        nonce = 0
        while int.from_bytes(double_sha256(start + struct.pack("<I", nonce)), "little") > target:
            nonce += 1
        solved = self.call("synod_solve", template["template_id"], 0, template["min_time"], nonce)
        return template if solved and solved["outcome"] == "accepted" else None


def double_sha256(data: bytes) -> bytes:
    return hashlib.sha256(hashlib.sha256(data).digest()).digest()
