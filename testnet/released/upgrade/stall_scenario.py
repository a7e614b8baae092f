"""Hangs the disk of an upgraded member, beside one other upgraded member and two old members.

The checks of both releases must miss the member while it is stalled, and count it again soon after it recovers. It must
keep its connections, and nobody may be penalised.
"""

import subprocess
import time
from dataclasses import replace
from pathlib import Path

from checks import eventually, require
from network import Network
from node import Node

HUNG_DISK_SOURCE = Path(__file__).parents[3] / "cli/tests/fixtures/hung_disk.c"
# On an idle chain, a stall ends 15 s after the last slow sync.
RECOVERY_SECONDS = 30


def run(network: Network) -> None:
    old_witness, _, new_witness, member = network.nodes
    witnesses = [old_witness, new_witness]
    new_witness.restart(network.new)
    control = restart_with_faulty_disk(network, member)
    for witness in witnesses:
        witness.await_probe("to-stop")

    hung_at = time.monotonic()
    control.write_text("/votes/")
    network.old.run("wallet", "send", "--from", "dev1", "--to", "dev5", "1", "--yes", "--rpc", old_witness.rpc)
    eventually(f"both releases miss {member}", lambda: check_answers(witnesses, "not_connected"))
    for witness in witnesses:
        probed = witness.release.attempt(*witness.probe_command("to-stop"))
        require(probed.exit_code == 1 and member.name in probed.text(), f"{witness} may stop: {probed.text()}")

    control.unlink()
    recovered_at = time.monotonic()
    eventually(f"both releases count {member}", lambda: check_answers(witnesses, "answered"))
    eventually(f"{new_witness} learns of the recovery", lambda: check_none_is_stalled(new_witness))
    seconds = time.monotonic() - recovered_at
    print(f"  {member} counts again after {seconds:.1f} s")
    require(seconds < RECOVERY_SECONDS, f"{member} counted again only after {seconds:.0f} s")
    for witness in witnesses:
        witness.await_probe("to-stop")

    since_hang_ms = (time.monotonic() - hung_at) * 1000
    kept = [peer for peer in member.call("synod_peers") if peer["connected_ms"] >= since_hang_ms]
    require(len(kept) == len(network.nodes) - 1, f"{member} has kept only these connections: {kept}")
    network.check_harmony()


def restart_with_faulty_disk(network: Network, member: Node) -> Path:
    """Returns the control file that hung_disk.c describes."""
    library = network.new.folder / "hung_disk.so"
    control = network.new.folder / "hung"
    subprocess.run(["cc", "-shared", "-fPIC", HUNG_DISK_SOURCE, "-o", library], check=True)
    member.restart(replace(network.new, environment={"LD_PRELOAD": str(library), "HUNG_DISK": str(control)}))
    return control


def check_answers(witnesses: list[Node], expected: str) -> None:
    """Checks the last member's entry in the report on which `validator submit` relies."""
    for witness in witnesses:
        answer = witness.call("synod_readiness")["members"][-1]["answer"]
        require(answer == expected, f"{witness} reports {answer}")


def check_none_is_stalled(witness: Node) -> None:
    members = witness.call("synod_validators")["members"]
    require(not any(member["stalled"] for member in members), "it still reports a stall")
