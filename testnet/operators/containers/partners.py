"""The three other organisations of a closed consortium, whose nodes run outside the cluster."""

import json
from pathlib import Path

from host import Host
from node import PEER_PORT, RPC_PORT, WEB_PORT

from container import Container, Mount
from terminal import ENVIRONMENT, run

DIRECTORY = Path("partners").absolute()
PASSWORD_FILE = Path(ENVIRONMENT["SYNOD_PASSWORD_FILE"])


class Partners:
    def __init__(self, founding_flags: str) -> None:
        self.nodes = [create_node(name) for name in ("paris", "oslo", "rome")]
        node_flags = " ".join(f"--node {node.name}={node.host.address}:{PEER_PORT}" for node in self.nodes)
        network = json.loads(run(f"synod init {DIRECTORY} --json --ordering pbft --closed {node_flags} {founding_flags}"))
        self.genesis_file = network["genesis_file"]
        self.peer_addresses = [node["address"] for node in network["nodes"]]

    def start(self) -> None:
        for node in self.nodes:
            node.start()

    def stop(self) -> None:
        for node in self.nodes:
            node.stop(grace_seconds=30)

    def sign_and_submit(self, change_file: str) -> None:
        rpc = f"--rpc http://{self.nodes[0].host.address}:{RPC_PORT}"
        for node in self.nodes[:2]:
            run(f"synod validator sign {change_file} {rpc} --member {node.data_volume()} --member-password-file {PASSWORD_FILE}")
        run(f"synod validator submit {change_file} {rpc} --from alice")


def create_node(name: str) -> Container:
    return Container(
        name=name,
        image="synod",
        host=Host(),
        command=["synod", "node", "--password-file", "/password"],
        environment={"SYNOD_HOME": "/data", "SYNOD_RPC_LISTEN": f"0.0.0.0:{RPC_PORT}", "SYNOD_WEB_LISTEN": f"0.0.0.0:{WEB_PORT}"},
        mounts=[Mount(DIRECTORY / name, "/data"), Mount(PASSWORD_FILE, "/password", True)],
        user=0,
        group=0,
        is_read_only=True,
    )
