"""Cuts the wallet's power. The user then repeats the command, and every payee must have been paid exactly once."""

import shutil
from pathlib import Path

from checks import require, until
from machine import SYNOD_0_4
from network import Network
from schedule import Schedule, repetitions

# A list of this length makes the wallet rewrite the index of its journal.
LIST_ROWS = 80


def payments(network: Network, rounds: int | None) -> None:
    """Interrupts single payments, with and without a reference."""
    # The first payment also creates the journal, which `migration` covers.
    network.wallet.run(*network.payment_to(network.new_payee()))
    schedule = Schedule(network, network.wallet)
    for number in repetitions(rounds, schedule):
        payee = network.new_payee()
        words = network.payment_to(payee)
        has_reference = number % 2 == 0
        if has_reference:
            words += ["--reference", f"invoice-{number}"]
        command = schedule.interrupt(*words)
        # Without a reference, a user who has seen the receipt would be asking for a second payment.
        if has_reference or not command.has_reported():
            network.wallet.run(*words)
        network.check_paid_once([payee])


def payment_list(network: Network, rounds: int | None) -> None:
    """Interrupts a list, and the writing of its results and of the journal's index."""
    network.wallet.run(*network.payment_to(network.new_payee()))
    schedule = Schedule(network, network.wallet)
    for number in repetitions(rounds, schedule):
        payees = [network.new_payee() for _ in range(LIST_ROWS)]
        results = network.wallet.disk.root / f"paid-{number}.csv"
        words = [*prepare_list(network, payees, f"month-{number}"), "--out", str(results)]
        if schedule.interrupt(*words).has_reported():
            require(results.exists() and payees[-1] in results.read_text().lower(), "lost file: the results of the list")
        network.wallet.run(*words)
        network.check_paid_once(payees)
    require(any(network.wallet.home.glob("wallet/payments/*/*.index")), "the lists are too short to write an index")


def migration(network: Network, rounds: int | None) -> None:
    """Interrupts the first use of a home directory in which release 0.4.0 paid half a list, and left a payment unreported."""
    wallet = network.wallet
    schedule = Schedule(network, wallet)
    for _ in repetitions(rounds, schedule):
        shutil.rmtree(wallet.home)
        payees = [network.new_payee() for _ in range(4)]
        wallet.run(*prepare_list(network, payees[:2], "march"), binary=SYNOD_0_4)
        unreported = leave_unreported_payment(network)
        require(not (wallet.home / "wallet/payments").exists(), "SYNOD_0_4 names a release that needs no migration")
        wallet.disk.flush()

        words = prepare_list(network, payees, "march")
        schedule.interrupt(*words)
        wallet.run(*words)
        wallet.run(*network.payment_to(unreported))
        network.check_paid_once([*payees, unreported])


def leave_unreported_payment(network: Network) -> str:
    """Lets release 0.4.0 record a payment that is executed without its user seeing a receipt. Returns the payee."""
    payee = network.new_payee()
    contact = network.nodes[0]
    # Without a quorum, the payment stays pending until the command has been killed.
    for node in network.nodes[2:]:
        node.pause()
    network.wallet.spawn(*network.payment_to(payee), "--rpc", contact.url, binary=SYNOD_0_4)
    until("the old release submits", lambda: int(contact.call("synod_account", payee)["pending_in"]))
    network.wallet.kill()
    for node in network.nodes[2:]:
        node.resume()
    network.check_paid_once([payee])
    return payee


def prepare_list(network: Network, payees: list[str], run: str) -> list[str]:
    """Writes a list outside the images, and returns the command that pays it."""
    Path("list.csv").write_text("to,amount\n" + "".join(f"{payee},1wei\n" for payee in payees))
    return ["wallet", "pay", "list.csv", "--from", network.payer, "--run", run]
