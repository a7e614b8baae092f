"""Checks the links between honest nodes: no node bans or penalises another, and gossip works on every open connection."""

import time
from collections.abc import Sequence
from contextlib import suppress

from load import Client
from node import Node, NoResult
from oracle import RECOVERY_SECONDS, Violation

TIMEOUT = 'reason="slow"'
# Every other reason for refusing a connection is a ban.
REFUSALS_WITHOUT_BAN = {'reason="incoming"', 'reason="silent"', 'reason="closed"'}
GOSSIP_RECEIVED = 'direction="in",class="gossip_transactions"'
GOSSIP_FAILED = 'class="gossip",reason="stream_failed"'
# The other links are cut for this long at most, which is too short to end their connections.
GOSSIP_SECONDS = 5


def check_penalties(nodes: Sequence[Node], had_timeouts: bool) -> None:
    """`had_timeouts` says that the test has kept a node from responding."""
    for node in nodes:
        for reason, count in node.metric("synod_network_refused_total").items():
            if reason not in REFUSALS_WITHOUT_BAN:
                raise Violation(f"{node.name} has banned honest peers {count} times ({reason})")
        if count := node.metric("synod_network_dropped_total").get(GOSSIP_FAILED):
            raise Violation(f"{node.name} has closed {count} connections whose gossip had failed")
        for reason, count in node.metric("synod_network_demerits_total").items():
            if not (had_timeouts and reason == TIMEOUT):
                raise Violation(f"{node.name} has penalised honest peers {count} times ({reason})")


def check_gossip(clients: Sequence[Client]) -> None:
    """Checks each direction of each connection. Needs one client for each node, and no other load."""
    nodes = {client.node.status()["peer_id"]: client.node for client in clients}
    for client in clients:
        await_no_gossip(list(nodes.values()))
        peers = [nodes[peer["peer_id"]] for peer in client.node.call("synod_peers")]
        # A relayed message would hide a broken link.
        for peer in peers:
            peer.host.drop(f"ip saddr != {client.node.host.address}")
        unreached = find_unreached(client, peers)
        for peer in peers:
            peer.host.end_outage()
        connected = [nodes[peer["peer_id"]] for peer in client.node.call("synod_peers")]
        if names := [peer.name for peer in unreached if peer in connected]:
            raise Violation(f"the gossip of {client.node.name} does not reach its connected peers {', '.join(names)}")


def find_unreached(client: Client, peers: Sequence[Node]) -> list[Node]:
    before = {peer: gossip_count(peer) for peer in peers}
    unreached = list(peers)
    deadline = time.monotonic() + GOSSIP_SECONDS
    while unreached and time.monotonic() < deadline:
        with suppress(NoResult):
            client.pay()
        time.sleep(0.3)
        unreached = [peer for peer in unreached if gossip_count(peer) == before[peer]]
    return unreached


def await_no_gossip(nodes: Sequence[Node]) -> None:
    deadline = time.monotonic() + RECOVERY_SECONDS
    previous = None
    while (counts := [gossip_count(node) for node in nodes]) != previous:
        if time.monotonic() > deadline:
            raise Violation(f"the nodes still gossip transactions {RECOVERY_SECONDS} s after the last payment")
        previous = counts
        time.sleep(2)


def gossip_count(node: Node) -> int:
    return node.metric("synod_network_messages_total").get(GOSSIP_RECEIVED, 0)
