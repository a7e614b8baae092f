"""Runs one part of the test. containers.sh runs this in empty network and process namespaces."""

import os
import sys
import time

from host import run

from daemon import start_daemon
from deployments import Committee, Compose, Deployment, Member
from images import build_from_source, run_test_network
from rollback import check_backups_after_rollback
from scenarios import scenarios_of
from terminal import create_home

DEPLOYMENTS = {"compose": Compose, "committee": Committee, "member": Member}


def main(part: str) -> None:
    os.umask(0o022)
    run("ip link set lo up")
    create_home()
    start = time.monotonic()
    if part == "source":
        start_daemon()
        build_from_source()
        run_test_network()
    elif part == "backup":
        check_backups_after_rollback()
    else:
        run_scenarios(part, DEPLOYMENTS[part]())
    print(f"{part}: passed in {time.monotonic() - start:.0f} s")


def run_scenarios(part: str, deployment: Deployment) -> None:
    for scenario in scenarios_of(deployment):
        print(f"{part}: {scenario.__name__.replace('_', ' ')}")
        scenario(deployment)


if __name__ == "__main__":
    main(sys.argv[1])
