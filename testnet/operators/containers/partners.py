"""The three other organisations of a closed consortium, whose nodes run outside the cluster."""

import json
import subprocess
from pathlib import Path

from node import PEER_PORT, RPC_PORT, SYNOD, WEB_PORT

from routing import create_host
from terminal import ENVIRONMENT, run

DIRECTORY = Path("partners").absolute()
PASSWORD_FILE = Path(ENVIRONMENT["SYNOD_PASSWORD_FILE"])


class Partners:
    def __init__(self, founding_flags: str) -> None:
        self.nodes = [Partner(name) for name in ("paris", "oslo", "rome")]
        node_flags = " ".join(f"--node {node.name}={node.host.address}:{PEER_PORT}" for node in self.nodes)
        network = json.loads(run(f"synod init {DIRECTORY} --json --ordering pbft --closed {node_flags} {founding_flags}"))
        self.genesis_file = network["genesis_file"]
        self.peer_addresses = [node["address"] for node in network["nodes"]]

    def start(self) -> None:
        for node in self.nodes:
            node.start()

    def stop(self) -> None:
        for node in self.nodes:
            node.stop()

    def sign_and_submit(self, change_file: str) -> None:
        rpc = f"--rpc http://{self.nodes[0].host.address}:{RPC_PORT}"
        for node in self.nodes[:2]:
            run(f"synod validator sign {change_file} {rpc} --member {node.directory} --member-password-file {PASSWORD_FILE}")
        run(f"synod validator submit {change_file} {rpc} --from alice")


class Partner:
    def __init__(self, name: str) -> None:
        self.name = name
        self.directory = DIRECTORY / name
        self.host = create_host()

    def start(self) -> None:
        command = [SYNOD, "node", "--config", str(self.directory / "node.toml")]
        command += ["--rpc-listen", f"0.0.0.0:{RPC_PORT}", "--web-listen", f"0.0.0.0:{WEB_PORT}"]
        with open(f"{self.name}.log", "a") as log:
            self.process = subprocess.Popen(
                [*self.host.prefix, *command], env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(30) == 0, f"{self.name} did not stop cleanly"
