"""Takes one deployment through all scenarios. containers.sh runs this in empty network and process namespaces."""

import os
import sys
import time

from deployments import Committee, Compose, Member
from routing import create_network
from scenarios import SCENARIOS
from terminal import create_home

DEPLOYMENTS = {"compose": Compose, "committee": Committee, "member": Member}


def main(name: str) -> None:
    os.umask(0o022)
    create_network()
    create_home()
    deployment = DEPLOYMENTS[name]()
    start = time.monotonic()
    for scenario in SCENARIOS:
        print(f"{name}: {scenario.__name__.replace('_', ' ')}")
        scenario(deployment)
    print(f"{name}: passed in {time.monotonic() - start:.0f} s")


if __name__ == "__main__":
    main(sys.argv[1])
