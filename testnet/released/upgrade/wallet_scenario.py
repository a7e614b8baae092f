"""Lets the previous release's wallet leave payments in every state, and finishes them with the new wallet.

The new wallet repeats each command, or resumes the payment by its id. Every recipient must be paid exactly once, and
nothing may stay owed. Each case has its own account, so that no case finishes another's payments.
"""

import json
from collections.abc import Iterator
from dataclasses import dataclass

from checks import Failure, eventually, require
from network import Network
from node import Node
from payees import await_no_pending_payments, check_paid_once, new_payees, write_list

# The exit code of a payment whose outcome is not known.
STILL_PENDING = 5
LIST_ROWS = 6


@dataclass(frozen=True)
class Case:
    description: str
    payer: str
    payees: list[str]
    command: list[str]


def run(network: Network) -> None:
    payers = iter(network.addresses)
    finished_list = prepare_list(network, payers, "a finished list")
    finished_send = prepare_send(payers, "a finished payment with a reference", "--reference", "invoice-1")
    half_paid = prepare_list(network, payers, "a half-paid list whose other rows the nodes have lost")
    lost = prepare_send(payers, "a payment that the nodes have lost")
    resumed = prepare_send(payers, "a lost payment that is resumed by its id")
    executed_list = prepare_list(network, payers, "a list that was executed after its timeout")
    executed_send = prepare_send(payers, "a payment that was executed after its timeout")
    killed = prepare_send(payers, "a payment whose wallet was killed after the submission")
    pending = prepare_send(payers, "a payment that is repeated while it is pending", "--reference", "invoice-2")

    network.old.run(*finished_list.command)
    network.old.run(*finished_send.command)
    pay_first_half(network, half_paid)

    # In the first outage, the only node that has the payments loses its mempool.
    contact = stop_all_but_one(network)
    for case in (half_paid, lost, resumed):
        time_out(network, case, contact)
    contact.stop()
    (contact.folder / "pool.log").unlink()
    for node in network.nodes:
        node.start(network.old)

    # After the second outage, the upgraded nodes execute the pending payments.
    contact = stop_all_but_one(network)
    for case in (executed_list, executed_send, pending):
        time_out(network, case, contact)
    kill_after_submission(network, killed, contact)
    repeat_while_pending(network, pending, contact)
    contact.stop()
    for node in network.nodes:
        node.start(network.new)
    for case in (executed_list, executed_send, killed):
        check_paid_once(network, case.payer, case.payees)
    for case in (half_paid, lost, resumed):
        account = contact.call("synod_account", case.payees[-1])
        require(account["balance"] == account["pending_in"] == "0", f"the test could not set up {case.description}")

    for case in (finished_list, finished_send, half_paid, lost, executed_list, executed_send, killed, pending):
        finish(network, case, case.command)
    owed = owed_payments(network, resumed)
    require(len(owed) == 1, f"{resumed.description}: the new wallet lists {len(owed)} payments instead of one")
    finish(network, resumed, ["wallet", "resume", owed[0]])


def prepare_send(payers: Iterator[str], description: str, *flags: str) -> Case:
    payer = next(payers)
    payees = new_payees(1)
    return Case(description, payer, payees, ["wallet", "send", "--from", payer, "--to", payees[0], "1wei", *flags])


def prepare_list(network: Network, payers: Iterator[str], description: str) -> Case:
    payer = next(payers)
    payees = new_payees(LIST_ROWS)
    write_list(network.old.folder / f"{payer}.csv", payees)
    return Case(description, payer, payees, ["wallet", "pay", f"{payer}.csv", "--from", payer, "--run", "march"])


def pay_first_half(network: Network, case: Case) -> None:
    path = network.old.folder / f"{case.payer}.csv"
    write_list(path, case.payees[: LIST_ROWS // 2])
    network.old.run(*case.command)
    write_list(path, case.payees)
    await_no_pending_payments(network, case.payer)


def stop_all_but_one(network: Network) -> Node:
    """Returns the remaining member. A leader would keep its proposal in its vote journal, so another member remains."""
    leader = network.await_leader()
    contact = next(node for node in network.nodes if node is not leader)
    for node in network.nodes:
        if node is not contact:
            node.stop()
    return contact


def time_out(network: Network, case: Case, contact: Node) -> None:
    def attempt() -> None:
        outcome = network.old.attempt(*case.command, "--timeout", "1", "--rpc", contact.rpc)
        require(outcome.exit_code == STILL_PENDING, f"it exited with {outcome.exit_code}: {outcome.text()}")
        check_submitted(case, contact)

    # On a saturated machine, the timeout can precede the submission.
    eventually(f"the old wallet times out on {case.description}", attempt)


def kill_after_submission(network: Network, case: Case, contact: Node) -> None:
    with network.old.spawn(*case.command, "--rpc", contact.rpc) as wallet:
        try:
            eventually(f"the old wallet submits {case.description}", lambda: check_submitted(case, contact))
        finally:
            wallet.kill()


def repeat_while_pending(network: Network, case: Case, contact: Node) -> None:
    outcome = network.new.attempt(*case.command, "--timeout", "5", "--rpc", contact.rpc)
    require(
        outcome.exit_code == STILL_PENDING,
        f"{case.description}: without a quorum, the new wallet exited with {outcome.exit_code}: {outcome.text()}",
    )


def check_submitted(case: Case, contact: Node) -> None:
    account = contact.call("synod_account", case.payees[-1])
    require(int(account["pending_in"]), f"{contact} does not have the payment")


def finish(network: Network, case: Case, command: list[str]) -> None:
    try:
        network.new.run(*command)
        check_paid_once(network, case.payer, case.payees)
        owed = owed_payments(network, case)
        require(not owed, f"the new wallet still lists the payments {owed}")
    except Failure as failure:
        raise Failure(f"{case.description}: {failure}") from None
    print(f"  paid exactly once: {case.description}")


def owed_payments(network: Network, case: Case) -> list[str]:
    """Returns the ids of the case's payments that the new wallet calls unresolved."""
    payments = json.loads(network.new.run("wallet", "payments", "--json").stdout)["payments"]
    return [payment["id"] for payment in payments if payment["from"] == network.addresses[case.payer]]
