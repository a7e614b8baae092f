"""A production network under load. A test network would hide faults behind its short timeouts."""

import os
import subprocess
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from random import Random

from load import Client, mine_block, repeating
from node import PEER_PORT, SYNOD, Node

BLOCK_SECONDS = 2


class Network:
    def __init__(self, cleanup: ExitStack, ordering: str, seed: int, rate: float) -> None:
        self.is_mined = ordering == "pow"
        directory = Path(ordering, "data").absolute()
        directory.parent.mkdir()
        # Each committee can spare exactly one member.
        node_count = 3 if ordering in ("paxos", "zab") else 4
        self.nodes = [cleanup.enter_context(closing(Node(directory / f"node{index}"))) for index in range(node_count)]
        self.clients = [Client(node) for node in self.nodes]
        self._create(directory, ordering)
        self.load = cleanup.enter_context(ExitStack())
        for client in self.clients:
            client.node.start()
            self.load.enter_context(repeating(client.pay, node_count / rate))
        if self.is_mined:
            cleanup.enter_context(repeating(partial(mine_block, self.nodes, Random(seed)), BLOCK_SECONDS))

    def others(self, node: Node) -> list[Node]:
        return [other for other in self.nodes if other is not node]

    def _create(self, directory: Path, ordering: str) -> None:
        use_home(directory.parent)
        words = [SYNOD, "init", str(directory), "--ordering", ordering]
        words += [f"--node={node.name}={node.host.address}:{PEER_PORT}" for node in self.nodes]
        words += [f"--alloc={client.address}=1000000" for client in self.clients]
        if self.is_mined:
            words += ["--spacing", str(BLOCK_SECONDS), "--difficulty", "1000", "--half-life", "86400"]
        subprocess.check_call(words, stdout=subprocess.DEVNULL)


def use_home(directory: Path) -> None:
    """Gives all later commands a home directory and a password inside `directory`."""
    password_file = directory / "password"
    password_file.touch(mode=0o600)
    password_file.write_text("the password of the soak\n")
    os.environ["SYNOD_PASSWORD_FILE"] = str(password_file)
    os.environ["SYNOD_HOME"] = str(directory / "home")
