"""Cuts the power of real nodes and of the wallet around each sync, and checks that nothing is lost or paid twice."""

import argparse
import os
import shlex
import signal
import subprocess
import sys
import time
import traceback
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass

from checks import Violation, require
from disk import MOUNTS
from machine import PASSWORD_FILE, SYNOD, SYNOD_0_4
from member_scenarios import change_file, key_change, rejoin, votes
from mempool_scenarios import mempool
from network import Network
from pruning_scenario import pruning
from self_checks import check_cut, check_guard
from wallet_scenarios import migration, payment_list, payments


@dataclass(frozen=True)
class Fault:
    """A planted fault: the syncs to drop, and the start of the violation that the scenario must then report."""

    pattern: str
    violation: str


@dataclass(frozen=True)
class Scenario:
    play: Callable[[Network, int | None], None]
    has_encrypted_keys: bool = False
    fault: Fault | None = None


SCENARIOS = {
    "payments": Scenario(payments),
    "list": Scenario(payment_list),
    "migration": Scenario(migration),
    "mempool": Scenario(mempool),
    "votes": Scenario(votes),
    "key": Scenario(key_change, has_encrypted_keys=True),
    "plain-key": Scenario(key_change),
    "rejoin": Scenario(rejoin),
    "change-file": Scenario(change_file),
    "pruning": Scenario(pruning),
    "unsynced-wallet": Scenario(payments, fault=Fault("*.journal", "repeated payment")),
    "unsynced-votes": Scenario(votes, fault=Fault("*/votes/*.seg", "lost votes")),
    "unsynced-blocks": Scenario(votes, fault=Fault("*/blocks/*.seg", "lost final block")),
    "unsynced-mempool": Scenario(mempool, fault=Fault("*/pool.log", "lost transaction")),
}
ORDERINGS = ["pbft", "bpcon", "paxos", "fast-paxos", "zab", "epaxos"]


def main() -> int:
    options = parse_options()
    if options.only_check_arguments:
        return 0
    require(os.getpid() == 1, "run power.sh, which creates the test's namespaces")
    # Process 1 would otherwise ignore SIGTERM, which a timeout sends.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    names = options.scenarios or list(SCENARIOS)
    try:
        prepare()
    except Exception:
        report_failure(names, options)
        return 1
    failure_count = 0
    for name in names:
        try:
            run(name, options)
        except KeyboardInterrupt:
            report_failure([name], options)
            return 130
        except Exception:
            report_failure([name], options)
            failure_count += 1
    return 1 if failure_count else 0


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="power.sh", description=__doc__)
    parser.add_argument("scenarios", nargs="*", metavar="SCENARIO", help=f"{', '.join(SCENARIOS)} (default: all)")
    parser.add_argument("--seed", type=int, default=1, help="chooses the machines and the order of the cuts (default: 1)")
    parser.add_argument("--rounds", type=int, help="the most repetitions of each operation (default: until every moment is cut)")
    parser.add_argument("--ordering", choices=ORDERINGS, default="pbft", help="the consensus protocol (default: pbft)")
    parser.add_argument("--verbose", action="store_true", help="also list the cuts of scenarios that pass")
    parser.add_argument("--only-check-arguments", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    for name in options.scenarios:
        if name not in SCENARIOS:
            parser.error(f"there is no scenario {name}; choose from {', '.join(SCENARIOS)}")
    if options.rounds is not None and options.rounds < 1:
        parser.error("--rounds must be at least 1")
    return options


def prepare() -> None:
    subprocess.check_call(["ip", "link", "set", "lo", "up"])
    MOUNTS.mkdir()
    subprocess.check_call(["mount", "-t", "tmpfs", "mounts", MOUNTS])
    PASSWORD_FILE.touch(mode=0o600)
    PASSWORD_FILE.write_text("the password of the power test\n")
    check_guard()
    check_cut()


def run(name: str, options: argparse.Namespace) -> None:
    scenario = SCENARIOS[name]
    began = time.monotonic()
    with ExitStack() as cleanup:
        network = Network(cleanup, f"{name} {options.seed}")
        try:
            if scenario.has_encrypted_keys:
                network.create_production_network(options.ordering)
            else:
                network.create_test_network(options.ordering)
            outcome = play(scenario, network, options.rounds)
        except BaseException:
            print(*(node.log_tail() for node in network.nodes), *network.cuts, sep="\n")
            print(*(node.describe_status() for node in network.nodes), sep="\n")
            raise
    if options.verbose:
        print(*network.cuts, sep="\n")
    print(f"✓ {name}: {outcome} ({time.monotonic() - began:.0f} s)")


def play(scenario: Scenario, network: Network, rounds: int | None) -> str:
    """Plays a scenario, and describes its success. With a planted fault, only the expected violation is a success."""
    fault = scenario.fault
    if fault:
        for machine in network.machines:
            machine.drop_syncs(fault.pattern)
    network.start()
    try:
        scenario.play(network, rounds)
    except Violation as violation:
        if fault and str(violation).startswith(fault.violation):
            return f"caught the planted fault: {violation}"
        raise
    require(not fault, "the planted fault was not caught")
    network.check_health()
    # The first rounds only count the syncs, so a shortened scenario may hit none.
    require(network.cuts_at_syncs or rounds, "no cut has hit a sync")
    missed = f"; {network.missed_cuts} more were planned for syncs that did not recur" if network.missed_cuts else ""
    return f"{len(network.cuts)} cuts, {network.cuts_at_syncs} of them at a sync{missed}"


def report_failure(names: list[str], options: argparse.Namespace) -> None:
    traceback.print_exc()
    words = ["env", f"SYNOD={SYNOD}", f"SYNOD_0_4={SYNOD_0_4}", "testnet/operators/power.sh", *names]
    words += ["--seed", str(options.seed), "--ordering", options.ordering]
    if options.rounds:
        words += ["--rounds", str(options.rounds)]
    print(f"failed; replay with: {shlex.join(words)}", file=sys.stderr)


if __name__ == "__main__":
    sys.exit(main())
