"""Cuts the power of a node that takes snapshots, raises its pruning height and removes segments of its block log."""

import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple

from checks import require, until
from network import Network
from node import Node

KEPT_BLOCKS = 40
SNAPSHOT_EVERY = 20
# A node removes a segment only from a longer block log.
KEPT_SEGMENTS = 3
# About 140 transactions with this data fill a log segment.
BALLAST = "0x" + "00" * 120_000
MOST_BATCHES_PER_CUT = 1500


class Step(NamedTuple):
    """A background job's syncs, the number of their moments, and the load that starts the job."""

    pattern: str
    moment_count: int
    needs_ballast: bool = False


STEPS = [
    Step("*/pool.log.new", 2, needs_ballast=True),
    Step("scrubber:*/blocks*", 8, needs_ballast=True),
    Step("snapshots:*/snapshots*", 8),
    Step("*/index/past*", 4),
    Step("snapshots:*/data?(/floor*)", 4),
    Step("snapshots:*/blocks*", 4),
]


def pruning(network: Network, rounds: int | None) -> None:
    """Cuts at every moment of each step. Finally the node must rebuild its index from what it has kept."""
    node = network.random.choice(network.nodes)
    enable_pruning(node)
    network.await_agreement()
    first_segment = min(node.folder.glob("blocks/*.seg"))
    for step in STEPS:
        moments = network.random.sample(range(1, step.moment_count + 1), step.moment_count)
        for moment in moments[:rounds]:
            node.arm(step.pattern, moment)
            grow_until_stalled(node, step)
            network.cut([node], commit_metadata=network.random.random() < 0.5)
            check_kept_blocks(network, node)
    until("the first segment is removed", lambda: not first_segment.exists())

    node.kill()
    shutil.rmtree(node.folder / "index")
    node.start()
    network.await_agreement()
    check_kept_blocks(network, node)


def enable_pruning(node: Node) -> None:
    node.kill()
    path = node.folder / "node.toml"
    others = re.sub(r"(?ms)^\[(storage|sync)\].*?(?=^\[|\Z)", "", path.read_text())
    path.write_text(f"{others}\n[storage]\nkeep = {KEPT_BLOCKS}\n[sync]\nsnapshot_every = {SNAPSHOT_EVERY}\n")
    node.disk.flush()
    node.start()


def grow_until_stalled(node: Node, step: Step) -> None:
    senders = node.call("eth_accounts")[1:]
    large_batch = [{"from": sender, "to": sender, "data": BALLAST, "gas": hex(2_000_000)} for sender in senders]
    small_batch = [{"from": senders[0], "to": senders[0], "gas": hex(21_000)}]

    def send_batch() -> bool:
        segment_count = len(list(node.folder.glob("blocks/*.seg")))
        batch = large_batch if step.needs_ballast or segment_count <= KEPT_SEGMENTS else small_batch
        with ThreadPoolExecutor(len(batch)) as clients:
            responses = clients.map(partial(node.poll, "eth_sendTransaction"), batch)
        # Earlier transactions may be pruned, so only the newest must be found after the cut.
        node.acknowledged = {identifier for identifier in responses if identifier}
        return bool(node.acknowledged) or node.is_stalled()

    for _ in range(MOST_BATCHES_PER_CUT):
        until(f"{node.name} accepts a transaction", send_batch)
        if node.is_stalled():
            break
    require(node.is_stalled(), f"{node.name} never reached the sync {step.pattern}")


def check_kept_blocks(network: Network, node: Node) -> None:
    """Compares the blocks and the old state that the node must keep with those of an unpruned peer."""
    peer = next(peer for peer in network.nodes if peer is not node)
    sender = node.call("eth_accounts")[1]
    network.await_idle()
    head = node.status()["head"]["height"]
    for height in range(max(1, head - KEPT_BLOCKS + 1), head + 1):
        hashes = {one.call("synod_block", height)["hash"] for one in (node, peer)}
        balances = {one.call("synod_account", sender, height)["balance"] for one in (node, peer)}
        require(len(hashes) == 1 and len(balances) == 1, f"{node.name} differs from {peer.name} at block {height}")
