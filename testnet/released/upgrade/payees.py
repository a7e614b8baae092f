"""Checks that debts are paid exactly once. Each debt is 1 wei to a new address, so a balance counts its payments."""

import secrets
from collections.abc import Sequence
from pathlib import Path

from checks import eventually, require
from network import Network


def new_payees(count: int) -> list[str]:
    return [f"0x{secrets.token_hex(20)}" for _ in range(count)]


def write_list(path: Path, payees: Sequence[str]) -> None:
    path.write_text("to,amount\n" + "".join(f"{payee},1wei\n" for payee in payees))


def check_paid_once(network: Network, payer: str, payees: Sequence[str]) -> None:
    await_no_pending_payments(network, payer)
    node = network.running_nodes()[0]

    def count_payments() -> dict[str, int]:
        counts = {payee: int(node.call("synod_account", payee)["balance"]) for payee in payees}
        unpaid = [payee for payee, count in counts.items() if count == 0]
        require(not unpaid, f"{len(unpaid)} of {len(payees)} have nothing, including {', '.join(unpaid[:3])}")
        return counts

    # Under proof of work, a reorganisation can make a payment pending again.
    counts = eventually("all recipients are paid", count_payments)
    overpaid = [f"{payee} {count} times" for payee, count in counts.items() if count > 1]
    require(not overpaid, f"{len(overpaid)} of {len(payees)} recipients were paid more than once: {', '.join(overpaid[:3])}")


def await_no_pending_payments(network: Network, payer: str) -> None:
    """Waits until every running node has executed all transactions of the payer that any of them knows."""

    def check() -> None:
        accounts = {node: node.call("synod_account", network.addresses[payer]) for node in network.running_nodes()}
        submitted = max(account["pending_nonce"] for account in accounts.values())
        for node, account in accounts.items():
            require(account["nonce"] == submitted, f"{node} has executed {account['nonce']} of {submitted}")

    eventually(f"all transactions of {payer} are executed", check)
