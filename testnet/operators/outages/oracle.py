"""Checks what must hold after a fault has healed. The oracle sees only what the nodes tell their clients."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from network import Network
from node import Node, NoResult

MEMBER_RECONNECTION_SECONDS = 15
# Miners redial with a back-off of up to 30 s.
MINER_RECONNECTION_SECONDS = 45
RECOVERY_SECONDS = 60


class Violation(Exception):
    """Synod broke a guarantee."""


@dataclass(frozen=True)
class Recovery:
    """The seconds from the healing until all nodes stayed connected, and until they had executed every transaction."""

    connected: float
    caught_up: float


class Oracle:
    def __init__(self, network: Network) -> None:
        self.network = network
        self.expected_peers = len(network.nodes) - 1
        self.block = "latest" if network.is_mined else "settled"
        self.newest_connection = 0.0
        self.final_blocks: dict[int, str] = {}

    def await_recovery(self) -> Recovery:
        healed = time.monotonic()
        find_missing = self._expect_transactions(self.network.nodes)
        await_no_problem(self._find_disconnected)
        await_no_problem(lambda: find_missing() or self._find_disconnected())
        caught_up = time.monotonic() - healed
        recovery = Recovery(max(0.0, self.newest_connection - healed), caught_up)
        await_no_problem(self._find_fork)
        await_no_problem(self._find_missing_gossip)
        return recovery

    def check_time(self, recovery: Recovery) -> None:
        limit = MINER_RECONNECTION_SECONDS if self.network.is_mined else MEMBER_RECONNECTION_SECONDS
        if recovery.connected > limit:
            raise Violation(f"reconnecting took {recovery.connected:.0f} s, and may take {limit} s")

    def check_quorum_without(self, absent: Node) -> None:
        """While one member is frozen, a block becomes final only if all other members vote."""
        with absent.frozen():
            await_no_problem(self._expect_transactions(self.network.others(absent)), f"while {absent.name} was frozen, ")
        self.await_recovery()

    def _expect_transactions(self, nodes: Sequence[Node]) -> Callable[[], str | None]:
        """Expects each of `nodes` to execute everything that any of them has acknowledged, and one more transaction."""
        counts = {client: client.acknowledged_count + 1 for client in self.network.clients if client.node in nodes}

        def find_missing() -> str | None:
            for client, expected in counts.items():
                for node in nodes:
                    executed = client.executed_count(node, self.block)
                    if executed < expected:
                        return f"{node.name} has executed {executed} of {expected} transactions sent to {client.node.name}"
            return None

        return find_missing

    def _find_disconnected(self) -> str | None:
        for node in self.network.nodes:
            if node.process and node.process.poll() is not None:
                raise Violation(f"{node.name} has exited with code {node.process.returncode}")
            asked = time.monotonic()
            peers = node.call("synod_peers")
            # A dead connection can be replaced between two polls, so only its successor's age shows the time.
            for peer in peers:
                self.newest_connection = max(self.newest_connection, asked - peer["connected_ms"] / 1000)
            peer_count = len(peers)
            if peer_count < self.expected_peers:
                return f"{node.name} has {peer_count} of {self.expected_peers} peers"
        return None

    def _find_missing_gossip(self) -> str | None:
        for node in self.network.nodes:
            if node.gossip_peers() < self.expected_peers:
                return f"{node.name} does not gossip with all its peers"
        return None

    def _find_fork(self) -> str | None:
        nodes = self.network.nodes
        tips = [node.call("synod_block", self.block) for node in nodes]
        lowest = min(tips, key=lambda block: block["height"])
        if self.network.is_mined:
            return None if all(tip["hash"] == lowest["hash"] for tip in tips) else "the miners have different tips"
        self.final_blocks.setdefault(lowest["height"], lowest["hash"])
        for node in nodes:
            # A block's hash covers its ancestors, so only the previous check's block needs to be compared again.
            for height in sorted(self.final_blocks)[-2:]:
                if node.call("synod_block", height)["hash"] != self.final_blocks[height]:
                    raise Violation(f"fork: {node.name} has another final block at height {height}")
            # A member that returned to a view that it had left would contradict its own view change.
            if evidence := node.call("synod_evidence"):
                raise Violation(f"contradicted vote: {node.name} has the evidence {evidence}")
        return None


def attempt(find_problem: Callable[[], str | None]) -> str | None:
    try:
        return find_problem()
    except NoResult as error:
        return str(error)


def await_no_problem(find_problem: Callable[[], str | None], context: str = "", seconds: int = RECOVERY_SECONDS) -> None:
    deadline = time.monotonic() + seconds
    while problem := attempt(find_problem):
        if time.monotonic() > deadline:
            raise Violation(f"no recovery within {seconds} s: {context}{problem}")
        time.sleep(0.3)
