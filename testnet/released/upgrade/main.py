"""Runs one scenario under each requested ordering, each time on a new network. upgrade.sh sets OLD and SYNOD."""

import argparse
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import network_scenario
import stall_scenario
import wallet_scenario
from checks import Failure
from network import Network
from release import Release

COMMITTEE_ORDERINGS = ["pbft", "bpcon", "paxos", "fast-paxos", "zab", "epaxos"]
SHOWN_LOG_LINES = 8


@dataclass(frozen=True)
class Scenario:
    summary: str
    run: Callable[[Network], None]
    orderings: list[str]
    default_orderings: list[str]


SCENARIOS = {
    "network": Scenario(
        "upgrades a network of the previous release under load, one node at a time",
        network_scenario.run,
        orderings=[*COMMITTEE_ORDERINGS, "pow"],
        default_orderings=[*COMMITTEE_ORDERINGS, "pow"],
    ),
    "wallet": Scenario(
        "finishes the payments of the previous release's wallet with the new wallet",
        wallet_scenario.run,
        orderings=["pbft"],
        default_orderings=["pbft"],
    ),
    "stall": Scenario(
        "hangs the disk of an upgraded member among members of the previous release; needs glibc and cc",
        stall_scenario.run,
        orderings=COMMITTEE_ORDERINGS,
        default_orderings=["pbft"],
    ),
}


def main() -> int:
    arguments = parse_arguments()
    if arguments.only_check_arguments:
        return 0
    # The nodes run in the background, so the test must live to stop them.
    for ending in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(ending, signal.default_int_handler)
    orderings = arguments.ordering or SCENARIOS[arguments.scenario].default_orderings
    failed = [ordering for ordering in orderings if not passes(arguments.scenario, ordering)]
    for ordering in failed:
        print(f"failed: testnet/released/upgrade.sh {arguments.scenario} --ordering {ordering}", file=sys.stderr)
    return 1 if failed else 0


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="upgrade.sh")
    parser.add_argument("--only-check-arguments", action="store_true", help=argparse.SUPPRESS)
    subparsers = parser.add_subparsers(dest="scenario", required=True)
    for name, scenario in SCENARIOS.items():
        subparser = subparsers.add_parser(name, help=scenario.summary)
        subparser.add_argument(
            "--ordering",
            action="append",
            choices=scenario.orderings,
            help=f"may be repeated (default: {', '.join(scenario.default_orderings)})",
        )
    return parser.parse_args()


def passes(scenario: str, ordering: str) -> bool:
    folder = Path(tempfile.mkdtemp(prefix="synod-upgrade-"))
    old = Release("old", Path(os.environ["OLD"]).absolute(), folder)
    new = Release("new", Path(os.environ["SYNOD"]).absolute(), folder)
    print(f"{scenario} under {ordering}, in {folder}")
    started = time.monotonic()
    try:
        SCENARIOS[scenario].run(Network(old, new, ordering))
    except Failure as failure:
        show_logs(folder)
        print(f"failed: {failure}\nthe nodes' logs and data, and commands.log, are in {folder}", file=sys.stderr)
        return False
    finally:
        # The old release is the one that is known to work.
        old.attempt("testnet", "down", "--kill")
    shutil.rmtree(folder)
    print(f"  passed in {time.monotonic() - started:.0f} s")
    return True


def show_logs(folder: Path) -> None:
    for path in sorted(folder.glob("home/testnet/node*/logs/*.log")):
        if lines := path.read_text(errors="replace").splitlines():
            print(f"-- {path.relative_to(folder)}", *lines[-SHOWN_LOG_LINES:], sep="\n", file=sys.stderr)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
