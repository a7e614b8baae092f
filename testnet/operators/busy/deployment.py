"""Networks that users found with `synod init` and join by invitation, on hosts at unequal distances."""

import json
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random

from load import RECIPIENT, Client
from network import use_home
from node import PEER_PORT, SYNOD, Node
from oracle import await_no_problem

MEMBER_COUNT = 7
FOLLOWER_COUNT = 2
MINER_COUNT = 8
# The one-way delays between the hosts and the switch. The longest round trip takes 280 ms.
DELAYS_MS = [0, 0, 0, 1, 2, 5, 20, 40, 100]
# The mempool holds about 1,000 transactions of an account, and a mined block takes 30 s.
PAYERS_PER_NODE = 4


class Deployment:
    def __init__(self, cleanup: ExitStack, ordering: str, random: Random, init_flags: list[str]) -> None:
        self.is_mined = ordering == "pow"
        directory = Path(ordering, "data").absolute()
        directory.parent.mkdir()
        use_home(directory.parent)
        if self.is_mined:
            names = [f"miner{index}" for index in range(MINER_COUNT)]
        else:
            names = [f"member{index}" for index in range(MEMBER_COUNT)]
            names += [f"follower{index}" for index in range(FOLLOWER_COUNT)]
        delays_ms = random.sample(DELAYS_MS, len(names))
        self.nodes: list[Node] = []
        for name, delay_ms in zip(names, delays_ms, strict=True):
            self.nodes.append(cleanup.enter_context(closing(Node(directory / name, delay_ms))))
        self.founders = self.nodes[: 1 if self.is_mined else MEMBER_COUNT]
        self.payers = [Client(node, data=b"") for node in self.nodes for _ in range(PAYERS_PER_NODE)]
        # These accounts pay only for the checks, so that they never reach the limit of the mempool.
        self.checkers = [Client(node, data=b"") for node in self.nodes]
        self._found(directory, ordering, init_flags)
        self._join()
        print(f"{ordering}: the hosts' delays are {delays_ms} ms")

    def clients(self) -> list[Client]:
        return self.checkers + self.payers

    def _found(self, directory: Path, ordering: str, init_flags: list[str]) -> None:
        words = [SYNOD, "init", "--ordering", ordering, *init_flags, *self._mining_flags()]
        words += [f"--alloc={client.address}=1000000" for client in self.clients()]
        if self.is_mined:
            words.append(str(self.founders[0].directory))
        else:
            words.append(str(directory))
            words += [f"--node={node.name}={node.host.address}:{PEER_PORT}" for node in self.founders]
        self.founders[0].host.run(" ".join(words))
        for node in self.founders:
            node.start()
        await_no_problem(lambda: find_unready(self.founders))

    def _join(self) -> None:
        inviter = self.founders[0]
        address = f"{inviter.host.address}:{PEER_PORT}"
        output = inviter.host.run(f"{SYNOD} invite --config {inviter.directory}/node.toml --address {address} --json")
        invitation = json.loads(output)["invitation"]
        for node in self.nodes[len(self.founders) :]:
            words = [SYNOD, "init", str(node.directory), "--invitation", invitation, "--json", *self._mining_flags()]
            node.host.run(" ".join(words))
            node.start()
        await_no_problem(lambda: find_unready(self.nodes))

    def _mining_flags(self) -> list[str]:
        return ["--mine", "1", "--reward-to", "0x" + RECIPIENT.hex()] if self.is_mined else []


def find_unready(nodes: list[Node]) -> str | None:
    for node in nodes:
        if not node.status()["ready"]:
            return f"{node.name} is not ready"
    return None
