"""Injects seeded network, host and clock faults into real nodes under load, and checks the recovery from each."""

import argparse
import os
import shlex
import signal
import sys
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from random import Random
from statistics import median

from faults import FAULTS, Plan
from host import create_bridge
from links import check_gossip, check_penalties
from network import Network
from node import SYNOD, NoResult
from oracle import Oracle, Recovery, Violation

ORDERINGS = ["pbft", "bpcon", "paxos", "fast-paxos", "zab", "epaxos", "pow"]
# These durations lie on both sides of the nodes' timeouts.
FAULT_SECONDS = [3, 8, 14, 25, 60]


def main() -> int:
    options = parse_options()
    if options.only_check_arguments:
        return 0
    if os.getpid() != 1:
        sys.exit("run outages.sh, which creates the test's namespaces")
    # Process 1 would otherwise ignore SIGTERM, which a timeout sends.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    create_bridge()
    failure_count = 0
    for ordering in dict.fromkeys(options.ordering or ORDERINGS):
        try:
            recoveries = soak(ordering, options)
        except Violation as violation:
            print(f"✗ {ordering}: {violation}\nreplay with: {replay_command(ordering, options)}")
            failure_count += 1
            continue
        connected = summarise([recovery.connected for recovery in recoveries])
        caught_up = summarise([recovery.caught_up for recovery in recoveries])
        print(f"✓ {ordering}: connected after {connected}, caught up after {caught_up}")
    return 1 if failure_count else 0


def parse_options() -> argparse.Namespace:
    example = "example: outages.sh --ordering pbft --fault outage --seconds 60"
    parser = argparse.ArgumentParser(prog="outages.sh", description=__doc__, epilog=example)
    parser.add_argument("--seed", type=int, default=1, help="chooses the order, victims and sizes of the faults (default: 1)")
    parser.add_argument("--ordering", action="append", choices=ORDERINGS, help="can be repeated (default: all)")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="can be repeated (default: all)")
    parser.add_argument("--rounds", type=int, default=1, help="how often each fault is injected (default: 1)")
    parser.add_argument("--seconds", type=int, help="the duration of each fault (default: 3 to 60, chosen by the seed)")
    parser.add_argument("--rate", type=int, default=10, help="transfers per second (default: 10)")
    parser.add_argument("--only-check-arguments", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    for name in ("rounds", "seconds", "rate"):
        value = getattr(options, name)
        if value is not None and value < 1:
            parser.error(f"--{name} must be at least 1")
    return options


def soak(ordering: str, options: argparse.Namespace) -> list[Recovery]:
    with ExitStack() as cleanup:
        network = Network(cleanup, ordering, options.seed, options.rate)
        try:
            return list(inject_faults(network, ordering, options))
        except Violation:
            for node in network.nodes:
                with suppress(NoResult):
                    status = node.status()
                    print(f"{node.name}: block {status['head']['height']}, {status['peers']} peers, {status['facts']}")
            raise


def inject_faults(network: Network, ordering: str, options: argparse.Namespace) -> Iterator[Recovery]:
    random = Random(f"{ordering} {options.seed}")
    names = (options.fault or list(FAULTS)) * options.rounds
    random.shuffle(names)
    oracle = Oracle(network)
    oracle.await_recovery()
    for name in names:
        victim = random.choice(network.nodes)
        description = FAULTS[name](Plan(network, victim, options.seconds or random.choice(FAULT_SECONDS), random))
        print(f"{ordering}: {victim.name} {description}")
        recovery = oracle.await_recovery()
        print(f"  connected after {recovery.connected:.1f} s, caught up after {recovery.caught_up:.1f} s")
        oracle.check_time(recovery)
        if not network.is_mined:
            oracle.check_quorum_without(random.choice(network.others(victim)))
        check_penalties(network.nodes, had_timeouts=True)
        yield recovery
    network.load.close()
    check_gossip(network.clients)


def summarise(seconds: list[float]) -> str:
    return f"{median(seconds):.1f} s (median; at worst {max(seconds):.1f} s)"


def replay_command(ordering: str, options: argparse.Namespace) -> str:
    words = ["env", f"SYNOD={SYNOD}", "testnet/operators/outages.sh", f"--ordering={ordering}"]
    words += [f"--fault={name}" for name in options.fault or []]
    for name in ("seed", "rounds", "seconds", "rate"):
        value = getattr(options, name)
        if value is not None:
            words.append(f"--{name}={value}")
    return shlex.join(words)


if __name__ == "__main__":
    sys.exit(main())
