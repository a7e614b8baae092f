"""Loads networks that have the default settings, and checks that honest nodes do not harm each other.

A committee has seven members and two followers, and a mined network has eight miners. The load has three phases:

- calls: every RPC method and probe is called at the default rate limit, at nodes that the seed chooses.
- payments: single payments arrive at all nodes.
- bursts: one node takes payments while all others stall, and another node then gets that gossip at once. A small machine
  thus reaches rates that it could not sustain for the whole network.

Every kind of subscription stays open meanwhile. Afterwards, no node may have banned or penalised a peer, the members must
have kept their connections, and gossip, votes and downloads must still work.
"""

import argparse
import math
import os
import shlex
import signal
import sys
import time
from contextlib import ExitStack
from functools import partial
from random import Random

from calls import all_calls, call_repeatedly
from deployment import Deployment
from host import create_bridge
from links import check_gossip, check_penalties
from load import Client, repeating
from node import SYNOD, Node, NoResult
from oracle import Violation, await_no_problem
from subscriptions import subscribed

ORDERINGS = ["pbft", "bpcon", "paxos", "fast-paxos", "zab", "epaxos", "pow"]
PHASES = ["calls", "payments", "bursts"]
SECONDS_PER_METHOD = 0.5
# These calls make a node query its peers, so their effect depends on its distance. They are made at every node.
CALLS_THAT_QUERY_PEERS = {"synod_readIndex", "synod_readiness", "/ready/to-stop"}
PAYMENT_SECONDS = 20
BURST_COUNT = 3
# A burst and its relay must end before the stalled nodes' connections count as dead.
BURST_SECONDS = 5
RELAY_SECONDS = 2
# Within this time, a network with the default interval fails to mine a block once in 20,000 runs.
BLOCK_SECONDS = 300


def main() -> int:
    options = parse_options()
    if options.only_check_arguments:
        return 0
    if os.getpid() != 1:
        sys.exit("run busy.sh, which creates the test's namespaces")
    # Process 1 would otherwise ignore SIGTERM, which a timeout sends.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    create_bridge()
    failure_count = 0
    for ordering in dict.fromkeys(options.ordering or ORDERINGS):
        try:
            soak(ordering, options)
            print(f"✓ {ordering}")
        except (Violation, NoResult) as problem:
            print(f"✗ {ordering}: {problem}\nreplay with: {replay_command(ordering, options)}")
            failure_count += 1
    return 1 if failure_count else 0


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="busy.sh",
        description=__doc__,
        epilog="example: busy.sh --ordering pbft --phase calls",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--seed", type=int, default=1, help="chooses the distances and the loaded nodes (default: 1)")
    parser.add_argument("--ordering", action="append", choices=ORDERINGS, help="can be repeated (default: all)")
    parser.add_argument("--phase", action="append", choices=PHASES, help="can be repeated (default: all)")
    parser.add_argument("--rate", type=int, default=400, help="the most payments per second (default: 400)")
    parser.add_argument("--difficulty", type=int, help="hashes per block, for a machine whose miners get no processor time")
    parser.add_argument("--only-check-arguments", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.rate < 1:
        parser.error("--rate must be at least 1")
    return options


def soak(ordering: str, options: argparse.Namespace) -> None:
    random = Random(f"{ordering} {options.seed}")
    phases = options.phase or PHASES
    init_flags = [f"--difficulty={options.difficulty}"] if options.difficulty and ordering == "pow" else []
    with ExitStack() as cleanup:
        deployment = Deployment(cleanup, ordering, random, init_flags)
        await_no_problem(partial(find_missing_member, deployment, since=math.inf))
        connected = time.monotonic()
        with subscribed(random.choice(deployment.nodes)):
            for client in deployment.checkers:
                client.pay()
            if "calls" in phases:
                call_every_method(deployment, random)
            if "payments" in phases:
                count = pay(deployment.payers, options.rate, PAYMENT_SECONDS)
                print(f"  {count / PAYMENT_SECONDS:.0f} payments per second")
            check_penalties(deployment.nodes, had_timeouts=False)
            if "bursts" in phases:
                for _ in range(BURST_COUNT):
                    await_no_problem(partial(find_missing_transactions, deployment))
                    send_burst(deployment, random, options.rate)
            await_no_problem(partial(find_missing_transactions, deployment))
        check_links(deployment, connected, had_timeouts="bursts" in phases)
        check_progress(deployment)


def call_every_method(deployment: Deployment, random: Random) -> None:
    calls = {client.node: all_calls(client) for client in deployment.checkers}
    names = list(calls[deployment.nodes[0]])
    random.shuffle(names)
    call_count = 0
    with repeating(random.choice(deployment.checkers).pay, 0.2):
        for name in names:
            nodes = deployment.nodes if name in CALLS_THAT_QUERY_PEERS else [random.choice(deployment.nodes)]
            for node in nodes:
                call_count += call_repeatedly(node, *calls[node][name], SECONDS_PER_METHOD)
    print(f"  {call_count} calls of {len(names)} methods and probes")


def send_burst(deployment: Deployment, random: Random, rate: int) -> None:
    sender, relay, *others = random.sample(deployment.nodes, len(deployment.nodes))
    with ExitStack() as stalls:
        for node in others:
            stalls.enter_context(node.frozen())
        with relay.frozen():
            count = pay([payer for payer in deployment.payers if payer.node is sender], rate, BURST_SECONDS)
        time.sleep(RELAY_SECONDS)
    print(f"  a burst of {count} payments from {sender.name} to {relay.name}")


def pay(payers: list[Client], rate: int, seconds: int) -> int:
    """Returns the number of payments that the nodes have accepted."""
    before = sum(payer.acknowledged_count for payer in payers)
    with ExitStack() as load:
        for payer in payers:
            load.enter_context(repeating(payer.pay, len(payers) / rate))
        time.sleep(seconds)
    return sum(payer.acknowledged_count for payer in payers) - before


def check_links(deployment: Deployment, connected: float, had_timeouts: bool) -> None:
    """Reports all kinds of harm, because the most frequent one would hide the others."""
    problems = [find_missing_member(deployment, since=connected)]
    for check in (partial(check_penalties, deployment.nodes, had_timeouts), partial(check_gossip, deployment.checkers)):
        try:
            check()
        except Violation as violation:
            problems.append(str(violation))
    if any(problems):
        raise Violation("; ".join(filter(None, problems)))


def find_missing_member(deployment: Deployment, since: float) -> str | None:
    """Expects the members to have kept their connections since a moment. Other nodes replace their peers at will."""
    names = {member.status()["peer_id"]: member.name for member in deployment.founders}
    for node in deployment.founders:
        asked = time.monotonic()
        kept = {peer["peer_id"] for peer in node.call("synod_peers") if asked - peer["connected_ms"] / 1000 <= since}
        for peer_id, name in names.items():
            if name != node.name and peer_id not in kept:
                return f"{node.name} has not stayed connected to {name}"
    return None


def find_missing_transactions(deployment: Deployment) -> str | None:
    block = "pending" if deployment.is_mined else "latest"
    for node in deployment.nodes:
        for client in deployment.clients():
            count = int(node.call("eth_getTransactionCount", client.address, block), 16)
            if count < client.acknowledged_count:
                return f"{node.name} has {count} of {client.acknowledged_count} transactions sent to {client.node.name}"
    return None


def check_progress(deployment: Deployment) -> None:
    await_no_problem(partial(find_missing_transactions, deployment))
    if deployment.is_mined:
        height = max(node.status()["head"]["height"] for node in deployment.nodes)
        await_no_problem(partial(find_node_below, deployment, height + 1), seconds=BLOCK_SECONDS)
    else:
        for node in deployment.founders:
            await_no_problem(partial(find_silent_member, node))


def find_node_below(deployment: Deployment, height: int) -> str | None:
    for node in deployment.nodes:
        if node.status()["head"]["height"] < height:
            return f"{node.name} does not have block {height}"
    return None


def find_silent_member(node: Node) -> str | None:
    node.call("synod_readIndex")
    for member in node.call("synod_readiness")["members"]:
        if not member["votes"]:
            return f"{node.name} does not hear that {member['name']} votes"
    return None


def replay_command(ordering: str, options: argparse.Namespace) -> str:
    words = ["env", f"SYNOD={SYNOD}", "testnet/operators/busy.sh", f"--ordering={ordering}"]
    words += [f"--phase={name}" for name in options.phase or []]
    for name in ("seed", "rate", "difficulty"):
        value = getattr(options, name)
        if value is not None:
            words.append(f"--{name}={value}")
    return shlex.join(words)


if __name__ == "__main__":
    sys.exit(main())
