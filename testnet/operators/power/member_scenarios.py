"""Cuts a member's power while it votes, changes its key or rejoins. The operator only repeats the interrupted command."""

import json
import shutil
import time
from functools import partial
from pathlib import Path

from checks import require, until
from network import Network
from node import Node
from schedule import Schedule, repetitions

# The data directory itself is synced when keys and journals are renamed.
KEYS_AND_VOTES = "*/data?(/votes*|/validator*)"
# A stalled leader can keep its peers from certifying a block, so the test waits only this long for them.
CERTIFICATION_SECONDS = 1


def votes(network: Network, rounds: int | None) -> None:
    """Cuts each member in turn while it orders, executes and certifies a payment."""
    for member in network.nodes:
        # The syncs of different threads interleave in many ways, so each thread's moments are counted separately.
        ordering = Schedule(network, member, "ordering:*", is_optional=True)
        execution = Schedule(network, member, "execution:*")
        others = Schedule(network, member, "!(ordering|execution):/*", is_optional=True)
        for schedule in (execution, ordering, others):
            for _ in repetitions(rounds, schedule):
                interrupt_payment(network, member, schedule)


def interrupt_payment(network: Network, member: Node, schedule: Schedule) -> None:
    payee = network.new_payee()
    words = [*network.payment_to(payee), "--reference", f"invoice-{network.payee_count}"]

    def let_peers_certify() -> None:
        """Gives the stalled member a certificate, and thereby the chance to report the block too early."""
        deadline = time.monotonic() + CERTIFICATION_SECONDS
        peers = [peer for peer in network.nodes if peer is not member]
        until("peers certify", lambda: time.monotonic() > deadline or all(reports_as_paid(peer, payee) for peer in peers))

    schedule.arm()
    network.wallet.spawn(*words)
    schedule.cut(partial(reports_as_paid, member, payee), let_peers_certify)
    network.wallet.kill()
    network.wallet.run(*words)
    network.check_paid_once([payee])


def key_change(network: Network, rounds: int | None) -> None:
    """Cuts a member while it generates its next key, and while it switches to that key."""
    member = network.random.choice(network.nodes)
    generating = Schedule(network, member)
    switching = Schedule(network, member, KEYS_AND_VOTES)
    for _ in repetitions(rounds, generating, switching):
        old_key_file = (member.folder / "validator.key").read_bytes()
        words = ["validator", "key", member.folder, "--next"]
        command = generating.interrupt(*words)
        key = member.run(*words)["key"]
        if command.has_reported():
            require(key in command.output.read_text(), f"lost key: {member.name} has shown another next key")

        change = new_change_file()
        member.run("validator", "replace", member.name, "--key", key, "--out", change, *approvers(network, member))
        submit_change(network, member, change, switching)
        require(member.membership()["key"] == key, f"{member.name} votes with another key")
        kept = [path.read_bytes() for path in member.folder.glob("validator.*.key")]
        require(old_key_file in kept, f"lost key: the old key of {member.name}, whose account holds its tips")


def rejoin(network: Network, rounds: int | None) -> None:
    """Cuts a member while it creates a new vote journal, and while it begins to vote with that journal."""
    member = network.random.choice(network.nodes)
    preparing = Schedule(network, member)
    returning = Schedule(network, member, KEYS_AND_VOTES)
    for number in repetitions(rounds, preparing, returning):
        member.kill()
        shutil.rmtree(member.folder / "votes")
        member.disk.flush()
        member.start()
        network.await_agreement()

        change = new_change_file()
        words = ["validator", "rejoin", member.name, "--folder", member.folder, "--out", change, *approvers(network, member)]
        if not preparing.interrupt(*words).has_reported():
            member.run(*words)
        submit_change(network, member, change, returning)
        require(member.membership()["incarnation"] == number + 1, f"{member.name} has the wrong incarnation")


def change_file(network: Network, rounds: int | None) -> None:
    """Cuts an operator who adds a signature to a change file, which must keep the signatures that it had."""
    operator = network.wallet
    first, second = network.nodes[:2]
    schedule = Schedule(network, operator)
    for number in repetitions(rounds, schedule):
        change = operator.disk.root / f"change-{number}.json"
        operator.run("validator", "set", "block_gas=90000000", "--out", change, "--member", first.folder)
        operator.disk.flush()
        command = schedule.interrupt("validator", "sign", change, "--member", second.folder)
        expected = 2 if command.has_reported() else 1
        text = change.read_text()
        found = len(json.loads(text)["approvals"]) if text else 0
        require(found >= expected, f"lost signature: the change file has {found} of {expected}")


def submit_change(network: Network, member: Node, change: Path, schedule: Schedule) -> None:
    """Cuts the member while the change takes effect. Afterwards the member must vote in the new epoch."""
    epoch = member.call("synod_validators")["epoch"] + 1
    peer = next(node for node in network.nodes if node is not member)
    schedule.arm()
    network.wallet.run("validator", "submit", change, "--from", network.payer, "--rpc", peer.url, "--wait", "submitted")
    schedule.cut(partial(votes_in, member, epoch))
    until("all members vote in the new epoch", lambda: all(votes_in(node, epoch) for node in network.nodes))

    # While a peer is paused, no quorum forms without the member.
    payee = network.new_payee()
    peer.pause()
    network.wallet.run(*network.payment_to(payee), "--rpc", member.url)
    peer.resume()
    network.check_paid_once([payee])


def reports_as_paid(node: Node, payee: str) -> bool:
    account = node.poll("synod_account", payee, "settled")
    return bool(account and int(account["balance"]))


def votes_in(node: Node, epoch: int) -> bool:
    committee = node.poll("synod_validators")
    if committee is None:
        return False
    is_voting = any(member["this_node"] and member.get("votes") for member in committee["members"])
    return bool(committee["epoch"] == epoch and is_voting)


def approvers(network: Network, member: Node) -> list[str]:
    return [f"--member={node.folder}" for node in network.nodes if node is not member]


def new_change_file() -> Path:
    """Returns a path outside the images, as for a file that the members have already passed around."""
    path = Path("change.json")
    path.unlink(missing_ok=True)
    return path
