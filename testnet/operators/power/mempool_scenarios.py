"""Cuts the power of a node that has acknowledged transactions. `Node.check_recovery` looks for each of them afterwards."""

from concurrent.futures import Future, ThreadPoolExecutor, wait

from checks import until
from network import Network
from node import Node

POOL_LOG = "*/pool.log"
BEFORE_FIRST_SYNC = 1
# The time in which a node with a stalled sync can show that it responds too early. A correct node does not respond.
EARLY_RESPONSE_SECONDS = 0.3


def mempool(network: Network, rounds: int | None) -> None:
    """Submits transactions in every way that leads to an acknowledgement.

    Nonce 0 is submitted last. Until then no block can include the transactions, so only `pool.log` keeps them.
    """
    payees = []
    for _ in range(rounds or 2):
        for submit in (submit_once, submit_after_gossip, submit_during_sync, submit_after_kill):
            node = network.random.choice(network.nodes)
            payees.append(network.new_payee())
            transaction = sign(network, payees[-1], nonce=len(payees))
            submit(network, node, transaction)
            network.cut([node], commit_metadata=network.random.random() < 0.5, step=submit.__name__)
            node.submit(transaction)
    network.cut(network.machines, commit_metadata=False)
    payees.append(network.new_payee())
    network.nodes[0].submit(sign(network, payees[-1], nonce=0))
    network.check_paid_once(payees)


def submit_once(network: Network, node: Node, transaction: str) -> None:
    node.submit(transaction)


def submit_after_gossip(network: Network, node: Node, transaction: str) -> None:
    """Submits a duplicate of a transaction that the node has from a peer, and has therefore not written yet."""
    peer = next(peer for peer in network.nodes if peer is not node)
    identifier = peer.submit(transaction)
    until("the transaction is gossiped", lambda: node.knows(identifier))
    node.submit(transaction)


def submit_during_sync(network: Network, node: Node, transaction: str) -> None:
    """Submits a duplicate while the original is written but not synced."""
    original = submit_until_stalled(node, transaction)
    duplicate = submit_in_background(node, transaction)
    wait([original, duplicate], EARLY_RESPONSE_SECONDS)


def submit_after_kill(network: Network, node: Node, transaction: str) -> None:
    """Submits a duplicate to a restarted node, which has read the unsynced original from the page cache."""
    submit_until_stalled(node, transaction)
    node.kill()
    node.start()
    network.await_agreement()
    node.submit(transaction)


def submit_until_stalled(node: Node, transaction: str) -> Future[str]:
    node.arm(POOL_LOG, BEFORE_FIRST_SYNC)
    response = submit_in_background(node, transaction)
    until(f"{node.name} syncs pool.log", node.is_stalled)
    return response


def submit_in_background(node: Node, transaction: str) -> Future[str]:
    client = ThreadPoolExecutor(1)
    response = client.submit(node.submit, transaction)
    client.shutdown(wait=False)
    return response


def sign(network: Network, payee: str, nonce: int) -> str:
    payment = ["--from", network.payer, "--to", payee, "1wei", "--nonce", nonce, "--max-fee", "9gwei", "--tip", "1gwei"]
    signed = network.wallet.run("wallet", "sign", *payment, "--genesis", network.nodes[0].folder / "genesis.json")
    return str(signed["raw"])
