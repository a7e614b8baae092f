"""Upgrades a network of the previous release one node at a time, as docs/upgrade.md says, while the old wallet pays.

Halfway, two nodes run each release, so every quorum needs both. Each release must then lead the committee, or mine a
block, and a lagging node of each release must catch up from the other release alone. Once all are upgraded, they go back
to the previous release. At the end, all nodes have one chain, none has penalised another, and every payment has arrived
exactly once.

While the releases are mixed, the committee does not change, and no node downloads a snapshot.
"""

from checks import Failure, eventually, require
from load import Load
from network import Network
from node import Node

# A member gets a few missing blocks through the consensus protocol. Beyond 64, it downloads headers, and then blocks.
MEMBER_LAG_BLOCKS = 80
MINER_LAG_BLOCKS = 10
MAX_ELECTIONS = 20


def run(network: Network) -> None:
    with Load(network, network.old) as load:
        load.await_progress("before the upgrade")
        # The releases alternate, because most protocols pass the lead to a neighbour in the committee's list.
        for node in network.nodes[1::2]:
            upgrade(network, load, node)

        if network.ordering == "pow":
            await_blocks_of_both_releases(network)
        elif network.ordering != "epaxos":
            let_both_releases_lead(network, load)
        for release in (network.old, network.new):
            lagging, sibling = (node for node in network.nodes if node.release == release)
            catch_up_from_other_release(network, load, lagging, sibling)

        for node in network.nodes[0::2]:
            upgrade(network, load, node)
        for node in network.nodes:
            downgrade(network, load, node)
        load.finish()
    network.check_harmony()


def upgrade(network: Network, load: Load, node: Node) -> None:
    node.await_probe("to-stop")
    node.restart(network.new)
    load.await_progress(f"after the upgrade of {node.name}")


def downgrade(network: Network, load: Load, node: Node) -> None:
    node.await_probe("to-stop")
    node.restart(network.old)
    load.await_progress(f"after the downgrade of {node.name}")


def let_both_releases_lead(network: Network, load: Load) -> None:
    yet_to_lead = {network.old, network.new}
    for _ in range(MAX_ELECTIONS):
        leader = network.await_leader()
        load.await_progress(f"after {leader} has taken the lead")
        # A leader that the others had to replace has proven nothing.
        if network.await_leader() is leader:
            yet_to_lead.discard(leader.release)
        if not yet_to_lead:
            return
        # A member that has waited for an election keeps a longer timeout for up to a minute (GEN-14). Under Paxos and
        # Fast Paxos, the member that restarted last therefore tends to win, so two members of one release can keep
        # taking turns. A restart gives the same advantage to the members that should lead next.
        for node in network.nodes:
            if node is not leader and node.release in yet_to_lead:
                node.await_probe("to-stop")
                node.restart(node.release)
        leader.await_probe("to-stop")
        leader.stop()
        load.await_progress(f"without {leader}")
        leader.start(leader.release)
        leader.await_probe("voting")
    names = " or the ".join(release.name for release in yet_to_lead)
    raise Failure(f"no member of the {names} release kept the lead in {MAX_ELECTIONS} elections")


def await_blocks_of_both_releases(network: Network) -> None:
    observer = network.nodes[0]
    first_height = observer.height() + 1
    releases = {node.status()["mining"]["reward_to"]: node.release.name for node in network.nodes}

    def check() -> None:
        blocks = [observer.call("synod_block", height) for height in range(first_height, observer.height() + 1)]
        miners = {releases[block["commitment"]["fee_recipient"]] for block in blocks}
        require(len(miners) == 2, f"the releases that mined its last {len(blocks)} blocks are {sorted(miners)}")

    eventually(f"both releases extend the chain of {observer}", check)
    print("  both releases mine one chain")


def catch_up_from_other_release(network: Network, load: Load, lagging: Node, sibling: Node) -> None:
    """`sibling` is the other node of the lagging node's release."""
    source = next(node for node in network.nodes if node.release != lagging.release)
    lagging.await_probe("to-stop")
    lagging.stop()
    lag = MINER_LAG_BLOCKS if network.ordering == "pow" else MEMBER_LAG_BLOCKS
    height = source.height() + lag
    source.await_height(height)

    # With the sibling stopped, only the other release has the blocks, and a quorum needs the lagging node's vote.
    sibling.stop()
    lagging.start(lagging.release)
    lagging.await_height(height)
    load.await_progress(f"after {lagging} has caught up from the {source.release.name} release")
    sibling.start(sibling.release)
    sibling.await_probe("voting")
